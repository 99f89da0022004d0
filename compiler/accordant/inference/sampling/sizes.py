"""The sizes of instances: small enough to be fast, large enough to refute false lemmas.

Lemmas are found in one small instance. It has three nodes if there are quorums, so that two can
intersect in one node. Samples also come from larger instances, which refute lemmas that hold only
for lack of a third value or a fourth node, and from a smaller one, where a quorum may be all nodes.
Parameters are chosen for many faults and many minimal quorums.
"""

from collections.abc import Callable, Collection, Iterator, Mapping
from functools import partial
from itertools import product
from math import prod

from accordant.finite.domains import constants
from accordant.inference.language import keys
from accordant.model.sorts import DeclaredSort, OpaqueSort, OrderedSort, RoleSort
from accordant.model.system import Model, QuorumLayout, quantities
from accordant.model.term import Sort
from accordant.modelcheck.sizes import (
    Scope,
    Sizes,
    is_single,
    most_faulty,
    quorum_sets,
    sized_sorts,
    with_parameters,
)

_LARGEST = 5
"""The most nodes of a role."""

_LONGEST = 6
"""The values of an ordered sort in a sample. A step may need this many distinct ones."""

_FAR = 9
"""The values of a counter in the sample that is dedicated to it."""

_GROUNDED, _SAMPLED = 5_000, 130_000
"""The most rows of a state in an instance that is grounded, and in one that is sampled."""

_LEAN = ((2, 4, 1), (3, 3, 1), (2, 4, 2))
"""Nodes, values of the other ordered sorts, and opaque values in lean instances."""

_CAPACITY, _LONGEST_LINK = 2, 4
"""The positions on a link in the first instance (two show an order), and in the largest."""

ON_LINKS = 9
"""Values of an ordered sort in a sample with links and two nodes of each role. There, and in any
sample with more, steps pick the least values that they can, since each delivery may need one."""

_RACES = ((0, 3), (1, 2), (2, 1))
"""Further nodes and ordered values in the samples of a spec with tasks. A race takes several tasks,
and they use up counters and `fresh` values."""

_QUORUMS = 3
"""The free quorums of each kind; one more for quorums of a set."""


def first(model: Model) -> Scope | None:
    """Return the instance to begin with; None if the spec allows no such numbers."""
    return _scope(model, lambda declaration: _size(model, declaration))


def with_free_quorums(model: Model, scope: Scope) -> Scope:
    """Return the instance as a proof sees it: with free quorums, and with gaps in counters."""
    quorums = ((quorum.sort.name, _QUORUMS + (quorum.base is not None)) for quorum in model.quorums)
    return Scope((*scope.sizes, *quorums), scope.parameters, free_quorums=True)


def affordable(model: Model, scope: Scope) -> Scope:
    """Return an instance with fewer opaque values, then with fewer nodes, if it is too large."""
    faulty = {byzantine.role.name for byzantine in model.byzantine}
    for (kind, least), (name, size) in product(((OpaqueSort, 1), (RoleSort, 2)), scope.sizes):
        large = _cells(model, dict(scope.sizes)) > 2 * _GROUNDED
        if large and isinstance(model.sort(name), kind) and name not in faulty:
            scope = scope.resized(name, min(size, least))
    return scope


def samples(model: Model, scope: Scope) -> list[Scope]:
    """Return the instances of which to take samples."""
    sizes = dict(scope.sizes)
    pairs = all(sizes[d.sort.name] <= 2 for d in model.sorts_of(RoleSort))
    long = pairs and model.positions is not None

    def more_nodes(declaration: DeclaredSort) -> int:
        return sizes[declaration.sort.name] + 1

    def more_values(declaration: DeclaredSort) -> int:
        size = sizes[declaration.sort.name]
        if declaration.sort == model.positions:
            return _LONGEST_LINK
        if isinstance(declaration, OrderedSort):
            return max(ON_LINKS if long else _LONGEST, size + 1)
        return size + (isinstance(declaration, RoleSort) and not (model.quorums or long))

    def fewer_nodes(declaration: DeclaredSort) -> int:
        return max(
            1, sizes[declaration.sort.name] + Sizes(role=-1, opaque=0, ordered=1).of(declaration)
        )

    def racing(nodes: int, values: int, declaration: DeclaredSort) -> int:
        size = sizes[declaration.sort.name]
        if isinstance(declaration, RoleSort):
            return size + nodes
        used_up = isinstance(declaration, OrderedSort) and declaration.sort != model.positions
        return size + (values if used_up else max(2, nodes + 1) * (declaration.sort in drawn))

    choices = (c for action in model.actions for c in action.choices if c.name in model.draws)
    drawn = {variable.sort for choice in choices for variable in choice.variables}
    own = Scope(scope.sizes[: len(sized_sorts(model))], scope.parameters)
    if model.tasks and not model.quorums:
        found = dict.fromkeys(_scope(model, partial(racing, *more)) for more in _RACES)
    else:
        others = (_scope(model, size) for size in (more_nodes, more_values, fewer_nodes))
        found = dict.fromkeys((own, *others))
    return [
        with_free_quorums(model, s) if scope.free_quorums else s for s in found if s is not None
    ]


def deep(model: Model, scope: Scope) -> list[Scope]:
    """Return instances for long executions: one long ordered sort, and one opaque value."""

    def size(long: DeclaredSort, declaration: DeclaredSort) -> int:
        if declaration.sort == model.positions:
            return _CAPACITY + 1
        if isinstance(declaration, OrderedSort):
            return _LONGEST if declaration == long else 4
        return (
            1 if isinstance(declaration, OpaqueSort) else max(3, scope.size(declaration.sort.name))
        )

    ordered = [d for d in model.sorts_of(OrderedSort) if d.sort != model.positions]
    found = (_scope(model, partial(size, long)) for long in ordered if len(ordered) > 1)
    return [
        with_free_quorums(model, one) for one in found if one is not None and scope.free_quorums
    ]


def long_runs(model: Model, scope: Scope) -> list[Scope]:
    """Return an instance per counter that is long enough for a node to be primary twice."""

    def size(long: DeclaredSort, declaration: DeclaredSort) -> int:
        known = scope.size(declaration.sort.name)
        return (
            _FAR
            if declaration == long
            else known + 2 * (isinstance(declaration, RoleSort) and known > 2 and not model.quorums)
        )

    found = (_scope(model, partial(size, d)) for d in model.sorts if d.sort in model.counters)
    return [
        with_free_quorums(model, one) for one in found if one is not None and scope.free_quorums
    ]


def many_values(model: Model, scope: Scope) -> list[Scope]:
    """Return instances with many ordered values: one with more nodes, and a longer one."""

    def size(nodes: int, declaration: DeclaredSort) -> int:
        if isinstance(declaration, OrderedSort):
            return 5 - nodes if declaration.sort in model.counters else ON_LINKS + 3 - 2 * nodes
        known = scope.size(declaration.sort.name)
        return known + nodes if isinstance(declaration, RoleSort) else max(1, known - nodes)

    return [_scope(model, partial(size, nodes)) or scope for nodes in (1, 0)]


def greater(model: Model, scope: Scope) -> Iterator[Scope]:
    """Yield instances with one more element of a sort, then with one more of each."""
    most = Sizes(role=_LARGEST, opaque=3, ordered=_LONGEST, set=3)
    room = [
        (name, size)
        for name, size in scope.sizes
        if 1 < size < most.of(model.sort(name)) and scope.free_quorums
        if Sort(name) != model.positions or size < _LONGEST_LINK
    ]
    every, found = scope, []
    for name, size in sorted(room, key=lambda pair: pair[1] - 2 * (Sort(pair[0]) in model.orders)):
        found.append(scope.resized(name, size + 1))
        if not isinstance(model.sort(name), OpaqueSort):
            every = every.resized(name, size + 1)
    for one in dict.fromkeys((*found, every)):
        if one != scope and _cells(model, dict(one.sizes)) <= _GROUNDED:
            yield one


def longer(model: Model, scope: Scope, effort: int = 1) -> Scope:
    """Return an instance with one more value of each ordered sort, as far as that is affordable."""
    for sort in model.orders:
        more = scope.resized(sort.name, scope.size(sort.name) + 1)
        if scope.size(sort.name) > 1 and _cells(model, dict(more.sizes)) <= effort * _GROUNDED:
            scope = more
    return scope


def large(model: Model, scope: Scope) -> Scope:
    """Return an instance with one more value, node and quorum, as far as that is affordable."""
    kinds = (model.sorts_of(OrderedSort), model.sorts_of(RoleSort), model.quorums)
    for name in (one.sort.name for kind in kinds for one in kind):
        more = scope.resized(name, scope.size(name) + 1)
        if scope.size(name) > 1 and _cells(model, dict(more.sizes)) <= 2 * _GROUNDED:
            scope = more
    return scope


def lean(model: Model, scope: Scope) -> Iterator[Scope]:
    """Yield instances with many values of one ordered sort, at the cost of all other sorts.

    There are none where all ordered sorts can be long at once.
    """
    declared = model.orders.keys() - {model.positions}
    ordered = [name for name, size in scope.sizes if Sort(name) in declared and size > 1]
    whole = {**dict(scope.sizes), **dict.fromkeys(ordered, _LONGEST)}
    if not scope.free_quorums or _cells(model, whole) <= _GROUNDED:
        return
    for (nodes, values, opaque), long in product(_LEAN, ordered):
        most = Sizes(role=nodes, opaque=opaque, ordered=0, quorum=nodes - 1)
        sizes = {name: min(size, most.of(model.sort(name)) or size) for name, size in scope.sizes}
        sizes |= {**dict.fromkeys(ordered, values), long: _LONGEST - 1}
        if _cells(model, sizes) <= _GROUNDED * opaque:
            yield Scope(tuple(sizes.items()), scope.parameters, free_quorums=True)


def _cells(model: Model, sizes: Mapping[str, int]) -> int:
    """Return about how many rows the symbols of a state have."""
    columns = (symbol.arguments for symbol in model.symbols if symbol.mutable)
    return sum(prod(sizes.get(sort.name, 2) for sort in sorts) for sorts in columns)


def around(model: Model, scope: Scope) -> Scope | None:
    """Return the instance to sample for a search in `scope`.

    It is larger, since on the way to a state values are used up that are in it no more.
    """

    def size(declaration: DeclaredSort) -> int:
        known = scope.size(declaration.sort.name)
        if declaration.sort in model.counters:
            return max(known, min(_FAR, 2 * known - 3))
        return known + Sizes(role=1, opaque=0, ordered=1).of(declaration)

    found = _scope(model, size)
    return None if found is None else with_free_quorums(model, found)


def _size(model: Model, declaration: DeclaredSort) -> int:
    if declaration.sort == model.positions:
        return _CAPACITY
    if isinstance(declaration, OrderedSort):
        return 3 if declaration.owner is None else 4 + bool(model.positions)
    if any(byzantine.role == declaration.sort for byzantine in model.byzantine):
        return 4  # mostly less than a third may be faulty
    # Links grow with the square of the nodes, so only quorums that can differ get a third one.
    quorums = (q for q in model.quorums if not (model.positions and _is_everyone(q)))
    if any(q.of == declaration.sort for q in quorums):
        return 3
    return (
        3
        if isinstance(declaration, RoleSort) and _nodes_per_step(model, declaration.sort) > 2
        else 2
    )


def _is_everyone(quorum: QuorumLayout) -> bool:
    """Whether the only quorum of three nodes is all of them."""
    named = {q.name for q in quantities(quorum.threshold) if q.kind != "size"}
    if quorum.met or quorum.base or named != {quorum.of.name}:
        return False
    return len(quorum_sets(quorum, Scope(((quorum.of.name, 3),), ()))) == 1


def _nodes_per_step(model: Model, sort: Sort) -> int:
    """Return the most nodes of a role among the parameters of one step."""
    chosen = (action.parameters - action.definitions.keys() for action in model.actions)
    return max(sum(v.sort == sort for v in parameters) for parameters in chosen)


def _scope(model: Model, size: Callable[[DeclaredSort], int]) -> Scope | None:
    alone = {sort.name for sort in keys(model)}
    sizes = {
        name: 1 if is_single(model, name) or name in alone else size(model.sort(name))
        for name in sized_sorts(model)
    }
    while _cells(model, sizes) > _SAMPLED:
        spare = [name for name, count in sizes.items() if count > _size(model, model.sort(name))]
        if not spare:
            break
        sizes[
            max(spare, key=lambda name: (isinstance(model.sort(name), OpaqueSort), sizes[name]))
        ] -= 1
    for constant in constants(model):
        name, rows = constant.result.name, [sizes.get(sort.name) for sort in constant.arguments]
        if (
            name in sizes
            and isinstance(model.sort(name), OpaqueSort | OrderedSort)
            and len(rows) == 1
        ):
            sizes[name] = max(sizes[name], rows[0] or 0)  # the spec may want a value for each node
    return next(iter(_rows(model, tuple(sizes.items()))), None)


def _rows(model: Model, sizes: tuple[tuple[str, int], ...]) -> list[Scope]:
    """Return the instances of these sizes, those with most faults and quorums first."""

    def variety(scope: Scope) -> tuple[int, int, int]:
        faulty = sum(most_faulty(byzantine, scope) for byzantine in model.byzantine)
        least = [_least(quorum_sets(quorum, scope)) for quorum in model.quorums]
        return faulty, prod(map(len, least)), sum(len(one) for few in least for one in few[:1])

    return sorted(with_parameters(model, sizes), key=variety, reverse=True)


def _least(quorums: Collection[tuple[int, ...]]) -> list[tuple[int, ...]]:
    """Return the quorums that have no smaller one in them, smaller ones first."""
    sets = [frozenset(one) for one in quorums]
    return [tuple(one) for one in sets if not any(other < one for other in sets)]
