"""Runs the independent checks: the proof checker, the interpreter and the validator.

Read `independent_checks` first.
"""
