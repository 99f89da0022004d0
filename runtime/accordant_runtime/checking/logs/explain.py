"""What the spec allowed at a line that the search could not explain."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Any, NamedTuple

from accordant.model.layout import Flat, StoredLeaf, StoredOption, StoredSet, flat_text, leaves
from accordant.model.sorts import ListSort, MapSort, OpaqueSort, SetSort
from accordant.model.term import BOOL, Sort

from accordant_runtime.checking.logs.events import EFFECTS, MISSING, Event, Line
from accordant_runtime.checking.logs.moves import Due, State
from accordant_runtime.checking.logs.search import Search, path
from accordant_runtime.checking.logs.system import System
from accordant_runtime.contract import NodeId
from accordant_runtime.integers import show

_SHOWN = 8


class Explanation(NamedTuple):
    """Why a line is not explained, in one of the executions that explain all lines before it."""

    reason: str
    allowed: tuple[str, ...] = ()
    variables: tuple[tuple[str, str], ...] = ()
    handlers: tuple[tuple[str, str], ...] = ()


def _column(system: System, sort: Sort, value: Any) -> str:
    declaration = system.sorts.get(sort)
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


def describe(system: System, event: Event, fields: Sequence[Any], peers: Iterable[Any] = ()) -> str:
    """Return an event as `send Vote(term=3) to a`."""
    parts = []
    for layout, value in zip(event.layouts, fields, strict=True):
        if value is MISSING:
            text = "_"
        elif layout.optional:
            text = next((f"some {_row(system, layout.shape, row)}" for row in value), "none")
        else:
            text = _row(system, layout.shape, (value,) if layout.member else value)
        parts.append(f"{layout.name}={text}")
    text = f"{event}({', '.join(parts)})" if parts else str(event)
    named = [peer for peer in dict.fromkeys(peers) if peer is not None]
    return f"{text} {'to' if event.kind == 'send' else 'from'} {_few(named)}" if named else text


def _variables(system: System, node: NodeId) -> Iterator[tuple[str, str]]:
    """Yield the node's scalars, options and sets."""
    now, role = system.state.structure, system.members.roles[node]
    for variable in next(r for r in system.model.roles if r.name == role).variables:
        stored = variable.stored
        if variable.kind in ("ghost", "const") or variable.name == "phase":
            continue
        if isinstance(stored, StoredLeaf):
            symbol = stored.symbol
            is_bool = symbol.result == BOOL
            value = (node,) in now.relations[symbol] if is_bool else now.functions[symbol][node,]
            yield variable.name, _column(system, symbol.result, value)
        elif isinstance(stored, StoredOption | StoredSet):
            shape = stored.content if isinstance(stored, StoredOption) else stored.element
            rows = (row[1:] for row in now.relations[stored.symbol] if row[0] == node)
            texts = sorted(_row(system, shape, row) for row in rows)
            option = f"some {texts[0]}" if texts else "none"
            yield variable.name, f"{{{_few(texts)}}}" if isinstance(stored, StoredSet) else option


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
    allowed: dict[str, None] = {}
    for state in reversed(search.furthest):
        search.goto(state)
        allowed = dict.fromkeys(islice(_allowed(search, state, line), 3 * _SHOWN)) | allowed
    state, node, event = search.furthest[0], line.node, line.event
    role = system.members.roles[node]
    last = next((m for m in path(state) if m.node == node and m.due is None), None)
    step = "its last step"
    if last is not None and last.line is not None:
        step = f"`{last.event}` at {last.line.source}"
    handlers = [last.handler] if last is not None and last.handler is not None else []
    if role not in event.roles:
        reason, handlers = f"{node} is a {role}, which has no `{event}`", []
    elif any(due.required for due in state.dues[search.moves.index[node]]):
        reason = f"{step} has effects that {node} must log first"
    elif event.kind in EFFECTS:
        every = (handler for own in system.handlers[role].values() for handler in own)
        handlers = [handler for handler in every if (event.kind, event.name) in handler.emits]
        reason = f"no step that {node} can take here has this effect"
        if last is not None and last.line is not None:
            reason = f"{step} does not have this effect, and neither does a hidden step"
    elif event.kind in ("crash", "restart"):
        model = "`stops`, so it cannot restart" if role in system.stops else "`never crashes`"
        reason, handlers = f"the role {role} {model}", []
    elif system.phase(node) != "Up":
        reason, handlers = f"{node} is not running", []
    else:
        order = system.network.order(event.name)
        link = "the network" if order is None else f"its `{order}` link"
        reason, handlers = f"{link} cannot deliver this {event.name} here", []
    return Explanation(
        reason,
        tuple(allowed)[: 2 * _SHOWN],
        tuple(_variables(system, node)),
        tuple((h.action.name, str(h.action.span)) for h in handlers if h.action.span is not None),
    )


def _allowed(search: Search, state: State, line: Line) -> Iterator[str]:
    """Yield lines that could have come next."""
    system, moves, node = search.system, search.moves, line.node
    role, dues = system.members.roles[node], state.dues[moves.index[node]]

    def texts(effects: Iterable[Due]) -> list[str]:
        return [describe(system, due.event, due.fields, due.receivers) for due in effects]

    if required := [due for due in dues if due.required]:
        yield from texts(required)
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
