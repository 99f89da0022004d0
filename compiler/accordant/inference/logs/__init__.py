"""Replicated logs: recognition, the histories and lemmas of the proof, and candidates for maps.

In a replicated log, many short formulas are true for deep reasons, and others are false only after
long executions, so the general search gets lost. Instead, inference recognizes the log and its term
in the handlers, and derives histories such as these, which it prints with the invariants:

- `led(s, t)`: `s` leads term `t`.
- `leader_reached(t, i)`, `leader_had(t, i, e)`: that leader's log is so long, or has entry `e` at
  `i`.
- `held(s, t, i)`: `s` is in term `t` and has that entry.
- `quorum_held(t, i)`, `cannot_commit(t, i)`: a quorum has held it, or no quorum can any more.

One schema supplies candidates for the election, log matching, leader completeness and commitment.
Samples decide which remain, and under which guards. For a log that is a list, the Houdini algorithm
then drops candidates until the rest is inductive. For a log in maps, a search over a finite
language supplies the other lemmas.
"""

# mypy: implicit-reexport

lazy from accordant.inference.logs.evidence import DefiningEvidence
lazy from accordant.inference.logs.formulas import Family, Formulas
lazy from accordant.inference.logs.histories import Histories, expanded
lazy from accordant.inference.logs.lists import ListLog, appended_lists, element, units
lazy from accordant.inference.logs.log import read, unfolded, variables_of
lazy from accordant.inference.logs.proof import (
    COMMITMENT,
    COMPLETENESS,
    ELECTION,
    MATCHING,
    Step,
    steps,
)
lazy from accordant.inference.logs.schema import Schema
lazy from accordant.inference.logs.shape import about_node, find_log, recognise
lazy from accordant.inference.logs.walks import Executions
