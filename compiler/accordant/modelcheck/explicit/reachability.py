"""Explicit-state search for violations, in one instance after another.

All claims are checked together, so the second question about a model costs little. A short
breadth-first pass finishes a small instance, and finds the shallow bugs of a larger one. Each
further pass begins again with more work, so that only one instance holds memory. An `Agenda`
chooses the instances.

Novelty search finds most of these bugs too. But only this search shows that an execution is a
shortest one, and that an instance has no violation.
"""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from msgspec import structs

from accordant.deadline import Deadline, OutOfTime, allowance, spend, working_on
from accordant.model.system import Model
from accordant.modelcheck.agenda import Agenda, Entry
from accordant.modelcheck.explicit.starts import FAR_CLOCKS
from accordant.modelcheck.instances.needs import claim_needs, is_inductive, meets
from accordant.modelcheck.instances.scope import Scope
from accordant.native.build import NoCompiler, TooLarge
from accordant.native.engine import BY_OFFSETS, BY_RANGE, Limits, Stop
from accordant.turns import Turns, interleave
from accordant.verdict import Explored, Reachable, Skipped
lazy from accordant.modelcheck.explicit.breadth_first import EvaluatedVisit, NativeVisit
lazy from accordant.modelcheck.explicit.searched import searched
lazy from accordant.modelcheck.explicit.trial import TrialVisit

if TYPE_CHECKING:
    from accordant.modelcheck.explicit.breadth_first import Visit
    from accordant.modelcheck.explicit.searched import Searched

_PASSES = (0.35, 2.0, 8.0, 32.0, 128.0, float("inf"))
"""The most work of each pass over an instance."""

_MEMORY = 2 << 30

_FULL = frozenset((Stop.MEMORY, Stop.DISK, Stop.LIMIT))

_SETUP, _OWN_MODEL = 0.001, 0.02
"""The work of preparing an instance, for each action. It is more if its inputs have few values,
since the evaluator then compiles another model."""

_REFUSED = 0.2
"""The work of finding that an instance cannot be compiled."""

_INDUCTION = 1.0
"""The work of looking for a counterexample to induction in an instance that is not finished."""


@dataclass(slots=True)
class _Instance:
    """An instance, and how far its search is.

    `visits`: one for each of the first initial states, in the current pass, which has taken `work`.
    `states`, `distinct`: the most that a pass has seen. `gap`: why these are not all states, if
    they are not. `unsure`: claims that were not decided there.
    """

    scope: Scope
    searched: Searched
    work: float = 0.0
    visits: list[Visit] = field(default_factory=list)
    states: int = 0
    distinct: int = 0
    gap: str | None = "out of time"
    finished: bool = False
    paused_at: int = 0  # the start at which the present pass continues
    unsure: set[str] = field(default_factory=set)

    def count(self) -> None:
        """Note how many states the visits have seen."""
        self.states = max(self.states, sum(visit.progress.all_states for visit in self.visits))
        self.distinct = max(self.distinct, sum(visit.progress.states for visit in self.visits))
        self.unsure.update(*(visit.unsure for visit in self.visits))

    def close(self) -> None:
        """Free the memory of the visits."""
        for visit in self.visits:
            visit.close()
        self.visits, self.work = [], 0.0
        self.paused_at = 0


class Sweep:
    """The search of the instances of one model, which all questions share.

    `whole`: those that were searched completely, and lack nothing. `idle`: whether the last
    question found no instance left to search.
    """

    def __init__(
        self,
        model: Model,
        scopes: Sequence[Scope],
        claims: Collection[str] | None = None,
        memory: int = _MEMORY,
    ) -> None:
        """`scopes`: the instances, in their order. `claims`: see `Visit`."""
        self.model, self.limits = model, Limits(memory=memory)
        self.whole: list[Explored] = []
        self.agenda = Agenda(self._search, scopes)
        self.idle = False
        self._claims = claims
        self._needs = claim_needs(model)
        self._instances: dict[Scope, _Instance] = {}
        self._current: Entry[Reachable] | None = None  # its attempt may span several questions
        self._asked: Collection[str] | None = None
        self._deadline = Deadline(None)
        self._compiles = True
        self._broken: dict[str, Reachable] = {}

    def begin_with(self, scopes: Iterable[Scope]) -> None:
        """Search some instances before the others, unless they were searched already."""
        first = self.agenda.put_first(scopes)
        if not all(e.attempts or e.work for e in first) and self._current is not first[0]:
            self._current = None

    def violation(self, name: str | None, work: float) -> Reachable | None:
        """Return an execution of an instance that breaks a claim, any if None.

        It has as few steps as any from its initial state.
        """
        return self.first_violation(None if name is None else (name,), work)

    def first_violation(self, names: Collection[str] | None, work: float) -> Reachable | None:
        """Return such an execution for whichever of some claims is violated first."""
        self._asked, self._deadline = names, allowance(work)
        return self._known() or next(filter(None, interleave((), self._choose)), None)

    def coverage(self, name: str | None) -> tuple[tuple[Explored, ...], tuple[Skipped, ...]]:
        """Return the instances in which a claim was checked completely, and in part.

        Those that are too small for it to fail are in neither. The ones with most states are last.
        """
        complete, partial = [], []
        for instance in sorted(self._instances.values(), key=lambda one: one.states):
            asked = None if name is None else [name]
            if instance.states and self._can_fail(instance.scope, asked):
                sizes, gap = instance.searched.describe(self.model), instance.gap
                if name in instance.unsure or (name is None and instance.unsure):
                    lack = "a violation has no real times" if instance.searched.zoned else None
                    gap = gap or lack or "the instance lacks further values"
                if gap is None:
                    complete.append(Explored(sizes, instance.states))
                else:
                    partial.append(Skipped(sizes, gap, instance.states))
        return tuple(complete), tuple(partial)

    def finished(self, name: str | None) -> list[Scope]:
        """Return the instances in which a claim could fail, and nothing is left to search."""
        asked = None if name is None else [name]
        scopes = (scope for scope, instance in self._instances.items() if instance.finished)
        return [scope for scope in scopes if self._can_fail(scope, asked)]

    def close(self) -> None:
        """Free the memory of unfinished passes, which then start again."""
        for instance in self._instances.values():
            instance.close()

    def _known(self) -> Reachable | None:
        names = self._asked
        return next((r for name, r in self._broken.items() if names is None or name in names), None)

    def _can_fail(self, scope: Scope, names: Collection[str] | None) -> bool:
        asked = self._needs if names is None else names
        return any(meets(scope, self._needs.get(name, {})) for name in asked)

    def _choose(self, _: object) -> Entry[Reachable] | None:
        if self._deadline.remaining <= 0:
            return None
        if self._current is None or self._current.ended:
            entry = self.agenda.choose(lambda scope: self._can_fail(scope, self._asked))
            self._current = entry if self._compiles else None
            self.idle = self._current is None
        return self._current

    def _search(self, scope: Scope) -> Turns[Reachable]:
        """Search an instance in longer and longer passes. Yield a violation that was asked for."""
        entry = self.agenda.entries[scope]
        if not self._can_fail(scope, self._claims):
            entry.end_attempt(True)
            return
        while scope not in self._instances:
            try:
                found = searched(self.model, scope, self._claims, self._deadline)
                self._instances[scope] = _Instance(scope, found)
                spend((_OWN_MODEL if found.phrases else _SETUP) * len(self.model.actions))
            except OutOfTime:  # in the search for its constants: the others come first from now on
                yield from self._give_way(entry)
        instance = self._instances[scope]
        try:
            for number in range(len(_PASSES)):
                while (stops := self._pass(instance, number)) is None:
                    yield self._known()
                if instance.finished or stops & _FULL:
                    break
                if self._is_inductive(entry):
                    instance.finished, instance.gap = True, "no counterexample to induction"
                    break
                yield from self._give_way(entry)
        except NoCompiler as error:
            spend(_REFUSED)
            self._compiles = isinstance(error, TooLarge)
            instance.close()
        entry.end_attempt(instance.finished)

    def _give_way(self, entry: Entry[Reachable]) -> Turns[Reachable]:
        """End an attempt, and wait until the agenda chooses the instance again."""
        entry.end_attempt(False)
        self._current = None
        yield None

    def _is_inductive(self, entry: Entry[Reachable]) -> bool:
        if not self.agenda.may_be_inductive(entry):
            return False
        inductive = is_inductive(self.model, entry.scope, self._claims, _INDUCTION)
        self.agenda.record_induction(entry, inductive)
        return bool(inductive)

    def _pass(self, instance: _Instance, number: int) -> set[Stop] | None:
        """Continue a pass; return why its visits have ended, or None if they have not.

        It pauses at a violation that was asked for, since no further question may follow.
        """
        most = _PASSES[number]
        own, starts, visits = instance.searched, instance.searched.starts, instance.visits
        work = min(most - instance.work, self._deadline.work_left) / max(1, len(starts))
        stops = set[Stop]()
        first = instance.paused_at
        instance.paused_at = 0
        if first:
            stops.add(Stop.TIME)  # nothing is known here of how the earlier visits have stopped
        for i, start in enumerate(starts[first:], first):
            # Each start may need a program of its own, which takes more than a short turn.
            if i > first and i == len(visits) and self._deadline.work_left <= 0:
                instance.paused_at = i
                return None
            stop = Stop.LIMIT
            if i == len(visits):
                visits.append(self._ready(TrialVisit(own.model, start, self._claims)))
            if not (number or own.zoned) or isinstance(visits[i], NativeVisit):
                stop = self._run(instance, visits[i], work)
            if stop is Stop.LIMIT and isinstance(visits[i], EvaluatedVisit):
                visits[i] = self._ready(own.native(start, self.limits, unoptimized=number == 0))
                stop = self._run(instance, visits[i], work)
            stops.add(stop)
            instance.count()
            if self._known() is not None:
                return None
        if Stop.TIME in stops and instance.work < 0.9 * most:
            return None
        late = Stop.TIME in stops
        full = bool(stops & _FULL)
        instance.finished = not (late or full)
        instance.gap = "out of memory" if full else "out of time" if late else _gap(own, visits)
        if instance.gap is None and visits:
            self.whole.append(Explored(own.describe(self.model), instance.states))
        instance.close()
        return stops

    def _ready(self, visit: Visit) -> Visit:
        """Return a visit that skips the claims that are known to be violated."""
        visit.pass_by(tuple(self._broken))
        return visit

    def _run(self, instance: _Instance, visit: Visit, work: float) -> Stop:
        """Continue a visit, past violations that were not asked for; return why it stopped."""
        own, scope = instance.searched, instance.scope
        visit.deadline, until = Deadline(self._deadline.seconds_left), visit.work + work
        while True:
            working_on(f"{visit.progress.all_states:,} states with {scope.describe(self.model)}")
            before = visit.work
            stop, broken = visit.run(until - before)
            instance.work += visit.work - before
            for claim, trace in broken:
                named = structs.replace(trace, parameters=scope.parameters)
                self._broken.setdefault(claim, Reachable(claim, named, own.bound(self.model)))
            if stop is not Stop.BROKEN:
                return stop
            visit.pass_by([claim for claim, _ in broken])
            if visit.work >= until or self._known() is not None:
                return Stop.TIME


def _gap(instance: Searched, visits: Sequence[Visit]) -> str | None:
    """Return what is left out of an instance although its visits have come to their end."""
    if instance.missing is not None:
        return f"without {instance.missing}"
    if any(visit.progress.limited & BY_OFFSETS for visit in visits):
        return f"without {FAR_CLOCKS}"
    if any(visit.progress.limited & BY_RANGE for visit in visits):
        return "limited by the range of integers or lists"
    if any(visit.progress.dropped for visit in visits):
        return "not past the violation of another property"
    return None
