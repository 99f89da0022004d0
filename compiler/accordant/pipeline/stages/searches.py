"""The stages that look for a bug before anything slow: scenarios, then a search on the evaluator.

The search has two parts. The first is short, since it delays the proof of every right spec that
needs a derived lemma. The second continues it only if these lemmas do not suffice.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from accordant.deadline import budget
from accordant.model.claims import assertions_of, selects_all
from accordant.modelcheck.confirm import confirmed
from accordant.options.stages import Stage
from accordant.pipeline.claims import FIRST_CHECK
from accordant.pipeline.stages.state import SpecState
from accordant.verdict import Reachable, ScenarioResult


def first_search(state: SpecState) -> None:
    """Check the scenarios that expect a violation, and begin the search."""
    if names := _searched_claims(state):
        with budget(state.budget.seconds(Stage.FIRST_SEARCH)):
            state.options = replace(state.options, scenarios=tuple(_scenarios(state, names)))
            _search(state, names, Stage.FIRST_SEARCH)


def second_search(state: SpecState) -> None:
    """Continue the search."""
    if names := _searched_claims(state):
        with budget(state.budget.seconds(Stage.SECOND_SEARCH)):
            _search(state, names, Stage.SECOND_SEARCH)


def _searched_claims(state: SpecState) -> list[str]:
    """Return the names of the claims to search for; none if no search is wanted."""
    model, options = state.one.model, state.options
    if not (state.needs_lemmas and options.search and options.stops_at_bugs):
        return []
    names = [*dict.fromkeys(claim.name for claim in (*model.properties, *assertions_of(model)))]
    return names if selects_all(model, options.only) else [n for n in names if n in options.only]


def _search(state: SpecState, names: list[str], stage: Stage) -> None:
    """Add the executions that are found to the options. A failing step's sizes are a hint."""
    from accordant.modelcheck.evaluated import EvaluatedSearch
    from accordant.modelcheck.needs import counterexample_sizes
    from accordant.modelcheck.shallow import first_look

    model, options = state.one.model, state.options
    if options.has_violation or (work := state.budget.search(stage, model)) <= 0:
        return
    state.progress(0, 1, "searching the smallest instances for a counterexample")
    hints = counterexample_sizes(model, [] if state.failure is None else [state.failure])
    begun = options.begun or EvaluatedSearch(model, hints, options.seed)
    found = first_look(model, names, hints, work, options.seed, begun)
    state.options = replace(options, executions=tuple(found.values()), begun=begun)


def _scenarios(state: SpecState, names: list[str]) -> Iterator[ScenarioResult]:
    """Yield first verdicts on the scenarios that expect a violation, until one leads there."""
    model = state.one.model
    for scenario in model.scenarios:
        if scenario.expectation in names:
            from accordant.modelcheck.scenarios.search import decide

            state.progress(0, 1, f"checking scenario {scenario.name}")
            result = decide(model, scenario, min(state.options.search_seconds, FIRST_CHECK))
            yield result
            if isinstance(confirmed(model, result.verdict), Reachable):
                return
