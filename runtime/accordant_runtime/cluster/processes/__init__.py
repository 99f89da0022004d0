"""Starts the processes of a local cluster's nodes, and talks to them.

Read `process` first.
"""
