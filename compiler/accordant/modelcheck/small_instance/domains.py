"""The values of a guarded variable that no row or equation binds; more values do no harm.

As in the reference evaluator, they come from its sources (see `finite.domains.integers`) and from
its bounds (see `finite.domains.bounds`). Where the distance between two bounds is not known, it is
limited.
"""

from collections.abc import Iterator, Mapping, Sequence, Set
from functools import lru_cache
from itertools import product
from math import inf
from typing import Final, Protocol

from accordant.finite.domains import Sources, Span, contributes, is_key_probe, sources, spans
from accordant.model.formulas.forms import numbered, rename
from accordant.model.term import (
    And,
    Join,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    free_variables,
    negation,
    subterms,
)
from accordant.modelcheck.circuits import FALSE_LITERAL, Literal
from accordant.modelcheck.small_instance.values import Cell, Guarded, Values

type Bindings = Mapping[Var, Cell]


class _Instance(Protocol):
    values: Values

    def limit(self, what: str, size: int, literal: Literal) -> None:
        """See `Grounding.limit`."""


class State(Protocol):
    """What domains and joins need of a `states.State`, which in turn uses them."""

    @property
    def instance(self) -> _Instance:
        """Its grounding."""

    def rows(self, symbol: Symbol) -> Sequence[Guarded]:
        """Return the rows of a relation."""

    def value(self, term: Term, bindings: Bindings) -> Cell:
        """Return the value of a term."""


_KNOWN_WIDTH: Final = 256
"""Integers at most that are listed between two bounds whose distance is known."""


def domain(
    state: State,
    variable: Var,
    literals: tuple[Term, ...],
    within: Term,
    free: Sequence[Var],
    bindings: Bindings,
) -> list[Cell]:
    """Return all values of a variable that may satisfy some literals, and that `within` reads.

    The `free` variables have no value yet.
    """
    whole = And((*literals, within))
    mentioned = free_variables(whole)
    renamed = unshadowed(whole, mentioned.union(free))
    assert isinstance(renamed, And)
    known = {v: bindings[v] for v in mentioned.difference(free)}
    search = _DomainSearch(state, renamed.operands[:-1], known)
    return search.values(variable, renamed.operands, frozenset()) or [
        state.instance.values.blank(variable.sort)
    ]


@lru_cache(4096)
def unshadowed(term: Term, taken: frozenset[Var]) -> Term:
    """Return a term whose bound variables differ from each other, and from some that are taken."""
    names = numbered("inner ", frozenset(variable.name for variable in taken))
    if isinstance(term, And):  # its operands keep their places
        return And(tuple(rename(operand, names, {}) for operand in term.operands))
    return rename(term, names, {})


class _DomainSearch:
    def __init__(self, state: State, guards: tuple[Term, ...], known: Bindings) -> None:
        self._state = state
        self._guards = guards
        self._known = known
        self._values = state.instance.values

    def values(self, variable: Var, terms: Sequence[Term], pending: frozenset[Var]) -> list[Cell]:
        """Return the values of a variable. Those of the `pending` ones depend on it."""
        state, values = self._state, self._values
        if variable.sort not in values.computed:
            return [*values.every(variable.sort)]
        pending |= {variable}
        given, between = _origins(
            variable, tuple(terms), self._guards, frozenset(self._known), frozenset(values.computed)
        )

        def bindings(free: Set[Var]) -> Iterator[Bindings]:
            if pending.isdisjoint(free):
                inner = sorted(free - self._known.keys(), key=repr)
                each = (self.values(v, given.terms_for(v, terms), pending) for v in inner)
                for row in product(*each):
                    yield {**self._known, **dict(zip(inner, row, strict=True))}

        def cells(term: Term) -> Iterator[Cell]:
            return (state.value(term, one) for one in bindings(free_variables(term)))

        found = [row[i] for symbol, i in given.columns for _, row in state.rows(symbol)]
        if is_key_probe(variable):
            found.append(values.circuit.far)
        found += (cell for term in given.equals for cell in cells(term))
        for term, column in given.members:
            found += (r[column] for cell in cells(term) for _, r in values.members(term.sort, cell))
        found += (
            p for term in given.prefixes for cell in cells(term) for p in values.prefixes(cell)
        )
        for span in between:
            found += (n for one in bindings(span.free) for n in self._between(variable, span, one))
        return [*dict.fromkeys(found)]

    def _between(self, variable: Var, span: Span, bindings: Bindings) -> list[Cell]:
        state, circuit = self._state, self._values.circuit
        beyond = {**bindings, variable: circuit.far}
        matters = circuit.conjunction([state.value(one, beyond) for one in span.conditions])
        if matters == FALSE_LITERAL:
            return []
        low, high = state.value(span.low, bindings), state.value(span.high, bindings)
        (least, _), (_, greatest) = circuit.range_of(low), circuit.range_of(high)
        if -inf < least and greatest < inf and greatest - least < _KNOWN_WIDTH:
            return [circuit.number(value) for value in range(int(least), int(greatest) + 1)]
        width = 2 * self._values.rows
        found = [circuit.operation("+", low, circuit.number(offset)) for offset in range(width)]
        fits = circuit.disjunction((-matters, circuit.at_most(high, found[-1])))
        state.instance.limit("ranges", width, fits)
        return found


@lru_cache(4096)
def _origins(
    variable: Var,
    terms: tuple[Term, ...],
    guards: tuple[Term, ...],
    known: frozenset[Var],
    computed: frozenset[Sort],
) -> tuple[Sources, list[Span]]:
    """Return the sources and spans of a variable. Those of an inner one are in its own binder."""
    parts = (part for term in terms for part in subterms(term))
    binders = (
        p for p in parts if isinstance(p, Quantified | Sum | Join) and variable in p.variables
    )
    guarded: list[tuple[Term, ...]] = [(_guard(binder),) for binder in binders]
    conditions = guarded or [guards]
    between = [
        span for formulas in conditions for span in spans(variable, formulas, known, computed)
    ]
    return sources(variable, terms, known, computed), between


def _guard(binder: Quantified | Sum | Join) -> Term:
    if isinstance(binder, Quantified):
        return binder.body if binder.kind == "exists" else negation(binder.body)
    return contributes(binder.body)
