"""Inference of inductive invariants."""
