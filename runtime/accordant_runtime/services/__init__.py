"""The services of a spec on real systems: a database, an object store, or the user's adapter."""
