"""`check-proof`: check a certificate. Nothing of the prover is imported."""

import re
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Final

from accordant_common.files import drafting

from accordant.cache.store import Store
from accordant.certify.renewal import Renewed
from accordant.deadline import budget, phase
from accordant.describe.common import spec_header
from accordant.describe.proofs.independent_checks import checker
from accordant.document.proofs import ProofCheck, Scripts
from accordant.errors import UsageError
from accordant.frontend import compile_within
from accordant.interrupts import interruptible
from accordant.model.system import Model
from accordant.options.settings import CheckProofSettings
from accordant.pipeline.checks import read_certificate, safety_claims
from accordant.pipeline.context import Call, Extras, Warnings, processes
from accordant.pipeline.files import SCRIPT, may_write
from accordant.pipeline.upgrades import plan_of
from accordant.proofcheck.certificate import OtherVersions, Refused
from accordant.proofcheck.check import Options
from accordant.proofcheck.whole import SPEC, Checked, check_certificate, label

_SCRIPT_NAME: Final = re.compile(r"[0-9]{4,}-[\w-]*\.smt2")


def run_check_proof(file: Path, settings: CheckProofSettings, call: Call) -> ProofCheck:
    """Check a certificate for a spec and its upgrade."""
    folder, until = settings.smtlib, time.monotonic() + settings.timeout
    memory = None if settings.cache is False else Store().confirmed
    with interruptible(give_up=None), budget(settings.timeout):
        one = compile_within(settings.spec, settings.timeout)
        plan = plan_of(one, settings)
        call.begin(one.model.name, Warnings.of(one.warnings))
        try:
            given = read_certificate(file)
            if folder is not None:
                _prepare(folder)
            checking = partial(
                check_certificate,
                given,
                one,
                Options(until, processes(settings.jobs), memory, scripts=folder is not None),
                plan.old if plan else (),
                plan.mode if plan else None,
                lambda part, done, total: call.advance(done, total, f"checking the proof ({part})"),
                plan.earlier if plan else (),
                Renewed,
            )
            checked = phase("checking the proof", checking)
        except Refused as error:
            arguments = plan.arguments if plan else one.source.path
            new = f"\n`accordant verify {arguments} --certificate FILE` writes a new certificate"
            # A new certificate would lack the upgrade that this one covers.
            advice = "" if isinstance(error, OtherVersions) else new
            raise UsageError(f"{file} is refused: {error}{advice}") from None
    verdicts = [
        (part, v.name, v.status, v.reason) for part, of in checked.parts.items() for v in of
    ]
    found = checker(checked)
    # The encoding has obligations of its own.
    vacuous = found.status == "confirmed" and not (
        verdicts and (safety_claims(one) or given.eventualities)
    )
    document = ProofCheck(
        **spec_header(one, "nothing checked" if vacuous else found.status),
        certificate=str(file),
        solver=found.solver,
        solver_version=found.solver_version,
        obligations=found.obligations,
        confirmed=found.confirmed,
        undecided=found.undecided,
        rejected=found.rejected,
        upgrades=[label(upgrade) for upgrade in given.upgrades],
        uncovered=[c for c in _uncovered(one.model) if c not in checked.parts],
        assumptions=list(checked.assumptions),
        smtlib=None if folder is None else _write_scripts(folder, checked),
    )
    extras = Extras(warnings=Warnings.of(one.warnings), objects={"obligations": verdicts})
    call.report(document, extras)
    return document


def _uncovered(model: Model) -> Iterator[str]:
    yield from (f"linearizable {c.name}" for c in model.linearizabilities if c.marks is None)
    yield from (f"possible {claim.name}" for claim in model.possibilities)
    yield from (f"eventually {claim.name}" for claim in model.eventualities)
    yield from (f"eventually {name}" for name, _ in model.on_demand)
    yield from (f"scenario {claim.name}" for claim in model.scenarios)


def _prepare(folder: Path) -> list[Path]:
    """Create the directory for scripts, and return those of an earlier run. Raises `UsageError`."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
        earlier = [path for path in sorted(folder.iterdir()) if _SCRIPT_NAME.fullmatch(path.name)]
    except OSError as error:
        reason = "it is a file" if isinstance(error, FileExistsError) else error.strerror
        raise UsageError(f"--smtlib: cannot write to {folder}: {reason}") from None
    for path in earlier:
        if path.is_dir() or not may_write(path, SCRIPT):
            raise UsageError(f"--smtlib: {path} is not from accordant; name another directory")
    return earlier


def _write_scripts(folder: Path, checked: Checked) -> Scripts:
    """Replace the scripts in a directory."""
    titles = (
        (verdict.name if part == SPEC else f"{part}: {verdict.name}", verdict.script)
        for part, verdicts in checked.parts.items()
        for verdict in verdicts
    )
    scripts = {}
    for number, (title, script) in enumerate(titles, 1):
        if script is not None:
            words = "-".join(re.findall(r"\w+", title, re.ASCII))[:100]
            heading = f"; Accordant obligation, true if unsat: {' '.join(title.split())}\n"
            scripts[folder / f"{number:04}-{words}.smt2"] = heading + script
    stale = [path for path in _prepare(folder) if path not in scripts]
    try:
        for path in stale:
            path.unlink()
        for path, text in scripts.items():
            with drafting(path) as draft:
                draft.write(text.encode())
                draft.commit()
    except OSError as error:
        raise UsageError(f"--smtlib: cannot write {path}: {error.strerror}") from None
    return Scripts(str(folder), len(scripts), len(stale))
