"""`accordant queue`: the command for operators of the bundled `job_queue`."""
