"""The verdicts of an audit as its document."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final, Literal

from accordant.conformance.audit.verdicts import Verdict
from accordant.describe import common
from accordant.describe.counterexamples.variables import written_instance
from accordant.describe.proofs.graph import claim_text
from accordant.document.audit import Audit, AuditedProperty, AuditedRow
from accordant.model.system import Model, Property
from accordant.model.term import Symbol, symbols_of
from accordant.model.text import show_term

_EXAMPLES: Final = 100


@dataclass(slots=True)
class Findings:
    """What an audit has found. `unreadable` says why it has no verdicts, if it has none.

    `paused` is the state of nodes that is unknown only because a pause keeps it. `unrecorded` says
    why a pass could not be stored for a first start.
    """

    model: Model
    proof: str
    lemmas: Mapping[str, str]
    rows: dict[str, int] = field(default_factory=dict)
    conditions: list[str] = field(default_factory=list)
    verdicts: dict[str, Verdict] = field(default_factory=dict)
    unreadable: str | None = None
    paused: set[Symbol] = field(default_factory=set)
    unrecorded: str | None = None

    @property
    def cover_rows(self) -> bool:
        """Whether all that the spec claims is proved from these rows, even if that is nothing."""
        return _status(self, {one.status for one in _properties(self)})[0] in (
            "holds",
            "nothing checked",
        )


def audit_document(path: str, findings: Findings, seconds: float) -> Audit:
    """Return the document."""
    properties = _properties(findings)
    status, reason = _status(findings, {one.status for one in properties})
    if findings.unrecorded is not None:
        reason = f"{reason or 'the safety proof applies from these rows'}. {findings.unrecorded}"
    return Audit(
        **common.header(path, findings.model.name, status),
        proof=findings.proof,
        rows=findings.rows,
        properties=properties,
        reason=reason,
        conditions=findings.conditions,
        seconds=round(seconds, 3),
    )


def _properties(findings: Findings) -> list[AuditedProperty]:
    judged = (one for one in findings.model.properties if one.name in findings.verdicts)
    return [_property(one, findings) for one in judged]


def _status(findings: Findings, statuses: set[str]) -> tuple[str, str | None]:
    if "violated" in statuses:
        return "violation", None
    if "not covered" in statuses:
        return "not covered", None
    if findings.unreadable is not None:
        return "unknown", f"the rows could not be read: {findings.unreadable}"
    if findings.proof == "nothing claimed":
        return "nothing checked", "the spec has no safety claim"
    if findings.proof != "proved":
        return "unknown", (
            "the spec is not proved, so its whole invariant is not known; run `accordant verify`"
        )
    if "unknown" in statuses:
        return (
            "unknown",
            f"some of the invariant could not be decided on these rows{_advice(findings)}",
        )
    if "holds" not in statuses:
        return "nothing checked", "no claim or lemma is about these rows alone"
    if not any(findings.rows.values()):
        return "nothing checked", "there are no rows; if that is right, the proof applies"
    return "holds", None


def _advice(findings: Findings) -> str:
    undecided = (
        one for one in findings.model.properties if findings.verdicts[one.name].status == "unknown"
    )
    if all(findings.paused.isdisjoint(symbols_of(one.formula)) for one in undecided):
        return ""
    return (
        ". A graceful restart can keep all variables of a node; if the nodes will start as after a "
        "crash, pass --no-pauses"
    )


def _property(claim: Property, findings: Findings) -> AuditedProperty:
    verdict = findings.verdicts[claim.name]
    kind: Literal["safety", "invariant", "lemma"]
    formula = findings.lemmas.get(claim.name)
    if formula is None:
        kind = "safety" if claim.kind == "safety" else "invariant"
    else:
        kind = "lemma"
        formula = formula or " ".join(show_term(claim.formula).split())
    broken: Literal["violated", "not covered"] = "violated" if kind == "safety" else "not covered"
    text = formula or claim_text({}, claim.name, claim.span)
    examples = verdict.offences[:_EXAMPLES]
    return AuditedProperty(
        name=claim.name,
        kind=kind,
        place=common.place(claim.span),
        formula=formula,
        status=broken if verdict.status == "broken" else verdict.status,
        reason=f"it {verdict.reason}" if verdict.status == "unknown" else None,
        offences=len(verdict.offences),
        examples=[
            [AuditedRow(row.variable, list(row.keys)) for row in offence.rows]
            for offence in examples
        ],
        values=[written_instance(one.values, text, claim.span) for one in examples],
    )
