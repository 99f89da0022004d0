"""`try-lemmas`: candidate lemmas are verified with a spec, whose file is not changed."""
