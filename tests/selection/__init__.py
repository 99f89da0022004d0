"""Chooses the guards that run for every commit: see `__main__`."""
