"""What came of executions, visited, simulated or recorded, as outcomes for other tools."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from accordant.diagnostics import Span
from accordant.inference.declaration import claims
from accordant.model.system import Model, Property
from accordant.model.term import TRUE
from accordant.report.ci.outcome import Moment, Outcome, Place, Result
from accordant.report.ci.verify import moments, place_of, told
from accordant.report.text.plurals import plural

if TYPE_CHECKING:  # each command loads what it needs
    from accordant.conformance import Violation
    from accordant.conformance.trace import Conforms, Deviates, Unfinished
    from accordant.inference.find import Found
    from accordant.modelcheck.explicit.exhaustive import Exploration


@dataclass(frozen=True, slots=True)
class _Break:
    """What was found to be wrong: `name` is that of a claim of the spec, or else of kind `rule`."""

    name: str
    rule: str
    message: str
    details: str = ""
    steps: tuple[Moment, ...] = ()
    place: Place | None = None
    related: tuple[Moment, ...] = ()

    def outcome(self, suite: str, rule: str, place: Place | None) -> Outcome:
        return Outcome(
            suite=suite,
            rule=rule,
            name=self.name,
            result="failed",
            message=self.message,
            place=self.place or place,
            details=self.details,
            steps=self.steps,
            related=self.related,
        )


def _claims_of(model: Model, *, invariants: bool = True) -> Iterator[Property]:
    """Yield the properties of a model, and its assertions as such."""
    yield from (p for p in model.properties if invariants or p.kind == "safety")
    for action in model.actions:
        yield from (Property("assertion", a.name, a.formula, a.span) for a in action.assertions)
    yield from _objects_of(model)


def _objects_of(model: Model) -> Iterator[Property]:
    """Yield the claims of linearizability as safety properties, unless they are among these."""
    known = {p.name for p in model.properties}
    claims = (claim for claim in model.linearizabilities if claim.name not in known)
    return (Property("safety", claim.name, TRUE, claim.span) for claim in claims)


def _judged(
    suite: str,
    claims: Iterator[Property],
    broken: _Break | None,
    judge: Callable[[Property], tuple[Result, str]],
) -> Iterator[Outcome]:
    """Yield an outcome for each claim that a command has looked at.

    `judge` says what is known of one if none is broken; once one is, nothing is of the others.
    """
    named = False
    for claim in claims:
        place = place_of(claim.span)
        if broken is None:
            judged, message = judge(claim)
            yield Outcome(suite, claim.kind, claim.name, judged, message, place)
        elif claim.name == broken.name:
            named = True
            yield broken.outcome(suite, claim.kind, place)
        else:
            message = f"not decided, because the run stopped at a violation of {broken.name}"
            yield Outcome(suite, claim.kind, claim.name, "skipped", message, place)
    if broken is not None and not named:
        yield broken.outcome(suite, broken.rule, None)


def of_exploration(
    path: str, model: Model, found: Exploration, ending: str, *, enough: bool
) -> list[Outcome]:
    """Return the outcomes of `explore`.

    `enough`: what was to be visited was visited; else `ending` says why not.
    """
    broken, execution = None, found.found
    if execution is not None:
        steps = plural(len(execution.trace.steps), "step")
        message = f"{execution.name} is violated by an execution of {steps}"
        text, places = told(model, execution.trace), moments(model, execution.trace)
        broken = _Break(execution.name, "exploration", message, text, places)
    whole = plural(sum(i.complete for i in found.visited if i.states), "fully explored instance")

    def judge(claim: Property) -> tuple[Result, str]:
        if claim.name in found.unsure:
            return "unknown", "violated only because a finite instance lacks further values"
        if not enough:
            return "unknown", f"{claim.name} is not decided: {ending}"
        return "passed", f"not violated in {whole}; not a proof for all sizes"

    outcomes = list(_judged(path, _claims_of(model), broken, judge))
    if not enough and broken is None:
        message = ending if found.ending == "done" else f"not every state was visited: {ending}"
        outcomes.append(Outcome(path, "exploration", model.name, "unknown", message))
    return outcomes


def of_simulation(
    path: str,
    protocol: str,
    model: Model | None,
    violation: Violation | None,
    steps: Sequence[str],
    *,
    seed: int | None = None,
    invariants: bool = True,
    handled: bool = True,
    why: str = "no node took a step",
    unchecked: Mapping[str, str] | None = None,
) -> list[Outcome]:
    """Return the outcomes of `simulate`.

    `steps` lead to the violation, if there is one; `seed`: where it was found. Without a model,
    nothing was checked but the code itself. `handled`: whether any handler took a step;
    if it is false, `why` is the reason that is reported. `unchecked` has the reason for each claim,
    timer or other part that could not have failed.
    """
    unchecked = unchecked or {}
    broken = None
    if violation is not None:
        where = "" if seed is None else f"seed {seed}, "
        broken = _Break(
            name=violation.name,
            rule="conformance",
            message=f"{violation.kind} `{violation.name}` in {where}step {violation.step}",
            details="\n".join((violation.detail, "", *steps)),
            steps=tuple(map(Moment, steps)),
        )

    def judge(claim: Property) -> tuple[Result, str]:
        if not handled or claim.name in unchecked:
            return "unknown", f"{claim.name} was not checked: {unchecked.get(claim.name, why)}"
        return "passed", "not violated in any step that was simulated"

    claims = iter(()) if model is None else _claims_of(model, invariants=invariants)
    outcomes = list(_judged(path, claims, broken, judge))
    if broken is None:
        judged: Result = "passed" if handled else "unknown"
        message = "no violation" if handled else f"nothing checked: {why}"
        if handled and unchecked:
            reasons = "; ".join(f"{name}: {reason}" for name, reason in unchecked.items())
            judged, message = "unknown", f"not everything was checked: {reasons}"
        outcomes.append(Outcome(path, "conformance", protocol, judged, message))
    return outcomes


def of_trace(
    path: str,
    model: Model,
    verdict: Conforms | Deviates | Unfinished,
    why: str,
    places: Sequence[tuple[Span, str]],
    *,
    properties: bool,
    invariants: bool,
) -> list[Outcome]:
    """Return the outcomes of `check-trace`.

    `why` says in a sentence what is wrong, or why nothing is known; `places` are those of the spec
    that a step does not fit. `properties`: whether any were evaluated.
    """
    from accordant.conformance.trace import Conforms, Deviates

    broken = None
    if isinstance(verdict, Deviates):
        recorded = verdict.place
        related = [Moment(remark, place_of(span)) for span, remark in places]
        if recorded is not None:
            line = recorded.line
            record = Place(str(recorded.path), line, 1, line, 1)
            related.append(Moment(f"recorded by {recorded.node}", record))
        broken = _Break(
            name=verdict.name,
            rule="conformance",
            message=f"{why}: {verdict.name}",
            details="\n".join((verdict.detail, *(f"{span}: {text}" for span, text in places))),
            place=place_of(places[0][0]) if places else None,
            related=tuple(related),
        )
    judged: Result = "passed" if isinstance(verdict, Conforms) else "unknown"
    message = f"not violated in {plural(verdict.steps, 'step')}" if judged == "passed" else why
    claims = _claims_of(model, invariants=invariants) if properties else _objects_of(model)
    outcomes = list(_judged(path, claims, broken, lambda claim: (judged, message)))
    if broken is None:
        steps = f"{plural(verdict.steps, 'step')}, all conform to the model"
        text = steps if judged == "passed" else f"unknown after {steps}: {why}"
        outcomes.append(Outcome(path, "conformance", model.name, judged, text))
    return outcomes


def of_inference(path: str, model: Model, found: Found, lines: Sequence[str]) -> Outcome:
    """Return the outcome of `infer`; `lines` say what is in the way."""
    if found.complete:
        message = f"proved with {plural(len(claims(found.invariants)), 'inferred invariant')}"
        return Outcome(path, "invariants", model.name, "passed", message)
    message = f"{model.name} is not proved: {found.reason or 'the prover gave up'}"
    details = "\n".join(lines)
    return Outcome(path, "invariants", model.name, "unknown", message, details=details)
