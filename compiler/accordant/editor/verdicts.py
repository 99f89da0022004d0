"""Verdicts as an editor shows them: a line above each claim, made of the report of `verify`."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, TypeAlias

from accordant.diagnostics import Span
from accordant.report.text.assumptions import topics
from accordant.report.text.instances import listed
from accordant.syntax import tree
from accordant.typecheck.mentions import nodes

Data: TypeAlias = Mapping[str, Any]
"""The report on one spec, as `accordant verify --json` prints it."""

_STATUSES: Final = {
    "unknown": "not proved",
    "holds": "holds in small instances",
    "not inductive": "not proved: not inductive",
    "nothing claimed": "nothing is claimed",
}


@dataclass(frozen=True, slots=True)
class Verdict:
    """What is said of one claim; `execution` is the one that shows it, as text, if there is one.

    `link` offers to show that.
    """

    title: str
    execution: str | None = None
    link: str = "show how"


def verdicts(report: Data) -> dict[str, Verdict]:
    """Return the verdict on each claim by name."""
    hollow = any(finding["severity"] == "error" for finding in report["findings"])
    results = [
        *report["facts"],
        *report["properties"],
        *report["linearizabilities"],
        *report["possibilities"],
        *report["eventualities"],
        *report["scenarios"],
    ]
    found: dict[str, Verdict] = {}
    for result in results:
        if result.get("kind") in ("available", "monotone"):  # of a quorum itself
            continue
        title = _title(result)
        if report.get("not_tried") and result["status"] == "unknown":
            title += " by the quick check"
        shown = _execution(result, title)
        if hollow and result["status"] == "proved":
            title = "proved, but see the first line"
        found[result["name"]] = Verdict(title, shown)
        if shown is None and (step := _failing_step(report, result["name"], title)):
            found[result["name"]] = Verdict(title, step, "show the failing step")
    return found


def _failing_step(report: Data, name: str, title: str) -> str | None:
    """Return a counterexample to induction of a claim as text, if the report has one."""
    for one in report["obligations"]:
        if one["name"] == name and (state := one.get("counterexample")):
            return f"{name}: {title}. This state may be unreachable.\n\n{state['text']}\n"
    return None


def whole(report: Data) -> str:
    """Return the verdict on the whole spec."""
    title = _STATUSES.get(report["status"], report["status"])
    errors = [f["message"] for f in report["findings"] if f["severity"] == "error"]
    if errors:
        return f"{title}: {errors[0]}"
    assumed = (*report["environment"], *report["assumptions"])
    title = f"{title}{_resting(assumed)}" if title == "proved" else str(title)
    if not_tried := report.get("not_tried"):
        title += f"; not tried: {listed(not_tried)}"
    skipped = ", ".join(f["name"] for f in report["findings"] if f["kind"] == "on_demand")
    return f"{title}; not checked (on demand): {skipped}" if skipped else title


def _title(result: Data) -> str:
    status = result["status"]
    title = f"{_STATUSES.get(status, status)}{_resting(result.get('rests_on', ()))}"
    if result.get("budget"):
        title += f" with {result['budget']}"
    if assumed := topics(result.get("assumes", ())):
        title += f", assuming {listed(assumed)}"
    return title


def _resting(assumptions: Sequence[Data]) -> str:
    """Say what a proof leans on that nobody has proved."""
    lines = sorted({assumption["place"]["line"] for assumption in assumptions})
    if not lines:
        return ""
    if len(lines) == 1:
        return f", under the assumption in line {lines[0]}"
    return f", under the assumptions in lines {', '.join(map(str, lines[:-1]))} and {lines[-1]}"


def _execution(result: Data, title: str) -> str | None:
    execution = result.get("execution")
    if execution is not None:
        return f"{result['name']}: {title} ({result['searched']})\n\n{execution['text']}"
    why = result.get("explanation") or result.get("reason")
    return None if why is None else f"{result['name']}: {title}\n\n{why}\n"


def claims(protocol: tree.Protocol, found: Mapping[str, Verdict]) -> Iterator[tuple[str, Span]]:
    """Yield the name and place of each claim on which `verify` gives a verdict.

    An outline has several verdicts. Of those that were `found`, the most telling one stands for it.
    """
    for declaration in protocol.declarations:
        if isinstance(declaration, tree.ScenarioDeclaration) or (
            isinstance(declaration, tree.PropertyDeclaration) and declaration.kind != "assume"
        ):
            yield declaration.name.text, declaration.name.span
    for node in nodes(protocol.declarations):
        if isinstance(node, tree.Assert) and node.outline:
            own = [
                name for name in found if re.match(rf"invariant at line {node.span.line}\b", name)
            ]
            if own:
                yield min(own, key=lambda name: _rank(found[name])), node.span


def _rank(verdict: Verdict) -> tuple[bool, bool]:
    """Order verdicts: refuted, then otherwise not proved, then proved."""
    return not verdict.title.startswith("refuted"), verdict.title.startswith("proved")
