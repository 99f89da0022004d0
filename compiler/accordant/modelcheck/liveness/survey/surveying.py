"""Which instances `possible` and `eventually` are checked in, and what is reported of the others.

Every limit here counts states, never seconds. The instances behind a verdict of "holds" are thus
the same on a slow machine as on a fast one, and if time runs out first the verdict is unknown.

A property holds only if some instance *decides* it: all its states were checked, the property
could have failed there, and the instance's bounds hid nothing that a subclass of `Survey` needs.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from copy import copy
from dataclasses import dataclass, field
from functools import partial
from itertools import islice
from typing import Protocol

from msgspec.structs import replace

from accordant.cache import Cache, key_of
from accordant.deadline import Deadline, OutOfTime, limited, uncounted
from accordant.finite.domains import Row, Structure
from accordant.heuristics import heuristic
from accordant.model.system import Eventuality, Model
from accordant.model.term import INT, Sort, Symbol
from accordant.modelcheck import LATE, MORE_TIME, RAISE_LIMITS
from accordant.modelcheck.executions import retimed
from accordant.modelcheck.exercise import Branch, sensors
from accordant.modelcheck.instances import (
    are_all,
    paired_scopes,
    small_instances,
    starts,
)
from accordant.modelcheck.liveness.fairness import (
    Reduction,
    concluded,
    left_out,
)
from accordant.modelcheck.liveness.graphs import (
    STAGE,
    VISIT,
    Instance,
    fair_part,
    loop,
    note_branches,
    refutation,
    with_sensors,
)
from accordant.modelcheck.liveness.new_values import Cycle, Execution, Retirement
from accordant.modelcheck.liveness.new_values import lasso_search as new_values
from accordant.modelcheck.liveness.survey.advice import SizeAdvice
from accordant.modelcheck.liveness.survey.fitting import FittedCheck, includes
from accordant.modelcheck.liveness.survey.instance_check import is_cut, with_sets
from accordant.modelcheck.sizes import (
    BUDGETS,
    Scope,
)
from accordant.native import Renewal, TooLarge, compiler
from accordant.turns import Share, coroutine, interleave
from accordant.verdict import (
    Cause,
    DeepBound,
    Endless,
    Explored,
    Possible,
    Reachable,
    Skipped,
    Unknown,
    has_cause,
)

_HEAD_START = 1.0
"""The first instances have so much work to themselves, since their counterexamples are shorter."""

_DEEP, _AHEAD = 2.0, 0.2
"""The work of the probe, which every pass needs, and that of looking ahead at other instances, in
relation to that for the present one."""

_UNCOMPILED = 100
"""The states of an instance that the evaluator visits sooner than it is compiled."""

_UNBOUNDED = "; no range is enough if a guard reads a value that grows without bound"

type Verdict = Possible | Reachable | Unknown


def with_ticks(model: Model, verdict: Verdict) -> Verdict:
    """Return a verdict on an untimed or compacted model as one on `model`."""
    return retimed(model, verdict) if isinstance(verdict, Reachable) else verdict


class Prober(Protocol):
    """The search from deep states; see `probe.Probe`."""

    seed: int
    needs: Mapping[str, int]
    has_ended: bool
    was_due: bool
    bound: DeepBound | None
    obstacle: str
    doubt: Unknown | None

    def run(self, survey: Survey) -> Reachable | None:
        """Return a counterexample, if there is one."""


@dataclass
class Survey(FittedCheck):
    """The check of one property in all small instances, and its verdict.

    `paused`: the surveys that have run out of time, by their keys in the cache; `cached` continues
    them. `probe`: the search from deep states, if one is wanted. `branches`: a pass also lists
    those of them that have run in an instance that decides it. `growing`: those of the `sizes` that
    are only the least, since the user has not chosen them.
    """

    skipped: dict[Scope, Skipped] = field(default_factory=dict)
    required: set[Scope] = field(default_factory=set)
    paused: dict[str, Survey] = field(default_factory=dict)
    probe: Prober | None = None
    branches: Mapping[str, Branch] = field(default_factory=dict)
    growing: Collection[str] = ()
    _cut: Unknown | None = None  # the verdict on the first required instance that left its range
    _done: int = 0  # instances of the plan
    _stage: str = ""
    _current: Scope | None = None
    _checkpoint: Survey | None = None
    rates: tuple[int, int] | None = None  # of the spec's clocks, which an untimed model lacks
    none = "no instance meets the assumptions"

    def conclude(self) -> Reachable | Unknown | None:
        """Return what overrides "holds" once all instances are checked, if anything."""
        raise NotImplementedError

    def is_fixed(self, name: str) -> bool:
        """Whether a size must not grow."""
        return name in self.sizes and name not in self.growing

    def plan(self) -> Iterator[tuple[bool, Scope]]:
        """Yield the instances to check, and whether each is required."""
        seen: set[Scope] = set()
        for needed, planned in small_instances(self.model, self.sizes):
            if (scope := self.adjusted(planned)) not in seen:
                seen.add(scope)
                yield needed, scope

    def adjusted(self, scope: Scope) -> Scope:
        """Return what this check makes of some sizes. It adds the budgets that are given."""
        given = tuple((name, self.sizes[name]) for name in BUDGETS if name in self.sizes)
        return Scope((*scope.sizes, *given * bool(self.claim)), scope.parameters)

    def untested(self, reason: str) -> Unknown:
        """Return the verdict where the property could not fail in any complete instance."""
        largest = max(reversed(self.explored), key=lambda scope: scope.total)
        reason += f" with {self.explored[largest].sizes}, or in smaller instances"
        if any(one.states for one in self.skipped.values()):
            return Unknown(
                f"{reason}; larger ones were skipped",
                SizeAdvice(self).more_states(),
                cause=Cause.STATES,
            )
        return Unknown(reason, SizeAdvice(self).larger(largest), cause=Cause.UNTESTED)

    def cached(self, cache: Cache | None, *question: object) -> Verdict:
        """Return the `verdict`, or an earlier "holds" for the same question, model and limits."""
        if cache is None:
            return self.verdict()
        model = replace(self.model.without_instances, properties=())
        plan = tuple((n, s.sizes, s.parameters, s.integers(self.model)) for n, s in self.plan())
        question += (
            self.rates,
            sorted(self.growing),
            self.probe and (self.probe.seed, sorted(self.probe.needs.items())),
            tuple(sensors(self.model, self.model.actions, self.branches, self.branches)),
        )
        key = key_of(
            model, question, plan, tuple(sorted(self.sizes.items())), self.states, compiler()
        )
        if (known := cache.get(key, Possible)) is not None:
            return known
        survey = self.paused.pop(key, self)
        survey.deadline = self.deadline
        survey.probe = self.probe
        survey.branches = self.branches
        verdict = survey.verdict()
        if isinstance(verdict, Possible) and not verdict.unprobed:
            cache.put(key, verdict)
        is_late = isinstance(verdict, Unknown) and verdict.out_of_time
        if is_late and survey._checkpoint is not None:
            self.paused[key] = survey._checkpoint
        return verdict

    def verdict(self) -> Verdict:
        """Return the verdict. Raises `ReplayError` if the evaluator rejects a counterexample."""
        try:
            verdict = limited(None, self._verdict)
            return self._with_branches(verdict) if isinstance(verdict, Possible) else verdict
        except MemoryError:
            reason = f"out of memory {self._stage}; lower --liveness-states"
            return Unknown(reason, held=self.held(), cause=Cause.MEMORY)
        except OutOfTime:
            return self._late()

    def _with_branches(self, verdict: Possible) -> Possible:
        """Add the branches that are seen to run. Raises `OutOfTime`.

        That visits only states which were checked, so it needs no limit on its work.
        """
        unseen, own = dict(self.branches), self.forked()
        self._stage = "in the search for the branches that have run"
        with uncounted(), heuristic("the search for the branches that have run"):
            own.deadline = Deadline(self.deadline.seconds_left)
            for scope in sorted(self.deciding, key=self._cost_of_branches):
                limited(None, partial(own._see_branches, scope, unseen))
        ran = (name for name in self.branches if name not in unseen)
        return replace(verdict, ran=(*verdict.ran, *ran))

    def _cost_of_branches(self, scope: Scope) -> tuple[bool, int]:
        """Order instances: those that need no compiling, and then those that show most."""
        states = self.explored[scope].states
        return states > _UNCOMPILED, -states

    def _see_branches(self, scope: Scope, unseen: dict[str, Branch]) -> None:
        """Remove the branches that run in an instance. Raises `OutOfTime`."""
        is_large = self.explored[scope].states > _UNCOMPILED
        for start in self.initial_states(scope) or () if unseen else ():
            asked = with_sensors(self.asked_in(scope), unseen)
            with suppress(TooLarge):
                instance = Instance(asked, self._start(scope, start), is_large)
                note_branches(instance, unseen, self.states, self.deadline)
            if not unseen:
                break

    def _verdict(self) -> Verdict:
        """Return the verdict of the small instances, unless another search finds a counterexample.

        Those searches take turns with them, and work on copies. So they have no other effect on it.
        """
        if (probe := self.probe) is None:
            return self._of_instances()
        plan = Share[Verdict](coroutine(self._of_instances))
        deep = Share[Verdict](coroutine(self._probed), _DEEP, start=_HEAD_START)
        ahead = Share[Verdict](coroutine(self._ahead), _AHEAD, start=_HEAD_START)

        def choose(shares: Sequence[Share[Verdict]]) -> Share[Verdict] | None:
            left = (one for one in shares if one is not ahead or verdict is None)
            return min(left, key=lambda one: one.due, default=None)

        verdict: Verdict | None = None
        with closing(interleave((plan, deep, ahead), choose)) as turns:
            for found in turns:
                if isinstance(found, Reachable):
                    return found
                verdict = found or verdict
        assert verdict is not None
        if isinstance(verdict, Possible) and probe.doubt is not None:
            return probe.doubt
        if isinstance(verdict, Possible):
            is_late = not probe.has_ended
            obstacle = LATE if is_late else probe.obstacle
            return replace(verdict, probed=probe.bound, unprobed=obstacle, is_probe_late=is_late)
        is_idle = self.claim is not None and not (self.tested or probe.was_due)
        if is_idle and probe.bound is not None and has_cause(verdict, Cause.STATES):
            # More states would only be more of those in which nothing is owed.
            return Unknown(
                "the premise never holds without the goal, neither in the small instances nor in a "
                f"deep search with {probe.bound.sizes[0]}; check it with a `scenario` that ends "
                "where it should hold",
                cause=Cause.UNTESTED,
            )
        return verdict

    def _probed(self) -> Reachable | None:
        with suppress(OutOfTime):
            return None if self.probe is None else self.probe.run(self)
        return None

    def _ahead(self) -> Reachable | None:
        """Look for a counterexample in the first states of instances that have not had their turn.

        The first ones have two of everything that a loop or a quorum ranges over.
        """
        planned = [scope for _, scope in self.plan()]
        paired = map(self.adjusted, paired_scopes(self.model, self.sizes))
        with suppress(OutOfTime):
            for scope in dict.fromkeys((*paired, *planned)):
                if scope in planned[: self._done + 1]:
                    continue
                own = self.forked()
                own.states = min(self.states, STAGE)
                if isinstance(found := own.scope(scope, needed=True), Reachable):
                    return found
        return None

    def _of_instances(self) -> Verdict:
        for needed, scope in islice(self.plan(), self._done, None):
            self._begin(f"with {scope.describe(self.model)}", scope)
            if (verdict := self._planned(scope, needed)) is not None:
                return verdict
            self._done += 1
        if self._cut is not None:
            return self._cut
        if not self.explored:
            if (first := next(iter(self.skipped.values()), None)) is None:
                return Unknown(self.none, cause=Cause.UNTESTED)
            return Unknown(first.reason, cause=first.cause)
        self._begin("in the search for a livelock", None)
        if (overriding := self.conclude() or self.doubt) is not None:
            return overriding
        deciding = self.deciding
        instances = (replace(one, decides=s in deciding) for s, one in self.explored.items())
        ran = sorted(set[str]().union(*(self.ran[scope] for scope in deciding)))
        passed = Possible(tuple(instances), tuple(self.skipped.values()), ran=tuple(ran))
        if deciding:
            largest = max(deciding, key=lambda scope: scope.total)
            passed = replace(passed, largest=SizeAdvice(self).option(largest))
        if self.claim is None:
            return concluded(passed, left_out.settings(self.model, self.asked, deciding))
        self._stage = "in the search with ever new values"
        return self._with_new_values(self.claim, passed)

    def _begin(self, stage: str, scope: Scope | None) -> None:
        """Note what is checked next, and keep a copy of this survey to continue from.

        The copy has nothing of an interrupted instance. So a check that is continued takes the same
        course as one that had all its time at once.
        """
        self._stage = stage
        self._current = scope
        self._checkpoint = None
        self._checkpoint = self.forked()

    def forked(self) -> Survey:
        """Return a copy whose results do not change this survey."""
        saved = copy(self)
        for name, value in vars(self).items():
            if isinstance(value, dict | set) and value is not self.paused:
                setattr(saved, name, copy(value))
        return saved

    def _planned(self, planned: Scope, needed: bool) -> Reachable | Unknown | None:
        """Check an instance of the plan; return a verdict if it ends the survey."""
        sizes = planned.describe(self.model)
        if planned in self.explored:
            return None
        if not needed and any(includes(planned, other) for other in self.skipped):
            self.skipped[planned] = Skipped(
                sizes, "larger than another that was skipped", cause=Cause.NOT_TRIED
            )
            return None
        scope, found = self.fitted(planned, needed, may_bound=self._cut is None)
        match found:
            case Skipped(reason=why) if needed and is_cut(found):  # others may refute it
                futile = _UNBOUNDED * (INT.name in self.sizes)
                unknown = Unknown(
                    f"{why} with {sizes}{futile}",
                    SizeAdvice(self).more_range(scope),
                    cause=Cause.RANGE,
                )
                self._cut = self._cut or unknown
            case Explored() as explored if explored.states:
                self.explored[scope] = explored
                self.required |= {scope} if needed else set()
            case Skipped(reason=reason, states=states) if needed:
                more = SizeAdvice(self).more_states() if states else ()
                return Unknown(f"{reason} with {sizes}", more, held=self.held(), cause=found.cause)
            case Skipped() as reason:
                self.skipped[scope] = reason
            case Reachable() | Unknown() as verdict:
                return verdict
        return None

    def _late(self) -> Unknown:
        """Return the verdict after time has run out."""
        if self._first is not None and isinstance(found := self._first[1], Explored):
            self.explored[self._first[0]] = found
        # That time ran out in the very first instance says nothing of sizes.
        advice, planned = SizeAdvice(self), (scope for _, scope in self.plan() if self._done)
        smaller = advice.smaller(self._current) or advice.least_budget(planned)
        reason = f"{LATE} {self._stage}" if smaller else f"{LATE} {self._stage}{RAISE_LIMITS}"
        options = (*advice.given(), *MORE_TIME)
        return Unknown(
            reason, options, out_of_time=True, held=self.held(), smaller=smaller, cause=Cause.TIME
        )

    def held(self) -> Possible | None:
        """Return the verdict on the instances that decide the property so far, if it is "holds".

        Values that they lack have not been searched, and so are bounds. A subclass returns None
        where its `conclude` would not let these instances pass.
        """
        if not self.deciding:
            return None
        found = Possible(tuple(replace(self.explored[s], decides=True) for s in self.deciding))
        reductions: Iterable[Reduction] = left_out.settings(self.model, self.asked, self.deciding)
        if self.claim is not None:
            reductions = (*self.reductions(), *left_out.lacking(self.model, self.lacks()))
        verdict = concluded(found, reductions)
        return verdict if isinstance(verdict, Possible) else None

    def _with_new_values(self, claim: Eventuality, passed: Possible) -> Verdict:
        """Return the verdict on an `eventually` that has no fair cycle in the plain instances."""
        lacks = self.lacks()
        self._large = False
        found = new_values.search(self, claim, self.deciding, lacks)
        if found.verdict is not None:
            return found.verdict
        others = {name: scope for name, scope in lacks.items() if name not in found.searched}
        lacking = left_out.lacking(self.model, others)
        return concluded(passed, (*self.reductions(), *found.reductions, *lacking))

    def reductions(self) -> Iterator[Reduction]:
        """Yield what the instances that were checked leave out, apart from further values."""
        yield from left_out.budgets(self.model, self.explored)
        yield from left_out.ranges(self.asked, self.deciding)
        yield from left_out.settings(self.model, self.asked, self.deciding)

    def lacks(self) -> dict[str, Scope]:
        """Return what the best instance for some number of nodes lacks, with that instance."""
        groups = dict[object, list[Scope]]()
        for scope in self.deciding:
            groups.setdefault(self.nodes(scope), []).append(scope)
        found = dict[str, Scope]()
        for scopes in groups.values():
            best = min(scopes, key=lambda scope: (len(self.explored[scope].lacks), -scope.total))
            for name in self.explored[best].lacks:
                found.setdefault(name, best)
        return found

    # --- what `new_values.Network` asks for, on a plain network ----------------------------------

    def initial_states(self, scope: Scope) -> Sequence[Structure] | None:
        """See `new_values.Network`."""
        known = with_sets(self.model, scope)
        parameters = dict(scope.parameters)
        if known is None or not are_all(self.model, known, parameters, deadline=self.deadline):
            return None
        return list(starts(self.model, known, parameters, deadline=self.deadline, offsets=False))

    def adds_values(self, sort: Sort) -> bool:
        """See `new_values.Network`."""
        return False

    def offered(self, sorts: Collection[Sort]) -> list[Symbol]:
        """See `new_values.Network`."""
        return []

    def restricted(self, instance: Instance, renewal: Renewal) -> Renewal:
        """See `new_values.Network`."""
        return renewal

    def cycle(
        self, instance: Instance, row: Row, retirements: Mapping[int, Retirement]
    ) -> Cycle | None:
        """See `new_values.Network`."""
        space, number = instance.space, instance.row_number(row)
        self.deadline.check(VISIT * len(space.states))
        if not space.search(number).fair:
            return None
        graph, pending = space.failing(number), space.pending(number)
        part = fair_part(graph, pending, graph.can)
        assert part is not None
        first = next(state for state in pending if state in part.states)
        stem, due = instance.stem(pending, first)
        return Cycle(stem, loop(graph, part, first, graph.can), due)

    def is_stuck(self, instance: Instance, row: Row) -> bool:
        """Whether a graph that the probe has begun has a counterexample for a row."""
        return self.cycle(instance, row, {}) is not None

    def refutation(
        self, instance: Instance, scope: Scope, row: Row, execution: Execution
    ) -> Reachable | Unknown:
        """See `new_values.Network`."""
        assert self.claim is not None
        endless = Endless(execution.due, execution.again, raised=execution.raised)
        steps, start = execution.steps, execution.start
        return refutation(self.model, self.claim, instance, scope, row, steps, endless, start)
