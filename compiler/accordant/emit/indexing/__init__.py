"""Replaces a service's scans by searches of indexes, and reports the scans that remain.

Read `searches` first: it is the planner.
"""
