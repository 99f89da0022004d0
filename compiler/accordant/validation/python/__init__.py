"""Executes the generated subset of Python symbolically.

Read `nodes` first, and then `interpreter`.
"""
