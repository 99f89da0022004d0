"""The part of an obligation that needs no operation on maps.

A spec that sends a map has few obligations that depend on its entries. The others are tried first
without the laws of maps, by the faster methods for first-order logic.

Why it is sound. Hypotheses are only left out, and a formula is only weakened: below conjunctions,
disjunctions and quantifiers, parts are replaced by `true`. If the result has no model, the original
has none. A model of the result is no counterexample.
"""

from __future__ import annotations

from dataclasses import replace
from functools import lru_cache

from accordant.model.forms import quantified
from accordant.model.term import (
    INT,
    TRUE,
    And,
    Join,
    Operation,
    Or,
    Quantified,
    Term,
    conjunction,
    disjunction,
    subterms,
)
from accordant.prove.obligations import Task


def is_first_order(term: Term) -> bool:
    """Whether a term has no integer, and no operation on a list or map."""
    return not any(part.sort == INT or type(part) in (Operation, Join) for part in subterms(term))


def first_order_part(task: Task) -> Task:
    """Return a task whose proof is one of `task`."""
    return replace(task, formulas=tuple(map(_weakened, task.formulas)))


@lru_cache(10_000)
def _weakened(formula: Term) -> Term:
    if is_first_order(formula):
        return formula
    if isinstance(formula, And | Or):
        connect = conjunction if isinstance(formula, And) else disjunction
        return connect(map(_weakened, formula.operands))
    if isinstance(formula, Quantified) and all(v.sort != INT for v in formula.variables):
        return quantified(formula.kind, formula.variables, _weakened(formula.body))
    return TRUE
