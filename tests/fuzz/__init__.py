"""Tiny random specs, on which the interpreter, evaluator, prover and checker are compared."""
