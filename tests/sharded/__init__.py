"""The package `accordant_runtime.sharded`."""
