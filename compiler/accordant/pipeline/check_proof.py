"""`accordant.check_proof`: check a certificate. Nothing of the prover is imported."""

from __future__ import annotations

import re
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal

from accordant_common.files import drafting

from accordant import library
from accordant.api.result import Result, Views, Warnings, joined
from accordant.api.verdicts import Mode, Settings, previous_of
from accordant.cache.store import Store
from accordant.errors import UsageError
from accordant.frontend import compile_within
from accordant.interrupts import interruptible
from accordant.model.system import Model
from accordant.pipeline import calls
from accordant.pipeline.calls import Callback, PathLike
from accordant.pipeline.certificates import read_certificate, safety_claims
from accordant.pipeline.overwriting import SCRIPT, may_write
from accordant.pipeline.upgrade_plan import plan_of
from accordant.proofcheck.certificate import Refused
from accordant.proofcheck.check import Options
from accordant.proofcheck.whole import SPEC, Checked, check_certificate, label
from accordant.report.ci.outcome import Outcome
from accordant.report.ci.rechecks import of_checker
from accordant.report.json.rechecks import checker_data
from accordant.report.text.rechecks import proof_lines

_SCRIPT_NAME: Final = re.compile(r"[0-9]{4,}-[\w-]*\.smt2")


@dataclass(frozen=True)
class Obligation:
    """The proof checker's verdict on one obligation. `part` is `spec` or a mode of upgrading."""

    part: str
    name: str
    status: Literal["confirmed", "undecided", "rejected"]
    reason: str


@dataclass(frozen=True, kw_only=True, repr=False, eq=False)
class ProofResult(Result):
    """The result of `check_proof`. `uncovered` are the claims that only `verify` checks."""

    command = "check-proof"

    status: Literal["confirmed", "undecided", "rejected", "nothing checked"]
    solver: str
    obligations: tuple[Obligation, ...]
    uncovered: tuple[str, ...]


def check_proof(
    certificate: PathLike,
    *,
    spec: PathLike,
    previous: PathLike | Iterable[PathLike] = (),
    mode: Mode | None = None,
    smtlib: PathLike | None = None,
    timeout: float = 300.0,
    jobs: int | None = None,
    cache: bool | PathLike = True,
    progress: Callback | None = None,
) -> ProofResult:
    """Check a certificate that `verify` wrote for a spec, and for its upgrade from `previous`.

    `smtlib` is a directory for the script of each obligation. Raises `UsageError` if the
    certificate is missing, damaged or for another spec, and `SpecError` for errors in the spec.
    """
    file, path = (
        calls.path_of("certificate", certificate),
        calls.path_of("spec", spec, library.spec),
    )
    folder = None if smtlib is None else calls.path_of("smtlib", smtlib)
    settings = Settings(timeout=timeout, jobs=jobs, previous=previous_of(previous), mode=mode)
    with calls.calling(progress, cache) as call, interruptible(give_up=None):
        until, memory = time.monotonic() + timeout, None if cache is False else Store().confirmed
        one = compile_within(path, timeout)
        plan = plan_of(one, settings)
        call.begin(one.model.name, Warnings.of(one.warnings))
        try:
            given = read_certificate(file)
            if folder is not None:
                _prepare(folder)
            checked = check_certificate(
                given,
                one,
                Options(until, calls.processes(jobs), memory, scripts=folder is not None),
                plan.old if plan else (),
                plan.mode if plan else None,
                lambda part, done, total: call.advance(done, total, f"checking the proof ({part})"),
                plan.earlier if plan else (),
            )
        except Refused as error:
            arguments = plan.arguments if plan else one.source.path
            raise UsageError(
                f"{file} is refused: {error}\n"
                f"`accordant verify {arguments} --certificate FILE` writes a new certificate"
            ) from None
        obligations = tuple(
            Obligation(part, verdict.name, verdict.status, verdict.reason)
            for part, verdicts in checked.parts.items()
            for verdict in verdicts
        )
        status: Literal["confirmed", "undecided", "rejected", "nothing checked"]
        status = checked.status
        if status == "confirmed" and not (obligations and safety_claims(one)):
            status = "nothing checked"  # the encoding has obligations of its own
        uncovered = tuple(_uncovered(one.model))
        data = {
            "file": one.source.path,
            "protocol": one.model.name,
            "certificate": str(file),
            **checker_data(checked),
            "status": status,
            "upgrades": [label(upgrade) for upgrade in given.upgrades],
            "uncovered": list(uncovered),
            "smtlib": folder and {"directory": str(folder), **_write_scripts(folder, checked)},
        }

        def outcomes() -> Iterator[Outcome]:
            yield from of_checker(data, one.source.path)
            if status == "nothing checked":
                message = f"{one.model.name} has no safety claim"
                yield Outcome(one.source.path, "claims", one.model.name, "unknown", message)

        result = ProofResult(
            protocol=one.model.name,
            file=path,
            status=status,
            warnings=Warnings.of(one.warnings),
            solver=checked.solver,
            obligations=obligations,
            uncovered=uncovered,
            _views=Views(lambda: joined(proof_lines(data)), lambda: data, outcomes),
        )
        return call.report(result)


def _uncovered(model: Model) -> Iterator[str]:
    yield from (f"linearizable {c.name}" for c in model.linearizabilities if c.marks is None)
    yield from (f"possible {claim.name}" for claim in model.possibilities)
    yield from (f"eventually {claim.name}" for claim in model.eventualities)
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


def _write_scripts(folder: Path, checked: Checked) -> dict[str, int]:
    """Replace the scripts in a directory. Return how many are written, and how many removed."""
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
    return {"written": len(scripts), "removed": len(stale)}
