"""Inferred invariants about tasks, restated as outlines in the code.

`clauses` takes the invariants apart, `awaits` finds where outlines can stand, `restating` proposes
them, and `selection` keeps those with which the spec is still proved. None of this is trusted: the
result is the text of a spec, which is verified like any other.
"""

# mypy: implicit-reexport

lazy from accordant.pipeline.proof.outlining.selection import outlined, with_outlines
