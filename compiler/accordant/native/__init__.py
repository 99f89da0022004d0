"""Compiles a finite instance to C for explicit-state model checking, as SPIN does."""
