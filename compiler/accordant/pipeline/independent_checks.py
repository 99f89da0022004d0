"""The two independent checks of a verification: the proof checker and the interpreter."""

from __future__ import annotations

import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from accordant.api.result import Views, outcomes_of, part_of
from accordant.api.verdicts import Settings, VerifyResult
from accordant.cache import Cache
from accordant.cache.store import Store
from accordant.certify.writing import certify
from accordant.errors import InternalError
from accordant.frontend import Compiled
from accordant.interrupts import interruptible
from accordant.pipeline.calls import Call, processes
from accordant.pipeline.certificates import missing, write_certificate
from accordant.pipeline.interpreted import Interpreted, interpret, interpret_upgrade
from accordant.proofcheck.certificate import Certificate, Refused
from accordant.proofcheck.check import Options
from accordant.proofcheck.whole import Checked
from accordant.report.ci.outcome import Outcome
from accordant.report.ci.rechecks import of_check
from accordant.report.html.document import Part
from accordant.report.json.rechecks import checker_data
from accordant.report.text import rechecks as wording
from accordant.verdict import Report

if TYPE_CHECKING:
    from accordant.pipeline.upgrade_verdicts import Checked as Upgrade


class Contradicted(InternalError):
    """The proof checker or the interpreter contradicts a verdict."""


@dataclass(frozen=True, slots=True)
class Rechecked:
    """The certificate of what is proved, and `data`, the `check` object of a JSON report."""

    certificate: Certificate
    checked: Checked
    data: dict[str, Any]


def recheck(
    one: Compiled, report: Report, upgrade: Upgrade | None, settings: Settings, call: Call
) -> Rechecked:
    """Run the proof checker, and with `settings.check` the interpreter.

    Raises `Contradicted`.
    """
    path, interpreted = one.source.path, None
    with interruptible(give_up=None):
        try:
            certificate, checked = _certify(one, report, upgrade, settings, call)
        except Refused as error:
            reason = f"the proof checker refuses the prover's certificate: {error}"
            raise Contradicted(wording.contradicted(path, reason)) from error
        data = checker_data(checked)
        if data["rejected"]:
            raise Contradicted(wording.contradicted(path, wording.rejection(data)))
        if settings.check:
            call.advance(0, 1, "running the interpreter")
            interpreted = interpret(one, report)
            interpreted += Interpreted() if upgrade is None else interpret_upgrade(upgrade)
            if interpreted.disagreement is not None:
                raise Contradicted(wording.contradicted(path, interpreted.disagreement))
    both = {"checker": data, "interpreter": interpreted and _interpreter_data(interpreted)}
    return Rechecked(certificate, checked, both)


def _interpreter_data(found: Interpreted) -> dict[str, Any]:
    return {
        "executions": found.executions,
        "steps": found.steps,
        "decided": list(found.decided),
        "replayed": found.replayed,
        "undecided": [{"name": name, "reason": reason} for name, reason in found.undecided],
    }


def _certify(
    one: Compiled, report: Report, upgrade: Upgrade | None, settings: Settings, call: Call
) -> tuple[Certificate, Checked]:
    store = None if settings.cache is False else Store()
    until, jobs = time.monotonic() + settings.timeout, processes(settings.jobs)
    proved = []
    for mode, attempt in upgrade.attempts.items() if upgrade else ():
        if attempt.proved:
            if attempt.induction is None:
                raise Refused(f"it has no proof of the mode `{mode}`")
            proved.append((attempt.composed, attempt.induction))
    return certify(
        one,
        report,
        Options(until, jobs, store.confirmed if store else None),
        Cache(store.directory) if store else None,
        list(zip(upgrade.plan.old, upgrade.old, strict=True)) if upgrade and proved else (),
        proved,
        lambda part, done, total: call.advance(done, total, f"checking the proof ({part})"),
    )


def with_checks(
    result: VerifyResult,
    one: Compiled,
    report: Report,
    upgrade: Upgrade | None,
    settings: Settings,
    call: Call,
) -> VerifyResult:
    """Return a result with the checks that the settings ask for, and write its certificate."""
    found = recheck(one, report, upgrade, settings, call)
    check = {**found.data, "certificate": None}
    if settings.certificate is not None:
        reason = missing(found.certificate, found.checked, one, upgrade is None or upgrade.safe)
        if not reason:
            write_certificate(settings.certificate, found.certificate)
        file = str(settings.certificate)
        check["certificate"] = {"file": file, "written": not reason, "reason": reason}
    doubt = wording.doubt(check) if result.ok else ""
    status = "unknown" if doubt else result.status
    # The last line is the verdict. The lines before it may have been printed already.
    *body, last = result.text.splitlines(keepends=True)
    last = f"unknown: {result.protocol}: {doubt}\n" if doubt else last
    gap = body.pop() if body[-1:] == ["\n"] else ""
    text = "".join((*body, gap, *(f"  {line}\n" for line in wording.lines(check)), gap, last))

    def outcomes() -> Iterator[Outcome]:
        yield from outcomes_of(result)
        yield from of_check(check, str(result.file))

    def part() -> Part:
        after = replace(part_of(result), text=text)
        return replace(after, tone="open", verdict=status, summary=doubt) if doubt else after

    views = Views(
        lambda: text, lambda: {**result.data, "status": status, "check": check}, outcomes, part
    )
    return replace(result, status=status, _views=views)
