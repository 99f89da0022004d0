"""From the records of a log to a verdict."""

import os
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import chain, islice
from pathlib import Path
from typing import Any, Final, Literal

from accordant_common.errors import AccordantError
from accordant_common.text_files import printable
from accordant_runtime.contract import Module, NodeId, Role

from accordant.conformance.logs.decide import Limits, Unexplained, decide, passes
from accordant.conformance.logs.events import MISSING, Line, Vocabulary
from accordant.conformance.logs.execution_search import Search, path
from accordant.conformance.logs.files import LogError, Reader, Source
from accordant.conformance.logs.nodes import Decoder, Logged, Members, find_members, resolved
from accordant.conformance.logs.rotation import is_oldest_first
from accordant.conformance.logs.spool import Spool, Store
from accordant.conformance.logs.system import Freedoms, Steps, System
from accordant.model.system import Model

ATTEMPTS: Final = 100_000
"""The default number of steps that are tried for one line."""

_ADVICE: Final = 600
"""The steps that are tried for one line, to see whether an option would help."""

_EARLY: Final = 10
"""The value of `--mid-run` that is advised, if one of a node's very first lines is rejected."""


@dataclass(frozen=True)
class LogOptions:
    """How to check a log. `build` returns the module's `Cluster` and a fresh node for each member.

    `goes_on` gets the number of explained lines and of all lines, and returns False to stop.
    """

    build: Callable[[Members], tuple[Any, Mapping[NodeId, Role]]]
    nodes: Mapping[str, int | Sequence[str]] = field(default_factory=dict)
    logged: Sequence[str] = ()
    optional: Sequence[str] = ()
    unsynced: Sequence[str] = ()
    mid_run: int = 0
    never_crashes: Collection[str] = ()
    attempts: int = ATTEMPTS
    goes_on: Callable[[int, int], bool] = lambda *_: True


@dataclass(frozen=True)
class LogVerdict:
    """The result. `deviates` only if no execution explains the line; `bounds` say why `unknown`.

    `hidden` has the events that each role does not log, and `inferred` counts the steps without a
    line in the execution that was found. `lost` has its lines that a crash undid, and `assumed`
    what it takes from before the log; it ends in `search.furthest`. `absent` lists the fields that
    no line has. `advice` names options with which a rejected line is explained.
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
    search: Search
    lost: Sequence[str]
    assumed: Sequence[str]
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
    read, kinds = _read(vocabulary, decoder, reader, records)
    members = find_members(module, kinds, decoder.nodes, options.nodes)
    if bare := bool(decoder.bare):
        owners = {module.ORDEREDS[s.name].__class__.__name__: o for s, o in model.owners.items()}
        decoder.find_owners(
            resolved(vocabulary, members, read),
            lambda name, n: members.roles[n] == owners[name].result.name,
        )
    store, events = Store(), 0
    own = {node: Spool[Line](store) for node in members.roles}
    writers: dict[str, set[NodeId]] = defaultdict(set)
    present: dict[tuple[str, str], bool] = {}
    for line in resolved(vocabulary, members, read):
        line.values = decoder.fields(line) if bare else line.fields
        line.fields, line.rank = (), len(own[line.node])
        if line.variables:
            role = members.roles[line.node]
            line.variables = decoder.variables(line, role, vocabulary.variables[role])
        own[line.node].append(line)
        writers[line.source.file].add(line.node)
        events += line.counts
        for layout, value in zip(line.event.layouts, line.values, strict=True):
            name = line.event.name, layout.name
            present[name] = present.get(name, False) or value is not MISSING
    del read
    # A cut file with several nodes ends at the same moment for all of them.
    cut = {n for n, x in own.items() if x and x[-1].source.file in reader.cut}
    cut = {node for node in cut if len(writers[own[node][-1].source.file]) == 1}

    steps = Steps(model, module, vocabulary)

    def build(options: LogOptions, members: Members = members) -> System:
        every = {node: own.get(node) or Spool(store) for node in members.roles}
        stated, optional, unsynced = (
            vocabulary.listed(f"--{name}", getattr(options, name))
            for name in ("logged", "optional", "unsynced")
        )
        logged = Logged(vocabulary, members, every, stated, optional)
        cluster, code = options.build(members)
        return System(
            steps,
            members,
            cluster,
            code,
            every,
            decoder.ordered,
            Freedoms(logged, unsynced, options.mid_run),
            cut,
            options.never_crashes,
        )

    def retry(patience: int = 1, **changes: Any) -> Search | None:
        """Return a search that gets past the line with other options."""
        other = replace(options, **changes)
        with suppress(AccordantError):  # more nodes may need constants, or violate an assumption
            nodes = find_members(module, kinds, decoder.nodes, other.nodes)
            if found is not None and passes(
                again := Search(build(other, nodes)), found.line, short, patience
            ):
                return again
        return None

    limits = Limits(options.attempts, options.goes_on)
    short = Limits(min(_ADVICE, options.attempts), options.goes_on)
    decision = decide(lambda: build(options), limits)
    search, found, bounds = decision.search, decision.found, decision.bounds
    system = search.system
    if found is not None and found.line.source.unfinished and not bounds:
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
    elif found is None and all(map(system.is_assumed, chain(*own.values()))):
        bounds = ["every line may be from before the log, so none was checked; give a longer log"]
    explained = events
    if found is not None:
        reached, blamed = islice(system.order, search.level), found.line.source[:2]
        explained = sum(line.counts and line.source[:2] != blamed for line in reached)
    advice: list[str] = []
    if found is not None and not system.impossible(found.line) and bounds != ["out of time"]:
        guessed = [r for r in system.nodes if r not in module.SINGLE and r not in options.nodes]
        advice += _advice(system, options, found.line, guessed, reader, retry)
    warnings = _warnings(vocabulary, reader) + _file_warnings(reader, writers)
    if found is not None:
        warnings += _order_warning(reader, writers, found.line.node)
    return LogVerdict(
        "unknown" if bounds else "conforms" if found is None else "deviates",
        events,
        explained,
        reader.total - events,
        decision.work,
        system.nodes,
        _hidden(system),
        [".".join(name) for name, shown in present.items() if not shown],
        dict(sorted(decision.trail.inferred.items())),
        [*map(printable, warnings)],
        search,
        decision.trail.lost,
        decision.trail.assumed,
        found,
        bounds,
        advice,
        list(reader.lengths),
        left_out,
    )


def _left_out(vocabulary: Vocabulary, reader: Reader) -> tuple[dict[str, str], list[str]]:
    """Return the reason for each file that was left out, and those that may have events."""
    reasons, unread = {}, []
    for file, why in reader.listing.left_out.items():
        names = (record.get("event") for record in reader.sample(file))
        if any(isinstance(name, str) and vocabulary.named(name) for name in names):
            why += ", but has events of the spec"
            unread.append(str(file))
        elif os.path.isdir(file) or (os.path.exists(file) and not os.access(file, os.R_OK)):
            unread.append(str(file))
        reasons[str(file)] = why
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


def _order_warning(reader: Reader, writers: Mapping[str, set[NodeId]], node: NodeId) -> list[str]:
    """Return a doubt about the order of a node's files, unless their times confirm it."""
    files = [file for file in reader.listing.files if node in writers.get(str(file.path), ())]
    if len(files) < 2 or is_oldest_first(files):
        return []
    return [
        f"the lines of {node} were read from {', '.join(str(file.path) for file in files)}, but "
        "their times do not confirm that order; if it is wrong, give them by name, oldest first"
    ]


def _advice(
    system: System,
    options: LogOptions,
    line: Line,
    guessed: Iterable[str],
    reader: Reader,
    retry: Callable[..., Search | None],
) -> Iterator[str]:
    """Yield the options with which a rejected line is explained, and when they are right."""
    for role in guessed:
        if retry(4, nodes={**options.nodes, role: (count := len(system.nodes[role])) + 1}):
            yield (
                f"the number of {role} nodes was guessed from the log; if there were more than "
                f"{count}, give it, as in --nodes {role}={count + 1}"
            )
    occurring = {one.event for one in system.order}
    crashes = any(event.kind == "crash" for event in occurring)
    if crashes and not options.unsynced and retry(unsynced=["all"]):
        yield "if the program logs a step before its writes are synced, say so with --unsynced"
    shown = {event for event in occurring if event.kind in ("receive", "timeout")}
    optional = [*options.optional, *map(str, shown)]
    if shown and (search := retry(optional=optional)):
        hidden = (move for _, move in path(search.furthest[0]) if move.line is None)
        needed = (
            m.event for m in hidden if system.logged(m.node, m.event, m.packet and m.packet[1])
        )
        if events := ",".join(sorted(set(map(str, shown.intersection(needed))))):
            yield f'if the program logs these events only sometimes, say so: --optional "{events}"'
    oldest = {file.log: file for file in reversed(reader.listing.files)}.values()
    rotated = sorted(file.path for file in oldest if file.date or file.age is not None)
    if not options.mid_run and (rotated or line.rank < 3) and retry(mid_run=_EARLY):
        deleted = f" because rotation deleted a file before {rotated[0]}" if rotated else ""
        yield f"if the log begins in mid-run{deleted}, say so with --mid-run {_EARLY}"


def _read(
    vocabulary: Vocabulary,
    decoder: Decoder,
    reader: Reader,
    records: Iterable[tuple[Source, Mapping[str, Any]]],
) -> tuple[Spool[Line], list[Line]]:
    """Return all lines, with the module's values as their `fields`, and the first of each kind."""
    lines, previous, telling = Spool[Line](Store()), None, False
    kinds: dict[tuple[Any, ...], Line] = {}
    for source, record in records:
        try:
            if (line := vocabulary.line(source, record)) is None:
                continue
            line.fields = decoder.fields(line)
            decoder.note_variables(line, vocabulary.variables.values())
        except LogError:
            if not source.unfinished:
                raise
            reader.cut[source.file] = source
            continue
        line.position, line.counts, previous = len(lines), source[:2] != previous, source[:2]
        telling = telling or bool(line.event.name or line.variables)
        if (kind := (line.node, line.events, line.peer)) not in kinds:
            kinds[kind] = line.copy()
        lines.append(line)
    for name, source in reader.damaged.items():
        if vocabulary.named(name):  # skipping it could hide a deviation, or cause one
            raise LogError(
                f"{source}: this `{name}` event is not a complete JSON object on one line; if the "
                "file is indented JSON, convert it with `jq -c '[.] | flatten[]'`; otherwise "
                "repair or remove the line, or read the format with --map"
            )
    if not telling:
        unknown = list(islice(vocabulary.unknown, 8))
        found = (
            f"  the log has: {', '.join(f'{name:.40}' for name in unknown)}"
            if unknown
            else '  a line should look like {"node": "n1", "event": "NAME", …}'
        )
        report = [
            f"none of the log's {reader.total:,} lines is a message, request, output or "
            "timeout of the spec",
            *(f"  {warning}" for warning in _warnings(vocabulary, reader)),
            *(f"  left out {file}: {why}" for file, why in reader.listing.left_out.items()),
            found,
            f"  the spec has: {vocabulary.listing()}",
            "  to translate another format, use --map FILE.py:FUNCTION",
        ]
        raise LogError("\n".join(map(printable, report)))
    return lines, list(kinds.values())


def _hidden(system: System) -> dict[str, list[str]]:
    found = {}
    for role, nodes in system.nodes.items():
        logging = [node for node in nodes if system.lines[node]]
        optional = {event for node in nodes for event in system.logged.optional[node]}
        found[role] = [
            f"{event} (optional)" if event in optional else str(event)
            for event in system.vocabulary.events
            if (role in event.roles if event.name else event in system.handlers[role])
            and event.kind != "start"
            and not (logging and system.logged(logging[0], event))
        ]
    return found


def _warnings(vocabulary: Vocabulary, reader: Reader) -> list[str]:
    found = list(vocabulary.advice.values())
    for name, source in vocabulary.unknown.items():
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
