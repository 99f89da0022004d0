"""Writes the proof file, with a hint that has replayed for each obligation of the final proof."""

import dataclasses
from collections.abc import Sequence, Set
from contextlib import suppress
from itertools import groupby
from operator import itemgetter
from pathlib import Path
from typing import Final

from accordant_common.files import rewrite, write_atomically
from msgspec.structs import replace

from accordant import library
from accordant.cache.hints import Hints, proof_file
from accordant.deadline import OutOfTime, limited, time_left
from accordant.heuristics import announcing_failures, heuristic
from accordant.interrupts import interruptible
from accordant.options.settings import VerifySettings
from accordant.pipeline.context import SpecRun
from accordant.pipeline.files import PROOF, may_write
from accordant.pipeline.proof.lemmas import is_proved, save_lemmas
from accordant.pipeline.upgrades import version_section
from accordant.stopwatch import timed
from accordant.verdict import ObligationResult, Proved, Report
lazy from accordant.pipeline.proof.stages import section_of
lazy from accordant.pipeline.upgrades import Checked

_SHARE: Final = 0.5
"""Of the time that is left. The recheck needs the rest."""


def is_complete(report: Report, upgrade: Checked | None) -> bool:
    """Whether a proof is worth a file: all safety claims are proved, and so is the upgrade."""
    return is_proved(report) and report.status != "refuted" and (upgrade is None or upgrade.safe)


def recorded(run: SpecRun[VerifySettings], report: Report, upgrade: Checked | None) -> Report:
    """Find the hints of a complete proof.

    Its obligations then use the hypotheses of their hints, also in the `upgrade`. So the recheck
    gets the same questions now as after a replay.
    """
    recording = _Recording(run)
    with announcing_failures(run.call.warn), timed("recording hints"), interruptible(give_up=None):
        report = recording.report(report, run.hints)
        if upgrade is not None:
            upgrade.new = report
            recording.upgrade(upgrade)
    if recording.is_late:
        run.call.warn(
            "note: the time limit was reached before all hints were found. The next run with "
            "`verify --save-proof`, or `build`, adds the others"
        )
    return report


def write(run: SpecRun[VerifySettings]) -> None:
    """Write the file if it has changed. It only saves time, so a failure is a note."""
    spec = Path(run.spec.source.path)
    path, data = proof_file(spec), run.hints.text().encode()
    if library.is_installed(spec):
        return
    if not may_write(path, PROOF):
        run.call.warn(f"note: {path} is not a proof file, and stays; remove it to get one")
        return
    try:
        if not path.is_file():
            write_atomically(path, data)
        elif path.read_bytes() == data:
            return
        else:
            rewrite(path, data)
    except OSError as error:
        run.call.warn(f"note: cannot write the proof file {path}: {error.strerror}")
    else:
        run.call.warn(f"note: the proof file {path} was written; commit it with its spec")


class _Recording:
    def __init__(self, run: SpecRun[VerifySettings]) -> None:
        self._run = run
        self._reserve = (1 - _SHARE) * time_left()
        self.is_late = False

    def report(self, report: Report, hints: Hints) -> Report:
        if is_proved(report):
            save_lemmas(hints, report.inferred)
        eventualities = []
        for result in report.eventualities:
            if (proof := result.proof) is not None:
                own = hints.within(f"eventually {result.eventuality.name}")
                proof = replace(proof, obligations=self._results(proof.obligations, own))
            eventualities.append(replace(result, proof=proof))
        obligations = self._results(report.obligations, hints)
        return replace(report, obligations=obligations, eventualities=tuple(eventualities))

    def upgrade(self, checked: Checked) -> None:
        hints = self._run.hints
        for one, report in zip(checked.plan.old, checked.old, strict=True):
            self.report(report, hints.within(version_section(one)))
        for mode, attempt in checked.attempts.items():
            if attempt.proved and (induction := attempt.induction) is not None:
                own = hints.within(section_of(attempt.composed))
                proofs: list[ObligationResult] = []
                for phase, pairs in groupby(
                    zip(induction.phases, induction.proofs, strict=True), itemgetter(0)
                ):
                    results = [result for _, result in pairs]
                    proofs += self._results(results, own.in_phase(phase), induction.dropped)
                induction = replace(induction, proofs=tuple(proofs))
                checked.attempts[mode] = dataclasses.replace(attempt, induction=induction)

    def _results(
        self, results: Sequence[ObligationResult], hints: Hints, without: Set[str] = frozenset()
    ) -> tuple[ObligationResult, ...]:
        found = [*results]

        def record_all() -> None:
            for number, result in enumerate(results):
                self._run.call.advance(number, len(results), "recording hints")
                if isinstance(result.verdict, Proved) and result.verdict.by != "untouched":
                    found[number] = _with_hint(result, hints, without)

        with suppress(OutOfTime), heuristic("the search for hints"):
            limited(max(0.0, time_left() - self._reserve), record_all)
        self.is_late |= time_left() <= self._reserve
        return tuple(found)


def _with_hint(result: ObligationResult, hints: Hints, without: Set[str]) -> ObligationResult:
    obligation = result.obligation
    key = ("assertion", obligation.name, None) if result.corollary else obligation.key
    if (uses := hints.record(key, without)) is None:
        return result
    assertions = () if obligation.action is None else obligation.action.assertions
    return replace(result, uses=uses | (result.uses & {one.name for one in assertions}))
