"""The report on a spec whose verification a violation has ended."""

from collections.abc import Iterator

from msgspec.structs import replace

from accordant.heuristics import ReplayError
from accordant.model.claims import assertions_of, selects_all
from accordant.model.system import Model
from accordant.modelcheck.executions import broken_assertions, confirmed, is_broken, violations
from accordant.pipeline.proof.obligations import undecided
from accordant.pipeline.proof.stages.state import SpecState, with_answers
from accordant.verdict import (
    NOT_CHECKED,
    Cause,
    Inferred,
    PropertyResult,
    Proved,
    Reachable,
    Report,
    Result,
    report_so_far,
)


def refuted_report(state: SpecState) -> Report:
    """Return the violations, and the verdicts from before. All other claims are not checked.

    Raises `ReplayError` if a violated claim is also proved.
    """
    model, only = state.one.model, state.options.only
    found = {one.name: one for one in _executions(state)}
    if contradicted := sorted(state.proved.intersection(found)):
        raise ReplayError(f"an execution violates {contradicted[0]}, which is proved")
    if (report := state.report) is None:
        known: list[Result] = [*state.verdicts.facts, *state.findings.scenarios]
        known += filter(None, [state.livelock])
        unchecked = undecided(model, known, () if selects_all(model, only) else only, NOT_CHECKED)
        report = replace(report_so_far(model, [*known, *unchecked]), selected=only)
        places = {one: place for place, one in enumerate((*model.scenarios, *model.eventualities))}
        report = replace(
            report,
            scenarios=tuple(sorted(report.scenarios, key=lambda r: places[r.scenario])),
            eventualities=tuple(sorted(report.eventualities, key=lambda r: places[r.eventuality])),
        )
    report = with_answers(report, found)
    lemmas = {*report.inferred.names}
    return replace(
        report,
        properties=tuple(
            _unchecked(one) if one.status == "unknown" else one
            for one in report.properties
            if one.status != "unknown" or one.property.name not in lemmas
        ),
        obligations=tuple(one for one in report.obligations if isinstance(one.verdict, Proved)),
        inferred=Inferred(
            report.inferred.names,
            text=report.inferred.text,
            lemmas=report.inferred.lemmas,
            derived=report.inferred.derived,
            terms=report.inferred.terms,
        ),
    )


def _unchecked(result: PropertyResult) -> PropertyResult:
    return PropertyResult(result.property, "unknown", None, cause=Cause.NOT_CHECKED)


def _executions(state: SpecState) -> Iterator[Reachable]:
    """Yield the violations. Those that were searched for come last, and so replace the others."""
    model = state.one.model
    found = [*(state.search.executions if state.search else ())]
    for result in state.findings.scenarios:
        if isinstance(result.verdict, Reachable):
            found.append(replace(result.verdict, name=str(result.scenario.expectation)))
    for one in found:
        yield from _others(model, one)
    yield from found


def _others(model: Model, found: Reachable) -> Iterator[Reachable]:
    """Yield the other claims that an execution violates at its end, and assertions on its way.

    Shortening may have left a step in which the code raises, although the model continues.
    """
    whole, bound = found.trace, f"{found.bound} for {found.name}"
    claims = {claim.name for claim in (*model.properties, *assertions_of(model))} - {found.name}
    parts = [(whole, violations(model, whole))]
    for end, step in reversed([*enumerate(whole.steps, 1)]):
        part = replace(whole, states=whole.states[: end + 1], steps=whole.steps[:end])
        parts.append((part, broken_assertions(whole.states[end - 1], step)))
    for trace, names in parts:
        for name in sorted(names & claims):
            if is_broken(model, name, trace):
                yield confirmed(model, Reachable(name, trace, bound))
