"""Novelty search on concrete, sparse states: the search for bugs that needs no finite instance.

Read `search` first, and then `archive`.
"""
