"""Fitting text into a width. A line is only ever broken or cut between words."""

import re
from textwrap import wrap
from typing import Final

WIDTH: Final = 100
"""The width of a report, unless the terminal is narrower."""

_LABELLED: Final = re.compile(r" {2}(?=\S).{10} {2}(?=\S)| *\d+\. ")
"""The label of a block or the number of a step. Further lines start below the text after it."""


def wrapped(text: str, width: int, first: str = "", rest: str = "") -> list[str]:
    """Return the lines of a paragraph, with the margin `first` and then `rest`."""
    return wrap(
        text,
        width,
        initial_indent=first,
        subsequent_indent=rest,
        break_long_words=False,
        break_on_hyphens=False,
    )


def cut(text: str, width: int) -> str:
    """Return the words of a text that fit a width together with an ellipsis, and that."""
    return " ".join([*wrapped(text, max(1, width - 2))[:1], "…"])


def folded(text: str, width: int) -> str:
    """Return a report in which the lines that exceed a width continue on indented lines."""
    return "\n".join(part for line in text.split("\n") for part in _folded(line, width))


def _folded(line: str, width: int) -> list[str]:
    if len(line) <= width:
        return [line]
    margin = len(line) - len(line.lstrip())
    label = _LABELLED.match(line)
    rest = " " * min(label.end() if label else margin + 2, width // 2)
    if line.startswith("accordant ", margin):  # a command must still run when it is pasted
        return " \\\n".join(wrapped(line, width - 2, rest=rest)).split("\n")
    return wrapped(line, width, rest=rest)
