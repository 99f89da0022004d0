"""Candidate lemmas that are read off a model by dataflow, with no search. None is trusted."""
