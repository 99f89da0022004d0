"""Copies of a running node's data, and the check on clusters that are restored from them.

Read `copies` first.
"""
