"""Lemmas as `invariant` declarations in the spec's language."""

# mypy: implicit-reexport

lazy from accordant.inference.printing.declare import Supports, declarations, folded
lazy from accordant.inference.printing.formulas import (
    NOT,
    FormulaPrinter,
    Inexpressible,
    Names,
    summed,
)
lazy from accordant.inference.printing.histories import history_declaration
lazy from accordant.inference.printing.implications import as_implication
lazy from accordant.inference.printing.names import snake
lazy from accordant.inference.printing.tasks import TaskNames, waits_at
lazy from accordant.inference.printing.variables import name_variables
