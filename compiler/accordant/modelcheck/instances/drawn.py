"""Draws the instances of the search for a bug: mostly small ones, and some with many values.

Steps interact more often among few nodes and keys, but a limit of 20 hides its bug until there are
21 identifiers. No size is read off the spec's constants, so their spelling does not matter.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from math import prod
from random import Random
from typing import Final, NamedTuple

from accordant.finite.domains import burst
from accordant.model.sorts import OpaqueSort, RoleSort
from accordant.model.system import Model
from accordant.model.term import BOOL
from accordant.modelcheck.instances.enumeration import can_list, enlarged
from accordant.modelcheck.instances.needs import Needs
from accordant.modelcheck.sizes import (
    Scope,
    Sizes,
    drawn_sorts,
    integer_parameters,
    voters_of,
    with_parameters,
)

type _Plan = tuple[int, int, int]
"""The nodes of a role that votes, those of any other role, and the values of an opaque type."""

type _Named = tuple[tuple[str, int], ...]

_PLANS: Final = (3, 2, 2), (2, 2, 2), (3, 3, 2), (4, 2, 2), (3, 3, 3), (1, 2, 2)
_WITH_TASKS: Final = (3, 1, 2), (3, 2, 1), (3, 1, 1), (3, 3, 1), (2, 2, 2), (3, 1, 3), (3, 3, 3)
"""The small instances, the likeliest first. One node can run many tasks, so it needs no peer."""

_LESS: Final = 0.72
"""The chance of a small instance in relation to that of the one before."""

_LARGE, _OF_NODES = 0.2, 0.15
"""The chance of a large instance, and the share of these that have many nodes of one role."""

_MANY: Final = 4, 4, 8, 16, 40, 40
"""The numbers of values in large instances."""

_FEW: Final = 0, 1, 1, 2, 2, 3
"""The usual values of a parameter that is used as an integer."""

_MOST_VOTERS, _MOST_NODES = 7, 16
"""All quorums are listed, and each broadcast is a step for every node."""

_MOST_ROWS: Final = 4_000
"""The most rows of all tables that have a value for every key, since steps copy them."""

_ALLOWED: Final = 8
"""How many values of the parameters of thresholds are told apart."""


class Drawn(NamedTuple):
    """An instance, and whether it has more than a few nodes or values."""

    scope: Scope
    is_large: bool


class Draws:
    """The instances of one model. All have at least some sizes, and exactly those `given`."""

    def __init__(self, model: Model, least: Sequence[Needs], given: Mapping[str, int]) -> None:
        self._model, self._given = model, given
        named = {name for needs in least for name in needs} - given.keys()
        self._least = {name: max(needs.get(name, 1) for needs in least) for name in named}
        self._plans: Sequence[_Plan] = _WITH_TASKS if model.tasks else _PLANS
        self._weights = [_LESS**rank for rank in range(len(self._plans))]
        self._voters = voters_of(model)
        self._integers = sorted(integer_parameters(model) - given.keys())
        self._allowed: dict[tuple[_Named, _Named], list[Scope]] = {}

        fixed = {*given, *(s.name for s in (*model.singles, model.call_sort, model.positions) if s)}
        # Steps take these in their order, so that further ones never keep steps from meeting.
        self._taken = {sort.name for sort in (*model.orders, *drawn_sorts(model))} - fixed
        opaque = [d.sort.name for d in model.sorts_of(OpaqueSort)]
        keys = tuple(name for name in opaque if name not in fixed | self._taken)
        self._roles = [d.sort.name for d in model.sorts_of(RoleSort) if d.sort.name not in fixed]
        # One type alone lets steps still meet on the other keys, such as the seats of one course.
        self._growing = [*((name,) for name in keys), keys]

    def small(self) -> Iterator[Scope]:
        """Yield the small instances."""
        for plan in self._plans:
            yield from self._with_parameters(self._sizes(plan), ())

    def with_fewer_nodes(self, scope: Scope) -> list[Scope]:
        """Return instances like one, with fewer voters or fewer other nodes; the smallest first."""
        found: dict[Scope, None] = {}
        for roles in (self._voters.intersection(self._roles), {*self._roles} - self._voters):
            for most in range(1, min(3, max(map(scope.size, roles), default=1))):
                fewer = tuple(
                    (n, min(size, most) if n in roles else size) for n, size in scope.sizes
                )
                sizes = enlarged(self._model, fewer, self._least)
                same = self._with_parameters(sizes, scope.parameters)
                found |= dict.fromkeys((same or self._with_parameters(sizes, ()))[:1])
        return [one for one in found if one.sizes != scope.sizes]

    def draw(self, rng: Random, may_be_large: bool = True) -> Drawn | None:
        """Return an instance, or None if the spec's assumptions exclude the one that was drawn."""
        if not may_be_large or rng.random() >= _LARGE:
            (plan,) = rng.choices(self._plans, self._weights)
            scope = self._draw_parameters(self._sizes(plan), _FEW, rng)
            return None if scope is None else Drawn(scope, is_large=False)
        small = self._sizes(rng.choice(self._plans[:2]))
        many, sizes, values = rng.choice(_MANY), dict(small), {*rng.choice(self._growing)}
        if self._roles and rng.random() < _OF_NODES:
            role, values = rng.choice(self._roles), set()
            most = min(many + 1, _MOST_VOTERS) if role in self._voters else min(many, _MOST_NODES)
            sizes = self._raised(sizes, {role}, most, {})
        scope = self._draw_parameters((*sizes.items(),), (1, 2, many // 2), rng)
        if scope is None:
            return None
        sizes = self._raised(sizes, values | self._taken, many, dict(scope.parameters))
        larger = self._with_parameters((*sizes.items(),), scope.parameters)
        return Drawn(larger[0], is_large=larger[0].sizes != small) if larger else None

    def _sizes(self, plan: _Plan) -> _Named:
        voting, others, values = plan
        model = self._model
        voters = {name: voting for name in self._roles if name in self._voters}
        sizes = Sizes(others, values, 6, 3, link=max(2, burst(model)), fresh=8, call=2)
        counted = {d.sort.name for d in model.sorts_of(OpaqueSort)} & self._voters
        named = sizes.by_name(model, {**voters, **dict.fromkeys(counted, voting), **self._given})
        return enlarged(model, (*named.items(),), self._least)

    def _raised(
        self, sizes: dict[str, int], names: set[str], many: int, parameters: Mapping[str, int]
    ) -> dict[str, int]:
        """Return sizes with `many` elements of some sorts, or as many as a search can afford."""
        quorums = [quorum for quorum in self._model.quorums if quorum.of.name in names]
        tables = [symbol for symbol in self._model.symbols if symbol.result != BOOL]
        for size in range(many, 1, -1):
            raised = sizes | {name: max(size, sizes[name]) for name in names & sizes.keys()}
            rows = (prod(raised.get(sort.name, 2) for sort in one.arguments) for one in tables)
            if sum(rows) <= _MOST_ROWS and all(can_list(q, raised, parameters) for q in quorums):
                return raised
        return sizes

    def _draw_parameters(self, sizes: _Named, values: Sequence[int], rng: Random) -> Scope | None:
        drawn = tuple((name, rng.choice(values)) for name in self._integers)
        allowed = self._with_parameters(sizes, drawn) or self._with_parameters(sizes, ())
        return rng.choice(allowed) if allowed else None

    def _with_parameters(self, sizes: _Named, parameters: _Named) -> list[Scope]:
        if (sizes, parameters) not in self._allowed:
            scopes = with_parameters(self._model, sizes, given={**self._given, **dict(parameters)})
            self._allowed[sizes, parameters] = [*islice(scopes, _ALLOWED)]
        return self._allowed[sizes, parameters]
