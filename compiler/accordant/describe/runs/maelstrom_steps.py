"""A run of Maelstrom programs, for an HTML page. Only their messages can be seen."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import islice
from typing import Final

from accordant_runtime.codec import Json

from accordant.report.html.document import Execution, Kind, PageStep, Tone
from accordant.report.html.runs import ending_of, titled
from accordant.testing.maelstrom import services
from accordant.testing.maelstrom.run import Run
from accordant.testing.maelstrom.workload import text_of, type_of

_AFTER_UPDATE: Final = 6
"""How many of the messages that a node sends after an update are drawn."""

_LAST: Final = 40
"""How many messages before the end are drawn."""

_CLIENTS: Final = "clients"
_NETWORK: Final = "network"


def _selected(run: Run, nodes: Sequence[str]) -> tuple[list[int], int]:
    """Return the indices of the messages to draw, and that of the first one after the failure."""
    log = [envelope for _, envelope, _ in run.network.log]
    blamed, updates = ({call.client for call in calls} for calls in (run.blamed, run.updates))
    found = {n for n, one in enumerate(log) if {one["src"], one["dest"]} & blamed}
    answered = found and all(call.outcome != "open" for call in run.blamed)
    end = max(found) + 1 if answered else len(log)
    found.update(range(max(0, end - _LAST), end))
    for index, one in enumerate(log[:end]):
        if one["src"] in updates or one["dest"] in updates:
            found.add(index)
        if one["src"] in updates:
            own = (n for n in range(index, end) if log[n]["src"] == one["dest"])
            inner = (n for n in own if log[n]["dest"] in (*nodes, *services.NAMES))
            found.update(islice(inner, _AFTER_UPDATE))
    return sorted(found), end


class _Steps:
    """Turns messages into steps. What a node sends in a row is one step, and a reply needs none."""

    def __init__(self, nodes: Sequence[str]) -> None:
        self.steps: list[PageStep] = []
        self._nodes = nodes
        self._sent: dict[int, int] = {}
        self._received: dict[tuple[str, str, str], int] = {}
        self._sending: tuple[int, float, str, bool] | None = None

    def _lane(self, name: str) -> str:
        return name if name in self._nodes or name in services.NAMES else _CLIENTS

    def add(self, at: float, step: PageStep) -> None:
        self.steps.append(replace(step, choices=(f"at {at:.3f} s", *step.choices)))

    def send(self, at: float, index: int, envelope: Json, lost: bool) -> None:
        src, dest, body = envelope["src"], envelope["dest"], envelope["body"]
        if self._lane(src) == _CLIENTS:
            return
        text, to, last = text_of(body), f"{dest} (lost)" if lost else dest, len(self.steps) - 1
        cause = self._received.get((src, dest, repr(body.get("in_reply_to"))))
        if cause is None or lost:
            if self._sending == (last, at, text, lost) and self.steps[last].node == src:
                event = self.steps[last].event.replace(": ", f", {to}: ", 1)
                self.steps[last] = replace(self.steps[last], event=event)
            else:
                self.add(
                    at, PageStep(src, "other", f"sends to {to}: {_short(text)}", type_of(body))
                )
            cause = len(self.steps) - 1
            self._sending = cause, at, text, lost
        records = (*self.steps[cause].records, f"sent {text} to {to}")
        self.steps[cause], self._sent[index] = replace(self.steps[cause], records=records), cause

    def receive(self, at: float, index: int, envelope: Json, note: str | None) -> None:
        src, dest, body = envelope["src"], envelope["dest"], envelope["body"]
        if "msg_id" in body:
            self._received[dest, src, repr(body["msg_id"])] = len(self.steps)
        node, sender, text = self._lane(dest), self._lane(src), text_of(body)
        kind: Kind = "request" if sender == _CLIENTS else "message"
        event = f"{_short(text)} ({note})" if note else _short(text)
        step = PageStep(node, kind, event, type_of(body), sender, self._sent.get(index))
        self.add(at, replace(step, choices=(text,) * (text != _short(text))))


def _short(text: str) -> str:
    return text if len(text) <= 60 else f"{text[:59]}…"


def maelstrom_execution(run: Run, role: str, nodes: Sequence[str]) -> Execution:
    """Return the updates and partitions of a run, and its last messages up to the failure."""
    network, steps = run.network, _Steps(nodes)
    shown, end = _selected(run, nodes)
    stale = run.violation is not None and run.violation.kind == "liveness"
    notes = {call.client: "last read" if stale else "not explained" for call in run.blamed}
    # Each moment has the length of the log at that time, which orders those of one poll.
    moments = [(network.log[n][0], n, 2, n) for n in shown]
    moments += [(*network.arrivals[n], 1, n) for n in shown if n in network.arrivals]
    moments += [(at, length, 0, n) for n, (at, length, _) in enumerate(run.partitions)]
    for at, _, kind, index in sorted(m for m in moments if m[1] < end or end == len(network.log)):
        if kind == 0:
            steps.add(at, PageStep(_NETWORK, "other", run.partitions[index][2], "partition"))
            continue
        _, envelope, lost = network.log[index]
        if kind == 2:
            steps.send(at, index, envelope, lost)
        if kind == 1 or envelope["dest"] not in nodes:
            steps.receive(at, index, envelope, notes.get(envelope["dest"]))
    used = {_CLIENTS, *(step.node for step in steps.steps)}
    lanes = {
        "Test harness": tuple(n for n in (_NETWORK, *services.NAMES, _CLIENTS) if n in used),
        role: tuple(nodes),
    }
    tone: Tone = "open" if run.undecided else "plain"
    title, ending = f"Seed {run.seed}", run.undecided or ""
    if (found := run.violation) is not None:
        title, tone = titled(found.kind, found.name), "bad"
        ending = ending_of(found.kind, found.name, found.detail)
    remark = (
        f"{len(shown):,} of {len(network.log):,} messages are drawn: each update with the next "
        f"{_AFTER_UPDATE} messages of its node, and the last {_LAST}. The programs' variables and "
        "timers cannot be seen."
    )
    return Execution(title, tone, lanes, {}, tuple(steps.steps), (remark,), ending=ending)
