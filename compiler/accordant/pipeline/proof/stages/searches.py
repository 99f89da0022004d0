"""The engines that look for bugs: the search, and those of scenarios and livelocks."""

from dataclasses import replace
from math import inf
from typing import Final

from msgspec import structs

from accordant.deadline import allowance, budget
from accordant.modelcheck.bugs import EARLY_STEPS, BugSearch, Question, steps_for
from accordant.modelcheck.executions import confirmed
from accordant.pipeline.proof.lemmas import FIRST_CHECK, reported_facts
from accordant.pipeline.proof.obligations import LEAST_SECONDS
from accordant.pipeline.proof.stages.last_run import proved_claims
from accordant.pipeline.proof.stages.state import SpecState, with_answers
from accordant.prove import VerifyOptions
from accordant.prove.quorums import prove_facts
from accordant.verdict import Reachable
lazy from accordant.inference import STALLED
lazy from accordant.modelcheck.scenarios import decide, is_late
lazy from accordant.pipeline.proof.liveness import ConcreteRefutation

_USUAL_TIMEOUT: Final = VerifyOptions().timeout

_LEAST_WORK: Final = 0.005
"""A search cannot be stopped sooner, so with less it does not begin."""

_SHARE: Final = 0.25
"""With one job, the most of the time limit that the search gets after inference."""


def scenarios(state: SpecState) -> None:
    """Check the scenarios that expect a violation: the user has said where to search."""
    model, options, names = state.one.model, state.options, state.open_claims
    for scenario in (one for one in model.scenarios if one.expectation in names):
        if not state.has_violation:
            state.progress(0, 1, f"checking scenario {scenario.name}")
            result = decide(model, scenario, min(options.search_seconds, FIRST_CHECK))
            confirmed(model, result.verdict)
            state.findings.scenarios += (result,)


def first(state: SpecState) -> None:
    """Search before any proof of a property. Not in `build`, since most of its specs are right.

    Facts about quorums take a moment, and a false one explains the violation.
    """
    model, options, names = state.one.model, state.options, state.open_claims
    if not (options.search and names) or proved_claims(model, options.cache).issuperset(names):
        return
    search = _search(state)
    for fact in reported_facts(prove_facts(model, options.cache), options.only):
        state.verdicts(fact)
    if not search.has_processes:
        state.progress(0, 1, "searching for a counterexample")
        search.take_steps(steps_for(model).first, names)


def more(state: SpecState) -> None:
    """Search further if a claim is not proved, before the slow attempts and inference."""
    if names := state.open_claims:
        is_long = state.is_full and not (state.report and state.report.status == "refuted")
        steps = steps_for(state.one.model).before_inference if is_long else EARLY_STEPS
        state.progress(0, 1, "searching for a counterexample")
        search = _search(state)
        search.ask_workers()
        search.take_steps(steps, names)


def last(state: SpecState) -> None:
    """Search to the end, once no other engine can decide the open claims."""
    search, report, options = state.search, state.report, state.options
    if search is None or report is None or report.status == "refuted":
        return
    if not (options.search and state.is_full and (names := state.open_claims)):
        return
    # It has a moment longer than inference, for its last answers.
    seconds, steps = state.end.remaining + LEAST_SECONDS, inf
    if not options.is_search_given:
        steps = _patience(options) * steps_for(state.one.model).all
        seconds = seconds if search.has_processes else min(seconds, _SHARE * options.timeout)
    state.progress(0, 1, "searching for a counterexample to the unproved properties")
    with budget(seconds):
        search.finish(_most_work(options), steps, names)
    if state.unfinished is not None and state.unfinished.exhausted and state.end.remaining > 0:
        known = report.inferred
        reason = f"{known.reason}; {STALLED}"
        known = structs.replace(known, reason=reason, stalled=True, out_of_time=False)
        state.report = structs.replace(report, inferred=known)


def _patience(options: VerifyOptions) -> float:
    return max(1.0, options.timeout / _USUAL_TIMEOUT)


def _most_work(options: VerifyOptions) -> float:
    """Return the work of the whole search."""
    if options.search_seconds < _LEAST_WORK:
        return 0.0
    return options.search_seconds * (1.0 if options.is_search_given else _patience(options))


def _search(state: SpecState) -> BugSearch:
    """Return the search for the open claims. It begins again if a selection has gained some."""
    search = state.search
    if search is not None and not {*search.question.names}.issuperset(state.open_claims):
        search.close()
        state.search = search if search.has_found else None
    if state.search is None:
        options = state.options
        is_limited = options.is_search_given or not state.is_full or options.jobs == 1
        work = _most_work(options) if is_limited else inf
        wants_all = not options.stops_at_bugs
        question = Question(state.one.model, state.open_claims, work, options.seed, wants_all)
        state.search = BugSearch(question, options.jobs, options.pool if state.is_full else None)
        state.verdicts.waits |= state.search.has_processes
        state.findings.search = state.search.here.novelty
    return state.search


def stuck_runs(state: SpecState) -> None:
    """Search for a livelock on a stable network."""
    model, options = state.one.model, state.options
    is_wanted = options.search and options.instances and options.stops_at_bugs and not options.only
    if not (is_wanted and state.is_full and state.uses_inferred and state.needs_lemmas):
        return
    # With the same seed, the claim's own turns would repeat these runs.
    early = replace(options, seed=options.seed + 1)
    for claim in model.eventualities:
        state.progress(0, 1, f"searching for a counterexample to {claim.name}")
        search = ConcreteRefutation(state.findings, model, claim, early, options.search_seconds)
        if (found := search.before_inference()) is not None:
            state.livelock = found
            return


def late_scenarios(state: SpecState) -> None:
    """Give more work to undecided scenarios that expect the violation of an open claim."""
    report, open_ = state.report, state.open_claims
    if report is None or report.status == "refuted" or not (state.is_full and report.scenarios):
        return
    deadline, results = allowance(state.options.search_seconds), list(report.scenarios)
    late = [i for i, r in enumerate(results) if r.scenario.expectation in open_ and is_late(r)]
    for done, i in enumerate(late):
        scenario, share = results[i].scenario, deadline.work_left / (len(late) - done)
        if share <= FIRST_CHECK:
            continue
        state.progress(0, 1, f"checking scenario {scenario.name}")
        results[i] = decide(report.model, scenario, share)
        if isinstance(verdict := results[i].verdict, Reachable):
            report = with_answers(report, {verdict.name: verdict})
            break
    state.report = structs.replace(report, scenarios=tuple(results))
