"""The results of the proof checker and of the interpreter as outcomes."""

from __future__ import annotations

from collections.abc import Iterator

from accordant.report.ci.outcome import Outcome, Result
from accordant.report.text.rechecks import Data, count, interpreted, title


def of_checker(checker: Data, path: str, undecided: Result = "unknown") -> Iterator[Outcome]:
    """Yield one outcome for the confirmed obligations, and one for each other."""
    if checker["confirmed"]:
        yield Outcome(path, "proof_check", "proof checker", "passed", count(checker))
    results: dict[str, Result] = {"rejected": "failed", "undecided": undecided}
    for status, result in results.items():
        for entry in checker[status]:
            message = f"{status} in the proof checker: {title(entry)}: {entry['reason']}"
            yield Outcome(path, "proof_check", title(entry), result, message)


def of_check(check: Data, path: str, undecided: Result = "unknown") -> Iterator[Outcome]:
    """Yield the outcomes for the `check` object of a report."""
    yield from of_checker(check["checker"], path, undecided)
    if (run := check["interpreter"]) is not None and (run["executions"] or run["replayed"]):
        details = "\n".join(f"undecided: {u['name']}: {u['reason']}" for u in run["undecided"])
        yield Outcome(path, "proof_check", "interpreter", "passed", interpreted(run), None, details)
    if (file := check.get("certificate")) is not None and not file["written"]:
        message = f"{file['file']} was not written: {file['reason']}"
        yield Outcome(path, "proof_check", "certificate", "unknown", message)
