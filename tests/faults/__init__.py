"""Seeded faults of the source, and the tests that catch them: see `__main__`."""
