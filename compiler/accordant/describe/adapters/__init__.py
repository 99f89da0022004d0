"""The document of `check-adapter`: its counts, the schedule of a violation, and what is untried."""
