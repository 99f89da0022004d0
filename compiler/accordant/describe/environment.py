"""What a spec declares about links, clocks and shared constants, and the runtime must provide."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from decimal import Decimal
from typing import Literal

from accordant.diagnostics import Span
from accordant.model.system import Model

_MEANINGS = {
    "at most once": "never duplicated",
    "fifo": "in order per pair of nodes, without duplicates or gaps",
    "reliable": "eventually delivered if sender and receiver stay up",
}


@dataclass(frozen=True, slots=True)
class Declared:
    """One declaration in words, and where the spec makes it."""

    kind: Literal["links", "clocks", "constants"]
    text: str
    span: Span | None


def environment(model: Model) -> Iterator[Declared]:
    """Yield the declarations; a spec with default links and no clocks has none."""
    links = defaultdict[str, list[tuple[str, Span | None]]](list)
    for link in model.links:
        for word in (link.order, "reliable" * link.reliable):
            if word in _MEANINGS:
                links[word].append((link.message, link.span))
    for word, messages in links.items():
        names = ", ".join(name for name, _ in messages)
        which = "all messages" if len(messages) == len(model.messages) else names
        yield Declared("links", f"{word} links for {which}: {_MEANINGS[word]}", messages[0][1])
    if (clocks := model.clocks) is not None:
        percent = (Decimal(100 * clocks.drift[0]) / clocks.drift[1]).normalize()
        text = f"clocks drift at most {percent:f} percent (monitored), and timers never fire early"
        yield Declared("clocks", text, clocks.span)
        if clocks.late:
            text = f"timers fire at most {clocks.late} ms after their highest delay (monitored)"
            yield Declared("clocks", text, clocks.span)
        if clocks.within:
            text = f"messages are delivered within {clocks.within} ms or never (monitored)"
            if names := ", ".join(name for name, _ in links.get("reliable", ())):
                text += f"; {names} within that time, unless sender or receiver stops"
            yield Declared("clocks", text, clocks.span)
    if shared := [variable for variable in model.ghosts.variables if variable.kind == "const"]:
        names = ", ".join(variable.name for variable in shared)
        yield Declared("constants", f"all nodes agree on {names}", shared[0].span)
