"""Searches instances with renewals, after the plain ones have passed.

A cycle that the evaluator confirms refutes the claim. If leftovers make it spurious, the symbols
that have them are pinned, and the instance is searched again. Where a cycle stays doubtful, the
verdict is unknown. Values that pile up in pinned symbols are thinned out, and those that are owed
steps for ever are retired all the same. The verdict is also unknown if that gives a cycle which is
not confirmed, or if they still pile up. Otherwise it names a bound: on the values that are in use
at a time if the graph was complete, and else on all values.

If new values make an integer or a list leave its range, the graph is not complete. A bound on all
values would then stop the calls that bring them. So if those are calls of public operations, which
never have to stop, the verdict is unknown.

Each family first gets an instance in which it alone has room for new values. A cycle may need more:
each new job may come with a new key, or from a second tenant, or variables may hold on to some old
ones. So a *roomy* instance follows, with spare values of all families at once. An instance that is
too large is searched once more without faults, since starvation seldom needs any.

Needed by `POOL` in tests/modelcheck/test_new_values.py.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Final, Protocol

from accordant.deadline import Deadline, working_on
from accordant.finite import needed_sorts
from accordant.finite.domains import Row, Structure, Value, sorts_inside
from accordant.model.sorts import OpaqueSort
from accordant.model.system import Crashed, Eventuality, Model, Requested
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
from accordant.modelcheck.liveness.fairness import (
    Bound,
    Labelled,
    Omission,
    Reduction,
    counted_requests,
    leaves_out_executions,
    left_out,
)
from accordant.modelcheck.liveness.graphs import NODE, Instance, fair_part
from accordant.modelcheck.liveness.new_values.families import (
    Family,
    Renaming,
    families,
    greatest_count,
    has_attributes,
    holders,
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
from accordant.modelcheck.sizes import REQUESTS, Scope, size_option
from accordant.native import Renewal, Renewals, TooLarge
from accordant.verdict import Cause, Explored, Reachable, Skipped, Unknown

_SHARE: Final = 5
"""The limit on states is divided by this for an instance with renewals."""

_EVALUATED: Final = 20
"""Without a C compiler, it is divided by this as well."""

_ALWAYS: Final = 2
"""How many of the smallest numbers of nodes and values of parameters are searched in any case."""

_GROWTH: Final = 25
"""By this factor an instance is expected to grow with a further node or further values."""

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

    def scope(self, scope: Scope, needed: bool) -> Explored | Skipped | Reachable | Unknown:
        """Check an instance without renewals."""

    def initial_states(self, scope: Scope) -> Sequence[Structure] | None:
        """Return the initial states of an instance; None if they cannot all be listed."""

    def is_fixed(self, name: str) -> bool:
        """Whether a size must not grow."""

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

    `searched`: the names of the types that the reductions speak of.
    """

    verdict: Reachable | Unknown | None = None
    reductions: list[Reduction] = field(default_factory=list)
    searched: set[str] = field(default_factory=set)


def search(
    network: Network, claim: Eventuality, deciding: Sequence[Scope], lacking: Collection[str]
) -> Findings:
    """Search for cycles with new values of the inputs, and of the types that instances lack.

    `deciding` are the instances that decide the claim. Raises `OutOfTime`.
    """
    model = network.model
    clusters = list[_Cluster]()
    for scopes in _by_nodes_and_parameters(model, deciding):
        cluster = _Cluster(network, claim, scopes, lacking)
        is_searched = len(clusters) < _ALWAYS or clusters[-1].can_grow
        if is_searched and (verdict := cluster.run()) is not None:
            return Findings(verdict)
        clusters.append(cluster)
    findings = Findings()
    passes = [one for cluster in clusters for one in cluster.passes]
    if doubtful := [one for one in passes if one.doubtful]:
        findings.reductions.append(doubtful[0].omission())
    findings.reductions += (one.overflow() for one in passes if one.is_cut and one.is_public)
    for sort in dict.fromkeys(family.sort for cluster in clusters for family in cluster.targets):
        if sort != INT:  # `left_out.ranges` has the bound on integers
            findings.searched.add(sort.name)
            findings.reductions.append(_bound(sort, clusters))
    if REQUESTS in network.sizes:
        _check_counted(network, clusters[0], findings)
    return findings


def _check_counted(network: Network, cluster: _Cluster, findings: Findings) -> None:
    """Check an instance in which each request of the user's budget can have a value of its own."""
    model = network.model
    every = families(model, network.asked_in(cluster.smallest), counted=())
    sorts = dict.fromkeys(one.sort for one in every if one.given and one.sort != INT)
    for sort in (sort for sort in sorts if sort.name not in findings.searched):
        size = cluster.greatest_size(sort)
        wanted = network.sizes[REQUESTS] + (1 if sort in model.orders else 0)
        if wanted > size and not network.is_fixed(sort.name):
            found = network.scope(cluster.smallest.resized(sort.name, wanted), needed=False)
            if isinstance(found, Reachable | Unknown):
                findings.verdict = found
                return
            if isinstance(found, Explored):
                size = wanted
        findings.searched.add(sort.name)
        findings.reductions.append(left_out.values_bound(sort.name, size))


def _by_nodes_and_parameters(model: Model, scopes: Sequence[Scope]) -> list[list[Scope]]:
    """Return the groups of scopes that differ only in their values, all with the smallest first."""
    groups = dict[object, list[Scope]]()
    for scope in sorted(scopes, key=lambda scope: scope.total):
        nodes = tuple(scope.size(role.name) for role, _ in model.role_sorts())
        groups.setdefault((nodes, scope.parameters), []).append(scope)
    return list(groups.values())


def _bound(sort: Sort, clusters: Sequence[_Cluster]) -> Bound:
    """Return the bound on the values of a type that is true of all the clusters."""
    at_a_time = list[int]()
    in_all = list[int]()
    for cluster in clusters:
        if any(family.sort == sort for family in cluster.targets):
            if cluster.covered is None:
                in_all.append(cluster.greatest_size(sort))
            else:
                at_a_time.append(cluster.covered.size(sort.name))
    if not at_a_time:
        return left_out.values_bound(sort.name, min(in_all))
    bound = left_out.values_bound(sort.name, min(at_a_time), at_a_time=True)
    if in_all:
        return replace(bound, words=f"{bound.words} ({min(in_all)} in all in some instances)")
    return bound


class _Cluster:
    """The passes for one number of nodes and one choice of parameters.

    `targets`: the families that need new values. `covered`: the scope of a complete pass in which
    all of them, apart from integers, had some.
    """

    def __init__(
        self,
        network: Network,
        claim: Eventuality,
        scopes: Sequence[Scope],
        lacking: Collection[str],
    ) -> None:
        self._network = network
        self._claim = claim
        self._scopes = scopes
        self.smallest = scopes[0]
        model = network.model
        counted = list[str]()
        if REQUESTS in network.sizes:
            counted = counted_requests(model, claim)
        else:  # a budget that the user has not asked for must not hide starvation
            sizes = tuple(pair for pair in self.smallest.sizes if pair[0] != REQUESTS)
            self.smallest = replace(self.smallest, sizes=sizes)
        self._own = families(model, network.asked_in(self.smallest), counted)
        self.targets = [one for one in self._own if one.given or one.sort.name in lacking]
        self.passes = list[_Pass]()
        self.covered: Scope | None = None

    def greatest_size(self, sort: Sort) -> int:
        """Return the most values of a sort in an instance that decides the claim."""
        return max(scope.size(sort.name) for scope in self._scopes)

    @property
    def can_grow(self) -> bool:
        """Whether the first passes were so small that larger ones are likely to fit."""
        return bool(self.passes) and all(one.can_grow for one in self.passes if not one.roomy)

    def run(self) -> Reachable | Unknown | None:
        """Return the verdict of a confirmed cycle, if there is one."""
        declared = {family for family in self.targets if family.sort != INT}
        for one in self._plan():
            if any(one.repeats(other) for other in self.passes):
                continue
            self.passes.append(one)
            if (verdict := one.run()) is not None:
                return verdict
            if one.complete and set(one.targets) == declared:
                self.covered = one.scope
        return None

    def _plan(self) -> Iterator[_Pass]:
        """Yield a pass for each target, and then the roomy ones if they are likely to fit."""
        network, claim = self._network, self._claim
        for target in self.targets:
            yield _Pass(network, claim, self.smallest, self._own, [target], roomy=False)
        scope = self.smallest
        for declaration in network.model.sorts_of(OpaqueSort):
            name = declaration.sort.name
            if name in dict(scope.sizes):
                scope = scope.resized(name, max(one.size(name) for one in self._scopes))
        declared = [family for family in self.targets if family.sort != INT]
        integers = [family for family in self.targets if family.sort == INT]
        rising = [family for family in integers if not family.falling]
        falling = list({family.slots: family for family in integers}.values())
        for targets in (declared, declared + rising, declared + falling):
            if targets and self.can_grow and not any(one.doubtful for one in self.passes):
                yield _Pass(network, claim, scope, self._own, targets, roomy=True)


class _Pass:
    """One instance, with room for new values of the families that are its `targets`.

    The other families get renewals too where they happen to have spare values. `complete`: whether
    all executions that fit were searched, and the claim could have failed in them. `can_grow`:
    whether a larger instance is likely to fit. `is_cut`: whether a step has left a range.
    """

    def __init__(
        self,
        network: Network,
        claim: Eventuality,
        scope: Scope,
        own: Sequence[Family],
        targets: Sequence[Family],
        roomy: bool,
    ) -> None:
        self._network = network
        self._claim = claim
        self.targets = targets
        self.roomy = roomy
        others = (family for family in own if family not in targets and family.sort != INT)
        plain = (family for family in others if not has_attributes(network.model, family))
        self._families = [*targets, *plain]
        self._offered = network.offered([one.sort for one in self._families if one.given])
        self.scope = self._widened(scope, roomy)
        self.complete = False
        self.doubtful = False
        self.can_grow = False
        self.is_cut = False
        self._skipped = frozenset[int]()

    def repeats(self, other: _Pass) -> bool:
        """Whether another pass searches the same instance for the same targets."""
        return self.scope == other.scope and self.targets == other.targets

    def _widened(self, scope: Scope, roomy: bool) -> Scope:
        """Return the scope with spare values of the targets, and of the types that steps raise."""
        network, model = self._network, self._network.model
        asked = network.asked_in(scope)
        for family in self._families:
            name = family.sort.name
            wanted = family in self.targets or not family.given
            if not wanted or network.is_fixed(name) or network.adds_values(family.sort):
                continue
            held = max(holders(asked, family), greatest_count(asked, family)) if roomy else 0
            size = size_for(model, self._claim, family, scope, held)
            if family.sort != INT:  # a wider range of integers was only for the sums of a budget
                size = max(size, dict(scope.sizes).get(name, 0))
            scope = scope.resized(name, size)
        return scope

    def run(self) -> Reachable | Unknown | None:
        """Return the verdict of a confirmed cycle, if there is one."""
        network = self._network
        working_on(f"new values with {self.scope.describe(network.model)}")
        starts = network.initial_states(self.scope) or ()
        limit = max(1, network.states // _SHARE)
        left = limit
        self.complete = bool(starts)
        tested = False
        for start in starts:
            try:
                instance = network.instance(self.scope, start, self._offered)
            except TooLarge:
                self.complete = False
                return None
            try:
                if found := self._search(instance, left):
                    return found
                is_too_large = not instance.space.complete
                self.is_cut = self.is_cut or bool(instance.cut_states())
            except TooLarge:
                is_too_large = True
            if is_too_large:
                self.complete = False
                return None if self.doubtful else self._search_without_faults(instance, limit)
            self.complete = self.complete and not self.is_cut
            tested = tested or self._is_tested(instance)
            left -= len(instance.space.marks)
            if left <= 0:
                self.complete = self.complete and start is starts[-1]
                break
        self.complete = self.complete and tested
        self.can_grow = (limit - left) * _GROWTH <= limit
        return None

    def _search_without_faults(self, instance: Instance, limit: int) -> Reachable | Unknown | None:
        """Search without crashes and lost calls."""
        model = self._network.model
        lost = {name for site in model.calls for name in (site.unknown, site.delayed, site.lands)}
        skipped = set[int]()
        for number, action in enumerate(instance.asked.model.actions[: instance.asked.actions]):
            match action.trigger:
                case Crashed():
                    skipped.add(number)
                case Requested(request=name) if name in lost:
                    skipped.add(number)
                case _:
                    pass
        self._skipped = frozenset(skipped)
        with suppress(TooLarge):
            return self._search(instance, limit) if skipped else None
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
        firsts = dict[Family, Retirement]()
        for retirement in numbered.values():
            firsts.setdefault(retirement.family, retirement)
        if not firsts.keys() >= set(self.targets):
            self.complete = False
        if firsts.keys().isdisjoint(self.targets):
            return None
        pinned = set[Symbol]()
        refinements = 0
        while found := self._first_cycle(instance, numbered, limit, pinned):
            row, cycle = found
            replay = Replay(instance, numbered, cycle, self._offered, network.deadline)
            outcome = replay.run(network.model, row)
            if isinstance(outcome, Execution):
                return network.refutation(instance, self.scope, row, outcome)
            # A loop without renewals needs only so many values, which the bound accounts for.
            if outcome is Failure.DOUBTFUL and any(map(replay.retirement, cycle.loop)):
                self.doubtful = True
            blamed = _blamed(instance, replay, cycle) - pinned
            if not blamed or refinements == _REFINEMENTS:
                self.doubtful = True
                return None
            pinned |= blamed
            refinements += 1
        self.complete = self.complete and instance.space.complete
        if self.doubtful or self._skipped:
            return None
        samples = firsts.values()
        thinned = set[Symbol]()
        if pinned and any(self._lingers(instance, one, pinned, owed=False) for one in samples):
            piling = {
                symbol
                for symbol in pinned
                if any(self._lingers(instance, one, [symbol], owed=False) for one in samples)
            }
            # These symbols may have been blamed wrongly, so they are released before being thinned.
            attempts = [(pinned, piling)]
            if piling and piling != pinned:
                attempts.insert(0, (pinned - piling, set()))
            for pinned, thinned in attempts:
                found = self._first_cycle(instance, numbered, limit, pinned, thinned)
                if found is None:
                    break
                row, cycle = found
                replay = Replay(instance, numbered, cycle, self._offered, network.deadline)
                if isinstance(outcome := replay.run(network.model, row), Execution):
                    return network.refutation(instance, self.scope, row, outcome)
            self.complete = self.complete and instance.space.complete
            if found or any(self._runs_out(instance, numbered, f, pinned, thinned) for f in firsts):
                self.doubtful = True
                return None
        timers = [timer.armed for timer in instance.asked.model.timers]
        if any(
            self._lingers(instance, one, timers, owed=True) or self._is_owed_again(instance, one)
            for one in samples
        ):
            found = self._first_cycle(instance, numbered, limit, pinned, thinned, waits=False)
            self.doubtful = found is not None
            self.complete = self.complete and instance.space.complete
        return None

    def _runs_out(
        self,
        instance: Instance,
        numbered: Mapping[int, Retirement],
        family: Family,
        pinned: Collection[Symbol],
        thinned: Collection[Symbol],
    ) -> bool:
        """Whether the pinned symbols can use up a family for good before the goal is reached."""
        space, network = instance.space, self._network
        network.deadline.check(NODE * len(space.marks))

        def anywhere(edge: Renewal) -> Renewal:
            """Return an edge that needs no event, and also applies to a value that is unused."""
            return replace(network.restricted(instance, edge), needed=0, sent=1)

        own = [one for one in numbered.values() if one.family == family]
        loose = [anywhere(one.edge()) for one in own]
        strict = [anywhere(edge) for one in own for edge in one.edges(pinned, thinned)]

        def is_blocked(state: int) -> bool:
            bits = space.states[state]
            if any(edge.applied(bits, 0) is not None for edge in strict):
                return False
            return any(edge.applied(bits, 0) is not None for edge in loose)

        blocked = set(filter(is_blocked, range(len(space.marks))))
        before = defaultdict[int, list[int]](list)
        for state in blocked:
            for target, _ in space.graph.steps(state):
                before[target].append(state)
        leaving = [state for state in before if state not in blocked]
        while leaving:
            for state in before.pop(leaving.pop(), ()):
                if state in blocked:
                    blocked.remove(state)
                    leaving.append(state)
        if self._claim.always:
            return bool(blocked)
        rows = sum(1 << instance.row_number(row) for row in self._rows(instance))
        return any(~space.marks[state].after & rows for state in blocked)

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

    def _is_owed_again(self, instance: Instance, retirement: Retirement) -> bool:
        """Whether a step that is owed to a value on a stable network is at once owed again.

        The graph of such a network ends at the goal, so it may have no cycle that shows this.
        """
        if not self._claim.stable:
            return False
        space = instance.space
        self._network.deadline.check(NODE * len(space.marks))
        edge = self._network.restricted(instance, retirement.edge())
        owed = {
            state: mark.can & edge.blocking
            for state, mark in enumerate(space.marks)
            if mark.can & edge.blocking and mark.can & edge.needed == edge.needed
        }
        return any(
            space.graph.kinds[kind].took & owed.get(target, 0)
            for state in owed
            for target, kind in space.graph.steps(state)
        )

    def _first_cycle(
        self,
        instance: Instance,
        numbered: Mapping[int, Retirement],
        limit: int,
        pinned: Collection[Symbol],
        thinned: Collection[Symbol] = (),
        waits: bool = True,
    ) -> tuple[Row, Cycle] | None:
        """Build the graph and search it. A renewal that `waits` drops no step that is owed."""
        edges = []
        for number, retirement in numbered.items():
            for way in retirement.edges(pinned, thinned):
                edge = self._network.restricted(instance, way)
                edges.append(replace(edge, action=number, blocking=edge.blocking if waits else 0))
        frozen = 0
        for family, spare in self._spare(instance).items():
            if family.sort == INT:
                frozen |= distant_rows(instance, family, len(spare))
        instance.renew(Renewals(edges, frozen, self._skipped))
        rows = self._rows(instance)
        for _ in instance.stages(limit, _EVALUATED, self._network.deadline):
            for row in rows:
                if (cycle := self._network.cycle(instance, row, numbered)) is not None:
                    return row, cycle
        return None

    @property
    def is_public(self) -> bool:
        """Whether calls of public operations name or use up values of a target, but integers."""
        model = self._network.model
        sorts = {family.sort for family in self.targets} - {INT}
        return any(
            sorts & sorts_inside(model, *needed_sorts(model, a), *(v.sort for v in a.parameters))
            for a in model.actions
            if model.is_public_call(a)
        )

    def overflow(self) -> Omission:
        """Return what the verdict says if public operations lead out of a range."""
        return Omission(
            f"with {self.scope.describe(self._network.model)}, endless calls of public operations "
            "make an integer or a list grow beyond its range; prove the claim",
            cause=Cause.FEW_VALUES,
        )

    def omission(self) -> Omission:
        """Return what the verdict says of a doubtful cycle."""
        network, model = self._network, self._network.model
        sorts = dict.fromkeys(family.sort for family in self.targets)
        values = " and ".join("integers" if sort == INT else f"values of {sort}" for sort in sorts)
        reason = (
            f"with {self.scope.describe(model)}, ever new {values} may postpone the goal for ever, "
            "but no such execution could be confirmed; serve old values first, or prove the claim"
        )
        if REQUESTS in network.sizes or not counted_requests(model, self._claim):
            return Omission(reason, cause=Cause.UNCONFIRMED)
        return Omission(
            reason,
            size_option(model, Scope(()), {**network.sizes, REQUESTS: 3}),
            cause=Cause.UNCONFIRMED,
        )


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
