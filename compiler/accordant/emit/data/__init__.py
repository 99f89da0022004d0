"""How a spec's types and values are represented in Python, and written to durable storage.

Read `types` first.
"""
