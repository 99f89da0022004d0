"""The documents of `verify` and `infer` as outcomes.

An outcome fails exactly where the command's exit code is not 0.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from typing import Final

from msgspec import structs

from accordant.document.common import Action, Call, Diagnostic, Execution, Finding, Located
from accordant.document.proofs import (
    Fact,
    Inference,
    Linearizability,
    ModelChecked,
    Obligation,
    Property,
    Scenario,
    Verification,
)
from accordant.report.ci.assumptions import of_assumptions
from accordant.report.ci.independent_checks import of_check
from accordant.report.ci.outcome import Outcome, Result
from accordant.report.ci.upgrade import of_upgrade
from accordant.report.text.assumptions import covered_sizes
from accordant.report.text.failure import CUT_SHORT, name_for_users
from accordant.report.text.infer import notes
from accordant.report.text.instances import (
    event_text,
    execution_lines,
    gaps,
    linearizability_text,
    listed,
    seen,
    skipped,
)
from accordant.report.text.obligations import violation
from accordant.report.text.outlines import outline_of
from accordant.report.text.plurals import plural
from accordant.report.text.verify import TAUTOLOGY, assumption_lines

_RESULTS: Final[Mapping[str, Result]] = {
    "proved": "passed",
    "holds": "passed",
    "happens": "passed",
    "refuted": "failed",
    "does not happen": "failed",
    "unknown": "unknown",
}


def of_diagnostics(diagnostics: Iterable[Diagnostic]) -> Iterator[Outcome]:
    """Yield an outcome for each error in a spec, and each warning."""
    for one in diagnostics:
        yield Outcome(
            suite=one.place.file,
            rule=one.code,
            name=f"{one.code} at line {one.place.line}",
            result="input error" if one.severity == "error" else "warning",
            message=one.message,
            place=one.place,
            details="" if one.help is None else f"help: {one.help}",
            related=tuple(one.labels),
        )


def of_findings(path: str, findings: Iterable[Finding]) -> Iterator[Outcome]:
    """Yield an outcome for each finding."""
    for one in findings:
        result: Result = "unchecked" if one.kind == "on_demand" else "note"
        result = "failed" if one.severity == "error" else "unknown" if one.undecided else result
        yield Outcome(path, one.kind, one.name, result, one.message, one.place)


def steps_of(actions: list[Action], execution: Execution) -> tuple[Located, ...]:
    """Return the steps of an execution, each with the place of its handler."""
    places = {action.name: action.place for action in actions}
    return tuple(
        Located(
            event_text(step),
            step.call.place if isinstance(step.call, Call) else places.get(step.action),
        )
        for step in execution.steps
    )


def violated(name: str, execution: Execution) -> str:
    """Return the message on a counterexample."""
    return f"{name} is violated by an execution of {plural(len(execution.steps), 'step')}"


def of_verification(document: Verification) -> Iterator[Outcome]:
    """Yield an outcome for each verdict and each finding."""
    path, name = document.file, document.protocol
    yield from of_diagnostics(document.diagnostics)
    yield from (_fact(path, one) for one in document.facts)
    own = (one for one in document.properties if one.name not in document.inferred)
    for claim in own:
        yield _property(document, claim)
        for warning in claim.warnings:
            message = f"{claim.name} is proved, but {warning}"
            yield Outcome(path, "unmet_premise", claim.name, "warning", message, claim.place)
    yield from (_linearizable(document, one) for one in document.linearizabilities)
    yield from _actions(document)
    for one in document.possibilities:
        outcome = _liveness(document, "possible", one)
        yield replace(outcome, details="\n".join((outcome.details, *one.assumes)))
        if one.warning is not None:
            yield replace(
                outcome,
                name=f"{one.name} with lost messages",
                result="warning",
                message=one.warning.text,
                details=one.warning.execution.text,
                steps=steps_of(document.actions, one.warning.execution),
            )
    yield from (_liveness(document, "eventually", one) for one in document.eventualities)
    yield from (_scenario(document, one) for one in document.scenarios)
    yield from of_findings(path, document.findings)
    yield from of_assumptions(path, _assumed(document))
    if document.status == "nothing claimed":
        yield Outcome(path, "claims", name, "unknown", f"{name} has no claims to check")
    if document.upgrade is not None:
        yield from of_upgrade(path, document.upgrade)
    if document.check is not None:
        yield from of_check(document.check, path)


def _assumed(document: Verification) -> Iterator[str]:
    yield from (one.text for one in document.environment)
    yield from assumption_lines(document.assumptions)
    yield from (f"`{one.name}` {text}" for one in document.liveness for text in one.assumes)
    yield from () if document.upgrade is None else document.upgrade.assumptions


def of_inference(document: Inference) -> Iterator[Outcome]:
    """Yield the outcome of `infer`, and one for each liveness claim that it skips."""
    about = document.file, "invariants", document.protocol
    if document.complete:
        count = plural(len(document.invariants), "inferred invariant")
        yield Outcome(*about, "passed", f"proved with {count}")
    else:
        message = f"{document.protocol} is not proved: {document.reason or 'the prover gave up'}"
        details = "\n".join(notes(document.reason, document.text, document.state))
        yield Outcome(*about, "unknown", message, details=details)
    for one in (one for one in document.proofs if one.status == "skipped"):
        message = f"{one.name} was not checked: {one.reason}"
        yield Outcome(document.file, "eventually", one.name, "unchecked", message)


def _result(one: ModelChecked | Scenario) -> Result:
    return "unchecked" if one.cause == "not_checked" else _RESULTS[one.status]


def _fact(path: str, one: Fact) -> Outcome:
    message = {
        "proved": "proved",
        "refuted": f"{one.name} is refuted: {one.explanation}",
        "unknown": f"{one.name} is not proved: {one.reason}",
    }[one.status]
    name = one.name if one.kind == "fact" else f"{one.name} is {one.kind}"
    return Outcome(path, "fact", name, _RESULTS[one.status], message, one.place)


def _refuted(
    document: Verification, outcome: Outcome, one: Property | Linearizability, found: Execution
) -> Outcome:
    return replace(
        outcome,
        result="failed",
        message=violated(one.name, found),
        details="\n".join(execution_lines(found, one.excluded_by)),
        steps=steps_of(document.actions, found),
    )


def _property(document: Verification, one: Property) -> Outcome:
    own = [obligation for obligation in document.obligations if obligation.name == one.name]
    seconds = sum(obligation.seconds for obligation in own)
    outcome = Outcome(document.file, one.kind, one.name, "passed", "proved", one.place)
    outcome = replace(outcome, seconds=seconds)
    if one.status == "refuted" and one.execution is not None:
        outcome = _refuted(document, outcome, one, one.execution)
        others = "".join(f"\n\nAnother counterexample:\n\n{other.text}" for other in one.others)
        return replace(outcome, details=outcome.details + others)
    if one.cause == "not_checked":
        message = (
            f"{one.name} was not checked, since the failure of another claim has ended the run"
        )
        return replace(outcome, result="unchecked", message=message)
    if one.status not in ("proved", "vacuous"):
        return _open_property(document, one, outcome)
    for finding in document.findings:
        if finding.severity == "error" and finding.kind in ("inconsistent", "no_initial_state"):
            message = f"{one.name} holds only vacuously: {finding.message}"
            return replace(outcome, result="failed", message=message)
    if one.status == "vacuous":
        return replace(outcome, result="failed", message=f"{one.name} is {TAUTOLOGY}")
    if lines := ", ".join(map(str, sorted({a.place.line for a in one.depends_on_assumptions}))):
        return replace(outcome, message=f"proved, under the spec's assumptions (line {lines})")
    return outcome


def _open_property(document: Verification, one: Property, outcome: Outcome) -> Outcome:
    """Return the outcome of a claim that is neither proved nor refuted.

    A lemma that is derived from an outline has no outcome, so its failing step counts as that of
    the outline.
    """
    nodes = {node.name: node for node in document.graph}
    names = {one.name: one.name}
    if outline_of(one.name) and one.place is not None:
        derived = (node for node in nodes.values() if node.derived and node.line == one.place.line)
        names |= {node.name: name_for_users(node) for node in derived}
    open_ = [o for o in document.obligations if o.name in names and o.status != "proved"]
    result, details = _unproved(open_, one.searched if one.checked else None)
    outcome = replace(outcome, result=result, details=details)
    if not open_:
        needed = (nodes[name] for name in one.depends_on if name in nodes)
        unproved = (node for node in needed if node.status != "proved")
        causes = [name_for_users(node) for node in unproved if node.line is not None]
        cause = listed([*dict.fromkeys(causes)]) if causes else "an unproved claim"
        return replace(outcome, message=f"{one.name} is not proved: its proof depends on {cause}")
    broken = [o for o in open_ if o.status == "refuted"]
    if not broken:
        return replace(outcome, message=f"{one.name} is not proved: undecided, not known to fail")
    places = {action.name: action.place for action in document.actions}
    steps = tuple(
        Located(violation(structs.replace(o, name=names[o.name])), places.get(o.action or ""))
        for o in broken
    )
    message = f"{one.name} is not proved: not inductive; {steps[0].text}"
    if document.failure is not None and document.failure.provisional:
        message = f"{one.name} is not proved: time ran out; provisionally, {steps[0].text}"
        outcome = replace(outcome, result="unknown", details=f"{CUT_SHORT}\n{details}")
    related = tuple(step for step in steps if step.place is not None)
    return replace(outcome, message=message, related=related)


def _linearizable(document: Verification, one: Linearizability) -> Outcome:
    message, details = linearizability_text(one), "\n".join(one.remarks)
    result = _result(one)
    outcome = Outcome(document.file, "linearizable", one.name, result, message, one.place, details)
    if one.execution is not None:
        return _refuted(document, outcome, one, one.execution)
    marks = None if one.marks is None or one.misplaced else _property(document, one.marks)
    if marks is None or marks.result == "passed":
        return outcome
    message, details = (
        f"{marks.message}; model checking: {message}",
        f"{marks.details}\n\n{details}",
    )
    return replace(outcome, result=marks.result, message=message, details=details)


def _unproved(obligations: list[Obligation], searched: str | None = None) -> tuple[Result, str]:
    """Return the result and the details of some obligations that are not proved."""
    parts = []
    for one in obligations:
        where = one.title or one.action or "the initial state"
        if one.counterexample is not None:
            parts += [f"{where} violates it:", one.counterexample.text, ""]
        else:
            parts.append(f"{where}: unknown: {one.reason}")
    if searched is not None:
        parts.append(f"No violating execution was found: {searched}.")
    refuted = any(one.status == "refuted" for one in obligations)
    return "failed" if refuted else "unknown", "\n".join(parts).rstrip()


def _actions(document: Verification) -> Iterator[Outcome]:
    """Yield outcomes for the obligations that no verdict on a claim covers.

    They are those of selected actions, and those that the encoding adds and that are not proved.
    """
    known = {one.name for one in document.properties} | {c.name for c in document.linearizabilities}
    groups: dict[str, list[Obligation]] = {}
    for one in (one for one in document.obligations if one.name not in known):
        if one.action is not None and one.action in document.selected:
            groups.setdefault(one.action, []).append(one)
        elif one.status != "proved":
            groups.setdefault(one.name, []).append(one)
    for name, group in groups.items():
        result: Result = "passed"
        message, details = "preserves every property, if all hold before the step", ""
        if open_ := [one for one in group if one.status != "proved"]:
            result, details = _unproved(open_)
            message = f"{name} does not preserve {', '.join(dict.fromkeys(o.name for o in open_))}"
        place = next((a.place for a in document.actions if a.name == group[0].action), None)
        seconds = sum(one.seconds for one in group)
        yield Outcome(
            document.file, "action", name, result, message, place, details, seconds=seconds
        )


def _liveness(document: Verification, rule: str, one: ModelChecked) -> Outcome:
    name, steps = one.name, tuple[Located, ...]()
    if one.execution is not None:
        details, steps = one.execution.text, steps_of(document.actions, one.execution)
        message = f"{name} becomes unreachable after an execution of {plural(len(steps), 'step')}"
        if one.lasso is not None:
            message = f"{name} is violated by a fair execution: {one.lasso.text}"
            details = details.removesuffix(f"\n\n{one.lasso.text}")
    elif one.status == "proved":
        sizes = covered_sizes(document) if document.restricted_roles else "for any number of nodes"
        message = f"proved {sizes}"
        details = "\n".join(one.assumes)
    elif one.status == "holds":
        message = f"holds in these instances{one.within}; not a proof for every number of nodes"
        message += gaps([one])
        message += f"; its proof {one.proof.outcome}: {one.proof.failure}" if one.proof else ""
        details = "\n".join((*map(seen, one.instances), *map(skipped, one.skipped), *one.assumes))
    else:
        message = f"{name} is not decided: {one.reason}"
        advice = filter(None, (one.next and f"next: {one.next}", one.next_caveat))
        details = "\n".join((*map(seen, one.instances), *advice))
    result = "unknown" if one.status == "holds" and one.proof else _result(one)
    return Outcome(document.file, rule, name, result, message, one.place, details, steps)


def _scenario(document: Verification, one: Scenario) -> Outcome:
    about, found = (document.file, "scenario", one.name), one.execution
    if found is not None and one.violates is not None:
        message, steps = (
            f"{one.name} happens, and violates {one.violates}",
            steps_of(document.actions, found),
        )
        return Outcome(*about, "failed", message, one.place, found.text, steps)
    if found is not None:
        message = f"happens ({plural(len(found.steps), 'step')})"
    elif one.status == "unknown":
        message = f"{one.name} is not decided: {one.reason}"
    else:
        message = f"{one.name} does not happen: {one.reason} ({one.searched})"
    return Outcome(*about, _result(one), message, one.impossible or one.place)
