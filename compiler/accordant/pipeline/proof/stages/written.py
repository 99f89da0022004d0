"""The stages that need no inference: the written proof, derived lemmas, and the verdicts."""

from collections.abc import Sequence

from msgspec import structs

from accordant.model.claims import selects_all
from accordant.options.stages import Stage
from accordant.pipeline.proof.lemmas import (
    DERIVED,
    compiled_with,
    decide_with_derived,
    is_proved,
    keep,
    remembered,
    terms_of,
    try_with_derived,
)
from accordant.pipeline.proof.obligations import Until
from accordant.pipeline.proof.stages import guesses, last_run
from accordant.pipeline.proof.stages.state import SpecState
from accordant.prove.lemmas import Declaration
from accordant.verdict import Report
lazy from accordant.pipeline.proof.stages.selection import select

_TOO_LARGE = "No lemmas were derived from the code, which is too large for that analysis."


def written_proof(state: SpecState) -> None:
    """Verify the spec as it is, and give up as soon as an obligation fails or turns out hard.

    The lemmas that were derived for this very model count as written. Without these an outline is
    not tried, since it is written for them.
    """
    one, options = state.one, state.options
    lemmas: Sequence[Declaration] = ()
    if selects_all(one.model, options.only) and Stage.CACHED not in options.skipped:
        lemmas = remembered(one, options.cache, DERIVED, needs_texts=options.needs_texts)
    if one.model.outlines and not lemmas:
        return
    spec = compiled_with(one, lemmas)
    until = Until.FAILURE if lemmas else Until.STEP if options.ends_at_step else Until.HARD
    found = try_with_derived(spec, lemmas, options, state.reporting, state.findings, until)
    if isinstance(found, Report):
        _conclude(state, found, lemmas, is_inferred=False)
    elif found.failing is not None:
        state.findings.suspects |= {found.failing}


def derived_lemmas(state: SpecState) -> None:
    """Select among the derived lemmas, and among the inferred ones of the last run."""
    if not state.needs_lemmas:
        return
    earlier = guesses.earlier_lemmas(state)
    state.selected = chosen = select(
        state.one, state.options, state.observer, state.findings, earlier=earlier
    )
    if chosen.suffice and chosen.earlier:
        guesses.try_inferred(state, chosen.lemmas)


def verdicts(state: SpecState) -> None:
    """Verify the spec with the selected lemmas."""
    if state.report is not None:
        return
    options = state.options
    if (chosen := state.selected) is None:
        report = decide_with_derived(state.one, (), options, state.reporting, state.findings)
        _conclude(state, report, (), is_inferred=False)
        return
    report = decide_with_derived(
        chosen.spec, chosen.lemmas, options, state.reporting, state.findings, chosen.known
    )
    known = structs.replace(
        report.inferred,
        derived=tuple(name for name in report.inferred.names if name not in chosen.earlier),
        likely=chosen.likely,
        spare=tuple((lemma.name, lemma.text) for lemma in chosen.spare),
        cut_short=not chosen.known.is_settled,
        lasting=chosen.lasting,
        terms=terms_of((*chosen.lemmas, *chosen.spare)),
    )
    report = structs.replace(report, inferred=known)
    if chosen.is_too_large and not is_proved(report):
        report = structs.replace(report, inferred=structs.replace(known, notes=(_TOO_LARGE,)))
    _conclude(state, report, chosen.lemmas, is_inferred=bool(chosen.earlier))
    if state.is_decided and not options.only and not chosen.earlier:
        keep(state.one.model, chosen.lemmas, options.cache, DERIVED)


def _conclude(
    state: SpecState, report: Report, lemmas: Sequence[Declaration], *, is_inferred: bool
) -> None:
    state.conclude(report)
    state.derived = report.inferred
    if state.is_decided and state.uses_inferred:
        last_run.record(state.one, state.options.cache, lemmas, inferred=is_inferred)
