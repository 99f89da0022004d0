"""The Python API: each command as a function that runs its pipeline and returns a result."""
