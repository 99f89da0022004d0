"""Chooses the hypotheses that an obligation gets, and records which ones its proof used.

Read `selection` first.
"""

# mypy: implicit-reexport

lazy from accordant.prove.hypotheses.advice import Advisor, advised, lacks_hints
lazy from accordant.prove.hypotheses.parts import Parts
lazy from accordant.prove.hypotheses.selection import Hypotheses, Selection, Selector, is_close
lazy from accordant.prove.hypotheses.used_assumptions import assumptions, generator_of, work_of
lazy from accordant.prove.hypotheses.without_maps import FirstOrder
