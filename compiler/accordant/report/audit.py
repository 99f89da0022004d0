"""The document of `audit` as text, and as outcomes for CI."""

from collections.abc import Iterator, Mapping
from typing import Final

from accordant_common.text_files import printable

from accordant.document.audit import Audit, AuditedProperty, AuditedRow
from accordant.report.ci.outcome import Outcome, Result
from accordant.report.text.plurals import plural

_SHOWN: Final = 5
_COLLECTED: Final = 1000
"""A search stops at so many counterexamples."""

_VERDICTS: Final = {
    "holds": "the safety proof applies from these rows",
    "violation": "the rows break a claim; correct them, and the code that wrote them. After a "
    "restore, first check that all tables and databases are from the same moment",
    "not covered": "no claim was seen to fail, but the proof does not apply to these rows, so one "
    "may fail later; correct them, or change the spec to allow them",
}

_RESULTS: Final[Mapping[str, Result]] = {
    "holds": "passed",
    "violated": "failed",
    "violation": "failed",
    "not covered": "failed",
    "unknown": "unknown",
    "nothing checked": "unknown",
    "reads no row": "unchecked",
}


def audit_lines(audit: Audit) -> Iterator[str]:
    """Yield the report. Lemmas that nobody wrote are only counted, unless they need attention."""
    read = ", ".join(f"{plural(count, 'row')} of {label}" for label, count in audit.rows.items())
    yield f"{audit.protocol}: {read or 'nothing read'}"
    quiet = [
        one
        for one in audit.properties
        if one.status in ("holds", "reads no row") and (one.kind == "lemma" or one.place is None)
    ]
    for one in audit.properties:
        if one not in quiet:
            yield f"  {one.name:<44} {one.status}"
            yield from (f"    {line}" for line in _details(one))
    for status in ("holds", "reads no row"):
        if count := sum(one.status == status for one in quiet):
            yield f"  {plural(count, 'lemma') + ' of the proof':<44} {status}"
    if audit.status == "holds":
        yield "  assumed, not checked"
        yield from (f"    {condition}" for condition in audit.conditions)
    yield ""
    yield f"{_verdict(audit)} ({audit.seconds:.1f} s)"


def _verdict(audit: Audit) -> str:
    return printable(f"{audit.status}: {audit.reason or _VERDICTS[audit.status]}")


def _details(one: AuditedProperty) -> Iterator[str]:
    if one.formula is not None:
        yield f"a lemma of the proof: {one.formula}"
    if one.reason is not None:
        yield one.reason
    for rows, values in zip(one.examples[:_SHOWN], one.values, strict=False):
        selected = ", ".join(f"{name} = {value:.200}" for name, value in values.items())
        yield printable(f"at {', '.join(map(_row, rows))}{selected and f' for {selected}'}")
    if one.offences > _SHOWN:
        least = "at least " if one.offences >= _COLLECTED else ""
        yield f"and {least}{one.offences - _SHOWN:,} more"


def _row(row: AuditedRow) -> str:
    return row.variable + "".join(f"[{key:.200}]" for key in row.keys)


def audit_outcomes(audit: Audit) -> Iterator[Outcome]:
    """Yield the verdict on each property, and on the whole."""
    for one in audit.properties:
        details = "\n".join(_details(one))
        message = f"{one.name}: {one.status}"
        result = _RESULTS[one.status]
        yield Outcome(audit.file, "audit", one.name, result, message, one.place, details)
    name = "the proof applies to the rows"
    result = _RESULTS[audit.status]
    yield Outcome(audit.file, "audit", name, result, _verdict(audit), seconds=audit.seconds)
