"""A taint analysis: which symbols and parameters may hold values that come from a clock."""

from collections.abc import Set

from accordant.finite.domains.collections import sorts_inside
from accordant.model.system import Action, Model
from accordant.model.term import (
    INT,
    Apply,
    AtMost,
    Ite,
    Sum,
    Symbol,
    Term,
    Var,
    children,
    subterms,
)


def has_ticks(model: Model) -> bool:
    """Whether time passes in a model: it declares clocks, and some role has one."""
    return model.clocks is not None and bool(model.clocks.clocks)


def timed_symbols(model: Model) -> frozenset[Symbol]:
    """Return the symbols that may store readings of clocks. No range of integers limits them."""
    if model.clocks is None:
        return frozenset()
    found = {s for s in model.symbols if s.kind in ("clock", "start", "deadline")}
    numeric = {s for s in model.symbols if INT in sorts_inside(model, *s.arguments, s.result)}
    count = 0
    while count != len(found):
        count = len(found)
        for action in model.actions:
            timed = found | timed_parameters(action, found)
            found |= {
                update.symbol
                for update in action.updates
                if update.symbol in numeric and _carries(update.value, timed)
            }
    return frozenset(found)


def timed_parameters(action: Action, symbols: Set[Symbol]) -> set[Var]:
    """Return the parameters of an action that may get their values from some symbols."""
    found: set[Var] = set()
    for formula in (action.guard, *(content.formula for content in action.contents)):
        for atom in subterms(formula):
            if isinstance(atom, Apply) and atom.symbol in symbols:
                found.update(v for v in atom.arguments if isinstance(v, Var) and v.sort == INT)
    for content in action.contents:
        if _carries(content.formula, symbols | found):
            found.update(content.variables)
    return found


def _carries(term: Term, timed: Set[Symbol | Var]) -> bool:
    """Whether a value flows from some symbols or variables into a term, not only a decision."""
    match term:
        case Var():
            return term in timed
        case Apply(symbol=symbol):
            return symbol in timed
        case AtMost():
            return False
        case Ite(then=then, otherwise=otherwise):
            return _carries(then, timed) or _carries(otherwise, timed)
        case Sum(variables=variables, body=body):
            rows = (
                a.arguments for a in subterms(body) if isinstance(a, Apply) and a.symbol in timed
            )
            bound = {v for row in rows for v in variables if v.sort == INT and v in row}
            return _carries(body, timed | bound)
        case _:
            return any(_carries(child, timed) for child in children(term))
