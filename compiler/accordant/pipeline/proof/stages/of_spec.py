"""The stages of `verify` for one spec.

Derived and inferred lemmas are added to the spec's model, which is then verified like any other,
so no stage that finds them is trusted.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final

from msgspec import structs

from accordant.cache import RunCache
from accordant.frontend import Compiled
from accordant.model.claims import selects_all
from accordant.model.system import Model
from accordant.options.stages import Stage
from accordant.pipeline.proof.lemmas import findings_of, saved_lemmas
from accordant.pipeline.proof.liveness import with_objects
from accordant.pipeline.proof.obligations import LEAST_SECONDS, Engine, run
from accordant.pipeline.proof.stages import (
    guesses,
    inference,
    last_run,
    searches,
    written,
)
from accordant.pipeline.proof.stages.refuted import refuted_report
from accordant.pipeline.proof.stages.state import SpecState, Verdicts, with_answers
from accordant.prove import VerifyOptions
from accordant.prove.obligations import NOBODY, Observer
from accordant.verdict import TIME_RAN_OUT, Obligation, Report
lazy from accordant.inference import needs

ENGINES: Final[Sequence[Engine[SpecState]]] = (
    Engine(Stage.SAVED, guesses.saved_proof),
    Engine(Stage.SCENARIOS, searches.scenarios, time=1 / 3),
    Engine(Stage.SEARCH, searches.first),
    Engine(Stage.CACHED, guesses.cached_lemmas),
    Engine(Stage.WRITTEN, written.written_proof),
    Engine(Stage.LAST_RUN, guesses.last_lemmas),
    Engine(Stage.DERIVED, written.derived_lemmas),
    Engine(Stage.SEARCH, searches.more, time=1 / 3),
    Engine(Stage.STUCK_RUNS, searches.stuck_runs, time=1 / 3),
    Engine(Stage.VERDICTS, written.verdicts),
    Engine(Stage.QUORUM_FACTS, inference.quorum_facts),
    Engine(Stage.SCENARIOS, searches.late_scenarios, time=0.4),
    Engine(Stage.SEARCH, searches.more, time=1 / 3),
    Engine(Stage.INFERENCE, inference.inference),
    Engine(Stage.SEARCH, searches.last),
    Engine(Stage.LIVENESS, inference.liveness),
)
"""The second `more` takes the steps that the first has left out because the lemmas seemed to do."""


def first_state(
    one: Compiled, options: VerifyOptions, observer: Observer = NOBODY, infer_seconds: float = 0.0
) -> SpecState:
    """Return the state before the first stage. All stages share their proofs through its cache."""
    model = one.model
    has_safety = any(claim.kind == "safety" for claim in model.properties)
    is_claimed = has_safety or any(action.assertions for action in model.actions)
    is_whole = is_claimed and selects_all(model, options.only)
    infer_seconds = infer_seconds if is_whole else 0.0
    own = replace(options, cache=RunCache(options.cache))
    if not is_whole:
        own = replace(own, skipped=options.skipped | {Stage.QUORUM_FACTS})
    last, lemmas = last_run.recall(one, options.cache), saved_lemmas(options.hints, one)
    saved = None if lemmas is None else last_run.of_saved(one, lemmas)
    return SpecState(
        options=own,
        observer=observer,
        infer_seconds=infer_seconds,
        findings=findings_of(one, last_run.failed_obligations(one, options.cache)),
        one=one,
        verdicts=Verdicts(observer, waits=infer_seconds >= LEAST_SECONDS),
        last=saved if saved and saved.lemmas and not last.sufficed else last,
        saved=saved,
    )


def final_report(state: SpecState) -> Report:
    """Return the report after the last stage, and pass on the verdicts that were held back."""
    options, search, report = state.options, state.search, state.report
    is_cut_short = report is not None and bool(report.executions) and not state.is_decided
    if (state.has_violation or is_cut_short) and options.stops_at_bugs:
        report = refuted_report(state)
    else:
        assert report is not None  # the stage of the verdicts cannot be skipped
        if search is not None and (options.search or search.has_found):
            report = with_answers(report, search.answers)
        last_run.record_failures(state.one, options.cache, report)
    if options.stops_at_bugs and (options.search or options.searches_if_unproved):
        last_run.record_proved(state.one.model, options.cache, state.proved)
    state.verdicts.finish(report, is_new=state.report is None)
    return report


def report_so_far(state: SpecState) -> Report | None:
    """Return the last report that a stage has made, when the time limit has ended a later one."""
    if (report := state.report) is None:
        return final_report(state) if state.has_violation else None
    if state.uses_inferred and state.is_full and not state.is_decided:
        # A lemma that there was no time for may exclude the failing steps.
        inferred = structs.replace(report.inferred, reason=TIME_RAN_OUT, out_of_time=True)
        state.report = structs.replace(report, inferred=inferred)
    return final_report(state)


def prove_without_inference(
    one: Compiled, options: VerifyOptions, observer: Observer = NOBODY
) -> Report:
    """Verify a spec with no lemmas but those derived ones that its proof needs."""

    def decide(model: Model, inner: VerifyOptions, observer: Observer) -> Report:
        inner = replace(inner, skipped=inner.skipped | {Stage.QUORUM_FACTS})
        state = first_state(replace(one, model=model), inner, observer)
        run(ENGINES, state)
        return final_report(state)

    return with_objects(one.model, options, observer, decide)


def advice(
    model: Model, obligations: Sequence[Obligation], seconds: float
) -> Mapping[Obligation, set[str]]:
    """Suggest hypotheses for some obligations; see `prove.hypotheses.advice`."""
    return needs(model, obligations, seconds)
