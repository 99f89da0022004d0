"""The services of a spec on real systems: a database, an object store, or the user's adapter.

Read `connection` first, for what a node needs of a service. `places` chooses the implementation.
"""
