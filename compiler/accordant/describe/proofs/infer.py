"""The result of `infer` as a document."""

from msgspec.structs import replace

from accordant.describe.common import spec_header
from accordant.describe.proofs.verify import verification
from accordant.describe.spellings.advice import spelling_advice
from accordant.document.proofs import Inference, Lemma
from accordant.frontend import Compiled
from accordant.prove.lemmas import claims, text_of
from accordant.report.text.infer import notes
from accordant.verdict import Proved, Report
lazy from accordant.describe.counterexamples.executions import counterexample_text
lazy from accordant.inference import Found


def inference(one: Compiled, found: Found, failed: Report | None) -> Inference:
    """Return the document. `failed` is the report on the spec with lemmas that do not suffice."""
    attempt = None if failed is None else verification(failed, one.source.path)
    return Inference(
        **spec_header(one, "proved" if found.complete else "unknown"),
        complete=found.complete,
        invariants=[Lemma(d.name, d.text) for d in claims(found.invariants)],
        definitions=[Lemma(d.name, d.text) for d in found.invariants if d.is_auxiliary],
        text=text_of(found.invariants) if found.invariants else "",
        proved=list(found.proved),
        reason=found.reason or None,
        state=_state(one, found),
        failure=None if attempt is None else attempt.failure,
        attempt=attempt,
    )


def explained(one: Compiled, report: Report) -> Report:
    """Return a report with the notes and the advice on inference that has not proved a spec.

    A claim that the report has proved gets no advice, even if the attempt has not proved it again.
    """
    inferred = report.inferred
    if (attempt := inferred.attempt) is not None:
        failing = {result.property.name for result in attempt.properties if result.fails}
        failing -= {r.property.name for r in report.properties if r.status == "proved"}
        open_ = (r.obligation for r in attempt.obligations if not isinstance(r.verdict, Proved))
        steps = [goal.action.span for goal in open_ if goal.action and goal.name in failing]
        inferred = replace(
            inferred,
            notes=(*inferred.notes, *notes(inferred.reason, inferred.inductive)),
            spellings=spelling_advice(one.protocol, failing, steps),
        )
    return replace(report, inferred=inferred)


def unfinished_notes(one: Compiled, found: Found) -> tuple[str, ...]:
    """Return, in lines, why a search did not complete a proof."""
    return tuple(notes(found.reason, "", _state(one, found)))


def _state(one: Compiled, found: Found) -> str | None:
    if found.open is None:
        return None
    return (
        f"A step from this state violates {found.broken}:\n"
        f"{counterexample_text(one.model, found.open)}\n"
        "Is this state reachable? If not, add an invariant that excludes it."
    )
