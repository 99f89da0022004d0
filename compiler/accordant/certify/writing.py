"""A certificate for what a verification has proved, and the checker's verdict on it."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial
from pathlib import Path

from msgspec.structs import replace

from accordant.cache import Cache
from accordant.certify import drafts
from accordant.certify.evidence import Finder
from accordant.frontend import Compiled
from accordant.proofcheck import subjects
from accordant.proofcheck.certificate import (
    FORMAT,
    LIVENESS_VERSION,
    VERSION,
    Certificate,
    Evidence,
    Proof,
    Upgrade,
    Version,
)
from accordant.proofcheck.check import Options, Task, Verdict, check
from accordant.proofcheck.obligations import Subject
from accordant.proofcheck.whole import SPEC, Checked, Progress, label
from accordant.upgrade import Composed
from accordant.verdict import Induction, Report


def certify(
    spec: Compiled,
    report: Report,
    options: Options,
    cache: Cache | None = None,
    previous: Sequence[tuple[Compiled, Report]] = (),
    upgrades: Iterable[tuple[Composed, Induction]] = (),
    progress: Progress = lambda part, done, total: None,
) -> tuple[Certificate, Checked]:
    """Check what is proved of a spec and of its `upgrades`; claims that are not, are left out.

    `spec` and the `previous` versions are as written, without inferred invariants. The `cache`
    keeps hints. Raises `Refused` if the checker does not accept what was inferred.
    """
    parts: dict[str, tuple[Verdict, ...]] = {}

    def proof(name: str, subject: Subject, draft: drafts.Draft) -> Proof:
        finder = Finder(subject.model, draft, cache, options.solver[0])
        task = Task(subject, draft.omitted, draft.corollaries, finder, options)
        parts[name] = tuple(check(task, partial(progress, name)))
        evidence = {one.name: one.evidence for one in parts[name] if one.evidence is not None}
        return Proof(evidence, draft.omitted, draft.corollaries)

    version, versions = _version(spec, report), tuple(_version(*pair) for pair in previous)
    new = subjects.extended(spec, version)
    model = new.model.with_marks
    own, proved = proof(SPEC, Subject(model), drafts.of_report(report, model)), []
    old = [subjects.extended(pair[0], one) for pair, one in zip(previous, versions, strict=True)]
    for composed, found in upgrades:
        *earlier, mode = (step.mode for step in composed.steps)
        upgrade = Upgrade(
            mode, own, tuple(earlier), found.lemmas, found.declarations, found.lost, found.marks
        )
        subject, _ = subjects.of_upgrade(old, new, upgrade)
        draft = drafts.of_induction(found, subject.model)
        proved.append(replace(upgrade, proof=proof(label(upgrade), subject, draft)))
    live: dict[str, dict[str, Evidence]] = {}
    for result in report.eventualities:
        if result.proof is not None and result.status == "proved":
            name = result.eventuality.name
            subject, omitted = subjects.of_liveness(model, name, own.omitted, live)
            draft = drafts.Draft(drafts.cores_of(result.proof.obligations), omitted)
            live[name] = proof(f"eventually {name}", subject, draft).obligations
    number = LIVENESS_VERSION if live else VERSION
    certificate = Certificate(FORMAT, number, version, own, versions, tuple(proved), live)
    return certificate, Checked(*options.solver, parts)


def _version(spec: Compiled, report: Report) -> Version:
    return Version(Path(spec.source.path).name, subjects.digest(spec), report.inferred.text)
