"""The dependency graph of a proof and the next step after a failed one, from the JSON report."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Final

from accordant.report.html.document import GraphNode, NextStep, Tone
from accordant.report.text.plurals import plural

_TONES: Final[Mapping[str, Tone]] = {
    "proved": "good",
    "blocked": "open",
    "open": "bad",
    "refuted": "bad",
}


def graph_of(
    data: Mapping[str, Any], execution: Callable[[str], int | None]
) -> tuple[GraphNode, ...]:
    """Return the graph; nothing if it has no edge and the proof did not fail."""
    if data["failure"] is None and not any(node["needs"] for node in data["graph"]):
        return ()
    return tuple(
        GraphNode(
            name=node["name"],
            kind=node["kind"],
            inferred=node["inferred"],
            status=node["status"],
            tone=_TONES[node["status"]],
            text=node["text"],
            needs=tuple(node["needs"]),
            open=tuple(action or "the initial state" for action in node["open"]),
            execution=execution(node["name"]),
        )
        for node in data["graph"]
    )


def next_step(data: Mapping[str, Any]) -> NextStep | None:
    """Return the open obligation with its relevant state, and the next command."""
    failure = data["failure"]
    if failure is None:
        return None
    state, checked = failure["relevant"] or {}, failure["checked"] or {"complete": ()}
    lines = {
        "inference gave up": [failure["inference"]],
        "checked completely": [
            f"{one['sizes']} ({plural(one['states'], 'state')})" for one in checked["complete"]
        ]
        or ["no instance"],
        "open claim": [failure["name"]],
        "where": state.get("where", ()),
        "before": state.get("before", ()),
        "step": [state.get("step") or failure["action"]],
        "after": state.get("after", ()),
        "false for": state.get("instance", ()),
    }
    given = {label: tuple(items) for label, items in lines.items() if any(items)}
    return NextStep(failure["name"] or "", given, failure["advice"], failure["command"])
