"""What small instances have decided, in words: how far they were seen, and how a loop goes on."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator

from accordant.model.system import Model
from accordant.report.text.plurals import plural
from accordant.verdict import (
    Endless,
    Explored,
    PossibilityResult,
    Possible,
    Reachable,
    Skipped,
    Unknown,
)


def seen(instance: Explored) -> str:
    """Say how many states of an instance were visited, and what it leaves open."""
    words = f"{plural(instance.states, 'reachable state')} with {instance.sizes}"
    if not instance.lacks:
        return words
    beyond = f"executions that need another {' or '.join(instance.lacks)}"
    if instance.decides:
        return f"{words}; decided, apart from {beyond}"
    return f"{words}; undecided for {beyond}"


def skipped(instance: Skipped) -> str:
    """Say which instance was not checked completely, and why."""
    return f"skipped {instance.sizes}: {instance.reason}"


def gaps(verdicts: Iterable[object]) -> str:
    """Return `; 2 instances skipped, 1 instance left open`, or nothing if there are none."""
    holding = [verdict for verdict in verdicts if isinstance(verdict, Possible)]
    counts = {
        "skipped": sum(len(verdict.skipped) for verdict in holding),
        "left open": sum(bool(i.lacks and not i.decides) for v in holding for i in v.instances),
    }
    parts = [f"{plural(count, 'instance')} {what}" for what, count in counts.items() if count]
    return f"; {', '.join(parts)}" if parts else ""


def next_command(path: str, name: str, verdict: object) -> str | None:
    """Return the command that may decide an undecided claim, if one is known."""
    if not isinstance(verdict, Unknown) or not verdict.options:
        return None
    return shlex.join(("accordant", "verify", path, "--only", name, *verdict.options))


def assumed(model: Model, result: object) -> Iterator[str]:
    """Yield what a `possible` that holds takes for granted."""
    if not isinstance(result, PossibilityResult) or result.status != "holds":
        return
    granted = ["any request can be made"] * bool(model.requests)
    granted += ["any timer can fire, armed or not"] * bool(model.timers)
    granted += ["every message that was sent can still arrive"] * bool(model.messages)
    if granted:
        yield f"assumes that {'; '.join(granted)}"
    match result.with_loss:
        case Possible(instances=instances):
            decided = plural(sum(not one.lacks for one in instances), "instance")
            yield f"with lost messages no stuck state was found; {decided} fully checked"
        case Unknown(reason=reason):
            yield f"not checked with lost messages: {reason}"


def loss_warning(result: object) -> str | None:
    """Return the warning on a `possible` that lost messages can block."""
    if not isinstance(result, PossibilityResult) or not isinstance(result.with_loss, Reachable):
        return None
    return f"{result.possibility.name} can become unreachable if messages are lost"


def ending(endless: Endless, steps: int) -> str:
    """Say how an execution of so many steps goes on for ever."""
    due = f"after step {endless.since}" if endless.since else "from the initial state"
    what = "the premise holds"
    if endless.values:
        what += f" for {', '.join(f'{name} = {value}' for name, value in endless.values)}"
    first = endless.again + 1
    if first > steps:
        return f"{what} {due}, and the execution can stop here without violating fairness"
    again = f"step {first} repeats" if first == steps else f"steps {first} to {steps} repeat"
    raised = f", each time with a greater {' and '.join(endless.raised)}" if endless.raised else ""
    return f"{what} {due}, and {again} forever{raised}"
