"""The earlier versions that a module can take over from, read from its table `UPGRADES`.

Nothing here needs the old module.

`UPGRADES` has an entry under the `SPEC_SHA256` of the version that the module was built `--from`,
and one for each older version whose data it opens directly:

- `legacy`: The old version's `LEGACY_SHA256`.
- `proved`, `reason`: `"rolling"`, `"stop"` or `None`, and why no more was proved.
- `reversible`: Whether rolling back was proved.
- `earlier`: The hashes of still older versions that the same proof covers.
- `services`: Only if a service changes: the names of those that have `changed`, a `digest` of the
  migration, and the real `proved`, `reason` and `reversible`.
- `old`: A function that returns the old version's classes and tables by name. Its roles have
  constructors but no handlers.
- `migration`: A similar function for the spec's `on upgrade` and `on rollback`, if there are any.
  Its roles have the variables of both versions.
- `upgrade`, `rollback`: For each role, how its state is converted. `rollback` has no services, and
  is missing if the state cannot be converted back.

An entry with `services` says in its own `proved` that nothing is proved. So a runtime that does not
know that key refuses the upgrade.

A role's conversion lists the variables that are `kept`. If it has statements, it names the
`request` of the migration that runs them, and the variables that it `reads` and `writes`. If the
role pauses and has `every` tasks, it lists the timers that it `arms`, with their delays.

Values convert by the names of fields, enum members and cases. A missing field gets its default from
`DEFAULTS`, or else its type's. `accordant_runtime.versions.upgrades(module)` returns the entries as
objects that do this for a driver:

- `old`: The old version as a module.
- `up(value)`, `down(value)`: A message, request, output or timer in the new or the old version.
  `None` if that version cannot represent it.
- `migrate(role, node, cluster, constants, rows)`: All of a node's stored writes in the new version,
  from those of the old one. Raises `MigrationError`.
- `revert(…)`: The same for a rollback. `cluster` and `constants` are the new version's in both.
"""

import sys
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from types import ModuleType
from typing import Any, Literal, cast

from accordant_common.errors import AccordantError

from accordant_runtime.contract import (
    CLASSES,
    Message,
    Module,
    NodeId,
    Write,
    optional_table,
)
from accordant_runtime.conversion import Conversion, Unrepresentable
from accordant_runtime.shared import shared_constants
from accordant_runtime.types import (
    ListShape,
    MapShape,
    SetShape,
    Shape,
    Types,
    by_argument,
    by_spec_name,
    spec_name,
)


class MigrationError(AccordantError):
    """Stored state, a cluster or constants have no counterpart in the other version."""


@dataclass(frozen=True)
class Upgrade:
    """The upgrade from one earlier version to the module `new`.

    `proved` is what the proof covers: a `rolling` upgrade, one after a full `stop`, or nothing;
    `reason` says why it is no more. `rollback` is whether nodes may also go back. `earlier` has the
    hashes of still older versions that the same proof covers in the data's history.
    """

    new: Module
    sha256: str
    legacy_sha256: str
    proved: Literal["rolling", "stop"] | None
    reason: str
    rollback: bool
    earlier: tuple[str, ...]
    _entry: Mapping[str, Any]

    @property
    def changed_services(self) -> tuple[str, ...]:
        """The services with changed operations, grown types or a migration."""
        return tuple(self._entry.get("services", {}).get("changed", ()))

    @property
    def digest(self) -> str:
        """What tells the migration of the `changed_services` from another of the same versions."""
        return str(self._entry.get("services", {}).get("digest", ""))

    def kept(self, role: str) -> tuple[str, ...]:
        """Return the variables of a role or service that keep their values until statements run."""
        return tuple(self._entry["upgrade"].get(role, {}).get("kept", ()))

    def has_statements(self, role: str) -> bool:
        """Whether a role or service has an `on upgrade`."""
        return "request" in self._entry["upgrade"].get(role, {})

    @cached_property
    def old(self) -> Module:
        """The old version without its handlers: types, tables and the constructors of roles."""
        return self._define("old")

    @cached_property
    def up(self) -> Conversion:
        """Converts an old message, request, output or timer; None if it is to be discarded."""
        return Conversion(self.old, self.new)

    @cached_property
    def down(self) -> Conversion:
        """Converts a new message, request, output or timer; None if it is to be discarded."""
        return Conversion(self.new, self.old)

    def old_cluster(self, cluster: Any) -> Any:
        """Return the old version's `Cluster` for one of the new version."""
        return convert_cluster(self.new, self.old, self.down, cluster)

    def old_constants(self, role: str, constants: Mapping[str, object]) -> dict[str, object]:
        """Return the old version's constants of a node, as arguments of its class."""
        return convert_constants(self.new.ROLES[role], self.old.ROLES[role], self.down, constants)

    def migrate(
        self,
        role: str,
        node: NodeId,
        cluster: Any,
        constants: Mapping[str, object],
        rows: Iterable[Write],
        old: tuple[Any, Mapping[str, object]] | None = None,
    ) -> list[Write]:
        """Return all rows of a node's store in the new version, from all those of the old one.

        `cluster` and `constants` are the new version's; `old` has the old version's, where these
        do not follow from them. Raises `MigrationError`.
        """
        return self._move("upgrade", role, node, cluster, constants, rows, old)

    def revert(
        self,
        role: str,
        node: NodeId,
        cluster: Any,
        constants: Mapping[str, object],
        rows: Iterable[Write],
        old: tuple[Any, Mapping[str, object]] | None = None,
    ) -> list[Write]:
        """Return all rows in the old version, from those of the new one; see `migrate`."""
        return self._move("rollback", role, node, cluster, constants, rows, old)

    def armed(self, role: str, *, forward: bool) -> dict[Message, tuple[int, int]]:
        """Return the timers that a pausing role starts in its next version, with their bounds."""
        module, plan = (self.new, "upgrade") if forward else (self.old, "rollback")
        arms = self._entry[plan][role].get("arms", {})
        return {module.TIMERS[role, name](): bounds for name, bounds in arms.items()}

    def running(self, old: Module) -> Upgrade:
        """Return the same upgrade for the values of the complete old module."""
        copy = replace(self)
        vars(copy)["old"] = old
        return copy

    @cached_property
    def _migration(self) -> Module:
        return self._define("migration")

    def _run(
        self, plan: Mapping[str, Any], source: Any, target: Any, *nodes: tuple[Module, Any]
    ) -> dict[str, Any]:
        """Run the spec's own statements on `source`; return the variables of `target` they assign.

        `nodes` are the same two, each with its module, the old one first.
        """
        migration, fields, constants = self._migration, dict[str, Any](), dict[str, object]()
        class_, into, out = migration.ROLES[source.ROLE], {}, {}
        for module, code in nodes:
            into[code], out[code] = Conversion(module, migration), Conversion(migration, module)
            fields |= cluster_fields(module, migration, into[code], code.cluster)
            own = {name: getattr(code, name) for name in Types(module).constants(type(code))}
            constants |= convert_constants(type(code), class_, into[code], own)
        node = class_(source.id, migration.Cluster(**fields), (), **constants)
        kept = [(name, plan["writes"].get(name, name)) for name in plan["kept"]]
        for name, other in (*kept, *plan["reads"].items()):
            value = _read(into[source], source, name, node, other)
            shape = _shape(into[source].target, node, other)
            setattr(node, node.VARIABLES[other], _mutable(shape, value))
        if node.request(migration.REQUESTS[plan["request"]]()) is None:
            raise ValueError("its conditions do not hold")
        return {n: _read(out[target], node, o, target, n) for n, o in plan["writes"].items()}

    def _define(self, key: str) -> Module:
        """Return a module of the names that a function of the table defines."""
        name = f"{self.new.__name__}_{key}_{self.sha256[:16]}"
        module = sys.modules[name] = ModuleType(name)
        vars(module).update({class_: getattr(self.new, class_) for class_ in CLASSES})
        for attribute, value in self._entry[key]().items():
            if isinstance(value, type) and "<locals>" in value.__qualname__:
                value.__module__, value.__qualname__ = name, value.__name__
            setattr(module, attribute, value)
        return cast(Module, module)

    def _move(
        self,
        direction: str,
        role: str,
        node: NodeId,
        cluster: Any,
        constants: Mapping[str, object],
        rows: Iterable[Write],
        old: tuple[Any, Mapping[str, object]] | None = None,
    ) -> list[Write]:
        plan = self._entry.get(direction, {}).get(role)
        if plan is None:
            raise MigrationError(f"the module has no {direction} for the role {role}")
        forward = direction == "upgrade"
        class_ = self.new.ROLES[role]
        given = by_argument(class_, constants)
        try:
            new = class_(node, cluster, () if forward else rows, **given)
            members, own = old or (self.old_cluster(cluster), self.old_constants(role, constants))
            was = self.old.ROLES[role]
            before = was(node, members, rows if forward else (), **by_argument(was, own))
            source, target = (before, new) if forward else (new, before)
            module, conversion = (self.new, self.up) if forward else (self.old, self.down)
            values = {name: _read(conversion, source, name, target, name) for name in plan["kept"]}
            if "request" in plan:
                values |= self._run(plan, source, target, (self.old, before), (self.new, new))
            shapes = conversion.target.variables(type(target))
            return [
                module.Write(name, keys, value)
                for name, whole in values.items()
                for keys, value in _rows(target, name, shapes[target.VARIABLES[name]], whole, ())
            ]
        except (AssertionError, IndexError, TypeError, ValueError, ZeroDivisionError) as error:
            reason = str(error) or "an assertion fails"
            raise MigrationError(f"the {direction} of {node} fails: {reason}") from error


def rows_of(module: Module, code: Any) -> list[Write]:
    """Return the rows that give a new service of a module the state of some `code`."""
    role = module.ROLES[code.ROLE]
    fresh = role(code.id, code.cluster, ())
    shapes = Types(module).variables(role)
    return [
        module.Write(name, keys, value)
        for name, attribute in role.VARIABLES.items()
        for keys, value in _rows(fresh, name, shapes[attribute], getattr(code, attribute), ())
    ]


def upgrades(module: Module) -> Mapping[str, Upgrade]:
    """Return the versions that a module can take over from, by their `SPEC_SHA256`."""
    table = optional_table(module, "UPGRADES")
    if not table:
        return {}
    if module not in _KNOWN:
        _KNOWN[module] = {
            sha256: Upgrade(
                module,
                sha256,
                entry["legacy"],
                verdict["proved"],
                verdict["reason"],
                verdict["reversible"],
                tuple(entry["earlier"]),
                entry,
            )
            for sha256, entry in table.items()
            for verdict in (entry.get("services", entry),)
        }
    return _KNOWN[module]


_KNOWN: dict[Module, Mapping[str, Upgrade]] = {}
"""The classes of an old version are made once, so that its values compare equal."""


def other_versions(module: Module) -> Mapping[str, Upgrade]:
    """Return `upgrades` without one from the same hash, whose data and peers need no conversion."""
    return {sha: found for sha, found in upgrades(module).items() if sha != module.SPEC_SHA256}


def upgrade_from(module: Module, sha256: str) -> Upgrade | None:
    """Return the upgrade from another version with this hash or legacy hash, if there is one."""
    known = upgrades(module)
    if sha256 in (module.SPEC_SHA256, module.LEGACY_SHA256):
        return None
    if sha256 in known:
        return known[sha256]
    return next((found for found in known.values() if found.legacy_sha256 == sha256), None)


def convert_cluster(
    source: Module,
    target: Module,
    conversion: Conversion,
    cluster: Any,
    names: Mapping[str, str] | None = None,
) -> Any:
    """Return the `Cluster` of `target` with the same nodes, parameters and shared constants.

    `names` has the source's names for the target's parameters and constants, where they differ.
    """
    try:
        return target.Cluster(**cluster_fields(source, target, conversion, cluster, names))
    except (TypeError, ValueError) as error:
        raise MigrationError(f"the cluster does not fit the other version: {error}") from None


def cluster_fields(
    source: Module,
    target: Module,
    conversion: Conversion,
    cluster: Any,
    names: Mapping[str, str] | None = None,
) -> dict[str, Any]:
    """Return those arguments of the target's `Cluster` that the source's has values for."""
    names = names or {}
    fields = {
        field: getattr(cluster, source_field)
        for name, field in target.CLUSTER_FIELDS.items()
        if (source_field := source.CLUSTER_FIELDS.get(names.get(name, name))) is not None
    }
    known = shared_constants(source)
    for name, constant in shared_constants(target).items():
        if (own := known.get(names.get(name, name))) is not None:
            value = getattr(cluster, own.field)
            fields[constant.field] = conversion.of(own.shape(value), constant.shape(value))(value)
    return fields


def convert_constants(
    source: Any,
    target: Any,
    conversion: Conversion,
    constants: Mapping[str, object],
    names: Mapping[str, str] | None = None,
) -> dict[str, object]:
    """Return the constants of the role class `source` as the arguments of the class `target`."""
    given, found = by_spec_name(source, constants), {}
    shapes = conversion.source.constants(source)
    for argument, shape in conversion.target.constants(target).items():
        name = spec_name(target, argument)
        if (own := (names or {}).get(name, name)) in given:
            try:
                found[argument] = conversion.of(shapes[source.VARIABLES[own]], shape)(given[own])
            except Unrepresentable as error:
                message = f"the constant `{name}` does not fit the other version: {error}"
                raise MigrationError(message) from None
    return found


def _shape(types: Types, code: Any, name: str) -> Shape:
    """Return the shape of a node's variable or constant."""
    return (types.variables(type(code)) | types.constants(type(code)))[code.VARIABLES[name]]


def _read(conversion: Conversion, source: Any, name: str, target: Any, other: str) -> Any:
    """Return the variable `name` of one node as a value of the variable `other` of another."""
    shapes = _shape(conversion.source, source, name), _shape(conversion.target, target, other)
    return conversion.of(*shapes)(getattr(source, source.VARIABLES[name]))


def _mutable(shape: Shape, value: Any) -> Any:
    """Return a value in the form in which a variable holds it."""
    if isinstance(shape, MapShape):
        return {key: _mutable(shape.value, entry) for key, entry in value.items()}
    return set(value) if isinstance(shape, SetShape) else value


def _rows(
    fresh: Any, name: str, shape: Shape, value: Any, keys: tuple[object, ...]
) -> Iterator[tuple[tuple[object, ...], object]]:
    """Yield the keys and values of the rows that give the variable of a `fresh` node a value."""
    match shape:
        case MapShape():
            for key, entry in value.items():
                yield from _rows(fresh, name, shape.value, entry, (*keys, key))
        case SetShape():
            initial = fresh._sets.initial[name]
            yield from (((*keys, element), element in value) for element in initial ^ value)
        case ListShape():
            initial = fresh._lists.initial[name]
            for position in range(max(len(initial), len(value))):
                if (row := value[position : position + 1]) != initial[position : position + 1]:
                    yield (*keys, position), row
        case _:
            if keys or value != getattr(fresh, fresh.VARIABLES[name]):
                yield keys, value
