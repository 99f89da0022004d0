"""Linearizability in finite instances: a derived model, and the histories of its executions."""
