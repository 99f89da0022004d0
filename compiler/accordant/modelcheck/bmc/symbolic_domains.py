"""The values that a guarded variable has to take when it is grounded by `symbolic`.

They come from its sources (see `finite.domains.integers`) and from its bounds (see
`finite.fast.bounds`). More values do no harm. Where the distance between two bounds is not known,
it is limited to `WIDTH`.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import product
from math import inf
from typing import Final

from accordant.deadline import OutOfTime
from accordant.finite.domains.integers import sources
from accordant.finite.fast.bounds import Span, contributes, spans
from accordant.finite.fast.probes import is_key_probe
from accordant.model.formulas.substitute import bound_variables
from accordant.model.system import Action, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    Apply,
    Ite,
    Join,
    Quantified,
    Sum,
    Term,
    Var,
    conjunction,
    disjunction,
    free_variables,
    negation,
    subterms,
)
from accordant.modelcheck.bmc.expander import Place
from accordant.modelcheck.bmc.sat import FALSE_LITERAL
from accordant.modelcheck.bmc.symbolic_collections import CellGrounder, plain

WIDTH: Final = 8
"""Integers at most between two bounds whose distance is unknown, unless lists can be longer."""

_KNOWN_WIDTH: Final = 256
"""Integers at most that are listed between two bounds whose distance is known."""

Domain = Callable[[], list[Place]]


def changes(update: Update, initial: Term | None) -> Term:
    """Return a formula that holds wherever an update gives a symbol a row or key that is new."""

    def differs(value: Term) -> Term:
        if isinstance(value, Ite):
            cases = ((value.condition, value.then), (negation(value.condition), value.otherwise))
            return disjunction(conjunction((test, differs(branch))) for test, branch in cases)
        return FALSE if value in (initial, Apply(update.symbol, update.formals)) else TRUE

    return update.value if update.symbol.result == BOOL else differs(update.value)


def has_spans(action: Action) -> bool:
    """Whether an action has a variable that only bounds guard, so that `WIDTH` may limit it."""
    terms = [action.guard, *(a.formula for a in action.assertions)]
    terms += (*(u.value for u in action.updates), *(c.formula for c in action.contents))
    terms += (c.value for c in action.contents if c.value is not None)
    guarded = [(u.formals, changes(u, None)) for u in action.updates if u.formals]
    for part in (part for term in terms for part in subterms(term)):
        if isinstance(part, Quantified | Sum | Join):
            guarded.append((part.variables, _guard(part)))
    return any(
        spans(variable, (guard,), free_variables(guard) - set(variables), {INT})
        for variables, guard in guarded
        for variable in variables
    )


class Domains:
    """Compiles the domains of variables in `terms`, which matter only where `guards` hold.

    The variables that `terms` bind, and the `formals`, have no value yet.
    """

    def __init__(
        self,
        ground: CellGrounder,
        terms: Sequence[Term],
        guards: Sequence[Term],
        formals: Iterable[Var] = (),
    ) -> None:
        self._ground, self._terms, self._guards = ground, terms, guards
        self._loose = frozenset(formals).union(*map(bound_variables, terms))
        self._known = frozenset[Var]().union(*map(ground.free, terms)) - self._loose

    def of(self, variable: Var) -> Domain:
        """Compile a domain."""
        return self._of(variable, self._terms, frozenset())

    def _of(self, variable: Var, terms: Sequence[Term], pending: frozenset[Var]) -> Domain:
        """The domains of `pending` are being collected, so they can't be used."""
        ground = self._ground
        if variable.sort not in ground.computed:
            return lambda: list(ground.places(variable.sort))
        pending |= {variable}
        found = sources(variable, terms, self._known - pending, ground.computed)
        parts: list[tuple[frozenset[Var], Domain]] = [
            *((ground.free(t), partial(self._equal, t)) for t in found.equals),
            *((ground.free(t), partial(self._members, t, column)) for t, column in found.members),
            *((ground.free(t), partial(self._prefixes, t)) for t in found.prefixes),
            *((s.free, partial(self._between, variable, s)) for s in self._spans(variable)),
        ]
        usable = []
        for free, compute in parts:
            if pending.isdisjoint(free):
                inner = sorted(free - self._known, key=lambda v: v.name)
                domains = [self._of(v, found.terms_for(v, terms), pending) for v in inner]
                usable.append((compute, inner, domains))

        def run() -> list[Place]:
            ground.check_time()
            places = [k for s, i in found.columns if s in ground.keys for k in ground.keys[s](i)]
            if is_key_probe(variable):
                places.append(ground.circuit.far)
            for compute, inner, domains in usable:
                saved = [ground.value_of(v) for v in inner]
                for row in product(*(domain() for domain in domains)):
                    for one, place in zip(inner, row, strict=True):
                        ground.bind(one, place)
                    places += compute()
                for one, place in zip(inner, saved, strict=True):
                    ground.bind(one, place)
            return list(dict.fromkeys(places))

        return run

    def _spans(self, variable: Var) -> Iterator[Span]:
        """Yield the spans of a variable; those of an inner one are in its own binder."""
        guards = [self._guards]
        if variable in self._loose:
            binders = (
                part
                for term in self._terms
                for part in subterms(term)
                if isinstance(part, Quantified | Sum | Join) and variable in part.variables
            )
            guards = [[_guard(binder)] for binder in binders] or guards
        for formulas in guards:
            yield from spans(variable, formulas, self._known - {variable}, self._ground.computed)

    def _equal(self, term: Term) -> list[Place]:
        return [plain(self._ground.value(term))]

    def _members(self, whole: Term, column: int) -> list[Place]:
        items = self._ground.collections.items(whole.sort, self._ground.value(whole))
        return [plain(row[column]) for _, row in items]

    def _prefixes(self, whole: Term) -> list[Place]:
        return self._ground.collections.prefixes(whole.sort, self._ground.value(whole))

    def _between(self, variable: Var, span: Span) -> list[Place]:
        ground, circuit = self._ground, self._ground.circuit
        saved = ground.value_of(variable)
        ground.bind(variable, circuit.far)
        matters = circuit.conjunction([ground.closed(formula) for formula in span.conditions])
        ground.bind(variable, saved)
        if matters == FALSE_LITERAL:
            return []
        low, high = plain(ground.value(span.low)), plain(ground.value(span.high))
        (least, _), (_, greatest) = circuit.range_of(low), circuit.range_of(high)
        if -inf < least and greatest < inf and greatest - least < _KNOWN_WIDTH:
            return [circuit.number(value) for value in range(int(least), int(greatest) + 1)]
        width = max(WIDTH, ground.collections.longest)
        places = [circuit.operation("+", low, circuit.number(offset)) for offset in range(width)]
        fits = circuit.disjunction((-matters, circuit.at_most(high, places[-1])))
        if fits == FALSE_LITERAL:
            raise OutOfTime
        circuit.limit("ranges", width, fits)
        return places


def _guard(binder: Quantified | Sum | Join) -> Term:
    if isinstance(binder, Quantified):
        return binder.body if binder.kind == "exists" else negation(binder.body)
    return contributes(binder.body)
