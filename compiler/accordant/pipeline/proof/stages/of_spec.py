"""The stages of `verify` for one spec.

Derived and inferred lemmas are declarations of the language. The spec is compiled with them and
verified like any other, so no stage that finds them is trusted.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from msgspec import structs

from accordant.cache import RunCache
from accordant.deadline import time_left
from accordant.describe.infer import postponed_notes
from accordant.frontend import Compiled
from accordant.model.claims import selects_all
from accordant.model.system import Model
from accordant.modelcheck.search import Search
from accordant.options.stages import Stage
from accordant.pipeline.proof.linearizable import Tell, with_objects
from accordant.pipeline.proof.stages import guesses, inference, last_run, searches, written
from accordant.pipeline.proof.stages.budget import Budget
from accordant.pipeline.proof.stages.state import SpecState, Verdicts, run
from accordant.pipeline.proof.time_limit import report_in_time
from accordant.pipeline.proof.unfinished import beside_derived
from accordant.prove.options import Progress, VerifyOptions
from accordant.stopwatch import timed
from accordant.verdict import TIME_RAN_OUT, Inferred, Obligation, Report

STAGES: Final[Mapping[Stage, Callable[[SpecState], None]]] = {
    Stage.CACHED: guesses.cached_lemmas,
    Stage.WRITTEN: written.written_proof,
    Stage.LAST_RUN: guesses.last_lemmas,
    Stage.FIRST_SEARCH: searches.first_search,
    Stage.DERIVED: partial(written.derived_lemmas, on_failure=searches.early_deep_search),
    Stage.SECOND_SEARCH: searches.second_search,
    Stage.FIRST_INFERENCE: guesses.first_inference,
    Stage.DEEP_SEARCH: searches.deep_search,
    Stage.SMALL_INSTANCES: searches.small_instances,
    Stage.VERDICTS: written.verdicts,
    Stage.QUORUM_FACTS: inference.quorum_facts,
    Stage.INFERENCE: inference.inference,
    Stage.LIVENESS: inference.liveness,
}


def verify_with_found(
    one: Compiled,
    options: VerifyOptions,
    progress: Progress,
    seconds: float,
    on_verdict: Tell = lambda result: None,
    announce: Callable[[str], None] = lambda text: None,
    reached: Tell = lambda result: None,
) -> Report:
    """Verify a spec through all stages. Inference may take so many `seconds`.

    `announce` is called when inference has ended, and the search beside it continues. `reached`
    gets the verdicts that are held back from `on_verdict`, since inference may add to them.
    """
    if one.model.linearizabilities and options.objects:

        def rest(model: Model, inner: VerifyOptions, progress: Progress, tell: Tell) -> Report:
            without_objects = replace(one, model=model)
            return verify_with_found(
                without_objects, inner, progress, seconds, tell, announce, reached
            )

        return with_objects(one.model, options, progress, on_verdict, rest)
    start = time.monotonic()
    options = replace(options, advisor=_advice)

    state: SpecState | None = None

    def work(progress: Progress, tell: Tell) -> Report:
        nonlocal state
        state = first_state(one, options, progress, seconds, tell, reached)
        state.announce = announce
        return _final_report(state)

    def so_far() -> Report | None:
        # A stage replaces the report as a whole, so an interrupted one leaves it consistent.
        if state is None or (report := state.report) is None:
            return None
        if state.uses_inferred and not (options.quick or state.is_decided):
            # A lemma that there was no time for may exclude the failing steps.
            inferred = structs.replace(report.inferred, reason=TIME_RAN_OUT)
            report = structs.replace(report, inferred=inferred)
        return _finished(state, report)

    report = report_in_time(
        one.model, options.timeout, options.only, progress, on_verdict, work, so_far
    )
    begun = None if state is None else state.options.begun
    deep = begun.deep.bound if isinstance(begun, Search) else None
    return structs.replace(report, seconds=time.monotonic() - start, deep=deep)


def verify_with_derived(
    one: Compiled,
    options: VerifyOptions,
    progress: Progress = lambda done, total, text: None,
    on_verdict: Tell = lambda result: None,
) -> Report:
    """Verify a spec with no lemmas but those derived ones that its proof needs."""
    options = replace(options, skipped=options.skipped | {Stage.QUORUM_FACTS})
    return _final_report(first_state(one, options, progress, 0.0, on_verdict))


def first_state(
    one: Compiled,
    options: VerifyOptions,
    progress: Progress = lambda done, total, text: None,
    infer_seconds: float = 0.0,
    on_verdict: Tell = lambda result: None,
    reached: Tell = lambda result: None,
) -> SpecState:
    """Return the state before the first stage. All stages share their proofs through its cache."""
    model = one.model
    has_safety = any(claim.kind == "safety" for claim in model.properties)
    is_claimed = has_safety or any(action.assertions for action in model.actions)
    is_whole = is_claimed and selects_all(model, options.only)
    budget = Budget(options, infer_seconds if is_whole else 0.0)
    last = last_run.recall(one, options.cache)
    first = last_run.failed_obligations(one, options.cache)
    quick = last_run.quick_round(one, options) if options.quick else None
    cache = RunCache(options.cache, None if quick is None else quick.failed_tasks)
    options = replace(options, cache=cache, first=first, round=quick)
    if not is_whole:
        options = replace(options, skipped=options.skipped | {Stage.QUORUM_FACTS})
    return SpecState(
        options=options,
        budget=budget,
        progress=progress,
        one=one,
        uses_inferred=budget.allows_inferred,
        verdicts=Verdicts(on_verdict, reached, waits=budget.allows_inferred),
        last=last,
    )


def _final_report(state: SpecState) -> Report:
    run(STAGES, state)
    assert state.report is not None  # the stage of the verdicts cannot be skipped
    return _finished(state, state.report)


def _finished(state: SpecState, report: Report) -> Report:
    last_run.record_failures(state.one, state.options.cache, report)
    if (quick := state.options.round) is not None:
        has_searched = state.options.search and time_left() > 0
        quick.save(searched_in_vain=has_searched and not report.executions)
        if quick.spare > 0:
            report = with_plausible_step(report, state.options, state.progress)
    if not state.is_decided and report.status == "refuted":
        # What inference has to say about the other claims would only distract from the bug.
        notes = postponed_notes(report) if state.uses_inferred else ()
        inferred = beside_derived(Inferred(notes=notes), state.derived)
        report = structs.replace(report, inferred=inferred)
    state.verdicts.finish(report)
    return report


def with_plausible_step(report: Report, options: VerifyOptions, progress: Progress) -> Report:
    """Return the report on a failed proof with a better first step; see `failing_step`."""
    if report.status not in ("not inductive", "unknown"):
        return report
    from accordant.pipeline.proof.failing_step import with_likely_step

    with timed("choosing a failing step"):
        return with_likely_step(report, options, progress)


def _advice(
    model: Model, obligations: Sequence[Obligation], seconds: float
) -> Mapping[Obligation, set[str]]:
    from accordant.inference.advisor import needs

    return needs(model, obligations, seconds)
