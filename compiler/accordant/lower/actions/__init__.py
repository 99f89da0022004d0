"""Executes a handler's statements symbolically, so that it becomes one action.

Read `handlers` first.
"""
