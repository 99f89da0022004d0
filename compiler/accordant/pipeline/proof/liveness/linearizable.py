"""The verdict on each claim of linearizability: by its marks if they prove it, else by search.

The obligation of the marks is verified like a safety property. An execution that violates it shows
only that a mark is misplaced, unless its history is not linearizable. So whatever the marks do not
prove is model checked, and a spec with misplaced marks gets the verdict of one without any.
"""

import dataclasses
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from accordant.deadline import Deadline, OutOfTime, budget, limited, time_left
from accordant.model.claims import supporting_claims
from accordant.model.system import Linearizability, Model
from accordant.modelcheck.executions import ReplayError, confirmed
from accordant.prove import VerifyOptions, stopped
from accordant.prove.obligations import Observer, Progress
from accordant.verdict import (
    NOT_CHECKED,
    Cause,
    LinearizabilityResult,
    Possible,
    PropertyResult,
    Reachable,
    Report,
    ScenarioResult,
    Unknown,
)
lazy from accordant.finite.domains import with_integers
lazy from accordant.modelcheck.bugs import ViolationSearch
lazy from accordant.modelcheck.exercise import HandlerSizes
lazy from accordant.modelcheck.linearizability import decide, decide_scenario
lazy from accordant.pipeline.proof.liveness.exercised import exercised, unexercised
lazy from accordant.pipeline.proof.liveness.liveness_claims import failures
lazy from accordant.pipeline.proof.liveness.unrun_code import UnrunCode

type Verifier = Callable[[Model, VerifyOptions, Observer], Report]

_SHARE = 2.0
"""Model checking may take so many times the work of a search, as for liveness."""


def with_objects(
    model: Model, options: VerifyOptions, observer: Observer, others: Verifier
) -> Report:
    """Return the report on a model; `others` decides everything but its objects."""
    if not (model.linearizabilities and options.objects):
        return others(model, options, observer)
    progress = observer.progress
    start, deadline = time.monotonic(), Deadline(min(options.timeout, time_left()))
    by_name = {claim.name: claim for claim in model.linearizabilities}
    own = [s for s in model.scenarios if s.expectation in by_name]
    rest = replace(model, scenarios=tuple(s for s in model.scenarios if s not in own))
    only = options.only
    scenarios = [s for s in own if not only or s.name in only or s.expectation in only]
    expected = {scenario.expectation for scenario in scenarios}
    claims = [c for c in by_name.values() if not only or c.name in only or c.name in expected]

    def verified(of: Model) -> Report:
        kept = min(options.search_seconds, deadline.remaining / 4) if claims else 0.0
        inner = dataclasses.replace(options, objects=False, timeout=deadline.remaining - kept)
        return others(of.with_marks, inner, observer.without_verdicts())

    report = verified(rest)
    hidden = {*by_name, *(c.lemma.name for c in by_name.values() if c.lemma is not None)}
    violated = {one.name for one in report.executions} - supporting_claims(model)
    has_ended = options.stops_at_bugs and bool(violated) and hidden.isdisjoint(violated)
    shown = [ScenarioResult(scenario, NOT_CHECKED) for scenario in scenarios if has_ended]
    for scenario in () if has_ended else scenarios:
        progress(0, 1, f"checking scenario {scenario.name}")
        claim, result = by_name[str(scenario.expectation)], None
        with suppress(OutOfTime):
            result = limited(
                deadline.remaining,
                partial(decide_scenario, model, claim, scenario, options.search_seconds),
            )
        if result is not None:
            result = replace(result, verdict=stopped(result.verdict, scenario.name, options))
        shown.append(result or ScenarioResult(scenario, Unknown("out of time", cause=Cause.TIME)))

    def result_of(claim: Linearizability) -> LinearizabilityResult:
        if has_ended:
            return LinearizabilityResult(claim, NOT_CHECKED)
        with budget(deadline.remaining):
            return _result(model, claim, report, shown, options, progress)

    results = [result_of(claim) for claim in claims]
    unmarked: set[str] = set()
    while True:
        misplaced = {r.claim.name for r in results if r.misplaced is not None or _refutes([r])}
        report = _without(report, misplaced)
        is_final = report.status == "refuted" or _refutes(results) or not _is_open(report)
        if is_final or misplaced <= unmarked:
            break
        # The failed obligation has kept the other claims from getting their lemmas and searches.
        unmarked = misplaced
        kept = (replace(c, marks=None) if c.name in unmarked else c for c in by_name.values())
        report = verified(replace(rest, linearizabilities=tuple(kept)))
        decided = {r.property.name for r in report.properties if r.status != "unknown"}
        results = [result_of(r.claim) if r.claim.name in decided else r for r in results]
    report = replace(
        report,
        properties=tuple(r for r in report.properties if r.property.name not in hidden),
        scenarios=(*report.scenarios, *shown),
        linearizabilities=tuple(results),
        seconds=time.monotonic() - start,
    )
    for known in report.results:
        observer.verdict(known)
    return report


def _is_open(report: Report) -> bool:
    """Whether a claim is unchecked, or a property or an obligation of the encoding undecided."""
    if any(result.status == "unknown" for result in report.properties):
        return True
    if any(
        r.verdict is NOT_CHECKED for r in (*report.facts, *report.in_instances, *report.scenarios)
    ):
        return True
    return any(isinstance(result.verdict, Unknown) for result in report.obligations)


def _refutes(results: Sequence[LinearizabilityResult]) -> bool:
    return any(result.status == "refuted" for result in results)


def _without(report: Report, names: set[str]) -> Report:
    return replace(
        report,
        properties=tuple(r for r in report.properties if r.property.name not in names),
        obligations=tuple(r for r in report.obligations if r.obligation.name not in names),
    )


def _result(
    model: Model,
    claim: Linearizability,
    report: Report,
    scenarios: Sequence[ScenarioResult],
    options: VerifyOptions,
    progress: Progress,
) -> LinearizabilityResult:
    marks = next((r for r in report.properties if r.property.name == claim.name), None)
    led_to = (s.verdict for s in scenarios if s.scenario.expectation == claim.name)
    found = next((verdict for verdict in led_to if isinstance(verdict, Reachable)), None)
    if marks is not None and marks.status == "proved":
        if found is not None:
            raise ReplayError(f"a scenario violates {claim.name}, which is proved")
        return LinearizabilityResult(claim, None, marks)
    if found is not None:
        return LinearizabilityResult(claim, replace(found, name=claim.name), marks)
    progress(0, 1, f"checking linearizability of {claim.name}")
    if marks is not None and marks.execution is None:
        marks = _searched(model, marks, options.search_seconds / 4)
    suspect = None if marks is None else marks.execution
    limits = (options.search_seconds * _SHARE, options.liveness_states, options.cache)
    violating = suspect if isinstance(suspect, Reachable) else None
    given = dict(options.sizes)
    if "refuted" in failures(model, report.properties):
        verdict = unexercised(decide(model, claim, *limits, violating, given))
    else:
        proved = {one.property.name for one in report.properties if one.status == "proved"}
        code = UnrunCode(model, None, proved, cache=options.cache)
        check = partial(decide, branches=code.branches)

        def again(
            sizes: Mapping[str, int], integers: Sequence[int], work: float
        ) -> Possible | Reachable | Unknown:
            wider = with_integers(model, integers)
            return check(wider, claim, min(work, limits[0]), *limits[1:], None, sizes)

        verdict = check(model, claim, *limits, violating, given, seed=options.seed)
        sizes = HandlerSizes(model, options.seed)
        verdict = exercised(model, verdict, sizes, again, given, code, needs_probe=False)
    return LinearizabilityResult(claim, stopped(verdict, claim.name, options), marks)


def _searched(model: Model, marks: PropertyResult, work: float) -> PropertyResult:
    """Return the result with an execution that violates the marks, if one is found."""
    with suppress(OutOfTime):
        search = ViolationSearch(model.with_marks)
        found = limited(None, lambda: search.find_violation(marks.property.name, work))
        confirmed(search.model, found)
        status = "refuted" if isinstance(found, Reachable) else marks.status
        return replace(marks, status=status, execution=found)
    return marks
