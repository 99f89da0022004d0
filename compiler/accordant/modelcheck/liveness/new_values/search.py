"""Searches instances with renewals, after the plain ones have passed.

A cycle that the evaluator confirms refutes the claim. If leftovers make it spurious, the symbols
that have them are pinned, and the instance is searched again. Where a cycle stays doubtful, the
verdict is unknown. So it is if values can pile up without being retired, unless the graph has no
cycle even when they are. Otherwise the verdict names a bound: on the values that are in use at a
time if the graph was complete, and else on all values.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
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
from accordant.modelcheck.liveness.fair_cycles import fair_part
from accordant.modelcheck.liveness.fairness import Labelled
from accordant.modelcheck.liveness.labelled import Instance
from accordant.modelcheck.liveness.new_values.families import (
    Family,
    Renaming,
    families,
    has_attributes,
    is_inside,
)
from accordant.modelcheck.liveness.new_values.renewals import (
    Retirement,
    distant_rows,
    retirements,
    size_for,
    spare_values,
)
from accordant.modelcheck.liveness.new_values.replay import Cycle, Execution, Failure, Replay
from accordant.modelcheck.liveness.reductions import Omission, Reduction, leaves_out_executions
from accordant.modelcheck.liveness.state_graph import NODE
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

    @leaves_out_executions("see `left_out.budgets`")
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
        plain = (family for family in others if not has_attributes(network.model, family))
        self._families = [target, *plain]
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
            size = size_for(model, self._claim, family, scope)
            scope = scope.resized(name, max(size, dict(scope.sizes).get(name, 0)))
        return scope

    def run(self) -> Reachable | Unknown | None:
        """Return the verdict of a confirmed cycle, if there is one."""
        network = self._network
        working_on(f"new values with {self.scope.describe(network.model)}")
        starts = network.initial_states(self.scope) or ()
        left = max(1, network.states // _SHARE)
        self.complete = bool(starts)
        tested = False
        for start in starts:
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
        return {
            family: spare_values(model, self._claim, self.scope, instance, family)
            for family in self._families
        }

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
        first = next((one for one in numbered.values() if one.family == self._target), None)
        if first is None:
            self.complete = False
            return None
        pinned = set[Symbol]()
        refinements = 0
        while found := self._first_cycle(instance, numbered, pinned, limit):
            row, cycle = found
            replay = Replay(instance, numbered, cycle, self._offered, network.deadline)
            outcome = replay.run(network.model, row)
            if isinstance(outcome, Execution):
                return network.refutation(instance, self.scope, row, outcome)
            self.doubtful = self.doubtful or outcome is Failure.DOUBTFUL
            blamed = _blamed(instance, replay, cycle) - pinned
            if not blamed or refinements == _REFINEMENTS or instance.layout.zones is not None:
                self.doubtful = True
                return None
            pinned |= blamed
            refinements += 1
        self.complete = self.complete and instance.space.complete
        if pinned and self._lingers(instance, first, pinned, owed=False):
            self.doubtful = True
        timers = [timer.armed for timer in instance.asked.model.timers]
        if not self.doubtful and self._lingers(instance, first, timers, owed=True):
            found = self._first_cycle(instance, numbered, pinned, limit, waits=False)
            self.doubtful = found is not None
            self.complete = self.complete and instance.space.complete
        return None

    def _lingers(
        self, instance: Instance, retirement: Retirement, kept: Collection[Symbol], owed: bool
    ) -> bool:
        """Whether a value can stay in the `kept` symbols for ever, or be `owed` steps for ever.

        Such values pile up, and the graph lacks the executions in which they do.
        """
        space, network = instance.space, self._network
        network.deadline.check(NODE * len(space.marks))
        loose = replace(network.restricted(instance, retirement.edge()), needed=0)
        strict = replace(network.restricted(instance, retirement.edge(kept)), needed=0)
        events = loose.blocking if owed else 0
        if strict == loose and not events:
            return False

        def is_blocked(state: int) -> bool:
            if space.marks[state].can & events:
                return True
            bits = space.states[state]
            return strict.applied(bits, 0) is None and loose.applied(bits, 0) is not None

        blocked = filter(is_blocked, range(len(space.marks)))
        return fair_part(space.graph, blocked, space.graph.can) is not None

    def _first_cycle(
        self,
        instance: Instance,
        numbered: Mapping[int, Retirement],
        pinned: Collection[Symbol],
        limit: int,
        waits: bool = True,
    ) -> tuple[Row, Cycle] | None:
        """Build the graph and search it. A renewal that `waits` drops no step that is owed."""
        edges = []
        for number, retirement in numbered.items():
            edge = self._network.restricted(instance, retirement.edge(pinned))
            edges.append(replace(edge, action=number, blocking=edge.blocking if waits else 0))
        frozen = 0
        if self._target.sort == INT:
            frozen = distant_rows(instance, self._target, len(self._spare(instance)[self._target]))
        instance.renew(Renewals(edges, frozen))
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
