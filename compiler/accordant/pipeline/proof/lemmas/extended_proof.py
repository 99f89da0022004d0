"""Verifying a spec with declarations that nobody wrote: lemmas, or facts about quorums."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from msgspec import structs

from accordant.deadline import enter_phase, time_left
from accordant.diagnostics import SpecError
from accordant.frontend import Compiled, abstracted
from accordant.pipeline.proof.lemmas.claims import decide_claims, try_claims
from accordant.pipeline.proof.lemmas.declarations import claim_names, extended, terms_of
from accordant.pipeline.proof.obligations import LEAST_SECONDS, Obstacle, Until
from accordant.prove import VerifyOptions
from accordant.prove.lemmas import Declaration, claims, text_of
from accordant.prove.obligations import NOBODY, DerivedLemmas, Findings, Observer
from accordant.verdict import (
    Inferred,
    PropertyResult,
    Proved,
    Report,
    Result,
)
lazy from accordant.inference import further_facts, missing_facts

_FACT_SECONDS = 30.0
"""Seconds at most for finding out which quorum facts a proof lacks."""


def decide_with_inferred(
    one: Compiled,
    invariants: Sequence[Declaration],
    options: VerifyOptions,
    observer: Observer = NOBODY,
    findings: Findings | None = None,
) -> Report:
    """Decide the claims of a spec with some invariants more, like those of any other."""
    report = decide_claims(extended(one, invariants).model, options, observer, findings)
    return with_inferred(report, invariants)


def with_inferred(report: Report, invariants: Sequence[Declaration]) -> Report:
    """Return a report that says which of its model's invariants were inferred."""
    names = tuple(declaration.name for declaration in claims(invariants))
    number = sum(property_.name in names for property_ in report.model.properties)
    there = {property_.name for property_ in report.model.properties}
    names += tuple(n for n in claim_names(invariants) if n in there and n not in names)
    properties = tuple(
        structs.replace(result, found=number)
        if result.property.kind == "safety" and result.status == "proved"
        else result
        for result in report.properties
    )
    inferred = Inferred(
        names, (), text_of(invariants), lemmas=named(invariants), terms=terms_of(invariants)
    )
    return structs.replace(report, properties=properties, inferred=inferred)


def decide_with_derived(
    spec: Compiled,
    lemmas: Sequence[Declaration],
    options: VerifyOptions,
    observer: Observer = NOBODY,
    findings: Findings | None = None,
    known: DerivedLemmas | None = None,
) -> Report:
    """Decide the claims of a spec that has some derived lemmas. The observer gets none of these."""
    report = try_with_derived(spec, lemmas, options, observer, findings, None, known)
    assert isinstance(report, Report)
    return report


def try_with_derived(
    spec: Compiled,
    lemmas: Sequence[Declaration],
    options: VerifyOptions,
    observer: Observer,
    findings: Findings | None,
    until: Until | None,
    known: DerivedLemmas | None = None,
) -> Report | Obstacle:
    """Do the same, unless the obligations meet an obstacle first."""
    names = tuple(lemma.name for lemma in lemmas)

    def tell(result: Result) -> None:
        if not (isinstance(result, PropertyResult) and result.property.name in names):
            observer.verdict(result)

    report = try_claims(
        spec.model,
        options,
        replace(observer, verdict=tell),
        findings,
        until,
        lemmas=replace(known or DerivedLemmas(), names=frozenset(names)),
        abstract=abstracted(spec.protocol, spec.model),
    )
    if isinstance(report, Obstacle):
        return report
    inferred = Inferred(
        names, text=text_of(lemmas), lemmas=named(lemmas), derived=names, terms=terms_of(lemmas)
    )
    return structs.replace(report, inferred=inferred)


def is_proved(report: Report) -> bool:
    """Whether all properties are proved; what else the report says is no matter of invariants."""
    return all(result.status == "proved" for result in report.properties)


def named(declarations: Iterable[Declaration]) -> tuple[tuple[str, str], ...]:
    """Return the name and text of each declaration."""
    return tuple((declaration.name, declaration.text) for declaration in declarations)


def missing_facts_of(
    one: Compiled, lemmas: Sequence[Declaration], report: Report, options: VerifyOptions
) -> tuple[Declaration, ...]:
    """Return quorum facts that prove obligations which fail only with impossible quorums.

    `report` is on the spec with the `lemmas`. The facts are those in the new proofs' unsat cores.
    """
    lacking = [result for result in report.obligations if result.lacks_fact]
    seconds = min(_FACT_SECONDS, time_left() / 2)
    if not lacking or report.status == "refuted" or seconds < LEAST_SECONDS:
        return ()
    enter_phase(0, 1, "looking for missing facts about quorums")
    usual = [found.declaration for found in missing_facts(one.model, options.cache)]
    only = tuple({result.obligation.name: None for result in lacking})
    chosen = replace(options, only=only, search=False, instances=False, vacuity=False)
    keys = {result.obligation.key for result in lacking}
    best: tuple[int, tuple[Declaration, ...]] = 0, ()
    for candidates in dict.fromkeys(((*usual,), (*usual, *further_facts(one.model)))):
        new = [fact for fact in candidates if fact not in lemmas]
        if not new or best[0] == len(lacking):
            continue
        try:
            model = extended(one, (*lemmas, *new)).model
        except SpecError:  # the language has no such fact about these quorums
            continue
        again = decide_claims(model, replace(chosen, timeout=seconds / 2))
        closed = [
            result
            for result in again.obligations
            if isinstance(result.verdict, Proved) and result.obligation.key in keys
        ]
        if len(closed) > best[0]:
            best = len(closed), tuple(f for f in new if any(f.name in r.uses for r in closed))
    return best[1]
