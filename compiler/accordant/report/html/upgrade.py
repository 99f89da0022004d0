"""The verdicts on an upgrade, added to the part of a page on the new version."""

from collections.abc import Mapping
from dataclasses import replace

from accordant.document.common import Place
from accordant.document.proofs import Upgrade, UpgradeExecution, Verification
from accordant.report.html.document import Claim, Execution, Lines, Part, Tone
from accordant.report.html.executions import execution
from accordant.report.text.upgrade import TITLES, conclusion, remarks

_TONES: Mapping[str, Tone] = {"proved": "good", "refuted": "bad", "unknown": "open"}


def with_upgrade(part: Part, data: Verification, upgrade: Upgrade) -> Part:
    """Return the part with a claim for each mode, and the counterexamples before all others."""
    claims, found = list[Claim](), list[Execution]()
    for mode, title in TITLES.items():
        one, index = upgrade.modes[mode], None
        if one.execution is not None:
            index = len(found)
            found.append(_execution(title, one.execution, data))
        tone, reasons = _TONES.get(one.status, "plain"), tuple(filter(None, [one.reason]))
        claims.append(Claim("Upgrade", title, tone, one.status, reasons, execution=index))
    claims += (
        claim if claim.execution is None else replace(claim, execution=claim.execution + len(found))
        for claim in part.claims
    )
    versions = (f"{v.label}: {v.file}, {v.status}" for v in upgrade.versions)
    assumed = (f"Assumed, not proved: {line}" for line in upgrade.assumptions)
    return replace(
        part,
        tone="good" if data.status.startswith("safe") else part.tone,
        summary=conclusion(data, upgrade),
        remarks=(*versions, *assumed, *upgrade.notes, *remarks(data, upgrade), *part.remarks),
        claims=tuple(claims),
        executions=(*found, *part.executions),
    )


def _execution(title: str, trace: UpgradeExecution, data: Verification) -> Execution:
    def lines(place: Place | None) -> Lines | None:
        """The page shows only the new spec."""
        shown = place is not None and place.file == data.file
        return (place.line, place.end_line) if place and shown else None

    first = ", ".join(f"{node} {version}" for node, version in trace.versions.items())
    plain = execution(
        trace,
        dict.fromkeys(step.action for step in trace.steps),
        title=f"{title.capitalize()}: {trace.title or trace.violates} is violated",
        tone="bad",
        remarks=(f"Versions at first: {first}.", trace.searched),
        ending=f"{trace.title or trace.violates} is false here",
        ending_lines=lines(trace.place),
        witness=trace.witness,
    )
    steps = (
        replace(step, lines=lines(own.place), choices=(*step.choices, own.version))
        for step, own in zip(plain.steps, trace.steps, strict=True)
    )
    return replace(plain, steps=tuple(steps))
