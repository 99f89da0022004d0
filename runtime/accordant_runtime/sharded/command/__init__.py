"""`accordant store`: the command line of the sharded store."""
