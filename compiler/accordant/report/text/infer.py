"""The report of `infer` as text, which can be pasted into the spec."""

from collections.abc import Iterator
from itertools import groupby

from accordant.document.proofs import Inference, InferredProof, OutlinedProof
from accordant.report.text.failure import WIDTH, addition_lines, failure_lines
from accordant.report.text.plurals import plural


def inference_text(document: Inference) -> str:
    """Return the inferred declarations, with the rest of the report in comments."""
    return _invariants_text(document) + "".join(map(_proof_text, document.proofs))


def _proof_text(proof: InferredProof) -> str:
    if proof.status == "proved":
        verdict = f"{proof.name} is proved for any size that the spec allows"
        return f"\n# {verdict}. Its proof ends the claim:\n\n{proof.text}"
    if proof.status == "refuted":
        return f"\n# {proof.name} is refuted: {proof.reason}. `accordant verify` shows it.\n"
    return f"\n# {proof.name} has no inferred proof: {proof.reason}.\n"


def _outlined_text(name: str, proof: OutlinedProof) -> str:
    counts = (len(proof.outlines), "inferred outline"), (proof.invariants, "inferred invariant")
    if not (added := " and ".join(plural(number, noun) for number, noun in counts if number)):
        return f"# {name} is proved as it is: no invariant is missing.\n"
    lines = [f"# {name} is proved with {added}."]
    if proof.outlines:
        lines.append("# The outlines are statements of its tasks; `--write` inserts them.")
    for (line, after, code), own in groupby(proof.outlines, lambda o: (o.line, o.after, o.code)):
        lines += ["", f"# {'After' if after else 'Before'} line {line}, `{code}`:"]
        lines += (f"#     {text}" for outline in own for text in outline.text.splitlines())
    return "\n".join([*lines, "", proof.text]).rstrip() + "\n"


def _invariants_text(document: Inference) -> str:
    name, text = document.protocol, document.text
    if document.outlined is not None:
        subject = f"The safety of {name}" if document.proofs else name
        return _outlined_text(subject, document.outlined)
    if document.complete and not text and document.proofs:
        return f"# No invariant is missing for the safety of {name}.\n"
    if document.complete and not text:
        return f"# {name} is proved as it is: no invariant is missing.\n"
    if document.complete:
        count = plural(len(document.invariants), "inferred invariant")
        subject = f"The safety of {name}" if document.proofs else name
        return f"# {subject} is proved with {count}.\n\n{text}"
    lines = [f"# {name} is not proved."]
    if document.attempt is not None and document.failure is not None:
        summary = failure_lines(document.attempt, document.failure, width=WIDTH - 2)
        lines += (f"# {line}".rstrip() for line in summary)
        lines += addition_lines(document.failure, "# ")
        lines += ["", "# These invariants are inductive:", "", text] if text else []
        return "\n".join(lines).rstrip() + "\n"
    if text:
        enough = f", and suffice for {', '.join(document.proved)}" if document.proved else ""
        lines += [f"# These invariants are inductive{enough}:", "", text]
    lines += (f"# {line}".rstrip() for line in notes(document.reason, "", document.state))
    return "\n".join(lines) + "\n"


def notes(reason: str | None, declarations: str, state: str | None = None) -> Iterator[str]:
    """Yield why inference gave up, what it had found, and the state that it could not exclude."""
    yield f"Inference did not complete the proof: {reason or 'the prover gave up'}."
    if declarations:
        yield from ("These inferred invariants are inductive:", "", *declarations.splitlines())
    if state is not None:
        yield from ("", *state.splitlines())
