"""Evaluates checked expressions to symbolic values, which consist of the model's terms.

Read `values` first, and then `expressions`.
"""
