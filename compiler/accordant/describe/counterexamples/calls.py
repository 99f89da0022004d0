"""Calls to services as the spec wrote them, and not as the steps that `model/calls.py` lists.

Everything here works on text, so it serves executions of the model and runs of generated code.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Final, Literal

from msgspec.structs import replace

from accordant.document.common import Call, Place
from accordant.model.layout import FieldLayout
from accordant.model.system import Action, CallSite, Model, PublicOperation, Requested, TimedOut
from accordant.report.text.calls import line_text

type Kind = Literal["runs", "answered", "unknown", "delayed", "lands"]

_KINDS: Final[tuple[Kind, ...]] = ("runs", "answered", "unknown", "delayed", "lands")

_DOES: Final = {
    "runs": "the call of",
    "answered": "the code after",
    "unknown": "an unknown outcome of",
    "delayed": "a delay of",
}


@dataclass(frozen=True, slots=True)
class CallEvent:
    """What one step does to a call. One that lands has no `caller`, and any site of its operation.

    `identity` tells equal delayed calls apart.
    """

    site: CallSite
    kind: Kind
    caller: str | None
    keys: tuple[str, ...]
    arguments: tuple[str, ...]
    result: str | None = None
    identity: str | None = None

    @property
    def copy(self) -> object:
        """What a delay and the landing of the same call have in common."""
        return self.site.lands, self.identity, self.arguments


@dataclass(frozen=True, slots=True)
class Moment:
    """A step of a `node`, or of time if that is None. A `quiet` one changes nothing but a task.

    One that `crashes` ends the node's tasks, as an upgrade also does.
    """

    node: str | None
    event: CallEvent | None = None
    quiet: bool = False
    crashes: bool = False


@dataclass(frozen=True, slots=True)
class Entry:
    """One step of a report: the indices of the `steps` that it stands for, and their call."""

    steps: tuple[int, ...]
    call: Call | None = None


def site_of(model: Model, request: str) -> tuple[CallSite, Kind] | None:
    """Return the call of which a request is an event, if it is one."""
    events = ((site, kind) for site in model.calls for kind in _KINDS)
    return next((one for one in events if getattr(*one) == request), None)


def result_of(model: Model, site: CallSite) -> FieldLayout | None:
    """Return the field in which a call's answer has its result, if the operation has one."""
    fields = {layout.name: layout.fields for layout in model.requests}
    return next(iter(fields[site.answered][len(fields[site.unknown]) :]), None)


def call_event(
    site: CallSite, kind: Kind, node: str, fields: Sequence[str], result: str | None
) -> CallEvent:
    """Return the event of a node's request. `result` is that of the operation or of the answer."""
    rest = list(fields[:-1] if kind == "answered" and result is not None else fields)
    identity = rest.pop(0) if kind in ("delayed", "lands") else None
    if kind == "lands":
        return CallEvent(site, kind, None, (), tuple(rest), result, identity)
    caller = rest.pop(0) if kind in ("runs", "delayed") else node
    keys, arguments = tuple(rest[: site.keys]), tuple(rest[site.keys :])
    return CallEvent(site, kind, caller, keys, arguments, result, identity)


def call_of(event: CallEvent) -> Call:
    """Return an event by itself, without what came before it."""
    site, kind, span = event.site, event.kind, event.site.span
    return Call(
        caller=event.caller,
        task=_keyed(site.task, event.keys),
        service=site.service,
        operation=site.operation,
        group=event.arguments[0] if site.grouped else None,
        arguments=list(event.arguments[1:] if site.grouped else event.arguments),
        place=Place(span.source.path, span.line, span.column, span.end_line, span.end_column),
        outcome="late" if kind == "lands" else kind,
        effect="now" if kind in ("runs", "lands") else None,
        result=event.result,
        since=None,
    )


def folded(
    moments: Sequence[Moment], cuts: Collection[int] = (), given: Sequence[int] | None = None
) -> list[Entry]:
    """Return the steps of a report. None has steps from both sides of a state in `cuts`.

    An outcome joins the step in which its call ran if it follows at once. If it is quiet, steps of
    other nodes may lie between: they commute with it, so the order shown is a real one too. A delay
    joins the unknown outcome, or the effect if that comes first. Calls refer to steps by their
    numbers in the report, unless the numbers of the moments are `given`.
    """
    entries: dict[int, Entry] = {}  # by a step of each, in the order of the report
    waiting: dict[object, tuple[int, Call]] = {}  # by task: the last step of its call
    flying: dict[object, tuple[object, int, Call]] = {}  # by delayed call: its task and step
    for index, moment in enumerate(moments):
        if (event := moment.event) is None:
            if moment.crashes:
                waiting = {t: one for t, one in waiting.items() if one[1].caller != moment.node}
            entries[index] = Entry((index,))
            continue
        call, copy = call_of(event), event.copy
        task: object = event.caller, event.site.task, event.keys
        if event.kind == "lands":
            if copy in flying:
                task, at, first = flying.pop(copy)
                call = replace(first, outcome="late", effect="now", result=call.result, since=at)
                if waiting.get(task) == (at, first):
                    waiting[task] = index, call
                    # It is slow, but not late. A scenario may end with the landing that it names.
                    if index + 1 < len(moments) and not any(at < cut <= index for cut in cuts):
                        waiting[task] = index, (call := replace(call, outcome="runs", since=None))
                        entries[index] = Entry((*entries.pop(at).steps, index), call)
                        continue
        elif event.kind in ("runs", "delayed"):
            waiting[task] = index, call
            if event.kind == "delayed":
                flying[copy] = task, index, call
        elif task in waiting:
            at, first = waiting.pop(task)
            together = not any(at < cut <= index for cut in cuts)
            between = (m for m in moments[at + 1 : index] if not (m.event and m.quiet))
            own = any(one.node in (None, moment.node) for one in between)
            moves = moment.quiet and not own and index + 1 < len(moments)
            call = replace(call, result=first.result, effect="earlier", since=at)
            if first.outcome == "delayed":
                call = replace(call, effect="pending", since=None)
                if together:
                    del entries[at]
                    entries[at] = Entry((at, index), call)
                    continue
            elif first.outcome == "runs" and together and (moves or next(reversed(entries)) == at):
                entries[at] = Entry(
                    (*entries[at].steps, index), replace(call, effect="now", since=None)
                )
                continue
        elif event.kind == "unknown":
            call = replace(call, effect="never")
        entries[index] = Entry((index,), call)
    number = numbers([*entries.values()]) if given is None else dict(enumerate(given, 1))
    return [
        Entry(one.steps, replace(one.call, since=number[one.call.since + 1]))
        if one.call is not None and one.call.since is not None
        else one
        for one in entries.values()
    ]


def numbers(entries: Sequence[Entry]) -> dict[int, int]:
    """Return the number of each step in the report, both counted from 1."""
    return {index + 1: number for number, one in enumerate(entries, 1) for index in one.steps}


def sleep_text(action: Action, task: str, keys: Sequence[str]) -> str:
    """Return the end of an `await sleep` in words."""
    assert action.span is not None
    return f"{line_text(action.span.line, _keyed(task, keys))}: {action.span.text} ends"


def public_text(public: PublicOperation, arguments: Sequence[str], result: str | None) -> str:
    """Return a call of a public operation in words."""
    group = f"[{arguments[0]}]" if public.grouped else ""
    listed = ", ".join(arguments[1:] if public.grouped else arguments)
    text = f"other code calls {public.service}{group}.{public.operation}({listed})"
    return text if result is None else f"{text} → {result}"


def _keyed(task: str, keys: Sequence[str]) -> str:
    return f"{task}[{', '.join(keys)}]" if keys else task


def part_of(model: Model, action: Action) -> tuple[CallSite, Kind] | None:
    """Return the call of which an action is an event, if it is one."""
    return site_of(model, action.trigger.request) if isinstance(action.trigger, Requested) else None


def title(model: Model, action: Action | None) -> str | None:
    """Return what to call an action that is no handler of the spec, but a part of a task."""
    if action is None or action.span is None:
        return None
    if isinstance(action.trigger, TimedOut) and model.resumes(action):
        return f"the code after `sleep` in line {action.span.line}"
    for public in model.public:
        if isinstance(action.trigger, Requested) and action.trigger.request == public.request:
            return f"a call of {public.service}.{public.operation} by other code"
    if (found := part_of(model, action)) is None:
        return None
    site, kind = found
    name = f"{site.service}.{site.operation}"
    return (
        f"a late effect of {name}"
        if kind == "lands"
        else f"{_DOES[kind]} {name} in line {site.span.line}"
    )
