"""Circuits and their solvers, and the steps of a model without integers as a circuit for SAT."""

# mypy: implicit-reexport

lazy from accordant.modelcheck.circuits.ground import Expander, Formula, Grounder, conjuncts
lazy from accordant.modelcheck.circuits.sat import (
    FALSE_LITERAL,
    TRUE_LITERAL,
    Circuit,
    Clause,
    Literal,
    Solver,
)
lazy from accordant.modelcheck.circuits.smt import BooleanCircuit, IntegerCircuit, Node
lazy from accordant.modelcheck.circuits.transition import (
    Core,
    State,
    Transition,
    absent_fields,
    counted,
)
