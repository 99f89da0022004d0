"""The engines that look for particular bugs: those of scenarios, and livelocks."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from accordant.deadline import budget
from accordant.modelcheck.confirm import confirmed
from accordant.options.stages import Stage
from accordant.pipeline.proof.claims import FIRST_CHECK
from accordant.pipeline.proof.stages.state import SpecState

_USUAL: Final = 2.0
"""The work for a scenario that expects no violation. Most need a fraction of it."""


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
    with budget(state.budget.seconds(Stage.SCENARIOS)):
        for scenario, work in chosen:
            if not findings.has_violation:
                from accordant.modelcheck.scenarios.check import decide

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
    if not (is_wanted and state.searches_long and state.needs_lemmas):
        return
    # With the same seed, the claim's own turns would repeat these runs.
    early = replace(options, seed=options.seed + 1)
    with budget(state.budget.seconds(Stage.STUCK_RUNS)):
        for claim in model.eventualities:
            from accordant.pipeline.proof.concrete_refutation import ConcreteRefutation

            state.progress(0, 1, f"searching for a counterexample to {claim.name}")
            search = ConcreteRefutation(state.findings, model, claim, early, options.search_seconds)
            if (found := search.before_inference()) is not None:
                state.findings.lassos[claim.name] = found
                state.observer.early(found)
                return
