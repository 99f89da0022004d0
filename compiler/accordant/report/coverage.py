"""The report of `coverage`: as text, as outcomes for CI, and as a part of an HTML page."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import groupby
from typing import Final, NamedTuple

from accordant.document.coverage import UNDECIDED, Coverage, Edit, Mark
from accordant.document.coverage import Outcome as EditOutcome
from accordant.report.ci.outcome import Outcome, Result
from accordant.report.html.document import Part, Region, Spec, Tone
from accordant.report.text.instances import listed
from accordant.report.text.layout import WIDTH, wrapped
from accordant.report.text.outlines import outline_of
from accordant.report.text.plurals import plural


class _Section(NamedTuple):
    """The edits with one outcome: their `heading`, and their `rule` and `message` in CI."""

    outcome: EditOutcome
    heading: str
    rule: str
    message: str


_SECTIONS: Final = (
    _Section(
        "unclaimed",
        "Every claim is still proved after any one of these edits:",
        "unclaimed",
        "every claim is still proved after this edit",
    ),
    _Section(
        "lemma only",
        "These edits break a lemma, and neither another proof nor a violated claim was found:",
        "lemma_only",
        "this edit breaks a lemma, and neither another proof nor a violated claim was found",
    ),
    _Section(
        "undecided",
        "For these edits, neither a proof nor a failure was found:",
        "undecided_edit",
        "neither a proof nor a failure was found for this edit",
    ),
)

_ADVICE: Final = (
    "If an edit would be a bug, add a claim or a scenario that it breaks. If not, accept its line, "
    "handler or output with the comment `# unclaimed: REASON`."
)
_UNDECIDED_ADVICE: Final = (
    "An edit that is not decided fails --strict with exit code 3. If it would be a bug, add a "
    "scenario that it breaks, or raise --search. If not, accept its line with a mark."
)
_HIDDEN_ADVICE: Final = (
    "An undecided edit may violate a claim, although a mark accepts it. If it would be a bug, add "
    "a scenario that it breaks, and remove the mark."
)
_LIMIT: Final = "Coverage cannot see missing code, such as a check that was never written."


def coverage_lines(document: Coverage, width: int = WIDTH) -> Iterator[str]:
    """Yield the report, whose last line is the verdict."""
    yield f"{document.file}: {document.protocol}"
    if outputs := [one.name for one in document.open_outputs]:
        noun = "outputs" if outputs[1:] else "output"
        yield from ("", *wrapped(f"No claim mentions the {noun} {listed(outputs)}.", width))
    for section in _SECTIONS:
        if edits := document.open_edits(section.outcome):
            yield from ("", section.heading, *_edit_lines(edits))
    if document.marks:
        yield from ("", "Accepted as unclaimed:")
        for mark in document.marks:
            yield _mark_line(mark)
            accepted = (edit for edit in document.edits if edit.mark == mark.place.line)
            yield from map(_accepted_line, accepted)
    yield ""
    if document.on_demand:
        names = listed(document.on_demand)
        yield from wrapped(f"Claims `on demand` are not counted: {names}.", width)
    for advice in _advice(document):
        yield from wrapped(advice, width)
    yield ""
    yield f"{document.status}: {_summary(document)} ({document.seconds:.1f} s)"


def _advice(document: Coverage) -> Iterator[str]:
    if document.has_findings:
        yield _ADVICE
    if document.open_edits(*UNDECIDED):
        yield _UNDECIDED_ADVICE
    if any(mark.undecided for mark in document.marks):
        yield _HIDDEN_ADVICE
    yield _LIMIT


def _edit_lines(edits: Sequence[Edit]) -> Iterator[str]:
    for unit, own in groupby(edits, lambda edit: edit.unit):
        yield f"  {unit}"
        for line, same in _by_line(own):
            yield f"    {line:>4}  {_words(same[0])}"
            yield from (f"          {_words(edit)}" for edit in same[1:])


def _by_line(edits: Iterable[Edit]) -> Iterator[tuple[int, list[Edit]]]:
    return ((line, [*same]) for line, same in groupby(edits, lambda edit: edit.place.line))


def _words(edit: Edit) -> str:
    if edit.by is None:
        return edit.text
    by = outline_of(edit.by) or edit.by
    if edit.outcome == "unclaimed":
        return f"{edit.text} (breaks only {by})"
    return f"{edit.text} ({by})"


def _accepted_line(edit: Edit) -> str:
    remark = " (undecided)" if edit.outcome in UNDECIDED else ""
    return f"            line {edit.place.line}: {edit.text}{remark}"


def _mark_line(mark: Mark) -> str:
    warning = _warning(mark)
    remark = "" if warning is None else f" (warning: {warning})"
    return f"    {mark.place.line:>4}  {mark.reason}{remark}"


def _warning(mark: Mark) -> str | None:
    if mark.undecided:
        return f"this mark hides {plural(mark.undecided, 'undecided edit')}"
    return None if mark.accepts else "this mark accepts nothing"


def _summary(document: Coverage) -> str:
    """Return the counts of what needs attention."""

    def lines(outcome: EditOutcome) -> int:
        return len({edit.place.line for edit in document.open_edits(outcome)})

    counts = (
        (lines("unclaimed"), "line", "that no claim needs"),
        (lines("lemma only"), "line", "that only a lemma is known to need"),
        (len(document.open_outputs), "output", "that no claim mentions"),
        (len(document.open_edits("undecided")), "edit", "undecided"),
        (len(document.open_edits("not tried")), "edit", "not tried within the time limit"),
        (len(document.marks), "mark", "`# unclaimed`"),
        (sum(mark.undecided for mark in document.marks), "undecided edit", "hidden by a mark"),
    )
    parts = [f"{plural(count, noun)} {words}" for count, noun, words in counts if count]
    tried = plural(len(document.edits) - len(document.open_edits("not tried")), "edit")
    return "; ".join((f"{tried} of {document.protocol} tried", *parts))


def coverage_outcomes(document: Coverage) -> Iterator[Outcome]:
    """Yield an outcome for each line and output with a finding, and for each mark."""
    path = document.file
    finding: Result = "failed" if document.strict else "warning"
    for output in document.open_outputs:
        message = f"no claim mentions the output {output.name}"
        yield Outcome(path, "unclaimed_output", output.name, finding, message, output.place)
    for section in _SECTIONS:
        result = finding
        if section.outcome in UNDECIDED:
            result = "unknown" if document.strict else "note"
        for line, (first, *others) in _by_line(document.open_edits(section.outcome)):
            name = f"{first.unit}, line {line}"
            message = f"{section.message}: {_words(first)}"
            details = "\n".join(f"also: {_words(edit)}" for edit in others)
            yield Outcome(path, section.rule, name, result, message, first.place, details)
    for mark in document.marks:
        warning = _warning(mark)
        result = "note" if warning is None else "warning"
        message = warning or f"accepted: {mark.reason}"
        yield Outcome(
            path, "unclaimed_mark", f"line {mark.place.line}", result, message, mark.place
        )
    if document.open_edits("not tried"):
        yield Outcome(path, "out_of_time", document.protocol, "unknown", _summary(document))
    elif document.status == "nothing checked":
        yield Outcome(path, "unclaimed", document.protocol, "unknown", "there is no code to edit")
    elif document.status in ("weak findings", "no findings"):
        yield Outcome(path, "unclaimed", document.protocol, "passed", _summary(document))


def coverage_part(document: Coverage, spec: Spec | None) -> Part:
    """Return the report, and the spec with the findings below their lines."""
    tone: Tone = "good" if document.status == "no findings" else "open"
    if document.strict and document.has_findings:
        tone = "bad"
    return Part(
        title=document.protocol,
        tone=tone,
        verdict=document.status,
        summary=_summary(document),
        remarks=tuple(_advice(document)),
        logs={"Report": "\n".join(coverage_lines(document))},
        spec=spec and replace(spec, regions=tuple(_regions(document))),
    )


def _regions(document: Coverage) -> Iterator[Region]:
    remarks: dict[int, list[str]] = {}
    for output in document.open_outputs:
        if output.place.file == document.file:
            remarks.setdefault(output.place.line, []).append("No claim mentions this output.")
    for section in _SECTIONS:
        for line, edits in _by_line(document.open_edits(section.outcome)):
            remarks.setdefault(line, []).extend((section.heading, *map(_words, edits)))
    for line, texts in remarks.items():
        yield Region("unclaimed", f"line {line}", (line, line), remarks=tuple(texts))
    for mark in document.marks:
        line = mark.place.line
        remark = f"This mark accepts {plural(mark.accepts, 'finding')}."
        if mark.undecided:
            remark += f" It hides {plural(mark.undecided, 'undecided edit')}."
        yield Region("accepted", f"line {line}", (line, line), remarks=(remark,))
