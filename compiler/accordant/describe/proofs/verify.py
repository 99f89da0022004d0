"""The report on a spec as a document."""

import re
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, cast

from msgspec import convert, structs

from accordant.describe import common
from accordant.describe.common import place, range_of
from accordant.describe.counterexamples.calls import title
from accordant.describe.counterexamples.variables import written_instance
from accordant.describe.proofs.causes import cause_of
from accordant.describe.proofs.failure import Failure, failure_of
from accordant.describe.proofs.graph import Node, claim_text, proof_graph
from accordant.describe.proofs.hidden_exists import hidden_exists
from accordant.describe.proofs.liveness_proof import liveness_proof, proof_text
from accordant.describe.proofs.open_claims import undecided
from accordant.diagnostics import Diagnostic, Span
from accordant.document import proofs as doc
from accordant.document.common import Exclusion, Execution, Witness
from accordant.heuristics import failed_searches, heuristic, optional
from accordant.model.assumptions import Assumed, of_claim, of_model, of_start, written
from accordant.model.bookkeeping import is_bookkeeping
from accordant.model.claims import assertions_of
from accordant.model.layout import symbols_in
from accordant.model.system import Axiom, Eventuality, Linearizability, Model, Possibility
from accordant.model.term import Symbol, symbols_of
from accordant.model.text import show_condition
from accordant.prove import LONG_LOOK
from accordant.report.text.instances import MONOTONE, deep_text, seen, skipped
from accordant.report.text.outlines import outline_of
from accordant.report.text.plurals import plural
from accordant.verdict import (
    Cause,
    Endless,
    EventualityResult,
    Explored,
    FactProved,
    FactRefuted,
    FactResult,
    Impossible,
    Key,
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
    Result,
    ScenarioResult,
    Skipped,
    Step,
    Unknown,
    has_cause,
    report_so_far,
)
lazy from accordant.describe.counterexamples.executions import (
    counterexample_data,
    shown_before,
    step_numbers,
    trace_data,
)
lazy from accordant.describe.counterexamples.histories import abandoned_update, history
lazy from accordant.describe.counterexamples.links import exclusions, lost
lazy from accordant.describe.counterexamples.outcomes import needed
lazy from accordant.describe.counterexamples.relevant import relevant, witness
lazy from accordant.describe.counterexamples.stalls import bounds, why_stalled
lazy from accordant.describe.counterexamples.stuck_rows import stuck_rows
lazy from accordant.describe.proofs.liveness_advice import unshown_progress
lazy from accordant.describe.proofs.profile import profile_of
lazy from accordant.modelcheck.bugs import kind
lazy from accordant.prove.encoding import alternation_cycles
lazy from accordant.prove.hypotheses import work_of

_SHOWING = "the description of a counterexample"
_SETTLES = "that settles for less: a pass in this small instance says nothing about larger ones"
_ONLY_REFUTES = "only if you doubt the claim: that looks longer for a counterexample"


def verification(
    report: Report, path: str, warnings: Iterable[Diagnostic] = ()
) -> doc.Verification:
    """Return everything that a report says, with a note on each optional part that has failed."""
    with failed_searches() as failed:
        document = _verification(report, path, warnings)
    known = {finding.name for finding in report.findings}
    notes = (
        doc.Finding("note", "failed_search", name, note, None, False)
        for name, note in failed.items()
        if name not in known
    )
    return structs.replace(document, findings=[*document.findings, *notes])


def _verification(report: Report, path: str, warnings: Iterable[Diagnostic]) -> doc.Verification:
    model, used = report.model, _assumptions(report.model, report.rests_on)
    hard = {
        result.obligation.key
        for result in report.obligations
        if cause_of(result.verdict) in doc.SOLVER_CAUSES
    }
    assumed = [*of_model(model), *of_start(model)]
    return doc.Verification(
        **common.header(path, model.name, report.status, warnings),
        selected=list(report.selected),
        given=list(report.given),
        depends_on_assumptions=used,
        seconds=round(report.seconds, 3),
        assumptions=[_assumption(one) for one in assumed if one.provided is None],
        environment=[
            doc.Environment(one.text, place(one.span), one.provided)
            for one in assumed
            if one.provided is not None
        ],
        restricted_roles=_restricted_roles(assumed),
        inferred=list(report.inferred.names),
        inference_notes=list(report.inferred.notes),
        graph=_graph(report),
        failure=_failure(report, path),
        profile=_profile(report),
        not_tried=list(report.not_tried),
        cycles=_cycles(model, hard),
        roles=[role.name for role in model.roles if not role.single],
        quorums=[quorum.sort.name for quorum in model.quorums],
        claims=common.claims(model),
        actions=common.actions(model),
        declarations=list(_declarations(model)),
        facts=[_fact(model, one) for one in report.facts],
        properties=[_property(model, one) for one in report.properties],
        linearizabilities=[_linearizable(model, path, one) for one in report.linearizabilities],
        possibilities=[_checked(model, path, r.possibility, r) for r in report.possibilities],
        eventualities=[_checked(model, path, r.eventuality, r) for r in report.eventualities],
        scenarios=[_scenario(model, one) for one in report.scenarios],
        obligations=_obligations(model, report.obligations),
        findings=[
            doc.Finding(f.severity, f.kind, f.name, f.message, place(f.span), f.undecided)
            for f in report.findings
            if f.kind != "redundant" or f.name not in report.inferred.names
        ]
        + ([] if report.selected else common.on_demand(model, path)),
    )


@optional("the profile", None)
def _profile(report: Report) -> doc.Profile | None:
    return None if report.profile is None else profile_of(report, report.profile)


@optional("the advice on quantifiers", list[str]())
def _cycles(model: Model, hard: Container[Key]) -> list[str]:
    return list(cycles(model, hard)) if hard else []


def with_verdicts(
    document: doc.Verification, model: Model, results: Sequence[Result], first: int = 0
) -> doc.Verification:
    """Return an unfinished document with the `results`, of which it has those before `first`."""
    written = {fact.name for fact in model.facts}
    for result in results[first:]:
        section, entry = _entry(model, document.file, result)
        changes = {section: [*getattr(document, section), entry]}
        if isinstance(result, FactResult) and result.kind == "fact" and result.name not in written:
            changes["inferred"] = [*document.inferred, result.name]
        document = structs.replace(document, **changes)
    return structs.replace(document, graph=_graph(report_so_far(model, results)))


def _entry(model: Model, path: str, result: Result) -> tuple[str, object]:
    """Return the field of a document that a verdict belongs to, and its entry there."""
    match result:
        case FactResult():
            return "facts", _fact(model, result)
        case PropertyResult():
            return "properties", _property(model, result)
        case LinearizabilityResult():
            return "linearizabilities", _linearizable(model, path, result)
        case PossibilityResult():
            return "possibilities", _checked(model, path, result.possibility, result)
        case EventualityResult():
            return "eventualities", _checked(model, path, result.eventuality, result)
        case ScenarioResult():
            return "scenarios", _scenario(model, result)


@optional(_SHOWING, None)
def execution(model: Model, found: object) -> Execution | None:
    """Return the execution of a verdict, if it has one."""
    return _execution(model, found) if isinstance(found, Reachable) else None


def _execution(model: Model, found: Reachable) -> Execution:
    return convert(trace_data(model, found.trace, found), Execution)


@optional(_SHOWING, None)
def _witness(model: Model, found: object) -> Witness | None:
    if not isinstance(found, Reachable):
        return None
    return witness(model, found)


@optional("the advice on links", list[Exclusion]())
def excluded_by(model: Model, found: object) -> list[Exclusion]:
    """Return the declarations that would exclude the execution of a verdict."""
    if not isinstance(found, Reachable):
        return []
    faults = exclusions(model, found)
    numbers = step_numbers(model, found) if faults else {}
    texts = (re.sub(r"(?<=step )\d+", lambda n: str(numbers[int(n[0])]), str(f)) for f in faults)
    return [
        Exclusion(f.declaration, numbers[f.step], t) for f, t in zip(faults, texts, strict=True)
    ]


def cycles(model: Model, only: Container[Key] | None = None) -> Iterator[str]:
    """Yield what takes some obligations out of the decidable fragment, as the lines of a list."""
    facts = [Axiom(f.name, f.formula, "fact", f.span) for f in model.facts if f.formula is not None]
    work = work_of(model, facts)
    goals = tuple(goal for goal in work.goals if only is None or goal.obligation.key in only)
    hidden = dict.fromkeys(hidden_exists(model))
    for cycle in alternation_cycles(replace(work, goals=goals)):
        for position, edge in enumerate(cycle):
            where = "" if edge.span is None else f" ({edge.span})"
            yield f"  {'-' if position == 0 else ' '} {edge}{where}"
            for words in [one for one in hidden if one[0] == edge.cause]:
                del hidden[words]
                yield f"      {words[1]}"


def assumptions(model: Model) -> list[doc.Assumption]:
    """Return what the spec assumes of its environment."""
    return _assumptions(model, model.assumed)


def _assumptions(model: Model, spans: Iterable[Span]) -> list[doc.Assumption]:
    return [_assumption(one) for one in written(model, spans)]


def _assumption(one: Assumed) -> doc.Assumption:
    return doc.Assumption(one.text, range_of(one.span), one.meaning)


def _restricted_roles(assumed: Iterable[Assumed]) -> dict[str, list[int]]:
    lines: dict[str, list[int]] = {}
    for one in assumed:
        for role in one.counts:
            lines.setdefault(role, []).append(one.span.line)
    return lines


def _declarations(model: Model) -> Iterator[doc.Declaration]:
    mentioned = {claim.name: symbols_of(claim.formula) for claim in model.properties}
    declared: list[tuple[str, Span | None, set[Symbol]]] = []
    for role in (*model.roles, model.ghosts):
        owner = "" if role.sort is None else f"{role.name}."
        for variable in role.variables:
            declared.append((owner + variable.name, variable.span, {*symbols_in(variable.stored)}))
    for layout in (*model.messages, *model.requests, *model.outputs):
        declared.append((layout.name, layout.span, {one.symbol for one in layout.histories}))
    for name, span, symbols in declared:
        if span is not None:
            claims = [claim for claim, used in mentioned.items() if not symbols.isdisjoint(used)]
            yield doc.Declaration(name, range_of(span), claims)


def _graph(report: Report) -> list[doc.Node]:
    nodes = proof_graph(report)
    return [_node(report, node, nodes) for node in nodes.values()]


def _node(report: Report, node: Node, nodes: Mapping[str, Node]) -> doc.Node:
    return doc.Node(
        node.name,
        node.kind,
        node.inferred,
        node.status,
        node.text,
        [name for name in node.needs if name in nodes],
        [None if (a := one.obligation.action) is None else a.name for one in node.open],
        None if node.span is None else node.span.line,
        node.name in report.inferred.derived,
    )


@optional("the description of the failed proof", None)
def _failure(report: Report, path: str) -> doc.Failure | None:
    if (failure := failure_of(report, path)) is None:
        return None
    chosen, shown, search = None, None, failure.search
    if (result := failure.obligation) is not None:
        chosen = _obligation(failure.model, result, title(failure.model, result.obligation.action))
        if isinstance(result.verdict, Refuted):
            shown = _relevant(failure.model, result, failure.nodes[chosen.name].text)
    return doc.Failure(
        name=None if chosen is None else chosen.name,
        action=None if chosen is None else chosen.action,
        relevant=shown,
        inference=report.inferred.reason or None,
        searched=None if search is None else search.bound,
        checked=_searched(failure.model, search),
        not_violated=list(failure.searched),
        advice=failure.advice,
        command=failure.command,
        obligation=chosen,
        additions=[doc.Lemma(*one) for one in report.inferred.facts or report.inferred.nearly],
        exhausted=report.inferred.exhausted,
        lemmas=[
            doc.Lemma(node.name, node.text, is_bookkeeping(report.model, node.text))
            for node in failure.lemmas
        ],
        stalled=report.inferred.stalled,
        cut_short=report.inferred.cut_short,
        other_steps=[_failing_step(failure, other) for other in failure.others],
        undecided=[*undecided(report.model, failure.nodes)],
        provisional=failure.provisional,
    )


def _failing_step(failure: Failure, result: ObligationResult) -> doc.FailingStep:
    model = failure.model_of(result)
    node = failure.nodes[result.obligation.name]
    return doc.FailingStep(
        _node(failure.report, node, failure.nodes),
        _obligation(model, result, title(model, result.obligation.action)),
        _relevant(model, result, node.text),
    )


@optional("the description of the failed proof", None)
def provisional_step(model: Model, result: ObligationResult) -> doc.ProvisionalStep:
    """Return a counterexample to induction of a claim that has a place in the spec."""
    name = result.obligation.name
    claim = next(one for one in (*model.properties, *assertions_of(model)) if one.name == name)
    assert claim.span is not None
    is_outline = any(outline.span == claim.span for outline in model.outlines)
    derived = is_outline and outline_of(name) is None
    goal = _obligation(model, result, title(model, result.obligation.action))
    node = doc.Node(
        name=name,
        kind=claim.kind,
        inferred=derived,
        status="open",
        text=claim_text({}, name, claim.span),
        needs=[],
        open=[goal.action],
        line=claim.span.line,
        derived=derived,
    )
    return doc.ProvisionalStep(node, goal, _relevant(model, result, node.text))


def _relevant(model: Model, result: ObligationResult, text: str) -> doc.Relevant:
    assert isinstance(result.verdict, Refuted)
    found = relevant(model, result.obligation, result.verdict.counterexample, text)
    return convert(found, doc.Relevant, from_attributes=True)


def _searched(model: Model, search: object) -> doc.Searched | None:
    if not isinstance(search, NotReached):
        return None
    return doc.Searched([], [], common.deep(model, search.deep))


def _explored(instances: Iterable[Explored]) -> list[doc.Explored]:
    return [doc.Explored(one.sizes, one.states, list(one.lacks), one.decides) for one in instances]


def _skipped(instances: Iterable[Skipped]) -> list[doc.Skipped]:
    return [doc.Skipped(one.sizes, one.states, one.reason) for one in instances]


def _fact(model: Model, result: FactResult) -> doc.Fact:
    label, quorum = result.name, None  # a quorum may have the name of a declared fact
    if result.kind != "fact":
        quorum = next((q for q in model.quorums if q.sort.name == result.name), None)
        what = "the set of all nodes" if not quorum or quorum.met is None else "a large enough set"
        label += f": {what} is a quorum" if result.kind == "available" else f": {MONOTONE}"
    about = result.kind, result.name, label, place(result.span)
    match result.verdict:
        case FactProved():
            return doc.Fact(*about, "proved")
        case FactRefuted(quantities=quantities, regions=regions, explanation=explanation):
            return doc.Fact(
                *about,
                "refuted",
                dict(quantities),
                [{"in": list(sets), "nodes": n} for sets, n in regions.items()],
                explanation,
                None if quorum is None else show_condition(quorum.threshold),
            )
        case Unknown(reason=reason):
            return doc.Fact(*about, "unknown", reason=reason, cause=cause_of(result.verdict))


def _property(model: Model, result: PropertyResult) -> doc.Property:
    found, used = result.execution, _assumptions(model, result.rests_on)
    return doc.Property(
        kind=result.property.kind,
        name=result.property.name,
        status="vacuous" if result.is_vacuous else result.status,
        place=place(result.property.span),
        depends_on=list(result.depends_on),
        depends_on_assumptions=used,
        fails=result.fails,
        lemmas=result.found,
        execution=execution(model, found),
        excluded_by=excluded_by(model, found),
        others=_alternatives(model, result),
        searched=None if found is None else found.bound,
        checked=_searched(model, found),
        notes=_needs(model, found),
        witness=_witness(model, found),
        warnings=[f"its premise about {subject} never holds" for subject in result.unmet],
        cause="not_checked" if result.cause is Cause.NOT_CHECKED else None,
    )


@optional("the advice on calls", list[str]())
def _needs(model: Model, found: object) -> list[str]:
    return list(needed(model, found)) if isinstance(found, Reachable) and model.calls else []


@optional(_SHOWING, list[doc.Alternative]())
def _alternatives(model: Model, result: PropertyResult) -> list[doc.Alternative]:
    first = result.execution
    return [_alternative(model, first, o) for o in result.others if isinstance(first, Reachable)]


def _alternative(model: Model, first: Reachable, other: Reachable) -> doc.Alternative:
    names = {action.name: title(model, action) or action.name for action in model.actions}
    without = ", ".join(names[name] for name in sorted(kind(first) - kind(other)))
    instead = ", ".join(names[name] for name in sorted(kind(other) - kind(first)))
    difference = f"without {without}" + (f", but with {instead}" if instead else "")
    return doc.Alternative(
        **structs.asdict(_execution(model, other)),
        difference=difference if without else f"with {instead} as well",
        excluded_by=excluded_by(model, other),
    )


def _linearizable(model: Model, path: str, result: LinearizabilityResult) -> doc.Linearizability:
    claim, verdict, marks = result.claim, result.verdict, result.marks
    checked = _checked(model, path, claim, result)
    used = _assumptions(model, () if marks is None else marks.rests_on)
    remarks = [*map(seen, checked.instances)] + [
        f"searched in part ({plural(i.states, 'state')}): {i.sizes}" if i.states else skipped(i)
        for i in checked.skipped
    ]
    if checked.deep is not None:
        remarks.append(f"no counterexample in a deep search: {deep_text(checked.deep)}")
    if (
        isinstance(verdict, Possible)
        and (long := common.deep(model, verdict.histories)) is not None
    ):
        remarks.append(f"no counterexample in long random histories: {deep_text(long)}")
    if result.status in ("holds", "unknown") and marks is not None:
        why = "their obligation is not proved"
        if result.misplaced is not None:
            why = "a mark is misplaced or missing"
        remarks.append(f"model checked, because the linearization points do not prove it: {why}")
    if result.misplaced and (request := abandoned_update(model, claim, result.misplaced.trace)):
        remarks += (
            f"in that execution a node abandons a {request}, by accepting its next request first",
            f"no mark can cover that {request} from then on, even if it still takes effect",
            "for a proof, refuse further requests until it is answered, also after a crash",
        )
    return doc.Linearizability(
        **structs.asdict(checked),
        object=claim.object,
        by=claim.by,
        method="linearization points" if verdict is None else "model checking",
        depends_on_assumptions=used,
        marks=None if marks is None else _property(model, marks),
        history=_history(model, claim, verdict) if isinstance(verdict, Reachable) else None,
        remarks=remarks,
    )


@optional(_SHOWING, None)
def _history(model: Model, claim: Linearizability, found: Reachable) -> list[doc.Operation]:
    return history(model, claim, found.trace, step_numbers(model, found))


def _checked(
    model: Model,
    path: str,
    claim: Possibility | Eventuality | Linearizability,
    result: PossibilityResult | EventualityResult | LinearizabilityResult,
) -> doc.ModelChecked:
    verdict, lasso, warning = result.verdict, None, None
    shown, command = execution(model, verdict), None
    if shown is not None and isinstance(verdict, Reachable) and verdict.endless is not None:
        with heuristic(_SHOWING):
            lasso = lasso_of(model, verdict, verdict.endless)
            shown = structs.replace(shown, text=f"{shown.text}\n\n{lasso.text}")
    caveat = None
    if isinstance(verdict, Unknown) and verdict.options:
        options = verdict.options
        # No instance makes up for a written proof that does not count.
        needs_proof = isinstance(result, EventualityResult) and result.proof is not None
        if verdict.smaller and (not needs_proof or result.status == "proved"):
            options = verdict.smaller
            caveat = _SETTLES
        elif options == LONG_LOOK:
            caveat = _ONLY_REFUTES
        only = () if "--only" in options else ("--only", claim.name)
        command = common.command("verify", path, *only, *options)
        if verdict.smaller and caveat is None:
            command = None
    if isinstance(result, PossibilityResult) and isinstance(stuck := result.with_loss, Reachable):
        text = f"{claim.name} can become unreachable if messages are lost"
        warning = doc.LossWarning(text, _execution(model, stuck), stuck.bound)
    passed = verdict if isinstance(verdict, Possible) else None
    reason = verdict.reason if isinstance(verdict, Unknown) else None
    if isinstance(verdict, Unknown) and (passed := verdict.held) is not None:
        bounds = f" with {passed.budget}" if passed.budget else ""
        has_ended = passed.cautions or verdict.cause is Cause.MAY_RAISE
        held = "it holds" if has_ended else "until then it held"
        reason = f"{reason}; {held} in these instances{bounds}"
    proof = None
    if isinstance(result, EventualityResult) and result.proof is not None:
        proof = liveness_proof(model, result.eventuality, result.proof)
    elif isinstance(claim, Eventuality) and claim.proof and has_cause(verdict, Cause.TIME):
        proof = doc.LivenessProof(0, "the time limit was reached", None, None, is_late=True)
    outline = unshown = None
    if isinstance(result, EventualityResult) and result.status == "unknown" and result.outline:
        with heuristic("the advice"):
            outline = proof_text(model, result.outline)
            unshown = unshown_progress(model, path, result)
    return doc.ModelChecked(
        proof=proof,
        outline=outline,
        unshown=unshown,
        name=claim.name,
        without=[] if isinstance(claim, Linearizability) else list(claim.without),
        status=result.status,
        place=place(claim.span),
        instances=[] if passed is None else _explored(passed.instances),
        skipped=_skipped(verdict.skipped) if isinstance(verdict, Possible) else [],
        execution=shown,
        excluded_by=excluded_by(model, verdict),
        lasso=lasso,
        searched=verdict.bound if isinstance(verdict, Reachable) else None,
        reason=reason,
        cause=cause_of(verdict),
        next=command,
        next_caveat=caveat,
        assumes=list(_assumes(model, result)),
        warning=warning,
        provisos=claim.provisos if isinstance(claim, Eventuality) else "",
        witness=_witness(model, verdict),
        budget=verdict.budget or None if isinstance(verdict, Possible) else None,
        deep=None if passed is None else common.deep(model, passed.probed),
        cautions=[*verdict.cautions] if isinstance(verdict, Possible) else [],
        sized=isinstance(verdict, Possible) and verdict.is_sized,
    )


def _assumes(model: Model, result: Result) -> Iterator[str]:
    """Yield what a `possible` or an `eventually` that holds takes for granted."""
    if isinstance(result, EventualityResult) and result.status in ("holds", "proved"):
        yield from of_claim(model, result.eventuality, proved=result.status == "proved")
    if isinstance(result, EventualityResult) and result.status == "holds":
        yield from bounds(model, result.eventuality)
    if not isinstance(result, PossibilityResult) or result.status != "holds":
        return
    yield from of_claim(model, result.possibility, proved=False)
    match result.with_loss:
        case Possible(instances=instances):
            decided = plural(sum(not one.lacks for one in instances), "instance")
            yield f"with lost messages no stuck state was found; {decided} fully checked"
        case Unknown(reason=reason):
            yield f"not checked with lost messages: {reason}"


def lasso_of(model: Model, found: Reachable, endless: Endless) -> doc.Lasso:
    """Return how an execution continues forever."""
    stuck = stuck_rows(model, found, endless)
    numbers = step_numbers(model, found)
    cuts = endless.since, endless.again, len(found.trace.steps)
    since, start, steps = (shown_before(numbers, cut) for cut in cuts)
    endless = structs.replace(endless, since=since, again=start)
    due = f"after step {endless.since}" if endless.since else "from the initial state"
    values: dict[str, Any] = dict(endless.values)
    what, first = "the premise holds", endless.again + 1
    span = next((one.span for one in model.eventualities if one.name == found.name), None)
    given = ((name, str(value)) for name, value in endless.values)
    if written := written_instance(given, claim_text({}, found.name, span), span):
        what += f" for {', '.join(f'{name} = {value}' for name, value in written.items())}"
    again = f"step {first} repeats" if first == steps else f"steps {first} to {steps} repeat"
    greater = [name for name in endless.raised if model.sort(name).sort in model.orders]
    kinds = (
        ("greater", greater),
        ("new", [name for name in endless.raised if name not in greater]),
    )
    raised = " and ".join(f"a {word} {' and '.join(names)}" for word, names in kinds if names)
    raised = raised and f", each time with {raised}"
    ending = f"{again} forever{raised}"
    if endless.is_excerpt:
        ending = (
            f"rounds like steps {first} to {steps} repeat forever, whenever their timers are due"
        )
    if first > steps:
        ending = "the execution can stop here without violating fairness"
    text = f"{what} {due}, and {ending}"
    reason = why_stalled(model, found) if endless.stable else None
    if reason is not None:
        stable = f"after step {endless.again}" if endless.again else "from the start"
        text = f"{what} {due}, the network is stable {stable}, and {ending}; {reason}"
    if changing := _changing_setting(model, found.trace.steps[cuts[1] :]):
        text += (
            f". The setting `{changing}` keeps changing on one node, as the model allows; "
            "if the code needs one value, keep it in a variable"
        )
    for name, row in stuck.items():
        text += f". {name} is stuck with {', '.join(f'{k} = {v}' for k, v in row.items())}"
    rows = {place: value for row in stuck.values() for place, value in row.items()}
    marks = endless.since, endless.again
    losses = [doc.Loss(numbers[step], name, to) for step, name, to in lost(model, found)]
    raised_types = list(endless.raised)
    return doc.Lasso(
        *marks, values, raised_types, text, endless.stable, reason, losses, rows, endless.is_excerpt
    )


def _changing_setting(model: Model, cycle: Iterable[Step]) -> str | None:
    """Return a setting that has two values on one node in some steps."""
    ranges = dict(model.settings)
    seen: dict[tuple[str, object, object], int] = {}
    for step in cycle:
        for choice in step.action.choices:
            if choice.kind == "ask" and choice.name in ranges:
                low, high = ranges[choice.name]
                value = max(low, min(cast("int", step.arguments[choice.variables[0]]), high))
                where = choice.name, step.action.role, step.arguments[step.action.node]
                if seen.setdefault(where, value) != value:
                    return choice.name
    return None


def _scenario(model: Model, result: ScenarioResult) -> doc.Scenario:
    scenario, verdict = result.scenario, result.verdict
    impossible = verdict.span if isinstance(verdict, Impossible) else None
    shown = execution(model, verdict) if result.is_shown else None
    steps = len(shown.steps) if shown else None
    if isinstance(verdict, Reachable) and shown is None:
        steps = _length(model, verdict)
    return doc.Scenario(
        name=scenario.name,
        status=result.status,
        place=place(scenario.span),
        violates=scenario.expectation if isinstance(scenario.expectation, str) else None,
        execution=shown,
        searched=None if isinstance(verdict, Unknown) else verdict.bound,
        impossible=place(impossible),
        impossible_text=None if impossible is None else impossible.text,
        reason=None if isinstance(verdict, Reachable) else verdict.reason,
        cause=cause_of(verdict),
        steps=steps,
    )


@optional(_SHOWING, None)
def _length(model: Model, found: Reachable) -> int | None:
    return max(step_numbers(model, found).values(), default=0)


def _obligations(model: Model, results: Sequence[ObligationResult]) -> list[doc.Obligation]:
    titles: dict[str | None, str | None] = {}  # by action: each has one obligation for every claim
    found = []
    for result in results:
        action = result.obligation.action
        name = None if action is None else action.name
        if name not in titles:
            titles[name] = title(model, action)
        found.append(_obligation(model, result, titles[name]))
    return found


def _obligation(model: Model, result: ObligationResult, named: str | None) -> doc.Obligation:
    one, seconds = result.obligation, round(result.seconds, 3)
    goal = one.kind, one.name, None if one.action is None else one.action.name, seconds
    match result.verdict:
        case Proved(by=by):
            return doc.Obligation(*goal, "proved", by, title=named)
        case Refuted(counterexample=found):
            shown = None
            with heuristic(_SHOWING):
                shown = convert(counterexample_data(model, found), doc.Counterexample)
            return doc.Obligation(*goal, "refuted", counterexample=shown, title=named)
        case Unknown(reason=reason):
            return doc.Obligation(
                *goal, "unknown", reason=reason, title=named, cause=cause_of(result.verdict)
            )
