"""Evaluates properties along a run, searching only where the state has changed.

A property is *settled* if it is known to hold. After each step the `triggers` of the settled
properties run on the rows that have changed. A property whose trigger finds something, or that has
none for the change, is no longer settled, and is evaluated in full when it is next asked for. So a
violation is always the result of a full evaluation, and is reported when that would report it.

Deriving and compiling triggers takes milliseconds, more than a cheap property takes in a whole
campaign. A property gets them only once its full evaluations have cost about as much. That is
measured in time, which decides how a property is evaluated but never the result.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence, Set
from dataclasses import dataclass, field
from operator import itemgetter
from time import perf_counter
from typing import Any, Final

from accordant.finite.counted import is_met
from accordant.finite.journal import Event, Journal
from accordant.finite.live import LiveState
from accordant.finite.ranges import computed_sorts
from accordant.finite.structure import Row
from accordant.finite.successors import Machine
from accordant.finite.triggers import Trigger, triggers, violation
from accordant.model.term import Symbol, Term, negation, subterms, symbols_of

PATIENCE: Final = 100e-6
"""Seconds per subterm of a property that its full evaluations may take before it gets triggers."""

_CHEAP: Final = 8e-6
"""Seconds of each full evaluation that do not count, since triggers would take as long."""


@dataclass(slots=True, eq=False)
class _Property:
    """`budget`: the seconds left until it gets triggers; None if it has them, or can have none."""

    name: str
    formula: Term
    footprint: frozenset[Symbol]
    holds: Callable[..., Any]
    budget: float | None
    incremental: bool = False
    settled: bool = False


@dataclass(slots=True, eq=False)
class _Search:
    """A trigger, compiled when it first runs. `select` takes its arguments from a row."""

    owner: _Property
    trigger: Trigger
    select: Callable[[Row], Row]
    finds: Callable[..., Any] | None = field(default=None, repr=False)


class Properties:
    """Some properties of a model, evaluated in the states of one run after another."""

    def __init__(self, machine: Machine, names: Iterable[str], patience: float = PATIENCE) -> None:
        """With a `patience` of zero all properties get triggers at once, and with infinity none."""
        self._machine = machine
        self._names = tuple(names)
        self._patience = patience
        self._properties: list[_Property] = []
        self._searches: dict[Event, list[_Search]] = {}
        self._any_incremental = False
        self._readers: dict[frozenset[Symbol], list[_Property]] = {}

    def follow(self, state: LiveState) -> None:
        """Begin a run in `state`, of which nothing is known."""
        self._state = state
        self._properties = self._properties or [self._property(name) for name in self._names]
        for one in self._properties:
            one.settled = False

    def violated(self, changed: Set[Symbol] | None = None) -> list[str]:
        """Return the properties that do not hold, of those that mention a `changed` symbol.

        With None, all are evaluated in full.
        """
        if (journal := self._state.journal) is not None:
            self._unsettle(journal)
        structure, found = self._state.structure, []
        for one in self._properties if changed is None else self._reading(frozenset(changed)):
            if one.settled and changed is not None:
                continue
            if one.budget is None:
                holds = one.holds(structure)
            else:
                started = perf_counter()
                holds = one.holds(structure)
                one.budget -= max(0.0, perf_counter() - started - _CHEAP)
                if one.budget <= 0:
                    self._derive(one)
            one.settled = holds and one.incremental
            if not holds:
                found.append(one.name)
        if self._any_incremental:
            self._state.journal = Journal()
        return found

    def _property(self, name: str) -> _Property:
        formula = next(p.formula for p in self._machine.model.properties if p.name == name)
        compiled = self._machine.properties[name]
        # Quorums of things are counted, not listed, so no new element stands for a new quorum.
        counted = any(map(is_met, symbols_of(formula)))
        budget = None if counted else self._patience * sum(1 for _ in subterms(formula))
        return _Property(name, formula, compiled.footprint, compiled.function, budget)

    def _reading(self, symbols: frozenset[Symbol]) -> Sequence[_Property]:
        found = self._readers.get(symbols)
        if found is None:
            found = [one for one in self._properties if not symbols.isdisjoint(one.footprint)]
            self._readers[symbols] = found
        return found

    def _derive(self, one: _Property) -> None:
        model = self._machine.model
        computed = computed_sorts(model)
        negated = violation(one.formula, computed)
        for trigger in triggers(negated, {d.sort for d in model.sorts if d.grows} - computed):
            search = _Search(one, trigger, _selector(trigger.columns))
            self._searches.setdefault(trigger.event, []).append(search)
        one.holds = self._machine.compile(negation(negated)).function
        one.budget, one.incremental, self._any_incremental = None, True, True

    def _unsettle(self, journal: Journal) -> None:
        """Run the triggers for all that has changed since the last call."""
        structure = self._state.structure
        for one in self._reading(journal.unexplained) if journal.unexplained else ():
            one.settled = False
        for event, rows in journal.events(structure):
            for search in self._searches.get(event, ()):
                if not search.owner.settled:
                    continue
                finds = search.finds
                if finds is None:
                    trigger = search.trigger
                    compiled = self._machine.compile(trigger.formula, trigger.parameters)
                    finds = search.finds = compiled.function
                for arguments in set(map(search.select, rows)):
                    if finds(structure, *arguments):
                        search.owner.settled = False
                        break


def _selector(columns: tuple[int, ...]) -> Callable[[Row], Row]:
    if len(columns) > 1:
        return itemgetter(*columns)
    return itemgetter(slice(columns[0], columns[0] + 1) if columns else slice(0))
