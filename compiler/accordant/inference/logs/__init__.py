"""Replicated logs in maps: their shape, their history variables, and candidate lemmas."""
