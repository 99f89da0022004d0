"""Evaluation of a model's terms and steps on finite structures, without a solver.

Read `structure` first, and then `evaluate`, which defines what each term means.
"""
