"""Width-based search for shallow bugs, on the evaluator."""
