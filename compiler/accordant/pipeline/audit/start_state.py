"""The state in which an audit evaluates the invariant, and what a pass assumes of the real one.

`conformance/audit/verdicts.py` says why a pass is sound under these conditions.
"""

from collections.abc import Collection, Iterator

from accordant_runtime.groups import enum_groups, group_of, service_of

from accordant.conformance.audit.constants import Constants
from accordant.conformance.audit.verdicts import Part, Start
from accordant.emit.code.effects import durability, is_of_task, is_stored
from accordant.model.layout import symbols_in
from accordant.model.system import Model
from accordant.model.term import Sort, Symbol, symbols_of
from accordant.pipeline.audit.service_rows import ServiceRows
from accordant.report.text.instances import listed
from accordant.typecheck.tree import checked
from accordant.upgrade.pairing import periodic

_HISTORIES = ("sent", "requested", "output", "counted", "repeated", "before")


def start_of(rows: ServiceRows, kept: Collection[Symbol], given: Constants, now: int) -> Start:
    """Return the start state, given the symbols that may outlast the nodes' restart.

    `now` is the time in milliseconds since 1970.
    """
    model = rows.tables.model
    unread = {symbol for symbol in kept if symbol not in rows.tables.of}
    clocks = {}
    for service in map(service_of, rows.counts):
        if model.clocks and (clock := model.clocks.clock_of(Sort(service))):
            clocks[clock] = now * model.clocks.units
    return Start(rows.tables, rows.constants or given, unread, dict(_groups(rows)), clocks)


def surviving(protocol: checked.Protocol, model: Model, *, pauses: bool) -> set[Symbol]:
    """Return the state that a restart of all nodes may keep, other than that of tasks.

    If a restart `pauses` a node, it keeps all its variables and timers.
    """
    kept: set[Symbol] = set()
    layouts = {role.name: role.variables for role in model.roles}
    for role in protocol.roles:
        name = role.type.name
        variables = {
            one.name
            for one in role.variables
            if one.kind != "ghost" and not is_of_task(protocol, one)
            if pauses or is_stored(protocol, one)
        }
        for one in layouts[name]:
            if one.is_state or (one.name in variables and not one.is_phase):
                kept.update(symbols_in(one.stored))
        if model.clocks and (pauses or durability(protocol, role).whole):
            timers = {timer.name for timer in {*role.timers} - {*periodic(protocol, name)}}
            kept.update(
                s for s in model.clocks.deadlines if s.holder == name and s.declared in timers
            )
    return kept


def _groups(rows: ServiceRows) -> Iterator[tuple[str, Part]]:
    """Yield the services that may have further groups."""
    for service in {service_of(label) for label in rows.counts if group_of(label)}:
        read = [group_of(label) for label in rows.counts if service_of(label) == service]
        every = enum_groups(rows.tables.module, service)
        if every is None or set(every) != set(read):
            yield service, Part(1, read, is_whole=every is None)


def conditions(start: Start, *, pauses: bool) -> Iterator[str]:
    """Yield what must be true of the real system, for its claims to follow from a pass."""
    model = start.tables.model
    used = {symbol for one in model.properties for symbol in symbols_of(one.formula)}
    yield "from now on, only the spec's operations change these rows"
    under_way = "call or message" if model.messages else "call"
    yield f"no task is running or paused, and no earlier {under_way} is still under way"
    if not pauses:
        yield "the nodes start on these rows as after a crash, and none resumes from a pause"
    if _has_history(model, used - start.tables.of.keys()):
        yield "requests, ghosts and unrecorded outputs count only from now on"
    if timed := [clock.arguments[0].name for clock in start.clocks if clock in used]:
        yield f"`now` in {listed(timed)} is not behind this machine's time, in ms since 1970"
    for service, part in sorted(start.parts.items()):
        if part.is_whole:
            yield f"no other group of {service} has rows"


def _has_history(model: Model, symbols: Collection[Symbol]) -> bool:
    """Whether some symbols record the past, other than the calls of tasks."""
    of_tasks = {name for task in model.tasks for name in (*task.mailbox, *task.ghosts)}
    of_tasks |= {f"{site.service}.{site.operation}" for site in model.calls}
    ghosts = {
        symbol
        for role in (*model.roles, model.ghosts)
        for variable in role.variables
        if variable.kind == "ghost" and variable.name not in of_tasks
        for symbol in symbols_in(variable.stored)
    }
    return any(symbol.kind in _HISTORIES or symbol in ghosts for symbol in symbols)
