"""Searches instances with renewals, after the plain ones have passed.

A cycle that the evaluator confirms refutes the claim. If leftovers make it spurious, the symbols
that have them are pinned, and the instance is searched again. Where a cycle stays doubtful, the
verdict is unknown. Otherwise it names a bound: on the values that are in use at a time if the graph
was complete and nothing had to be pinned, and else on all values.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, Protocol

from accordant.deadline import Deadline, working_on
from accordant.finite.structure import Row, Structure, Value
from accordant.model.system import Eventuality, Model, Requested
from accordant.model.term import (
    BOOL,
    INT,
    Apply,
    Join,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    children,
    free_variables,
)
from accordant.modelcheck.liveness import left_out
from accordant.modelcheck.liveness.fairness import Labelled
from accordant.modelcheck.liveness.labelled import Instance
from accordant.modelcheck.liveness.livelock import period
from accordant.modelcheck.liveness.new_values.families import (
    Family,
    Renaming,
    can_be_renamed,
    families,
    is_inside,
)
from accordant.modelcheck.liveness.new_values.renewals import (
    SPARE,
    Retirement,
    distant_rows,
    permanent_count,
    retirements,
    spare_values,
)
from accordant.modelcheck.liveness.new_values.replay import Cycle, Execution, Failure, Replay
from accordant.modelcheck.liveness.reductions import Omission, Reduction
from accordant.modelcheck.scope import REQUESTS, Scope, size_option
from accordant.native.build import TooLarge
from accordant.native.renewal import Renewal, Renewals
from accordant.verdict import Reachable, Unknown

_SHARE: Final = 5
"""The limit on states is divided by this for an instance with renewals."""

_EVALUATED: Final = 20
"""Without a C compiler, it is divided by this as well."""

_NODE_COUNTS: Final = 2
"""For how many of the smallest numbers of nodes there is such an instance."""

_REFINEMENTS: Final = 4
"""How often an instance is searched again with more pinned symbols."""


class Network(Protocol):
    """What the search needs of the check of a claim, on a plain or a stable network."""

    model: Model
    deadline: Deadline
    states: int
    sizes: Mapping[str, int]

    def asked_in(self, scope: Scope) -> Labelled:
        """Return the labelled model of an instance."""

    def initial_states(self, scope: Scope) -> Sequence[Structure] | None:
        """Return the initial states of an instance; None if they cannot all be listed."""

    def adds_values(self, sort: Sort) -> bool:
        """Whether an instance gets further values of a sort, beyond its size."""

    def offered(self, sorts: Collection[Sort]) -> list[Symbol]:
        """Return the rigid relations that limit the values of some sorts in inputs."""

    def instance(self, scope: Scope, start: Structure, offered: Collection[Symbol]) -> Instance:
        """Return an instance in which the `offered` relations hold of all values."""

    def restricted(self, instance: Instance, renewal: Renewal) -> Renewal:
        """Return a renewal that applies only where a request could be made."""

    def cycle(
        self, instance: Instance, row: Row, retirements: Mapping[int, Retirement]
    ) -> Cycle | None:
        """Return a fair cycle that avoids the goal. Raises `TooLarge`."""

    def refutation(
        self, instance: Instance, scope: Scope, row: Row, execution: Execution
    ) -> Reachable | Unknown:
        """Return the counterexample of a confirmed cycle."""


@dataclass
class Findings:
    """The result of the search: a `verdict` that overrides "holds", or else `reductions`.

    `searched`: the names of the types that the reductions speak of. `doubtful`: whether some cycle
    was neither confirmed nor shown to be spurious.
    """

    verdict: Reachable | Unknown | None = None
    reductions: list[Reduction] = field(default_factory=list)
    searched: set[str] = field(default_factory=set)
    doubtful: bool = False


def search(
    network: Network, claim: Eventuality, deciding: Sequence[Scope], lacking: Collection[str]
) -> Findings:
    """Search for cycles with new values of the inputs, and of the types that instances lack.

    `deciding` has the smallest instance that decides the claim for each number of nodes, ascending.
    Raises `OutOfTime`.
    """
    model, findings = network.model, Findings()
    passes = dict[Sort, list[_Pass]]()
    for scope in deciding[:_NODE_COUNTS]:
        counted = [one.name for one in model.requests if one.name not in claim.fair]
        own = families(model, network.asked_in(scope), counted if _has_budget(scope) else ())
        for target in (family for family in own if family.given or family.sort.name in lacking):
            one = _Pass(network, claim, scope, own, target)
            findings.verdict = one.run()
            if findings.verdict is not None:
                return findings
            passes.setdefault(target.sort, []).append(one)
    for sort, done in passes.items():
        if doubtful := [one for one in done if one.doubtful]:
            findings.doubtful = True
            findings.reductions.append(doubtful[0].omission())
        elif sort != INT:  # `left_out.ranges` has the bound on integers
            findings.searched.add(sort.name)
            complete = done[0].complete
            scope = done[0].scope if complete else deciding[0]
            bound = left_out.values_bound(sort.name, scope.size(sort.name), at_a_time=complete)
            findings.reductions.append(bound)
    return findings


def _has_budget(scope: Scope) -> bool:
    return REQUESTS in dict(scope.sizes)


class _Pass:
    """One instance, with room for new values of the `target` family.

    The other families get renewals too where they happen to have spare values. `complete`: whether
    all executions that fit were searched, and the claim could have failed in them.
    """

    def __init__(
        self,
        network: Network,
        claim: Eventuality,
        scope: Scope,
        own: Sequence[Family],
        target: Family,
    ) -> None:
        self._network = network
        self._claim = claim
        self._target = target
        others = (family for family in own if family != target and family.sort != INT)
        renamed = (one for one in (target, *others) if can_be_renamed(network.model, one))
        self._families = list(renamed)
        self._offered = network.offered([one.sort for one in self._families if one.given])
        self.scope = self._widened(scope)
        self.complete = False
        self.doubtful = False

    def _widened(self, scope: Scope) -> Scope:
        """Return the scope with spare values of the target, and of the types that steps raise."""
        network, model = self._network, self._network.model
        for family in self._families:
            name = family.sort.name
            wanted = family == self._target or not family.given
            if not wanted or name in network.sizes or network.adds_values(family.sort):
                continue
            if family.sort == INT:
                size = SPARE + 1
            else:
                owners = period(model, family.sort, lambda sort, s=scope: s.size(sort.name))
                size = permanent_count(model, self._claim, family, owners) + SPARE * owners
            scope = scope.resized(name, max(size, dict(scope.sizes).get(name, 0)))
        return scope

    def run(self) -> Reachable | Unknown | None:
        """Return the verdict of a confirmed cycle, if there is one."""
        network = self._network
        working_on(f"new values with {self.scope.describe(network.model)}")
        starts = network.initial_states(self.scope) if self._target in self._families else None
        left = max(1, network.states // _SHARE)
        self.complete = bool(starts)
        tested = False
        for start in starts or ():
            try:
                instance = network.instance(self.scope, start, self._offered)
                if found := self._search(instance, left):
                    return found
            except TooLarge:
                self.complete = False
                break
            tested = tested or self._is_tested(instance)
            left -= len(instance.space.marks)
            if left <= 0:
                self.complete = self.complete and start is starts[-1]
                break
        self.complete = self.complete and tested
        return None

    def _spare(self, instance: Instance) -> dict[Family, Sequence[Value]]:
        model = self._network.model
        return {one: spare_values(model, self._claim, instance, one) for one in self._families}

    def _rows(self, instance: Instance) -> list[Row]:
        """Return the rows of the claim's variables that have only permanent values."""
        changes = {
            family: lambda value, spare=spare: None if value in spare else value
            for family, spare in self._spare(instance).items()
        }
        renaming = Renaming(instance.asked.model, changes)
        symbols = (instance.asked.before, instance.asked.after)
        return [r for r in instance.rows() if all(renaming.row(s, r) is not None for s in symbols)]

    def _is_tested(self, instance: Instance) -> bool:
        rows = sum(1 << instance.row_number(row) for row in self._rows(instance))
        marks = set(instance.space.marks)
        if self._claim.always:
            return any(mark.before & rows for mark in marks)
        return any(mark.before & ~mark.after & rows for mark in marks)

    def _search(self, instance: Instance, limit: int) -> Reachable | Unknown | None:
        """Search an instance, again with more pinned symbols after each cycle that fails."""
        network, spare = self._network, self._spare(instance)
        ways = (one for f, values in spare.items() for one in retirements(instance, f, values))
        numbered = dict(enumerate(ways, len(instance.asked.model.actions)))
        if not any(one.family == self._target for one in numbered.values()):
            self.complete = False
            return None
        frozen = distant_rows(instance, self._target) if self._target.sort == INT else 0
        pinned = set[Symbol]()
        for _ in range(_REFINEMENTS + 1):
            edges = [network.restricted(instance, r.edge(pinned, n)) for n, r in numbered.items()]
            instance.renew(Renewals(edges, frozen))
            found = self._first_cycle(instance, numbered, limit)
            if found is None:
                self.complete = self.complete and instance.space.complete
                return None
            row, cycle = found
            replay = Replay(instance, numbered, cycle, self._offered, network.deadline)
            outcome = replay.run(row)
            if isinstance(outcome, Execution):
                return network.refutation(instance, self.scope, row, outcome)
            self.complete = False
            self.doubtful = self.doubtful or outcome is Failure.DOUBTFUL
            blamed = _blamed(instance, replay, cycle) - pinned
            if not blamed or instance.layout.zones is not None:
                break
            pinned |= blamed
        self.doubtful = True
        return None

    def _first_cycle(
        self, instance: Instance, numbered: Mapping[int, Retirement], limit: int
    ) -> tuple[Row, Cycle] | None:
        rows = self._rows(instance)
        for _ in instance.stages(limit, _EVALUATED, self._network.deadline):
            for row in rows:
                if (cycle := self._network.cycle(instance, row, numbered)) is not None:
                    return row, cycle
        return None

    def omission(self) -> Omission:
        """Return what the verdict says of a doubtful cycle."""
        network, model, sort = self._network, self._network.model, self._target.sort
        values = "integers" if sort == INT else f"values of {sort}"
        reason = (
            f"with {self.scope.describe(model)}, ever new {values} may postpone the goal for ever, "
            "but no such execution could be confirmed; serve old values first, or prove the claim"
        )
        requests = (a.trigger for a in model.actions if isinstance(a.trigger, Requested))
        if _has_budget(self.scope) or all(one.request in self._claim.fair for one in requests):
            return Omission(reason)
        return Omission(reason, size_option(model, Scope(()), {**network.sizes, REQUESTS: 3}))


def _blamed(instance: Instance, replay: Replay, cycle: Cycle) -> set[Symbol]:
    """Return the symbols whose leftovers may have made a cycle fail."""
    dropped = set[Symbol]()
    searched = set[Symbol]()
    for edge in (*cycle.stem, *cycle.loop):
        if (retirement := replay.retirement(edge)) is not None:
            dropped |= retirement.leftovers(instance.space.states[edge[0]])
            searched.update(_searched(instance.asked, retirement.family))
    return dropped & searched or dropped


def _searched(asked: Labelled, family: Family) -> Iterator[Symbol]:
    """Yield the symbols that steps or the claim read at values which they were not given."""

    def read(term: Term, variables: frozenset[Var], own: Term | None) -> Iterator[Symbol]:
        if isinstance(term, Quantified | Sum | Join):
            variables |= {v for v in term.variables if v.sort == family.sort}
        elif isinstance(term, Apply) and term != own and free_variables(term) & variables:
            yield term.symbol
        for child in children(term):
            yield from read(child, variables, own)

    for symbol in asked.kept:
        if symbol.result != BOOL and is_inside(asked.model, family, symbol.result):
            yield symbol
    for action in asked.model.actions:
        picks = (c for c in action.choices if c.kind == "pick")
        picked = frozenset(v for c in picks for v in c.variables if v.sort == family.sort)
        for formula in (action.guard, *(content.formula for content in action.contents)):
            yield from read(formula, picked, None)
        for update in (update for update in action.updates if update.symbol in asked.kept):
            of_claim = update.symbol in (asked.before, asked.after)
            formals = [] if of_claim else [v for v in update.formals if v.sort == family.sort]
            own = Apply(update.symbol, update.formals)
            yield from read(update.value, frozenset(formals), own)
