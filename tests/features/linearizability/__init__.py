"""Linearizability: marks, model checking, and the histories of runs."""
