"""Linearizability in finite instances: a derived model, and the histories of its executions."""

# mypy: implicit-reexport

lazy from accordant.modelcheck.linearizability import check
lazy from accordant.modelcheck.linearizability.check import decide, decide_scenario
