"""Which of many candidates are inductive, and needed?

Read `selection` first.
"""

# mypy: implicit-reexport

lazy from accordant.inference.houdini.ledger import Claimed, Ledger, Stated
lazy from accordant.inference.houdini.selection import Selection, lemmas_of
