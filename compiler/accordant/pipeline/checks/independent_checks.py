"""The two independent checks of a verification: the proof checker and the interpreter."""

import time
from dataclasses import dataclass
from functools import partial

from msgspec.structs import replace

from accordant.cache import Cache
from accordant.cache.store import Store
from accordant.certify.writing import certify
from accordant.deadline import OutOfTime, phase, time_left
from accordant.describe.proofs.independent_checks import checker
from accordant.document import proofs as doc
from accordant.document.status import EXIT_CODES
from accordant.errors import InternalError
from accordant.frontend import Compiled
from accordant.interrupts import interruptible
from accordant.options.settings import VerifySettings
from accordant.pipeline.checks.certificates import missing, write_certificate
from accordant.pipeline.checks.interpreted import Interpreted, interpret, interpret_upgrade
from accordant.pipeline.context import SpecRun, processes
from accordant.proofcheck.certificate import Certificate, Refused
from accordant.proofcheck.check import Options
from accordant.proofcheck.whole import Checked
from accordant.report.text import independent_checks as wording
from accordant.verdict import Report
lazy from accordant.pipeline.upgrades import Checked as Upgrade

_SHARE = 0.9
"""The proof checker's part of the time left; the interpreter and the validator come after it."""


class Contradicted(InternalError):
    """The proof checker or the interpreter contradicts a verdict."""


@dataclass(frozen=True, slots=True)
class Rechecked:
    """The certificate of what is proved, and the results of the `checks`."""

    certificate: Certificate
    checked: Checked
    checks: doc.Checks


def recheck(run: SpecRun[VerifySettings], report: Report, upgrade: Upgrade | None) -> Rechecked:
    """Run the proof checker, and with `settings.check` the interpreter.

    They take the time that the enclosing `budget` has left. Raises `Contradicted`, and `OutOfTime`
    if one of them has to be interrupted.
    """
    path = run.spec.source.path
    interpreted = None
    with interruptible(give_up=None):
        try:
            checking = partial(_certify, run, report, upgrade)
            certificate, checked = phase("checking the proof", checking)
        except Refused as error:
            reason = f"the proof checker refuses the prover's certificate: {error}"
            raise Contradicted(wording.contradicted(path, reason)) from error
        data = checker(checked)
        if data.rejected:
            raise Contradicted(wording.contradicted(path, wording.rejection(data)))
        if run.settings.check:
            run.call.advance(0, 1, "running the interpreter")
            interpreted = phase(
                "running the interpreter", lambda: _interpret(run.spec, report, upgrade)
            )
            if interpreted.disagreement is not None:
                raise Contradicted(wording.contradicted(path, interpreted.disagreement))
    interpreter = None if interpreted is None else _interpreter(interpreted)
    return Rechecked(certificate, checked, doc.Checks(data, interpreter))


def _interpret(one: Compiled, report: Report, upgrade: Upgrade | None) -> Interpreted:
    found = interpret(one, report)
    return found if upgrade is None else found + interpret_upgrade(upgrade)


def _interpreter(found: Interpreted) -> doc.Interpreter:
    return doc.Interpreter(
        found.executions,
        found.steps,
        list(found.decided),
        found.replayed,
        [{"name": name, "reason": reason} for name, reason in found.undecided],
    )


def _certify(
    run: SpecRun[VerifySettings], report: Report, upgrade: Upgrade | None
) -> tuple[Certificate, Checked]:
    store = None if run.settings.cache is False else Store()
    until = time.monotonic() + _SHARE * time_left()
    proved = []
    for mode, attempt in upgrade.attempts.items() if upgrade else ():
        if attempt.proved:
            if attempt.induction is None:
                raise Refused(f"it has no proof of the mode `{mode}`")
            proved.append((attempt.composed, attempt.induction))
    return certify(
        run.spec,
        report,
        Options(until, processes(run.settings.jobs), store.confirmed if store else None),
        Cache(store.directory) if store else None,
        list(zip(upgrade.plan.old, upgrade.old, strict=True)) if upgrade and proved else (),
        proved,
        lambda part, done, total: run.call.advance(done, total, f"checking the proof ({part})"),
        run.hints,
        run.settings.timeout,
    )


def with_checks(
    run: SpecRun[VerifySettings],
    document: doc.Verification,
    report: Report,
    upgrade: Upgrade | None,
) -> doc.Verification:
    """Return a document with the checks that the settings ask for, and write its certificate."""
    settings = run.settings
    try:
        found = recheck(run, report, upgrade)
    except OutOfTime as error:
        return _unchecked(document, error, settings)
    check = found.checks
    if settings.certificate is not None:
        reason = missing(
            found.certificate, found.checked, run.spec, upgrade is None or upgrade.safe
        )
        if not reason and any(result.is_vacuous for result in report.properties):
            reason = "a safety claim is true of any code"
        if not reason:
            write_certificate(settings.certificate, found.certificate)
        check = replace(
            check, certificate=doc.Certificate(str(settings.certificate), not reason, reason)
        )
    if not EXIT_CODES[document.status] and (doubt := wording.doubt(check)):
        return replace(document, status="unknown", check=replace(check, doubt=doubt))
    return replace(document, check=check)


def _unchecked(
    document: doc.Verification, error: OutOfTime, settings: VerifySettings
) -> doc.Verification:
    """Return a document whose checks were interrupted. It does not pass."""
    message = str(error)
    if settings.certificate is not None:
        message += f", so {settings.certificate} is not written"
    note = doc.Finding("note", "out_of_time", document.protocol, message, None, True)
    status = document.status if EXIT_CODES[document.status] else "unknown"
    return replace(document, status=status, findings=[*document.findings, note])
