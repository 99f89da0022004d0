"""Converting a node's data directory between versions of a spec, while the node is down.

The newer module does it in both directions. Everything that depends on the version is in the store,
which one transaction rewrites (`storage/migration.py`). The clock, the links' counts, the disk's
name and the application's files mean the same in every version, and stay as they are.
"""

import json
import time
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any, Final, NamedTuple

from accordant_runtime.contract import Module, NodeId, Role, Write, pausing
from accordant_runtime.host.calls.open_calls import OPEN_CALL
from accordant_runtime.host.config import ClusterConfig, ConfigError
from accordant_runtime.host.membership import zero_owner
from accordant_runtime.host.membership.directory import effective
from accordant_runtime.host.membership.identity import identity
from accordant_runtime.host.restarts import PAUSED, TIMERS, WHOLE, beginning
from accordant_runtime.host.upgrades.history import VERSIONS, earlier_config, history, left
from accordant_runtime.host.upgrades.outboxes import convert_outboxes
from accordant_runtime.outbox import DISCARDED
from accordant_runtime.storage.directory import StorageError
from accordant_runtime.storage.migration import RewritableStore
from accordant_runtime.storage.store import (
    DATABASE,
    NOTES,
    Identity,
    MissingData,
    OtherVersion,
    SqliteStore,
)
from accordant_runtime.versions import MigrationError, Upgrade, other_versions, upgrade_from

OVERRIDE: Final = "--unproved-upgrade"
TYPES_ONLY: Final = "types only"
"""What is recorded of an override's check if no invariant was evaluated."""


class UpgradeRefused(StorageError):
    """Data cannot be converted, and is unchanged; the message says why."""


class Preview(NamedTuple):
    """A stopped node as a module would start it, with its `Cluster` and its config."""

    code: Role
    cluster: Any
    config: ClusterConfig


def pending(module: Module, data: Path) -> Upgrade | None:
    """Return the upgrade that a stopped node's data needs; None if it is the module's own.

    Raises `StorageError` if there is no data, or the module does not know its version.
    """
    return _upgrade(module, data, _stored(module, data))


def migrate(
    module: Module,
    id: NodeId,
    config: ClusterConfig,
    data: Path,
    *,
    logger: Any,
    override: str | None = None,
    accepts_history: bool = False,
) -> bool:
    """Convert a stopped node's data to the version of `module`; return whether it needed that.

    An upgrade that is not proved needs `override`, which says how the state was checked, and is
    logged and recorded. So does one whose proof does not cover the data's history, unless the
    caller `accepts_history`. Raises `StorageError` and `ConfigError`; the data is then unchanged.
    """
    config = _effective(module, config, data, id)
    stored = _stored(module, data)
    upgrade = _upgrade(module, data, stored)
    if upgrade is None:
        return False
    with _Conversion(upgrade, id, config, data, stored, forward=True) as conversion:
        gap = _uncovered(upgrade, history(conversion.store.notes))
        if gap and override is None and not accepts_history:
            raise UpgradeRefused(f"{gap}. To deploy it anyway, start the node with {OVERRIDE}")
        unproved = upgrade.proved is None and conversion.store.incarnation > 0
        require_proof(upgrade, override=override is not None or not unproved)
        entry = {"proved": upgrade.proved, "cluster": stored["cluster"]}
        entry |= {"zero": stored.get("zero", "")} | ({"override": override} if unproved else {})
        details = conversion.commit(entry)
    if unproved:
        logger.warning("migrated without a proof", **details, why=upgrade.reason, checked=override)
    elif gap:
        logger.warning("migrated without a proof", **details, why=gap)
    else:
        logger.info("migrated", **details, proved=upgrade.proved)
    return True


def _uncovered(upgrade: Upgrade, past: list[dict[str, Any]]) -> str | None:
    """Say what the proof of an upgrade has left out of a node's earlier migrations."""
    if not upgrade.proved:
        return None
    older = {upgrade.sha256, *upgrade.earlier}
    if others := {entry["from"] for entry in past} - older - {upgrade.new.SPEC_SHA256}:
        return (
            f"the proof of this upgrade does not cover the data's earlier version "
            f"{min(others)[:12]}; build with `--from` for each version that has run, oldest first"
        )
    if reverted := {entry["from"] for entry in past if entry.get("rollback")} & older:
        version = min(reverted)[:12]
        return f"the proof of this upgrade does not cover the data's rollback from {version}"
    return None


def preview(module: Module, id: NodeId, config: ClusterConfig, data: Path) -> Preview:
    """Return a stopped node as `module` would start it, without changing its data."""
    config = _effective(module, config, data, id)
    stored = _stored(module, data)
    upgrade = _upgrade(module, data, stored)
    if upgrade is not None:
        with _Conversion(upgrade, id, config, data, stored, forward=True) as conversion:
            return conversion.convert()[0]
    with closing(SqliteStore(data, module, identity(module, config, id))) as store:
        return _Side(module, config, id, store.zero).code(store.load())


def roll_back(
    module: Module,
    id: NodeId,
    config: ClusterConfig,
    data: Path,
    *,
    logger: Any,
    to: str | None = None,
    override: bool = False,
) -> Upgrade:
    """Convert a stopped node's data from the version of `module` to an earlier one, if not yet.

    That is `to`, by default the one that the data was migrated from; return the upgrade from it.
    A rollback that is not proved needs `override`. Raises as `migrate` does.
    """
    config = _effective(module, config, data, id)
    stored = _stored(module, data)
    done = _upgrade(module, data, stored)
    if done is not None:
        if to not in (None, done.sha256):
            raise UpgradeRefused(f"{data} holds data of another version, {done.sha256[:12]}")
        return done
    if to is None:
        with closing(SqliteStore(data, module, identity(module, config, id))) as store:
            ways = [e["from"] for e in history(store.notes) if e["to"] == module.SPEC_SHA256]
        to = ["", *other_versions(module), *(way for way in ways if way in other_versions(module))][
            -1
        ]
    upgrade = other_versions(module).get(to)
    if upgrade is None:
        raise UpgradeRefused(
            "the module has no earlier version to go back to; only one built with `--from` has"
        )
    require_rollback(upgrade, override=override)
    with _Conversion(upgrade, id, config, data, stored, forward=False) as conversion:
        entry: dict[str, Any] = {"rollback": True}
        details = conversion.commit(entry if upgrade.rollback else entry | {"override": TYPES_ONLY})
    if upgrade.rollback:
        logger.info("rolled back", **details)
    else:
        logger.warning("rolled back without a proof", **details, checked=TYPES_ONLY)
    return upgrade


def require_proof(upgrade: Upgrade, *, override: bool) -> None:
    """Raise `UpgradeRefused` unless an upgrade is proved, or overridden."""
    if upgrade.proved is not None or override:
        return
    raise UpgradeRefused(
        f"the data is of the version {upgrade.sha256[:12]}, and the upgrade from it is not "
        f"proved: {upgrade.reason}. To deploy it anyway, make a backup, and upgrade all nodes in "
        f"one full stop with {OVERRIDE}"
    )


def require_rollback(upgrade: Upgrade, *, override: bool) -> None:
    """Raise `UpgradeRefused` unless rolling back is proved, or overridden."""
    if not upgrade.rollback and not override:
        raise UpgradeRefused(
            f"rolling back to the version {upgrade.sha256[:12]} is not proved safe; `accordant "
            "verify --from` says why. Restore a backup, or upgrade to a corrected version. To roll "
            f"back anyway, stop all nodes and use {OVERRIDE}"
        )


def _effective(module: Module, config: ClusterConfig, data: Path, id: NodeId) -> ClusterConfig:
    config = effective(module, config, data, id)
    if id not in config.nodes:
        raise ConfigError(f"no node is called `{id}`; there are: {', '.join(config.nodes)}")
    return config


def _stored(module: Module, data: Path) -> Mapping[str, str]:
    """Return the identity record of a directory."""
    if (data / DATABASE).exists():
        try:
            SqliteStore(data, module, Identity(module.PROTOCOL, "", "", "", "", must_exist=True))
        except OtherVersion as error:
            return error.stored
    raise MissingData(f"{data} holds no data")


def _version(stored: Mapping[str, str]) -> str:
    return stored.get("program_sha256", stored["spec_sha256"])


def _upgrade(module: Module, data: Path, stored: Mapping[str, str]) -> Upgrade | None:
    if _version(stored) in (module.SPEC_SHA256, module.LEGACY_SHA256):
        return None
    upgrade = upgrade_from(module, _version(stored))
    if upgrade is None:
        raise OtherVersion(data, module, stored)
    return upgrade


class _Side:
    """A node in one version."""

    def __init__(self, module: Module, config: ClusterConfig, id: NodeId, owners: str) -> None:
        self.module, self.id, self.role = module, id, config.nodes[id].role
        self.identity = replace(identity(module, config, id), zero=owners, earlier="")
        self.cluster = zero_owner.arrange(
            module, config.cluster(module), json.loads(owners or "{}")
        )
        self.config, self.constants = config, config.constants(module, id)

    def code(self, rows: list[Write]) -> Preview:
        code = self.module.ROLES[self.role](self.id, self.cluster, rows, **self.constants)
        return Preview(code, self.cluster, self.config)

    def check_restart(self, notes: Mapping[Any, Any]) -> None:
        """Raise `StorageError` if the node could not start again in this version."""
        arguments = self.module, self.cluster, self.id, self.role, self.constants, notes
        beginning(*arguments, new=False, forgetful=True)


class _Conversion:
    """The open store of one node, on its way up or down one upgrade."""

    def __init__(
        self,
        upgrade: Upgrade,
        id: NodeId,
        config: ClusterConfig,
        data: Path,
        stored: Mapping[str, str],
        *,
        forward: bool,
    ) -> None:
        self._upgrade, self._config, self._data, self._forward = upgrade, config, data, forward
        own, owners = identity(upgrade.new, config, id), stored.get("zero", "")
        with self._refusing():
            if forward:
                # Only data from before the owners were recorded has nothing but a legacy hash.
                asked = own.zero if _version(stored) == upgrade.sha256 else own.earlier
                merged = zero_owner.remembered(
                    json.loads(asked or "{}") | json.loads(owners or "{}")
                )
                before = earlier_config(upgrade, config, id, stored["cluster"])
                self._source = _Side(upgrade.old, before, id, owners)
                self._target = _Side(upgrade.new, config, id, merged)
            else:
                self._source = _Side(upgrade.new, config, id, owners)
        found = replace(self._source.identity, spec_sha256=_version(stored), must_exist=True)
        self.store = RewritableStore(data, self._source.module, found)

    def __enter__(self) -> _Conversion:
        return self

    def __exit__(self, *_: object) -> None:
        self.store.close()

    @contextmanager
    def _refusing(self) -> Iterator[None]:
        try:
            yield
        except (MigrationError, ConfigError) as error:
            raise UpgradeRefused(
                f"cannot convert {self._data}: {error}. The data is unchanged"
            ) from error

    def convert(self) -> tuple[Preview, list[Write], dict[Any, Any]]:
        """Return the node in the target version, its rows and its notes."""
        upgrade, store, source = self._upgrade, self.store, self._source
        with self._refusing():
            if not self._forward:
                before = left(store.notes, upgrade.sha256)
                config = earlier_config(upgrade, self._config, source.id, before.get("cluster"))
                self._target = _Side(upgrade.old, config, source.id, before.get("zero", store.zero))
            target, notes = self._target, dict(store.notes)
            if not store.incarnation:  # it will first start in the target version
                return target.code([]), [], notes
            source.check_restart(notes)
            old, new = (source, target) if self._forward else (target, source)
            rows = (upgrade.migrate if self._forward else upgrade.revert)(
                new.role,
                new.id,
                new.cluster,
                new.constants,
                store.load(),
                old=(old.cluster, old.constants),
            )
            notes = self._notes(notes)
            target.check_restart(notes)
            return target.code(rows), rows, notes

    def _notes(self, notes: dict[Any, Any]) -> dict[Any, Any]:
        """Return the host's notes in the target version."""
        convert = self._upgrade.up if self._forward else self._upgrade.down
        pauses = self._target.role in pausing(self._target.module)
        found: dict[Any, Any] = {}
        for key, note in notes.items():
            if isinstance(key, int):  # an output, whose number must not be given again
                output = None if note is DISCARDED else convert(note)
                found[key] = DISCARDED if output is None else output
            elif not isinstance(key, str):  # a running timer
                if pauses and (timer := convert(key)) is not None:
                    found[timer] = note
            elif key.startswith(OPEN_CALL):  # a change of version ends the tasks
                continue
            elif key not in (PAUSED, TIMERS) and (pauses or key != WHOLE):
                found[key] = note  # without the first two, a graceful stop counts as a crash
        found |= self._upgrade.armed(self._target.role, forward=self._forward)
        roles = {node.id: node.role for node in self._config.everyone.values()}
        convert_outboxes(found, self._upgrade, roles, self._source.id, forward=self._forward)
        return found

    def commit(self, entry: Mapping[str, Any]) -> dict[str, Any]:
        """Convert the data and add an entry to its history; return details for the log."""
        _, rows, notes = self.convert()
        before, module = self.store.notes, self._target.module
        way = {"from": self._source.module.SPEC_SHA256, "to": module.SPEC_SHA256}
        notes[VERSIONS] = json.dumps([*history(before), {**way, "time": int(time.time()), **entry}])
        rows += [module.Write(NOTES, (key,), note) for key, note in notes.items()]
        hashes = {}
        if not self._forward and module.LEGACY_SHA256 != module.SPEC_SHA256:
            hashes = {"spec_sha256": module.LEGACY_SHA256, "program_sha256": module.SPEC_SHA256}
        changed = self.store.rewrite(module, self._target.identity, rows, hashes)
        dropped = sum(
            isinstance(key, int) and note is DISCARDED and before[key] is not DISCARDED
            for key, note in notes.items()
        )
        return {**way, "rows_changed": changed, "outputs_discarded": dropped}
