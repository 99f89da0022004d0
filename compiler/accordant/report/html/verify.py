"""The document of `verify` as a part of a page."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

from msgspec import structs

from accordant.document.common import Place
from accordant.document.proofs import (
    Fact,
    ModelChecked,
    Obligation,
    Property,
    Scenario,
    Verification,
)
from accordant.report.html.document import (
    Claim,
    Execution,
    Lines,
    Part,
    Region,
    Spec,
    Tone,
    tone_of,
)
from accordant.report.html.executions import (
    Handlers,
    broken_step,
    execution,
    handlers_of,
    lines_of,
    sentence,
    with_lasso,
)
from accordant.report.html.proof import graph_of, next_step
from accordant.report.html.runs import figure, unchecked_claims
from accordant.report.html.upgrade import with_upgrade
from accordant.report.text.failure import CUT_SHORT
from accordant.report.text.instances import (
    fixed_bugs,
    left_out,
    listed,
    operation_text,
    seen,
    skipped,
    status_text,
)
from accordant.report.text.plurals import plural
from accordant.report.text.verify import is_refuted

_GROUPS: Mapping[str, str] = {
    "safety": "Safety",
    "assertion": "Assertions",
    "invariant": "Invariants",
}

_FACTS: Mapping[str, str] = {
    "fact": "{}",
    "available": "{}: a large enough set is a quorum",
    "monotone": "{}: every superset of a quorum is a quorum",
}

_MOST_STEPS: Final = 10
"""How many of the steps that break something are shown, of those without an execution."""


def verify_part(data: Verification, text: str, spec: Spec | None) -> Part:
    """Return the part on one spec: `text` is its report as text."""
    handlers = handlers_of(data.actions)
    executions = _Executions(data, handlers)
    claims = tuple(_claims(data, executions))
    is_partial = data.selected and tone_of(data.status) == "good"
    only = f", only {', '.join(data.selected)}" if is_partial else ""
    part = Part(
        title=data.protocol,
        tone=tone_of(data.status),
        verdict=data.status + only,
        summary=_summary(data, text, executions.found),
        figures=_figures(data),
        remarks=(
            *(f"{f.name} is refuted: {f.explanation}" for f in data.facts if f.status == "refuted"),
            *_advice(data),
            *(f"Assumed, and provided by the runtime: {d.text}" for d in data.environment),
            *(f"Assumed, not proved: {one.meaning or one.text}" for one in data.assumptions),
            *_liveness_assumptions(data),
            *(
                f"{one.severity}: {one.message}"
                for one in data.findings
                if one not in data.on_demand
            ),
        ),
        claims=claims,
        executions=tuple(executions.found),
        spec=spec and replace(spec, regions=tuple(_regions(data, claims, handlers))),
        text=text,
        graph=graph_of(data, executions.index),
        next=next_step(data),
    )
    if data.upgrade is not None:
        part = with_upgrade(part, data, data.upgrade)
    if (clause := left_out(data)) not in part.summary:
        part = replace(part, summary=f"{part.summary.removesuffix('.')}{clause}.")
    if data.check is not None and data.check.doubt is not None:
        return replace(part, summary=data.check.doubt)
    if data.status != "unfinished":
        return part
    part = replace(
        part, summary=f"{plural(len([*data.verdicts()]), 'verdict')} so far", figures=None
    )
    if is_refuted(data):
        return replace(part, tone="bad", verdict="refuted")
    return replace(part, verdict="not finished")


def _liveness_assumptions(data: Verification) -> Iterator[str]:
    """Yield each assumption of the liveness claims once, with the claims that make it."""
    claims: dict[str, list[str]] = {}
    for _, goal in _in_instances(data):
        for line in goal.assumes:
            claims.setdefault(line.removeprefix("assumes "), []).append(goal.name)
    for line, names in claims.items():
        yield f"Assumed by {listed(names)}, not proved: {line}"


def _figures(data: Verification) -> dict[str, str]:
    """Return the number of the spec's own claims, in all and by verdict."""
    own = [one for one in data.verdicts() if not isinstance(one, Fact) or data.states(one)]
    verdicts = Counter(map(status_text, own))
    return figure(len(own), "claim") | {name: f"{count:,}" for name, count in verdicts.items()}


def _may_break(data: Verification, claim: str) -> bool:
    """Whether a step that fails to keep a claim is worth showing.

    Once another claim is violated, no lemmas are sought. Even a true claim then has such steps.
    """
    violated = {one.name for one in data.properties if one.execution is not None}
    return not violated or claim in violated


def _advice(data: Verification) -> Iterator[str]:
    """Yield the compiler's warnings, and why a refuted spec leaves other claims open."""
    for one in data.diagnostics:
        if one.severity == "warning":
            line = "" if one.place is None else f" in line {one.place.line}"
            yield f"Warning {one.code}{line}: {one.message}."
    if data.status == "refuted" and data.inference_notes:
        yield " ".join(data.inference_notes)


def _summary(data: Verification, text: str, executions: Sequence[Execution]) -> str:
    """Return the verdict in a sentence: what is broken, or what the report's last line adds."""
    if executions and executions[0].tone == "bad":
        first = executions[0]
        return f"{first.title}, after {plural(len(first.steps), 'step')}."
    if executions and executions[0].tone == "open" and data.status == "not inductive":
        return f"{executions[0].title}. No execution that reaches this state was found."
    failed = next((one for one in data.scenarios if one.status == "does not happen"), None)
    if failed is not None and data.status == "refuted":
        why = "; ".join(_given(_blocked(failed), failed.reason))
        hints = "".join(f" {sentence(hint)}." for hint in fixed_bugs(data))
        return f"Scenario {failed.name} does not happen. {sentence(why)}.{hints}"
    words = text.rstrip().rpartition("\n")[2].partition(": ")[2]
    if data.status in ("vacuous", "unreachable handler"):
        return sentence(words)
    return sentence(words.removeprefix(data.protocol).lstrip(", "))


# --- claims --------------------------------------------------------------------------------------


def _claims(data: Verification, executions: _Executions) -> Iterator[Claim]:
    for fact in data.facts:
        yield Claim(
            group="Quorums",
            name=_FACTS[fact.kind].format(fact.name),
            tone=tone_of(fact.status),
            verdict=fact.status,
            remarks=_given(fact.explanation, fact.reason),
            lines=lines_of(fact.place),
        )
    inferred = set(data.inferred)
    for one in sorted(data.properties, key=lambda p: list(_GROUPS).index(p.kind)):
        yield Claim(
            group="Inferred invariants" if one.name in inferred else _GROUPS[one.kind],
            name=one.name,
            tone=tone_of(one.status),
            verdict=status_text(one),
            remarks=(
                *(f"if line {a.place.line} holds: {a.text}" for a in one.depends_on_assumptions),
                *_given(None if one.execution else one.searched),
                *(f"warning: {warning}" for warning in one.warnings),
            ),
            lines=_own_lines(data, one.place),
            leans_on=tuple(one.depends_on) if one.status == "proved" else (),
            execution=executions.index(one.name),
        )
    for claim in data.linearizabilities:
        yield Claim(
            group="Linearizable",
            name=claim.name,
            tone=tone_of(claim.status),
            verdict=claim.status,
            remarks=(
                f"{claim.object}, by {claim.method}",
                *claim.remarks,
                *_given(claim.reason),
            ),
            lines=lines_of(claim.place),
            execution=executions.index(claim.name),
        )
    for group, goal in _in_instances(data):
        yield Claim(
            group=group,
            name=goal.title,
            tone=tone_of(goal.status),
            verdict=goal.status,
            remarks=(
                *(seen(instance, "state") for instance in goal.instances),
                *map(skipped, goal.skipped),
                *_given(goal.budget and f"checked{goal.within}"),
                *goal.assumes,
                *(
                    f"its proof {proof.outcome}: {proof.failure}"
                    for proof in (goal.proof,)
                    if proof and proof.failure
                ),
                *([f"warning: {goal.warning.text}"] if goal.warning else []),
                *(f"warning: {caution}" for caution in goal.cautions),
                *_given(goal.reason, goal.next and f"next: {goal.next}", goal.next_caveat),
            ),
            lines=lines_of(goal.place),
            execution=executions.index(goal.name),
        )
    yield from unchecked_claims("Eventually", data.on_demand)
    for scenario in data.scenarios:
        yield Claim(
            group="Scenarios",
            name=scenario.name,
            tone=tone_of(scenario.status),
            verdict=scenario.status,
            remarks=_given(_blocked(scenario), scenario.reason, scenario.searched),
            lines=lines_of(scenario.place),
            execution=executions.index(scenario.name),
        )


def _blocked(scenario: Scenario) -> str | None:
    """Return the first line of a scenario that cannot follow the earlier ones, if there is one."""
    place = scenario.impossible
    return None if place is None else f"It fails at line {place.line}, `{scenario.impossible_text}`"


def _in_instances(data: Verification) -> Iterator[tuple[str, ModelChecked]]:
    """Yield what small instances have decided, each with the name of its group."""
    yield from (("Possible", one) for one in data.possibilities)
    yield from (("Eventually", one) for one in data.eventualities)


def _given(*texts: str | None) -> tuple[str, ...]:
    return tuple(text for text in texts if text)


# --- executions ----------------------------------------------------------------------------------


class _Executions:
    """The executions of a report, each once, what the user wants first; and what each shows."""

    def __init__(self, data: Verification, handlers: Handlers) -> None:
        self.found: list[Execution] = []
        self._data = data
        self._handlers = handlers
        self._shows: dict[str, int] = {}
        for kind in _GROUPS:
            self._broken([p for p in data.properties if p.kind == kind])
        for one in data.linearizabilities:
            name, marks = one.name, one.marks
            if one.execution is not None:
                history = "; ".join(map(operation_text, one.history or ()))
                self._add([one], f"{name} is violated", "bad", f"Not linearizable: {history}")
            elif marks is not None and marks.execution is not None:
                ending = "The marks do not explain this output"
                self._add([marks], f"A mark of {name} is misplaced or missing", "open", ending)
        for _, goal in _in_instances(data):
            if goal.execution is not None:
                title = f"{goal.name} is unreachable from this state"
                ending = f"{goal.title} is unreachable from this state"
                if goal.lasso is not None:
                    title = f"{goal.name} is violated by a fair execution"
                self._add([goal], title, "bad", ending)
                if goal.lasso is not None:
                    self.found[-1] = with_lasso(self.found[-1], goal.lasso)
        self._steps()
        for scenario in data.scenarios:
            if scenario.execution is not None:
                self._add([scenario], f"{scenario.name} happens", "good", "")

    def index(self, name: str) -> int | None:
        """Return which execution shows something, if one does."""
        return self._shows.get(name)

    def _broken(self, properties: Sequence[Property]) -> None:
        left = [one for one in properties if one.execution is not None]
        while left:
            same = [one for one in left if one.execution == left[0].execution]
            left = [one for one in left if one not in same]
            names = " and ".join(one.name for one in same)
            is_ = "is" if len(same) == 1 else "are"
            self._add(same, f"{names} {is_} violated", "bad", f"{names} {is_} false here")
            for one in same:
                for other in one.others:
                    title = f"Another counterexample to {one.name}"
                    further = structs.replace(
                        one, execution=other, searched=None, excluded_by=[], witness=None
                    )
                    self._add([further], title, "bad", f"{one.name} is false here")

    def _add(
        self,
        shown: Sequence[Property | ModelChecked | Scenario],
        title: str,
        tone: Tone,
        ending: str,
    ) -> None:
        first = shown[0]
        assert first.execution is not None
        exclusions = [] if isinstance(first, Scenario) else first.excluded_by
        self._shows = {one.name: len(self.found) for one in shown} | self._shows
        self.found.append(
            execution(
                first.execution,
                self._handlers,
                title=title,
                tone=tone,
                remarks=(
                    *_given(first.searched),
                    *(sentence(one.text) for one in exclusions),
                    *map(sentence, first.notes if isinstance(first, Property) else ()),
                ),
                ending=ending,
                ending_lines=_own_lines(self._data, first.place),
                witness=None if isinstance(first, Scenario) else first.witness,
            )
        )

    def _steps(self) -> None:
        """Add the steps that do not keep what no execution breaks."""
        refuted = [o for o in self._data.obligations if o.status == "refuted"]
        if (failure := self._data.failure) is not None:
            chosen = failure.name, failure.action
            refuted.sort(key=lambda o: (o.name, o.action) != chosen)
        refuted = [
            o for o in refuted if o.name not in self._shows and _may_break(self._data, o.name)
        ]
        # Each claim gets one step before any gets a second.
        first = {one.name: one for one in reversed(refuted)}
        refuted.sort(key=lambda one: first[one.name] is not one)
        for one in refuted[: max(_MOST_STEPS, len(first))]:
            name = one.name
            assert one.counterexample is not None
            title = f"{name} does not hold initially"
            if one.action is not None:
                title = f"{one.title or one.action} does not preserve {name}"
            properties = self._data.properties
            searched = any(p.searched for p in properties if p.name == name)
            self._shows.setdefault(name, len(self.found))
            remarks = [
                (
                    "A counterexample to induction: one step from a state that satisfies all "
                    "properties. That state may be unreachable."
                )
            ]
            if failure is not None and failure.provisional:
                remarks.append(CUT_SHORT)
            if searched:
                remarks.append(f"No execution that violates {name} was found.")
            shown = broken_step(one.counterexample, self._handlers, title=title, remarks=remarks)
            place = next((p.place for p in properties if p.name == name), None)
            shown = replace(
                shown, ending=f"{name} is false here", ending_lines=_own_lines(self._data, place)
            )
            if (
                failure
                and failure.relevant
                and failure.relevant.instance
                and chosen == (name, one.action)
            ):
                shown = replace(shown, because=(f"for {', '.join(failure.relevant.instance)}",))
            self.found.append(shown)


# --- the spec ------------------------------------------------------------------------------------


def _own_lines(data: Verification, place: Place | None) -> Lines | None:
    """Return the lines of a claim, unless it has come from another file with a service."""
    return lines_of(place) if place is not None and place.file == data.file else None


def _regions(data: Verification, claims: Sequence[Claim], handlers: Handlers) -> Iterator[Region]:
    """Yield what is known of the lines of the spec: what depends on them."""
    for claim in claims:
        if claim.lines is not None:
            dependents = tuple(one.name for one in claims if claim.name in one.leans_on)
            yield Region("claim", claim.name, claim.lines, dependents)
    for assumption in data.assumptions:
        dependents = tuple(
            p.name for p in data.properties if assumption in p.depends_on_assumptions
        )
        lines = lines_of(assumption.place)
        assert lines is not None
        yield Region("assumption", assumption.text, lines, dependents)
    for one in data.declarations:
        place = lines_of(one.place)
        assert place is not None
        yield Region("declaration", one.name, place, tuple(one.claims))
    checked: dict[str, list[Obligation]] = {}
    for obligation in data.obligations:
        if obligation.action is not None and obligation.by != "untouched":
            checked.setdefault(obligation.action, []).append(obligation)
    names = {claim.name for claim in claims}
    regions: dict[tuple[str, Lines], list[Obligation]] = {}  # the parts of an `await` are one
    for action in data.actions:
        if (lines := handlers[action.name]) is not None:
            name = action.name if action.title is None else f"line {lines[0]}"
            regions.setdefault((name, lines), []).extend(checked.get(action.name, ()))
    for (name, lines), found in regions.items():
        own = dict.fromkeys(one.name for one in found if one.name in names)
        failed = {one.name for one in found if one.status != "proved"}
        kept = tuple(claim for claim in own if claim not in failed)
        broken = tuple(claim for claim in own if claim in failed and _may_break(data, claim))
        yield Region("handler", name, lines, kept, broken)
