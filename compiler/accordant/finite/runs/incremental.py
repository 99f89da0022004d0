"""Evaluates properties along a run, searching only where the state has changed.

A property is *settled* if it is known to hold. After each step the `triggers` of the settled
properties run on the rows that have changed. A property whose trigger finds something, or that has
none for the change, is no longer settled, and is evaluated in full when it is next asked for. So a
violation is always the result of a full evaluation, and is reported when that would report it.

Deriving and compiling triggers takes milliseconds, more than a cheap property takes in a whole
campaign. A property gets them only once its full evaluations have cost about as much, and loses
them between runs if they turn out to be slower. That is measured in CPU time, which decides how
a property is evaluated but never the result.
"""

import math
from collections.abc import Callable, Iterable, Sequence, Set
from dataclasses import dataclass
from time import thread_time
from typing import Any, Final

from accordant.finite.domains import Row, computed_sorts, is_met
from accordant.finite.fast import projection
from accordant.finite.runs.journal import Event, Journal
from accordant.finite.runs.mutable_state import LiveState
from accordant.finite.runs.triggers import Trigger, triggers, violation
from accordant.finite.runs.unused_values import widened
from accordant.finite.steps import Machine
from accordant.model.sorts import OpaqueSort
from accordant.model.term import Symbol, Term, negation, subterms, symbols_of

PATIENCE: Final = 300e-6
"""Seconds per subterm of a property that its full evaluations may take before it gets triggers."""

_CHEAP: Final = 20e-6
"""Seconds of each full evaluation that do not count, since triggers would take as long."""

_STRIDE: Final = 5
"""One in this many full evaluations is timed, and likewise for the triggers of a step."""


@dataclass(slots=True, eq=False)
class _Property:
    """`excess` is the time that triggers might have saved; at `budget` the property gets them.

    `seconds` and `calls` are those of its timed evaluations. With triggers, `saved`
    is the estimated time of the evaluations that were skipped, less that of the triggers.
    If `holds` has become stricter than the formula, it is evaluated `exactly` where that fails.
    """

    name: str
    formula: Term
    footprint: frozenset[Symbol]
    holds: Callable[..., Any]
    budget: float
    excess: float = 0.0
    seconds: float = 0.0
    calls: int = 0
    untimed: int = 0
    saved: float = 0.0
    derived: bool = False
    incremental: bool = False
    settled: bool = False
    exactly: Callable[..., Any] | None = None


@dataclass(slots=True, eq=False)
class _ChangedRowSearch:
    """A trigger, compiled when it first runs. `select` takes its arguments from a row."""

    owner: _Property
    trigger: Trigger
    select: Callable[[Row], Row]
    finds: Callable[..., Any] | None = None


class Properties:
    """Some properties of a model, evaluated in the states of one run after another."""

    def __init__(self, machine: Machine, names: Iterable[str], patience: float = PATIENCE) -> None:
        """With a `patience` of zero properties always have triggers, and with infinity never."""
        self._machine = machine
        self._names = tuple(names)
        self._patience = patience
        self._properties: list[_Property] = []
        self._searches: dict[Event, list[_ChangedRowSearch]] = {}
        self._readers: dict[frozenset[Symbol], list[_Property]] = {}
        self._journaling = False
        self._steps = 0

    def follow(self, state: LiveState) -> None:
        """Begin a run in `state`, of which nothing is known."""
        self._state = state
        self._properties = self._properties or [self._property(name) for name in self._names]
        for one in self._properties:
            one.settled = False
            if one.incremental and one.saved < 0 < self._patience:
                one.incremental, one.excess, one.budget = False, 0.0, 4 * one.budget
        self._journaling = any(one.incremental for one in self._properties)

    def violated(self, changed: Set[Symbol] | None = None) -> list[str]:
        """Return the properties that do not hold, of those that mention a `changed` symbol.

        With None, all are evaluated in full.
        """
        if (journal := self._state.journal) is not None:
            self._unsettle(journal)
        structure, found = self._state.structure, []
        for one in self._properties if changed is None else self._reading(frozenset(changed)):
            if one.settled and changed is not None:
                one.saved += one.seconds / one.calls
                continue
            if one.incremental or one.untimed:
                one.untimed -= not one.incremental
                holds = one.holds(structure)
            else:
                holds = self._timed(one)
            one.settled = holds and one.incremental
            if not holds and not (one.exactly and one.exactly(structure)):
                found.append(one.name)
        if self._journaling:
            self._state.journal = Journal()
        return found

    def _timed(self, one: _Property) -> Any:
        """Evaluate a property in full, and give it triggers once that has cost enough."""
        started = thread_time()
        holds = one.holds(self._state.structure)
        seconds = thread_time() - started
        one.seconds += seconds
        one.calls += 1
        one.excess += _STRIDE * max(0.0, seconds - _CHEAP)
        if one.excess >= one.budget:
            self._use_triggers(one)
            return one.holds(self._state.structure) if one.exactly else holds
        one.untimed = _STRIDE - 1
        return holds

    def _property(self, name: str) -> _Property:
        formula = next(p.formula for p in self._machine.model.properties if p.name == name)
        compiled = self._machine.properties[name]
        # Quorums of non-node values are not listed, so no new element signals a new quorum.
        counted = any(map(is_met, symbols_of(formula)))
        budget = math.inf if counted else self._patience * sum(1 for _ in subterms(formula))
        return _Property(name, formula, compiled.footprint, compiled.function, budget)

    def _reading(self, symbols: frozenset[Symbol]) -> Sequence[_Property]:
        found = self._readers.get(symbols)
        if found is None:
            found = [one for one in self._properties if not symbols.isdisjoint(one.footprint)]
            self._readers[symbols] = found
        return found

    def _use_triggers(self, one: _Property) -> None:
        if not one.derived:
            model = self._machine.model
            computed = computed_sorts(model)
            negated = violation(one.formula, computed)
            wide = widened(negated, {d.sort for d in model.sorts_of(OpaqueSort)})
            if wide != negated:
                negated = violation(negation(wide), computed)
                one.exactly = one.holds
            for trigger in triggers(negated, {d.sort for d in model.sorts if d.grows} - computed):
                search = _ChangedRowSearch(one, trigger, projection(trigger.columns))
                self._searches.setdefault(trigger.event, []).append(search)
            one.holds = self._machine.compile(negation(negated)).function
        one.derived = one.incremental = self._journaling = True
        one.saved = one.budget / 4  # a margin for the first few steps

    def _unsettle(self, journal: Journal) -> None:
        """Run the triggers for all that has changed since the last call."""
        self._steps += 1
        structure, timed = self._state.structure, self._steps % _STRIDE == 0
        for one in self._reading(journal.unexplained) if journal.unexplained else ():
            one.settled = False
        for event, rows in journal.events(structure):
            for search in self._searches.get(event, ()):
                one, finds = search.owner, search.finds
                if not one.settled:
                    continue
                if finds is None:
                    trigger = search.trigger
                    compiled = self._machine.compile(trigger.formula, trigger.parameters)
                    finds = search.finds = compiled.function
                started = thread_time() if timed else 0.0
                for arguments in set(map(search.select, rows)):
                    if finds(structure, *arguments):
                        one.settled = False
                        break
                if timed:
                    one.saved -= _STRIDE * (thread_time() - started)
