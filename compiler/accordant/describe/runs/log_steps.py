"""The execution that a search found for a log, for an HTML page."""

from dataclasses import replace
from itertools import islice
from typing import Any, Final

from accordant_runtime.contract import NodeId

from accordant.conformance.logs.check import LogVerdict
from accordant.conformance.logs.events import EFFECTS, MISSING, Event
from accordant.conformance.logs.execution_search import Search, path
from accordant.conformance.logs.explain import describe, variable_texts
from accordant.conformance.logs.moves import Move, State
from accordant.conformance.logs.network import Packet
from accordant.report.html.document import ABSENT, Change, Execution, Kind, PageStep

SHOWN: Final = 400
"""How many moves a page shows: the last ones."""

_KINDS: Final[dict[str, Kind]] = {
    "receive": "message",
    "request": "request",
    "timeout": "timeout",
    "crash": "crash",
}


class _Steps:
    """Turns moves into steps. A line that shows an effect is noted at the step that has it."""

    def __init__(self, search: Search, start: State) -> None:
        self.steps: list[PageStep] = []
        self._search, self._system = search, search.system
        self._sent: dict[Packet, int] = {}
        self._delivered: set[Packet] = set()
        self._last: dict[NodeId, int] = {}
        self._now = {node: self._variables(start, node) for node in self._system.members.roles}
        self.initial = {place: text for own in self._now.values() for place, text in own.items()}

    def _variables(self, state: State, node: NodeId) -> dict[str, str]:
        self._search.goto(state)
        layouts = self._system.variables[self._system.members.roles[node]].values()
        return {
            f"{node}.{name}": ABSENT if (node, name) in state.unknown else text
            for name, text in variable_texts(self._system, node, layouts).items()
        }

    def _text(self, event: Event, fields: Any) -> str:
        return describe(self._system, event, fields).removeprefix(f"{event.kind} ")

    def add(self, state: State, move: Move) -> None:
        """Add the move that leads to a state."""
        assert state.parent is not None
        node, event, line, moves = move.node, move.event, move.line, self._search.moves
        shown = moves.next_line(state.parent, node) if state.done > state.parent.done else None
        if event.kind == "variables" or move.due is not None:
            if node in self._last and shown is not None and move.due is not None:
                step = self.steps[self._last[node]]
                sources = dict.fromkeys((*step.choices, str(shown.source)))
                self.steps[self._last[node]] = replace(step, choices=tuple(sources))
            return
        packet = move.packet or next(iter(move.granted), None)
        fields = packet.fields if packet else line.fields if line else None
        text = self._text(event, fields or (MISSING,) * len(event.layouts))
        notes = ["no line" if line is None else str(line.source)]
        notes += [str(shown.source)] if line is None and shown is not None else []
        if state.note is not None and state.note[0] == "assumed":
            text, notes = f"initial {state.note[1]}", ["assumed"]
        elif state.note is not None:
            notes.append(f"undoes {state.note[1]}")
        elif node in state.unsynced:
            notes.append("lost in the next crash")
        elif move.granted or event.kind in EFFECTS:
            notes.append("from before the log")
        elif move.handler is None and event.name:
            notes.append("not handled")
        records = self._records(state, move)
        before, self._now[node] = self._now[node], (after := self._variables(state, node))
        span = move.handler.action.span if move.handler and event.kind != "crash" else None
        received = packet if event.kind == "receive" else None
        self._last[node] = len(self.steps)
        self.steps.append(
            PageStep(
                node=node,
                kind=_KINDS.get(event.kind, "other"),
                event=text,
                name=event.name or event.kind,
                sender=received.sender if received else None,
                sent=self._sent.get(received) if received else None,
                choices=tuple(notes),
                changes=tuple(Change(p, before[p], x) for p, x in after.items() if x != before[p]),
                records=records,
                lines=None if span is None else (span.line, span.end_line),
                up={"crash": False, "restart": True}.get(event.kind),
                duplicate=received in self._delivered
                and not self._system.network.order(event.name),
            )
        )
        self._delivered.update([received] if received else [])
        self._sent |= dict.fromkeys((p for p in state.sent if p != received), self._last[node])

    def _records(self, state: State, move: Move) -> tuple[str, ...]:
        if move.handler is None or state.parent is None:
            return ()
        self._search.goto(state.parent)
        effects: dict[tuple[Event, Any], list[NodeId]] = {}
        for event, fields, receiver in self._system.effects(move.handler, state.arguments):
            effects.setdefault((event, fields), []).append(receiver)
        verb = "did not yet send" if move.node in state.unsynced else "sent"
        return tuple(
            f"{verb} {self._text(event, fields)} to {', '.join(dict.fromkeys(receivers))}"
            if event.kind == "send"
            else f"output {self._text(event, fields)}"
            for (event, fields), receivers in effects.items()
        )


def log_execution(verdict: LogVerdict) -> Execution | None:
    """Return the last steps of the execution, and then the line that it does not explain."""
    search, found = verdict.search, verdict.line
    end = search.furthest[0]
    moves = list(islice(path(end), SHOWN))[::-1]
    start = (moves[0][0].parent if moves else None) or end
    log = _Steps(search, start)
    for state, move in moves:
        log.add(state, move)
    remarks = [f"The first {start.depth:,} moves of the search are omitted."] * bool(start.depth)
    title, ending = "An execution that explains the log", ""
    if found is not None:
        line, why = found.line, found.explanation
        title = f"{line.source} is not explained"
        ending = "; ".join([f"{title}: {why.reason}", *(guard.remark for guard in why.guards)])
        remarks += ["This execution ends before that line is reached."] * (not found.first)
        notes = (str(line.source), "not explained")
        log.steps.append(PageStep(line.node, "other", found.event, "not explained", choices=notes))
    if not log.steps:
        return None
    return Execution(
        title=title,
        tone="plain" if found is None else "bad" if verdict.status == "deviates" else "open",
        nodes={role: tuple(nodes) for role, nodes in verdict.nodes.items()},
        initial=log.initial,
        steps=tuple(log.steps),
        remarks=tuple(remarks),
        ending=ending,
    )
