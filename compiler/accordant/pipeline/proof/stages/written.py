"""The stages that need no inference: the written proof, derived lemmas, and the verdicts."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cache

from msgspec import structs

from accordant.frontend import Compiled
from accordant.inference.declaration import Declaration
from accordant.model.claims import selects_all
from accordant.options.stages import Stage
from accordant.pipeline.proof.declarations import DERIVED, compiled_with, keep, remembered, terms_of
from accordant.pipeline.proof.extended_proof import Failed, fail, is_proved, verify_derived
from accordant.pipeline.proof.stages import guesses, last_run
from accordant.pipeline.proof.stages.state import SpecState
from accordant.prove.options import VerifyOptions
from accordant.verdict import Report

_TOO_LARGE = "No lemmas were derived from the code, which is too large for that analysis."


def written_proof(state: SpecState) -> None:
    """Verify the spec as it is, and give up as soon as an obligation fails or turns out hard.

    The lemmas that were derived for this very model count as written. Without these an outline is
    not tried, since it is written for them.
    """
    one, options = state.one, state.first_options
    lemmas: Sequence[Declaration] = ()
    if selects_all(one.model, options.only) and Stage.CACHED not in options.skipped:
        lemmas = remembered(one, options.cache, DERIVED)
    if one.model.outlines and not lemmas:
        return
    spec = compiled_with(one, lemmas)
    watching = replace(options, on_failure=fail, on_hard=None if lemmas else fail)
    if options.quick and not lemmas and Stage.DERIVED not in options.skipped:
        watching = replace(watching, brief=True)
    try:
        report = _verified(state, spec, lemmas, watching)
    except Failed as failure:
        state.failure = failure.result
        if options.on_step is not None and failure.result is not None:
            options.on_step(spec.model, failure.result)
    else:
        _conclude(state, report, lemmas, is_inferred=False)


class _Refuted(Exception):
    """An execution that violates a claim was found, so no lemma can help."""


def derived_lemmas(
    state: SpecState, on_failure: Callable[[SpecState], None] = lambda state: None
) -> None:
    """Select among the derived lemmas, and among the inferred ones of the last run.

    `on_failure` is called when a claim first fails with them. If it finds a bug, the stage ends.
    """
    if not state.needs_lemmas:
        return
    from accordant.pipeline.proof.stages import selection

    options = state.first_options
    if state.failure is not None:
        options = replace(options, first=options.first | {state.failure.obligation.key})
    earlier = guesses.earlier_lemmas(state)

    @cache
    def pause() -> None:
        on_failure(state)
        if state.options.has_violation:
            raise _Refuted

    try:
        chosen = selection.select(
            state.one, options, state.progress, earlier=earlier, on_failure=pause
        )
    except _Refuted:
        return
    state.selected = chosen
    if chosen.suffice and chosen.earlier:
        guesses.try_inferred(state, chosen.lemmas)


def verdicts(state: SpecState) -> None:
    """Verify the spec with the selected lemmas."""
    if state.report is not None:
        return
    chosen, options = state.selected, state.first_options
    # A known execution lacks the histories that a lemma may have added to the model.
    if chosen is None or (
        options.has_violation and chosen.spec.model.symbols != state.one.model.symbols
    ):
        _conclude(state, _verified(state, state.one, (), options), (), is_inferred=False)
        return
    options = replace(options, likely=chosen.likely, unsettled=chosen.unsettled)
    report = _verified(state, chosen.spec, chosen.lemmas, options)
    known = structs.replace(
        report.inferred,
        derived=tuple(name for name in report.inferred.names if name not in chosen.earlier),
        likely=chosen.likely,
        spare=tuple((lemma.name, lemma.text) for lemma in chosen.spare),
        cut_short=chosen.cut_short,
        terms=terms_of((*chosen.lemmas, *chosen.spare)),
    )
    report = structs.replace(report, inferred=known)
    if chosen.is_too_large and not is_proved(report):
        report = structs.replace(report, inferred=structs.replace(known, notes=(_TOO_LARGE,)))
    _conclude(state, report, chosen.lemmas, is_inferred=bool(chosen.earlier))
    if state.is_decided and not options.only and not chosen.earlier:
        keep(state.one.model, chosen.lemmas, options.cache, DERIVED)


def _verified(
    state: SpecState, spec: Compiled, lemmas: Sequence[Declaration], options: VerifyOptions
) -> Report:
    return verify_derived(spec, lemmas, options, state.progress, state.verdicts)


def _conclude(
    state: SpecState, report: Report, lemmas: Sequence[Declaration], *, is_inferred: bool
) -> None:
    state.conclude(report)
    state.derived = report.inferred
    if state.is_decided and state.uses_inferred:
        last_run.record(state.one, state.options.cache, lemmas, inferred=is_inferred)
