"""Pieces of Markdown that several pages need."""

import re
from collections.abc import Iterable, Sequence
from pathlib import Path

ROOT = Path(__file__).parents[3]


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Return a table. A cell may contain `|` and line breaks."""
    lines = [header, ["---"] * len(header), *rows]
    return "\n".join(f"| {' | '.join(map(_cell, line))} |" for line in lines)


def _cell(text: str) -> str:
    return " ".join(text.split()).replace("|", "\\|")


def anchor(heading: str) -> str:
    """Return the anchor of a heading, which is the same in the repository and on the site."""
    return re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")


def with_links(docstring: str) -> str:
    """Return a docstring in which each page of the manual that it names is a link."""
    return re.sub(r"(?<![`/\w])docs/([\w/-]+\.md(?:#[\w-]+)?)", r"[\1](../\1)", docstring)
