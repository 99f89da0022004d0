"""The search for lemmas in a bounded language: denial constraints over at most two records."""
