"""The earlier versions that a module can take over from, read from its table `UPGRADES`.

docs/generated-code.md describes the table. Nothing here needs the old module.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from types import ModuleType
from typing import Any, Literal, cast

from accordant_common.errors import AccordantError

from accordant_runtime.contract import (
    CLASSES,
    Module,
    NodeId,
    Write,
    legacy_hash,
    optional_table,
    shared_fields,
)
from accordant_runtime.conversion import Conversion, Convert, Unrepresentable
from accordant_runtime.shared import shared_constants
from accordant_runtime.types import ListShape, MapShape, SetShape, Shape, by_argument, by_spec_name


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

        `cluster` and `constants` are the new version's; `old` has the old version's, if these do not
        follow from them. Raises `MigrationError`.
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
        plan = self._entry[direction].get(role)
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
            values = {
                name: variable_conversion(conversion, source, name, target, name)(
                    getattr(source, source.VARIABLES[name])
                )
                for name in plan["kept"]
            }
            shapes = conversion.target.variables(type(target))
            return [
                module.Write(name, keys, value)
                for name, whole in values.items()
                for keys, value in _rows(target, name, shapes[target.VARIABLES[name]], whole, ())
            ]
        except (AssertionError, IndexError, TypeError, ValueError) as error:
            reason = str(error) or "an assertion fails"
            raise MigrationError(f"the {direction} of {node} fails: {reason}") from error


def upgrades(module: Module) -> Mapping[str, Upgrade]:
    """Return the versions that a module can take over from, by their `SPEC_SHA256`."""
    if module not in _KNOWN:
        _KNOWN[module] = {
            sha256: Upgrade(
                module,
                sha256,
                entry["legacy"],
                entry["proved"],
                entry["reason"],
                entry["reversible"],
                tuple(entry["earlier"]),
                entry,
            )
            for sha256, entry in (optional_table(module, "UPGRADES") or {}).items()
        }
    return _KNOWN[module]


_KNOWN: dict[Module, Mapping[str, Upgrade]] = {}
"""The classes of an old version are made once, so that its values compare equal."""


def upgrade_from(module: Module, sha256: str) -> Upgrade | None:
    """Return the upgrade from the version with this hash or legacy hash, if there is one."""
    known = upgrades(module)
    if sha256 in known or sha256 in (module.SPEC_SHA256, legacy_hash(module)):
        return known.get(sha256)
    return next((found for found in known.values() if found.legacy_sha256 == sha256), None)


def convert_cluster(source: Module, target: Module, conversion: Conversion, cluster: Any) -> Any:
    """Return the `Cluster` of `target` with the same nodes, parameters and shared constants."""
    fields = {
        field: getattr(cluster, source.CLUSTER_FIELDS[name])
        for name, field in target.CLUSTER_FIELDS.items()
        if name in source.CLUSTER_FIELDS
    }
    try:
        known = shared_constants(source)
        for name, constant in shared_constants(target).items():
            if name in known:
                value = getattr(cluster, shared_fields(source)[name])
                convert = conversion.of(known[name].shape(value), constant.shape(value))
                fields[constant.field] = convert(value)
        return target.Cluster(**fields)
    except (TypeError, ValueError) as error:
        raise MigrationError(f"the cluster does not fit the other version: {error}") from None


def convert_constants(
    source: Any, target: Any, conversion: Conversion, constants: Mapping[str, object]
) -> dict[str, object]:
    """Return the constants of the role class `source` as the arguments of the class `target`."""
    found: dict[str, object] = {}
    for name, value in by_spec_name(source, constants).items():
        argument = target.VARIABLES.get(name)
        if argument in (shapes := conversion.target.constants(target)):
            shape = conversion.source.constants(source)[source.VARIABLES[name]]
            try:
                found[argument] = conversion.of(shape, shapes[argument])(value)
            except Unrepresentable as error:
                message = f"the constant `{name}` does not fit the other version: {error}"
                raise MigrationError(message) from None
    return found


def variable_conversion(
    conversion: Conversion, source: Any, name: str, target: Any, other: str
) -> Convert:
    """Return the conversion from the variable `name` of a node to the variable `other` of one."""
    return conversion.of(
        conversion.source.variables(type(source))[source.VARIABLES[name]],
        conversion.target.variables(type(target))[target.VARIABLES[other]],
    )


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
