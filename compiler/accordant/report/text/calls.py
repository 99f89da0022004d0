"""Calls to services, in words and as arrows."""

from typing import Literal

from accordant.document.common import Call
from accordant.report.text.sequence_diagram import Event


def call_node(call: Call) -> str:
    """Return the node under which a step is listed."""
    return call.service if call.outcome == "late" or call.caller is None else call.caller


def call_text(call: Call) -> str:
    """Return a step without its node: `line 32: await Table.swap(v0, f0) → true`."""
    service = call.service if call.group is None else f"{call.service}[{call.group}]"
    written = f"{service}.{call.operation}({', '.join(call.arguments)})"
    if call.outcome != "late":
        return f"{_line(call)}: await {written}{_outcome(call)}"
    if call.caller is None:
        return f"late effect of {written}"
    return f"late effect of {written}, called by {call.caller} in {_line(call)} (step {call.since})"


def call_arrow(call: Call) -> Event:
    """Return a step for a diagram: a call that runs, an answer, or else an event of the caller."""
    text = f"{call.operation}({', '.join(call.arguments)})"
    if call.group is not None:  # all instances share a column
        text = f"[{call.group}].{text}"
    if call.outcome == "late":
        return Event("late", call.service, f"{_line(call)}: {text}, late", call.caller)
    text, caller = f"{_line(call)}: {text}{_outcome(call)}", call_node(call)
    kind: Literal["event", "unanswered"] = "unanswered" if call.outcome == "unknown" else "event"
    if call.effect == "now":
        return Event(kind, call.service, text, caller)
    return Event(kind, caller, text, call.service if call.outcome == "answered" else None)


def line_text(line: int, task: str) -> str:
    """Return where a task waits. One with keys is named, since its node has several."""
    return f"line {line}" + f" of {task}" * task.endswith("]")


def _line(call: Call) -> str:
    return line_text(call.place.line, call.task)


def _outcome(call: Call) -> str:
    result, when = call.result, "" if call.since is None else f" in step {call.since}"
    if call.outcome == "delayed":
        return " is delayed"
    if call.outcome == "runs":
        return f" runs{'' if result is None else f' and returns {result}'}, not yet answered"
    if call.outcome == "answered":
        text = " is answered" * (call.effect != "now") if result is None else f" → {result}"
        return text + (when and f" (it ran{when})")
    if call.effect in ("now", "earlier"):
        return (
            f" → timed out, although it {'ran' if result is None else f'returned {result}'}{when}"
        )
    fates = {
        "pending": ", and it may still run",
        "never": ", and it never runs",
        None: ", with an unknown outcome",
    }
    return f" → timed out{fates[call.effect]}"
