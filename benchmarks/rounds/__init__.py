"""The time of a round of work on specs of real size; see `__main__`."""
