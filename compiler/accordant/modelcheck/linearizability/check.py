"""Model checking of linearizability: which instances are searched, and how far.

The instances have up to three nodes of a role and three operations, and more nodes where a fault
needs them. Each is visited completely if it has few enough states. A larger one is searched in
part: with the losses of `with_losses`, and with levels of a limited width. These limits count
states, never seconds, so that a slow machine gives `unknown` and not a weaker `holds`.

One node is trivially consistent with itself. So the claim holds only if operations are answered in
complete instances with two different numbers of nodes, and with two values of each parameter, as
far as the spec and the given sizes allow them. Even so, all quorums may be the same there. So
the deep search of larger instances has the last word: first with few operations, guided by novelty,
and then with many (see `long_histories`).

Needed by tests/features/linearizability/specs/tickets.accord.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from msgspec.structs import replace

from accordant.cache import Cache, key_of
from accordant.deadline import Deadline, OutOfTime, allowance, limited, time_left, working_on
from accordant.finite.domains import Structure
from accordant.finite.runs import History
from accordant.finite.steps import initial_structure, machine
from accordant.heuristics import heuristic
from accordant.model.slicing import relevant
from accordant.model.sorts import ListSort, RoleSort
from accordant.model.system import GivenStep, Linearizability, Model, Property, Scenario
from accordant.model.term import Symbol, symbols_of
from accordant.modelcheck import LATE, MORE_TIME, RAISE_LIMITS
from accordant.modelcheck.bugs import NoveltySearch, SearchOptions, ViolationSearch
from accordant.modelcheck.executions import (
    claims,
    confirmed,
    is_broken,
    replay,
    retimed,
    shortened,
    untimed,
)
from accordant.modelcheck.exercise import Branch, parts_run, sensors
from accordant.modelcheck.explore import EvaluatedVisit, NativeVisit, Visit, begin, shortest_bound
from accordant.modelcheck.instances import (
    MOST_OPERATIONS,
    OPERATIONS,
    begins_operation,
    identifier_sorts,
    operation_scopes,
    progress_of,
    with_losses,
    with_slots,
)
from accordant.modelcheck.linearizability.long_histories import LongHistories
from accordant.modelcheck.scenarios import check as scenarios
from accordant.modelcheck.sizes import Scope, beyond_thresholds, voters_of
from accordant.native import Limits, NoCompiler, Stop, TooLarge, compiler
from accordant.verdict import (
    Cause,
    Explored,
    Possible,
    Reachable,
    ScenarioResult,
    Skipped,
    Step,
    Trace,
    Unknown,
)

_WIDTH = 16
"""A level of a partial search has the limit on states divided by this."""

_PARTIAL = 2
"""A partial search visits so many times the limit on states."""

_EVALUATED = 250
"""Without a C compiler the limit on states is divided by this."""

_COMPILATION = 20_000
"""Compiling an instance for a further initial state counts as so many states."""

_DEEP_WORK = 6.0
"""The work of the deep search, in addition to that of the instances."""


def decide(
    model: Model,
    claim: Linearizability,
    work: float,
    states: int,
    cache: Cache | None = None,
    suspect: Reachable | None = None,
    sizes: Mapping[str, int] = {},
    *,
    seed: int | None = None,
    branches: Mapping[str, Branch] = {},
) -> Possible | Reachable | Unknown:
    """Return the verdict on a claim. `suspect` is an execution that violates its marks.

    `seed`: that of the deep search, if one is wanted. A pass lists the `branches` that have run.
    """
    if suspect is not None and (found := _confirmed(model, claim, suspect)) is not None:
        return found
    watched = tuple(sensors(model, model.actions, branches, branches))
    key = key_of(_alone(model), claim, states, dict(sizes), compiler(), seed, watched)
    if cache is not None and (known := cache.get(key, Possible)) is not None:
        return known
    survey = _Survey(_alone(model), claim, allowance(work), states, sizes, branches)
    try:
        verdict = limited(None, survey.verdict)
        if seed is not None and not isinstance(verdict, Reachable):
            verdict = limited(None, partial(survey.searched_deeply, verdict, seed))
    except MemoryError:
        return Unknown(
            f"out of memory with {survey.stage}; lower --liveness-states", cause=Cause.MEMORY
        )
    except OutOfTime:
        return Unknown(f"{LATE} with {survey.stage}{RAISE_LIMITS}", MORE_TIME, cause=Cause.TIME)
    if cache is not None and isinstance(verdict, Possible) and not verdict.unprobed:
        cache.put(key, verdict)
    return _of(model, verdict) if isinstance(verdict, Reachable) else verdict


def decide_scenario(
    model: Model, claim: Linearizability, scenario: Scenario, work: float
) -> ScenarioResult:
    """Return whether a scenario leads to a history that is not linearizable."""
    requests = {a.name for a in model.actions if begins_operation(claim, a)}
    given = sum(isinstance(s, GivenStep) and bool(requests & {*s.actions}) for s in scenario.steps)
    if given > MOST_OPERATIONS:
        return ScenarioResult(
            scenario,
            Unknown(f"it has more than {MOST_OPERATIONS} operations", cause=Cause.UNSUPPORTED),
        )
    derived = with_slots(_alone(model), claim, max(given, OPERATIONS))
    result = scenarios.decide(derived, scenario, work)
    if isinstance(result.verdict, Reachable):
        return replace(result, verdict=_of(model, confirmed(derived, result.verdict)))
    return result


def history_of(model: Model, claim: Linearizability, trace: Trace) -> History:
    """Return the operations of an execution; its steps are numbered from 1."""
    history = History(machine(model), claim)
    for number, (state, step) in enumerate(zip(trace.states, trace.steps, strict=False), 1):
        history.record(step.action, step.arguments, state, number)
    return history


def _unvaried(model: Model, planned: Sequence[Scope], checked: Sequence[Scope]) -> str | None:
    """Return what has several values in the planned instances, but only one in the checked ones."""

    def values(scope: Scope) -> dict[str, object]:
        nodes = tuple(scope.size(d.sort.name) for d in model.sorts_of(RoleSort))
        return {"number of nodes": nodes} | {f"value of {p}": n for p, n in scope.parameters}

    for name in values(planned[0]):
        if len({values(s)[name] for s in checked}) < 2 <= len({values(s)[name] for s in planned}):
            return name
    return None


def _alone(model: Model) -> Model:
    """Return the model without its other claims."""
    actions = tuple(replace(action, assertions=()) for action in model.actions if not action.raises)
    return replace(model.without_instances, properties=(), actions=actions)


def _steps_in(model: Model, steps: Sequence[Step]) -> list[Step]:
    actions = {action.name: action for action in model.actions}
    return [Step(actions[step.action.name], step.arguments) for step in steps]


def _of(model: Model, found: Reachable) -> Reachable:
    """Return an execution of a derived model as one of `model`."""
    trace = replace(found.trace, steps=tuple(_steps_in(model, found.trace.steps)))
    return replace(found, trace=trace)


def _violation(derived: Model, name: str, trace: Trace) -> Trace | None:
    """Return the steps of a trace in a derived model, if they violate the claim there."""
    start = initial_structure(derived, trace.states[0])
    found = replay(derived, start, _steps_in(derived, trace.steps))
    if found is None or not is_broken(derived, name, found):
        return None
    return replace(found, parameters=trace.parameters, named=trace.named)


def _confirmed(model: Model, claim: Linearizability, suspect: Reachable) -> Reachable | None:
    """Return the execution if its history is not linearizable."""
    count = max(1, len(history_of(model, claim, suspect.trace).calls))
    if count > MOST_OPERATIONS:
        return None
    derived = with_slots(_alone(model), claim, count)
    if (found := _violation(derived, claim.name, suspect.trace)) is None:
        return None
    confirmed(derived, Reachable(claim.name, found))
    return suspect


@dataclass(frozen=True, slots=True)
class _Outcome:
    """How far the visits of one instance went."""

    states: int = 0
    complete: bool = False
    limited: bool = False
    found: Trace | None = None
    reason: str = ""


class _Survey:
    def __init__(
        self,
        model: Model,
        claim: Linearizability,
        deadline: Deadline,
        states: int,
        sizes: Mapping[str, int],
        branches: Mapping[str, Branch],
    ) -> None:
        self._sizes = sizes
        self._unseen = dict(branches)  # those that have not run in an instance that decides
        self._model, self._claim, self._deadline, self._states = model, claim, deadline, states
        self._answered: set[str] = set()  # the requests, in the present instance
        self._ran: set[str] = set()  # the handlers, likewise
        self.stage = "the first instance"

    def verdict(self) -> Possible | Reachable | Unknown:
        explored, skipped, large = list[Explored](), list[Skipped](), list[tuple[Scope, int]]()
        planned, reason = list(operation_scopes(self._model, self._claim, self._sizes)), ""
        answered, unanswered = list[Scope](), set(self._claim.requests)
        ran: set[str] = set()
        cause = Cause.UNTESTED
        for number, (scope, count) in enumerate(planned, 1):
            timed = with_slots(self._model, self._claim, count)
            derived = untimed(timed, claims(timed))
            if derived is None:
                reason = "it depends on clocks, so only linearization points can show it"
                cause = Cause.UNSUPPORTED
                break
            self.stage = ", ".join(filter(None, (scope.describe(derived), f"{count} operations")))
            larger = any(count >= n and _includes(scope, other) for other, n in large)
            last = not any(n >= count and _includes(other, scope) for other, n in planned[number:])
            self._answered = set()
            self._ran = set()
            outcome = self._instance(derived, scope, count, larger, last)
            if isinstance(outcome, Reachable):
                return confirmed(timed, retimed(timed, outcome))
            if not outcome.complete:
                large.append((scope, count))
                skipped.append(Skipped(self.stage, outcome.reason, outcome.states))
                reason = reason or f"{outcome.reason} with {self.stage}"
            elif outcome.states:
                decides = bool(self._answered)
                answered += [scope] * decides
                unanswered -= self._answered
                if decides:
                    ran |= self._ran
                    self._unseen = {n: one for n, one in self._unseen.items() if n not in ran}
                lists = " or longer list" if derived.sorts_of(ListSort) else ""
                lacks = (f"integer{lists}",) if outcome.limited else ()
                explored.append(Explored(self.stage, outcome.states, lacks, decides))
        more = ("--liveness-states", str(10 * self._states)) if large else ()
        if large:
            cause = Cause.STATES
        if answered and unanswered:
            never = f"no `{min(unanswered)}` is answered in a completely checked instance"
            return Unknown(f"{never}: {reason}" if reason else never, more, cause=cause)
        if answered:
            if (single := _unvaried(self._model, [s for s, _ in planned], answered)) is None:
                return Possible(tuple(explored), tuple(skipped), ran=tuple(sorted(ran)))
            only = f"operations are answered in complete instances for only one {single}"
            return Unknown(f"{only}: {reason}" if reason else only, more, cause=cause)
        if reason:  # solvers and random executions may still get further
            derived = with_slots(self._model, self._claim, OPERATIONS)
            with suppress(OutOfTime):
                found = ViolationSearch(derived).find_violation(None, self._deadline.work_left / 2)
                if isinstance(found, Reachable):
                    return confirmed(derived, found)
        return Unknown(
            reason or "no operation is answered in a completely checked instance", more, cause=cause
        )

    def searched_deeply(
        self, verdict: Possible | Unknown, seed: int
    ) -> Possible | Reachable | Unknown:
        """Return a counterexample in a larger instance, or else the verdict. Raises `OutOfTime`."""
        self.stage = "the deep search"
        working_on(self.stage)
        needs = beyond_thresholds(self._model)
        # An operation mostly adds one value to a set, and one more has to observe the result.
        values = (n + 1 for name, n in needs.items() if name not in voters_of(self._model))
        count = min(max(OPERATIONS, *values, 0), MOST_OPERATIONS)
        needs |= {sort.name: count for sort in identifier_sorts(self._model, self._claim)}
        derived = with_slots(self._model, self._claim, count)
        growing = {n: size for n, size in needs.items() if n not in self._sizes}
        # So few operations cannot use many values.
        novelty = NoveltySearch(derived, [growing], seed, self._sizes, draws_large=False)
        search = ViolationSearch(
            derived, SearchOptions(seed=seed, sizes=self._sizes), [growing], novelty
        )
        obstacle = "that search has failed"
        with heuristic("the deep search"):
            if (found := search.find([self._claim.name], _DEEP_WORK)) is not None:
                return confirmed(derived, search.shown(found))
            has_begun = search.novelty.steps > 0
            obstacle = "" if has_begun else "no larger instance could be searched"
        long, histories = LongHistories(self._model, self._claim, seed, self._sizes), None
        with heuristic("the search for long histories"):
            if (violation := long.violation()) is not None:
                return confirmed(self._model, violation)
            histories = long.bound
        if isinstance(verdict, Unknown):
            return verdict
        if time_left() <= 0:
            raise OutOfTime
        if (probed := None if obstacle else search.novelty.bound) is not None:
            sizes = (f"{one}, up to {count} operations" for one in probed.sizes)
            probed = replace(probed, sizes=tuple(sizes))
        obstacle = obstacle or ("" if histories else "no long history could be checked")
        return replace(verdict, probed=probed, histories=histories, unprobed=obstacle)

    def _instance(
        self, model: Model, scope: Scope, count: int, large: bool, last: bool
    ) -> Reachable | _Outcome:
        """Visit an instance unless it is known to be too `large`; else search a part of it."""
        working_on(f"with {scope.describe(self._model)}")
        starts, missing = begin(model, scope, deadline=self._deadline)
        whole = _Outcome(reason="it includes an instance with too many states")
        if not large:
            whole = self._visits(model, starts, count, 0)
        if whole.found is not None:
            trace = replace(whole.found, parameters=scope.parameters)
            return Reachable(self._claim.name, trace, shortest_bound(model, scope, starts))
        if whole.complete:
            return whole if missing is None else _Outcome(whole.states, reason=f"lacks {missing}")
        losing, states = with_losses(model, self._claim), whole.states
        for part in (losing, model if last or losing is None else None):
            if part is not None:
                outcome = self._visits(part, starts, count, max(1, self._states // _WIDTH))
                states += outcome.states
                if found := outcome.found and _violation(model, self._claim.name, outcome.found):
                    return shortened(model, scope, found, self._claim.name)[1]
        return _Outcome(states, reason=whole.reason)

    def _visits(
        self, model: Model, starts: Sequence[Structure], count: int, width: int
    ) -> _Outcome:
        """Visit the states from each initial one; with a `width`, only some of each level."""
        progress = progress_of(self._model, self._claim, count)
        model = replace(model, properties=(*model.properties, *progress.values()))
        if self._unseen and not width:
            kept = _kept(model)
            stored = tuple(one for one in model.symbols if one in kept or not one.mutable)
            added = sensors(
                replace(model, symbols=stored), model.actions, self._unseen, self._unseen
            )
            model = replace(model, actions=(*model.actions, *added))
        most = left = self._states * (_PARTIAL if width else 1)
        states, cut = 0, False
        for start in starts:
            limits = Limits(states=max(1, left // len(starts) if width else left), width=width)
            try:
                visit = self._visit(model, start, limits)
            except TooLarge as error:
                return _Outcome(states, reason=str(error))
            try:
                stop, found = self._run(visit, progress, counts=not width)
                seen = visit.progress
                self._ran |= parts_run(visit.handlers_run(), self._unseen)
            finally:
                visit.close()
            states, cut = states + seen.states, cut or bool(seen.limited)
            if found is not None:
                return _Outcome(states, found=found)
            if not width and self._claim.name in visit.unsure:
                return _Outcome(states, reason="the object needs values that the instance lacks")
            if not width and stop is not Stop.DONE:
                slow = isinstance(visit, EvaluatedVisit)
                limit = f"{most // _EVALUATED:,} states (without a C compiler)" if slow else ""
                return _Outcome(states, reason=f"more than {limit or f'{most:,} states'}")
            left -= 0 if width else seen.states + _COMPILATION
        return _Outcome(states, complete=not width, limited=cut)

    def _visit(self, model: Model, start: Structure, limits: Limits) -> Visit:
        try:
            visit: Visit = NativeVisit(model, start, None, limits, kept=_kept(model), counted=False)
        except TooLarge:
            raise
        except NoCompiler:
            visit = EvaluatedVisit(model, start, most=limits.states // _EVALUATED)
        visit.deadline = self._deadline
        return visit

    def _run(
        self, visit: Visit, progress: Mapping[str, Property], counts: bool
    ) -> tuple[Stop, Trace | None]:
        """Run a visit to its end. If it `counts`, note which requests are answered."""
        while True:
            stop, broken = visit.run(self._deadline.work_left)
            if (found := dict(broken).get(self._claim.name)) is not None:
                return stop, found
            if stop is Stop.BROKEN:
                names = {r: p.name for r, p in progress.items() if p.name in dict(broken)}
                self._answered.update(names if counts else ())
                visit.ignore(list(names.values()))
            elif stop is Stop.TIME:
                self._deadline.check()
            else:
                return stop, None


def _kept(model: Model) -> frozenset[Symbol]:
    return relevant(model, (s for claim in claims(model) for s in symbols_of(claim)))


def _includes(scope: Scope, other: Scope) -> bool:
    own = dict((*scope.sizes, *scope.parameters))
    return all(own[name] >= size for name, size in (*other.sizes, *other.parameters))
