"""The report on a search for invariants that did not complete the proof."""

import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from msgspec import structs

from accordant.deadline import Deadline, OutOfTime, limited, time_left
from accordant.diagnostics import SpecError
from accordant.finite.domains import Structure
from accordant.finite.steps import apply
from accordant.frontend import Compiled
from accordant.model.bookkeeping import is_bookkeeping
from accordant.model.system import Model, Property
from accordant.model.term import symbols_of
from accordant.modelcheck.executions import confirm_step
from accordant.pipeline.proof.lemmas.declarations import claim_names, extended, lemmas_of
from accordant.pipeline.proof.lemmas.extended_proof import (
    decide_with_inferred,
    is_proved,
    missing_facts_of,
    named,
)
from accordant.pipeline.proof.lemmas.failing_step import satisfies
from accordant.pipeline.proof.obligations import LEAST_SECONDS
from accordant.prove import VerifyOptions
from accordant.prove.lemmas import Declaration, Houdini, claims, text_of
from accordant.prove.obligations import Context, CounterexampleFinder, Observer, Progress
from accordant.verdict import (
    Cause,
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
lazy from accordant.inference import Found
lazy from accordant.modelcheck.bugs import SearchOptions, ViolationSearch

_LEMMA_WORK = 2.5
"""The work for a counterexample to a lemma, before it is suggested."""

_ATTEMPT_SECONDS = 60.0
"""Seconds at most for verifying a spec with the lemmas of a search that failed."""

_ATTEMPT_SHARE = 0.6
"""Of the time that is left, so much may go into that. The rest is for the step and the advice."""

_SPARE_SECONDS = 20.0
_SPARE_SHARE = 0.2
"""The limits for proving derived lemmas that no proof has needed: in all, and of the time left."""

_IMPLICATION_WORK = 1.0
"""The work for a state which shows that a lemma says more than the claims."""


def with_derived(
    one: Compiled, found: Found, report: Report, options: VerifyOptions, progress: Progress
) -> Found:
    """Return a result that also has the derived lemmas of a report that are inductive."""
    texts = dict((*report.inferred.lemmas, *report.inferred.spare))
    lemmas = lemmas_of(report.inferred, texts.items())
    proved = {result.property.name for result in report.properties if result.status == "proved"}
    proved |= _inductive(one, lemmas, options, progress)
    proved -= {lemma.name for lemma in (*found.invariants, *found.nearly)}
    more = (replace(lemma, derived=True) for lemma in lemmas if lemma.name in proved)
    return replace(found, invariants=(*found.invariants, *more))


def _inductive(
    one: Compiled, lemmas: Sequence[Declaration], options: VerifyOptions, progress: Progress
) -> frozenset[str]:
    """Return those of some lemmas that are inductive by themselves; none if that takes long."""
    seconds = min(_SPARE_SECONDS, _SPARE_SHARE * time_left())
    names = {lemma.name for lemma in lemmas}

    def work() -> frozenset[str]:
        model = extended(one, lemmas).model
        model = structs.replace(
            model,
            properties=tuple(claim for claim in model.properties if claim.name in names),
            actions=tuple(structs.replace(action, assertions=()) for action in model.actions),
        )
        filtered = Houdini(model, names, replace(options, timeout=seconds), progress).run()
        return frozenset() if filtered.failed else filtered.kept

    if lemmas and seconds >= LEAST_SECONDS:
        with suppress(OutOfTime, SpecError):
            return limited(seconds, work)
    return frozenset()


def beside_derived(inferred: Inferred, derived: Inferred) -> Inferred:
    """Return what inference has found, for a report on the model with the `derived` lemmas."""
    return structs.replace(
        inferred,
        names=derived.names,
        notes=tuple(note for note in derived.notes if note not in inferred.notes) + inferred.notes,
        text=derived.text,
        lemmas=tuple(dict.fromkeys((*derived.lemmas, *inferred.lemmas))),
        derived=tuple(dict.fromkeys((*derived.derived, *inferred.derived))),
        likely=(*derived.likely, *inferred.likely),
        cut_short=derived.cut_short,
        lasting=derived.lasting,
        terms=tuple(dict.fromkeys((*derived.terms, *inferred.terms))),
    )


def attempt_with(one: Compiled, found: Found, options: VerifyOptions, observer: Observer) -> Report:
    """Return the report on a spec with the lemmas of a search that did not complete the proof.

    It has their unsat cores, and minimal counterexamples to induction that satisfy them all. If
    there is no time for that, it has only the step at which the search stopped.
    """
    seconds = min(_ATTEMPT_SECONDS, _ATTEMPT_SHARE * time_left())
    if seconds >= LEAST_SECONDS:
        chosen = replace(options, timeout=seconds, search=False, instances=False, vacuity=False)
        report = decide_with_inferred(one, found.invariants, chosen, observer.without_verdicts())
    else:
        unknown = [PropertyResult(p, "unknown", None, fails=True) for p in one.model.properties]
        report = report_so_far(extended(one, found.invariants).model, unknown)
    refuted = any(isinstance(result.verdict, Refuted) for result in report.obligations)
    if refuted or found.open is None or found.open.step is None or is_proved(report):
        return report
    step, before = found.open.step, found.open.before
    if not _satisfies_lemmas(report.model, before):
        return report
    if any(assertion.name == found.broken for assertion in step.action.assertions):
        obligation, after = Obligation("assertion", found.broken, step.action), None
    else:
        obligation = Obligation("preserved", found.broken, step.action)
        after = apply(one.model, step.action, before, step.arguments)
    confirm_step(one.model, before, step, after)
    stopped = ObligationResult(obligation, Refuted(Counterexample(before, step, after)), 0.0)
    others = (r for r in report.obligations if r.obligation.key != stopped.obligation.key)
    return structs.replace(report, obligations=(stopped, *others))


def _satisfies_lemmas(model: Model, state: Structure) -> bool:
    """Whether a state satisfies the lemmas of a model, as far as it has their histories."""
    known = {*state.relations, *state.functions}
    lacking = {*model.symbols} - known
    return all(
        satisfies(model, state, lemma)
        for lemma in model.properties
        if lemma.span is None and lacking.isdisjoint(symbols_of(lemma.formula))
    )


def worth_stating(one: Compiled, found: Found, seed: int, progress: Progress) -> Found:
    """Return a result with only the nearly inductive lemmas that a user should consider.

    Each says more than the claims, and a search does not refute it. Without the time to see that, a
    lemma is not offered.
    """
    found = replace(found, nearly=_for_users(one, found))
    if not found.nearly:
        return found
    try:
        model = extended(one, (*found.invariants, *found.nearly)).model
    except SpecError, ValueError:
        return replace(found, nearly=())
    progress(0, 1, "testing the lemmas that are nearly inductive")
    names = claim_names(found.nearly)
    given = tuple(claim for claim in model.properties if claim.name not in names)
    offered = {claim.name: claim for claim in model.properties if claim.name in names}
    only_offered = structs.replace(model, properties=tuple(offered.values()))
    search = ViolationSearch(only_offered, SearchOptions(seed=seed))
    end = Deadline(time_left() / 2)
    kept = tuple(
        lemma
        for lemma, name in zip(found.nearly, names, strict=True)
        if end.remaining >= _LEMMA_WORK
        and _says_more(model, offered[name], given)
        and isinstance(search.find_violation(name, _LEMMA_WORK), NotReached)
    )
    return replace(found, nearly=kept)


def _says_more(model: Model, lemma: Property, given: Sequence[Property]) -> bool:
    """Whether some state satisfies the claims and the proved lemmas, but not a further lemma.

    If they imply it, then it is no further hypothesis for any step, however it is worded.
    """
    model = structs.replace(model, properties=(*given, lemma))
    finder = CounterexampleFinder(Context(model, model.properties))
    return lemma.name in finder.independent([lemma.name], _IMPLICATION_WORK)


def _for_users(one: Compiled, found: Found) -> tuple[Declaration, ...]:
    """Return the nearly inductive lemmas that are not about the prover's bookkeeping."""
    return tuple(
        lemma
        for lemma in found.nearly
        if not is_bookkeeping(one.model, text_of(_with_auxiliaries(found, [lemma])))
    )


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
    except SpecError, ValueError:
        return ()
    return tuple(needed)


def unfinished(
    one: Compiled,
    found: Found,
    attempt: Report,
    options: VerifyOptions,
    progress: Progress,
) -> Inferred:
    """Return what is reported of a search that did not complete the proof."""
    found = worth_stating(one, found, options.seed, progress)
    own = tuple(lemma for lemma in found.invariants if not lemma.derived)
    likely = (Property("invariant", "a likely lemma", formula) for formula in found.likely)
    return Inferred(
        inductive=text_of(own) if own else "",
        reason=found.reason or "the prover gave up",
        likely=tuple(likely),
        stalled=found.stalled,
        out_of_time=found.out_of_time,
        derived=tuple(lemma.name for lemma in found.invariants if lemma.derived),
        attempt=attempt,
        lemmas=named(found.invariants),
        nearly=named(_to_paste(one, found)),
        exhausted=found.exhausted,
        facts=named(missing_facts_of(one, found.invariants, attempt, options)),
    )


def with_some_proved(
    one: Compiled, found: Found, report: Report, options: VerifyOptions, observer: Observer
) -> Report:
    """Return the report with the claims proved for which the inferred invariants suffice."""
    progress = observer.progress
    if not found.invariants:
        return structs.replace(report, inferred=unfinished(one, found, report, options, progress))
    open_ = [r.property.name for r in report.properties if r.status == "unknown"]
    chosen = replace(options, only=(*open_, *(d.name for d in claims(found.invariants))))
    attempt = attempt_with(one, found, chosen, observer)
    inferred = unfinished(one, found, attempt, options, progress)
    report = structs.replace(report, inferred=inferred)
    again = {r.property.name: r for r in attempt.properties if r.property.name in open_}
    if all(name in again and again[name].status == "proved" for name in open_):
        return report  # the attempt was not checked for vacuity, so it completes no proof
    decided = {
        r.obligation.key: r for r in attempt.obligations if not isinstance(r.verdict, Unknown)
    }

    def latest(old: ObligationResult) -> ObligationResult:
        if old.obligation.name not in again:
            return old
        if old.obligation.key in decided:
            return decided[old.obligation.key]
        if not isinstance(old.verdict, Refuted) or old.obligation.action is None:
            return old
        if _satisfies_lemmas(attempt.model, old.verdict.counterexample.before):
            return old
        return structs.replace(
            old, verdict=undecided.get(old.obligation.key, Unknown("out of time", cause=Cause.TIME))
        )

    undecided = {
        r.obligation.key: r.verdict for r in attempt.obligations if isinstance(r.verdict, Unknown)
    }
    obligations = tuple(map(latest, report.obligations))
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
