"""What a report on a spec with candidate lemmas says about each of them, and about its claims."""

from collections.abc import Collection, Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from accordant.describe.common import spec_header
from accordant.document.lemmas import LemmaTrial, Tried
from accordant.document.proofs import Property, Verification
from accordant.frontend import Compiled
from accordant.model.claims import outline_claims
from accordant.report.text.counterexample import short_lines
from accordant.report.text.failure import fitted, step_parts
from accordant.report.text.layout import WIDTH
from accordant.report.text.obligations import violation

_WORST_FIRST: Final = (
    "refuted",
    "vacuous",
    "unreachable handler",
    "not inductive",
    "unknown",
    "proved",
)
_STEP_LINES: Final = 20


def worst(statuses: Iterable[str]) -> str:
    """Return the status of some verdicts together."""
    return min(statuses, key=_WORST_FIRST.index, default="proved")


def lemma_trial(one: Compiled, lemmas: Sequence[Tried], report: Verification) -> LemmaTrial:
    """Return the document on the spec `one`. `report` is about the spec with the lemmas."""
    names = [lemma.name for lemma in lemmas]
    outlines = {name: title for title, own in outline_claims(one.model).items() for name in own}
    written = [fact.name for fact in report.facts if report.states(fact)]
    written += (claim.name for claim in report.properties if claim.name not in report.inferred)
    by_title: dict[str, list[Tried]] = {}
    for name in (name for name in written if name not in names):
        by_title.setdefault(outlines.get(name, name), []).append(tried(report, name, names))
    claims = [
        replace(min(parts, key=lambda part: _WORST_FIRST.index(part.status)), name=title)
        for title, parts in by_title.items()
    ]
    # The report also counts what no claim names, such as the obligations that the compiler adds.
    statuses = [verdict.status for verdict in (*lemmas, *claims)]
    status = worst([*statuses, report.status if report.status in _WORST_FIRST else "unknown"])
    problems = [found.message for found in report.findings if found.severity == "error"]
    return LemmaTrial(
        **spec_header(one, status), lemmas=[*lemmas], claims=claims, problems=problems
    )


def tried(report: Verification, name: str, candidates: Collection[str]) -> Tried:
    """Return the verdict on a claim or a candidate."""
    for fact in report.facts:
        if fact.name == name and report.states(fact):
            return Tried(name, fact.status, (fact.explanation or fact.reason or "").splitlines())
    claim = next((one for one in report.properties if one.name == name), None)
    if claim is None:
        return Tried(name, "unknown", ["the time limit was reached"])
    if claim.status == "refuted" and claim.execution is not None:
        witness = claim.witness
        if witness is not None and name in candidates:  # the file has no such line
            witness = replace(witness, place=None)
        lines = short_lines(claim.execution, report.file, [witness])
        return Tried(name, "refuted", [*lines], execution=claim.execution)
    if claim.status == "vacuous":
        return Tried(name, "vacuous", ["it is true in every state, whatever the code does"])
    if claim.status != "proved":
        verdict = _unproved(report, claim)
    elif report.has_no_execution:
        verdict = Tried(name, "unknown", ["the spec allows no execution"])
    else:
        verdict = Tried(name, "proved")
    return replace(verdict, needs=[one for one in candidates if one in _used(report, name)])


def _used(report: Verification, name: str) -> set[str]:
    """Return the other claims that the proof of one uses, directly or not."""
    needs = {node.name: node.needs for node in report.graph}
    found, waiting = set[str](), [name]
    while waiting:
        new = set(needs.get(waiting.pop(), ())) - found
        found |= new
        waiting += new
    return found - {name}


def _unproved(report: Verification, claim: Property) -> Tried:
    own = [one for one in report.obligations if one.name == claim.name]
    for step in report.failing_steps:
        if step.claim.name == claim.name and (state := step.obligation.counterexample):
            without_formula = replace(step, claim=replace(step.claim, text=""))
            lines = fitted([*step_parts(report, without_formula, WIDTH)], WIDTH, _STEP_LINES)
            if not state.real:
                lines.append(
                    "These quorums are impossible: add a `fact`, such as that any two meet."
                )
            return Tried(claim.name, "not inductive", lines, step=state)
    for one in own:
        if (state := one.counterexample) is not None:
            lines = [f"{violation(one)}:", *state.text.splitlines()]
            return Tried(claim.name, "not inductive", lines, step=state)
    if reasons := [one.reason for one in own if one.reason is not None]:
        return Tried(claim.name, "unknown", reasons[:1])
    used = _used(report, claim.name)
    unproved = [node.name for node in report.graph if node.name in used and node.status != "proved"]
    # A derived lemma has no name in the spec, and is open only through what it needs in turn.
    unproved = [name for name in unproved if name not in report.inferred] or unproved
    if not unproved:
        return Tried(claim.name, "unknown", ["its proof was not finished"])
    text = f"its proof needs claims that are not proved: {', '.join(unproved)}"
    return Tried(claim.name, "unknown", [text], waits_for=unproved)
