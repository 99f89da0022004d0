"""The last engines: missing quorum facts, inference, and the liveness claims that have waited."""

import os
from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from msgspec import structs

from accordant.deadline import Deadline, time_left
from accordant.diagnostics import SpecError
from accordant.frontend import Compiled
from accordant.heuristics import heuristic
from accordant.modelcheck.bugs import steps_for
from accordant.pipeline.proof.lemmas import (
    decide_claims,
    decide_with_inferred,
    extended,
    is_proved,
    keep,
    missing_facts_of,
    named,
)
from accordant.pipeline.proof.obligations import LEAST_SECONDS
from accordant.pipeline.proof.stages.last_run import earlier_formulas, record
from accordant.pipeline.proof.stages.state import SpecState
from accordant.prove import VerifyOptions
from accordant.prove.lemmas import Declaration
from accordant.prove.obligations import Progress
from accordant.verdict import TIME_RAN_OUT, Inferred, Report
lazy from accordant.inference import Found, Options, find_in_parallel, patience_for
lazy from accordant.pipeline.proof.lemmas import beside_derived, with_derived, with_some_proved


def quorum_facts(state: SpecState) -> None:
    """Try the facts that failing steps lack. Unless they end the proof, the report names them."""
    one, options, report = state.one, state.options, _report(state)
    facts = missing_facts_of(one, (), report, options)
    unsearched = replace(options, search=False)
    observer = state.observer.without_verdicts()
    is_wanted = bool(facts) and state.uses_inferred
    if is_wanted and is_proved(
        decide_with_inferred(one, facts, unsearched, observer, state.findings)
    ):
        _try(state, facts)
    if not state.is_decided:
        _note(state, Inferred(facts=named(facts)))


def inference(state: SpecState) -> None:
    """Infer invariants, and report the claims that they prove."""
    one, options, report = state.one, state.options, _report(state)
    open_ = {result.property.name for result in report.properties if result.status == "unknown"}
    is_wanted = open_ and state.uses_inferred and state.is_full
    if not is_wanted or report.status in ("refuted", "vacuous"):
        return
    end = Deadline(min(state.infer_seconds, state.end.remaining))
    if min(state.infer_seconds, state.end.remaining) < LEAST_SECONDS:
        _note(state, Inferred(facts=report.inferred.facts, reason=TIME_RAN_OUT, out_of_time=True))
        return
    # The lemmas of a simplified model may not carry over.
    for simplify in (True, False):
        run = partial(find, one, options, state.progress, end.remaining, simplify)
        found = (
            run() if state.search is None else state.search.beside(run, steps_for(one.model).all)
        )
        if found is None:
            return
        found = compiling(one, found)
        if found.complete or open_ <= {*found.proved}:
            _try(state, found.invariants)
        if state.is_decided:
            return
        if not (simplify and found.simplified) or end.remaining < LEAST_SECONDS:
            state.unfinished = _keep_what_is_proved(state, found)
            return


def liveness(state: SpecState) -> None:
    """Give the time that is left to the liveness claims that a first look has not decided."""
    report = _report(state)
    late = tuple(r.possibility.name for r in report.possibilities if r.status == "unknown")
    late += tuple(r.eventuality.name for r in report.eventualities if r.status == "unknown")
    has_time = time_left() >= 2 * LEAST_SECONDS
    if not (late and state.is_full and has_time) or report.status == "refuted":
        return
    chosen = replace(
        state.options,
        only=late,
        timeout=time_left() - LEAST_SECONDS,
        vacuity=False,
        resumes_liveness=True,
    )
    again = decide_claims(report.model, chosen, state.observer.without_verdicts(), state.findings)
    possible = {result.possibility: result for result in again.possibilities}
    due = {result.eventuality: result for result in again.eventualities}
    state.report = structs.replace(
        report,
        possibilities=tuple(possible.get(r.possibility, r) for r in report.possibilities),
        eventualities=tuple(due.get(r.eventuality, r) for r in report.eventualities),
    )


def _report(state: SpecState) -> Report:
    assert state.report is not None  # these stages come after that of the verdicts
    return state.report


def _note(state: SpecState, inferred: Inferred) -> None:
    """Put what is known of lemmas that do not suffice into the report."""
    inferred = beside_derived(inferred, state.derived)
    state.report = structs.replace(_report(state), inferred=inferred)


def _try(state: SpecState, invariants: Sequence[Declaration]) -> None:
    """End the proof if some invariants complete it, and store them for later runs."""
    one, options = state.one, state.options
    report = decide_with_inferred(one, invariants, options, state.guessing, state.findings)
    if is_proved(report):
        keep(one.model, invariants, options.cache)
        record(one, options.cache, invariants, inferred=True)
        state.conclude(report)


def _keep_what_is_proved(state: SpecState, found: Found) -> Found:
    """Report the claims that an incomplete result proves. With derived lemmas, that may be all."""
    one, options, progress = state.one, state.options, state.progress
    record(one, options.cache, found.invariants, inferred=True, sufficed=False)
    report = structs.replace(_report(state), inferred=state.derived)
    found = with_derived(one, found, report, options, progress)
    state.report = report = with_some_proved(one, found, report, options, state.observer)
    _note(state, report.inferred)
    if found.invariants and report.inferred.attempt and is_proved(report.inferred.attempt):
        _try(state, found.invariants)
    return found


def compiling(one: Compiled, found: Found) -> Found:
    """Return a result, or a failure if the spec does not compile with its declarations."""
    try:
        if found.invariants:
            extended(one, found.invariants)
    except SpecError, ValueError:
        reason = "the spec cannot state the lemmas that were found"
        return replace(
            found,
            invariants=(),
            complete=False,
            reason=reason,
            out_of_time=False,
            proved=(),
            nearly=(),
        )
    return found


def find(
    one: Compiled,
    options: VerifyOptions,
    progress: Progress,
    seconds: float,
    simplify: bool = False,
) -> Found:
    """Infer invariants."""
    name = os.path.abspath(one.source.path)
    chosen = Options(
        seconds, options.seed, options.jobs, options.cache, name=name, simplify=simplify
    )
    earlier = earlier_formulas(one, options.cache)
    chosen = replace(chosen, earlier=earlier, patience=patience_for(options.timeout))
    # One processor looks for executions; if there is no other, the portfolio waits for it.
    others, busy = (1, options.search_seconds) if options.jobs == 2 else (options.jobs - 2, 0.0)
    with heuristic("inference"):
        return find_in_parallel(one.model, chosen, others, lambda text: progress(0, 1, text), busy)
    return Found((), complete=False, reason="inference has failed", exhausted=True, stalled=True)
