"""The proof of a spec with inferred invariants.

An inferred invariant is a declaration of the language. The spec is compiled with it and verified
like any other, so inference is not trusted.
"""

from __future__ import annotations

import math
import os
import time
from collections.abc import Callable, Collection, Mapping, Sequence, Set
from dataclasses import replace
from functools import partial
from itertools import count
from typing import TYPE_CHECKING

from msgspec import structs

from accordant.deadline import Deadline, allowance, budget, time_left
from accordant.describe.infer import exhausted_note, postponed_notes
from accordant.diagnostics import SpecError
from accordant.frontend import Compiled
from accordant.inference.declaration import Declaration
from accordant.inference.patience import STALLED, patience_for
from accordant.model.claims import selects_all
from accordant.model.system import Model
from accordant.modelcheck.background import Beside, Question
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.needs import counterexample_sizes
from accordant.pipeline.claims import FIRST_CHECK, Progress, VerifyOptions, verify
from accordant.pipeline.declarations import extended as extended
from accordant.pipeline.declarations import keep as keep
from accordant.pipeline.declarations import remembered as remembered
from accordant.pipeline.declarations import stored as stored
from accordant.pipeline.derived import Stages, verify_with_derived
from accordant.pipeline.extended_proof import (
    LEAST_SECONDS,
    is_proved,
    missing_facts_of,
    named,
    verify_with,
)
from accordant.pipeline.guesses import Guesses
from accordant.pipeline.last_run import earlier_formulas, record
from accordant.pipeline.linearizable import Tell, with_objects
from accordant.pipeline.time_limit import report_in_time
from accordant.pipeline.unfinished import beside_derived, with_derived, with_some_proved
from accordant.verdict import (
    FactResult,
    Inferred,
    NotReached,
    Obligation,
    PropertyResult,
    Reachable,
    Report,
    Result,
)

if TYPE_CHECKING:
    from accordant.inference.find import Found

_RESERVE = 0.1
"""The share of the time limit that is kept for checking what the searches have found."""

_SEED_STEP = 100_000
"""The distance between the seeds of attempts; those of the portfolio's workers lie between."""

_FIRST_SEARCH = 2.0
"""The work of the search for executions before inference, for all properties together."""

_SCENARIO_SHARE = 0.25
"""The share of inference's time for undecided scenarios that expect a violation."""

_RETRIES = 2
"""Inference that has run out of candidates gets so many further seeds."""

_RETRY_PATIENCE = 0.25
"""No further seed is tried once the attempts so far have spent this share of the patience."""

_USUAL_ACTIONS = 12
"""With so many actions, the search for executions has the same patience as inference."""

_NOTICEABLE = 20.0
"""Seconds of further waiting from which it is worth saying that inference has ended."""


def compiling(one: Compiled, found: Found) -> Found:
    """Return a result, or a failure if the spec does not compile with its declarations."""
    try:
        if found.invariants:
            extended(one, found.invariants)
    except (SpecError, ValueError):
        reason = "the spec cannot state the lemmas that were found"
        return replace(found, invariants=(), complete=False, reason=reason, proved=(), nearly=())
    return found


def verify_with_found(
    one: Compiled,
    options: VerifyOptions,
    progress: Progress,
    seconds: float,
    on_verdict: Callable[[Result], None] = lambda result: None,
    announce: Callable[[str], None] = lambda text: None,
    reached: Tell = lambda result: None,
) -> Report:
    """Verify a spec; where its own invariants do not suffice, with those that are found.

    Those that were found before are used at once. What an execution refutes needs none, so there is
    a quick look for one first. For what is neither proved nor refuted then, invariants are looked
    for, so many `seconds` at most, and executions beside that, as long as the options say. What is
    found first ends the other search. Inference that gives up early starts again with another seed.
    `announce` is called when inference has ended, and the other search goes on. `reached` gets the
    verdicts that are held back from `on_verdict`, since inference may add to them.
    """
    if one.model.linearizabilities and options.objects:

        def rest(
            model: Model, inner: VerifyOptions, progress: Progress, on_verdict: Tell
        ) -> Report:
            return verify_with_found(
                replace(one, model=model), inner, progress, seconds, on_verdict, announce, reached
            )

        return with_objects(one.model, options, progress, on_verdict, rest)
    start, options = time.monotonic(), replace(options, advisor=_advice)

    def work(progress: Progress, on_verdict: Callable[[Result], None]) -> Report:
        return _verify_with_found(one, options, progress, seconds, on_verdict, announce, reached)

    report = report_in_time(one.model, options.timeout, options.only, progress, on_verdict, work)
    return structs.replace(report, seconds=time.monotonic() - start)


def _advice(
    model: Model, obligations: Sequence[Obligation], seconds: float
) -> Mapping[Obligation, set[str]]:
    from accordant.inference.advisor import needs

    return needs(model, obligations, seconds)


def _verify_with_found(
    one: Compiled,
    options: VerifyOptions,
    progress: Progress,
    seconds: float,
    on_verdict: Callable[[Result], None],
    announce: Callable[[str], None],
    reached: Tell,
) -> Report:
    wanted = sum(p.kind == "safety" for p in one.model.properties)
    claimed = wanted or any(action.assertions for action in one.model.actions)
    if not (claimed and selects_all(one.model, options.only)):
        return verify_with_derived(one, options, progress, on_verdict)
    infers = seconds >= LEAST_SECONDS
    quick = options  # these differ only for a spec that is not proved
    if infers:
        first = max(LEAST_SECONDS, _FIRST_SEARCH / max(1, wanted))
        quick = replace(options, claim_search_seconds=first)
    waiting = _Waiting(on_verdict, reached)
    stages = Stages(one, quick, progress, waiting)
    if infers:
        report = _without_long_search(one, stages, Guesses(one, quick, progress, reached), options)
    else:
        report = stages.written() or stages.refuted() or stages.report(stages.select())
    if is_proved(report):
        return _report_rest(report, on_verdict, waiting.reported)
    derived = report.inferred
    is_hurried = quick.before_inference and all(r.status != "refuted" for r in report.properties)
    facts = missing_facts_of(one, (), report, options)
    if facts and infers:
        complete = verify_with(one, facts, replace(options, search=False), progress)
        if is_proved(complete):
            complete = verify_with(one, facts, options, progress, reached)
        if is_proved(complete):
            _keep(one, facts, options)
            return _report_rest(complete, on_verdict, waiting.reported)
    inferred = Inferred(facts=named(facts))
    if options.quick:
        seconds = 0.0
    usable = time_left() - min(_RESERVE * options.timeout, time_left() / 2)
    scenario_work = min(options.search_seconds, seconds * _SCENARIO_SHARE)
    searching = max(options.search_seconds, seconds if options.endless else 0)
    seconds = min(seconds, usable)
    unproved = [result for result in report.properties if result.status == "unknown"]
    is_open = bool(unproved) and report.status not in ("refuted", "vacuous")
    if is_open and infers and not options.quick and seconds < LEAST_SECONDS:
        inferred = structs.replace(inferred, reason="time ran out")
    if is_open and seconds >= LEAST_SECONDS:
        names = [result.property.name for result in unproved if result.execution is not None]
        work = math.inf if searching >= options.timeout else searching
        until = Deadline(min(time_left(), usable + LEAST_SECONDS))  # for the search's last answers
        hints = counterexample_sizes(one.model, report.obligations)
        question = Question(
            one.model, tuple(names), work, hints, options.endless, options.seed, options.jobs
        )
        with Beside(question, stages.begun) as search:
            open_ = {result.property.name for result in unproved}
            end = Deadline(seconds)
            if any(result.status == "unknown" for result in report.scenarios):
                with budget(seconds / 2):
                    report = _with_scenarios_again(report, search, progress, scenario_work)
                seconds = end.remaining
            found = None
            # The lemmas of a simplified model may not carry over.
            for simplify in () if report.status == "refuted" else (True, False):
                left = seconds if simplify else end.remaining
                found = _attempts(one, options, search, progress, left, open_, simplify)
                found = found and compiling(one, found)
                if found is not None and (found.complete or open_ <= {*found.proved}):
                    complete = verify_with(one, found.invariants, quick, progress, reached)
                    if is_proved(complete):
                        _keep(one, found.invariants, options)
                        return _report_rest(complete, on_verdict, waiting.reported)
                if found is None or not found.simplified or end.remaining < LEAST_SECONDS:
                    break
            if found is not None:
                record(one, options.cache, found.invariants, inferred=True, sufficed=False)
                found = with_derived(one, found, report, options, progress)
                report = with_some_proved(one, found, report, options, progress)
                inferred = report.inferred
                if found.invariants and inferred.attempt and is_proved(inferred.attempt):
                    complete = verify_with(one, found.invariants, quick, progress, reached)
                    if is_proved(complete):
                        _keep(one, found.invariants, options)
                        return _report_rest(complete, on_verdict, waiting.reported)
                more = math.inf
                if options.endless and not found.violated:
                    more = _search_work(one.model, options.timeout) - search.work
                left = min(work, more, until.remaining)
                if found.exhausted and not search.has_ended and left > _NOTICEABLE:
                    announce(exhausted_note(open_ - {*found.proved}, left))
                progress(0, 1, "searching for a counterexample to the unproved properties")
                search.wait(until.remaining, max(0.0, more))
                if found.exhausted and not search.has_ended and until.remaining > 0:
                    reason = f"{inferred.reason}; {STALLED}"
                    inferred = structs.replace(inferred, reason=reason, stalled=True)
            report = _with_answers(report, search.answers)
    if unproved and is_hurried and not options.quick and report.status != "refuted":
        report = _with_liveness_again(report, options, progress)
    if report.status == "refuted":
        inferred = Inferred(notes=postponed_notes(report) if infers else ())
    inferred = beside_derived(inferred, derived)
    return _report_rest(structs.replace(report, inferred=inferred), on_verdict, waiting.reported)


def _search_work(model: Model, seconds: float) -> float:
    """Return the work in all after which the search for executions ends, once inference has.

    A larger spec has deeper bugs, so it gets more: from half to twice the patience of inference.
    """
    return patience_for(seconds) * min(2.0, max(0.5, len(model.actions) / _USUAL_ACTIONS))


def _without_long_search(
    one: Compiled, stages: Stages, guesses: Guesses, options: VerifyOptions
) -> Report:
    """Return the report of the first cheap attempt that proves a spec, or else of the last one."""
    if report := guesses.before_written():
        return report
    is_inferred = False
    if (report := stages.written()) is None:
        if report := guesses.last_run() or stages.refuted():
            return report
        chosen = stages.select(guesses.earlier())
        if chosen.suffice and chosen.earlier and (report := guesses.selection(chosen.lemmas)):
            return report
        if not chosen.suffice and (report := guesses.first_try()):
            return report
        report = stages.report(chosen)
        is_inferred = bool(chosen.earlier)
    if is_proved(report):
        record(one, options.cache, stages.lemmas, inferred=is_inferred)
    return report


def _keep(one: Compiled, invariants: Sequence[Declaration], options: VerifyOptions) -> None:
    keep(one.model, invariants, options.cache)
    record(one, options.cache, invariants, inferred=True)


def _with_liveness_again(report: Report, options: VerifyOptions, progress: Progress) -> Report:
    """Give the time that is left to the liveness claims that a first look has not decided."""
    late = tuple(r.possibility.name for r in report.possibilities if r.status == "unknown")
    late += tuple(r.eventuality.name for r in report.eventualities if r.status == "unknown")
    if not late or time_left() < 2 * LEAST_SECONDS:
        return report
    chosen = replace(options, only=late, timeout=time_left() - LEAST_SECONDS, vacuity=False)
    again = verify(report.model, chosen, progress)
    possible = {result.possibility: result for result in again.possibilities}
    due = {result.eventuality: result for result in again.eventualities}
    return structs.replace(
        report,
        possibilities=tuple(possible.get(r.possibility, r) for r in report.possibilities),
        eventualities=tuple(due.get(r.eventuality, r) for r in report.eventualities),
    )


def _with_scenarios_again(
    report: Report, search: Beside, progress: Progress, work: float
) -> Report:
    """Give more work to undecided scenarios that expect the violation of an open claim."""
    from accordant.modelcheck.scenarios.search import decide, is_late

    deadline, results = allowance(work), list(report.scenarios)
    open_ = {result.property.name for result in report.properties if result.status == "unknown"}
    late = [i for i, r in enumerate(results) if r.scenario.expectation in open_ and is_late(r)]
    for done, i in enumerate(late):
        scenario, share = results[i].scenario, deadline.work_left / (len(late) - done)
        if share <= FIRST_CHECK:
            continue
        progress(0, 1, f"checking scenario {scenario.name}")
        results[i] = (
            search.unless_found(partial(decide, report.model, scenario, share)) or results[i]
        )
        if isinstance(verdict := results[i].verdict, Reachable):
            report = _with_answers(report, {verdict.name: verdict})
            break
    return structs.replace(report, scenarios=tuple(results))


def _with_answers(report: Report, answers: Mapping[str, Reachable | NotReached]) -> Report:
    """Return a report with what a longer search for executions has found of what is not proved."""
    properties = tuple(
        structs.replace(
            result,
            status="refuted" if isinstance(answer, Reachable) else result.status,
            execution=confirmed(report.model, answer),
        )
        if result.status == "unknown" and answer is not None
        else result
        for result in report.properties
        for answer in (answers.get(result.property.name),)
    )
    return structs.replace(report, properties=properties)


def _attempts(
    one: Compiled,
    options: VerifyOptions,
    search: Beside,
    progress: Progress,
    seconds: float,
    wanted: Set[str],
    simplify: bool,
) -> Found | None:
    """Infer with one seed after another while `search` runs; return the best result.

    Which lemmas come first is a matter of luck, and some lead nowhere. The attempts share one
    patience, so only a short one is repeated. See also `find_beside`.
    """
    deadline = Deadline(seconds)
    best = find_beside(one, options, search, progress, seconds, simplify)
    first = max(LEAST_SECONDS, seconds - deadline.remaining)
    work = 0.0 if best is None else best.work
    for retries in count():
        if best is None or best.complete or wanted <= {*best.proved}:
            break
        if (
            search.has_ended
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


class _Refuted(Exception):
    """An execution that breaks a claim was found meanwhile, so no invariant is needed."""


def find_beside(
    one: Compiled,
    options: VerifyOptions,
    search: Beside,
    progress: Progress,
    seconds: float,
    simplify: bool = False,
) -> Found | None:
    """Infer invariants; return None as soon as `search` has a counterexample."""
    checked = _until_found(search, progress)  # for where inference cannot be interrupted
    try:
        return search.unless_found(lambda: _find(one, options, checked, seconds, simplify))
    except _Refuted:
        return None


def _until_found(search: Beside, progress: Progress) -> Progress:
    """Return a progress that ends the work it is about when the search has found something."""

    def checked(done: int, total: int, text: str) -> None:
        progress(done, total, text)
        if search.has_found:
            raise _Refuted

    return checked


class _Waiting:
    """Reports verdicts until one comes that invariants may still change."""

    def __init__(self, on_verdict: Tell, reached: Tell) -> None:
        self._on_verdict, self._reached = on_verdict, reached
        self._waits = False
        self.reported: set[object] = set()

    def __call__(self, result: Result) -> None:
        # With inferred invariants more is said of a safety property that is proved already.
        self._waits |= isinstance(result, PropertyResult)
        if self._waits:
            self._reached(result)
        else:
            self._on_verdict(result)
            self.reported.add(_name(result))


def _report_rest(
    report: Report, on_verdict: Callable[[Result], None], reported: Collection[object] = ()
) -> Report:
    """Report the verdicts that were not reported yet; return the report."""
    for result in report.results:
        if _name(result) not in reported:
            on_verdict(result)
    return report


def _name(result: Result) -> object:
    """Return what a verdict is about."""
    return (result.kind, result.name) if isinstance(result, FactResult) else id(result)


def _find(
    one: Compiled, options: VerifyOptions, progress: Progress, seconds: float, simplify: bool
) -> Found:
    from accordant.inference.find import Options
    from accordant.inference.portfolio import find_in_parallel

    name = os.path.abspath(one.source.path)
    chosen = Options(
        seconds, options.seed, options.jobs, options.cache, name=name, simplify=simplify
    )
    earlier = earlier_formulas(one, options.cache)
    chosen = replace(chosen, earlier=earlier, patience=patience_for(options.timeout))
    # One processor looks for executions; if there is no other, the portfolio waits for it.
    others, busy = (1, options.search_seconds) if options.jobs == 2 else (options.jobs - 2, 0.0)
    return find_in_parallel(one.model, chosen, others, lambda text: progress(0, 1, text), busy)
