"""Writes the class of each role, with a method for each handler.

Read `roles` first, then `handlers` and `statements`.
"""
