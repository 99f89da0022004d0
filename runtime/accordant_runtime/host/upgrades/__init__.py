"""Takes a node from one version of its spec to another.

Read `data` first.
"""
