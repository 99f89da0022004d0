"""Verdicts as an editor shows them: a line above each claim, made of the report of `verify`."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from accordant.diagnostics import Span
from accordant.document import schema
from accordant.document.proofs import Verification
from accordant.document.status import UNFINISHED
from accordant.editor.open_claims import open_claims
from accordant.report.text.assumptions import topics
from accordant.report.text.instances import NOT_CHECKED, listed
from accordant.report.text.outlines import outline_of
from accordant.syntax import tree
from accordant.typecheck.names.mentions import nodes

type Data = Mapping[str, Any]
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

    `link` offers to show that. An assertion has the `line` in which it stands.
    """

    title: str
    execution: str | None = None
    link: str = "show how"
    line: int | None = None


def latest_verdicts(report: Data | None, unfinished: Data | None) -> dict[str, Verdict]:
    """Return the verdicts of a report, brought up to date by those of a check that still runs."""
    found = {} if report is None else verdicts(report)
    for name, verdict in ({} if unfinished is None else verdicts(unfinished)).items():
        if name not in found or verdict.title.startswith(("proved", "refuted")):
            found[name] = verdict
    return found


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
        if report.get("not_tried") and result["status"] == "unknown" and title != NOT_CHECKED:
            title += " by the quick check"
        shown = _execution(result, title)
        if hollow and result["status"] in ("proved", "vacuous"):
            title = "proved, but see the first line"
        found[result["name"]] = Verdict(title, shown)
    document = schema.decode(dict(report))
    assert isinstance(document, Verification)
    for one in open_claims(document):
        title = "not proved" if one.fails else "undecided"
        if report["status"] == UNFINISHED:
            title += " so far"
        elif report.get("not_tried"):
            title += " by the quick check"
        link = "show the failing step" if one.fails else "show the obligations"
        if one.provisional:
            link = "show the provisional step"
        found[one.name] = Verdict(title, one.text, link)
    for claim in document.claims:
        is_here = claim.place is not None and claim.place.file == document.file
        if claim.kind == "assertion" and claim.place and is_here and claim.name in found:
            found[claim.name] = replace(found[claim.name], line=claim.place.line)
    return found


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
    if result.get("cause") == "not_checked":
        return NOT_CHECKED
    status = result["status"]
    title = f"{_STATUSES.get(status, status)}{_resting(result.get('depends_on_assumptions', ()))}"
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
    Other assertions, which include implicit ones, are shown only if they may fail.
    """
    for declaration in protocol.declarations:
        if declaration.span.source.path != protocol.span.source.path:
            continue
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
    source = protocol.name.span.source
    for name, verdict in found.items():
        if (
            verdict.line
            and not outline_of(name)
            and not verdict.title.startswith(("proved", NOT_CHECKED))
        ):
            yield name, Span(source, verdict.line, 1, verdict.line, 1)


def _rank(verdict: Verdict) -> tuple[bool, ...]:
    """Order verdicts: refuted, with a failing step, undecided, otherwise not proved, proved."""
    return (
        not verdict.title.startswith("refuted"),
        verdict.execution is None,
        verdict.title.startswith("undecided"),
        verdict.title.startswith("proved"),
    )
