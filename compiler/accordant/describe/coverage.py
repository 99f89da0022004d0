"""The results of `coverage` as a document."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence

from msgspec.structs import replace

from accordant.describe.common import range_of, spec_header
from accordant.diagnostics import Span
from accordant.document import coverage as doc
from accordant.frontend import Compiled
from accordant.mutation.edits import Edit, Unit
from accordant.mutation.marks import Mark
from accordant.typecheck.tree import checked
from accordant.verdict import EditResult

_DERIVED = "a lemma that Accordant has added"


def coverage_of(
    one: Compiled,
    units: Sequence[Unit],
    results: Mapping[Edit, EditResult],
    outputs: Sequence[checked.Output],
    marks: Sequence[Mark],
    lemmas: Collection[str],
    strict: bool,
    seconds: float,
) -> doc.Coverage:
    """Return the document. An edit without a result was not tried. No line states the `lemmas`."""
    accepts = dict.fromkeys(marks, 0)

    def accepting(*spans: Span) -> Mark | None:
        """Return the narrowest mark that accepts a finding, and count the finding for it."""
        around = [mark for mark in marks if mark.accepts(*spans)]
        if not around:
            return None
        mark = min(around, key=lambda mark: len(mark.lines))
        accepts[mark] += 1
        return mark

    edits = []
    for unit in units:
        for edit in unit.edits:
            result = results.get(edit, EditResult("not tried"))
            if result.outcome != "void":
                is_open = result.outcome not in ("caught", "not tried")
                mark = accepting(*edit.spans) if is_open else None
                edits.append(
                    doc.Edit(
                        unit=unit.title,
                        kind=edit.kind,
                        text=edit.words,
                        place=range_of(edit.span),
                        original=edit.original,
                        replacement=edit.replacement,
                        outcome=result.outcome,
                        by=_DERIVED if result.by in lemmas else result.by,
                        accepted=None if mark is None else mark.reason,
                        mark=None if mark is None else mark.span.line,
                    )
                )
    unclaimed = []
    for output in outputs:
        mark = accepting(output.span)
        reason = None if mark is None else mark.reason
        unclaimed.append(doc.UnclaimedOutput(output.name, range_of(output.span), reason))
    hidden = Counter(edit.mark for edit in edits if edit.outcome in doc.UNDECIDED)
    document = doc.Coverage(
        **spec_header(one, ""),
        strict=strict,
        outputs=unclaimed,
        edits=edits,
        marks=[
            doc.Mark(range_of(mark.span), mark.reason, accepts[mark], hidden[mark.span.line])
            for mark in marks
        ],
        on_demand=[name for name, _ in one.model.on_demand],
        seconds=round(seconds, 3),
    )
    return replace(document, status=_status(document))


def _status(document: doc.Coverage) -> str:
    if document.strict and document.has_findings:
        return "findings"
    is_undecided = document.strict and document.open_edits(*doc.UNDECIDED)
    if is_undecided or document.open_edits("not tried"):
        return "unknown"
    if document.has_findings:
        return "findings"
    if not document.edits:
        return "nothing checked"
    return "weak findings" if document.open_edits("lemma only") else "no findings"
