"""A certificate for what a verification has proved, and the checker's verdict on it."""

import json
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import lru_cache, partial
from pathlib import Path

from msgspec.structs import replace

from accordant.cache import Cache
from accordant.cache.hints import NO_HINTS, Hints
from accordant.certify import drafts
from accordant.certify.evidence import Finder
from accordant.certify.saved import save_evidence, saved_evidence
from accordant.frontend import Compiled
from accordant.model.assumptions import statements
from accordant.model.system import Model
from accordant.model.term import symbols_of
from accordant.model.term_json import to_json
from accordant.proofcheck import subjects
from accordant.proofcheck.certificate import (
    ADDITIONS_VERSION,
    COLUMNS_VERSION,
    FORMAT,
    FOUND_VERSION,
    LIVENESS_VERSION,
    TERMS_VERSION,
    VERSION,
    Added,
    Certificate,
    Evidence,
    Proof,
    Refused,
    Upgrade,
    Version,
)
from accordant.proofcheck.check import Options, Task, Verdict, check
from accordant.proofcheck.obligations import Obligations, Subject
from accordant.proofcheck.whole import SPEC, Checked, Progress, label
from accordant.verdict import Induction, LivenessProof, Report
lazy from accordant.upgrade import Composed

type _Problem = tuple[Subject, drafts.Draft]


def certify(
    spec: Compiled,
    report: Report,
    options: Options,
    cache: Cache | None = None,
    previous: Sequence[tuple[Compiled, Report]] = (),
    upgrades: Iterable[tuple[Composed, Induction]] = (),
    progress: Progress = lambda part, done, total: None,
    hints: Hints = NO_HINTS,
    timeout: float | None = None,
) -> tuple[Certificate, Checked]:
    """Check what is proved of a spec and of its `upgrades`; claims that are not, are left out.

    `spec` and the `previous` versions are as written, without inferred invariants. The `cache`
    keeps evidence, and what has stayed undecided with the user's `timeout`. Raises `Refused` if the
    checker does not accept what was inferred.
    """
    parts: dict[str, tuple[Verdict, ...]] = {}
    abstracted: list[str] = []

    def checked(
        name: str, subject: Subject, draft: drafts.Draft
    ) -> tuple[tuple[Verdict, ...], Proof]:
        earlier = (one for part, verdicts in parts.items() if part != name for one in verdicts)
        undecided = frozenset(one.name for one in earlier if one.status == "undecided")
        obligations = [*Obligations(subject, draft.omitted, draft.corollaries)]
        saved = saved_evidence(hints.within(name), obligations)
        finder = Finder(
            subject.model, draft, cache, options.solver[0], (), undecided, saved, timeout
        )
        task = Task(subject, draft.omitted, draft.corollaries, finder, options)
        verdicts = tuple(check(task, partial(progress, name)))
        finder.note_undecided(obligations, verdicts)
        evidence = {one.name: one.evidence for one in verdicts if one.evidence is not None}
        confirmed = (one.name for one in verdicts if one.status == "confirmed" and one.evidence)
        hard = {one: evidence[one] for one in confirmed if not finder.is_obvious(evidence[one])}
        save_evidence(hints.within(name), obligations, hard)
        return verdicts, Proof(evidence, draft.omitted, draft.corollaries)

    def proof(name: str, problem: Callable[[bool], _Problem], opaque: bool) -> Proof:
        """Check a part; with its own payloads if that is how it was proved, or as a last resort."""
        parts[name], found = checked(name, *problem(opaque))
        if opaque and {one.status for one in parts[name]} - {"confirmed"} == {"undecided"}:
            with suppress(Refused):
                verdicts, other = checked(name, *problem(False))
                if all(one.status == "confirmed" for one in verdicts):
                    parts[name], found, opaque = verdicts, other, False
        abstracted.extend([name] * opaque)
        return found

    def of_spec(opaque: bool) -> _Problem:
        return Subject(model(opaque)), drafts.of_report(report, model(opaque))

    def of_upgrade(upgrade: Upgrade, found: Induction, opaque: bool) -> _Problem:
        subject, _ = subjects.of_upgrade(old, new, upgrade, opaque)
        return subject, drafts.of_induction(found, subject.model)

    def of_liveness(name: str, found: LivenessProof, opaque: bool) -> _Problem:
        added = _added(spec.model, found)
        lemmas = subjects.lemmas_in(spec, version, added.lemmas)
        subject, omitted = subjects.of_liveness(
            model(opaque), name, own.omitted, live, added.steps, lemmas, added.timers, added.proof
        )
        return subject, drafts.Draft(drafts.cores_of(found.obligations), omitted)

    version, versions = _version(spec, report), tuple(_version(*pair) for pair in previous)
    new = subjects.extended(spec, version)
    model = lru_cache(partial(subjects.model_of, new))
    own, proved = proof(SPEC, of_spec, report.abstracted), []
    old = [subjects.extended(pair[0], one) for pair, one in zip(previous, versions, strict=True)]
    compositions = []
    for composed, found in upgrades:
        compositions.append(composed.model)
        *earlier, mode = (step.mode for step in composed.steps)
        upgrade = Upgrade(
            mode, own, tuple(earlier), found.lemmas, found.declarations, found.lost, found.marks
        )
        its = proof(label(upgrade), partial(of_upgrade, upgrade, found), found.abstracted)
        proved.append(replace(upgrade, proof=its))
    live: dict[str, dict[str, Evidence]] = {}
    additions: dict[str, Added] = {}
    for result in report.eventualities:
        if result.proof is not None and result.status == "proved":
            name = result.eventuality.name
            problem = partial(of_liveness, name, result.proof)
            live[name] = proof(f"eventually {name}", problem, result.proof.abstracted).obligations
            added = _added(spec.model, result.proof)
            if added != Added():
                additions[name] = added
    number = LIVENESS_VERSION if live else VERSION
    if additions:
        number = ADDITIONS_VERSION
    if any(one.evidence and one.evidence.columns for part in parts.values() for one in part):
        number = COLUMNS_VERSION
    if any(one.terms for one in (version, *versions)):
        number = TERMS_VERSION
    if any(one.timers or one.proof for one in additions.values()):
        number = FOUND_VERSION
    claims = (claim for claim in spec.model.eventualities if claim.name in live)
    assumed = tuple(statements(spec.model, claims, upgrades=compositions))
    certificate = Certificate(
        FORMAT,
        number,
        version,
        own,
        versions,
        tuple(proved),
        live,
        tuple(abstracted),
        assumed,
        additions,
    )
    return certificate, Checked(*options.solver, parts, assumed)


def _added(model: Model, proof: LivenessProof) -> Added:
    """Return what a liveness proof has besides its written steps."""
    armed = {timer.armed for timer in model.timers}
    additions = proof.additions
    timers = tuple(to_json(one) for one in additions.lemmas if armed & symbols_of(one))
    return Added(additions.steps, additions.text, timers, proof.found)


def _version(spec: Compiled, report: Report) -> Version:
    """Return a spec's lemmas as text where they have one. A term depends on the model's symbols."""
    inferred = report.inferred
    version = Version(Path(spec.source.path).name, subjects.digest(spec), inferred.text)
    texts = dict(inferred.lemmas)
    terms = {name: json.loads(term) for name, term in inferred.terms if name in inferred.names}
    written = replace(version, terms={n: term for n, term in terms.items() if not texts[n]})
    if written.terms == terms:
        return written
    try:  # the prover had the terms, so nothing has compiled their texts yet
        subjects.extended(spec, written)
    except Refused:
        others = (text for n, text in texts.items() if n not in terms and text in inferred.text)
        return replace(version, declarations="\n".join(others), terms=terms)
    return written
