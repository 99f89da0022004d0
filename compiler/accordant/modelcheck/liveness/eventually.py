"""Decides `eventually`, a leads-to property under fairness, in small instances by lasso search.

`before leads to after` fails if a fair infinite execution reaches a state with `before`, and never
one with `after` from there on. In a finite instance such an execution ends in a fair cycle (see
`fairness`). So the whole state graph is built. The *pending* states are those that are reachable
from the premise without passing the goal, and `fair_cycles` searches them. Crashes are finitely
many: they may be in the stem of a lasso, but not in its cycle.

There is no symmetry reduction of states, because a cycle up to permutation need not be a real one.
Only the values of the property's variables are taken up to symmetry.

**What is guaranteed.** The reference evaluator replays each reported lasso, and confirms that it is
fair with unbounded types (see `confirm_fairness`). If it is not, the verdict is unknown.
"Holds" is said only of instances that were explored completely. An execution may reach a step that
needs an ordered value or a set that the instance lacks. It is a counterexample if it repeats with
ever greater values (see `livelock`). Otherwise the instance stays open, and the verdict names these
types. For each number of nodes at which the goal is ever pending, some instance must have enough
values to decide the property (see `bounds`).

Needed by tests/modelcheck/abstractions/crowded.accord.
"""

from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import islice

from msgspec import structs

from accordant.cache import Cache
from accordant.deadline import Deadline, allowance
from accordant.finite.domains import Row, compacted, with_integers
from accordant.model.system import Eventuality, Model
from accordant.model.term import Sort
from accordant.modelcheck import LIVENESS_STATES
from accordant.modelcheck.executions import ReplayError, retimed, untimed
from accordant.modelcheck.exercise import Branch
from accordant.modelcheck.instances import starts
from accordant.modelcheck.liveness.fairness import (
    FULL,
    REPEATED,
    Omission,
    collapsed,
    concluded,
    depends_on_time,
    labelled,
    lack_cause,
    observed_terms,
    placed,
    with_draws,
)
from accordant.modelcheck.liveness.graphs import (
    STAGE,
    VISIT,
    Instance,
    fair_part,
    find_livelock,
    is_cut_short,
    loop,
    raised_sorts,
    refutation,
    says_more,
    second_model,
    second_work,
    shiftable,
)
from accordant.modelcheck.liveness.new_values import omitted_integers, unfairness
from accordant.modelcheck.liveness.probe import Probe
from accordant.modelcheck.liveness.stable import StableNetwork
from accordant.modelcheck.liveness.survey import Survey, Verdict, with_sets
from accordant.modelcheck.sizes import BUDGETS, Scope, size_option
from accordant.native import TooLarge
from accordant.verdict import (
    Cause,
    Endless,
    EventualityResult,
    Explored,
    Possible,
    Reachable,
    Skipped,
    Unknown,
    has_cause,
)

_ALL_RECOVER = Omission(
    "it holds in instances if all nodes recover; leave out `without recover`, "
    "or end the claim with a `proof:`",
    cause=Cause.UNSUPPORTED,
)

UNFAIR = "a lasso avoids the goal, but it is not fair once types are unbounded"

_OMITTED_ROUNDS = 2
_OMITTED_WORK = 5.0
"""So many checks, with so much work each, add integers that a fair request was not made with."""

_COLLAPSED = 5
"""The limit on states is divided by this for the further attempt with `collapsed` links."""

_LIVELOCKS = 4
"""How many instances are searched for a livelock again, with more ordered values."""

_FURTHER = (4, 7)
"""Ordered values above zero, for each owner, in further attempts at an instance that is open."""


def decide_eventually(
    model: Model,
    eventuality: Eventuality,
    work: float,
    cache: Cache | None = None,
    states: int = LIVENESS_STATES,
    sizes: Mapping[str, int] = {},
    paused: dict[str, Survey] | None = None,
    probe: Probe | None = None,
    branches: Mapping[str, Branch] = {},
    chosen: Collection[str] | None = None,
) -> EventualityResult:
    """Return the verdict on an `eventually`, with limits on `work` and on `states` per instance.

    `paused`, `probe`, `branches`: see `Survey`. `chosen`: the sizes that the user has given, if not
    all. Raises `ReplayError` if the evaluator disagrees with what was found.
    """
    check = partial(
        _decide,
        eventuality=eventuality,
        cache=cache,
        states=states,
        sizes=sizes,
        probe=probe,
        branches=branches,
        growing=() if chosen is None else sizes.keys() - {*chosen},
    )
    first, omitted = check(model, work, paused=paused)
    enlarged = model
    for _ in range(_OMITTED_ROUNDS):
        if not omitted:
            break
        enlarged = with_integers(enlarged, omitted)
        second, omitted = check(enlarged, min(work, _OMITTED_WORK), paused=None)
        if not isinstance(second.verdict, Unknown):
            return second
    if (wider := second_model(model, first.verdict)) is None:
        return first
    second, _ = check(wider, second_work(wider), paused=None)
    return second if says_more(second.verdict, first.verdict) else first


def _decide(
    model: Model,
    work: float,
    *,
    eventuality: Eventuality,
    cache: Cache | None,
    states: int,
    sizes: Mapping[str, int],
    paused: dict[str, Survey] | None,
    probe: Probe | None,
    branches: Mapping[str, Branch],
    growing: Collection[str],
) -> tuple[EventualityResult, tuple[int, ...]]:
    """Return a result, and the integers for lack of which its counterexample was not confirmed."""
    plain = untimed(model, observed_terms(model, eventuality), armed=False)
    if plain is None:
        refusal = placed(depends_on_time(model, eventuality), eventuality)
        return EventualityResult(eventuality, refusal), ()
    deadline = allowance(work)

    def check(own: Model, most: int) -> Verdict:
        kind = StableNetwork if eventuality.stable else _LeadsTo
        survey = kind(own, eventuality, deadline, most, sizes)
        survey.rates = None if model.clocks is None else model.clocks.rates
        survey.probe = probe
        survey.branches = branches
        survey.growing = growing
        if paused is not None:
            survey.paused = paused
        return survey.cached(cache, eventuality)

    def with_collapsing(source: Model) -> Verdict:
        if isinstance(found := check(with_draws(compacted(source)), states), Reachable):
            return retimed(model, found)
        fixed = any(name in BUDGETS or Sort(name) == source.positions for name in sizes)
        tight = _has_budget(found) or has_cause(found, Cause.FULL_LINK)
        if fixed or not tight or (few := collapsed(with_draws(source), eventuality)) is None:
            return found
        wider = check(few, states // _COLLAPSED)
        if not isinstance(wider, Possible) or (
            isinstance(found, Possible)
            and (_has_budget(wider) or wider.skipped[len(found.skipped) :])
        ):
            return found
        return _stating(wider, "any link capacity")

    verdict = with_collapsing(plain)
    omitted: tuple[int, ...] = ()
    if isinstance(verdict, Reachable) and (flaw := unfairness(model, eventuality, verdict)):
        omitted = omitted_integers(model, eventuality, verdict)
        verdict = Unknown(
            f"{UNFAIR}: {flaw}. It was found in {verdict.bound}", cause=Cause.UNCONFIRMED
        )
    if model.lacks_recovery(eventuality) and isinstance(verdict, Possible):
        verdict = concluded(verdict, [_ALL_RECOVER])
    if model.lacks_recovery(eventuality) and isinstance(verdict, Unknown):
        verdict = structs.replace(verdict, held=None)
    return EventualityResult(eventuality, placed(verdict, eventuality)), omitted


def _has_budget(verdict: Verdict) -> bool:
    return isinstance(verdict, Possible) and not BUDGETS.keys().isdisjoint(verdict.bounded)


def _stating(verdict: Possible, words: str) -> Possible:
    own = (structs.replace(one, sizes=f"{one.sizes}, {words}") for one in verdict.instances)
    return structs.replace(verdict, instances=tuple(own))


class _LeadsTo(Survey):
    def __init__(
        self,
        model: Model,
        claim: Eventuality,
        deadline: Deadline,
        states: int,
        sizes: Mapping[str, int],
    ) -> None:
        super().__init__(model, labelled(model, claim), deadline, states, sizes, claim=claim)
        self._claim = claim
        self._due, self._comes = set[Scope](), False

    def check(
        self, instance: Instance, scope: Scope, needed: bool
    ) -> Reachable | Unknown | set[str]:
        space, missing = instance.space, 0
        for row in instance.rows():
            self.deadline.check(VISIT * len(space.states))
            found = space.search(instance.row_number(row))
            self._due |= {scope} if found.due else set()
            self._comes |= found.comes
            if found.fair:
                return self._lasso(instance, scope, row)
            small = len(space.marks) <= STAGE
            if small and found.missing and (refuted := self._livelock(instance, scope, row)):
                return refuted
            missing |= found.missing
        if scope not in self.tested:
            rows = sum(1 << instance.row_number(row) for row in instance.rows())
            if any(mark.before & ~mark.after & rows for mark in space.marks) or (
                self._claim.always
                and any(
                    not space.marks[state].after >> number & 1
                    for number in map(instance.row_number, instance.rows())
                    for state in space.pending(number)
                )
            ):
                self.tested.add(scope)
        decided = self.nodes(scope) in map(self.nodes, self.deciding)
        unseen = missing and scope not in self.open
        if unseen and (decided or is_cut_short(instance, self.deadline)):
            self.open.add(scope)
        lacks = instance.lacking(missing)
        if self.model.positions is not None:  # a full link can also keep the premise from holding
            full = instance.rows_of(FULL.symbol("can"))
            lacks |= (
                {self.model.positions.name} if any(m.can & full for m in space.marks) else set()
            )
        return lacks

    def held(self) -> Possible | None:
        return super().held() if self._comes and not self._due.isdisjoint(self.deciding) else None

    def conclude(self) -> Reachable | Unknown | None:
        lacking = sorted(self.explored, key=lambda scope: not self.explored[scope].lacks)
        shifted = shiftable(self.asked, in_sets=True)
        wider = dict.fromkeys(self._widened(scope, shifted) for scope in lacking)
        for scope in islice((s for s in wider if s not in self.explored), _LIVELOCKS):
            known = with_sets(self.model, scope)
            if known is None:
                continue
            parameters = dict(scope.parameters)
            initial = starts(self.model, known, parameters, deadline=self.deadline, offsets=False)
            for start in islice(initial, 2):
                with suppress(TooLarge):
                    instance = self.instance(scope, start)
                    next(instance.stages(min(self.states, STAGE), 10, self.deadline))
                    for row in instance.rows():
                        if instance.space.search(instance.row_number(row)).fair:
                            return self._lasso(instance, scope, row)
                        if refuted := self._livelock(instance, scope, row):
                            return refuted
        if self._due.isdisjoint(self.explored):
            return self.untested("the premise never holds")
        if self.tested.isdisjoint(self.explored):
            return self.untested("the goal already holds wherever the premise does")
        undecided = {self.nodes(s): s for s in self.explored if s in self.open}
        for nodes in undecided.keys() & set(map(self.nodes, self.deciding)):
            del undecided[nodes]
        for scope in undecided.values():
            if found := self._with_more_values(scope):
                return found
        return None if self._comes else self.untested("no execution reaches the goal")

    def _with_more_values(self, scope: Scope) -> Reachable | Unknown | None:
        """Try to decide an open instance with more ordered values; None if it may pass."""
        lacks, sorts = " or ".join(self.explored[scope].lacks), raised_sorts(self.asked)
        cause = lack_cause(self.explored[scope].lacks)
        first = scope
        optional = self.deciding and self.nodes(scope) not in map(self.nodes, self.required)
        for further in _FURTHER:
            if (wider := self._widened(scope, sorts, further)) == scope:
                continue
            found = self.scope(wider, needed=False, until_open=True)
            if isinstance(found, Reachable | Unknown):
                return found
            if wider in self.open:
                scope = wider
            elif isinstance(found, Explored):
                self.explored[wider] = found
                return None
            elif optional and isinstance(found, Skipped) and found.states:
                self.skipped[wider] = found
                return None
            else:
                break
        larger = scope
        for sort in sorts if any(sort.name in lacks for sort in sorts) else (self.model.positions,):
            larger = (
                larger if sort is None else larger.resized(sort.name, 2 * scope.size(sort.name))
            )
        unknown = Unknown(
            f"with {scope.describe(self.model)}, an execution needs another {lacks} before it "
            "reaches the goal, so it may be a livelock",
            size_option(self.model, larger, self.sizes),
            cause=cause,
        )
        return self.unless_bounded(first, unknown)

    def _widened(self, scope: Scope, sorts: Iterable[Sort], further: int = 0) -> Scope:
        """Return the scope with `further` values for each owner; by default, enough for a shift."""
        for sort in (sort for sort in sorts if not self.is_fixed(sort.name)):
            owner = self.model.owners.get(sort)
            owners = 1 if owner is None else scope.size(owner.result.name)
            size = 1 + further * owners if further else 3 + 2 * owners
            scope = scope.resized(sort.name, max(size, scope.size(sort.name)))
        return scope

    def _lasso(self, instance: Instance, scope: Scope, row: Row) -> Reachable | Unknown:
        number = instance.row_number(row)
        graph, pending = instance.space.failing(number), instance.space.pending(number)
        events = (e for e in instance.asked.events if e.name.startswith(REPEATED))
        unknown, part = sum(instance.rows_of(event.symbol("can")) for event in events), None
        if unknown:  # a loop without unknown outcomes is easier to read
            kinds = [replace(k, lasts=k.lasts and not k.took & unknown) for k in graph.kinds]
            if part := fair_part(calm := replace(graph, kinds=kinds), pending, graph.can):
                graph = calm
        if (part := part or fair_part(graph, pending, graph.can)) is None:
            raise ReplayError(f"the loop that refutes {self._claim.name} is not found again")
        first = next(state for state in pending if state in part.states)
        again = loop(graph, part, first, graph.can)
        path, due = instance.stem(pending, first)
        steps = [instance.step(edge) for edge in (*path, *again)]
        return refutation(
            self.model, self._claim, instance, scope, row, steps, Endless(due, len(path))
        )

    def _livelock(self, instance: Instance, scope: Scope, row: Row) -> Reachable | Unknown | None:
        found = find_livelock(instance, row, self.deadline)
        if found is None:
            return None
        steps = (*found.prefix, *found.cycle)
        endless = Endless(found.due, len(found.prefix), raised=found.raised)
        return refutation(
            self.model, self._claim, instance, scope, row, steps, endless, found.start
        )
