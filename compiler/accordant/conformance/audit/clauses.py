"""A property as clauses, which are evaluated one by one."""

from collections.abc import Iterator
from typing import NamedTuple

from accordant.model.term import (
    And,
    Implies,
    Quantified,
    Term,
    Var,
    forall,
    free_variables,
    implication,
)


class Unevaluable(Exception):
    """A clause cannot be evaluated exactly. The message says why, in words that follow "it"."""


class Clause(NamedTuple):
    """The formula that `body` holds for all values of `variables`."""

    variables: tuple[Var, ...]
    body: Term


def clauses_of(formula: Term) -> Iterator[Clause]:
    """Yield clauses whose conjunction is the formula."""
    if isinstance(formula, Quantified) and formula.kind == "forall":
        for variables, body in clauses_of(formula.body):
            yield Clause(tuple(dict.fromkeys(formula.variables + variables)), body)
    elif isinstance(formula, And):
        for operand in formula.operands:
            yield from clauses_of(operand)
    elif isinstance(formula, Implies):
        for variables, body in clauses_of(formula.right):
            if free_variables(formula.left).isdisjoint(variables):
                yield Clause(variables, implication(formula.left, body))
            else:
                yield Clause((), implication(formula.left, forall(variables, body)))
    else:
        yield Clause((), formula)
