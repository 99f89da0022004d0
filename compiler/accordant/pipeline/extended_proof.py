"""Verifying a spec with declarations that nobody wrote: lemmas, or facts about quorums."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from msgspec import structs

from accordant.deadline import enter_phase, time_left
from accordant.describe.failure import lacks_fact
from accordant.diagnostics import SpecError
from accordant.frontend import Compiled
from accordant.inference.declaration import Declaration, claims, text_of
from accordant.pipeline.claims import Progress, VerifyOptions, verify
from accordant.pipeline.declarations import claim_names, extended
from accordant.pipeline.linearizable import Tell
from accordant.verdict import (
    Inferred,
    ObligationResult,
    Proved,
    Report,
)

if TYPE_CHECKING:
    pass

LEAST_SECONDS = 1.0
"""Seconds without which the search for invariants does not begin."""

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
    inferred = Inferred(names, (), text_of(invariants), lemmas=named(invariants))
    return structs.replace(report, properties=properties, inferred=inferred)


def is_proved(report: Report) -> bool:
    """Whether all properties are proved; what else the report says is no matter of invariants."""
    return all(result.status == "proved" for result in report.properties)


def named(declarations: Iterable[Declaration]) -> tuple[tuple[str, str], ...]:
    """Return the name and text of each declaration."""
    return tuple((declaration.name, declaration.text) for declaration in declarations)


def about(result: ObligationResult) -> tuple[str, str, str | None]:
    """Return what an obligation is known by, also in a model with further lemmas."""
    obligation = result.obligation
    return obligation.kind, obligation.name, obligation.action.name if obligation.action else None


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
            if isinstance(result.verdict, Proved) and about(result) in map(about, lacking)
        ]
        if len(closed) > best[0]:
            best = len(closed), tuple(f for f in new if any(f.name in r.uses for r in closed))
    return best[1]
