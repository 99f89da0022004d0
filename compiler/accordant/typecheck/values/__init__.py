"""Checks expressions, with a file for each kind of value or operator.

Read `expressions` first: it dispatches to the others.
"""
