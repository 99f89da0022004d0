"""The report on a search for invariants that did not complete the proof."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from msgspec import structs

from accordant.deadline import Deadline, time_left
from accordant.describe.infer import unfinished_notes
from accordant.describe.spellings.advice import spelling_advice
from accordant.diagnostics import SpecError
from accordant.finite.successors import apply
from accordant.frontend import Compiled
from accordant.inference.declaration import Declaration, claims, text_of
from accordant.modelcheck.confirm import confirm_step
from accordant.pipeline.claims import Progress, VerifyOptions
from accordant.pipeline.declarations import claim_names, extended
from accordant.pipeline.extended_proof import (
    LEAST_SECONDS,
    about,
    is_proved,
    missing_facts_of,
    named,
    verify_with,
)
from accordant.verdict import (
    Counterexample,
    Inferred,
    NotReached,
    Obligation,
    ObligationResult,
    PropertyResult,
    Proved,
    Refuted,
    Report,
    Unknown,
    report_so_far,
)

if TYPE_CHECKING:
    from accordant.inference.find import Found

_LEMMA_WORK = 2.5
"""The work for a counterexample to a lemma, before it is suggested."""

_ATTEMPT_SECONDS = 60.0
"""Seconds at most for verifying a spec with the lemmas of a search that failed."""


def attempt_with(one: Compiled, found: Found, options: VerifyOptions, progress: Progress) -> Report:
    """Return the report on a spec with the lemmas of a search that did not complete the proof.

    It has their unsat cores, and minimal counterexamples to induction that satisfy them all. If
    there is no time for that, it has only the step at which the search stopped.
    """
    seconds = min(_ATTEMPT_SECONDS, 0.8 * time_left())
    if seconds >= LEAST_SECONDS:
        chosen = replace(options, timeout=seconds, search=False, instances=False, vacuity=False)
        report = verify_with(one, found.invariants, chosen, progress)
    else:
        unknown = [PropertyResult(p, "unknown", None, fails=True) for p in one.model.properties]
        report = report_so_far(one.model, unknown)
    refuted = any(isinstance(result.verdict, Refuted) for result in report.obligations)
    if refuted or found.open is None or found.open.step is None or is_proved(report):
        return report
    step, before = found.open.step, found.open.before
    if any(assertion.name == found.broken for assertion in step.action.assertions):
        obligation, after = Obligation("assertion", found.broken, step.action), None
    else:
        obligation = Obligation("preserved", found.broken, step.action)
        after = apply(one.model, step.action, before, step.arguments)
    confirm_step(one.model, before, step, after)
    stopped = ObligationResult(obligation, Refuted(Counterexample(before, step, after)), 0.0)
    others = (r for r in report.obligations if about(r) != about(stopped))
    return structs.replace(report, obligations=(stopped, *others))


def unrefuted(one: Compiled, found: Found, seed: int) -> Found:
    """Return a result with only the nearly inductive lemmas that a search does not refute.

    Without the time for that search, a lemma is not offered.
    """
    from accordant.modelcheck.search import Search, SearchOptions

    found = replace(found, nearly=_for_users(one, found))
    if not (pasted := _to_paste(one, found)):
        return replace(found, nearly=())
    model, names = extended(one, pasted).model, {*claim_names(found.nearly)}
    model = structs.replace(model, properties=tuple(p for p in model.properties if p.name in names))
    search, end = Search(model, SearchOptions(shorter=0.01, seed=seed)), Deadline(time_left() / 2)
    kept = tuple(
        lemma
        for lemma, name in zip(found.nearly, claim_names(found.nearly), strict=True)
        if end.remaining >= _LEMMA_WORK
        and isinstance(search.find_violation(name, _LEMMA_WORK), NotReached)
    )
    return replace(found, nearly=kept)


def _for_users(one: Compiled, found: Found) -> tuple[Declaration, ...]:
    """Return the nearly inductive lemmas that name no answer under way and no late call.

    These are the prover's bookkeeping. A user states the same idea as an outline.
    """
    names = (
        name.removeprefix(f"{task.role}.") for task in one.model.tasks for name in task.mailbox
    )
    patterns = [rf"\.{re.escape(name)}\b" for name in names]
    if one.model.calls:
        patterns.append(r"\bdelayed\(")

    def is_plain(lemma: Declaration) -> bool:
        text = text_of(_with_auxiliaries(found, [lemma]))
        return not any(re.search(pattern, text) for pattern in patterns)

    return tuple(filter(is_plain, found.nearly)) if patterns else found.nearly


def _with_auxiliaries(found: Found, lemmas: Sequence[Declaration]) -> list[Declaration]:
    """Return some lemmas after the histories and definitions that they use."""
    needed = [*lemmas]
    for declaration in reversed(found.invariants):
        if declaration.is_auxiliary and re.search(rf"\b{declaration.name}\b", text_of(needed)):
            needed.insert(0, declaration)
    return needed


def _to_paste(one: Compiled, found: Found) -> tuple[Declaration, ...]:
    """Return the nearly inductive lemmas after the declarations that they need, if they compile."""
    needed = _with_auxiliaries(found, found.nearly)
    try:
        extended(one, needed)
    except (SpecError, ValueError):
        return ()
    return tuple(needed)


def unfinished(one: Compiled, found: Found, attempt: Report, options: VerifyOptions) -> Inferred:
    """Return what is reported of a search that did not complete the proof."""
    return Inferred(
        notes=unfinished_notes(one, replace(found, open=None)),
        reason=found.reason or "the prover gave up",
        attempt=attempt,
        lemmas=named(found.invariants),
        nearly=named(_to_paste(one, found)),
        exhausted=found.exhausted,
        facts=named(missing_facts_of(one, found.invariants, attempt, options)),
        spellings=spelling_advice(one.protocol),
    )


def with_some_proved(
    one: Compiled, found: Found, report: Report, options: VerifyOptions, progress: Progress
) -> Report:
    """Return the report with the claims proved for which the inferred invariants suffice."""
    if not found.invariants:
        return structs.replace(report, inferred=unfinished(one, found, report, options))
    open_ = [r.property.name for r in report.properties if r.status == "unknown"]
    chosen = replace(options, only=(*open_, *(d.name for d in claims(found.invariants))))
    attempt = attempt_with(one, found, chosen, progress)
    report = structs.replace(report, inferred=unfinished(one, found, attempt, options))
    again = {r.property.name: r for r in attempt.properties if r.property.name in open_}
    if all(name in again and again[name].status == "proved" for name in open_):
        return report  # the attempt was not checked for vacuity, so it completes no proof
    decided = {about(r): r for r in attempt.obligations if not isinstance(r.verdict, Unknown)}
    obligations = tuple(
        decided.get(about(r), r) if r.obligation.name in again else r for r in report.obligations
    )
    failing = {r.obligation.name for r in obligations if not isinstance(r.verdict, Proved)}

    def merged(old: PropertyResult) -> PropertyResult:
        new = again.get(old.property.name)
        if new is None:
            return old
        own = tuple(name for name in new.depends_on if name not in attempt.inferred.names)
        if new.status == "proved":
            return structs.replace(new, depends_on=own)
        return structs.replace(
            old, depends_on=own or old.depends_on, fails=old.property.name in failing
        )

    properties = tuple(map(merged, report.properties))
    return structs.replace(report, properties=properties, obligations=obligations)
