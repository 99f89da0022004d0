"""Message-sequence diagrams in text: one column a node, time downwards.

A message is an arrow from the sender's column to the receiver's at the step in which it is
received; it was sent at some earlier step, and other messages that nobody received are not
drawn. `o` marks a node's own events, `X` a crash. A call is an arrow to its service, and dotted
if it is late. If its answer is lost, a second arrow ends in `x` before the caller; `?` marks a
caller that gives up on a call in another step. Where the nodes do not fit side by side, their
columns stand closer, and texts go over several lines.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from textwrap import wrap
from typing import Final, Literal

_LEAST_SPACING = 4
_GREATEST_SPACING = 18
_LONGEST_WORD = 80
_MARKS: Final = {"crash": "X", "unanswered": "?"}


@dataclass(frozen=True, slots=True)
class Event:
    """One step: `node` takes it because of `text`; `sender` is set for a message.

    The outcome of an `unanswered` call stays unknown to its caller.
    """

    kind: Literal["event", "crash", "late", "unanswered"]
    node: str
    text: str
    sender: str | None = None


def lasso_marks(since: int, again: int, steps: int, stable: bool) -> dict[int, list[str]]:
    """Return the lines that mark a lasso, by the number of steps before them."""
    marks = {again: ["-- the network is stable from here on"] * stable}
    marks[again] += ["-- the steps from here on repeat forever"] * (again < steps)
    marks[since] = ["-- the premise holds here", *marks.get(since, ())]
    return marks


def diagram(
    nodes: Sequence[str],
    events: Sequence[Event],
    width: int = 100,
    marks: Mapping[int, Sequence[str]] = {},
) -> str:
    """Return the diagram of `events` between `nodes`, at most `width` columns wide.

    With more nodes than fit even closely, as many as fit are drawn and the events of the
    others stand at the left margin as text. `marks` are lines to follow so many events.
    """
    if not nodes:
        return ""
    margin = len(str(len(events))) + 3
    room = width - margin - max(len(node) for node in nodes)
    spacing = min(_GREATEST_SPACING, room // max(1, len(nodes)))
    spacing = max(spacing, _LEAST_SPACING, max(len(node) for node in nodes) + 1)
    shown = nodes[: max(1, room // spacing + 1)]
    columns = {node: margin + index * spacing for index, node in enumerate(shown)}
    lines = [_put(" " * width, [(column, node) for node, column in columns.items()])]
    lines += (" " * margin + mark for mark in marks.get(0, ()))
    for number, event in enumerate(events, 1):
        body = _draw(event, columns, width)
        first = f"{number}".rjust(margin - 2)
        lines.append(_put(body[0], [(0, first)]))
        lines += (*body[1:], *(" " * margin + mark for mark in marks.get(number, ())))
    return "\n".join(line.rstrip() for line in lines)


def _draw(event: Event, columns: dict[str, int], width: int) -> list[str]:
    bars = _put(" " * width, [(column, "|") for column in columns.values()])
    column = columns.get(event.node)
    if column is None:
        first = min(columns.values()) + 2
        return [
            _put(bars, [(first, text)]) for text in _wrapped(_text(event), max(width - first, 20))
        ]
    sender = None if event.sender is None else columns.get(event.sender)
    if sender is None or sender == column:
        mark = _MARKS.get(event.kind, "o")
        lines = [_put(bars, [at]) for at in _beside(_text(event), column, width)]
        return [_put(lines[0], [(column, mark)]), *lines[1:]]
    left, right = min(sender, column), max(sender, column)
    lines = [_put(bars, [at]) for at in _beside(event.text, left, width)]
    arrow = ("." if event.kind == "late" else "-") * (right - left - 1)
    arrow = arrow[:-1] + ">" if column == right else "<" + arrow[1:]
    lines.append(_put(bars, [(left + 1, arrow)]))
    if event.kind == "unanswered":
        way = "-" * (len(arrow) // 2)
        lost = f"x{way}".rjust(len(arrow)) if column == right else f"{way}x"
        lines.append(_put(bars, [(left + 1, lost)]))
    return lines


def _text(event: Event) -> str:
    return event.text if event.sender is None else f"{event.text} from {event.sender}"


def _beside(text: str, column: int, width: int) -> list[tuple[int, str]]:
    """Return where the lines of a text go: right of `column`, or left of it if there is more room.

    What fits on the right stays there.
    """
    right, left = width - column - 2, column - 2
    if len(text) <= right or right >= left:
        return [(column + 2, line) for line in _wrapped(text, right) or [""]]
    return [(max(0, left - len(line)), f" {line}") for line in _wrapped(text, left)]


def _wrapped(text: str, room: int) -> list[str]:
    """Return the lines of a text. Only a word that fits no line of a terminal is broken."""
    is_too_long = any(len(word) > _LONGEST_WORD for word in text.split())
    return wrap(text, room, break_long_words=is_too_long, break_on_hyphens=False)


def _put(line: str, texts: Sequence[tuple[int, str]]) -> str:
    """Return `line` with texts written over it. Only a word that is too long extends it."""
    for column, text in texts:
        line = line[:column] + text + line[column + len(text) :]
    return line
