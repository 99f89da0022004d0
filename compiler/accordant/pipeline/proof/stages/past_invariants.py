"""The search for violations of the claims that another refutation has left open.

A false invariant can hide a false claim: each step preserves the claim if the invariant holds, so
no failing step shows in which instances to search. Without the unproved invariants, one does.
"""

from collections.abc import Sequence
from dataclasses import replace

from msgspec import structs

from accordant.deadline import time_left
from accordant.model.claims import supporting_claims
from accordant.modelcheck.background import Beside
from accordant.modelcheck.instances.needs import Needs, counterexample_sizes
from accordant.modelcheck.shallow import usual_work
from accordant.pipeline.proof.claims import try_claims
from accordant.pipeline.proof.induction import Obstacle
from accordant.pipeline.proof.stages.state import SpecState, with_answers
from accordant.prove.effort.policy import Until
from accordant.prove.observer import Observer
from accordant.verdict import NotReached, Reachable, Report

_WORK = 4.0
"""The work after the deep search: enough to compile about four small instances."""

_BRIEF = 1.5
"""The most work if there is another bug to fix, or the run is a quick one."""


def search_open_claims(state: SpecState) -> None:
    """Search for violations of the open claims other than invariants, if something is refuted."""
    report, options = state.report, state.options
    if report is None or report.status != "refuted" or not options.search:
        return
    supporting = supporting_claims(report.model)
    open_ = (one.property.name for one in report.properties if one.status == "unknown")
    if not (names := [name for name in open_ if name not in supporting]):
        return
    refuted = {one.property.name for one in report.properties if one.status == "refuted"}
    found = {one.name for one in state.findings.executions}
    if refuted and refuted <= supporting and options.stops_at_bugs and state.is_full:
        _search_past_invariants(state, report, names)
    # If the search has found a bug, it has also looked at the other claims. But an old version of
    # an upgrade may violate a claim that no longer counts.
    elif found <= supporting or not options.stops_at_bugs:
        _search_briefly(state, report, names)


def _search_briefly(state: SpecState, report: Report, names: Sequence[str]) -> None:
    options = state.options
    most = min(options.search_seconds, _BRIEF)
    work = options.policy.long_search(most, usual_work(state.one.model))
    if state.search is None or work <= 0:
        return
    hints = counterexample_sizes(state.one.model, report.obligations)
    question = replace(state.question, names=tuple(names), work=work, hints=hints, endless=False)
    with Beside(replace(question, jobs=1, look=0.0, begins_deep=False)) as search:
        search.wait(time_left())
        state.report = with_answers(report, search.answers)


def _search_past_invariants(state: SpecState, report: Report, names: Sequence[str]) -> None:
    found = _without_unproved_invariants(state, report, names)
    if isinstance(found, Report) and found.status == "proved":
        return  # they need none of those invariants, so there is no violation to find
    steps = [found.step] if isinstance(found, Obstacle) and found.step is not None else []
    hints = counterexample_sizes(state.one.model, steps)
    state.report = with_answers(report, _answers(state, names, hints))


def _without_unproved_invariants(
    state: SpecState, report: Report, names: Sequence[str]
) -> Report | Obstacle:
    """Try to prove some claims without the invariants that the report has not proved."""
    model = state.one.model
    proved = {one.property.name for one in report.properties if one.status == "proved"}
    kept = tuple(one for one in model.properties if one.kind != "invariant" or one.name in proved)
    options = replace(
        state.options, only=tuple(names), search=False, instances=False, vacuity=False
    )
    reduced = structs.replace(model, properties=kept)
    return try_claims(reduced, options, Observer(state.progress), None, Until.HARD)


def _answers(
    state: SpecState, names: Sequence[str], hints: tuple[Needs, ...]
) -> dict[str, Reachable | NotReached]:
    """No proof can end the long search here, so it follows only if the user has set its work."""
    options = state.options
    work = min(options.search_seconds, _WORK) if options.endless else options.search_seconds
    question = replace(state.question, names=tuple(names), work=work, hints=hints)
    with Beside(replace(question, jobs=1, begins_deep=True)) as search:
        search.wait(time_left())
        return search.answers
