"""From the records of a log to a verdict."""

from __future__ import annotations

import os
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice
from pathlib import Path
from typing import Any, Final, Literal

from accordant_runtime.contract import Module, NodeId, Role

from accordant.conformance.logs.events import MISSING, Line, Vocabulary
from accordant.conformance.logs.explain import (
    Explanation,
    describe,
    explain,
    never_sent,
    worth_logging,
)
from accordant.conformance.logs.files import LogError, Reader, Source
from accordant.conformance.logs.nodes import Decoder, Logged, Members, by_node, find_members
from accordant.conformance.logs.search import Search, hidden_steps
from accordant.conformance.logs.system import System
from accordant.model.system import Model

ATTEMPTS: Final = 100_000
"""The default number of steps that are tried for one line."""

_PER_LINE: Final = 30
"""Further attempts for each line before it: a rejection must rule out their other explanations."""

_STALLED: Final = 2_000
"""After so many attempts for one line, its node is checked alone."""

_BATCH: Final = 500


@dataclass(frozen=True)
class LogOptions:
    """How to check a log. `build` returns the module's `Cluster` and a fresh node for each member.

    `goes_on` gets the number of explained lines and of all lines, and returns False to stop.
    """

    build: Callable[[Members], tuple[Any, Mapping[NodeId, Role]]]
    nodes: Mapping[str, int | Sequence[str]] = field(default_factory=dict)
    logged: Sequence[str] = ()
    never_crashes: Collection[str] = ()
    attempts: int = ATTEMPTS
    goes_on: Callable[[int, int], bool] = lambda *_: True


@dataclass(frozen=True)
class Unexplained:
    """A line that was not explained. `first`: all lines before it were."""

    source: Source
    node: NodeId
    event: str
    explanation: Explanation
    first: bool = True


@dataclass(frozen=True)
class LogVerdict:
    """The result. `deviates` only if no execution explains the line; `bounds` say why `unknown`.

    `hidden` has the events that each role does not log, and `inferred` counts the steps without a
    line in the execution that was found. `absent` lists the fields that no line has. `advice`
    is about the roles whose number of nodes was guessed, if a line is not explained.
    `files` were read, in this order, and `left_out` has the reason for each other file. If one of
    those, or a skipped line, has events, a log is `unknown` although every line is explained.
    """

    status: Literal["conforms", "deviates", "unknown"]
    events: int
    explained: int
    skipped: int
    attempts: int
    nodes: Mapping[str, Sequence[NodeId]]
    hidden: Mapping[str, Sequence[str]]
    absent: Sequence[str]
    inferred: Mapping[str, int]
    warnings: Sequence[str]
    line: Unexplained | None = None
    bounds: Sequence[str] = ()
    advice: Sequence[str] = ()
    files: Sequence[str] = ()
    left_out: Mapping[str, str] = field(default_factory=dict)


def check_log(
    model: Model,
    module: Module,
    reader: Reader,
    records: Iterable[tuple[Source, Mapping[str, Any]]],
    options: LogOptions,
) -> LogVerdict:
    """Search for an execution of the model that explains the records. Raises `LogError`."""
    vocabulary, decoder = Vocabulary(model, module), Decoder(module)
    lines, values = _read(vocabulary, decoder, reader, records)
    members = find_members(module, lines, decoder.nodes, options.nodes)
    own = by_node(vocabulary, members, lines)
    if decoder.bare:
        owners = {module.ORDEREDS[s.name].__class__.__name__: o for s, o in model.owners.items()}
        decoder.find_owners(lines, lambda name, n: members.roles[n] == owners[name].result.name)
        values = [decoder.fields(line) for line in lines]
    for line, fields in zip(lines, values, strict=True):
        line.fields = fields
    writers: dict[str, set[NodeId]] = defaultdict(set)
    for line in lines:
        writers[line.source.file].add(line.node)
    # A cut file with several nodes ends at the same moment for all of them.
    cut = {n for n, x in own.items() if x and x[-1].source.file in reader.cut}
    cut = {node for node in cut if len(writers[own[node][-1].source.file]) == 1}
    logged = Logged(vocabulary, members, own, options.logged)
    cluster, code = options.build(members)
    system = System(
        model,
        module,
        vocabulary,
        members,
        cluster,
        code,
        own,
        decoder.ordered,
        logged,
        cut,
        options.never_crashes,
    )
    search = Search(system)
    found, bounds = _decide(system, search, options)
    if found is not None and found.source.unfinished and not bounds:
        bounds = ["this last line may be cut; end it with a line break if it is complete"]
    left_out, unread = _left_out(vocabulary, reader)
    if found is None and unread:
        bounds = [
            f"{unread[0]} may have events of the spec, but was left out; "
            "give the files that belong to the run by name, oldest first"
        ]
    elif found is None and reader.listing.gaps:
        bounds = [
            f"{reader.listing.gaps[0]}; restore it, or check the files before the gap by name"
        ]
    elif found is None and (nested := [n for n in reader.nested if vocabulary.named(n)]):
        bounds = [f"{reader.nested[nested[0]]} names `{nested[0]}`, but was skipped; use --map"]
    sources = {line.source[:2] for line in lines}
    reached = {line.source[:2] for line in system.order[: search.level]}
    return LogVerdict(
        "unknown" if bounds else "conforms" if found is None else "deviates",
        len(sources),
        len(reached - {found and found.source[:2]}),
        reader.total - len(sources),
        search.work,
        system.nodes,
        _hidden(system),
        _absent(lines),
        dict(sorted(hidden_steps(search.furthest[0]).items())),
        _warnings(vocabulary, reader) + _file_warnings(reader, writers),
        found,
        bounds,
        [] if found is None else _guessed_sizes(module, system, options) + _lost_start(reader),
        list(reader.lengths),
        left_out,
    )


def _left_out(vocabulary: Vocabulary, reader: Reader) -> tuple[dict[str, str], list[str]]:
    """Return the reason for each file that was left out, and those that may have events."""
    reasons, unread = {}, []
    for path, why in reader.listing.left_out.items():
        names = (record.get("event") for record in reader.sample(path))
        if any(isinstance(name, str) and vocabulary.named(name) for name in names):
            why += ", but has events of the spec"
            unread.append(str(path))
        elif os.path.isdir(path) or (os.path.exists(path) and not os.access(path, os.R_OK)):
            unread.append(str(path))
        reasons[str(path)] = why
    return reasons, unread


def _file_warnings(reader: Reader, writers: Mapping[str, set[NodeId]]) -> list[str]:
    found = [
        f"{file}: no line of this file is an event of the spec"
        for file, length in reader.lengths.items()
        if length and file not in writers
    ]
    for group in reader.listing.unordered:
        files = [file for file in reader.lengths if Path(file) in group]
        if max(Counter(n for f in files for n in writers.get(f, ())).values(), default=0) > 1:
            found.append(
                f"the names do not determine the order of {', '.join(files)}; "
                "if this one is wrong, give the files by name, oldest first"
            )
    return found


def _lost_start(reader: Reader) -> list[str]:
    oldest = {file.log: file for file in reversed(reader.listing.files)}.values()
    return [
        f"a log must begin when its nodes start; check that rotation deleted no file before {path}"
        for path in sorted(file.path for file in oldest if file.date or file.age is not None)[:1]
    ]


def _guessed_sizes(module: Module, system: System, options: LogOptions) -> list[str]:
    return [
        f"the number of {role} nodes was guessed from the log; if there were more than "
        f"{len(nodes)}, give it, as in --nodes {role}={len(nodes) + 1}"
        for role, nodes in system.nodes.items()
        if role not in module.SINGLE and role not in options.nodes
    ]


def _read(
    vocabulary: Vocabulary,
    decoder: Decoder,
    reader: Reader,
    records: Iterable[tuple[Source, Mapping[str, Any]]],
) -> tuple[list[Line], list[tuple[Any, ...]]]:
    lines: list[Line] = []
    values = []
    for source, record in records:
        try:
            if (line := vocabulary.line(source, record)) is not None:
                values.append(decoder.fields(line))
                line.position = len(lines)
                lines.append(line)
        except LogError:
            if not source.unfinished:
                raise
            reader.cut[source.file] = source
    for name, source in reader.damaged.items():
        if vocabulary.named(name):  # skipping it could hide a deviation, or cause one
            raise LogError(
                f"{source}: this `{name}` event is not valid JSON; "
                "repair or remove the line, or read the format with --map"
            )
    if not any(line.event.name for line in lines):
        unknown = list(islice(vocabulary.unknown, 8))
        found = (
            f"  the log has: {', '.join(f'{name:.40}' for name in unknown)}"
            if unknown
            else '  a line should look like {"node": "n1", "event": "NAME", …}'
        )
        raise LogError(
            "\n".join(
                [
                    f"none of the log's {reader.total:,} lines is a message, request, output or "
                    "timeout of the spec",
                    *(f"  {warning}" for warning in _warnings(vocabulary, reader)),
                    *(f"  left out {path}: {why}" for path, why in reader.listing.left_out.items()),
                    found,
                    f"  the spec has: {vocabulary.listing()}",
                    "  to translate another format, use --map FILE.py:FUNCTION",
                ]
            )
        )
    return lines, values


def _decide(
    system: System, search: Search, options: LogOptions
) -> tuple[Unexplained | None, list[str]]:
    """Return a line that is not explained, if any, and what limited the search for it."""
    total, bounds = len(system.order), []
    refuted: dict[NodeId, tuple[Line, Explanation] | None] = {}

    def refute(node: NodeId) -> tuple[Line, Explanation] | None:
        if node not in refuted:
            search.goto(search.root)
            refuted[node] = _alone(
                system, node, options, lambda: options.goes_on(search.level, total)
            )
        return refuted[node]

    while (line := search.line) is not None:
        if system.impossible(line):
            break
        if search.exhausted:
            bounds = list(search.moves.bounds)
            break
        if search.stalled >= _STALLED and (alone := refute(line.node)) and alone[0] is line:
            break
        if search.stalled >= options.attempts + _PER_LINE * search.level:
            events = ", ".join(worth_logging(system, line))
            advice = f"to decide this line, also log {events}; or else " if events else ""
            limit = f"the search reached its limit of {options.attempts:,} steps"
            bounds = [f"{limit}; {advice}raise --search"]
            break
        if not options.goes_on(search.level, total):
            bounds = ["out of time"]
            break
        search.run(min(_BATCH, options.attempts))
    found = None if line is None else _unexplained(system, line, explain(search))
    if line is not None and bounds:
        for node in (line.node, *system.lines):
            if (alone := refute(node)) is not None:
                same = alone[0] is line
                return found if same else replace(_unexplained(system, *alone), first=False), []
    if system.blocked is not None and (found is None or bounds):
        receive, later = system.blocked
        blocked = _unexplained(system, receive, never_sent(system, receive, later))
        return replace(blocked, first=found is None), []
    return found, bounds


def _alone(
    system: System, node: NodeId, options: LogOptions, goes_on: Callable[[], bool]
) -> tuple[Line, Explanation] | None:
    """Return a line of a node that no execution explains, whatever the other nodes send it.

    That spares the search the combinations of all nodes' hidden states.
    """
    search = Search(system, node)
    try:
        while (line := search.line) is not None and not search.moves.bounds and goes_on():
            if search.exhausted:
                return line, explain(search)
            if search.stalled >= options.attempts // 5 + _PER_LINE * search.level:
                break
            search.run(_BATCH)
        return None
    finally:
        search.goto(search.root)


def _unexplained(system: System, line: Line, explanation: Explanation) -> Unexplained:
    event = describe(system, line.event, line.fields, [line.peer])
    return Unexplained(line.source, line.node, event, explanation)


def _hidden(system: System) -> dict[str, list[str]]:
    found = {}
    for role, nodes in system.nodes.items():
        logging = [node for node in nodes if system.lines[node]]
        found[role] = [
            str(event)
            for event in system.vocabulary.events
            if (role in event.roles if event.name else event in system.handlers[role])
            and event.kind != "start"
            and not (logging and system.logged(logging[0], event))
        ]
    return found


def _absent(lines: Iterable[Line]) -> list[str]:
    shown: dict[str, bool] = {}
    for line in lines:
        for layout, value in zip(line.event.layouts, line.fields, strict=True):
            name = f"{line.event.name}.{layout.name}"
            shown[name] = shown.get(name, False) or value is not MISSING
    return [name for name, present in shown.items() if not present]


def _warnings(vocabulary: Vocabulary, reader: Reader) -> list[str]:
    found = list(vocabulary.advice.values())
    for name, source in islice(vocabulary.unknown.items(), 1000):
        if (near := vocabulary.suggestion(name)) is not None:
            found.append(
                f"{source}: the spec has no event `{name}`, so such lines are skipped; "
                f"did you mean `{near}`?"
            )
    found += [
        f'{source}: this `{name}` is not under the key "event" of the outermost object, so such '
        "lines are skipped; read the format with --map"
        for name, source in reader.nested.items()
        if vocabulary.named(name)
    ]
    found = [*found[:20], *reader.listing.gaps, *reader.listing.warnings, *reader.warnings]
    return found + [f"{source}: skipped, since it seems cut off" for source in reader.cut.values()]
