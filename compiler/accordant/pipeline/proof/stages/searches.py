"""The engines that look for particular bugs: those of scenarios, and livelocks."""

from __future__ import annotations

from dataclasses import replace

from accordant.deadline import budget
from accordant.modelcheck.confirm import confirmed
from accordant.options.stages import Stage
from accordant.pipeline.proof.claims import FIRST_CHECK
from accordant.pipeline.proof.stages.state import SpecState


def scenarios(state: SpecState) -> None:
    """Check the scenarios that expect a violation of an open claim, until one leads there."""
    model, options, findings = state.one.model, state.options, state.findings
    names = state.open_claims if options.search or options.searches_before_lemmas else ()
    with budget(state.budget.seconds(Stage.SCENARIOS)):
        for scenario in model.scenarios if state.report is None else ():
            if scenario.expectation in names and not findings.has_violation:
                from accordant.modelcheck.scenarios.check import decide

                state.progress(0, 1, f"checking scenario {scenario.name}")
                result = decide(model, scenario, min(options.search_seconds, FIRST_CHECK))
                confirmed(model, result.verdict)
                findings.scenarios += (result,)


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
