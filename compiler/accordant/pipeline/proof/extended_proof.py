"""Verifying a spec with declarations that nobody wrote: lemmas, or facts about quorums."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import replace

from msgspec import structs

from accordant.deadline import enter_phase, time_left
from accordant.describe.failure import lacks_fact
from accordant.diagnostics import SpecError
from accordant.frontend import Compiled, abstracted
from accordant.inference.declaration import Declaration, claims, text_of
from accordant.pipeline.proof.claims import Progress, VerifyOptions, verify
from accordant.pipeline.proof.declarations import claim_names, extended, terms_of
from accordant.pipeline.proof.linearizable import Tell
from accordant.pipeline.proof.stages.budget import LEAST_SECONDS
from accordant.verdict import (
    FactProved,
    FactResult,
    Inferred,
    ObligationResult,
    PropertyResult,
    Proved,
    Report,
    Result,
)

_FACT_SECONDS = 30.0
"""Seconds at most for finding out which quorum facts a proof lacks."""


def verify_with(
    one: Compiled,
    invariants: Sequence[Declaration],
    options: VerifyOptions,
    progress: Progress,
    reached: Tell = lambda result: None,
) -> Report:
    """Verify a spec with some invariants more, like any other."""
    report = verify(extended(one, invariants).model, options, progress, reached)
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


def verify_derived(
    spec: Compiled,
    lemmas: Sequence[Declaration],
    options: VerifyOptions,
    progress: Progress,
    on_verdict: Tell,
) -> Report:
    """Verify a spec that has been compiled with some lemmas, which `on_verdict` does not get."""
    names = tuple(lemma.name for lemma in lemmas)
    options = replace(options, derived=frozenset(names))

    def tell(result: Result) -> None:
        if not (isinstance(result, PropertyResult) and result.property.name in names):
            on_verdict(result)

    report = verify(spec.model, options, progress, tell, abstracted(spec.protocol, spec.model))
    inferred = Inferred(
        names, text=text_of(lemmas), lemmas=named(lemmas), derived=names, terms=terms_of(lemmas)
    )
    return structs.replace(report, inferred=inferred)


class Failed(Exception):
    """A proof does not suffice. The `result` has a counterexample to induction, if one is known."""

    def __init__(self, result: ObligationResult | None = None) -> None:
        super().__init__()
        self.result = result


def fail(result: ObligationResult | None = None) -> None:
    """End a verification; this is for `on_failure` and `on_hard` of `VerifyOptions`."""
    raise Failed(result)


def if_proved(
    lemmas: Sequence[Declaration],
    options: VerifyOptions,
    reached: Tell,
    attempt: Callable[[VerifyOptions, Tell], Report],
) -> Report | None:
    """Return the report of an attempt with lemmas that are only a guess, if it proves everything.

    It ends as soon as a property, or a fact among the lemmas, is seen not to be proved.
    """
    guessed = claim_names(lemmas)

    def watch(result: Result) -> None:
        if isinstance(result, PropertyResult) and result.status != "proved":
            raise Failed
        match result:
            case FactResult(name=name, verdict=verdict) if name in guessed:
                if not isinstance(verdict, FactProved):
                    raise Failed
        reached(result)

    with suppress(Failed):
        report = attempt(replace(options, on_failure=fail), watch)
        if all(result.status == "proved" for result in report.properties):
            return report
    return None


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
    lacking = [*filter(lacks_fact, report.obligations)]
    seconds = min(_FACT_SECONDS, time_left() / 2)
    if not lacking or report.status == "refuted" or seconds < LEAST_SECONDS:
        return ()
    from accordant.inference.quorum_facts import further_facts, missing_facts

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
        again = verify(model, replace(chosen, timeout=seconds / 2))
        closed = [
            result
            for result in again.obligations
            if isinstance(result.verdict, Proved) and result.obligation.key in keys
        ]
        if len(closed) > best[0]:
            best = len(closed), tuple(f for f in new if any(f.name in r.uses for r in closed))
    return best[1]
