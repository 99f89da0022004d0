"""Whether each search, source of lemmas and prover engine is needed; see `__main__`."""
