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
from dataclasses import replace as changed
from functools import partial
from itertools import islice, pairwise
from typing import Protocol

from msgspec.structs import replace

from accordant.cache import Cache, key_of
from accordant.deadline import Deadline, OutOfTime, limited, uncounted, working_on
from accordant.finite.domains.integers import inputs
from accordant.finite.domains.links import burst
from accordant.finite.domains.rigid import all_sets, constants
from accordant.finite.structure import Row, Structure, Value
from accordant.finite.unbounded import SETS
from accordant.heuristics import heuristic
from accordant.model.layout import leaves
from accordant.model.sorts import ListSort, OpaqueSort, OrderedSort, RoleSort, SetSort
from accordant.model.system import Eventuality, Model
from accordant.model.term import INT, Sort, Symbol
from accordant.modelcheck import LATE, MORE_TIME, RAISE_LIMITS
from accordant.modelcheck.code_parts import Branch, sensors
from accordant.modelcheck.instances.enumeration import (
    LIVENESS_CAPACITY,
    paired_scopes,
    small_instances,
)
from accordant.modelcheck.instances.initial_states import are_all, starts, widest_constant
from accordant.modelcheck.instances.scope import (
    BUDGETS,
    REQUESTS,
    Scope,
    carriers,
    drawn_sorts,
    has_several_nodes,
    size_option,
)
from accordant.modelcheck.liveness import left_out
from accordant.modelcheck.liveness.branches_run import note_branches, with_sensors
from accordant.modelcheck.liveness.budget import Budget
from accordant.modelcheck.liveness.fair_cycles import fair_part, loop
from accordant.modelcheck.liveness.fairness import Labelled, labelled
from accordant.modelcheck.liveness.labelled import STAGE, Instance
from accordant.modelcheck.liveness.lasso import refutation
from accordant.modelcheck.liveness.left_out import FULL_LINK
from accordant.modelcheck.liveness.new_values import lasso_search as new_values
from accordant.modelcheck.liveness.new_values.renewals import Retirement
from accordant.modelcheck.liveness.new_values.replay import Cycle, Execution
from accordant.modelcheck.liveness.reductions import Reduction, concluded, leaves_out_executions
from accordant.modelcheck.liveness.state_graph import VISIT
from accordant.modelcheck.liveness.used_up import UsedUp
from accordant.modelcheck.untimed import retimed
from accordant.native.build import TooLarge, compiler
from accordant.native.renewal import Renewal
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

_EVALUATED = 100
"""Without a C compiler, the limit of an optional instance is divided by this."""

_COMPILATION = 20_000
"""Compiling an instance for a further initial state counts as so many states."""

_HEAD_START = 1.0
"""The first instances have so much work to themselves, since their counterexamples are shorter."""

_DEEP, _AHEAD = 2.0, 0.2
"""The work of the probe, which every pass needs, and that of looking ahead at other instances, in
relation to that for the present one."""

_GOALS = 500
"""In so many states of each instance, a goal is evaluated with further opaque values."""

_UNCOMPILED = 100
"""The states of an instance that the evaluator visits sooner than it is compiled."""

_QUICK = 20_000
"""An instance with no more states than this is advised in place of one that takes too long."""

_LINK_GROWTH = 25
"""By this factor an instance is expected to grow with longer links."""

_WIDER = 8
"""The radius of the integers in a second attempt, after a step has left their range."""

_LONGER = 4
"""The greatest length of lists in such an attempt."""

_JOINED, _JOINED_INPUTS = 500, 16
"""The greatest radius in a last attempt, without and with inputs, which take every integer."""

_CUT = "a step leaves the range of integers"
_UNBOUNDED = "; no range is enough if a guard reads a value that grows without bound"
_CUT_LISTS = f"{_CUT} or exceeds the length of lists"

type Verdict = Possible | Reachable | Unknown
type _Found = Explored | Skipped | Reachable | Unknown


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
class Survey:
    """The check of one property in all small instances; a subclass checks a single one.

    `states`: the limit per instance. `sizes`: those that are fixed, and values of parameters.
    `tested`: the instances in which the property could have failed. `open`: those whose bounds
    leave it undecided. `check` adds to both. Only with a `claim` can an instance have a budget.
    `paused`: the surveys that have run out of time, by their keys in the cache; `cached` continues
    them. `probe`: the search from deep states, if one is wanted. `ran`: the handlers that have run
    in each instance.
    `branches`: a pass also lists those of them that have run in an instance that decides it.
    `growing`: those of the `sizes` that are only the least, since the user has not chosen them.
    `doubt`: the verdict in place of a pass, if `check` has seen a state that may violate the claim.
    """

    model: Model
    asked: Labelled
    deadline: Deadline
    states: int
    sizes: Mapping[str, int]
    claim: Eventuality | None = None
    explored: dict[Scope, Explored] = field(default_factory=dict)
    skipped: dict[Scope, Skipped] = field(default_factory=dict)
    required: set[Scope] = field(default_factory=set)
    tested: set[Scope] = field(default_factory=set)
    open: set[Scope] = field(default_factory=set)
    paused: dict[str, Survey] = field(default_factory=dict)
    probe: Prober | None = None
    ran: dict[Scope, set[str]] = field(default_factory=dict)
    branches: Mapping[str, Branch] = field(default_factory=dict)
    growing: Collection[str] = ()
    doubt: Unknown | None = None
    _large: bool = False
    _joins: bool = True
    _budgeted: bool = False  # whether an instance has needed a budget, and fitted with one
    _too_large: set[Scope] = field(default_factory=set)  # those that needed it for their size
    _first: tuple[Scope, _Found] | None = None  # with a budget, while it is tried without
    _cut: Unknown | None = None  # the verdict on the first required instance that left its range
    _done: int = 0  # instances of the plan
    _stage: str = ""
    _current: Scope | None = None
    _checkpoint: Survey | None = None
    _within: dict[object, Labelled] = field(default_factory=dict)
    rates: tuple[int, int] | None = None  # of the spec's clocks, which an untimed model lacks
    none = "no instance meets the assumptions"
    factor = 6  # of the states of one stage to those of the last

    def check(
        self, instance: Instance, scope: Scope, needed: bool
    ) -> Reachable | Unknown | set[str]:
        """Check the states expanded so far; return a verdict, or the types that they lack."""
        raise NotImplementedError

    def conclude(self) -> Reachable | Unknown | None:
        """Return what overrides "holds" once all instances are checked, if anything."""
        raise NotImplementedError

    def is_fixed(self, name: str) -> bool:
        """Whether a size must not grow."""
        return name in self.sizes and name not in self.growing

    def prepared(self, start: Structure) -> Structure:
        """Return an initial state with the rigid symbols that `asked` adds to the model."""
        return start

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

    @leaves_out_executions("see `left_out.budgets`")
    def within(self, budget: Budget) -> Labelled:
        """Return what takes the place of `asked` in an instance with a budget."""
        assert self.claim is not None
        return labelled(self.model, self.claim, budget)

    @property
    def deciding(self) -> list[Scope]:
        """The instances that decide the property."""
        return [s for s in self.explored if s in self.tested and s not in self.open]

    def nodes(self, scope: Scope) -> object:
        """Return what instances share that differ only in their bounds on executions."""
        return tuple(scope.size(sort.name) for sort in self._counted()), scope.parameters

    def _counted(self) -> list[Sort]:
        """Return the roles, and the types whose number of values is no bound on executions."""
        sorts = (d.sort for d in self.model.sorts if isinstance(d, RoleSort | OpaqueSort))
        drawn = drawn_sorts(self.model)
        return [sort for sort in sorts if sort not in drawn]

    def untested(self, reason: str) -> Unknown:
        """Return the verdict where the property could not fail in any complete instance."""
        largest = max(reversed(self.explored), key=lambda scope: scope.total)
        reason += f" with {self.explored[largest].sizes}, or in smaller instances"
        if any(one.states for one in self.skipped.values()):
            return Unknown(
                f"{reason}; larger ones were skipped", self._more_states(), cause=Cause.STATES
            )
        larger, fixed = largest, {*self.model.singles, self.model.positions, self.model.call_sort}
        for declaration in self.model.sorts:
            sort = declaration.sort
            grows = isinstance(declaration, RoleSort | OpaqueSort | OrderedSort)
            if grows and sort not in fixed:
                larger = larger.resized(sort.name, larger.size(sort.name) + 1)
        for name, size in largest.sizes:
            larger = larger.resized(name, size + 1) if name in BUDGETS else larger
        option = self._size_option(Scope(larger.sizes))
        return Unknown(reason, option * (larger != largest), cause=Cause.UNTESTED)

    def _more_states(self) -> tuple[str, ...]:
        return *self._given(), "--liveness-states", str(10 * self.states)

    def _given(self) -> tuple[str, ...]:
        return size_option(self.model, Scope(()), self.sizes) if self.sizes else ()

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

    def _used_up_goal(self, instance: Instance) -> Unknown | None:
        """Return the `doubt` of `UsedUp` about the first states in which a claim's goal holds."""
        if self.claim is None:
            return None
        goal = UsedUp(self.model, self.claim.after, self.claim.variables)
        holding = (
            (state, row)
            for row in (instance.rows() if goal.sorts else ())
            for state, mark in enumerate(instance.space.marks)
            if mark.after >> instance.row_number(row) & 1
        )
        doubts = (goal.doubt(instance.state(self.model, state), *row) for state, row in holding)
        return next(filter(None, islice(doubts, _GOALS)), None)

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
            passed = replace(passed, largest=self._size_option(largest))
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
        if not needed and any(_includes(planned, other) for other in self.skipped):
            self.skipped[planned] = Skipped(
                sizes, "larger than another that was skipped", cause=Cause.NOT_TRIED
            )
            return None
        scope, found = self._fitting(planned, needed)
        match found:
            case Skipped(reason=why) if needed and _is_cut(found):  # others may refute it
                futile = _UNBOUNDED * (INT.name in self.sizes)
                unknown = Unknown(
                    f"{why} with {sizes}{futile}", self._more_range(scope), cause=Cause.RANGE
                )
                self._cut = self._cut or unknown
            case Explored() as explored if explored.states:
                self.explored[scope] = explored
                self.required |= {scope} if needed else set()
            case Skipped(reason=reason, states=states) if needed:
                more = self._more_states() if states else ()
                return Unknown(f"{reason} with {sizes}", more, held=self.held(), cause=found.cause)
            case Skipped() as reason:
                self.skipped[scope] = reason
            case Reachable() | Unknown() as verdict:
                return verdict
        return None

    def _fitting(self, planned: Scope, needed: bool) -> tuple[Scope, _Found]:
        """Check an instance, or one with other bounds in its place.

        A budget comes first where the instance is unlikely to fit without one. A required instance
        is then still tried without it, since that says more.
        """
        may_bound = self._cut is None
        is_large = any(_includes(planned, other) for other in self._too_large)
        if may_bound and is_large and not needed:
            small = self._with_budget(planned, needed)
            if small is not None and (
                small[0] in self.tested or not isinstance(small[1], Explored)
            ):
                return small
        scope, found = self._with_retries(planned, needed, may_bound and not self._budgeted)
        bounded: tuple[Scope, _Found] | None = None
        if needed and isinstance(found, Explored) and FULL_LINK in found.lacks:
            is_large = found.states * _LINK_GROWTH > self.states
            if may_bound and is_large and self._needs_budget(scope, found, needed):
                bounded = self._first = self._with_budget(planned, needed)
            if bounded is not None and isinstance(bounded[1], Reachable):
                return bounded
            scope, found = self._retried(scope, found, _with_longer_links(self.model, scope))
            self._first = None
        if may_bound and self._needs_budget(scope, found, needed):
            bounded = bounded or self._with_budget(planned, needed)
            if bounded is not None and isinstance(bounded[1], Explored):
                self._budgeted = True
                if not _is_cut(found):
                    self._too_large.add(planned)
            return bounded or (scope, found)
        return scope, found

    def _late(self) -> Unknown:
        """Return the verdict after time has run out."""
        if self._first is not None and isinstance(found := self._first[1], Explored):
            self.explored[self._first[0]] = found
        smaller = self._smaller(self._current) or self._with_least_budget()
        reason = f"{LATE} {self._stage}" if smaller else f"{LATE} {self._stage}{RAISE_LIMITS}"
        options = (*self._given(), *MORE_TIME)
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

    def _smaller(self, unfinished: Scope | None) -> tuple[str, ...]:
        """Return the option for an instance that was decided, unless that repeats this check.

        It is the last one that was decided quickly. If time ran out after all instances, it is the
        first. One in which nodes cannot conflict is not worth a run.
        """
        ended = [s for s in self.deciding if has_several_nodes(self.model, s)]
        if unfinished is not None:
            ended.reverse()
        elif len(self.explored) < 2:
            return ()
        quick = [s for s in ended if self.explored[s].states <= _QUICK]
        if (chosen := next(iter(quick or ended), None)) is None:
            return ()
        is_bounded = not BUDGETS.keys().isdisjoint(dict(chosen.sizes))
        if is_bounded or (unfinished is not None and self.nodes(chosen) == self.nodes(unfinished)):
            return self._size_option(chosen)
        return self._size_option(self._only_nodes(chosen))

    def _with_least_budget(self) -> tuple[str, ...]:
        """Return the option for the fewest nodes that can conflict, with the least budget.

        There is none if time ran out in the very first instance, since that says nothing of sizes.
        """
        if self.claim is None or not self._done or not BUDGETS.keys().isdisjoint(self.sizes):
            return ()
        useful = (scope for _, scope in self.plan() if has_several_nodes(self.model, scope))
        if (scope := next(useful, None)) is None:
            return ()
        least = Budget(self.claim, scope).choices(self.model)[-1]
        sizes = (*self._only_nodes(scope).sizes, *least.items())
        return self._size_option(Scope(sizes, scope.parameters)) if least else ()

    def _only_nodes(self, scope: Scope) -> Scope:
        counted = {sort.name for sort in self._counted()}
        return Scope(tuple(pair for pair in scope.sizes if pair[0] in counted), scope.parameters)

    def _size_option(self, scope: Scope) -> tuple[str, ...]:
        """Return the option for an instance. All have the same `Call`, which no spec declares."""
        sizes = tuple(pair for pair in scope.sizes if Sort(pair[0]) != self.model.call_sort)
        return size_option(self.model, Scope(sizes, scope.parameters), self.sizes)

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

    def _more_range(self, scope: Scope) -> tuple[str, ...]:
        lists = (d.sort.name for d in self.model.sorts_of(ListSort))
        wider = {INT.name: _WIDER} | dict.fromkeys(lists, _LONGER)
        more = {name: 2 * max(size, wider[name]) for name, size in scope.sizes if name in wider}
        return size_option(self.model, Scope(()), {**self.sizes, **more})

    def _with_retries(self, scope: Scope, needed: bool, wider: bool) -> tuple[Scope, _Found]:
        """Check an instance, and a larger one in its place if its ranges are in the way."""
        model, found = self.model, self.scope(scope, needed)
        if isinstance(found, Explored) and not found.states:
            distinct = _with_distinct_constants(model, scope)
            scope, found = self._retried(scope, found, distinct, needed, replaces=True)
        for larger in _with_wider_ranges(model, scope) if wider else ():
            if _is_cut(found):
                scope, found = self._retried(scope, found, larger)
        if wider and self._joins and _is_cut(found) and (joined := _without_gaps(model, scope)):
            scope, found = self._retried(scope, found, joined)
            self._joins = not _is_cut(found)  # such attempts are costly, and later ones larger
        return scope, found

    def _retried(
        self,
        scope: Scope,
        found: _Found,
        larger: Scope,
        needed: bool = False,
        replaces: bool = False,
    ) -> tuple[Scope, _Found]:
        """Return a larger instance with its result. A skipped one counts if it `replaces`."""
        sizes = tuple((name, self.sizes.get(name, size)) for name, size in larger.sizes)
        if (larger := Scope(sizes, larger.parameters)) == scope:
            return scope, found
        again = self.explored.get(larger) or self.scope(larger, needed)
        return (larger, again) if replaces or not isinstance(again, Skipped) else (scope, found)

    def _needs_budget(self, scope: Scope, found: _Found, needed: bool) -> bool:
        """Whether an instance would leave the property unknown, or is like one that would have."""
        if isinstance(found, Explored):
            decided = self.nodes(scope) in map(self.nodes, self.deciding)
            return FULL_LINK in found.lacks and scope in self.open and not decided
        too_large = isinstance(found, Skipped) and found.states > 0
        return too_large if needed else _is_cut(found) and self._budgeted

    def _with_budget(
        self, planned: Scope, needed: bool, closed: bool = False
    ) -> tuple[Scope, _Found] | None:
        """Check an instance with the greatest budget with which it fits; None if there is none.

        Unless it has to be `closed`, it may still be open for lack of ordered values.
        """
        budgets = Budget(self.claim, planned).choices(self.model) if self.claim else []
        free = ({n: k for n, k in one.items() if n not in self.sizes} for one in budgets)
        for sizes in dict.fromkeys(
            tuple((dict(planned.sizes) | one).items()) for one in free if one
        ):
            scope, found = self._grown(Scope(sizes, planned.parameters), needed)
            if isinstance(found, Explored):
                if planned in self.tested and scope not in self.tested:
                    return None  # the budget has excluded all that could fail
                if scope not in self.open or not (closed or FULL_LINK in found.lacks):
                    return scope, found
            if isinstance(found, Reachable | Unknown):
                return scope, found
            if isinstance(found, Skipped) and not needed and not _is_cut(found):
                return planned, found
        return None

    def _grown(self, scope: Scope, needed: bool) -> tuple[Scope, _Found]:
        """Check an instance with a budget, and with links and ranges that grow until it fits."""
        model = self.model
        ladders = {n: sizes for n, sizes in _ladders(model, scope).items() if n not in self.sizes}
        for name, sizes in ladders.items():
            scope = scope.resized(name, sizes[0])
        while True:
            found = self.explored.get(scope) or self.scope(scope, needed, until_cut=True)
            full = isinstance(found, Explored) and FULL_LINK in found.lacks and scope in self.open
            tight = (n for n in ladders if (full if Sort(n) == model.positions else _is_cut(found)))
            larger = (scope.resized(n, k) for n in tight for k in ladders[n] if k > scope.size(n))
            if (following := next(larger, None)) is None:
                return scope, found
            scope = following

    def unless_bounded(self, scope: Scope, unknown: Unknown) -> Reachable | Unknown | None:
        """Return the verdict on an open instance; None if it passes with a budget."""
        scope, found = self._with_budget(scope, needed=True, closed=True) or (scope, unknown)
        if isinstance(found, Explored):
            self.explored[scope] = found
            self._budgeted = True
        return found if isinstance(found, Reachable | Unknown) else None

    @leaves_out_executions("see `left_out.budgets`")
    def asked_in(self, scope: Scope) -> Labelled:
        """Return the labelled model of an instance, with its budget."""
        if self.claim is None or not (budget := Budget(self.claim, scope)).limits:
            return self.asked
        key = frozenset(budget.limits.items())
        if key not in self._within:
            self._within[key] = self.within(budget)
        return self._within[key]

    def instance(
        self, scope: Scope, start: Structure, offered: Collection[Symbol] = ()
    ) -> Instance:
        """Return the instance of an initial state, with its budget. Raises `TooLarge`.

        The `offered` relations hold of all its values.
        """
        start = self._start(scope, start)
        rows = {s: frozenset((x,) for x in start.carriers[s.arguments[0]]) for s in offered}
        start = changed(start, relations={**start.relations, **rows})
        return Instance(self.asked_in(scope), start, self._large)

    def _start(self, scope: Scope, start: Structure) -> Structure:
        if self.claim is not None:
            start = Budget(self.claim, scope).prepared(self.model, scope, start)
        return self.prepared(start)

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

    # --- one instance ----------------------------------------------------------------------------

    def scope(
        self, scope: Scope, needed: bool, until_open: bool = False, until_cut: bool = False
    ) -> _Found:
        """Check one instance; perhaps only until it is left open, or a step leaves its ranges."""
        model, sizes = self.model, scope.describe(self.model)
        working_on(f"with {sizes}")
        known = with_sets(model, scope)
        if known is None:
            return Skipped(
                sizes,
                f"there are more than {SETS} sets that a message can carry",
                cause=Cause.TOO_LARGE,
            )
        if not are_all(model, known, dict(scope.parameters), deadline=self.deadline):
            reason = "the constants have too many possible values"
            if (widest := widest_constant(model, known)) is not None:
                reason += f" (`{widest.declared or widest.name}` has the most)"
            return Skipped(sizes, reason, cause=Cause.TOO_LARGE)
        count, lacks, left, cut = 0, set[str](), self.states, False
        parameters = dict(scope.parameters)
        ran: set[str] = set()
        for start in starts(model, known, parameters, deadline=self.deadline, offsets=False):
            try:
                instance = self.instance(scope, start)
            except TooLarge as error:
                return Skipped(sizes, str(error), cause=Cause.TOO_LARGE)
            limit = self.states if needed else max(1, left)
            for _ in instance.stages(
                limit, 1 if needed else _EVALUATED, self.deadline, self.factor
            ):
                working_on(f"{count + len(instance.space.marks):,} states with {sizes}")
                if not isinstance(found := self.check(instance, scope, needed), set):
                    return found
                lacks |= found
                if until_open and scope in self.open:
                    return Skipped(sizes, "it is left open", cause=Cause.FEW_VALUES)
                if until_cut and instance.cut_states():
                    break
            self.doubt = self.doubt or self._used_up_goal(instance)
            self._large = instance.large
            count += len(instance.space.marks)
            ran |= instance.handlers_run()
            cut = cut or bool(instance.cut_states())
            if not instance.space.complete and not cut:
                slow = " (without a C compiler)" if instance.large and not instance.compiled else ""
                return Skipped(
                    sizes, f"more than {count:,} states{slow}", count, cause=Cause.STATES
                )
            left -= len(instance.space.marks) + _COMPILATION * instance.compiled
        sets = {d.sort.name for d in model.sorts_of(SetSort) if INT in leaves(d.element)}
        if cut or lacks & sets:  # nothing is known of the executions that continue from there
            return Skipped(
                sizes, _CUT_LISTS if model.sorts_of(ListSort) else _CUT, count, cause=Cause.RANGE
            )
        if model.positions is not None:
            lacks = {FULL_LINK if name == model.positions.name else name for name in lacks}
        self.ran[scope] = ran
        return Explored(sizes, count, tuple(sorted(lacks)))


def _is_cut(found: _Found) -> bool:
    return isinstance(found, Skipped) and found.cause is Cause.RANGE


def _ladders(model: Model, scope: Scope) -> dict[str, list[int]]:
    """Return the sizes to try in turn for lists, integers and links under a budget."""
    own = dict(scope.sizes)
    count = own.get(REQUESTS, 0)
    found = {d.sort.name: {min(count, _LONGER), _LONGER} for d in model.sorts_of(ListSort)}
    if INT.name in own:
        most = max(map(abs, scope.offered(model))) if any(map(inputs, model.actions)) else 1
        found[INT.name] = {min(count * most, _JOINED) or _WIDER, _WIDER, 4 * _WIDER}
    if model.positions is not None:
        least = max(2 * LIVENESS_CAPACITY, burst(model))
        found[model.positions.name] = {least, least + 2, least + 4}
    return {name: sorted({max(n, own[name]) for n in sizes}) for name, sizes in found.items()}


def _with_distinct_constants(model: Model, scope: Scope) -> Scope:
    """Return the scope with a value for each node, of the types of the nodes' constants."""
    nodes = {d.sort: scope.size(d.sort.name) for d in model.sorts_of(RoleSort)}
    for d in model.sorts:
        if isinstance(d, OpaqueSort | OrderedSort):
            roles = {sort for c in constants(model) if c.result == d.sort for sort in c.arguments}
            count = sum(nodes.get(role, 0) for role in roles)
            scope = scope.resized(d.sort.name, max(count, scope.size(d.sort.name)))
    return scope


def _with_wider_ranges(model: Model, scope: Scope) -> list[Scope]:
    """Return the scope with longer lists, with more integers, and with both."""
    longer = scope
    for declaration in model.sorts_of(ListSort):
        longer = longer.resized(declaration.sort.name, _LONGER)
    wider = (longer, scope.resized(INT.name, _WIDER), longer.resized(INT.name, _WIDER))
    return [other for other in dict.fromkeys(wider) if other != scope]


def _without_gaps(model: Model, scope: Scope) -> Scope | None:
    """Return the scope with one interval of integers, so that a counter can reach each constant."""
    if INT.name not in dict(scope.sizes):
        return None
    centres = scope.resized(INT.name, 0).integers(model)
    radius = max(((high - low) // 2 for low, high in pairwise(centres)), default=0)
    most = _JOINED_INPUTS if any(inputs(action) for action in model.actions) else _JOINED
    return scope.resized(INT.name, radius) if _WIDER < radius <= most else None


def _with_longer_links(model: Model, scope: Scope) -> Scope:
    assert model.positions is not None
    return scope.resized(model.positions.name, max(2 * LIVENESS_CAPACITY, burst(model)))


def _includes(scope: Scope, other: Scope) -> bool:
    """Whether a scope is larger than another in some sort, and smaller in no sort or parameter."""
    own = dict((*scope.sizes, *scope.parameters))
    pairs = (*other.sizes, *other.parameters)
    return scope.total > other.total and all(own.get(name, size) >= size for name, size in pairs)


def with_sets(model: Model, scope: Scope) -> dict[Sort, tuple[Value, ...]] | None:
    """Return the carriers of an instance, every set among them; None if these are too many."""
    found: dict[Sort, tuple[Value, ...]] = dict(carriers(model, scope))
    for declaration in model.sorts_of(SetSort):
        sets = all_sets(declaration.element, found, SETS)
        if sets is None:
            return None
        found[declaration.sort] = sets
    return found
