"""The engines that look for bugs: those of scenarios, livelocks, and the search by itself."""

import math
from dataclasses import replace
from typing import Final

from msgspec import structs

from accordant.deadline import allowance, time_left, uncounted
from accordant.modelcheck.confirm import confirmed
from accordant.pipeline.proof.claims import FIRST_CHECK
from accordant.pipeline.proof.stages.scheduler import LEAST_SECONDS
from accordant.pipeline.proof.stages.state import SpecState, with_answers
from accordant.prove.observer import Exhausted
from accordant.verdict import Reachable
lazy from accordant.inference.patience import STALLED, patience_for
lazy from accordant.modelcheck.scenarios.check import decide, is_late
lazy from accordant.pipeline.proof.concrete_refutation import ConcreteRefutation

_USUAL: Final = 2.0
"""The work for a scenario that expects no violation. Most need a fraction of it."""

_USUAL_ACTIONS: Final = 12
"""With so many actions, the search has the same patience as inference."""

_NOTICEABLE: Final = 20.0
"""Seconds of further waiting from which it is worth saying that inference has ended."""


def scenarios(state: SpecState) -> None:
    """Have a first look at the scenarios, before a failing proof can use up the time.

    Those that expect a violation come first, and one that leads there ends the look.
    """
    model, options, findings = state.one.model, state.options, state.findings
    if state.report is not None or not (options.search or options.searches_before_lemmas):
        return
    names = state.open_claims
    chosen = [(one, FIRST_CHECK) for one in model.scenarios if one.expectation in names]
    if options.search and options.instances and not options.only:
        chosen += ((one, _USUAL) for one in model.scenarios if one.expectation not in names)
    for scenario, work in chosen:
        if not findings.has_violation:
            state.progress(0, 1, f"checking scenario {scenario.name}")
            result = decide(model, scenario, min(options.search_seconds, work))
            confirmed(model, result.verdict)
            if scenario.expectation in names:
                findings.scenarios += (result,)
            elif result.status != "unknown":
                findings.decided_scenarios[model.symbols, scenario] = result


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
            state.findings.lassos[claim.name] = found
            state.observer.early(found)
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


def alone(state: SpecState) -> None:
    """Let the search continue once no other engine can decide the open claims.

    Unless the user has set its work, it ends with about the patience of inference. A larger spec
    has deeper bugs, so it gets more: from half to twice as much.
    """
    search, found, options = state.search, state.unfinished, state.options
    if search is None or search.has_ended or not options.search:
        return
    more = math.inf
    if options.endless and found is not None and not found.violated:
        size = min(2.0, max(0.5, len(state.one.model.actions) / _USUAL_ACTIONS))
        more = max(0.0, size * patience_for(options.timeout) - search.work)
    # It has a moment longer than inference, for its last answers.
    seconds = min(time_left(), state.end.remaining + LEAST_SECONDS)
    left = min(state.long_search, more, seconds)
    if found is not None and found.exhausted and left > _NOTICEABLE:
        state.observer.announce(Exhausted(frozenset(state.open_claims) - {*found.proved}, left))
    state.progress(0, 1, "searching for a counterexample to the unproved properties")
    with uncounted():  # or a small spec's next round would be as hurried as a large one's
        search.wait(seconds, more)
    is_stopped = not search.has_ended and state.end.remaining > 0
    if found is not None and found.exhausted and is_stopped and state.report is not None:
        known = state.report.inferred
        reason = f"{known.reason}; {STALLED}"
        known = structs.replace(known, reason=reason, stalled=True, out_of_time=False)
        state.report = structs.replace(state.report, inferred=known)
