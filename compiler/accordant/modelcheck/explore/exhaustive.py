"""`explore`: exhaustive breadth-first search of growing instances.

Any instance may be too large to finish, so each is first *probed* with a limited amount of work.
Novelty search of larger instances takes turns with the probes. Where bit vectors cannot hold the
spec, all runs within a budget take their place. See `Schedule` for the order.

There is no partial-order reduction. Invariants mention nearly every variable, so it could skip
little, and it would lose the shortest counterexample. `benchmarks.commuting` gives its best case.
"""

import dataclasses
import math
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Literal, assert_never

from msgspec.structs import replace

from accordant.deadline import Deadline, OutOfTime, allowance, limited, meter
from accordant.finite.domains import Structure, has_ticks
from accordant.finite.reference import KINDS_WORK, untried_settings, with_all_kinds
from accordant.model.system import Model
from accordant.modelcheck.bugs import NoveltySearch, deep_work, has_wide_states
from accordant.modelcheck.executions import claims, retimed, simplified, untimed
from accordant.modelcheck.exercise import Branch, parts_run, sensors
from accordant.modelcheck.explore import checkpoints
from accordant.modelcheck.explore.breadth_first import Broken, EvaluatedVisit, Visit
from accordant.modelcheck.explore.growth import Growth
from accordant.modelcheck.explore.searched import Searched, searched
from accordant.modelcheck.instances import (
    FAR_CLOCKS,
    SELECTED_TICKS,
    Needs,
    claim_needs,
    few_values,
    growing_scopes,
    is_inductive,
    lacking,
    meets,
    minimum_sizes,
)
from accordant.modelcheck.instances import begin as begin
from accordant.modelcheck.instances import shortest_bound as shortest_bound
from accordant.modelcheck.sizes import TICKS, Agenda, Entry, Scope
from accordant.native import BY_INSTANTS, BY_OFFSETS, BY_RANGE, Limits, NoCompiler, Progress, Stop
from accordant.native import NO_COMPILER as NO_COMPILER
from accordant.turns import Turns, interleave
from accordant.verdict import DeepBound, Reachable, Unknown, joined
lazy from accordant.modelcheck.bugs import AllRuns

_PROBING = 60.0
"""Without a time limit, instances are probed as if there were this one."""

_LONGER, _PROBES = 3, 6
"""Each further probe of an instance gets so many times the work, and there are so many at most."""

_EXTRA = 1 << 32
"""The number of the first turn that is about no planned instance, and so is listed after these."""

_BEFORE_DEEP = 1.0
"""The work that probes have before novelty search begins. Most small specs are finished by then."""

_HOPELESS, _MOST_HOPELESS = 0.1, 6.0
"""If no useful instance of a spec with wide states is complete after this share of the time limit,
or so much work, bit vectors cannot hold it."""

_FOR_RUNS, _RUNS_TURN = 0.9, 2.0
"""The share of the time that is left for all runs within a budget, and the work of their turns."""

_ALONE, _ALONE_SHARE = 16.0, 0.25
"""The work of the probe of an only instance, and the most as a share of the time limit. It takes
about as much CPU time as the turn of novelty search that it saves if it finishes."""

_ALONE_SECONDS = 20.0
"""Below this time limit, an only instance has neither."""

_FEW_ACTIONS = 30
_SHORTEST = 2.5
"""With so few actions, breadth-first search gets so much work to shorten a deep execution."""

_UNREDUCED, _BEAM = 1.5, 1 << 11
"""The work of searching an instance again without its reductions, and the width of that beam."""

_SLICE = 0.25
"""The work between two reports of progress."""


@dataclass(frozen=True, slots=True)
class Visited:
    """An instance and how far its states were visited.

    `states`: without symmetry reduction; `distinct`: up to symmetry.
    `missing` says in words what the instance lacks of what the spec allows, if anything.
    `limited`: whether a step was left out because it would store a value outside its range.
    `description`: of the instance, if its scope does not say all. `stopped`: whether time stopped
    in some execution because a zone ran out of instants. `ran`: the handlers that have run.
    `lacking`: the reachable ones that have not, if the instance is therefore too small to count.
    """

    scope: Scope
    states: int
    distinct: int
    depth: int
    complete: bool
    missing: str | None = None
    limited: bool = False
    description: str | None = None
    stopped: bool = False
    ran: frozenset[str] = frozenset()
    lacking: tuple[str, ...] = ()


type Ending = Literal["done", "broken", "time", "memory", "disk", "interrupted"]


@dataclass(frozen=True, slots=True)
class Exploration:
    """What was visited, and why it ended.

    `found`: an execution that breaks a claim; its bound says if it is a shortest one.
    `unsure`: claims of which nothing is known,
    since they are broken in instances only for lack of further values. `native`: whether the
    native engine did it; else `without` says why not. `saved`: whether it can be resumed.
    `missing`: the reachable handlers that ran in no complete instance, each with sizes at which it
    does. `deep`: how far novelty search has looked. `doubt`: why complete instances are no pass.
    """

    visited: tuple[Visited, ...]
    ending: Ending
    found: Reachable | None = None
    unsure: tuple[str, ...] = ()
    without: str | None = None
    saved: bool = False
    missing: Mapping[str, Scope] = dataclasses.field(default_factory=dict)
    deep: DeepBound | None = None
    doubt: Unknown | None = None

    @property
    def is_vacuous(self) -> bool:
        """Whether all instances were explored, and none has an initial state."""
        return self.ending == "done" and not any(instance.states for instance in self.visited)

    def too_small_for(self, model: Model) -> dict[str, Needs]:
        """Return the claims that could not fail in any complete instance, with what they need."""
        whole = [v.scope for v in self.visited if v.complete and v.states]
        return {
            name: needs
            for name, needs in (claim_needs(model) if whole and not self.found else {}).items()
            if not any(meets(scope, needs) for scope in whole)
        }


@dataclass(frozen=True, slots=True)
class ExploreOptions:
    """How far to go.

    `sizes`: of roles, sorts and parameters, by name; those that are not given grow. `seconds`: None
    for no limit. `memory`: bytes. `claims`: see `Visit`. `saved`: a folder for visits that time or
    an interrupt has ended; with `resume` they continue. Unless instances are `reduced` (see
    `searched`), they get only a beam search. `seed`: of the random searches. `branches`: those
    that `Visited.ran` lists beside the handlers, if they run.
    """

    sizes: Mapping[str, int] | None = None
    seconds: float | None = None
    memory: int = 4 << 30
    symmetric: bool = True
    claims: Collection[str] | None = None
    saved: Path | None = None
    resume: bool = False
    reduced: bool = True
    seed: int = 0
    branches: Mapping[str, Branch] = dataclasses.field(default_factory=dict)


type Watch = Callable[[Scope, Progress], None]


@dataclass(frozen=True, slots=True)
class Seen:
    """The result of one instance; `without` and `saved` as in `Exploration`.

    `work`: that of a probe. `inductive`: see `is_inductive`. `deep`: of a turn of novelty search.
    """

    visited: Visited
    ending: Ending
    found: Reachable | None = None
    unsure: frozenset[str] = frozenset()
    without: str | None = None
    saved: bool = False
    work: float = 0.0
    inductive: bool | None = None
    deep: DeepBound | None = None


def explore(
    model: Model, options: ExploreOptions, watch: Watch = lambda scope, progress: None
) -> Exploration:
    """Search instances in the order of a `Schedule`, until a state violates a claim.

    An interrupt ends it, and what it has found out is returned.
    """
    schedule = Schedule(model, options)
    for turn in schedule.turns():
        schedule.record(turn, turn.take(model, options, partial(watch, turn.scope)))
    return schedule.summary()


@dataclass(frozen=True, slots=True)
class Turn:
    """At most `seconds` for the instance of a `number`. A probe does only the work `probe`.

    `induction`: whether an unfinished probe also looks for a counterexample to induction. A turn
    that is not `reduced` looks for a violation that few values and zones leave out. One with
    `all_kinds` looks for one that needs other values of the settings. A `deep` turn is so much work
    of novelty search, which chooses its own instances, and with `all_runs` of that enumeration too.
    """

    number: int
    scope: Scope
    seconds: float
    probe: float | None = None
    induction: bool = False
    reduced: bool = True
    all_kinds: bool = False
    deep: float | None = None
    all_runs: bool = False

    def take(
        self,
        model: Model,
        options: ExploreOptions,
        watch: Callable[[Progress], None] = lambda progress: None,
    ) -> Seen:
        """Search the instance. A probe writes no checkpoint."""
        before = meter().done
        until = None if self.seconds == math.inf else time.monotonic() + self.seconds
        if self.deep is not None:
            nothing = Seen(Visited(self.scope, 0, 0, 0, False), "done")
            return _unless_stopped(nothing, until, partial(_deep_turn, model, options, self, until))
        if self.all_kinds:
            wider = with_all_kinds(model, dict(model.settings)) or model
            brief = dataclasses.replace(options, saved=None)
            return look(wider, self.scope, brief, until, watch, KINDS_WORK)
        if not self.reduced:
            whole = dataclasses.replace(options, saved=None, reduced=False)
            return look(model, self.scope, whole, until, watch, _UNREDUCED)
        if self.probe is None:
            return look(model, self.scope, options, until, watch)
        unsaved = dataclasses.replace(options, saved=None)
        seen = look(model, self.scope, unsaved, until, watch, self.probe)
        if self.induction and seen.ending not in ("done", "broken", "interrupted"):
            check = partial(is_inductive, model, self.scope, options.claims, self.probe)
            seen = _unless_stopped(
                seen, until, lambda: dataclasses.replace(seen, inductive=check())
            )
        return dataclasses.replace(seen, work=meter().done - before)


def _ending(error: OutOfTime) -> Ending:
    return "memory" if isinstance(error, MemoryError) else "time"


def _unless_stopped(known: Seen, until: float | None, run: Callable[[], Seen]) -> Seen:
    """Return the result of `run`, or what is `known` if the time ends or the user interrupts it."""
    try:
        return limited(None if until is None else max(0.0, until - time.monotonic()), run)
    except OutOfTime:
        return known
    except KeyboardInterrupt:
        return dataclasses.replace(known, ending="interrupted")


def _deep_turn(model: Model, options: ExploreOptions, turn: Turn, until: float | None) -> Seen:
    """Return what novelty search finds, and a shortest execution if that is soon found too."""
    assert turn.deep is not None
    needs = claim_needs(model, options.claims)
    lemmas = {p.name for p in model.properties if p.kind == "invariant"}
    seed = options.seed * _EXTRA + turn.number
    search = NoveltySearch(model, needs.values(), seed, options.sizes or {})
    names, deadline = (
        [name for name in needs if name not in lemmas] or [*needs],
        allowance(turn.deep),
    )
    runs, found = AllRuns(search, needs, options.sizes or {}, options.memory), None
    with closing(runs):
        while found is None and deadline.remaining > 0:
            before = meter().done
            found = next(search.violations(names, min(_RUNS_TURN / 2, deadline.work_left)), None)
            if found is None and turn.all_runs:
                found = runs.violation(min(_RUNS_TURN, deadline.work_left))
            if meter().done == before:
                break
    bound = search.bound and replace(search.bound, runs=runs.bound)
    seen = Seen(Visited(turn.scope, 0, 0, 0, False), "done", deep=bound)
    if found is None:
        return seen
    scope = search.instances[found.name]
    if len(model.actions) <= _FEW_ACTIONS:
        alone = dataclasses.replace(options, claims=[found.name], saved=None)
        found = look(model, scope, alone, until, searching=_SHORTEST).found or found
    return dataclasses.replace(seen, ending="broken", found=found)


class Schedule:
    """Divides the work among instances, and collects their results.

    Instances in which no claim can fail are left out, unless their sizes are given. Any one of the
    others may be too large to finish, so short probes come first, in the order of an `Agenda`, with
    the work of half of the time limit. Novelty search gets as much work as they have had. Then
    the unfinished instances are searched to their end in order, those that `Growth` finds futile
    last. The first and the last instance also get a short turn without reductions, and one with
    all kinds of values of the settings. These can only refute.

    If the first probes show that bit vectors cannot hold the spec, all runs within a budget get
    most of the time. Novelty search has one seed for each of the `workers`.
    """

    def __init__(self, model: Model, options: ExploreOptions, workers: int = 1) -> None:
        self._workers = workers
        self.seen: dict[int, Seen] = {}
        self._model, self._options = model, options
        self._deadline = Deadline(options.seconds)
        self._seconds = _PROBING if options.seconds is None else options.seconds
        self._stopped = False
        self._planned = partial(
            growing_scopes, model, options.sizes, minimum_sizes(model, options.claims)
        )
        self._numbers: dict[Scope, int] = {}
        asked = {
            name: needs
            for name, needs in claim_needs(model).items()
            if options.claims is None or name in options.claims
        }
        lemmas = {p.name for p in model.properties if p.kind == "invariant"}
        self._needs = [asked[name] for name in asked if name not in lemmas] or [*asked.values()]
        self._plain = untimed(model, claims(model)) or model
        self._agenda = Agenda(self._probes, self._numbered())
        self._growth = Growth(model, options.sizes or {}, options.seed)
        self._deep: list[DeepBound] = []
        self._deep_turns: list[float] = []

    def turns(self) -> Iterator[Turn]:
        """Yield turns until a recorded result ends the search."""
        first = [] if self._options.resume else [*islice(self._planned(), 2)]
        if len(first) > 1:
            for count, turn in enumerate(filter(None, interleave((), self._choose))):
                yield turn
                yield from () if count else self._unreduced(turn.scope)
                if self._is_hopeless:
                    yield from self._deep_turn(turn.scope, all_runs=True)
                    break
                if self._probed >= max(_BEFORE_DEEP, sum(self._deep_turns)):
                    yield from self._deep_turn(turn.scope)
        elif first and self._seconds >= _ALONE_SECONDS and (only := self._agenda.choose()):
            work = min(_ALONE, _ALONE_SHARE * self._seconds)
            yield Turn(0, only.scope, self._deadline.remaining, work)
            if not only.finished:
                yield from self._deep_turn(only.scope)
        last = None
        for number, scope in self._in_order():
            if self._stopped:
                return
            last = scope if last is None or scope.total >= last.total else last
            if number not in self.seen or not self.seen[number].visited.complete:
                yield Turn(number, scope, self._deadline.remaining)
        yield from () if last is None else self._unreduced(last)
        if not any(seen.visited.states for seen in self.seen.values()):
            # The assumptions may allow only instances that are too small; that is not vacuous.
            tried = set(self._planned())
            smaller = (
                s for s in growing_scopes(self._model, self._options.sizes) if s not in tried
            )
            for number, scope in enumerate(smaller, len(tried)):
                if self._stopped:
                    return
                yield Turn(number, scope, self._deadline.remaining)

    def _in_order(self) -> Iterator[tuple[int, Scope]]:
        """Yield all instances. The futile ones come last, since they may still have a bug."""
        futile = []
        for number, scope in enumerate(self._planned()):
            if self._growth.is_futile(scope):
                futile.append((number, scope))
            else:
                yield number, scope
        yield from futile

    @property
    def _is_hopeless(self) -> bool:
        whole = (seen.visited for seen in self.seen.values() if seen.visited.complete)
        return (
            self._probed >= min(_MOST_HOPELESS, _HOPELESS * self._seconds)
            and has_wide_states(self._model)
            and not any(one.states and not self._growth.lacking(one.scope) for one in whole)
        )

    def _deep_turn(self, scope: Scope, all_runs: bool = False) -> Iterator[Turn]:
        """Yield turns of novelty search. They have twice the work of the last, and other seeds."""
        if self._needs and not self._stopped and (seconds := self._deadline.remaining) > 0:
            count = len(self._deep_turns)
            work = self._seconds if all_runs else deep_work(self._model) * 2**count
            self._deep_turns.append(work)
            seconds *= _FOR_RUNS if all_runs else 1
            for worker in range(self._workers):
                number = _EXTRA + count * self._workers + worker
                yield Turn(number, scope, seconds, deep=work, all_runs=all_runs and not worker)

    def _unreduced(self, scope: Scope) -> Iterator[Turn]:
        due = not self._stopped and self._deadline.remaining > 0
        if due and (has_ticks(self._plain) or few_values(self._plain, scope).missing):
            yield Turn(2 * _EXTRA, scope, self._deadline.remaining, reduced=False)
        model = self._model
        due = not self._stopped and self._deadline.remaining > 0
        if due and with_all_kinds(model, untried_settings(model, scope.integers(model))):
            yield Turn(2 * _EXTRA, scope, self._deadline.remaining, all_kinds=True)

    def _numbered(self) -> Iterator[Scope]:
        for number, scope in enumerate(self._planned()):
            if not self._growth.is_futile(scope):
                self._numbers[scope] = number
                yield scope

    @property
    def _probed(self) -> float:
        return sum(entry.work for entry in self._agenda.entries.values())

    def _choose(self, _: object) -> Entry[Turn] | None:
        if self._stopped or self._probed >= self._seconds / 2 or self._deadline.remaining <= 0:
            return None
        return self._agenda.choose(lambda scope: any(meets(scope, n) for n in self._needs))

    def _probes(self, scope: Scope) -> Turns[Turn]:
        """Yield longer and longer probes of an instance. More time also buys longer ones."""
        entry = self._agenda.entries[scope]
        number = self._numbers[scope]
        for count in range(_PROBES):
            work = math.sqrt(self._seconds) / 6 * _LONGER**count
            work = min(work, 0.8 * self._seconds - self._probed)
            entry.busy, entry.ended = True, count + 1 == _PROBES
            induction = self._agenda.may_be_inductive(entry)
            yield Turn(number, scope, self._deadline.remaining, work, induction)

    def record(self, turn: Turn, seen: Seen) -> None:
        """Note a result. Of two unfinished searches of an instance, the larger counts."""
        if seen.deep is not None:
            self._deep.append(seen.deep)
        if turn.all_kinds or not turn.reduced or turn.deep is not None:
            if seen.ending not in ("broken", "interrupted"):
                return
        elif seen.visited.states:
            self._note_handlers(seen)
        if seen.ending in ("broken", "interrupted") or (
            turn.probe is None and seen.ending != "done"
        ):
            self._stopped = True
        if turn.probe is not None:
            entry = self._agenda.entries[turn.scope]
            entry.work += seen.work  # the caller has run the probe, perhaps in another process
            entry.ended |= seen.ending != "time"
            if turn.induction and seen.ending != "done":
                self._agenda.record_induction(entry, seen.inductive)
            entry.end_attempt(seen.ending == "done" or bool(seen.inductive))
        old = self.seen.get(turn.number)
        if old is not None and seen.ending not in ("done", "broken"):
            if old.ending in ("done", "broken"):
                return
            if old.visited.states > seen.visited.states:
                seen = dataclasses.replace(seen, visited=old.visited, unsure=old.unsure)
        self.seen[turn.number] = seen

    def _note_handlers(self, seen: Seen) -> None:
        """Record what has run. Only a search for all claims says which instances count."""
        if self._options.claims is not None:
            return
        visited = seen.visited
        self._growth.note(visited.scope, visited.ran, complete=visited.complete)
        if seen.ending == "done":
            seconds = self._deadline.remaining
            with suppress(OutOfTime):
                limited(None if seconds == math.inf else seconds, self._growth.look_for_the_others)

    def summary(self, ending: Ending = "done") -> Exploration:
        """Return the results so far; see `summary`."""
        found = summary([self.seen[number] for number in sorted(self.seen)], ending)
        deep = {id(seen.visited) for n, seen in self.seen.items() if _EXTRA <= n < 2 * _EXTRA}
        visited = tuple(
            dataclasses.replace(one, lacking=self._growth.lacking(one.scope))
            for one in found.visited
            if id(one) not in deep
        )
        missing = self._growth.missing if any(one.lacking for one in visited) else {}
        return dataclasses.replace(found, visited=visited, missing=missing, deep=joined(self._deep))


def summary(seen: Sequence[Seen], ending: Ending = "done") -> Exploration:
    """Combine the results of instances in their order, up to the first one with a violation.

    `ending`: why there are no more, if each was seen whole.
    """
    broken = next((number for number, one in enumerate(seen, 1) if one.found), len(seen))
    reported = seen[:broken]
    last = reported[-1] if reported and reported[-1].found else None
    last = last or next((one for one in reported if one.ending == "interrupted"), None)
    unfinished = [one for one in reported if not one.visited.complete]
    last = last or min(unfinished, key=lambda one: one.work > 0, default=None)  # probes last
    return Exploration(
        tuple(one.visited for one in reported),
        ending if last is None or (ending == "interrupted" and not last.found) else last.ending,
        None if last is None else last.found,
        tuple(sorted(frozenset[str]().union(*(one.unsure for one in reported)))),
        next((one.without for one in reported if one.without is not None), None),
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

    `searching`: the most work from when the first program is compiled.
    """
    plain = simplified(model, claims(model))
    if branches := options.branches:
        added = sensors(plain, plain.actions, branches, branches)
        plain = replace(plain, actions=(*plain.actions, *added))
    seen = _look(plain, scope, options, until, watch, searching)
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
        make = partial(searched, model, scope, options.claims, reduced=options.reduced)
        instance = limited(deadline.remaining, make)
    except OutOfTime as error:
        return Seen(Visited(scope, 0, 0, 0, False), _ending(error))
    found: Broken | None = None
    ending: Ending = "done"
    states = distinct = depth = 0
    unsure: set[str] = set()
    ran: frozenset[str] = frozenset()
    without, saved, limits, narrowed = None, False, 0, False
    for start in instance.starts:
        try:
            visit, without = limited(
                deadline.seconds_left, partial(_visit, instance, start, options)
            )
        except OutOfTime as error:
            ending = _ending(error)
            break
        if options.saved is not None and options.resume:
            checkpoints.restore(visit, options.saved)
        if searching < deadline.work_left:
            deadline = deadline.after_work(searching)
        visit.deadline = deadline
        run = partial(_run, visit, watch)
        try:  # the engine keeps to its time slices, and what it has found is worth saving
            ending, found = limited(None if without is None else deadline.seconds_left, run)
        except OutOfTime as error:
            ending = _ending(error)
        progress = visit.progress
        stopped = ending in ("time", "interrupted") and options.saved is not None
        saved = stopped and checkpoints.save(visit, options.saved or Path())
        ran |= parts_run(visit.handlers_run(), options.branches)
        visit.close()
        unsure.update(visit.unsure)
        states, distinct = states + progress.all_states, distinct + progress.states
        depth, limits = max(depth, progress.depth), limits | progress.limited
        narrowed = bool(progress.narrowed)
        if ending != "done":
            break
    if instance.zoned and without is not None:  # the state was too large after all
        missing = lacking(instance.missing, SELECTED_TICKS)
        instance = dataclasses.replace(instance, scope=scope, instants=0)
    else:
        missing = lacking(instance.missing, FAR_CLOCKS if limits & BY_OFFSETS else None)
    done, cut, stopped = ending == "done", bool(limits & BY_RANGE), bool(limits & BY_INSTANTS)
    details = instance.details(endless=done and not stopped)
    words = ", ".join((instance.scope.describe(model), *details)) if details else None
    visited = Visited(scope, states, distinct, depth, done, missing, cut, words, stopped, ran)
    execution = None
    if found is not None:
        trace = replace(found[1], parameters=scope.parameters)
        execution = Reachable(found[0], trace, instance.bound(model, narrowed))
    return Seen(
        visited, ending, execution, frozenset(unsure), without if options.reduced else None, saved
    )


def _visit(
    instance: Searched, start: Structure, options: ExploreOptions
) -> tuple[Visit, str | None]:
    """Return a visit, and if it is not the native engine's, why not."""
    limits = Limits(memory=options.memory, width=0 if options.reduced else _BEAM)
    try:
        return instance.native(start, limits, options.symmetric), None
    except NoCompiler as error:
        ticks = instance.instants or dict(instance.scope.sizes).get(TICKS)
        return EvaluatedVisit(instance.model, start, options.claims, ticks=ticks), str(error)


def _run(visit: Visit, watch: Callable[[Progress], None]) -> tuple[Ending, Broken | None]:
    """Run a visit until it ends, and report its progress."""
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
                if visit.deadline.remaining <= 0:
                    return "time", None
            case _:
                assert_never(stop)
