"""The fast evaluator, which compiles terms to Python functions.

Read `compiled` first. It has to agree with the reference, `finite.reference.evaluator`.
"""

# mypy: implicit-reexport

lazy from accordant.finite.fast.candidates import (
    Blank,
    Carrier,
    Column,
    Distinct,
    Keys,
    Loops,
    One,
    Other,
    Prefixes,
    Several,
    Source,
)
lazy from accordant.finite.fast.compiled import Compiled, Program, compile_formula, known_sizes
lazy from accordant.finite.fast.indexes import Indexes
lazy from accordant.finite.fast.joins import (
    INFINITE,
    Conjunct,
    Others,
    Rows,
    components,
    cost_of_test,
    parts_of,
)
lazy from accordant.finite.fast.large_tables import RowsFirst
lazy from accordant.finite.fast.plans import Body, Determined, JoinSearch, Pattern, Plan
lazy from accordant.finite.fast.propagate import propagated
lazy from accordant.finite.fast.rows import LiveFunction, LiveRelation, Table, projection
