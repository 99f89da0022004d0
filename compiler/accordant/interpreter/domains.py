"""The values of a type in an instance, and which sets are quorums."""

from collections.abc import Callable, Collection, Iterator, Sequence
from itertools import combinations, product
from math import inf, prod
from typing import Final

from accordant.interpreter import unknowns
from accordant.interpreter.scope import Scope
from accordant.interpreter.spec import Spec
from accordant.interpreter.state import SHARED, Frame, Group, Holder, Instance, State
from accordant.interpreter.values import INT, NUMBERS, Map, Type, Undecided, Value, default
from accordant.syntax import tree

_MOST: Final = 4096
"""A type with more values is not listed."""


def meets(spec: Spec, state: State, quorum: str, size: int, total: int) -> bool:
    """Whether `size` of `total` nodes or values meet a quorum's threshold."""
    if quorum not in spec.compiled:
        scope = Scope(spec, names={"size": INT, "total": INT})
        spec.compiled[quorum] = scope.value(spec.declared[quorum].threshold).run
    return bool(spec.compiled[quorum](Frame(state, SHARED, {"size": size, "total": total})))


def quorums(spec: Spec, state: State, quorum: str, base: Collection[Value]) -> list[Value]:
    """Return the subsets of `base` that meet a quorum's threshold."""
    state.instance.meter.spend(2 ** len(base) // 2)
    sizes = [k for k in range(len(base) + 1) if meets(spec, state, quorum, k, len(base))]
    return [frozenset(subset) for k in sizes for subset in combinations(base, k)]


def finite(spec: Spec, state: State, type_: Type) -> list[Value] | None:
    """Return all values of a type, or None if there are infinitely many or too many."""
    cache, key = state.instance.finite, (spec, type_)
    if key not in cache:
        cache[key] = _finite(spec, state, type_)
        state.instance.meter.spend(len(cache[key] or ()) // 4)
    return cache[key]


def holders(spec: Spec, state: State, role: tree.RoleDeclaration) -> list[Holder]:
    """Return those who have the variables of a role: its nodes, or the groups of a service."""
    nodes = state.instance.elements[role.name.text]
    if role.group is None:
        return list(nodes)
    names = finite(spec, state, spec.type(role.group))
    if names is None:
        raise Undecided(f"{role.name.text} has too many groups")
    return [Group(nodes[0], name) for name in names]


def _finite(spec: Spec, state: State, type_: Type) -> list[Value] | None:
    if not type_.parts and type_.kind != "tuple":
        elements = (
            (False, True) if type_.kind == "bool" else state.instance.elements.get(type_.name)
        )
        return None if elements is None else list(elements)
    if type_.kind == "list" or _count(state.instance, type_) > _MOST:
        return None
    parts = [finite(spec, state, part) or [] for part in type_.parts]
    if type_.kind == "set" and type_.name:
        return quorums(spec, state, type_.name, parts[0])
    if type_.kind == "set":
        return [frozenset(s) for k in range(len(parts[0]) + 1) for s in combinations(parts[0], k)]
    if type_.kind == "map":
        tables = product(parts[1], repeat=len(parts[0]))
        return [Map(zip(parts[0], t, strict=True), default(type_.parts[1])) for t in tables]
    return _assembled(type_, parts)


def _count(instance: Instance, type_: Type) -> float:
    """Return an upper bound on the number of values."""
    parts = [_count(instance, part) for part in type_.parts]
    match type_.kind:
        case "bool":
            return 2
        case "tuple":
            return prod(parts)
        case "union":
            return sum(parts)
        case "set" | "map":
            base = 2 if type_.kind == "set" else parts[1]
            return inf if max(parts) > _MOST or parts[0] > 64 else float(base) ** parts[0]
    return len(instance.elements[type_.name]) if type_.name in instance.elements else inf


def _assembled(type_: Type, parts: Sequence[Sequence[Value]]) -> list[Value]:
    if type_.kind == "tuple":
        return list(product(*parts))
    return [(number, *fields) for number, case in enumerate(parts) for fields in case]


def partition(spec: Spec, state: State, type_: Type, owner: object) -> list[Value]:
    """Return values with unknown parts that together stand for each value of a type once."""
    if (listed := finite(spec, state, type_)) is not None:
        return listed
    if type_.kind in NUMBERS:
        return unknowns.interval(owner, -inf if type_.kind == "int" else 0, inf)
    if type_.kind in ("tuple", "union"):
        parts = [partition(spec, state, part, owner) for part in type_.parts]
        state.instance.meter.spend(prod(map(len, parts)) if type_.kind == "tuple" else 1)
        return _assembled(type_, parts)
    if type_.name:
        raise Undecided(f"there are too many sets for the quorum {type_.name}")
    return [unknowns.Collection(owner, list(_examples(spec, state, type_)))]


def _examples(spec: Spec, state: State, type_: Type) -> Iterator[Value]:
    if (listed := finite(spec, state, type_)) is not None:
        yield from listed[:3]
    elif type_.kind in NUMBERS:
        yield from (0, 1)
    elif type_.kind in ("tuple", "union"):
        yield from _assembled(type_, [list(_examples(spec, state, p))[:2] for p in type_.parts])[:3]
    elif type_.kind == "map":
        yield default(type_)
    else:
        make: Callable[[list[Value]], Value] = frozenset if type_.kind == "set" else tuple
        elements = list(_examples(spec, state, type_.parts[0]))
        yield from map(make, [[], *([element] for element in elements), elements])
