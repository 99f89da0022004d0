"""Gives an instance the bounds with which it can decide a claim: budgets, ranges and links."""

from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, field
from itertools import pairwise

from accordant.finite.domains import burst, constants, inputs
from accordant.model.sorts import ListSort, OpaqueSort, OrderedSort, RoleSort
from accordant.model.system import Model
from accordant.model.term import INT, Sort
from accordant.modelcheck.instances import (
    LIVENESS_CAPACITY,
)
from accordant.modelcheck.liveness.fairness import (
    FULL_LINK,
    Budget,
)
from accordant.modelcheck.liveness.survey.instance_check import Found, InstanceCheck, is_cut
from accordant.modelcheck.sizes import (
    REQUESTS,
    Scope,
    drawn_sorts,
)
from accordant.verdict import (
    Explored,
    Reachable,
    Skipped,
    Unknown,
)

_LINK_GROWTH = 25
"""By this factor an instance is expected to grow with longer links."""

WIDER = 8
"""The radius of the integers in a second attempt, after a step has left their range."""

LONGER = 4
"""The greatest length of lists in such an attempt."""

_JOINED, _JOINED_INPUTS = 500, 16
"""The greatest radius in a last attempt, without and with inputs, which take every integer."""


@dataclass
class FittedCheck(InstanceCheck):
    """Checks an instance again with other bounds, where its own leave the claim undecided.

    `sizes`: those that are fixed, and values of parameters. `explored`: the complete instances.
    """

    sizes: Mapping[str, int]
    _: KW_ONLY
    explored: dict[Scope, Explored] = field(default_factory=dict)
    _joins: bool = True
    _budgeted: bool = False  # whether an instance has needed a budget, and fitted with one
    _too_large: set[Scope] = field(default_factory=set)  # those that needed it for their size
    _first: tuple[Scope, Found] | None = None  # with a budget, while it is tried without

    @property
    def deciding(self) -> list[Scope]:
        """The instances that decide the property."""
        return [s for s in self.explored if s in self.tested and s not in self.open]

    def nodes(self, scope: Scope) -> object:
        """Return what instances share that differ only in their bounds on executions."""
        return tuple(scope.size(sort.name) for sort in counted_sorts(self.model)), scope.parameters

    def fitted(self, planned: Scope, needed: bool, may_bound: bool) -> tuple[Scope, Found]:
        """Check an instance, or one with other bounds in its place.

        A budget comes first where the instance is unlikely to fit without one. A required instance
        is then still tried without it, since that says more. Unless it `may_bound`, it gets none.
        """
        is_large = any(includes(planned, other) for other in self._too_large)
        if may_bound and is_large and not needed:
            small = self._with_budget(planned, needed)
            if small is not None and (
                small[0] in self.tested or not isinstance(small[1], Explored)
            ):
                return small
        scope, found = self._with_retries(planned, needed, may_bound and not self._budgeted)
        bounded: tuple[Scope, Found] | None = None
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
                if not is_cut(found):
                    self._too_large.add(planned)
            return bounded or (scope, found)
        return scope, found

    def _with_retries(self, scope: Scope, needed: bool, wider: bool) -> tuple[Scope, Found]:
        """Check an instance, and a larger one in its place if its ranges are in the way."""
        model, found = self.model, self.scope(scope, needed)
        if isinstance(found, Explored) and not found.states:
            distinct = _with_distinct_constants(model, scope)
            scope, found = self._retried(scope, found, distinct, needed, replaces=True)
        for larger in _with_wider_ranges(model, scope) if wider else ():
            if is_cut(found):
                scope, found = self._retried(scope, found, larger)
        if wider and self._joins and is_cut(found) and (joined := _without_gaps(model, scope)):
            scope, found = self._retried(scope, found, joined)
            self._joins = not is_cut(found)  # such attempts are costly, and later ones larger
        return scope, found

    def _retried(
        self,
        scope: Scope,
        found: Found,
        larger: Scope,
        needed: bool = False,
        replaces: bool = False,
    ) -> tuple[Scope, Found]:
        """Return a larger instance with its result. A skipped one counts if it `replaces`."""
        sizes = tuple((name, self.sizes.get(name, size)) for name, size in larger.sizes)
        if (larger := Scope(sizes, larger.parameters)) == scope:
            return scope, found
        again = self.explored.get(larger) or self.scope(larger, needed)
        return (larger, again) if replaces or not isinstance(again, Skipped) else (scope, found)

    def _needs_budget(self, scope: Scope, found: Found, needed: bool) -> bool:
        """Whether an instance would leave the property unknown, or is like one that would have."""
        if isinstance(found, Explored):
            decided = self.nodes(scope) in map(self.nodes, self.deciding)
            return FULL_LINK in found.lacks and scope in self.open and not decided
        too_large = isinstance(found, Skipped) and found.states > 0
        return too_large if needed else is_cut(found) and self._budgeted

    def _with_budget(
        self, planned: Scope, needed: bool, closed: bool = False
    ) -> tuple[Scope, Found] | None:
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
            if isinstance(found, Skipped) and not needed and not is_cut(found):
                return planned, found
        return None

    def _grown(self, scope: Scope, needed: bool) -> tuple[Scope, Found]:
        """Check an instance with a budget, and with links and ranges that grow until it fits."""
        model = self.model
        ladders = {n: sizes for n, sizes in _ladders(model, scope).items() if n not in self.sizes}
        for name, sizes in ladders.items():
            scope = scope.resized(name, sizes[0])
        while True:
            found = self.explored.get(scope) or self.scope(scope, needed, until_cut=True)
            full = isinstance(found, Explored) and FULL_LINK in found.lacks and scope in self.open
            tight = (n for n in ladders if (full if Sort(n) == model.positions else is_cut(found)))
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


def counted_sorts(model: Model) -> list[Sort]:
    """Return the roles, and the types whose number of values is no bound on executions."""
    sorts = (d.sort for d in model.sorts if isinstance(d, RoleSort | OpaqueSort))
    drawn = drawn_sorts(model)
    return [sort for sort in sorts if sort not in drawn]


def _ladders(model: Model, scope: Scope) -> dict[str, list[int]]:
    """Return the sizes to try in turn for lists, integers and links under a budget."""
    own = dict(scope.sizes)
    count = own.get(REQUESTS, 0)
    found = {d.sort.name: {min(count, LONGER), LONGER} for d in model.sorts_of(ListSort)}
    if INT.name in own:
        most = max(map(abs, scope.offered(model))) if any(map(inputs, model.actions)) else 1
        found[INT.name] = {min(count * most, _JOINED) or WIDER, WIDER, 4 * WIDER}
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
        longer = longer.resized(declaration.sort.name, LONGER)
    wider = (longer, scope.resized(INT.name, WIDER), longer.resized(INT.name, WIDER))
    return [other for other in dict.fromkeys(wider) if other != scope]


def _without_gaps(model: Model, scope: Scope) -> Scope | None:
    """Return the scope with one interval of integers, so that a counter can reach each constant."""
    if INT.name not in dict(scope.sizes):
        return None
    centres = scope.resized(INT.name, 0).integers(model)
    radius = max(((high - low) // 2 for low, high in pairwise(centres)), default=0)
    most = _JOINED_INPUTS if any(inputs(action) for action in model.actions) else _JOINED
    return scope.resized(INT.name, radius) if WIDER < radius <= most else None


def _with_longer_links(model: Model, scope: Scope) -> Scope:
    assert model.positions is not None
    return scope.resized(model.positions.name, max(2 * LIVENESS_CAPACITY, burst(model)))


def includes(scope: Scope, other: Scope) -> bool:
    """Whether a scope is larger than another in some sort, and smaller in no sort or parameter."""
    own = dict((*scope.sizes, *scope.parameters))
    pairs = (*other.sizes, *other.parameters)
    return scope.total > other.total and all(own.get(name, size) >= size for name, size in pairs)
