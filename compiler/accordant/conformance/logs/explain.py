"""What the spec allowed at a line that the search could not explain."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice
from typing import Any, NamedTuple, assert_never

from accordant_runtime.contract import NodeId
from accordant_runtime.integers import show

from accordant.conformance.abstraction import Unnamed
from accordant.conformance.logs.events import EFFECTS, MISSING, Event, Line
from accordant.conformance.logs.execution_search import Search, path
from accordant.conformance.logs.guards import Guard, bypassing, disabling, required
from accordant.conformance.logs.handlers import Handler
from accordant.conformance.logs.moves import Due, Move, State
from accordant.conformance.logs.system import System
from accordant.conformance.logs.unsynced import Changes
from accordant.finite.domains import OTHER, Row, lookup
from accordant.model.layout import (
    FieldLayout,
    Flat,
    Stored,
    StoredLeaf,
    StoredMap,
    StoredOption,
    StoredProduct,
    StoredSet,
    StoredVariant,
    VariableLayout,
    flat_text,
    leaves,
    symbols_in,
)
from accordant.model.sorts import ListSort, MapSort, OpaqueSort, SetSort
from accordant.model.term import BOOL, Sort, Symbol

_SHOWN = 8

_EMPTY = ("0", "false", "none", "{}", "[]")
"""Map entries with these values are left out, unless the line mentions their key."""

type _Keys = Sequence[tuple[FieldLayout, Any]]


class Explanation(NamedTuple):
    """Why a line is not explained, in one of the executions that explain all lines before it.

    `before` has the earlier values of the variables that the faulty step read and then changed.
    `guards` are the conditions that keep the spec from having the line's effect.
    """

    reason: str
    allowed: tuple[str, ...] = ()
    variables: tuple[tuple[str, str], ...] = ()
    handlers: tuple[tuple[str, str], ...] = ()
    before: tuple[tuple[str, str], ...] = ()
    guards: tuple[Guard, ...] = ()


def _column(system: System, sort: Sort, value: Any) -> str:
    declaration = system.sorts.get(sort)
    if isinstance(value, Unnamed) or value == OTHER:
        return "_"
    if sort == BOOL:
        return str(value).lower()
    if isinstance(declaration, ListSort):
        return f"[{_few([_row(system, declaration.element, row) for row in value])}]"
    if isinstance(declaration, SetSort):
        return f"{{{_few(sorted(_row(system, declaration.element, row) for row in value))}}}"
    if isinstance(declaration, MapSort):
        inner = declaration.value
        entries = [
            _row(system, declaration.key, key) + (f": {_row(system, inner, row)}" if inner else "")
            for key, row in value
        ]
        return f"{{{_few(sorted(entries))}}}"
    if isinstance(declaration, OpaqueSort) or isinstance(value, int):
        return f"{show(value):.80}"
    if hasattr(value, "number"):
        owner = getattr(value, "owner", "")
        return f"[{value.number}, {owner}]" if owner else str(value.number)
    return str(value)


def _few(texts: Sequence[str]) -> str:
    return ", ".join([*texts[:_SHOWN], *(["…"] if len(texts) > _SHOWN else [])])


def _row(system: System, shape: Flat, row: Sequence[Any]) -> str:
    columns = zip(leaves(shape), row, strict=True)
    return flat_text(shape, [_column(system, sort, value) for sort, value in columns])


def _field(system: System, layout: FieldLayout, value: Any) -> str:
    if value is MISSING:
        return "_"
    if layout.optional:
        return next((f"some {_row(system, layout.shape, row)}" for row in value), "none")
    return _row(system, layout.shape, (value,) if layout.member else value)


def describe(system: System, event: Event, fields: Sequence[Any], peers: Iterable[Any] = ()) -> str:
    """Return an event as `send Vote(term=3) to a`."""
    pairs = zip(event.layouts, fields, strict=True)
    parts = [f"{layout.name}={_field(system, layout, value)}" for layout, value in pairs]
    text = f"{event}({', '.join(parts)})" if parts else str(event)
    named = [peer for peer in dict.fromkeys(peers) if peer is not None]
    return f"{text} {'to' if event.kind == 'send' else 'from'} {_few(named)}" if named else text


def _declared(system: System, node: NodeId) -> list[VariableLayout]:
    return list(system.variables[system.members.roles[node]].values())


def _read_by(system: System, node: NodeId, handlers: Iterable[Handler]) -> list[VariableLayout]:
    read = {symbol for handler in handlers for symbol in handler.reads}
    return [v for v in _declared(system, node) if not read.isdisjoint(symbols_in(v.stored))]


def variable_texts(
    system: System, node: NodeId, variables: Iterable[VariableLayout], line: Line | None = None
) -> dict[str, str]:
    """Return the current values of a node's variables; maps begin with the keys in a line."""
    now, found = system.state.structure, {}
    keys = [] if line is None else list(zip(line.event.layouts, line.fields, strict=True))
    for variable in variables:
        rows: dict[Symbol, list[Row]] = {}
        for symbol in symbols_in(variable.stored):
            table = now.relations[symbol] if symbol.result == BOOL else now.functions[symbol]
            rows[symbol] = [row for row in table if row[0] == node]
        found[variable.name] = _stored(system, keys, variable.stored, (node,), rows)
    return found


def _stored(
    system: System, keys: _Keys, stored: Stored, at: Row, rows: Mapping[Symbol, Sequence[Row]]
) -> str:
    """Return the value for a node and map keys. `rows` are the rows that begin with these."""
    now = system.state.structure

    def cell(symbol: Symbol) -> Any:
        if symbol.result == BOOL:
            return at in now.relations[symbol]
        return lookup(symbol, now.functions[symbol], at)

    def contents(symbol: Symbol, shape: Flat) -> list[str]:
        return sorted(_row(system, shape, row[len(at) :]) for row in rows.get(symbol, ()))

    match stored:
        case StoredLeaf():
            return _column(system, stored.symbol.result, cell(stored.symbol))
        case StoredVariant():
            return _row(system, stored.shape, [cell(symbol) for symbol in stored.symbols])
        case StoredOption():
            return next((f"some {x}" for x in contents(stored.symbol, stored.content)), "none")
        case StoredSet():
            return f"{{{_few(contents(stored.symbol, stored.element))}}}"
        case StoredProduct():
            parts = (_stored(system, keys, part, at, rows) for part in stored.parts)
            return f"{stored.record or ''}({', '.join(parts)})"
        case StoredMap():
            return _map(system, keys, stored, at, rows)
    assert_never(stored)


def _map(
    system: System, keys: _Keys, stored: StoredMap, at: Row, rows: Mapping[Symbol, Sequence[Row]]
) -> str:
    """Return a map, beginning with the keys in the line. The key `_` stands for all others."""
    groups: dict[Row, dict[Symbol, list[Row]]] = {
        value: {}
        for layout, value in keys
        if layout.shape == stored.key and isinstance(value, tuple)
    }
    mentioned, end = set(groups), len(at) + len(leaves(stored.key))
    for symbol in symbols_in(stored):
        for row in rows.get(symbol, ()):
            groups.setdefault(row[len(at) : end], {}).setdefault(symbol, []).append(row)
    entries = {
        key: (_row(system, stored.key, key), _stored(system, keys, stored.value, at + key, own))
        for key, own in groups.items()
    }
    dense = any(name == "_" and text not in _EMPTY for name, text in entries.values())
    shown = sorted(
        (key not in mentioned, f"{name}: {text}")
        for key, (name, text) in entries.items()
        if dense or key in mentioned or text not in _EMPTY
    )
    return f"{{{_few([entry for _, entry in shown])}}}"


def _differences(system: System, line: Line, due: Due) -> list[str]:
    """Return how a line differs from an effect with the same event."""
    found = [
        f"`{layout.name}` is {_field(system, layout, own)}, "
        f"but the spec allows {_field(system, layout, other)}"
        for layout, own, other in zip(line.event.layouts, line.fields, due.fields, strict=True)
        if own is not MISSING and own != other
    ]
    if line.peer is not None and line.peer not in due.receivers:
        receivers = _few(list(dict.fromkeys(due.receivers)))
        found.append(f"the receiver is {line.peer}, but the spec allows {receivers}")
    return found


def worth_logging(system: System, line: Line) -> list[str]:
    """Return the hidden events on which a line depends most directly, as "`send Vote` at Voter".

    For an effect, these are the triggers of the steps that have it, and of the steps that change
    what those read. For a receive, it is the send. Failing that, any hidden trigger may matter.
    """
    node, event, roles = line.node, line.event, system.members.roles
    hidden = [
        (other, trigger)
        for other in roles
        for trigger in system.handlers[roles[other]]
        if trigger.name and not system.logged(other, trigger)
    ]
    own = system.handlers[roles[node]]
    direct = [h for hs in own.values() for h in hs if (event.kind, event.name) in h.emits]
    direct = direct if event.kind in EFFECTS else own.get(event, [])
    stated = (v for v in _declared(system, node) if v.name in (line.variables or ()))
    read = {s for v in (*_read_by(system, node, direct), *stated) for s in symbols_in(v.stored)}
    local = [(other, trigger) for other, trigger in hidden if other == node]
    found = [(n, e) for n, e in local if any(h in direct for h in own[e])]
    if event.kind == "receive":
        send = system.vocabulary.event("", "send", event.name)
        senders = (n for n in system.senders(event) if line.peer in (None, n))
        found += [(n, send) for n in senders if not system.logged(n, send)]
    found += [(n, e) for n, e in local if any(h.action.changed & read for h in own[e])]
    return list(dict.fromkeys(f"`{e}` at {roles[n]}" for n, e in found or hidden))[:4]


def never_sent(system: System, line: Line, later: bool) -> Explanation:
    """Explain a receive whose message has no send line before it."""
    sender, name = line.peer or "any node", line.event.name
    sends = (
        other
        for other in reversed(system.order)
        if (other.event.kind, other.event.name) == ("send", name)
        and line.peer in (None, other.node)
        and other.peer in (None, line.node)
    )
    allowed = (describe(system, line.event, x.fields, [x.node]) for x in islice(sends, _SHOWN))
    reason = f"the log of {sender} has no line that sends this {name} to {line.node}"
    if later:
        reason = f"this {name} is sent only after lines that depend on its being received"
    return Explanation(reason, tuple(dict.fromkeys(allowed)))


def explain(search: Search) -> Explanation:
    """Explain the first line that a search did not explain."""
    system, line = search.system, search.line
    assert line is not None
    if search.mismatch is not None and search.mismatch[0] == line:
        return _mismatch(search, *search.mismatch)
    allowed: dict[str, None] = {}
    for state in reversed(search.furthest):
        search.goto(state)
        allowed = dict.fromkeys(islice(_allowed(search, state, line), 3 * _SHOWN)) | allowed
    state, node, event = search.furthest[0], line.node, line.event
    role = system.members.roles[node]
    steps = ((s, m) for s, m in path(state) if m.node == node and m.event in system.handlers[role])
    origin, last = next(steps, (state, None))
    step = "its last step"
    if last is not None and last.line is not None:
        step = f"`{last.event}` at {last.line.source}"
    handlers = [last.handler] if last is not None and last.handler is not None else []
    dues, earlier = state.dues[search.moves.index[node]], dict[str, str]()
    guards = _guards(search, line, origin, last) if event.kind in EFFECTS else []
    if role not in event.roles:
        reason, handlers = f"{node} is a {role}, which has no `{event}`", []
    elif any(due.required for due in dues):
        reason = f"{step} has effects that {node} must log first"
        alike = [_differences(system, line, due) for due in dues if due.event is event]
        if closest := min(alike, key=len, default=None):
            reason, guards = f"{step} has this effect with other values: {'; '.join(closest)}", []
        search.goto(origin.parent or origin)
        earlier = variable_texts(system, node, _read_by(system, node, handlers), line)
        search.goto(state)
    elif event.kind in EFFECTS:
        every = (handler for own in system.handlers[role].values() for handler in own)
        handlers = [handler for handler in every if (event.kind, event.name) in handler.emits]
        reason = f"no step that {node} can take here has this effect"
        if last is not None and last.line is not None:
            reason = f"{step} does not have this effect, and neither does a hidden step"
    elif event.kind in ("crash", "restart"):
        model = "`stops`, so it cannot restart" if role in system.stops else "`never crashes`"
        reason, handlers = f"the role {role} {model}", []
    elif system.phase(node) == "Down" and _logged_crash(system, line):
        reason, handlers = f"{node} is not running", []
    elif event.kind != "receive":
        reason, handlers = f"{node} cannot start or recover without other lines first", []
    elif (order := system.network.order(event.name)) is not None:
        reason, handlers = f"its `{order}` link cannot deliver this {event.name} here", []
    else:
        reason, handlers = f"no step of {line.peer or 'any node'} has sent this {event.name}", []
    read = _read_by(system, node, handlers or system.handlers[role].get(event, []))
    variables = _known(search, state, line, read)
    return Explanation(
        reason,
        tuple(allowed)[: 2 * _SHOWN],
        tuple(variables.items()),
        tuple((h.action.name, str(h.action.span)) for h in handlers if h.action.span is not None),
        tuple((name, text) for name, text in earlier.items() if text != variables.get(name, text)),
        tuple(dict.fromkeys(guards))[:4],
    )


def _logged_crash(system: System, line: Line) -> bool:
    """Whether the node's last event before a line is a crash. The search may lack that step."""
    own = system.lines[line.node]
    earlier = (own[rank] for rank in reversed(range(line.rank)))
    return next((one.event.kind for one in earlier if one.acts), None) == "crash"


def _known(search: Search, state: State, line: Line, first: list[VariableLayout]) -> dict[str, str]:
    """Return the variables of the line's node that are not unknown, beginning with `first`."""
    every = [*first, *(v for v in _declared(search.system, line.node) if v not in first)]
    known = (v for v in every if (line.node, v.name) not in state.unknown)
    return variable_texts(search.system, line.node, known, line)


def _mismatch(search: Search, line: Line, state: State, change: Changes) -> Explanation:
    """Explain a line whose variables are not those after its step, which makes this change."""
    system, live = search.system, search.system.state
    search.goto(state)
    undo = live.inverse(change)
    live.move(change)
    layouts, reasons = system.variables[system.members.roles[line.node]], []
    differences = search.moves.differences(line)
    variables = _known(search, state, line, [layouts[name] for name in differences])
    for name, correction in differences.items():
        allowed, back = variable_texts(system, line.node, [layouts[name]]), live.inverse(correction)
        live.move(correction)
        stated = variable_texts(system, line.node, [layouts[name]])
        live.move(back)
        reasons.append(f"`{name}` is {stated[name]}, but the spec allows {allowed[name]}")
    live.move(undo)
    return Explanation("; ".join(reasons), (), tuple(variables.items()))


def _guards(search: Search, line: Line, origin: State, last: Move | None) -> list[Guard]:
    """Return why the node's `last` step, or else any next one, lacks the effect of a line."""
    system, node, event = search.system, line.node, line.event
    emitting = [
        (trigger, handler)
        for trigger, own in system.handlers[system.members.roles[node]].items()
        for handler in own
        if (event.kind, event.name) in handler.emits
    ]
    found: list[Guard] = []
    if last is not None and origin.parent is not None:
        search.goto(origin.parent)
        for handler in (handler for trigger, handler in emitting if trigger is last.event):
            if handler is last.handler:
                found += bypassing(system, handler, origin.arguments, event)
            elif last.line is not None:
                sender = last.packet.sender if last.packet else last.line.peer
                known = search.moves.bound(handler, node, last.line.fields, sender)
                found += disabling(
                    system, handler, {v: x for v, x in known.items() if x is not None}
                )
        search.goto(search.furthest[0])
    for trigger, handler in () if found else emitting:
        failing = list(disabling(system, handler, {handler.action.node: node}))
        found += failing or required(handler, trigger, event)
    return found


def _allowed(search: Search, state: State, line: Line) -> Iterator[str]:
    """Yield lines that could have come next."""
    system, moves, node = search.system, search.moves, line.node
    role, dues = system.members.roles[node], state.dues[moves.index[node]]

    def texts(effects: Iterable[Due]) -> list[str]:
        return [describe(system, due.event, due.fields, due.receivers) for due in effects]

    if pending := [due for due in dues if due.required]:
        yield from texts(pending)
        return
    if line.event.kind == "receive":
        senders = system.senders(line.event)
        packets: list[Any] = [system.network.head(sender, node) for sender in senders]
        packets += [
            p for _, p in islice(system.network.inbox(node, line.event.name, senders, ()), 4)
        ]
        for packet in filter(None, packets):
            event = system.vocabulary.event(role, "receive", packet.name)
            yield describe(system, event, packet.fields, [packet.sender])
        return
    for stream in moves.hidden_steps(state, node, guided=False):
        for _, move in islice(stream, 30):
            if move is not None and move.handler is not None:
                now = system.state.structure
                steps = system.machine.enabled(move.handler.action, now, move.known)
                if (arguments := next(steps, None)) is not None:
                    effects = search.effects(state, node, move.handler, arguments)[1]
                    if shown := [due for due in effects if due.required]:
                        yield from (
                            f"{text}, after a hidden `{move.event}`" for text in texts(shown)
                        )
                        break
    if system.phase(node) == "Up":
        triggers = (e for e in system.handlers[role] if e.name and system.logged(node, e))
        yield from map(str, triggers)
