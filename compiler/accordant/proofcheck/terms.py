"""Substitution. The checker has its own, so that it shares no bug in it with the prover."""

from collections.abc import Callable, Iterable, Mapping
from typing import assert_never

from accordant.model import term as t
from accordant.model.system import Update
from accordant.model.term import Symbol, Term, Var

NO_UPDATES: Mapping[Symbol, Update] = {}


def numbered(variables: Iterable[Var], first: int = 0) -> dict[Var, Var]:
    """Return the variables `x0`, `x1`, … that replace some others."""
    return {v: Var(f"x{i}", v.sort) for i, v in enumerate(dict.fromkeys(variables), first)}


def free_in_order(term: Term) -> tuple[Var, ...]:
    """Return the free variables, in the order of their occurrence."""
    free = t.free_variables(term)
    return tuple(dict.fromkeys(v for v in t.subterms(term) if isinstance(v, Var) and v in free))


def closed(formula: Term) -> Term:
    """Return the universal closure of a formula, with numbered variables."""
    return substitute(t.forall(free_in_order(formula), formula), {})


def substitute(
    term: Term, values: Mapping[Var, Term], updates: Mapping[Symbol, Update] = NO_UPDATES
) -> Term:
    """Return a term with `values` for all its free variables, and the `updates` applied.

    Every binder gets variables that are numbered above those around it and those in `values`, so
    none is captured. Free variables of an update, other than its formals, have `values` too.
    """
    free = (v.name for value in values.values() for v in t.free_variables(value))
    first = max((int(name[1:]) + 1 for name in free if _is_numbered(name)), default=0)

    def walk(part: Term, scope: Mapping[Var, Term], depth: int, after: bool) -> Term:
        if isinstance(part, Var):
            return scope[part]
        if isinstance(part, t.Quantified | t.Sum | t.Join):
            own = numbered(part.variables, depth)
            body = walk(part.body, {**scope, **own}, depth + len(own), after)
            return _bind(part, tuple(own.values()), body)
        parts = tuple([walk(child, scope, depth, after) for child in t.children(part)])
        if after and isinstance(part, t.Apply) and (update := updates.get(part.symbol)):
            formals = dict(zip(update.formals, parts, strict=True))
            # Updates are simultaneous: their values speak of the state before the step. So no
            # update is applied inside one, or a swap of two variables would come out wrong.
            return walk(update.value, {**values, **formals}, depth, False)
        return _with_parts(part, parts)

    return walk(term, values, first, True)


def rewritten(term: Term, rule: Callable[[Term], Term | None]) -> Term:
    """Replace the outermost subterms for which `rule` has a result. No variable is renamed."""
    if (result := rule(term)) is not None:
        return result
    if isinstance(term, t.Quantified | t.Sum | t.Join):
        return _bind(term, term.variables, rewritten(term.body, rule))
    return _with_parts(term, tuple([rewritten(part, rule) for part in t.children(term)]))


def _is_numbered(name: str) -> bool:
    return name[:1] == "x" and name[1:].isdecimal()


def _bind(like: t.Quantified | t.Sum | t.Join, variables: tuple[Var, ...], body: Term) -> Term:
    if not isinstance(like, t.Quantified):
        return type(like)(variables, body)
    return body if isinstance(body, t.Truth) else t.Quantified(like.kind, variables, body)


def _with_parts(term: Term, parts: tuple[Term, ...]) -> Term:
    match term:
        case t.Apply():
            return t.Apply(term.symbol, parts)
        case t.And():
            return t.conjunction(parts)
        case t.Or():
            return t.disjunction(parts)
        case t.Not():
            return t.negation(*parts)
        case t.Implies():
            return t.implication(*parts)
        case t.Equal() | t.Iff():
            return t.equal(*parts)
        case t.Ite():
            return t.ite(*parts)
        case t.AtMost():
            return t.AtMost(*parts)
        case t.Arithmetic():
            return t.Arithmetic(term.operator, *parts)
        case t.Operation():
            return t.Operation(term.operator, parts, term.sort, term.position)
        case t.Truth() | t.Element() | t.Number() | Var() | t.Quantified() | t.Sum() | t.Join():
            return term
    assert_never(term)
