"""Comparisons of counters, rewritten so that their variables have anchors (`anchors.py`).

Lowering writes `low + 1 < high` as `exists b. low < b and b < high`. If some `b` above `low` is
below other values, then so is the least one. So `low < b` may be replaced by `b = low + 1`.
"""

from accordant.model.formulas.forms import rebuild
from accordant.model.system import Model
from accordant.model.term import (
    And,
    Apply,
    Quantified,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    exists,
    free_variables,
)


def with_successors(term: Term, model: Model) -> Term:
    """Return an equivalent term."""
    if isinstance(term, Quantified) and term.kind == "exists":
        parts = list(conjuncts(term.body))
        for variable in term.variables:
            if variable.sort in model.counters:
                parts = _least(variable, parts, model)
        term = exists(term.variables, conjunction(parts))
    return rebuild(term, lambda child: with_successors(child, model))


def _least(variable: Var, parts: list[Term], model: Model) -> list[Term]:
    less = model.orders[variable.sort]
    match [part for part in parts if not _is_upper_bound(part, variable, less)]:
        case [Apply(symbol=symbol, arguments=(low, high)) as above] if symbol == less:
            if high == variable and variable not in free_variables(low):
                step = Apply(model.counters[variable.sort], (low, variable))
                return [step if part == above else part for part in parts]
        case _:
            pass
    return parts


def _is_upper_bound(formula: Term, variable: Var, less: Symbol) -> bool:
    """Whether a formula evidently stays true if a variable gets smaller."""
    match formula:
        case _ if variable not in free_variables(formula):
            return True
        case Apply(symbol=symbol, arguments=(low, high)) if symbol == less:
            return low == variable and variable not in free_variables(high)
        case And(operands=operands):
            return all(_is_upper_bound(operand, variable, less) for operand in operands)
        case Quantified(kind="exists", body=body):
            return _is_upper_bound(body, variable, less)
        case _:
            return False
