"""The results of the proof checker and of the interpreter as text."""

import re
from collections.abc import Iterator, Sequence
from typing import Final

from accordant.document.proofs import Checker, Checks, Interpreter, ProofCheck, Unconfirmed
from accordant.report.text.assumptions import section
from accordant.report.text.layout import WIDTH, wrapped
from accordant.report.text.plurals import plural

_NAMED: Final = 2
"""How many of the claims that a certificate lacks are named in the verdict."""

_SHOWN: Final = 5
_STATEMENT: Final = re.compile(r"(?m)^Proof checked: .*\n(?:  .*\n)*(?=Validated: )")


def lines(check: Checks) -> Iterator[str]:
    """Yield the lines for the independent checks."""
    yield f"proof checker: {count(check.checker)}"
    yield from entries(check.checker, "undecided")
    if (run := check.interpreter) is not None:
        yield f"interpreter: {interpreted(run)}"
        yield from _cut([f"  undecided: {u['name']}: {u['reason']}" for u in run.undecided])
        if run.undecided:
            yield "  the interpreter could not test these in every state; that changes no verdict"
    if (file := check.certificate) is not None:
        how = "written" if file.written else f"not written: {file.reason}"
        yield f"certificate: {file.file} {how}"


def proof_lines(data: ProofCheck) -> Iterator[str]:
    """Yield the report of `check-proof`."""
    yield f"{data.certificate}: {data.protocol}, of {data.file}"
    yield f"  {count(data)}"
    yield from entries(data, "rejected", cut=False)
    yield from entries(data, "undecided", cut=False)
    yield from section(data.assumptions)
    if data.uncovered:
        text = f"not covered by a certificate: {', '.join(data.uncovered)}"
        yield "\n".join(wrapped(text, WIDTH, "  ", "    "))
    if (scripts := data.smtlib) is not None:
        text = f"  {plural(scripts.written, 'script')} written to {scripts.directory}"
        if scripts.removed:
            text += f"; {scripts.removed} of an earlier run removed"
        if without := data.obligations - scripts.written:
            text += f"; no script for {plural(without, 'obligation')} listed above"
        yield text
    parts = (one.part for one in (*data.rejected, *data.undecided))
    failed = (part for part in parts if part != "spec" and not part.startswith("eventually "))
    modes = [*dict.fromkeys(failed)] or data.upgrades
    upgrades = f", and its upgrade ({'; '.join(modes)})" if data.upgrades else ""
    left = f"; not covered: {', '.join(data.uncovered[:_NAMED])}" if data.uncovered else ""
    if more := data.uncovered[_NAMED:]:
        left += f" and {len(more)} more"
    yield ""
    yield f"{data.status}: the proof of {data.protocol}{upgrades}{left}"


def count(checker: Checker | ProofCheck) -> str:
    """Return how many obligations are confirmed, and by which solver."""
    if not checker.obligations:
        return "no proof to check"
    total, solver = plural(checker.obligations, "obligation"), checker.solver
    return f"{checker.confirmed:,} of {total} confirmed by {solver} {checker.solver_version}"


def interpreted(run: Interpreter) -> str:
    """Return what the interpreter did."""
    done = []
    if run.executions:
        executions = plural(run.executions, "random execution")
        done.append(f"no violation in {executions} ({plural(run.steps, 'step')})")
    if run.replayed:
        done.append(f"{plural(run.replayed, 'execution')} of the report replayed")
    return "; ".join(done) or "no execution was run"


def title(entry: Unconfirmed) -> str:
    """Return the name of an obligation, with the mode if it is one of an upgrade."""
    own = entry.part == "spec" or entry.part.startswith("eventually ")
    return entry.name if own else f"{entry.part}: {entry.name}"


def entries(checker: Checker | ProofCheck, status: str, *, cut: bool = True) -> list[str]:
    """Return a line for each obligation of a status."""
    listed = checker.rejected if status == "rejected" else checker.undecided
    found = [f"  {status}: {title(entry)}: {entry.reason}" for entry in listed]
    return _cut(found) if cut else found


def _cut(found: Sequence[str]) -> list[str]:
    rest = len(found) - _SHOWN
    return [*found[:_SHOWN], f"  and {rest} more; --json lists all"] if rest > 1 else [*found]


def doubt(check: Checks) -> str:
    """Return why a run that would otherwise pass does not; empty if it does."""
    if undecided := check.checker.undecided:
        return f"the proof checker has not confirmed {plural(len(undecided), 'obligation')}"
    file = check.certificate
    return "" if file is None or file.written else "no certificate was written"


def rejection(checker: Checker | ProofCheck) -> str:
    """Return which of the prover's obligations the checker rejects."""
    rejected = entries(checker, "rejected", cut=False)
    total, solver = plural(len(rejected), "obligation"), checker.solver
    return "\n".join([f"the proof checker ({solver}) rejects {total}", *rejected[: 4 * _SHOWN]])


def contradicted(path: str, reason: str) -> str:
    """Return the message of the internal error for a verdict that a check contradicts."""
    return f"{path}: {reason.rstrip()}\nThe verdict on {path} must not be believed."


def statement(checker: Checker | ProofCheck) -> str:
    """Return the lines of a module's header.

    They do not count the obligations, since another proof of the same spec may have more or fewer.
    """
    names = [title(entry) for entry in checker.undecided]
    what = f"confirmed every obligation with {checker.solver}."
    if not checker.obligations:
        text = "there is no proof to check."
    elif not names:
        text = f"yes. The proof checker has {what}"
    else:
        more = f"; and {len(names) - _SHOWN} more" if names[_SHOWN:] else ""
        text = (
            f"{'in part' if checker.confirmed else 'NO'}. The proof checker has not {what} "
            f"Undecided: {'; '.join(names[:_SHOWN])}{more}."
        )
    text = re.sub(r'["\\]', "'", text)  # it goes into a docstring
    return "\n".join(wrapped(f"Proof checked: {text}", WIDTH, rest="  ")) + "\n"


def statement_in(module: str) -> str:
    """Return the `statement` in the text of a module; empty if it has none."""
    found = _STATEMENT.search(module.partition("\nGenerated by accordant from")[2])
    return "" if found is None or re.search(r'["\\]', found[0]) else found[0]
