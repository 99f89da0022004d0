"""The stages that look for a bug before anything slow.

If the solver is busy for more than a moment, the search begins in the middle of its work. Otherwise
scenarios come first, then a search on the evaluator in two parts. The first is short, since it
delays the proof of every right spec that needs a derived lemma. The second continues it only if
these lemmas do not suffice. A quick run has only the second, after its answer. If inference is
next, novelty search and the exhaustive search of small instances come before it, and the search
beside inference continues from there. If lemmas take long, `first_pass` runs these stages early.

`build` has only these searches, and only if the written proof and the cached lemmas have failed.

A violated invariant ends them too, since no lemma can complete that proof. The claims that the
verdicts then leave open are left to `past_invariants`.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import replace

from msgspec import structs

from accordant.deadline import budget, meter, uncounted
from accordant.heuristics import heuristic
from accordant.model.claims import assertions_of, selects_all
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.instances.needs import Needs, counterexample_sizes
from accordant.modelcheck.novelty.search import NoveltySearch
from accordant.modelcheck.portfolio import Engine, Search, SearchOptions
from accordant.modelcheck.shallow import SHORTER, first_look
from accordant.options.stages import Stage
from accordant.pipeline.proof.claims import FIRST_CHECK
from accordant.pipeline.proof.stages.state import SpecState
from accordant.stopwatch import timed
from accordant.verdict import NotReached, Reachable, Report, ScenarioResult


class Refuted(BaseException):
    """Unwinds a proof or a selection of lemmas, since the search has found a violation."""


@contextmanager
def with_early_search(state: SpecState) -> Iterator[None]:
    """Begin the search in the body, if that is still at work after a moment. A bug ends it."""
    own = meter()
    earlier = own.due, own.pause

    def search() -> None:
        own.due, own.pause = earlier
        with uncounted(), timed(Stage.FIRST_SEARCH), heuristic("the first search"):
            _search(state, names, state.budget.early_search)
        if state.findings.has_violation:
            raise Refuted

    is_wanted = state.options.search and Stage.FIRST_SEARCH not in state.options.skipped
    names = searched_claims(state) if is_wanted else []
    if names and state.findings.search is None and own.due == math.inf:
        own.due, own.pause = state.began + state.budget.before_search, search
    try:
        with suppress(Refuted):
            yield
    finally:
        own.due, own.pause = earlier


def first_search(state: SpecState) -> None:
    """Check the scenarios that expect a violation, and begin the search."""
    if names := searched_claims(state):
        with budget(state.budget.seconds(Stage.FIRST_SEARCH)):
            state.findings.scenarios = tuple(_scenarios(state, names))
            _search(state, names, state.budget.search(Stage.FIRST_SEARCH, state.one.model))


def later_search(stage: Stage, state: SpecState) -> None:
    """Continue the search with the engines of a stage, unless the first pass has done that."""
    if stage not in state.searched:
        with budget(state.budget.seconds(stage)):
            take_turn(state, stage)


def last_search(state: SpecState) -> None:
    """Search the small instances, and then for a livelock on a stable network."""
    later_search(Stage.SMALL_INSTANCES, state)
    model = state.one.model
    options = state.options
    if options.only or not (options.search and options.instances and may_compile(state)):
        return
    # With the same seed, the claim's own turns would repeat these runs.
    early = replace(options, seed=options.seed + 1)
    with budget(state.budget.seconds(Stage.SMALL_INSTANCES)):
        for claim in model.eventualities if searched_claims(state) else ():
            from accordant.pipeline.proof.concrete_refutation import ConcreteRefutation

            state.progress(0, 1, f"searching for a counterexample to {claim.name}")
            search = ConcreteRefutation(state.findings, model, claim, early, options.search_seconds)
            if (found := search.before_inference()) is not None:
                state.findings.lassos[claim.name] = found
                state.observer.early(found)
                return


def take_turn(state: SpecState, stage: Stage) -> None:
    """Give the work of a stage to its engines."""
    if not (names := searched_claims(state)):
        return
    if stage is Stage.SECOND_SEARCH:
        if state.budget.has_first_searches(model := state.one.model):
            _begun(state)  # even without work, since a report says how far it has looked
        _search(state, names, state.budget.search(stage, model))
    elif may_compile(state):
        _compiled(state, names, stage)


def may_compile(state: SpecState) -> bool:
    """Whether the engines in C get turns: if inference would follow, so in no quick round."""
    return state.uses_inferred and state.options.policy.has_slow_stages


def compiled_turn(state: SpecState, stage: Stage) -> tuple[Engine, float]:
    """Return the engine of the deep search or of the small instances, and its work."""
    if stage is Stage.DEEP_SEARCH:
        return Engine.DEEP, state.budget.deep_search(state.one.model)
    return Engine.SMALL, state.budget.small_instances(state.one.model)


def with_answers(report: Report, answers: Mapping[str, Reachable | NotReached]) -> Report:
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


def _compiled(state: SpecState, names: list[str], stage: Stage) -> None:
    """Continue the search with an engine that has to be compiled."""
    model = state.one.model
    findings = state.findings
    engine, work = compiled_turn(state, stage)
    state.progress(0, 1, f"searching {engine.value} for a counterexample")
    before = meter().done
    chosen = SearchOptions(shorter=SHORTER, seed=state.options.seed)
    search = Search(model, chosen, hints(state), findings.search)
    found = {one.name: confirmed(model, one) for one in search.violations(engine, names, work)}
    known = (one for one in findings.executions if one.name not in found)
    findings.executions = (*known, *found.values())
    findings.search = search
    state.budget = replace(state.budget, searched=state.budget.searched + meter().done - before)


def hints(state: SpecState) -> tuple[Needs, ...]:
    """Return the sizes of the written proof's failing step."""
    return counterexample_sizes(state.one.model, [] if state.failure is None else [state.failure])


def searched_claims(state: SpecState) -> list[str]:
    """Return the names of the claims to search for; none if no search is wanted."""
    model, options = state.one.model, state.options
    is_wanted = options.search or options.searches_before_lemmas
    if not (state.needs_lemmas and is_wanted and options.stops_at_bugs):
        return []
    names = [*dict.fromkeys(claim.name for claim in (*model.properties, *assertions_of(model)))]
    return names if selects_all(model, options.only) else [n for n in names if n in options.only]


def _search(state: SpecState, names: list[str], work: float) -> None:
    """Add the executions that are found to the findings."""
    model, findings = state.one.model, state.findings
    if work > 0 and not findings.has_violation and state.budget.has_first_searches(model):
        state.progress(0, 1, "searching the smallest instances for a counterexample")
        found = first_look(model, names, hints(state), work, state.options.seed, _begun(state))
        findings.executions = tuple(found.values())


def _begun(state: SpecState) -> NoveltySearch | Search:
    """Return the search that all stages continue."""
    if state.findings.search is None:
        state.findings.search = NoveltySearch(state.one.model, hints(state), state.options.seed)
    return state.findings.search


def _scenarios(state: SpecState, names: list[str]) -> Iterator[ScenarioResult]:
    """Yield first verdicts on the scenarios that expect a violation, until one leads there."""
    model = state.one.model
    for scenario in model.scenarios:
        if scenario.expectation in names:
            from accordant.modelcheck.scenarios.check import decide

            state.progress(0, 1, f"checking scenario {scenario.name}")
            result = decide(model, scenario, min(state.options.search_seconds, FIRST_CHECK))
            yield result
            if isinstance(confirmed(model, result.verdict), Reachable):
                return
