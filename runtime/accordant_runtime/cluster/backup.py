"""Backups of a whole cluster: taken while it runs, and put in the place of what it has.

    backup.json     what it is of; written last, so a directory without it is no backup
    cluster.toml    the cluster file
    nodes/s1/       the directory of each node, all of one moment (host/backups/copies.py)
    traces/s1.trace its steps until then

A cluster that is given a backup is given it whole. Its nodes' disks get other names
(storage/disk_ids.py): so a node that has missed it, or one that was given it alone, is refused
by the others, whoever starts first.

A backup of Raft that is taken over the network has only the leader's directory
(host/backups/backup.py), and becomes a new cluster (cluster/recovery.py).
"""

import asyncio
import re
import shutil
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from hashlib import file_digest
from pathlib import Path
from secrets import token_hex
from typing import Final

import msgspec
from accordant_common.files import private, sync_directory

from accordant_runtime.cluster.driver import NodeDown
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.plan import Layout
from accordant_runtime.cluster.processes.process import NodeProcess
from accordant_runtime.cluster.services import refuse
from accordant_runtime.contract import NodeId
from accordant_runtime.host.config import ClusterConfig, ConfigError, read_config
from accordant_runtime.raft.administration import Administration
from accordant_runtime.storage.copying import PREFIX, sync_files
from accordant_runtime.storage.directory import APPLICATION, LOCK, StorageError
from accordant_runtime.storage.disk_ids import rename_disks

FORMAT: Final = 1
REMOTE_FORMAT: Final = 2
"""The format of a backup that has only a leader's directory."""
_PARTIAL = ".accordant-partial"
"""Ends the name of a directory under construction; one that a crash left behind is deleted."""

MANIFEST: Final = "backup.json"
_SNAPSHOT_PART: Final = re.compile(f"{APPLICATION}/state/([0-9a-f]{{64}})")
ASIDE: Final = "before-restore-"
"""What the names begin with of what a backup has taken the place of."""


class Manifest(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a backup is of. `time` is in seconds since 1970.

    One of a leader has its commit `index`, and the SHA-256 of its `files`.
    """

    format: int
    protocol: str
    time: float
    nodes: dict[NodeId, str]
    index: int = 0
    files: dict[str, str] = {}


async def back_up(
    layout: Layout, config: ClusterConfig, processes: Sequence[NodeProcess], target: Path
) -> None:
    """Make a backup of a cluster that is up in `target`, which is not there yet.

    Nodes that are down are copied as they are; whoever calls starts none meanwhile.
    `ClusterFailure` if it cannot be made, and then nothing of it is left.
    """
    refuse(config, "a backup")
    running = [process for process in processes if process.running]
    for process in running:
        if process.state != "up":
            raise ClusterFailure(f"{process.id} is {process.state}; it must be either up or down")
    with _Target(target.absolute()) as fresh:
        try:
            lengths = await _begin(running)
            copies = await asyncio.gather(
                *(process.order("finish copy", seconds=_MOST_SECONDS) for process in running)
            )
            for process, copy in zip(running, copies, strict=True):
                await asyncio.to_thread(shutil.move, copy, fresh / "nodes" / process.id)
        except (NodeDown, TimeoutError, ValueError) as error:
            raise ClusterFailure(f"no backup was made: {error}") from None
        down = [process.id for process in processes if process not in running]
        await asyncio.to_thread(_copy_rest, layout, fresh, config, down, lengths)


async def _begin(processes: Sequence[NodeProcess]) -> dict[NodeId, int]:
    """Have all nodes begin their copies at one moment; return how long their traces are then."""
    try:
        holds = await asyncio.gather(*(process.order("hold") for process in processes))
        lengths = await asyncio.gather(
            *(process.order("copy", hold) for process, hold in zip(processes, holds, strict=True))
        )
    finally:
        for process in processes:
            with suppress(NodeDown, TimeoutError):
                await process.order("release")
    return {process.id: length for process, length in zip(processes, lengths, strict=True)}


_MOST_SECONDS: Final = 24 * 3600.0


def back_up_what_is_down(layout: Layout, target: Path) -> None:
    """Make a backup of a cluster that is down; whoever calls holds its directory."""
    try:
        config = read_config(layout.config)
    except ConfigError as error:
        raise ClusterFailure(str(error)) from None
    refuse(config, "a backup")
    with _Target(target.absolute()) as fresh:
        _copy_rest(layout, fresh, config, config.nodes, {})


async def back_up_remotely(cluster: Administration, target: Path) -> Manifest:
    """Make a backup of a serving Raft cluster in `target`, which is not there yet.

    Raises `ClusterFailure` and what `cluster` does, and then nothing of it is left.
    """
    began = round(time.time(), 3)
    with _Target(target.absolute()) as fresh:
        view, index = await cluster.copy(data := fresh / "leader")
        known = view.directory
        data = data.rename(fresh / "nodes" / known.node)
        files = await asyncio.to_thread(checksums, data)
        for name, checksum in files.items():
            # A leader has its state in memory, and would not notice.
            if (part := _SNAPSHOT_PART.fullmatch(name)) and part[1] != checksum:
                raise ClusterFailure(
                    f"no backup was made: {name} is damaged on {known.node}. Make another node the "
                    "leader (`accordant members transfer`), and replace this one"
                )
        roles = {known.node: known.entries[known.node].role}
        manifest = Manifest(REMOTE_FORMAT, known.protocol, began, roles, index, files)
        (fresh / MANIFEST).write_bytes(msgspec.json.encode(manifest))
    return manifest


def data_files(data: Path) -> list[str]:
    """Return the relative paths of the files that belong to a node's data."""
    paths = (*data.iterdir(), *(data / APPLICATION).rglob("*"))
    files = (path for path in paths if path.is_file() and path != data / LOCK)
    return [path.relative_to(data).as_posix() for path in files]


def checksums(data: Path) -> dict[str, str]:
    """Return the SHA-256 of each of `data_files`."""
    found = {}
    for name in data_files(data):
        with (data / name).open("rb") as file:
            found[name] = file_digest(file, "sha256").hexdigest()
    return found


class _Target:
    """A private directory that is there under its name when all is well, and else not at all."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._fresh = path.with_name(f"{path.name}{_PARTIAL}")

    def __enter__(self) -> Path:
        if self._path.exists():
            raise ClusterFailure(f"{self._path} already exists; give the backup another name")
        try:
            shutil.rmtree(self._fresh, ignore_errors=True)
            self._fresh.mkdir(mode=0o700, parents=True)
            (self._fresh / "nodes").mkdir()
        except OSError as error:
            raise ClusterFailure(f"cannot write {self._fresh}: {error.strerror}") from None
        return self._fresh

    def __exit__(self, kind: type[BaseException] | None, error: object, traceback: object) -> None:
        try:
            if kind is None:
                sync_files(self._fresh)
                self._fresh.rename(self._path)
                sync_directory(self._path.parent)
                return
        except OSError as failure:
            raise ClusterFailure(f"cannot write {self._path}: {failure.strerror}") from None
        finally:
            shutil.rmtree(self._fresh, ignore_errors=True)
        if isinstance(error, OSError) and not isinstance(error, TimeoutError):
            raise ClusterFailure(f"cannot write {self._path}: {error}") from None


def _copy_rest(
    layout: Layout,
    fresh: Path,
    config: ClusterConfig,
    down: Iterable[NodeId],
    lengths: Mapping[NodeId, int],
) -> None:
    """Copy nodes that are down, the traces up to where they were, and the cluster file."""
    for id in down:
        data = layout.node(id) / "data"
        if data.exists():
            shutil.copytree(data, fresh / "nodes" / id, ignore=_ignored)
    for id in config.everyone:
        trace = layout.trace(id)
        if trace.exists():
            (fresh / "traces").mkdir(exist_ok=True)
            _copy_start(trace, fresh / "traces" / trace.name, lengths.get(id))
    shutil.copy(layout.config, fresh / layout.config.name)
    roles = {node.id: node.role for node in config.nodes.values()}
    manifest = Manifest(FORMAT, config.protocol, round(time.time(), 3), roles)
    (fresh / MANIFEST).write_bytes(msgspec.json.encode(manifest))


def _ignored(folder: str, names: list[str]) -> list[str]:
    return [name for name in names if name == LOCK or name.startswith(PREFIX)]


def _copy_start(source: Path, target: Path, length: int | None) -> None:
    """Copy the first bytes of a file, all if there is no `length`."""
    with source.open("rb") as old, open(target, "wb", opener=private) as new:
        left = source.stat().st_size if length is None else length
        while left and (data := old.read(min(left, 1024 * 1024))):
            new.write(data)
            left -= len(data)


def restore(layout: Layout, backup: Path) -> list[Path]:
    """Put a backup in the place of what the nodes of a cluster have, all of which are down.

    Whoever calls holds the cluster's directory. What was there is put aside; return where.
    `ClusterFailure` if it is no backup, or one of another cluster, or if it cannot be copied; then
    all is as it was.
    """
    manifest = read_manifest(backup)
    if manifest.format == REMOTE_FORMAT:
        raise ClusterFailure(
            f"{backup} has the data of one node; make a new cluster of it with `accordant node … "
            f"--restore {backup}`"
        )
    try:
        config = read_config(layout.config if layout.config.exists() else backup / "cluster.toml")
    except ConfigError as error:
        raise ClusterFailure(str(error)) from None
    refuse(config, "a restore")
    roles = {node.id: node.role for node in config.nodes.values()}
    if (config.protocol, roles) != (manifest.protocol, manifest.nodes):
        raise ClusterFailure(
            f"{backup} is a backup of {manifest.protocol} with the nodes "
            f"{', '.join(manifest.nodes)}, but {layout.directory} has a cluster of "
            f"{config.protocol} with {', '.join(roles)}; restore it into a new directory"
        )
    copy, fresh = token_hex(8), {id: fresh_data(layout, id) for id in roles}
    try:
        for id, path in fresh.items():
            shutil.rmtree(path, ignore_errors=True)
            if (backup / "nodes" / id).exists():
                shutil.copytree(backup / "nodes" / id, path)
                rename_disks(path, copy)
                sync_files(path)
        moved = put_in_place(layout, fresh, ASIDE)
        _copy_the_rest(layout, backup, config.everyone)
        return moved
    except (OSError, StorageError, shutil.Error) as error:
        raise ClusterFailure(f"cannot restore {backup}: {error}") from None
    finally:
        for path in fresh.values():
            shutil.rmtree(path, ignore_errors=True)


def read_manifest(backup: Path) -> Manifest:
    """Return what a backup is of; `ClusterFailure` if it is none."""
    try:
        manifest = msgspec.json.decode((backup / MANIFEST).read_bytes(), type=Manifest)
    except OSError, msgspec.MsgspecError:
        raise ClusterFailure(
            f"{backup} is not a backup: its {MANIFEST} is missing or incomplete"
        ) from None
    if manifest.format not in (FORMAT, REMOTE_FORMAT):
        raise ClusterFailure(
            f"{backup} has the format {manifest.format}; this version supports only {FORMAT} "
            f"and {REMOTE_FORMAT}"
        )
    return manifest


def fresh_data(layout: Layout, id: NodeId) -> Path:
    """Return where to make a directory that is to take the place of a node's, on the same disk."""
    place = layout.data(id)
    return place.with_name(f"{place.name}{_PARTIAL}")


def put_in_place(layout: Layout, fresh: Mapping[NodeId, Path], prefix: str) -> list[Path]:
    """Put directories that were made, if they were, in the places of those that nodes have.

    What was there is put aside, with the nodes' traces, in a directory whose name begins with
    `prefix`; return where.
    """
    number = 1 + sum(1 for _ in layout.directory.glob(f"{prefix}*"))
    aside = layout.directory / f"{prefix}{number}"
    moved = []
    for id, path in fresh.items():
        place = layout.data(id)
        for old, name in ((place, id), (layout.trace(id), f"{id}.trace")):
            if old.exists():
                aside.mkdir(mode=0o700, exist_ok=True)
                shutil.move(old, aside / name)
                moved.append(aside / name)
        if path.exists():
            path.rename(place)
            sync_directory(place.parent)
    return moved


def _copy_the_rest(layout: Layout, backup: Path, nodes: Iterable[NodeId]) -> None:
    """Copy what a backup has beside the nodes' directories."""
    for id in nodes:
        trace = backup / "traces" / layout.trace(id).name
        if trace.exists():
            _copy_start(trace, layout.trace(id), None)
    if not layout.config.exists():
        shutil.copy(backup / "cluster.toml", layout.config)
