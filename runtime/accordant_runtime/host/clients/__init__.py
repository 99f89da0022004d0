"""Requests from the embedding program and from remote clients, and the outputs that answer them.

Read `calling` first. `sessions` and `channel` are the two ends of the client protocol.
"""
