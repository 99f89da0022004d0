"""The look for bugs before any lemma is derived or inferred: scenarios, then a short search."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from accordant.deadline import budget, time_left
from accordant.model.claims import assertions_of, selects_all
from accordant.model.system import Model
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.evaluated import EvaluatedSearch
from accordant.modelcheck.needs import counterexample_sizes
from accordant.modelcheck.shallow import first_look, usual_work
from accordant.pipeline.claims import FIRST_CHECK, Progress, VerifyOptions
from accordant.verdict import ObligationResult, Reachable, ScenarioResult

_SHARE = 1 / 3
"""Of the time that is left, so much may go into the look."""


def with_shallow_bugs(
    model: Model, options: VerifyOptions, failure: ObligationResult | None, progress: Progress
) -> VerifyOptions:
    """Return the options with the executions that are found soon, if there are any.

    `failure`: a counterexample to induction, whose sizes are a hint.
    """
    names = [*dict.fromkeys(claim.name for claim in (*model.properties, *assertions_of(model)))]
    if not selects_all(model, options.only):
        names = [name for name in names if name in options.only]
    if not names:
        return options
    with budget(_SHARE * min(options.timeout, time_left())):
        options = replace(options, scenarios=tuple(_scenarios(model, names, options, progress)))
        if options.has_violation or (work := usual_work(model)) > options.search_seconds:
            return options
        progress(0, 1, "searching the smallest instances for a counterexample")
        hints = counterexample_sizes(model, [] if failure is None else [failure])
        begun = EvaluatedSearch(model, hints, options.seed)
        found = first_look(model, names, hints, work, options.seed, begun)
    return replace(options, executions=tuple(found.values()), begun=begun)


def _scenarios(
    model: Model, names: list[str], options: VerifyOptions, progress: Progress
) -> Iterator[ScenarioResult]:
    """Yield first verdicts on the scenarios that expect a violation, until one leads there."""
    for scenario in model.scenarios:
        if scenario.expectation in names:
            from accordant.modelcheck.scenarios.search import decide

            progress(0, 1, f"checking scenario {scenario.name}")
            result = decide(model, scenario, min(options.search_seconds, FIRST_CHECK))
            yield result
            if isinstance(confirmed(model, result.verdict), Reachable):
                return
