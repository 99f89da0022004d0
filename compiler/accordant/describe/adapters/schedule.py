"""The schedule of a violation, in the spec's words."""

import enum
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import is_dataclass
from itertools import islice
from typing import Any, Final, cast

from accordant_runtime.calls import fields
from accordant_runtime.history.operation import Operation
from accordant_runtime.payloads import unpack
from accordant_runtime.services.adapter import RECORD
from accordant_runtime.services.state_rows import READ, layout_of
from accordant_runtime.types import OpaqueShape, Shape, within

from accordant.document.histories import ShownCall
from accordant.testing.adapters.check import Check
from accordant.testing.adapters.choices import Time
from accordant.testing.adapters.footprints import ABSENT
from accordant.testing.adapters.history import OPTIONAL, OUTPUTS, STATE, values_of
from accordant.testing.adapters.judges import Finding
from accordant.testing.adapters.relay import Action, Part
from accordant.testing.adapters.snapshots import Snapshot
from accordant.testing.adapters.trials import Event

_ROWS: Final = 6
"""How many rows of a state are shown."""

_EARLIER: Final = 4
"""How many related calls of earlier schedules are shown."""


def shown_calls(check: Check, finding: Finding) -> list[ShownCall]:
    """Return the unexplained calls, after the related ones."""
    found = finding.unexplained
    calls = [*found.before, *found.calls]
    times = sorted({t for one in calls for t in (one.invoked, one.responded) if t is not None})
    return [
        ShownCall(
            one.client,
            _call(check, one) + _outcome(check, one),
            times.index(one.invoked) + 1,
            None if one.responded is None else times.index(one.responded) + 1,
            index >= len(found.before),
        )
        for index, one in enumerate(calls)
    ]


def steps_of(check: Check, finding: Finding) -> list[str]:
    """Return a line for each event up to the violation, and what the declaration has instead."""
    found = finding.unexplained
    end = max((one.responded or 0 for one in found.calls), default=None)
    own = {one.invoked for one in finding.history}
    begin = min(own, default=0)
    earlier = [one for one in found.before if one.invoked < begin and not _is_look(one)]
    calls = [
        one
        for one in finding.history
        if (end is None or one.invoked <= end)
        and (not _is_look(one) or one in found.calls or _has_news(one))
    ]
    lines = [f"earlier  {_call(check, one)}{_outcome(check, one)}" for one in earlier[-_EARLIER:]]
    timed = [*_timed(check, calls, finding.trial.events)]
    lines += [line for _, line in sorted(timed, key=lambda pair: pair[0])]
    return [*lines, *_conclusion(check, finding), *islice(_other_types(check, finding), 1)]


def _timed(
    check: Check, calls: Sequence[Operation], events: Sequence[Event]
) -> Iterator[tuple[int, str]]:
    """A call has one line, unless something happens between its start and its answer."""
    times = [event.time for event in events]
    times += [t for one in calls for t in (one.invoked, one.responded) if t is not None]
    for one in calls:
        text = _call(check, one)
        if _is_look(one):
            yield one.invoked, f"{'':8} {text}"
        elif one.responded is not None and any(one.invoked < t < one.responded for t in times):
            yield one.invoked, f"{one.client:8} begins {text}"
            yield one.responded, f"{one.client:8} ends {one.name}{_outcome(check, one)}"
        else:
            yield one.invoked, f"{one.client:8} {text}{_outcome(check, one)}"
    for event in events:
        yield event.time, f"{'relay':8} {_act(event)}"


def _act(event: Event) -> str:
    action, part, number = event.point
    what = f"{part.value} {number} of {event.caller}'s call"
    if event.is_release:
        return f"delivers that {part.value}"
    if action is Action.HOLD:
        return f"holds {what}"
    if action is Action.DELAY:
        return f"keeps {what}, and cuts the connection"
    reached = ", whose request has reached the server" if part is Part.REPLY else ""
    return f"loses {what}{reached}, and cuts the connection"


def _conclusion(check: Check, finding: Finding) -> Iterator[str]:
    found = finding.unexplained
    for row, here, before in () if found.calls else finding.strays[:_ROWS]:
        change = f"from {_text(before)} to {_text(here)}"
        yield f"no call concerns {_row(row)}, yet it has changed {change}"
    for one in found.calls:
        if one.name != STATE:
            yield f"the declaration does not allow {_call(check, one)}{_outcome(check, one)} here"
            continue
        snapshot = cast(Snapshot, one.result)
        nearest = min(map(snapshot.differences, found.states), key=len, default=[])
        for row, here, there in sorted(nearest, key=lambda one: _row(one[0]))[:_ROWS]:
            yield f"{_row(row)} is {_text(here)}, where the nearest valid order has {_text(there)}"


def _other_types(check: Check, finding: Finding) -> Iterator[str]:
    """Yield a line for each opaque value that has come back with the same text in another type."""
    declaration = check.declaration
    given: dict[str, object] = {}
    returned: list[tuple[str, Shape, Any]] = []
    for call in finding.history:
        arguments, results = values_of(declaration, call)
        opaque = (unpack(value) for shape, value in arguments if isinstance(shape, OpaqueShape))
        given.update((_spelling(value), value) for value in opaque)
        source = {STATE: READ, OUTPUTS: RECORD}.get(call.name, call.name)
        returned += [(source, *result) for result in results]
    for row, here, _ in finding.strays:
        layout = layout_of(declaration.variables[row[0]])
        parts = [*zip(layout.keys, row[1:], strict=True), (layout.value, here)]
        shown = (part for part in parts if part[1] is not ABSENT)
        returned += [(READ, *value) for part in shown for value in within(*part)]
    for source, shape, packed in returned:
        if isinstance(shape, OpaqueShape):
            value = unpack(packed)
            own = given.get(_spelling(value), value)
            if type(own) is not type(value):
                yield (
                    f"{source} has returned {value!r} ({type(value).__name__}), where the calls "
                    f"had {own!r} ({type(own).__name__}); these are different values"
                )


def _spelling(value: object) -> str:
    return value.decode(errors="replace") if isinstance(value, bytes) else str(value)


def _is_look(call: Operation) -> bool:
    return call.name in (STATE, OUTPUTS)


def _has_news(look: Operation) -> bool:
    return bool(look.result.changed if isinstance(look.result, Snapshot) else look.result)


def _call(check: Check, call: Operation) -> str:
    if call.name == OUTPUTS:
        return f"new outputs: {_text(call.result)[1:-1] or 'none'}"
    if isinstance(snapshot := call.result, Snapshot):
        value = snapshot.comparison.value
        rows = [
            f"{_row(row)} = {_text(value(row, snapshot.rows.get(row, ABSENT)))}"
            for row in snapshot.changed[:_ROWS]
        ]
        return f"changed rows: {', '.join(rows) or 'none'}"
    return f"{call.name}({_listed(call.arguments)})"


def _outcome(check: Check, call: Operation) -> str:
    if call.pending or call.result is OPTIONAL:
        return " -> Unknown"
    if _is_look(call) or check.declaration.operations[call.name].result is None:
        return ""
    return f" -> {_text(call.result)}"


def _row(row: Sequence[Any]) -> str:
    return str(row[0]) + "".join(f"[{_text(key)}]" for key in row[1:])


def _text(value: Any) -> str:
    """Return a value as a spec writes it."""
    match value:
        case _ if value is ABSENT:
            return "no entry"
        case Time():
            return "a time"
        case None | bool():
            return str(value).lower()
        case enum.Enum():
            return str(value.value)
        case tuple():
            return f"({_listed(value)})"
        case frozenset():
            return f"{{{', '.join(sorted(map(_text, value)))}}}"
        case Mapping():
            return f"{{{', '.join(f'{_text(key)}: {_text(part)}' for key, part in value.items())}}}"
        case _ if is_dataclass(value):
            return f"{type(value).__name__}({_listed(fields(value))})".removesuffix("()")
    return str(unpack(value))


def _listed(values: Sequence[object]) -> str:
    return ", ".join(map(_text, values))
