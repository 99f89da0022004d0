"""What is the value of a term? This evaluator defines it, and is written to be obviously right.

Read `evaluator` first.
"""

# mypy: implicit-reexport

lazy from accordant.finite.reference.evaluator import (
    TooManyIntegers,
    assignments,
    carrier,
    environments,
    evaluate,
    operate,
    table_rows,
)
lazy from accordant.finite.reference.naming import Naming, element_names, prefixes, set_rows
lazy from accordant.finite.reference.settings import (
    KINDS_WORK,
    has_few_steps,
    most_combinations,
    settled_inputs,
    untried_settings,
    with_all_kinds,
    with_settings,
)
lazy from accordant.finite.reference.slicing import Cell, slice_of
