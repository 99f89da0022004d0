"""Lowers the claims that are about more than one state, mostly with ghost variables.

Read `temporal` first.
"""
