"""The dependency graph of a proof and the summary of a failed one, as data for JSON."""

from __future__ import annotations

from dataclasses import asdict
from typing import Any

from accordant.report.proof.failure import failure_of
from accordant.report.proof.graph import proof_graph
from accordant.report.text.relevant import relevant
from accordant.verdict import NotReached, Refuted, Report


def graph_data(report: Report) -> list[dict[str, Any]]:
    """Return each claim with the claims that its proof needs."""
    nodes = proof_graph(report)
    return [
        {
            "name": node.name,
            "kind": node.kind,
            "inferred": node.inferred,
            "status": node.status,
            "text": node.text,
            "needs": [name for name in node.needs if name in nodes],
            "open": [one.obligation.action and one.obligation.action.name for one in node.open],
        }
        for node in nodes.values()
    ]


def checked_data(search: NotReached) -> dict[str, Any]:
    """Return the instances that a search has checked without finding a violation."""
    return {
        "complete": [{"sizes": i.sizes, "states": i.states} for i in search.complete],
        "partial": [
            {"sizes": i.sizes, "states": i.states, "reason": i.reason} for i in search.partial
        ],
    }


def failure_data(report: Report, path: str) -> dict[str, Any] | None:
    """Return the obligation to work on and the next command; None unless the proof failed."""
    failure = failure_of(report, path)
    if failure is None:
        return None
    data: dict[str, Any] = dict.fromkeys(("name", "action", "relevant"))
    if (result := failure.obligation) is not None:
        obligation = result.obligation
        data["name"], data["action"] = obligation.name, obligation.action and obligation.action.name
        if isinstance(result.verdict, Refuted):
            shown = asdict(relevant(failure.model, obligation, result.verdict.counterexample))
            data["relevant"] = {k: v if k == "step" else list(v) for k, v in shown.items()}
    return data | {
        "inference": report.inferred.reason or None,
        "checked": None if failure.search is None else checked_data(failure.search),
        "advice": failure.advice,
        "command": failure.command,
    }
