"""The time from an edit of a spec to the first useful answer; see `__main__`."""
