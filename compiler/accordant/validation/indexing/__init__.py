"""Validates the code that searches a service's indexes, against the runtime's contract.

Read `searches` first: it states that contract. The runtime can update an index only if the module
reports each write that affects it, which `index_upkeep` and `tracked_writes` check. So the planner
of indexes is not trusted.
"""
