"""The commands that run and administer nodes, clusters and their databases.

Read `cluster` first.
"""
