"""Lemmas about sets of tagged values, each found to exclude a counterexample to induction."""
