"""Checking a certificate: the proof of the spec, and those of its liveness claims and upgrade."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import cache, partial
from itertools import zip_longest
from typing import get_args

from msgspec.structs import replace

from accordant.frontend import Compiled
from accordant.model.assumptions import statements
from accordant.model.system import Model
from accordant.proofcheck import counting, subjects
from accordant.proofcheck.certificate import (
    VERSION,
    Added,
    Certificate,
    Mode,
    OtherVersions,
    Proof,
    Refused,
    Upgrade,
)
from accordant.proofcheck.check import Listed, Options, Source, Status, Task, Verdict, check
from accordant.proofcheck.obligations import Subject

type Progress = Callable[[str, int, int], None]
"""Gets the label of a part, the obligations that are done, and their number."""

SPEC = "spec"

_MODES: tuple[Mode, ...] = get_args(Mode)


@dataclass(frozen=True)
class Checked:
    """The verdicts by `solver` on the obligations of each part: `SPEC`, an upgrade or a claim.

    `assumptions` are those of all parts.
    """

    solver: str
    release: str
    parts: dict[str, tuple[Verdict, ...]]
    assumptions: tuple[str, ...] = ()

    def having(self, status: Status) -> list[tuple[str, Verdict]]:
        """Return the verdicts of one status, each with its part."""
        return [
            (p, v) for p, verdicts in self.parts.items() for v in verdicts if v.status == status
        ]

    @property
    def status(self) -> Status:
        """The worst verdict."""
        if self.having("rejected"):
            return "rejected"
        return "undecided" if self.having("undecided") else "confirmed"


def label(upgrade: Upgrade) -> str:
    """Return the name of an upgrade's part, which says how earlier upgrades are taken."""
    return ", then ".join((*upgrade.earlier, upgrade.mode))


def check_certificate(
    certificate: Certificate,
    spec: Compiled,
    options: Options,
    previous: Sequence[Compiled] = (),
    mode: Mode | None = None,
    progress: Progress = lambda part, done, total: None,
    declared: Sequence[Mode | None] = (),
    renewed: Callable[[Model, Proof, str], Source] | None = None,
) -> Checked:
    """Check all claims of a spec, and its upgrade from `previous` versions. Raises `Refused`.

    That must be proved in `mode`, or in one that includes it; without a mode, in any. `declared`
    are the modes that the earlier versions name for their own upgrades. `renewed` is the source of
    evidence for the liveness proofs of format version 1.
    """
    new = subjects.extended(spec, certificate.spec)
    if len(previous) != len(certificate.previous):
        files = ", ".join(version.file for version in certificate.previous)
        if files:
            raise OtherVersions(
                f"it covers the upgrade from {files}; name these versions with --from"
            )
        raise Refused("it does not cover the upgrade")
    old = list(map(subjects.extended, previous, certificate.previous))
    modes = {upgrade.mode for upgrade in certificate.upgrades if _covers(upgrade, declared)}
    if certificate.upgrades and not old:
        raise Refused("it is damaged: it has an upgrade, but no earlier version")
    own = spec.model.with_marks
    claims = {fact.name for fact in own.facts} | {claim.name for claim in own.properties}
    # The lemma about the ghosts of marks is no claim of the spec, and a proof need not use it.
    claims -= {claim.lemma.name for claim in own.linearizabilities if claim.lemma}
    model, opaque = cache(partial(subjects.model_of, new)), certificate.abstracted
    work = {SPEC: (Subject(model(SPEC in opaque)), certificate.proof, claims)}
    for upgrade in certificate.upgrades:
        subject, claims = subjects.of_upgrade(old, new, upgrade, label(upgrade) in opaque)
        marked = (claim.name for claim in subject.model.linearizabilities if claim.marks)
        omitted = (*upgrade.proof.omitted, *(() if upgrade.marks else marked))
        work[label(upgrade)] = subject, replace(upgrade.proof, omitted=omitted), claims
    for name, evidence in certificate.eventualities.items():
        part = f"eventually {name}"
        added = certificate.additions.get(name, Added())
        subject, omitted = subjects.of_liveness(
            model(part in opaque),
            name,
            certificate.proof.omitted,
            certificate.eventualities,
            added.steps,
            subjects.lemmas_in(spec, certificate.spec, added.lemmas),
            added.timers,
            added.proof,
        )
        work[part] = subject, Proof(evidence, omitted), set()
    parts = {}
    for name, (subject, proof, claims) in work.items():
        source: Source = Listed(proof)
        had_another_rule = certificate.version == VERSION or bool(own.draws)
        if renewed and had_another_rule and name.startswith("eventually "):
            source = renewed(subject.model, proof, options.solver[0])
        task = Task(subject, proof.omitted, proof.corollaries, source, options)
        parts[name] = (*_omissions(subject, proof, claims), *check(task, partial(progress, name)))
    if old and modes.isdisjoint(_MODES[_MODES.index(mode or "stop") :]):
        missing = Verdict(
            "the upgrade", "undecided", "the certificate does not prove it", cause="not_tried"
        )
        parts[mode or "upgrade"] = (missing,)
    live = (claim for claim in own.eventualities if claim.name in certificate.eventualities)
    composed = (work[label(upgrade)][0].model for upgrade in certificate.upgrades)
    return Checked(*options.solver, parts, tuple(statements(own, live, upgrades=composed)))


def _covers(upgrade: Upgrade, declared: Sequence[Mode | None]) -> bool:
    """Whether it takes an earlier upgrade to be a full stop only where `verify` may do so."""
    return all(
        taken != "stop" or named == "stop" or (named is None and upgrade.mode == "stop")
        for taken, named in zip_longest(upgrade.earlier, declared)
    )


def _omissions(subject: Subject, proof: Proof, claims: Iterable[str]) -> list[Verdict]:
    """Return an undecided verdict for each claim of the spec that a proof omits.

    Without these, a certificate that omits every claim would have no obligation, and would pass.
    """
    assertions = (one.name for action in subject.model.actions for one in action.assertions)
    quorums = (name for name, _ in counting.claims(subject.model, ()))
    names = sorted({*claims, *assertions, *quorums}.intersection(proof.omitted))
    return [
        Verdict(name, "undecided", "the certificate does not prove it", cause="not_tried")
        for name in names
    ]
