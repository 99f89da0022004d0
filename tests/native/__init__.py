"""The native engine, compared with the evaluator."""
