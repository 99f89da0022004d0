"""`check-trace` on logs: trace validation of another program's log against the model."""

import os
import runpy
import sys
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import chain, islice
from pathlib import Path
from typing import Any

from accordant_common.introspection import resolved
from accordant_runtime.codec import CodecError
from accordant_runtime.constants import require_assumptions
from accordant_runtime.contract import Module, NodeId, Role, shared_fields
from accordant_runtime.host.config import (
    ConfigError,
    constants_by_node,
    decode_constants,
    read_constants,
)
from accordant_runtime.roster import ClusterError
from accordant_runtime.shared import build_cluster, decode_shared
from accordant_runtime.user_modules import located, search_user_folders

from accordant.conformance import CheckingError
from accordant.conformance.logs import check
from accordant.conformance.logs.files import LogError, Mapper, Reader, Record, is_native
from accordant.conformance.logs.nodes import Members
from accordant.conformance.logs.rotation import listing
from accordant.describe.runs.log_steps import log_execution
from accordant.describe.runs.logs import log_check
from accordant.document.runs import LogCheck
from accordant.errors import UsageError
from accordant.frontend import compile_within
from accordant.options.kinds import path_of
from accordant.options.settings import LogSettings
from accordant.pipeline.context import Call, Extras
from accordant.pipeline.files import module_of, refuse_services


def is_recording(path: Path) -> bool:
    """Whether a path is meant as traces of Accordant's own nodes, rather than as a log."""
    if not path.is_dir():
        return is_native(path)
    logs = [file.path for file in listing([path]).files]
    return not logs or any(path.rglob("*.trace")) or any(map(is_native, logs))


def run_check_log(logs: object, settings: LogSettings, call: Call) -> LogCheck:
    """Check that some execution of the spec explains files or directories of logs, or events."""
    if not isinstance(logs, Iterable | os.PathLike) or isinstance(logs, Mapping | bytes):
        raise UsageError(f"logs: {logs!r:.60} is neither a path nor a list of paths or events")
    rest: Iterator[Any] = iter([logs] if isinstance(logs, str | os.PathLike) else logs)
    given = list(islice(rest, 1))
    began, timeout = time.monotonic(), settings.timeout
    one = compile_within(settings.spec, timeout)
    refuse_services(one.model, "the check of logs")
    call.begin(one.model.name)
    module, reader = module_of(one.protocol), Reader(_mapper(settings.map))

    def continues(done: int, total: int) -> bool:
        call.advance(done, total, "lines")
        return timeout is None or time.monotonic() - began < timeout

    options = check.LogOptions(
        partial(_cluster, module, settings.constants),
        _nodes(settings.nodes),
        _events("logged", settings.logged),
        _events("optional", settings.optional),
        _events("unsynced", settings.unsynced),
        settings.mid_run or 0,
        {role.type.name for role in one.protocol.roles if role.never_crashes},
        settings.search,
        continues,
    )

    def records() -> Iterator[Record]:
        for number, record in enumerate(_records(reader, given, rest)):
            if not number % 2000:
                call.advance(reader.total, None, "lines read")
            yield record

    try:
        verdict = check.check_log(one.model, module, reader, records(), options)
    except (LogError, CheckingError) as error:
        raise UsageError(str(error)) from None
    name = "<events>" if isinstance(given[0], Mapping) else str(given[0])
    document = log_check(one, name, verdict, time.monotonic() - began)
    warnings = "".join(f"{line}\n" for line in verdict.warnings)
    call.report(document, Extras(one.source, warnings, steps=partial(log_execution, verdict)))
    return document


def _records(reader: Reader, first: Sequence[Any], rest: Iterator[Any]) -> Iterator[Record]:
    if all(isinstance(item, Mapping) for item in first):
        yield from reader.given("<events>", map(_event, chain(first, rest)))
        return
    paths = [path_of("logs", item) for item in chain(first, rest)]
    for path in paths:
        if path.is_dir() and not (own := listing([path])).files:
            others = "".join(f"\n  left out {file}: {why}" for file, why in own.left_out.items())
            raise UsageError(
                f"{path}: no logs here: files named `*.jsonl`, `*.ndjson` or `*.log`, and their "
                f"rotations; give other files by name{others}"
            )
    found = listing(paths)
    for file in found.files:
        if is_native(file.path):
            raise UsageError(
                f"{file.path} is a trace of an Accordant node; "
                "give its directory alone, without the options for logs"
            )
    yield from reader.files(found)


def _event(item: object) -> object:
    if not isinstance(item, Mapping):
        raise UsageError(f"logs: {item!r:.60} is not an event; give either events or paths")
    return item


def _texts(option: str, value: object) -> list[str]:
    items = [value] if isinstance(value, str) or not isinstance(value, Iterable) else list(value)
    if not all(type(item) in (str, int) for item in items):
        raise UsageError(f"{option}: {value!r:.60} is not a list of names")
    return [str(item) for item in items]


def _events(option: str, value: object) -> list[str]:
    return [part.strip() for text in _texts(option, value) for part in text.split(",")]


def _nodes(given: Mapping[str, Any] | str | None) -> dict[str, int | Sequence[str]]:
    """Return the nodes in a mapping, or in a text like `Acceptor=a,b,c,Learner=2,f=1`."""
    if isinstance(given, Mapping):
        return {k: v if type(v) is int else _texts("nodes", v) for k, v in given.items()}
    lists: dict[str, list[str]] = {}
    names = None
    for part in str(given).split(",") if given else ():
        name, equals, value = (text.strip() for text in part.rpartition("="))
        names = lists.setdefault(name, []) if equals else names
        if names is None or not value:
            raise UsageError(f"--nodes: expected ROLE=NAME,NAME,… or NAME=NUMBER, not `{given}`")
        names.append(value)
    return {
        name: int(v[0]) if len(v) == 1 and v[0].isdecimal() and len(v[0]) < 19 else v
        for name, v in lists.items()
    }


def _mapper(given: Mapper | str | None) -> Mapper | None:
    if given is None or callable(given):
        return given
    file, _, name = str(given).rpartition(":")
    if not file or not name.isidentifier():
        raise UsageError(f"--map: expected FILE.py:FUNCTION, not `{given}`")
    search_user_folders()
    folder = str(Path(file).resolve().parent)
    sys.path.insert(0, folder)  # as for a script, so that it can import its neighbours
    try:
        names = runpy.run_path(file, run_name="accordant_map")
    except (Exception, SystemExit) as error:
        raise UsageError(f"--map: cannot load {file}: {located(error)}: {error}") from None
    finally:
        sys.path.remove(folder)
    function: Mapper | None = resolved(names.get(name))
    if not callable(function):
        own = [k for k, v in names.items() if getattr(v, "__module__", "") == "accordant_map"]
        raise UsageError(
            f"--map: {file} has no function `{name}`; it has: {', '.join(own) or 'none'}"
        )
    return function


def _cluster(
    module: Module, constants: Path | None, members: Members
) -> tuple[Any, dict[NodeId, Role]]:
    """Return the module's cluster and its nodes in their initial states."""
    fields: dict[str, Any] = {
        field: tuple(members.of(name)) if name in module.ROLES else members.parameters[name]
        for name, field in module.CLUSTER_FIELDS.items()
    }
    try:
        read = {} if constants is None else read_constants(constants)
        shared = decode_shared(module, read.pop("constants", {}) if shared_fields(module) else {})
        given = constants_by_node(module, members.roles, read)
        own = {
            n: decode_constants(module, members.roles, n, given.get(n, {})) for n in members.roles
        }
    except (CodecError, ConfigError) as error:
        advice = "; give the constants with --constants FILE" if constants is None else ""
        raise UsageError(f"{error}{advice}") from None
    try:
        cluster = build_cluster(module, fields, shared)
        require_assumptions(module, cluster, own)
    except (ClusterError, TypeError, ValueError) as error:
        raise UsageError(f"{error}; nodes that the log does not name need --nodes") from None
    roles = members.roles.items()
    return cluster, {n: module.ROLES[role](n, cluster, (), **own[n]) for n, role in roles}
