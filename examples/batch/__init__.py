"""The parts of mapreduce.py, which runs a user's `map` and `reduce` on the spec `map_reduce`."""
