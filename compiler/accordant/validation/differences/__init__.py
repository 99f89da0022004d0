"""Confirms a difference between code and model, by running the code on a concrete input.

Read `confirm` first.
"""
