"""Mutation testing of the compiler: see `__main__`."""
