"""Scenarios: the search for an execution that matches given steps."""

# mypy: implicit-reexport

lazy from accordant.modelcheck.scenarios import check
lazy from accordant.modelcheck.scenarios.check import decide, is_late, shown
lazy from accordant.modelcheck.scenarios.saved import steps_of
