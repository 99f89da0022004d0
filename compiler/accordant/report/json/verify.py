"""The report of `verify`, as data for JSON. docs/verify.md describes it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from accordant.diagnostics import Span
from accordant.model.layout import symbols_in
from accordant.model.system import Eventuality, Linearizability, Model, Possibility
from accordant.model.term import Symbol, symbols_of
from accordant.report.json.proof import checked_data, failure_data, graph_data
from accordant.report.text.environment import environment
from accordant.report.text.executions import counterexample_data, trace_data
from accordant.report.text.instances import assumed, ending, loss_warning, next_command
from accordant.report.text.links import exclusion_data
from accordant.verdict import (
    EventualityResult,
    FactProved,
    FactRefuted,
    FactResult,
    Impossible,
    LinearizabilityResult,
    NotReached,
    ObligationResult,
    PossibilityResult,
    Possible,
    PropertyResult,
    Proved,
    Reachable,
    Refuted,
    Report,
    ScenarioResult,
    Unknown,
)


def report_data(report: Report, path: str) -> dict[str, Any]:
    """Return everything that the report says; keys are always present."""
    profile = None
    if report.profile is not None:
        from accordant.report.text.profile import profile_data

        profile = profile_data(report, report.profile)
    return {
        "file": path,
        "protocol": report.model.name,
        "status": report.status,
        "selected": list(report.selected),
        "given": list(report.given),
        "rests_on": [_assumption(span) for span in report.rests_on],
        "seconds": round(report.seconds, 3),
        "assumptions": [_assumption(span) for span in report.model.assumed],
        "environment": [
            {"kind": one.kind, "text": one.text, "place": _place(one.span)}
            for one in environment(report.model)
        ],
        "inferred": list(report.inferred.names),
        "graph": graph_data(report),
        "failure": failure_data(report, path),
        "profile": profile,
        "actions": actions_data(report.model),
        "declarations": list(_declarations(report.model)),
        "facts": [_fact(result) for result in report.facts],
        "properties": [_property(report, result) for result in report.properties],
        "linearizabilities": [_linearizable(report, path, one) for one in report.linearizabilities],
        "possibilities": [
            _in_instances(report, path, one.possibility, one) for one in report.possibilities
        ],
        "eventualities": [
            _in_instances(report, path, one.eventuality, one) for one in report.eventualities
        ],
        "scenarios": [_scenario(report, result) for result in report.scenarios],
        "obligations": [_obligation(report, result) for result in report.obligations],
        "findings": [
            {
                "severity": finding.severity,
                "kind": finding.kind,
                "name": finding.name,
                "message": finding.message,
                "place": _place(finding.span),
            }
            for finding in report.findings
        ],
    }


def actions_data(model: Model) -> list[dict[str, Any]]:
    """Return the name of each action and where it stands."""
    return [{"name": action.name, "place": _place(action.span)} for action in model.actions]


def _declarations(model: Model) -> Iterator[dict[str, Any]]:
    """Yield the variables, messages, requests and outputs, with the claims that speak of them."""
    spoken_of = {claim.name: symbols_of(claim.formula) for claim in model.properties}
    declared: list[tuple[str, Span | None, set[Symbol]]] = []
    for role in (*model.roles, model.ghosts):
        owner = "" if role.sort is None else f"{role.name}."
        for variable in role.variables:
            declared.append((owner + variable.name, variable.span, {*symbols_in(variable.stored)}))
    for layout in (*model.messages, *model.requests, *model.outputs):
        declared.append((layout.name, layout.span, {one.symbol for one in layout.histories}))
    for name, span, symbols in declared:
        if span is not None:
            claims = [claim for claim, used in spoken_of.items() if not symbols.isdisjoint(used)]
            yield {"name": name, "place": _place(span), "claims": claims}


def _assumption(span: Span) -> dict[str, Any]:
    return {"text": span.text, "place": _place(span)}


def _place(span: Span | None) -> dict[str, Any] | None:
    if span is None:
        return None
    return {
        "file": span.source.path,
        "line": span.line,
        "column": span.column,
        "end_line": span.end_line,
    }


def _fact(result: FactResult) -> dict[str, Any]:
    data: dict[str, Any] = {"kind": result.kind, "name": result.name, "place": _place(result.span)}
    match result.verdict:
        case FactProved():
            return data | {"status": "proved"}
        case FactRefuted(quantities=quantities, regions=regions, explanation=explanation):
            return data | {
                "status": "refuted",
                "quantities": dict(quantities),
                "regions": [{"in": list(sets), "nodes": n} for sets, n in regions.items()],
                "explanation": explanation,
            }
        case Unknown(reason=reason):
            return data | {"status": "unknown", "reason": reason}


def _property(report: Report, result: PropertyResult) -> dict[str, Any]:
    data: dict[str, Any] = {
        "kind": result.property.kind,
        "name": result.property.name,
        "status": result.status,
        "place": _place(result.property.span),
        "leans_on": list(result.leans_on),
        "rests_on": [_assumption(span) for span in result.rests_on],
        "execution": None,
        "excluded_by": exclusion_data(report.model, result.execution),
        "others": [trace_data(report.model, other.trace) for other in result.others],
        "searched": None,
        "checked": None,
    }
    match result.execution:
        case Reachable(trace=trace, bound=bound):
            data["execution"] = trace_data(report.model, trace)
            data["searched"] = bound
        case NotReached(bound=bound):
            data["searched"] = bound
            data["checked"] = checked_data(result.execution)
        case None:
            pass
    return data


def _linearizable(report: Report, path: str, result: LinearizabilityResult) -> dict[str, Any]:
    from accordant.report.text.linearizability import history_data, remarks

    claim, verdict, marks = result.claim, result.verdict, result.marks
    found = verdict if isinstance(verdict, Reachable) else None
    return _in_instances(report, path, claim, result) | {
        "object": claim.object,
        "by": claim.by,
        "method": "linearization points" if verdict is None else "model checking",
        "rests_on": [] if marks is None else [_assumption(span) for span in marks.rests_on],
        "marks": None if marks is None else _property(report, marks),
        "history": None if found is None else history_data(report.model, claim, found.trace),
        "remarks": list(remarks(result)),
    }


def _in_instances(
    report: Report,
    path: str,
    claim: Possibility | Eventuality | Linearizability,
    result: PossibilityResult | EventualityResult | LinearizabilityResult,
) -> dict[str, Any]:
    data: dict[str, Any] = {
        "name": claim.name,
        "without": [] if isinstance(claim, Linearizability) else list(claim.without),
        "status": result.status,
        "place": _place(claim.span),
        "instances": [],
        "skipped": [],
        "execution": None,
        "excluded_by": exclusion_data(report.model, result.verdict),
        "endless": None,
        "searched": None,
        "reason": None,
        "next": next_command(path, claim.name, result.verdict),
        "assumes": list(assumed(report.model, result)),
        "warning": None,
    }
    if isinstance(result, PossibilityResult) and isinstance(stuck := result.with_loss, Reachable):
        execution = trace_data(report.model, stuck.trace)
        data["warning"] = {"text": loss_warning(result), "execution": execution}
    match result.verdict:
        case Possible(instances=instances, skipped=skipped):
            data["skipped"] = [
                {"sizes": i.sizes, "states": i.states, "reason": i.reason} for i in skipped
            ]
            data["instances"] = [
                {"sizes": i.sizes, "states": i.states, "lacks": list(i.lacks), "decides": i.decides}
                for i in instances
            ]
        case Reachable(trace=trace, bound=bound, endless=endless):
            data["execution"] = trace_data(report.model, trace, again=endless is not None)
            data["searched"] = bound
            if endless is not None:
                text = ending(endless, len(trace.steps))
                data["execution"]["text"] += f"\n\n{text}"
                data["endless"] = {
                    "since": endless.since,
                    "again": endless.again,
                    "values": dict(endless.values),
                    "raised": list(endless.raised),
                    "text": text,
                }
        case Unknown(reason=reason):
            data["reason"] = reason
        case None:
            pass
    return data


def _scenario(report: Report, result: ScenarioResult) -> dict[str, Any]:
    data: dict[str, Any] = {
        "name": result.scenario.name,
        "status": result.status,
        "place": _place(result.scenario.span),
        "execution": None,
        "searched": None,
        "impossible": None,
        "reason": None,
    }
    match result.verdict:
        case Reachable(trace=trace, bound=bound):
            data["execution"] = trace_data(report.model, trace)
            data["searched"] = bound
        case Impossible(span=span, reason=reason, bound=bound):
            data["searched"] = bound
            data["impossible"] = _place(span)
            data["reason"] = reason
        case Unknown(reason=reason):
            data["reason"] = reason
    return data


def _obligation(report: Report, result: ObligationResult) -> dict[str, Any]:
    obligation = result.obligation
    data: dict[str, Any] = {
        "kind": obligation.kind,
        "name": obligation.name,
        "action": None if obligation.action is None else obligation.action.name,
        "seconds": round(result.seconds, 3),
    }
    match result.verdict:
        case Proved(by=by):
            return data | {"status": "proved", "by": by}
        case Refuted(counterexample=counterexample):
            return data | {
                "status": "refuted",
                "counterexample": counterexample_data(report.model, counterexample),
            }
        case Unknown(reason=reason):
            return data | {"status": "unknown", "reason": reason}
