"""The report of `verify`, as text for people."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import assert_never

from accordant.diagnostics import Span
from accordant.model.system import Eventuality, Model, Possibility
from accordant.model.text import show_condition
from accordant.report.text.environment import environment
from accordant.report.text.instances import (
    assumed,
    ending,
    gaps,
    loss_warning,
    next_command,
    seen,
    skipped,
)
from accordant.report.text.plurals import plural
from accordant.report.text.undecided import undecided, violation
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
    Result,
    ScenarioResult,
    Status,
    Unknown,
)

_VERDICTS: Mapping[Status, str] = {
    "proved": "proved",
    "refuted": "refuted",
    "vacuous": "vacuous",
    "unreachable handler": "unreachable handler",
    "not inductive": "not proved (not inductive)",
    "unknown": "unknown",
    "kept": "kept",
    "as expected": "as expected",
    "nothing claimed": "nothing claimed, so nothing is proved",
}

_MONOTONE = "every superset of a quorum is a quorum"

_SHOWN = 3
"""How many failed obligations are told in full; the others are listed."""


def text_report(report: Report, path: str, details: bool = False) -> str:
    """Return the whole report; it ends with one line that says the verdict.

    Without `details`, a failed proof is summarised on one screen.
    """
    verdicts = Verdicts(report.model, path, details)
    return "".join(verdicts.tell(result) for result in report.results) + verdicts.rest(report)


class Verdicts:
    """A report that is told as it comes: verdict by verdict, and then the rest of it.

    A failed proof gets a summary in place of the list of verdicts. So without `details`, the list
    is held back until a claim is refuted or all properties are proved.
    """

    def __init__(self, model: Model, path: str, details: bool = False) -> None:
        self._model, self._path = model, path
        self._first = f"{path}: {model.name}\n"
        self._section = ""
        self._holding, self._held = not details, ""
        self._unproved = {claim.name for claim in model.properties}
        self._unproved |= {claim.name for claim in model.linearizabilities}
        self._unproved |= {one.name for action in model.actions for one in action.assertions}

    def tell(self, result: Result) -> str:
        """Return the lines that can be printed now, with a heading where others begin."""
        section, told = self._told(result)
        lines = [*told, *(f"      {line}" for line in _advice(self._model, self._path, result))]
        if section != self._section:
            self._section = section
            self._held += f"  {section}\n"
        self._held += "".join(f"{line}\n" for line in lines)
        if isinstance(result, PropertyResult) and result.status == "proved":
            self._unproved.discard(result.property.name)
        if isinstance(result, FactResult):
            refuted = isinstance(result.verdict, FactRefuted)
        else:
            refuted = result.status in ("refuted", "does not happen")
        if self._holding and self._unproved and not refuted:
            return self._title()
        return self.release()

    def release(self) -> str:
        """Return the lines that were held back, and hold back no more."""
        text, self._held, self._holding = self._title() + self._held, "", False
        return text

    def _title(self) -> str:
        title, self._first = self._first, ""
        return title

    def _told(self, result: Result) -> tuple[str, Iterator[str]]:
        match result:
            case FactResult():
                return "quorums", _fact(self._model, result)
            case PropertyResult(property=property_):
                return _SECTIONS[property_.kind], _property(result)
            case LinearizabilityResult():
                return "linearizable", _linearizable(result)
            case PossibilityResult(possibility=claim):
                return "possible", _in_instances(claim, result.verdict)
            case EventualityResult(eventuality=claim):
                return "eventually", _in_instances(claim, result.verdict)
            case ScenarioResult():
                return "scenarios", _scenario(result)
            case _:
                assert_never(result)

    def rest(self, report: Report) -> str:
        """Return what comes behind the verdicts; the last line says the one on the whole."""
        if self._holding and report.status in ("not inductive", "unknown"):
            from accordant.report.proof.failure import failure_of
            from accordant.report.text.failure import failure_lines

            if failure := failure_of(report, self._path):
                lines = (*failure_lines(failure, hint=True), "", _conclusion(report))
                return self._title() + "".join(f"{line}\n" for line in lines)
        return self.release() + "\n".join(_rest(report)) + "\n"


def _advice(model: Model, path: str, result: Result) -> Iterator[str]:
    """Yield what a model-checked verdict assumes, and the command that may decide it."""
    yield from assumed(model, result)
    if warning := loss_warning(result):
        yield f"warning: {warning}"
    match result:
        case (
            PossibilityResult(possibility=claim)
            | EventualityResult(eventuality=claim)
            | LinearizabilityResult(claim=claim)
        ):
            if command := next_command(path, claim.name, result.verdict):
                yield f"next: {command}"


_SECTIONS: Mapping[str, str] = {
    "safety": "safety",
    "invariant": "invariants",
    "assertion": "assertions",
}


def _rest(report: Report) -> Iterator[str]:
    model = report.model
    if declared := list(environment(model)):
        yield "  assumed, and provided by the runtime"
        yield from (f"    {one.text}" for one in declared)
    if model.assumed:
        yield "  assumed, not proved"
        yield from (f"    {line}" for line in assumptions(model))
    yield f"  {_counts(report)}"
    if report.profile is not None:
        from accordant.report.text.profile import profile_lines

        yield from profile_lines(report, report.profile)
    for finding in report.findings:
        yield f"  {finding.severity}: {finding.message}"
    yield from _executions(report)
    failed = [result for result in report.obligations if isinstance(result.verdict, Refuted)]
    answered: set[str] = set()
    for result in failed[:_SHOWN]:
        yield ""
        yield from _failed(report, result)
        if result.obligation.name not in answered:
            answered.add(result.obligation.name)
            yield from _reachability(report, result)
    if len(failed) > _SHOWN:
        yield ""
        yield f"  and {plural(len(failed) - _SHOWN, 'more failed obligation')}:"
        yield from (f"    {violation(result.obligation)}" for result in failed[_SHOWN:])
    yield from undecided(model, report.obligations)
    if report.inferred.notes:
        yield ""
        yield from (f"  {line}".rstrip() for line in report.inferred.notes)
    yield ""
    yield _conclusion(report)


def assumptions(model: Model, lines: Sequence[int] | None = None) -> Iterator[str]:
    """Yield what the spec assumes of its environment, all of it or what these lines say."""
    for span in dict.fromkeys(model.assumed):
        if lines is None or span.line in lines:
            claim = next((c for c in model.linearizabilities if c.span == span), None)
            yield f"line {span.line}: {span.text if claim is None else claim.assumption}"


def _fact(model: Model, result: FactResult) -> Iterator[str]:
    quorum = next((q for q in model.quorums if q.sort.name == result.name), None)
    match result.kind:
        case "fact":
            name, quorum = result.name, None  # a quorum may have the same name
        case "available":
            of_nodes = quorum is None or quorum.met is None
            name = (
                f"{result.name}: {'the set of all nodes' if of_nodes else 'a large enough set'} "
                "is a quorum"
            )
        case "monotone":
            name = f"{result.name}: {_MONOTONE}"
    longest = (f"{q.sort.name}: {_MONOTONE}" for q in model.quorums)
    width = max(42, *(len(label) + 1 for label in (name, *longest)))
    match result.verdict:
        case FactProved():
            yield f"    {name:<{width}} proved"
        case FactRefuted(explanation=explanation):
            yield f"    {name:<{width}} refuted"
            yield f"      {explanation}"
            if quorum is not None:
                yield f"      the threshold is {show_condition(quorum.threshold)}"
        case Unknown(reason=reason):
            yield f"    {name:<{width}} unknown: {reason}"


def _property(result: PropertyResult) -> Iterator[str]:
    words: str = result.status
    if result.rests_on:
        words += f", under {_assumed(result.rests_on)}"
    if result.found:
        words += f", with {plural(result.found, 'inferred invariant')}"
    if result.status == "unknown":
        words = "not proved"
        if not result.fails:
            words += ": depends on an unproved claim"
        if isinstance(result.execution, NotReached):
            words += "; no violating execution was found"
    yield f"    {result.property.name:<42} {words}"


def _linearizable(result: LinearizabilityResult) -> Iterator[str]:
    from accordant.report.text.linearizability import remarks, verdict_text

    words = verdict_text(result)
    if result.marks is not None and result.marks.rests_on:
        words += f", under {_assumed(result.marks.rests_on)}"
    yield f"    {f'{result.claim.name}: {result.claim.object}':<42} {words}"
    yield from (f"      {line}" for line in remarks(result))


def _assumed(places: Sequence[Span]) -> str:
    """Return `the assumption in line 35`."""
    lines = sorted({span.line for span in places})
    if len(lines) == 1:
        return f"the assumption in line {lines[0]}"
    named = f"{', '.join(map(str, lines[:-1]))} and {lines[-1]}"
    return f"the assumptions in lines {named}"


def _in_instances(
    claim: Possibility | Eventuality, verdict: Possible | Reachable | Unknown
) -> Iterator[str]:
    name = claim.name
    if claim.without:
        name += f" without {', '.join(claim.without)}"
    match verdict:
        case Possible(instances=instances):
            yield f"    {name:<42} holds in these instances; not a proof for every number of nodes"
            for instance in instances:
                yield f"      {seen(instance)}"
            yield from (f"      {skipped(instance)}" for instance in verdict.skipped)
        case Reachable():
            yield f"    {name:<42} refuted"
        case Unknown(reason=reason):
            yield f"    {name:<42} unknown: {reason}"


def _scenario(result: ScenarioResult) -> Iterator[str]:
    name = result.scenario.name
    match result.verdict:
        case Reachable(trace=trace):
            yield f"    {name:<42} happens ({plural(len(trace.steps), 'step')})"
        case Impossible(span=span, reason=reason, bound=bound):
            yield f"    {name:<42} does not happen"
            if span is not None:
                yield f"      {span}: {span.text}"
            yield f"      {reason} ({bound})"
        case Unknown(reason=reason):
            yield f"    {name:<42} unknown: {reason}"


def _counts(report: Report) -> str:
    by: Counter[str] = Counter()
    for result in report.obligations:
        match result.verdict:
            case Proved(by=how):
                by[how] += 1
            case Refuted():
                by["refuted"] += 1
            case Unknown():
                by["unknown"] += 1
    words = {
        "solver": "proved by the solver",
        "cache": "proved earlier (cached)",
        "untouched": "unaffected by the action",
        "refuted": "refuted",
        "unknown": "unknown",
    }
    parts = [f"{by[how]} {text}" for how, text in words.items() if by[how]]
    total = plural(len(report.obligations), "obligation")
    return f"{total}: {', '.join(parts)}" if parts else total


def _executions(report: Report) -> Iterator[str]:
    """Tell each execution that refutes something once, and that of a scenario that was asked for.

    The reader's questions come first: an invariant's execution is told if it was asked for, or if
    there is no other.
    """
    quiet = {p.name for p in report.model.properties if p.kind == "invariant"}
    quiet -= set(report.selected)
    possible = {p.name for p in report.model.possibilities}
    groups: list[list[Reachable]] = []
    for execution in report.executions:
        same = next((g for g in groups if _same(g[0], execution)), None)
        if same is None:
            groups.append([execution])
        else:
            same.append(execution)
    loud = [g for g in groups if any(e.name not in quiet for e in g)] or groups[:1]
    for group in loud:
        execution, names = group[0], " and ".join(e.name for e in group)
        yield ""
        if execution.endless is not None:
            yield f"{names} is violated by this fair execution ({execution.bound}):"
        elif execution.name in possible:
            yield f"after this execution {names} is unreachable ({execution.bound}):"
        else:
            is_ = "is" if len(group) == 1 else "are"
            yield f"{names} {is_} violated by this execution ({execution.bound}):"
        yield from _counterexample(report, execution)
        yield from _other_ways(report, group)
    for result in report.possibilities:
        if isinstance(stuck := result.with_loss, Reachable):
            yield ""
            yield (
                f"warning: if the messages in flight are lost after this execution, {stuck.name} "
                f"is unreachable ({stuck.bound}):"
            )
            yield from _told(report, stuck)
            yield ""
            yield "  Resend them from a timer, or declare them `reliable`."
    for checked in report.linearizabilities:
        if checked.misplaced is not None:
            yield ""
            name = checked.claim.name
            yield f"the marks of {name} do not explain the last output of this execution:"
            yield from _told(report, checked.misplaced)
    hidden = [e for g in groups if g not in loud for e in g]
    if hidden:
        yield ""
        yield "also violated (`--only NAME` shows the counterexample):"
        for execution in hidden:
            yield f"  {execution.name} ({plural(len(execution.trace.steps), 'step')})"
    for told in report.scenarios:
        if told.scenario.name in report.selected and isinstance(told.verdict, Reachable):
            yield ""
            if any(_same(group[0], told.verdict) for group in loud):
                yield f"{told.scenario.name} is matched by the same execution"
            else:
                yield f"{told.scenario.name} is matched by this execution ({told.verdict.bound}):"
                yield from _told(report, told.verdict)


def _other_ways(report: Report, group: Sequence[Reachable]) -> Iterator[str]:
    """Tell the further executions that break what these do."""
    names = {execution.name for execution in group}
    for result in report.properties:
        if result.property.name in names and isinstance(result.execution, Reachable):
            for other in result.others:
                yield ""
                how = _difference(result.execution, other)
                yield f"another counterexample to {other.name}, {how}:"
                yield from _counterexample(report, other)


def _difference(first: Reachable, other: Reachable) -> str:
    """Return what another execution does without, and what it does instead."""
    from accordant.modelcheck.alternatives import kind

    without = ", ".join(sorted(kind(first) - kind(other)))
    instead = ", ".join(sorted(kind(other) - kind(first)))
    if not without:
        return f"with {instead} as well"
    return f"without {without}" + (f", but with {instead}" if instead else "")


def _same(one: Reachable, other: Reachable) -> bool:
    """Whether two executions are one: the same steps from the same state."""
    return one.trace is other.trace or (
        one.trace.steps == other.trace.steps
        and one.trace.states[0].fingerprint() == other.trace.states[0].fingerprint()
    )


def _counterexample(report: Report, execution: Reachable) -> Iterator[str]:
    from accordant.report.text.links import exclusion_lines

    yield from _told(report, execution)
    yield from exclusion_lines(report.model, execution)


def _told(report: Report, execution: Reachable) -> Iterator[str]:
    from accordant.report.text.executions import trace_diagram, trace_text

    again = execution.endless is not None
    yield from trace_text(report.model, execution.trace, again).splitlines()
    if execution.endless is not None:
        yield f"  {ending(execution.endless, len(execution.trace.steps))}"
    yield ""
    yield from trace_diagram(report.model, execution.trace).splitlines()


def _failed(report: Report, result: ObligationResult) -> Iterator[str]:
    from accordant.report.text.executions import counterexample_text

    assert isinstance(result.verdict, Refuted)
    yield f"{violation(result.obligation)}:"
    yield from counterexample_text(report.model, result.verdict.counterexample).splitlines()


def _reachability(report: Report, result: ObligationResult) -> Iterator[str]:
    """Answer the question that decides what to do next: can that state be reached?"""
    name = result.obligation.name
    known = (*report.properties, *(r.marks for r in report.linearizabilities if r.marks))
    found = next((p.execution for p in known if p.property.name == name), None)
    assert isinstance(result.verdict, Refuted)
    if isinstance(found, Reachable):
        steps = plural(len(found.trace.steps), "step")
        yield f"  Is a violation of {name} reachable? Yes, by an execution of {steps}."
        if not result.verdict.counterexample.real:
            yield "  That is another violation: this state needs quorums that cannot exist."
            yield "  To exclude it, the proof needs a `fact` about these quorums."
        return
    if isinstance(found, NotReached):
        yield f"  Is a violation of {name} reachable? No execution was found: {found.bound}."
    if not result.verdict.counterexample.real:
        yield (
            "  No invariant is missing: no small state like this exists with quorums that meet the"
        )
        yield "  thresholds. The proof needs a `fact` about these quorums."
    elif isinstance(found, NotReached):
        yield "  If it is unreachable, the proof needs another invariant that excludes this state."


def _limits(report: Report) -> str:
    """Name the liveness properties' scope: they are model checked, not proved."""
    if not report.in_instances:
        return ""
    if len(report.in_instances) == 1:
        return "; the liveness property holds in the checked instances"
    return "; the liveness properties hold in the checked instances"


def _conclusion(report: Report) -> str:
    unchecked = gaps(result.verdict for result in report.in_instances)
    if report.linearizabilities:
        from accordant.report.text.linearizability import scope

        unchecked += scope(report)
    if undecided := sum(result.status == "unknown" for result in report.in_instances):
        unchecked += f"; {plural(undecided, 'liveness check')} undecided"
    unchecked += "".join(f"; warning: {w}" for w in map(loss_warning, report.possibilities) if w)
    return f"{_verdict(report)}{unchecked} ({report.seconds:.1f} s)"


def _verdict(report: Report) -> str:
    model, verdict = report.model, _VERDICTS[report.status]
    if report.status == "proved" and report.rests_on:
        verdict += f", under {_assumed(report.rests_on)}"
    if report.status == "vacuous":
        return f"{verdict}: {model.name} has no execution, so every property holds trivially"
    if report.status == "unreachable handler":
        dead = ", ".join(f.name for f in report.findings if f.kind == "dead_action")
        return f"{verdict}: nothing is refuted, but {dead} of {model.name} can never run"
    limits = _limits(report) if report.status in ("proved", "as expected", "kept") else ""
    if report.selected:
        names = ", ".join(report.selected)
        if report.status == "kept":
            premise = "if all properties hold before the step (not proved here)"
            return f"kept by {names} of {model.name}, {premise}{limits}"
        lean = " and its dependencies" if report.status == "proved" else ""
        return f"{verdict}: only {names}{lean} in {model.name}{limits}"
    if report.status != "proved":
        return f"{verdict}: {model.name}{limits}"
    counted = [role.name for role in model.roles if not role.single]
    names = " and ".join([", ".join(counted[:-1]), counted[-1]] if counted[1:] else counted)
    scope = f", for any number of {names} nodes" if counted else ""
    return f"{verdict}: {model.name}{scope}{limits}"
