"""Services and tasks, through every engine."""
