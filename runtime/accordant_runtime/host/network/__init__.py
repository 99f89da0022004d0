"""A node's connections to its peers, and the durable links over them.

Read `peers` first.
"""
