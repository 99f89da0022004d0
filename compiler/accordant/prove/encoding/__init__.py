"""Turns the model's formulas into ones that a solver handles well. Soundness depends on these
files.

Read `light_encoding` first, which most obligations use, and then `relational`.
"""
