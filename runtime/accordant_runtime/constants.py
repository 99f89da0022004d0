"""The constants of all nodes: what a spec assumes of them, and random ones that meet it."""

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from random import Random
from typing import Any

from accordant_runtime.contract import Module, NodeId, shared_fields
from accordant_runtime.random_values import Draw, Pool, can_draw, drawer, every
from accordant_runtime.roster import ClusterError, by_role, nodes, parameters
from accordant_runtime.shared import (
    SHARED,
    SharedConstant,
    build_cluster,
    shared_constants,
    with_shared,
)
from accordant_runtime.types import NodeShape, SetShape, Types, by_argument, spec_name

_TRIES = 5_000
"""How often a constant is drawn anew to meet what is assumed."""

_WHIM = 0.05
"""The share of new values that are kept though more is broken with them."""

_ROUND_ROBIN = 0.3
"""The share of the functions to a role that are left at their default."""

Constants = Mapping[NodeId, Mapping[str, object]]


def broken_assumptions(
    module: Module, cluster: Any, constants: Constants
) -> Sequence[tuple[str, tuple[NodeId, ...]]]:
    """Return what the spec assumes of constants and is not so, with the nodes that break it.

    `constants` has those of every node, by the arguments of its class.
    """
    find = getattr(module, "broken_assumptions", None)
    if find is None:  # the spec assumes nothing of them
        return ()
    members = {
        node: module.ROLES[role](node, cluster, (), **constants.get(node, {}))
        for node, role in nodes(module, cluster).items()
    }
    found: Sequence[tuple[str, tuple[NodeId, ...]]] = find(members)
    return found


def require_assumptions(module: Module, cluster: Any, constants: Constants) -> None:
    """Refuse constants that break what the spec assumes of them. Raises `ClusterError`."""
    broken = broken_assumptions(module, cluster, constants)
    if broken:
        name, members = broken[0]
        who = " and ".join(dict.fromkeys(members)) or "these nodes"
        raise ClusterError(
            f"the constants break an assumption of the spec: `{name}` does not hold of {who}"
        )


def draw_constants(
    module: Module, cluster: Any, given: Constants, random: Random
) -> dict[NodeId, dict[str, object]]:
    """Return the constants of all nodes that have any: those given, and random ones.

    What is drawn meets what the spec assumes. Raises `ClusterError` if no such values were found.
    """
    return draw_cluster(module, cluster, given, random, ())[1]


def complete_cluster(module: Module, fields: Mapping[str, Any], shared: Mapping[str, Any]) -> Any:
    """Return a `Cluster` as `build_cluster` does, with defaults for missing shared constants."""
    missing = {name: c for name, c in shared_constants(module).items() if name not in shared}
    if not missing:
        return build_cluster(module, fields, shared)
    ids = {role: fields[module.CLUSTER_FIELDS[role]] for role in module.ROLES}
    random = Random(0)
    defaults: dict[str, Any] = {}
    for name, constant in missing.items():
        match constant.arguments, constant.result:
            case (), SetShape(element=NodeShape() as member) if not constant.has_default:
                defaults[name] = frozenset(every(member, ids) or ())
            case _ if not constant.optional and all(ids.values()):
                defaults[name] = _shared_drawer(constant, ids, Pool())(random)
    cluster = build_cluster(module, fields, {**defaults, **shared})
    if not hasattr(module, "broken_assumptions"):
        return cluster
    try:
        draw_constants(module, cluster, {}, random)
    except ClusterError:
        with suppress(ClusterError):  # reported by whoever runs the cluster, and knows its nodes
            return draw_cluster(module, cluster, {}, random, missing)[0]
    return cluster


def _shared_drawer(
    constant: SharedConstant, ids: Mapping[str, Sequence[NodeId]], pool: Pool
) -> Draw:
    value = drawer(constant.result, ids, pool)
    if not constant.arguments:
        return value
    keys, longest = every(constant.key, ids), 2 * sum(map(len, ids.values()))

    def function(random: Random) -> object:
        if constant.optional and random.random() < _ROUND_ROBIN:
            return ()
        if keys is not None:
            return {key: value(random) for key in keys}
        return tuple(value(random) for _ in range(random.randint(1, longest)))

    return function


def draw_cluster(
    module: Module, cluster: Any, given: Constants, random: Random, free: Collection[str]
) -> tuple[Any, dict[NodeId, dict[str, object]]]:
    """Return the cluster with random values of the shared constants in `free`, and node constants.

    They are drawn together, as by `draw_constants`, because an assumption may mention both.
    """
    types, ids = Types(module), by_role(module, cluster)
    assumes = hasattr(module, "broken_assumptions")
    draws: dict[tuple[NodeId, str], Draw] = {}
    constants: dict[NodeId, dict[str, object]] = {}
    # Enough values that all nodes may have another one, if something is assumed.
    size = max(3, 2 * sum(map(len, ids.values()))) if assumes else 3
    for node, role in nodes(module, cluster).items():
        class_ = module.ROLES[role]
        shapes = types.constants(class_)
        known = by_argument(class_, given.get(node, {}))
        drawn: dict[str, object] = {}
        for name, shape in shapes.items():
            if name not in known and not can_draw(shape, ids):
                raise ClusterError(
                    f"the constant `{spec_name(class_, name)}` of {role} cannot be drawn: "
                    "its keys have no end, and its values no default; "
                    "`option` makes `none` the default"
                )
            pool = Pool(size, landmarks=parameters(module, cluster).values())
            draw = drawer(shape, ids, pool)
            drawn[name] = draw(random)
            if name not in known:
                draws[node, name] = draw
        if drawn:
            constants[node] = drawn | known
    for name, constant in shared_constants(module).items():
        if name in free:
            pool = Pool(size, landmarks=parameters(module, cluster).values())
            draws[SHARED, name] = draw = _shared_drawer(constant, ids, pool)
            constants.setdefault(SHARED, {})[name] = draw(random)
    if assumes:
        _mend(module, cluster, constants, draws, random)
    return with_shared(module, cluster, constants.pop(SHARED, {})), constants


def _mend(
    module: Module,
    cluster: Any,
    constants: dict[NodeId, dict[str, object]],
    draws: Mapping[tuple[NodeId, str], Draw],
    random: Random,
) -> None:
    """Draw constants of nodes that break something anew until nothing is broken."""

    def check() -> Sequence[tuple[str, tuple[NodeId, ...]]]:
        drawn = with_shared(module, cluster, constants.get(SHARED, {}))
        return broken_assumptions(module, drawn, constants)

    broken = check()
    for _ in range(_TRIES):
        if not broken:
            return
        _, members = broken[int(random.random() * len(broken))]
        places = [place for place in draws if members and place[0] in (*members, SHARED)]
        places = places or list(draws)
        if not places:
            break
        node, name = places[int(random.random() * len(places))]
        before = constants[node][name]
        constants[node][name] = draws[node, name](random)
        after = check()
        if len(after) <= len(broken) or random.random() < _WHIM:
            broken = after
        else:
            constants[node][name] = before
    if not draws:
        require_assumptions(module, cluster, constants)
    names = ", ".join(dict.fromkeys(f"`{name}`" for name, _ in broken))
    if any((SHARED, name) not in draws for name in shared_fields(module)):
        raise ClusterError(
            "no values of the other constants were found with which the given shared constants "
            f"meet what the spec assumes ({names})"
        )
    raise ClusterError(
        f"no constants were found that meet what the spec assumes ({names}); "
        "give them, on the command line with --constants FILE"
    )
