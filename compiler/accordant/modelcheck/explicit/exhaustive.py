"""Every state of small instances, the smallest first."""

from __future__ import annotations

import dataclasses
import math
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import chain, islice, product
from pathlib import Path
from typing import Literal, TypeAlias, assert_never

from msgspec.structs import replace

from accordant.deadline import Deadline, OutOfTime, limited
from accordant.finite.priority import Rivals
from accordant.finite.rigid import all_sets
from accordant.finite.structure import Structure, Value
from accordant.finite.timed import has_ticks
from accordant.model.layout import leaves
from accordant.model.sorts import ListSort, SetSort
from accordant.model.system import Model
from accordant.model.term import INT, Sort
from accordant.modelcheck.explicit.breadth_first import Broken, EvaluatedVisit, NativeVisit, Visit
from accordant.modelcheck.initial_states import are_all, starts
from accordant.modelcheck.instance import owners, small_sets
from accordant.modelcheck.random_walks import Walks
from accordant.modelcheck.scope import (
    TICKS,
    Scope,
    Sizes,
    carriers,
    with_parameters,
    with_range,
)
from accordant.modelcheck.untimed import claims, retimed, simplified, untimed
from accordant.native.build import NoCompiler
from accordant.native.engine import Limits, Progress, Stop
from accordant.verdict import Reachable

_SETS = 256
"""How many sets of one type there may be in an instance, for all of them to be there."""

_GREATEST = Sizes(role=6, opaque=3, ordered=8, integer=6, length=6, link=6, ticks=6)
"""How far instances grow that nobody asked for."""

_PROBING = 60.0
"""Without a time limit, instances are probed as if there were this one."""

_SLICE = 0.25
"""Seconds between two looks at how far a visit is."""


@dataclass(frozen=True, slots=True)
class Visited:
    """An instance and how far its states were visited.

    `states`: as they are counted by hand; `distinct`: those that differ in more than names.
    `missing` says in words what the instance lacks of what the spec allows, if anything.
    `limited`: whether a step was left out because it would store a value outside its range.
    """

    scope: Scope
    states: int
    distinct: int
    depth: int
    complete: bool
    missing: str | None = None
    limited: bool = False


Ending: TypeAlias = Literal["done", "broken", "time", "memory", "disk", "interrupted"]


@dataclass(frozen=True, slots=True)
class Exploration:
    """What was visited, and why it ended.

    `found`: an execution that breaks a claim; its bound says if it is a shortest one.
    `unsure`: claims of which nothing is known,
    since they are broken in instances only for lack of further values. `native`: whether the
    native engine did it; else `without` says why not. `saved`: whether it can go on.
    """

    visited: tuple[Visited, ...]
    ending: Ending
    found: Reachable | None = None
    unsure: tuple[str, ...] = ()
    without: str | None = None
    saved: bool = False

    @property
    def is_vacuous(self) -> bool:
        """Whether all instances were explored, and none has an initial state."""
        return self.ending == "done" and not any(instance.states for instance in self.visited)


@dataclass(frozen=True, slots=True)
class ExploreOptions:
    """How far to go.

    `sizes`: of roles, sorts and parameters, by name; those that are not given grow. `seconds`: None
    for no limit. `memory`: bytes. `claims`: see `Visit`. `saved`: a folder for visits that time or
    an interrupt has ended; with `resume` these go on.
    """

    sizes: Mapping[str, int] | None = None
    seconds: float | None = None
    memory: int = 4 << 30
    symmetric: bool = True
    claims: Collection[str] | None = None
    saved: Path | None = None
    resume: bool = False


Watch: TypeAlias = Callable[[Scope, Progress], None]


def instances(model: Model, sizes: Mapping[str, int] | None = None) -> Iterator[Scope]:
    """Yield instances with these sizes, the others growing: one more node, value or rank a time.

    They end where nothing grows any more.
    """
    given = dict(sizes or {})
    model = untimed(model, claims(model)) or model
    least, seen = Sizes(1, 1, ordered=2, integer=1, length=1, link=1, ticks=1), set[Scope]()
    ranges = []
    for kind, low, high in zip(Sizes._fields, least, _GREATEST, strict=True):
        grows = least._replace(**{kind: high}).by_name(model, given) != least.by_name(model, given)
        ranges.append(range(low, high + 1) if grows else range(low, low + 1))
    tried = set[tuple[tuple[str, int], ...]]()
    for numbers in sorted(product(*ranges), key=sum):  # there can be 100,000, so name them lazily
        chosen = tuple(Sizes(*numbers).by_name(model, given).items())
        if chosen in tried:
            continue
        tried.add(chosen)
        for scope in with_parameters(model, chosen, given=given):
            wanted = all(given.get(name, value) == value for name, value in scope.parameters)
            if scope not in seen and wanted:
                seen.add(scope)
                yield scope


def begin(
    model: Model, scope: Scope, *, in_turn: bool = False, deadline: Deadline | None = None
) -> tuple[list[Structure], str | None]:
    """Return the initial states of an instance, and in words what it lacks, if anything.

    `in_turn`: ordered values are owned by one node after the other, as code makes them.
    Raises `OutOfTime`.
    """
    known: dict[Sort, tuple[Value, ...]] = dict(carriers(model, scope))
    missing = None
    for declaration in model.sorts_of(SetSort):
        every = all_sets(declaration.element, known, _SETS)
        if every is None:
            missing = "messages with larger sets"
        elif INT in leaves(declaration.element):
            missing = missing or "messages with sets of other integers"
        known[declaration.sort] = every or small_sets(declaration.element, known)
    parameters = dict(scope.parameters)
    if not are_all(model, known, parameters, deadline=deadline):
        missing = "other constants"
    if has_ticks(model):
        missing = " or ".join(filter(None, (missing, "other amounts of time or clock offsets")))
    owned = owners(model, known) if in_turn else None
    return list(starts(model, known, parameters, owned, deadline=deadline)), missing


@dataclass(frozen=True, slots=True)
class Seen:
    """What came of one instance; `without` and `saved` as in `Exploration`."""

    visited: Visited
    ending: Ending
    found: Reachable | None = None
    unsure: frozenset[str] = frozenset()
    without: str | None = None
    saved: bool = False


def explore(
    model: Model, options: ExploreOptions, watch: Watch = lambda scope, progress: None
) -> Exploration:
    """Visit all states of one instance after the other, until one breaks a claim.

    An interrupt ends it, and what it has found out is returned.
    """
    schedule = Schedule(model, options)
    for turn in schedule.turns():
        schedule.record(turn, turn.take(model, options, partial(watch, turn.scope)))
    return schedule.summary()


@dataclass(frozen=True, slots=True)
class Turn:
    """Some `seconds` for the instance of a `number`. A probe searches for `probe` of them."""

    number: int
    scope: Scope
    seconds: float
    probe: float | None = None

    def take(
        self,
        model: Model,
        options: ExploreOptions,
        watch: Callable[[Progress], None] = lambda progress: None,
    ) -> Seen:
        """Search the instance. A probe writes no checkpoint, and ends with random executions."""
        until = None if self.seconds == math.inf else time.monotonic() + self.seconds
        if self.probe is None:
            return look(model, self.scope, options, until, watch)
        deadline, unsaved = Deadline(self.seconds), dataclasses.replace(options, saved=None)
        seen = look(model, self.scope, unsaved, until, watch, self.probe)
        if seen.ending in ("done", "broken", "interrupted"):
            return seen
        seconds = min(self.probe, deadline.remaining)
        try:
            found = limited(seconds, partial(_walked, model, self.scope, options.claims, seconds))
        except OutOfTime:
            return seen
        except KeyboardInterrupt:
            return dataclasses.replace(seen, ending="interrupted")
        return seen if found is None else dataclasses.replace(seen, ending="broken", found=found)


def _walked(
    model: Model, scope: Scope, names: Collection[str] | None, seconds: float
) -> Reachable | None:
    """Return a random execution that breaks a claim and respects the priority of handlers.

    A list as input has so many values that a breadth-first search gets only a few steps deep.
    """
    rivals = Rivals(model)
    any_ticks = dataclasses.replace(scope, sizes=tuple(s for s in scope.sizes if s[0] != TICKS))
    for found in Walks(model, [any_ticks]).violations(names, seconds):
        steps = zip(found.trace.states, found.trace.steps, strict=False)
        if not any(rivals.take(state, step.action, step.arguments) for state, step in steps):
            return found
    return None


class Schedule:
    """Divides the time among instances, and collects their results.

    Each instance is searched to its end, the smallest first. With lists or ticks even the smallest
    is often too large for that, so the first half of the time goes to short probes of one after
    the other.
    """

    def __init__(self, model: Model, options: ExploreOptions) -> None:
        self.seen: dict[int, Seen] = {}
        self._model, self._options = model, options
        self._deadline = Deadline(options.seconds)
        self._stopped = False

    def turns(self) -> Iterator[Turn]:
        """Yield turns until a recorded result ends the search."""
        endless = (
            self._model.sorts_of(ListSort) or untimed(self._model, claims(self._model)) is None
        )
        if endless and not self._options.resume:
            yield from self._probes()
        for number, scope in enumerate(instances(self._model, self._options.sizes)):
            if self._stopped:
                return
            if number not in self.seen or not self.seen[number].visited.complete:
                yield Turn(number, scope, self._deadline.remaining)

    def _probes(self) -> Iterator[Turn]:
        seconds = _PROBING if self._options.seconds is None else self._options.seconds
        last_start, end = self._deadline.within(seconds / 2), self._deadline.within(seconds * 0.8)
        scopes = instances(self._model, self._options.sizes)
        first = [*islice(scopes, 2)]
        for number, scope in enumerate(chain(first, scopes)) if len(first) > 1 else ():
            if self._stopped or last_start.remaining <= 0:
                return
            # More time buys both longer probes and more of them.
            yield Turn(number, scope, end.remaining, math.sqrt(seconds) / 6)

    def record(self, turn: Turn, seen: Seen) -> None:
        """Note a result. Of two unfinished searches of an instance, the larger counts."""
        if seen.ending in ("broken", "interrupted") or (
            turn.probe is None and seen.ending != "done"
        ):
            self._stopped = True
        old = self.seen.get(turn.number)
        if old is not None and seen.ending not in ("done", "broken"):
            if old.ending in ("done", "broken") or turn.probe is not None:
                return
            if old.visited.states > seen.visited.states:
                seen = dataclasses.replace(seen, visited=old.visited, unsure=old.unsure)
        self.seen[turn.number] = seen

    def summary(self, ending: Ending = "done") -> Exploration:
        """Return the results so far; see `summary`."""
        return summary([self.seen[number] for number in sorted(self.seen)], ending)


def summary(seen: Sequence[Seen], ending: Ending = "done") -> Exploration:
    """Return what came of instances, in their order. Nothing is told of those after a broken one.

    `ending`: why there are no more, if each was seen whole.
    """
    broken = next((number for number, one in enumerate(seen, 1) if one.found), len(seen))
    told = seen[:broken]
    last = told[-1] if told and told[-1].found else None
    last = last or next((one for one in told if one.ending == "interrupted"), None)
    last = last or next((one for one in told if not one.visited.complete), None)
    return Exploration(
        tuple(one.visited for one in told),
        ending if last is None or (ending == "interrupted" and not last.found) else last.ending,
        None if last is None else last.found,
        tuple(sorted(frozenset[str]().union(*(one.unsure for one in told)))),
        next((one.without for one in told if one.without is not None), None),
        last is not None and last.saved,
    )


def look(
    model: Model,
    scope: Scope,
    options: ExploreOptions,
    until: float | None,
    watch: Callable[[Progress], None] = lambda progress: None,
    searching: float = math.inf,
) -> Seen:
    """Visit all states of one instance, until one breaks a claim. `until`: of `time.monotonic`.

    `searching`: the most seconds from when the first program is compiled.
    """
    seen = _look(simplified(model, claims(model)), scope, options, until, watch, searching)
    return dataclasses.replace(seen, found=seen.found and retimed(model, seen.found))


def _look(
    model: Model,
    scope: Scope,
    options: ExploreOptions,
    until: float | None,
    watch: Callable[[Progress], None],
    searching: float,
) -> Seen:
    deadline = Deadline(None if until is None else until - time.monotonic())
    try:
        begun, missing = limited(deadline.remaining, partial(begin, model, scope))
    except OutOfTime:
        return Seen(Visited(scope, 0, 0, 0, False), "time")
    found: Broken | None = None
    ending: Ending = "done"
    states = distinct = depth = 0
    unsure: set[str] = set()
    without, saved, cut = None, False, False
    for start in begun:
        try:
            visit, without = limited(
                deadline.remaining, partial(_visit, model, scope, start, options)
            )
        except OutOfTime:
            ending = "time"
            break
        if options.saved is not None and options.resume:
            visit.restore(options.saved)
        if searching < deadline.remaining:
            deadline, until = Deadline(searching), time.monotonic() + searching
        visit.deadline = deadline
        run = partial(_run, visit, until, watch)
        try:  # the engine keeps to its time slices, and what it has found is worth saving
            ending, found = run() if without is None else limited(deadline.remaining, run)
        except OutOfTime:
            ending = "time"
        progress = visit.progress
        stopped = ending in ("time", "interrupted") and options.saved is not None
        saved = stopped and visit.save(options.saved or Path())
        visit.close()
        unsure.update(visit.unsure)
        states, distinct = states + progress.all_states, distinct + progress.states
        depth, cut = max(depth, progress.depth), cut or bool(progress.limited)
        if ending != "done":
            break
    visited = Visited(scope, states, distinct, depth, ending == "done", missing, cut)
    told = None
    if found is not None:
        trace = replace(found[1], parameters=scope.parameters)
        told = Reachable(found[0], trace, shortest_bound(model, scope, begun))
    return Seen(visited, ending, told, frozenset(unsure), without, saved)


def _visit(
    model: Model, scope: Scope, start: Structure, options: ExploreOptions
) -> tuple[Visit, str | None]:
    """Return a visit, and if it is not the native engine's, why not."""
    try:
        limits = Limits(memory=options.memory)
        return NativeVisit(model, start, options.claims, limits, options.symmetric), None
    except NoCompiler as error:
        ticks = dict(scope.sizes).get(TICKS)
        return EvaluatedVisit(model, start, options.claims, ticks=ticks), str(error)


def _run(
    visit: Visit, until: float | None, watch: Callable[[Progress], None]
) -> tuple[Ending, Broken | None]:
    """Go on until there is an end."""
    while True:
        try:
            stop, found = visit.run(_SLICE)
            watch(visit.progress)
        except KeyboardInterrupt:
            return "interrupted", None
        match stop:
            case Stop.BROKEN:
                return "broken", found[0]
            case Stop.DONE:
                return "done", None
            case Stop.MEMORY | Stop.LIMIT:
                return "memory", None
            case Stop.DISK:
                return "disk", None
            case Stop.TIME:
                if until is not None and time.monotonic() > until:
                    return "time", None
            case _:
                assert_never(stop)


def shortest_bound(model: Model, scope: Scope, begun: Collection[Structure]) -> str:
    """Say among which executions one is a shortest that a whole visit from one beginning found.

    `begun`: all beginnings of the instance.
    """
    others = "" if len(begun) == 1 else " from the same initial state"
    others += " with the selected ticks" * has_ticks(model)
    return f"with {with_range(model, scope).describe(model)}, no execution{others} has fewer steps"
