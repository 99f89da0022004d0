"""Reads the traces that `host/monitoring/trace.py` writes.

A node's trace is a sequence of incarnations. Each has the steps that took effect, and at its end
those whose commit is missing. Each file is checked by itself here; `trace.py` checks whether the
nodes' traces fit together.
"""

import asyncio
import gc
import json
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, assert_never

from accordant_common.errors import AccordantError
from accordant_runtime.calls import services
from accordant_runtime.codec import Codec, CodecError, Json
from accordant_runtime.contract import NANOSECONDS, Module, NodeId
from accordant_runtime.groups import grouped_services, service_of, wrong_label
from accordant_runtime.membership import ClusterError, nodes
from accordant_runtime.roster import open_roles
from accordant_runtime.schedule import ScheduleError, decode_cluster, decode_handled
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.final_state import Kept, read_final, read_kept
from accordant_runtime.simulation.mixed import mixture_of
from accordant_runtime.step import Deliver, Handled, Recover, Request, Start, Timeout
from accordant_runtime.types import Types
from accordant_runtime.versions import MigrationError

from accordant.conformance.logs.rotation import all_files
from accordant.conformance.members import all_members, is_roster
from accordant.conformance.versions import completed, composed_cluster, composed_constants

VERSION = 1

_SHORT = 100
"""Effects that are shorter, in bytes, are often those of other steps as well."""


class TraceError(AccordantError):
    """A file is not a trace of the module's protocol; the message says where and why."""


@dataclass(frozen=True, slots=True)
class RecordedStep:
    """A step at a line of the file.

    `written` are its effects as `packed` writes them, None where the event was ignored: a text,
    since a long run has more steps than fit in memory as lists and dicts. `time` is that of
    its batch, by the node's clock, in nanoseconds; 0 if that is not known. `unknown` are the nodes
    that had not joined yet, or had left, as far as this one knew. In a mixed module, `step` is in
    the composed types, and the effects are in those of the `version` at that position. `batch`
    is the time of its batch also where `time` is the step's own.
    """

    line: int
    step: Handled
    written: bytes | None
    time: int = 0
    unknown: frozenset[NodeId] = frozenset()
    version: int = 0
    batch: int = 0

    @property
    def effects(self) -> list[Json] | None:
        """The effects as JSON, None where the event was ignored."""
        if self.written is None:
            return None
        effects: list[Json] = json.loads(self.written)
        return effects


_encode = json.JSONEncoder(separators=(",", ":")).encode


def packed(effects: list[Json]) -> bytes:
    """Return effects as text; equal texts are of equal effects."""
    return _encode(effects).encode()


@dataclass(slots=True)
class RecordedIncarnation:
    """One incarnation of a node.

    `commits` are those the node found in its store when it came up. `happened` are its steps in
    order; `undone` those after them that were not durable when it died, nor known to anyone.
    `ended`: the node stopped by itself. `resumed`: it had only paused before. `gap`: not all that
    the node did before is recorded.
    """

    line: int
    number: int
    commits: int
    time: int
    happened: list[RecordedStep] = field(default_factory=list)
    undone: list[RecordedStep] = field(default_factory=list)
    ended: bool = False
    resumed: bool = False
    gap: bool = False
    version: int = 0


@dataclass(frozen=True, slots=True)
class Lost:
    """A store that had made `done` commits came up with `found`."""

    line: int
    done: int
    found: int


@dataclass(frozen=True, slots=True)
class NodeTrace:
    """What one node recorded. `lost`: where a store has lost commits, which must not be."""

    path: Path
    node: NodeId
    role: str
    constants: Mapping[str, object]
    incarnations: tuple[RecordedIncarnation, ...]
    lost: Lost | None

    @property
    def version(self) -> int:
        """The version in which the node took its first step."""
        return next(
            (incarnation.version for incarnation in self.incarnations if incarnation.happened), 0
        )


@dataclass(frozen=True, slots=True)
class Recording:
    """The traces of all nodes of a cluster, by node, in the order of the cluster.

    `services` has what is known of the state of each service or group, by its label. Each service
    has a trace without steps.
    """

    cluster: Any
    traces: Mapping[NodeId, NodeTrace]
    services: Mapping[str, Kept] = field(default_factory=dict)


def trace_files(directory: Path) -> list[Path]:
    """Return the traces in a directory and below it: files named `*.trace` or `*trace*.jsonl`."""
    if not directory.is_dir():
        raise TraceError(f"{directory}: not a directory")
    found = {*directory.rglob("*.trace"), *directory.rglob("*trace*.jsonl")}
    files = sorted(path for path in found if path.is_file())
    if not files:
        others = "".join(f"\n  left out {path}" for path in all_files(directory))
        raise TraceError(
            f"{directory}: no traces here: files named `*.trace` or `*trace*.jsonl`, "
            "which `accordant node --trace FILE` writes; "
            f"give logs of other programs by name unless they are named like `*.log`{others}"
        )
    return files


def _labels(module: Module, service: str, directory: Path, urls: Mapping[str, str]) -> list[str]:
    """Return the label of a plain service, or those of its groups that have a file or a URL."""
    if service not in grouped_services(module):
        return [service]
    stored = (path.stem for path in directory.glob(f"{service}.*.state"))
    return sorted(label for label in {*stored, *urls} if service_of(label) == service)


def read_recording(
    module: Module, files: Iterable[Path], urls: Mapping[str, str] | None = None
) -> Recording:
    """Read the traces of one cluster; each node has one. Raises TraceError.

    The final state of a service is read from its URL, or else from its file beside the traces.
    """
    if problem := wrong_label(module, urls or ()):
        raise TraceError(problem)
    if services(module) and mixture_of(module):
        raise TraceError("traces with services cannot be checked across an upgrade")
    files = list(files)
    reader = _Reader(module, all_members(files))
    traces: dict[NodeId, NodeTrace] = {}
    for path in files:
        with _no_collector():
            trace = reader.read(path)
        if trace.node in traces:
            other = traces[trace.node].path
            raise TraceError(f"{path}: {other} is a trace of {trace.node} already")
        traces[trace.node] = trace
    if not reader.clusters:
        raise TraceError("there is no trace")
    mixture = mixture_of(module)
    with _fitting():
        cluster = composed_cluster(mixture, reader.clusters) if mixture else reader.clusters[0]
    members = nodes(module, cluster)
    kept: dict[str, Kept] = {}
    for name in services(module):
        path = files[0].parent / f"{name}.state"
        traces[name] = NodeTrace(path, name, name, {}, (), None)
        for label in _labels(module, name, path.parent, urls or {}):
            try:
                kept[label] = read_kept(path.with_name(f"{label}.state"))
                if (url := (urls or {}).get(label)) is not None:
                    used = Kept(kept[label].format, False, kept[label].instance)  # nodes may run
                    declaration = Declaration(module, label, cluster)
                    kept[label] = asyncio.run(read_final(declaration, url, used))
            except ServiceError as error:
                raise TraceError(str(error)) from None
    unseen = {f"any {role}" for role in module.ROLES}  # as a node without a cluster file lists them
    for node in (reader.transient | unseen) - reader.senders - traces.keys():  # it may not have run
        if node in members and (
            mixture or not Types(module).constants(module.ROLES[members[node]])
        ):
            traces[node] = NodeTrace(files[0].parent, node, members[node], {}, (), None)
    missing = [node for node in members if node not in traces]
    if missing:
        raise TraceError(
            f"there is no trace of {', '.join(missing)}: the traces of all nodes are needed to "
            "know which messages were sent"
        )
    if mixture is not None:
        with _fitting():
            given = {
                node: composed_constants(mixture, t.role, reader.constants.get(node, {}), t.version)
                for node, t in traces.items()
            }
            constants = completed(mixture, cluster, given)
        traces = {node: replace(t, constants=constants.get(node, {})) for node, t in traces.items()}
    return Recording(cluster, {node: traces[node] for node in members}, kept)


@contextmanager
def _fitting() -> Iterator[None]:
    try:
        yield
    except (ValueError, ClusterError, MigrationError) as error:
        raise TraceError(f"the traces of the versions are not of one cluster: {error}") from None


@contextmanager
def _no_collector() -> Iterator[None]:
    """Let nobody look for cycles: there are none, and all that was read would be looked at."""
    enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if enabled:
            gc.enable()


class _Reader:
    """Reads files of one cluster: what the first says of it, the others must say too.

    Only the members of open roles may differ. `transient` are those that some record does not list,
    and `senders` the nodes whose messages were delivered. `clusters` and each node's `constants`
    are by version, which is 0 unless the module is mixed.
    """

    def __init__(self, module: Module, members: Mapping[str, list[NodeId]]) -> None:
        self._module = module
        self._members = members
        self._mixture = mixture = mixture_of(module)
        self._modules = [module] if mixture is None else [one.module for one in mixture.versions]
        self._changing = {
            role: ids
            for role, ids in members.items()
            if all(role in open_roles(one) for one in self._modules if role in one.ROLES)
        }
        self.transient: set[NodeId] = set()
        self.senders: set[NodeId] = set()
        self._unknown: frozenset[NodeId] = frozenset()
        self._codecs = [Codec(one) for one in self._modules]
        self._version = 0
        self._described: dict[int, dict[str, Json]] = {}
        self._roles: dict[NodeId, str] = {}
        self._same: dict[Any, Any] = {}  # repeated values are kept once
        self.clusters: dict[int, Any] = {}
        self.constants: dict[NodeId, dict[int, dict[str, object]]] = {}

    def read(self, path: Path) -> NodeTrace:
        self._node: NodeId = ""
        file = _File(path, self)
        for number, data in _lines(path):
            try:
                file.line(number, data)
            except (TraceError, CodecError, ScheduleError) as error:
                raise TraceError(f"{path}:{number}: {error}") from None
        return file.trace()

    def begin(self, data: Json) -> tuple[RecordedIncarnation, NodeId, str, dict[str, object]]:
        """Check the beginning of an incarnation, and say whose it is."""
        module = self._module
        if not isinstance(data, dict):
            raise TraceError("`begin` is not an object")
        if data.get("trace") != VERSION:
            raise TraceError(
                f"a trace of version {data.get('trace')!r}; only version {VERSION} is supported"
            )
        if data.get("protocol") != module.PROTOCOL:
            raise TraceError(f"a trace of {data.get('protocol')!r}, not of {module.PROTOCOL}")
        version = self._version = self._version_of(data.get("spec_sha256"))
        module = self._modules[version]
        if is_roster(listed := data.get("cluster")):
            self.members(listed)
            self._check_fixed(module, listed)
            data = {**data, "cluster": listed | self._changing}
        described = {name: data.get(name) for name in ("cluster", "parameters", "shared")}
        if version not in self.clusters:
            self.clusters[version] = decode_cluster(module, data)
            self._roles |= nodes(module, self.clusters[version])
        if self._described.setdefault(version, described) != described:
            raise TraceError("this trace is from a different cluster than the previous ones")
        node, role, constants = data.get("node"), data.get("role"), data.get("constants", {})
        if not isinstance(node, str) or not isinstance(role, str):
            raise TraceError("`node` or `role` is not a name")
        if self._roles.get(node) != role or role not in module.ROLES:
            raise TraceError(f"the cluster has no {role} called {node!r}")
        if not isinstance(constants, dict):
            raise TraceError("`constants` is not an object")
        values = self._codecs[version].decode_constants(role, constants)
        self._node = self._node or node
        known = self.constants.setdefault(self._node, {}).setdefault(version, values)
        if (self._node, known) != (node, values):
            raise TraceError(f"this header does not match the earlier one of {self._node}")
        incarnation = RecordedIncarnation(
            0, _number(data, "incarnation"), _number(data, "commits"), _time(data)
        )
        incarnation.resumed, incarnation.version = data.get("goes_on") is True, version
        return incarnation, node, role, values

    def _check_fixed(self, module: Module, listed: Mapping[str, list[NodeId]]) -> None:
        """Refuse members that changed in a later version, although this one counts on all."""
        for role in module.ROLES.keys() - open_roles(module) if self._mixture else ():
            if role in open_roles(self._modules[-1]) and (
                others := set(self._members.get(role, ())).difference(listed.get(role, ()))
            ):
                raise TraceError(
                    f"{min(others)} joined later, but this version has a fixed set of {role} "
                    "nodes, so no model covers both; validate an upgrade from it and changes of "
                    "members in separate runs"
                )

    def _version_of(self, sha256: Json) -> int:
        if self._mixture is not None and (index := self._mixture.index(sha256)) is not None:
            return index
        if sha256 not in (self._module.SPEC_SHA256, self._module.LEGACY_SHA256) or self._mixture:
            raise TraceError(
                "the node ran a module built from another version of the spec; "
                "name the newest version with --spec, and the earlier ones with --from"
            )
        return 0

    def discarded(self, node: NodeId, data: Json, number: int) -> RecordedStep:
        """Return the step in which a node consumed a message that its version cannot represent."""
        if not isinstance(data, dict):
            raise TraceError("`discarded` is not an object")
        step = {**data, "step": "deliver", "to": node}
        handled = self._handled(self._version_of(data.get("version")), node, step)
        return self._recorded(number, handled, None)

    def _handled(self, version: int, node: NodeId, step: Json) -> Handled:
        module, codec = self._modules[version], self._codecs[version]
        handled = decode_handled(module, codec, self._roles, node, step)
        if isinstance(handled, Deliver):
            self.senders.add(handled.sender)
        if self._mixture is not None:
            return self._mixture.versions[version].lift_step(handled)
        return handled

    def _recorded(self, number: int, step: Handled, written: bytes | None) -> RecordedStep:
        return RecordedStep(number, self._shared(step), written, 0, self._unknown, self._version)

    def members(self, listed: Json) -> None:
        """Note which members the node knows from here on."""
        if not is_roster(listed):
            raise TraceError("`members` is not a list of node names for each role")
        everybody = {node for ids in self._changing.values() for node in ids}
        self._unknown = frozenset(everybody.difference(*listed.values()))
        self.transient |= self._unknown

    def step(self, node: NodeId, data: Json, number: int) -> RecordedStep:
        step = data["step"]
        if not isinstance(step, dict):
            raise TraceError("`step` is not an object")
        if step.get("to" if step.get("step") == "deliver" else "node") != node:
            raise TraceError(f"a step of a node other than {node}")
        effects = data.get("effects")
        if effects is not None and not isinstance(effects, list):
            raise TraceError("`effects` is neither a list nor null")
        handled = self._handled(self._version, node, step)
        written = None if effects is None else packed(effects)
        if written is not None and len(written) < _SHORT:
            written = self._same.setdefault(written, written)
        return self._recorded(number, handled, written)

    def _shared(self, step: Handled) -> Handled:
        """Return the step made of parts that other steps have as well."""
        same = self._same.setdefault
        match step:
            case Deliver(node=node, sender=sender, message=message, answers=answers):
                parts = same(node, node), same(sender, sender), same(message, message)
                return Deliver(*parts, answers, step.now)
            case Request():
                return step
            case Timeout() | Start() | Recover():
                return step if step.answers or step.now is not None else same(step, step)
            case _:
                assert_never(step)


class _File:
    """The state of reading one file."""

    def __init__(self, path: Path, reader: _Reader) -> None:
        self._path = path
        self._reader = reader
        self._node: NodeId = ""
        self._role = ""
        self._constants: dict[str, object] = {}
        self._incarnations: list[RecordedIncarnation] = []
        self._open: list[RecordedStep] = []  # steps of which no batch is written yet
        self._batch: tuple[int, list[RecordedStep]] | None = None  # one that is not done
        self._count = 0  # commits that are done
        self._lost: Lost | None = None

    def line(self, number: int, data: Json) -> None:
        if not isinstance(data, dict):
            raise TraceError("not an object")
        if "begin" in data:
            self._begin(number, data["begin"])
            return
        if not self._incarnations:
            raise TraceError("a trace starts with `begin`")
        if "discarded" in data:
            self._open.append(self._reader.discarded(self._node, data["discarded"], number))
        elif "step" in data:
            if self._batch is not None:
                raise TraceError("a step before the previous batch was done")
            self._open.append(self._reader.step(self._node, data, number))
        elif "batch" in data:
            if self._batch is not None:
                raise TraceError("a batch before the previous one was done")
            self._batch = (_number(data, "batch"), [_timed(s, data) for s in self._open])
            self._open = []
        elif "done" in data:
            commits = _number(data, "done")
            # The same number as before: all that was to be written was there already.
            if self._batch is None or commits not in (self._batch[0], self._count):
                raise TraceError(f"batch {commits} is done, but was not in progress")
            self._incarnations[-1].happened += self._batch[1]
            self._count, self._batch = commits, None
        elif "members" in data:
            self._reader.members(data["members"])
        elif "end" in data:
            self._incarnations[-1].ended = True
        else:
            raise TraceError("none of `begin`, `step`, `batch`, `done`, `members` and `end`")

    def _begin(self, number: int, data: Json) -> None:
        incarnation, self._node, self._role, self._constants = self._reader.begin(data)
        incarnation.line = number
        incarnation.gap = self._is_gap(incarnation)
        if self._incarnations:
            self._close(incarnation)
        self._incarnations.append(incarnation)
        self._count = incarnation.commits

    def _is_gap(self, incarnation: RecordedIncarnation) -> bool:
        """Whether the node has done something between what is recorded and this incarnation.

        An incarnation that took any step has made a commit, which stored its number.
        """
        if incarnation.commits < self._count:
            return False  # they are lost, whatever the node has done meanwhile
        commits = self._count if self._batch is None else self._batch[0]
        previous = self._incarnations[-1].number if self._incarnations else 0
        return incarnation.commits > commits or incarnation.number > previous + 1

    def _close(self, following: RecordedIncarnation | None) -> None:
        """Decide from the next incarnation which of this one's last steps took effect."""
        incarnation, count = self._incarnations[-1], self._count
        if self._batch is not None:
            commits, steps = self._batch
            durable = (
                following is not None
                and not following.gap  # or the commit may be another one
                and following.commits >= commits > count
            )
            (incarnation.happened if durable else incarnation.undone).extend(steps)
            self._batch = None
        incarnation.undone += self._open
        self._open = []
        if following is not None and following.commits < count and self._lost is None:
            self._lost = Lost(following.line, count, following.commits)

    def trace(self) -> NodeTrace:
        if not self._incarnations:
            raise TraceError(f"{self._path}: empty: a trace starts with `begin`")
        self._close(None)
        return NodeTrace(
            self._path,
            self._node,
            self._role,
            self._constants,
            tuple(self._incarnations),
            self._lost,
        )


def _lines(path: Path) -> Iterator[tuple[int, Json]]:
    """Yield the lines that were written whole; one that was not is the last before a `begin`."""
    torn: tuple[int, str] | None = None
    for number, line in enumerate(_whole_lines(path), 1):
        if not line.strip():
            continue
        try:
            data = json.loads(line)
        except (ValueError, RecursionError) as error:
            if torn is None:
                torn = number, str(error)
                continue
            raise TraceError(f"{path}:{torn[0]}: {torn[1]}") from None
        if torn is not None:
            if not isinstance(data, dict) or "begin" not in data:
                raise TraceError(f"{path}:{torn[0]}: {torn[1]}")
            torn = None
        yield number, data
    if torn is not None:
        raise TraceError(f"{path}:{torn[0]}: {torn[1]}")


def _whole_lines(path: Path) -> Iterator[bytes]:
    """Yield the lines of a file that have an end."""
    try:
        with path.open("rb") as file:
            yield from (line for line in file if line.endswith(b"\n"))
    except OSError as error:
        raise TraceError(f"{path}: cannot be read: {error.strerror}") from None


def _timed(recorded: RecordedStep, batch: dict[str, Json]) -> RecordedStep:
    """Return a step with the time of its batch; in a module with clocks, with its own."""
    time, now = _time(batch), recorded.step.now
    if now is not None and "clock" in batch:
        time -= _number(batch, "clock") - now * NANOSECONDS
    return replace(recorded, time=time, batch=_time(batch))


def _time(data: dict[str, Json]) -> int:
    return _number(data, "time") if "time" in data else 0


def _number(data: dict[str, Json], name: str) -> int:
    value = data.get(name)
    if not isinstance(value, int) or isinstance(value, bool) or value < 0:
        raise TraceError(f"`{name}` is not a non-negative integer")
    return value
