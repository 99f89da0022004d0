"""The last engines: missing quorum facts, inference, and the liveness claims that have waited."""

from __future__ import annotations

import math
import os
from collections.abc import Sequence, Set
from dataclasses import replace
from functools import partial
from itertools import count
from typing import TYPE_CHECKING

from msgspec import structs

from accordant.deadline import Deadline, allowance, budget, time_left
from accordant.diagnostics import SpecError
from accordant.frontend import Compiled
from accordant.heuristics import heuristic
from accordant.modelcheck.background import Beside
from accordant.options.stages import Stage
from accordant.pipeline.proof.claims import FIRST_CHECK, decide_claims
from accordant.pipeline.proof.declarations import extended, keep
from accordant.pipeline.proof.extended_proof import (
    decide_with_inferred,
    is_proved,
    missing_facts_of,
    named,
)
from accordant.pipeline.proof.stages.budget import LEAST_SECONDS
from accordant.pipeline.proof.stages.last_run import earlier_formulas, record
from accordant.pipeline.proof.stages.state import SpecState, with_answers
from accordant.prove.lemmas.declaration import Declaration
from accordant.prove.observer import Exhausted, Progress
from accordant.prove.options import VerifyOptions
from accordant.stopwatch import timed
from accordant.verdict import TIME_RAN_OUT, Inferred, Reachable, Report, Unknown

if TYPE_CHECKING:
    from accordant.inference.find import Found

_SEED_STEP = 100_000
"""The distance between the seeds of attempts; those of the portfolio's workers lie between."""

_RETRIES = 2
"""Inference that has run out of candidates gets so many further seeds."""

_RETRY_PATIENCE = 0.25
"""No further seed is tried once the attempts so far have spent this share of the patience."""

_NOTICEABLE = 20.0
"""Seconds of further waiting from which it is worth saying that inference has ended."""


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
        _try(state, facts, options)
    if not state.is_decided:
        _note(state, Inferred(facts=named(facts)))


def inference(state: SpecState) -> None:
    """Infer invariants. If they do not suffice, let the search for a bug continue alone."""
    report = _report(state)
    open_ = {result.property.name for result in report.properties if result.status == "unknown"}
    if not (open_ and state.searches_long) or report.status in ("refuted", "vacuous"):
        return
    if _waiting_liveness(report):
        state.budget = state.budget.with_time_for_liveness()
    end = Deadline(seconds := state.budget.inference_seconds())
    if seconds < LEAST_SECONDS:
        _note(state, Inferred(facts=report.inferred.facts, reason=TIME_RAN_OUT, out_of_time=True))
        return
    # The search has a moment longer than inference, for its last answers.
    until = Deadline(min(time_left(), state.budget.unreserved_seconds() + LEAST_SECONDS))
    if any(result.status == "unknown" for result in report.scenarios):
        with budget(seconds / 2):
            work = state.budget.scenario_search
            state.report = _with_scenarios_again(report, state.progress, work)
        seconds = end.remaining
    found = _infer(state, seconds, open_)
    if found is not None and not state.is_decided:
        found = _keep_what_is_proved(state, found)
        if not state.is_decided and state.search is not None and state.options.search:
            _finish_search(state, state.search, found, until, open_)


def liveness(state: SpecState) -> None:
    """Give the time that is left to the liveness claims that a first look has not decided."""
    report = _report(state)
    late = tuple(r.possibility.name for r in report.possibilities if r.status == "unknown")
    late += tuple(r.eventuality.name for r in report.eventualities if r.status == "unknown")
    was_hurried = state.first_options.before_inference and state.options.policy.has_slow_stages
    if not (late and was_hurried) or report.status == "refuted" or time_left() < 2 * LEAST_SECONDS:
        return
    chosen = replace(
        state.options,
        only=late,
        timeout=time_left() - LEAST_SECONDS,
        vacuity=False,
        left_out_assertions=False,
    )
    again = decide_claims(report.model, chosen, state.observer.without_verdicts(), state.findings)
    possible = {result.possibility: result for result in again.possibilities}
    due = {result.eventuality: result for result in again.eventualities}
    state.report = structs.replace(
        report,
        possibilities=tuple(possible.get(r.possibility, r) for r in report.possibilities),
        eventualities=tuple(due.get(r.eventuality, r) for r in report.eventualities),
    )


def _waiting_liveness(report: Report) -> bool:
    """Whether the first look at some liveness claim has run out of time or work."""
    verdicts = (result.verdict for result in report.in_instances)
    return any(isinstance(one, Unknown) and one.out_of_time for one in verdicts)


def _report(state: SpecState) -> Report:
    assert state.report is not None  # these stages come after that of the verdicts
    return state.report


def _note(state: SpecState, inferred: Inferred) -> None:
    """Put what is known of lemmas that do not suffice into the report."""
    from accordant.pipeline.proof.unfinished import beside_derived

    inferred = beside_derived(inferred, state.derived)
    state.report = structs.replace(_report(state), inferred=inferred)


def _try(state: SpecState, invariants: Sequence[Declaration], options: VerifyOptions) -> None:
    """End the proof if some invariants complete it, and store them for later runs."""
    one = state.one
    report = decide_with_inferred(one, invariants, options, state.guessing, state.findings)
    if is_proved(report):
        keep(one.model, invariants, options.cache)
        record(one, options.cache, invariants, inferred=True)
        state.conclude(report)


def _infer(state: SpecState, seconds: float, open_: Set[str]) -> Found | None:
    """Return the best lemmas for some open claims; None if the search has found a bug."""
    one, end = state.one, Deadline(seconds)
    found = None
    # The lemmas of a simplified model may not carry over.
    for simplify in () if _report(state).status == "refuted" else (True, False):
        left = seconds if simplify else end.remaining
        found = _attempts(one, state.options, state.search, state.progress, left, open_, simplify)
        if found is None:
            break
        found = compiling(one, found)
        if found.complete or open_ <= {*found.proved}:
            _try(state, found.invariants, state.first_options)
        if state.is_decided or not found.simplified or end.remaining < LEAST_SECONDS:
            break
    return found


def _keep_what_is_proved(state: SpecState, found: Found) -> Found:
    """Report the claims that an incomplete result proves. With derived lemmas, that may be all."""
    from accordant.pipeline.proof.unfinished import with_derived, with_some_proved

    one, options, progress = state.one, state.options, state.progress
    record(one, options.cache, found.invariants, inferred=True, sufficed=False)
    report = structs.replace(_report(state), inferred=state.derived)
    found = with_derived(one, found, report, options, progress)
    state.report = report = with_some_proved(one, found, report, options, state.observer)
    _note(state, report.inferred)
    if found.invariants and report.inferred.attempt and is_proved(report.inferred.attempt):
        _try(state, found.invariants, state.first_options)
    return found


def _finish_search(
    state: SpecState, search: Beside, found: Found, until: Deadline, open_: Set[str]
) -> None:
    """Let the search for a bug continue alone, after inference has given up."""
    from accordant.inference.patience import STALLED

    more = math.inf
    if state.options.endless and not found.violated:
        more = state.budget.long_search_in_all(state.one.model) - search.work
    left = min(state.budget.long_search, more, until.remaining)
    if found.exhausted and not search.has_ended and left > _NOTICEABLE:
        state.observer.announce(Exhausted(frozenset(open_ - {*found.proved}), left))
    state.progress(0, 1, "searching for a counterexample to the unproved properties")
    with timed(Stage.SEARCH):
        search.wait(until.remaining, max(0.0, more))
    if found.exhausted and not search.has_ended and until.remaining > 0:
        known = _report(state).inferred
        known = structs.replace(
            known, reason=f"{known.reason}; {STALLED}", stalled=True, out_of_time=False
        )
        state.report = structs.replace(_report(state), inferred=known)


def compiling(one: Compiled, found: Found) -> Found:
    """Return a result, or a failure if the spec does not compile with its declarations."""
    try:
        if found.invariants:
            extended(one, found.invariants)
    except (SpecError, ValueError):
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


def _with_scenarios_again(report: Report, progress: Progress, work: float) -> Report:
    """Give more work to undecided scenarios that expect the violation of an open claim."""
    from accordant.modelcheck.scenarios.check import decide, is_late

    deadline, results = allowance(work), list(report.scenarios)
    open_ = {result.property.name for result in report.properties if result.status == "unknown"}
    late = [i for i, r in enumerate(results) if r.scenario.expectation in open_ and is_late(r)]
    for done, i in enumerate(late):
        scenario, share = results[i].scenario, deadline.work_left / (len(late) - done)
        if share <= FIRST_CHECK:
            continue
        progress(0, 1, f"checking scenario {scenario.name}")
        results[i] = decide(report.model, scenario, share)
        if isinstance(verdict := results[i].verdict, Reachable):
            report = with_answers(report, {verdict.name: verdict})
            break
    return structs.replace(report, scenarios=tuple(results))


def _attempts(
    one: Compiled,
    options: VerifyOptions,
    search: Beside | None,
    progress: Progress,
    seconds: float,
    wanted: Set[str],
    simplify: bool,
) -> Found | None:
    """Infer with one seed after another while `search` runs; return the best result.

    Which lemmas come first is a matter of luck, and some lead nowhere. The attempts share one
    patience, so only a short one is repeated. See also `find_beside`.
    """
    from accordant.inference.patience import patience_for

    deadline = Deadline(seconds)
    best = find_beside(one, options, search, progress, seconds, simplify)
    first = max(LEAST_SECONDS, seconds - deadline.remaining)
    work = 0.0 if best is None else best.work
    for retries in count():
        if best is None or best.complete or wanted <= {*best.proved}:
            break
        if (
            (search is None or search.has_ended)
            or best.stalled
            or work > _RETRY_PATIENCE * patience_for(options.timeout)
            or deadline.remaining < first
            or (best.exhausted and retries >= _RETRIES)
        ):
            break
        # The cache would make it start from the lemmas that have led nowhere.
        options = replace(options, seed=options.seed + _SEED_STEP, cache=None)
        found = find_beside(one, options, search, progress, deadline.remaining, simplify)
        if found is None or found.complete or len(found.proved) > len(best.proved):
            best = found
        work += 0.0 if found is None else found.work
    return best


def find_beside(
    one: Compiled,
    options: VerifyOptions,
    search: Beside | None,
    progress: Progress,
    seconds: float,
    simplify: bool = False,
) -> Found | None:
    """Infer invariants; return None as soon as `search` has a counterexample."""
    find = partial(_find, one, options, progress, seconds, simplify)
    return find() if search is None else search.unless_found(find)


def _find(
    one: Compiled, options: VerifyOptions, progress: Progress, seconds: float, simplify: bool
) -> Found:
    from accordant.inference.find import Found, Options
    from accordant.inference.patience import patience_for
    from accordant.inference.portfolio import find_in_parallel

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
