"""Beam search for violations, in one instance after another.

All claims are checked together, so the second question about a model costs little. Of a level that
is wider than the beam, only the states that differ most are expanded; that reaches depths which
breadth-first search never does. Each further pass over an instance has a wider beam, and one that
has dropped no state is exhaustive (Weixiong Zhang, Complete Anytime Beam Search, 1998). An `Agenda`
chooses the instances.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field, replace

from msgspec import structs

from accordant.deadline import Deadline, OutOfTime, allowance, meter, working_on
from accordant.finite.structure import Structure
from accordant.model.system import Model
from accordant.modelcheck.agenda import Agenda
from accordant.modelcheck.explicit.breadth_first import EvaluatedVisit, NativeVisit, Visit
from accordant.modelcheck.explicit.searched import Searched, searched
from accordant.modelcheck.explicit.starts import FAR_CLOCKS
from accordant.modelcheck.needs import Needs, claim_needs, is_inductive, meets
from accordant.modelcheck.scope import Scope
from accordant.native.build import NoCompiler, TooLarge
from accordant.native.engine import BY_OFFSETS, BY_RANGE, Limits, Stop
from accordant.verdict import Explored, Reachable, Skipped

_TURNS = (
    (1 << 11, 2.0),
    (1 << 13, 2.0),
    (1 << 15, 4.0),
    (1 << 17, 12.0),
    (1 << 19, 32.0),
    (1 << 21, 128.0),
    (0, float("inf")),
)
"""How many states of a level go on in each pass, 0 for all, and the most work of the pass."""

_MEMORY = 2 << 30

_FEW = 30
"""States that are not worth compiling an instance for."""

_MANY = 100_000
"""After a pass with so many states, others have their turn, and the next one is optimized."""

_INDUCTION = 1.0
"""The work of looking for a counterexample to induction in an instance that is not finished."""


@dataclass(slots=True)
class _Instance:
    """An instance, and how far its search is.

    `visits`: of the first initial states of what has `begun`, one after the other, in the pass
    `turn`, which has taken `work`. `states`, `distinct`: the most that a pass has seen. `gap`:
    why these are not all states, if they are not. `unsure`: claims that were not decided there.
    """

    scope: Scope
    turn: int = 0
    work: float = 0.0
    begun: Searched | None = None
    visits: list[Visit] = field(default_factory=list)
    states: int = 0
    distinct: int = 0
    gap: str | None = "out of time"
    finished: bool = False
    unsure: set[str] = field(default_factory=set)

    def count(self) -> None:
        """Note how many states the visits have seen."""
        self.states = max(self.states, sum(visit.progress.all_states for visit in self.visits))
        self.distinct = max(self.distinct, sum(visit.progress.states for visit in self.visits))
        self.unsure.update(*(visit.unsure for visit in self.visits))

    def close(self) -> None:
        """Give back what the visits use."""
        for visit in self.visits:
            visit.close()
        self.visits, self.work = [], 0.0


class Sweep:
    """The visits of the instances of one model, which all questions share.

    `whole`: those that were seen whole, and lack nothing. `idle`: whether the last question found
    no instance left to search.
    """

    def __init__(
        self,
        model: Model,
        scopes: Sequence[Scope],
        roots: Iterable[Needs] = (),
        claims: Collection[str] | None = None,
        memory: int = _MEMORY,
    ) -> None:
        """`scopes`, `roots`: see `Agenda`. `claims`: see `Visit`."""
        self.model, self.limits = model, Limits(memory=memory)
        self.whole: list[Explored] = []
        self.agenda = Agenda(model, scopes, roots)
        self.idle = False
        self._claims = claims
        self._needs = claim_needs(model)
        self._instances: dict[Scope, _Instance] = {}
        self._current: _Instance | None = None
        self._spent = 0.0
        self._compiles = True
        self._broken: dict[str, Reachable] = {}
        self._scopes: dict[str, tuple[Searched, Structure]] = {}

    def begin_with(self, scopes: Iterable[Scope]) -> None:
        """Visit some instances before the others, unless they were visited already."""
        first = list(scopes)
        self.agenda.put_first(first)
        new = any(scope not in self._instances for scope in first)
        if new and self._current is not None and self._current.scope != first[0]:
            self.agenda.postpone(self._current.scope, self._spent)
            self._current, self._spent = None, 0.0

    def violation(self, name: str | None, work: float) -> Reachable | None:
        """Return an execution of an instance that breaks a claim, any if None.

        It has as few steps as any of the instance, but for one without a bound: levels before it
        were too wide to be seen whole.
        """
        return self.first_violation(None if name is None else (name,), work)

    def first_violation(self, names: Collection[str] | None, work: float) -> Reachable | None:
        """Return such an execution for whichever of some claims is violated first."""
        deadline = allowance(work)
        while self._known(names) is None and deadline.remaining > 0:
            if self._current is None:
                scope = self.agenda.take(lambda s: self._can_fail(s, names))
                self.idle = scope is None or not self._compiles
                if scope is None or self.idle:
                    break
                self._current = self._instances.setdefault(scope, _Instance(scope))
            instance, begun = self._current, meter().done
            ended = self._turn(instance, names, deadline)
            self._spent += meter().done - begun
            if ended:  # else the next question goes on here
                possible = instance.turn < len(_TURNS)
                self.agenda.record(instance.scope, self._spent, instance.finished, possible)
                self._current, self._spent = None, 0.0
        return self._known(names)

    def coverage(self, name: str | None) -> tuple[tuple[Explored, ...], tuple[Skipped, ...]]:
        """Return the instances in which a claim was checked completely, and in part.

        Those that are too small for it to fail are in neither. The ones with most states are last.
        """
        complete, partial = [], []
        for instance in sorted(self._instances.values(), key=lambda one: one.states):
            asked = None if name is None else [name]
            if instance.begun and instance.states and self._can_fail(instance.scope, asked):
                sizes, gap = instance.begun.describe(self.model), instance.gap
                if name in instance.unsure or (name is None and instance.unsure):
                    lack = "a violation has no real times" if instance.begun.zoned else None
                    gap = gap or lack or "the instance lacks further values"
                if gap is None:
                    complete.append(Explored(sizes, instance.states))
                else:
                    partial.append(Skipped(sizes, gap, instance.states))
        return tuple(complete), tuple(partial)

    def shortest(self, found: Reachable, work: float) -> tuple[Scope, Reachable]:
        """Return the instance of an execution found here, and a shortest one if possible."""
        begun, start = self._scopes[found.name]
        scope = begun.scope
        deadline = allowance(work)
        if found.bound or deadline.remaining <= 0:
            return scope, found
        visit = begun.native(start, self.limits)
        visit.deadline = deadline
        visit.pass_by(())
        while deadline.remaining > 0:
            stop, broken = visit.run(deadline.work_left)
            trace = dict(broken).get(found.name)
            if trace is not None:
                bound = begun.bound(self.model)
                found = Reachable(
                    found.name, structs.replace(trace, parameters=scope.parameters), bound
                )
            if trace is not None or stop is not Stop.BROKEN:
                break
            visit.pass_by([claim for claim, _ in broken])
        visit.close()
        return scope, found

    def close(self) -> None:
        """Give back the memory of unfinished passes, which then start again."""
        for instance in self._instances.values():
            instance.close()

    def _known(self, names: Collection[str] | None) -> Reachable | None:
        return next((r for name, r in self._broken.items() if names is None or name in names), None)

    def _can_fail(self, scope: Scope, names: Collection[str] | None) -> bool:
        asked = self._needs if names is None else names
        return any(meets(scope, self._needs.get(name, {})) for name in asked)

    def _turn(self, instance: _Instance, names: Collection[str] | None, deadline: Deadline) -> bool:
        """Go on with the turn of an instance; return whether that has ended."""
        if not self._can_fail(instance.scope, self._claims):
            instance.finished = True
            return True
        try:
            stops = self._visit(instance, names, deadline)
        except NoCompiler as error:
            self._compiles = isinstance(error, TooLarge)
            instance.turn = len(_TURNS)
            instance.close()
            return True
        except OutOfTime:  # in the search for its constants: the others come first from now on
            return True
        if stops is None:
            return False
        if instance.turn == len(_TURNS):
            return True
        if instance.distinct < _MANY and Stop.TIME not in stops:
            return False
        if self.agenda.may_be_inductive(instance.scope):
            inductive = is_inductive(self.model, instance.scope, self._claims, _INDUCTION)
            self.agenda.record_induction(instance.scope, inductive)
            if inductive:
                instance.finished, instance.gap = True, "no counterexample to induction"
        return True

    def _visit(
        self, instance: _Instance, names: Collection[str] | None, deadline: Deadline
    ) -> set[Stop] | None:
        """Go on with a pass; return why its visits have ended, or None if they have not.

        Once one of `names` is broken it pauses: nobody may ask for another claim.
        """
        width, most = _TURNS[instance.turn]
        if instance.begun is None:
            instance.begun = searched(self.model, instance.scope, self._claims, deadline)
        begun, starts = instance.begun, instance.begun.starts
        work, ends = (
            min(most - instance.work, deadline.work_left) / max(1, len(starts)),
            set[Stop](),
        )
        limits, visits = replace(self.limits, width=width), instance.visits
        for number, start in enumerate(starts):
            end = Stop.LIMIT
            if number == len(visits):
                visits.append(self._ready(EvaluatedVisit(begun.model, start, self._claims, _FEW)))
            if not (instance.turn or begun.zoned) or isinstance(visits[number], NativeVisit):
                end = self._go_on(instance, number, names, work, deadline)
            if end is Stop.LIMIT and isinstance(visits[number], EvaluatedVisit):
                quick = instance.distinct < _MANY * len(starts)
                visits[number] = self._ready(begun.native(start, limits, quick=quick))
                end = self._go_on(instance, number, names, work, deadline)
            ends.add(end)
            instance.count()
            if self._known(names) is not None:
                return None
        if Stop.TIME in ends and instance.work < 0.9 * most:
            return None
        wider = Stop.TIME in ends or any(visit.progress.narrowed for visit in visits)
        full = not {Stop.MEMORY, Stop.DISK, Stop.LIMIT}.isdisjoint(ends)
        instance.finished = not (wider or full)
        instance.gap = "out of memory" if full else "out of time" if wider else _gap(begun, visits)
        if instance.gap is None and visits:
            self.whole.append(Explored(begun.describe(self.model), instance.states))
        instance.turn = instance.turn + 1 if wider and not full else len(_TURNS)
        instance.close()
        return ends

    def _ready(self, visit: Visit) -> Visit:
        """Return a visit that passes by what is known to be broken."""
        visit.pass_by(tuple(self._broken))
        return visit

    def _go_on(
        self,
        instance: _Instance,
        number: int,
        names: Collection[str] | None,
        work: float,
        latest: Deadline,
    ) -> Stop:
        """Go on with one visit, past what is broken but not asked for; return why it ended."""
        visit, scope, begun = instance.visits[number], instance.scope, instance.begun
        visit.deadline, until = Deadline(latest.seconds_left), visit.work + work
        assert begun is not None
        while True:
            working_on(f"{visit.progress.all_states:,} states with {scope.describe(self.model)}")
            before = visit.work
            stop, broken = visit.run(until - before)
            instance.work += visit.work - before
            for claim, trace in broken:
                narrowed = visit.progress.narrowed
                bound = "" if narrowed else begun.bound(self.model)
                found = Reachable(claim, structs.replace(trace, parameters=scope.parameters), bound)
                if claim not in self._broken:
                    self._broken[claim], self._scopes[claim] = found, (begun, visit.start)
            if stop is not Stop.BROKEN:
                return stop
            visit.pass_by([claim for claim, _ in broken])
            if visit.work >= until or self._known(names) is not None:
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
