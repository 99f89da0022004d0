"""Typed SQL views of a service's variables, for people and their tools.

Read `views` first.
"""
