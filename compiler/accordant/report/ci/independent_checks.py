"""The results of the proof checker and of the interpreter as outcomes."""

from collections.abc import Iterator

from accordant.document.proofs import Checker, Checks, ProofCheck
from accordant.report.ci.assumptions import of_assumptions
from accordant.report.ci.outcome import Outcome, Result
from accordant.report.text.independent_checks import count, interpreted, title


def of_checker(
    checker: Checker | ProofCheck, path: str, undecided: Result = "unknown"
) -> Iterator[Outcome]:
    """Yield one outcome for the confirmed obligations, and one for each other."""
    if checker.confirmed:
        yield Outcome(path, "proof_check", "proof checker", "passed", count(checker))
    for status, entries in (("rejected", checker.rejected), ("undecided", checker.undecided)):
        result: Result = "failed" if status == "rejected" else undecided
        for entry in entries:
            message = f"{status} in the proof checker: {title(entry)}: {entry.reason}"
            yield Outcome(path, "proof_check", title(entry), result, message)


def of_proof_check(document: ProofCheck) -> Iterator[Outcome]:
    """Yield the outcomes of `check-proof`."""
    yield from of_checker(document, document.file)
    yield from of_assumptions(document.file, document.assumptions)
    for claim in document.uncovered:
        message = f"{claim} is not covered by a certificate"
        yield Outcome(document.file, "proof_check", claim, "unchecked", message)
    if document.status == "nothing checked":
        message = f"{document.protocol} has no safety claim"
        yield Outcome(document.file, "claims", document.protocol, "unknown", message)


def of_check(check: Checks, path: str, undecided: Result = "unknown") -> Iterator[Outcome]:
    """Yield the outcomes for the independent checks."""
    yield from of_checker(check.checker, path, undecided)
    if (run := check.interpreter) is not None and (run.executions or run.replayed):
        details = "\n".join(f"undecided: {u['name']}: {u['reason']}" for u in run.undecided)
        yield Outcome(path, "proof_check", "interpreter", "passed", interpreted(run), None, details)
    if (file := check.certificate) is not None and not file.written:
        message = f"{file.file} was not written: {file.reason}"
        yield Outcome(path, "proof_check", "certificate", "unknown", message)
