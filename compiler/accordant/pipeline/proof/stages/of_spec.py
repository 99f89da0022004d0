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
from accordant.pipeline.proof.linearizable import with_objects
from accordant.pipeline.proof.spec_findings import findings_of
from accordant.pipeline.proof.stages import (
    guesses,
    inference,
    last_run,
    past_invariants,
    searches,
    written,
)
from accordant.pipeline.proof.stages.scheduler import LEAST_SECONDS, Engine, run
from accordant.pipeline.proof.stages.state import LIVENESS_WEIGHT, SpecState, Verdicts, with_answers
from accordant.prove.observer import NOBODY, Observer
from accordant.prove.options import VerifyOptions
from accordant.verdict import TIME_RAN_OUT, Inferred, Obligation, Report
lazy from accordant.inference.advisor import needs
lazy from accordant.pipeline.proof.unfinished import beside_derived


def _first_look(state: SpecState) -> float:
    return state.looks[0]


def _deep_search(state: SpecState) -> float:
    return state.question.head_start if state.open_claims else 0.0


ENGINES: Final[Sequence[Engine[SpecState]]] = (
    Engine(Stage.CACHED, guesses.cached_lemmas),
    Engine(Stage.WRITTEN, written.written_proof),
    Engine(Stage.LAST_RUN, guesses.last_lemmas),
    Engine(Stage.SCENARIOS, searches.scenarios, weight=4.0, time=1 / 3),
    Engine(Stage.DERIVED, written.derived_lemmas, weight=0.5, start=_first_look),
    Engine(Stage.STUCK_RUNS, searches.stuck_runs, weight=2.0, start=_deep_search, time=1 / 3),
    Engine(Stage.VERDICTS, written.verdicts, weight=0.5, start=_deep_search, reports=True),
    Engine(Stage.QUORUM_FACTS, inference.quorum_facts),
    Engine(Stage.SCENARIOS, searches.late_scenarios, time=0.4),
    Engine(Stage.INFERENCE, inference.inference),
    Engine(Stage.SEARCH, searches.alone, reports=True),
    Engine(Stage.PAST_INVARIANTS, past_invariants.search_open_claims, time=0.7, reports=True),
    Engine(Stage.LIVENESS, inference.liveness, weight=LIVENESS_WEIGHT),
)
"""Lemmas and failing steps take much time that counts as no work, so these engines weigh less."""


def first_state(
    one: Compiled, options: VerifyOptions, observer: Observer = NOBODY, infer_seconds: float = 0.0
) -> SpecState:
    """Return the state before the first stage. All stages share their proofs through its cache."""
    model = one.model
    has_safety = any(claim.kind == "safety" for claim in model.properties)
    is_claimed = has_safety or any(action.assertions for action in model.actions)
    is_whole = is_claimed and selects_all(model, options.only)
    infer_seconds = infer_seconds if is_whole else 0.0
    own = replace(options, cache=RunCache(options.cache, options.policy.failed_tasks))
    if not is_whole:
        own = replace(own, skipped=options.skipped | {Stage.QUORUM_FACTS})
    return SpecState(
        options=own,
        observer=observer,
        infer_seconds=infer_seconds,
        findings=findings_of(one, last_run.failed_obligations(one, options.cache)),
        one=one,
        verdicts=Verdicts(observer, waits=infer_seconds >= LEAST_SECONDS),
        last=last_run.recall(one, options.cache),
    )


def report_with_answers(state: SpecState) -> Report:
    """Return the last report, with what the search has found, or else how far it has come."""
    report, search = state.report, state.search
    assert report is not None  # the stage of the verdicts cannot be skipped
    if search is None or state.is_decided:
        return report
    if search.has_found:
        return with_answers(report, {one.name: one for one in search.executions})
    return with_answers(report, search.answers) if state.options.search else report


def final_report(state: SpecState) -> Report:
    """Return the report after the last stage, and pass on the verdicts that were held back."""
    state.report = report = report_with_answers(state)
    last_run.record_failures(state.one, state.options.cache, report)
    if not state.is_decided and report.status == "refuted":
        # What inference has to say about the other claims would only distract from the bug.
        inferred = beside_derived(Inferred(is_postponed=state.uses_inferred), state.derived)
        report = structs.replace(report, inferred=inferred)
    state.verdicts.finish(report)
    return report


def report_so_far(state: SpecState) -> Report | None:
    """Return the last report that a stage has made, when the time limit has ended a later one."""
    if (report := state.report) is None:
        return None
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
