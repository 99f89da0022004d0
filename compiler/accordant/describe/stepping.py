"""A path that is taken by hand, for the explorer's page."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import pairwise, product

from msgspec import convert, structs

from accordant.describe import common
from accordant.describe.counterexamples.executions import Shown, shown_steps, trace_data
from accordant.describe.counterexamples.relevant import witness
from accordant.describe.counterexamples.variables import written_instance
from accordant.describe.proofs.graph import claim_text
from accordant.describe.proofs.verify import lasso_of
from accordant.document.common import Action, Execution
from accordant.finite.reference import Naming, carrier, evaluate
from accordant.model.system import Eventuality, Model
from accordant.modelcheck.executions import replay, violations
from accordant.modelcheck.explore import Path
from accordant.report.html import document as page
from accordant.report.html.executions import execution, handlers_of, lines_of, with_lasso
from accordant.report.html.runs import unchecked_claims
from accordant.verdict import Reachable, Trace


def drawn(path: Path, found: Reachable | None) -> page.Execution:
    """Return a path with the steps that a report shows. It may be a verdict's execution."""
    shown = _with_ending(path, found)
    return replace(shown, marks=(*shown.marks, *_breaks(path, found, shown.ending)))


def _with_ending(path: Path, found: Reachable | None) -> page.Execution:
    model, trace = path.model, path.trace
    data = convert(trace_data(model, trace, found), Execution)
    handlers = handlers_of([Action(one.name, common.place(one.span)) for one in model.actions])
    broken = path.broken()
    if found is not None and any(one.name == found.name for one in model.scenarios):
        found = None
    if found is None and broken:
        first = next((p.name for p in model.properties if p.name in broken), min(broken))
        found = Reachable(first, trace)
    why = None if found is None else witness(model, found)
    shown = execution(data, handlers, title="The path", tone="plain", witness=why)
    if found is not None and found.endless is not None:
        return with_lasso(shown, lasso_of(model, found, found.endless))
    if found is not None and any(one.name == found.name for one in model.linearizabilities):
        return replace(shown, ending=f"{found.name} is violated: this history is not linearizable")
    if found is None or why is None:
        return shown
    verdict = "is false here" if found.name in broken else "is unreachable from this state"
    return replace(shown, ending=f"{found.name} {verdict}", ending_lines=lines_of(why.place))


def _breaks(path: Path, found: Reachable | None, ending: str) -> Iterator[tuple[int, str]]:
    """Yield a mark for each step at which claims break, unless the `ending` says the same.

    A call and its answer are one step, so a claim may hold again after the step that broke it.
    """
    shown = shown_steps(path.model, path.trace, found)
    numbers = {index + 1: n for n, step in enumerate(shown, 1) for index in step.steps}
    ends = [0, *(step.steps[-1] + 1 for step in shown)]
    broken = [path.broken(count) for count in range(len(path.trace.states))]
    for count, (before, now) in enumerate(pairwise([frozenset[str](), *broken])):
        number, new = numbers.get(count, 0), now - before
        names = ", ".join(sorted(new))
        if new and (number < len(shown) or ending != f"{names} is false here"):
            when = "here" if new <= broken[ends[number]] else "during this call"
            yield number, f"✗ violated {when}: {names}"


def beginning(model: Model, trace: Trace, shown: Sequence[Shown]) -> Trace:
    """Return the part of an execution that the first steps of its report stand for.

    A report joins a call with its outcome, although other steps may lie between. These are left
    out or come later, as in the report, unless the rest cannot happen in that order.
    """
    indices = [index for step in shown for index in step.steps]
    end = max(indices, default=-1) + 1
    part = Trace(trace.states[: end + 1], trace.steps[:end])
    if indices != [*range(end)]:
        part = replay(model, trace.states[0], [trace.steps[index] for index in indices]) or part
    return structs.replace(trace, states=part.states, steps=part.steps)


def claims_at(path: Path) -> Iterator[page.Claim]:
    """Yield what the last state of a path says about each claim."""
    model, trace = path.model, path.trace
    broken, false = path.broken(), violations(model, trace)
    kinds = {p.name: p.kind for p in model.properties}
    for name in (*kinds, *sorted(false - kinds.keys())):
        tone: page.Tone = "bad" if name in broken else "open" if name in false else "good"
        verdict = {"bad": "violated", "open": "depends on values outside this instance"}
        yield page.Claim(kinds.get(name, "assertion"), name, tone, verdict.get(tone, "true here"))
    for claim in model.eventualities:
        due = next(_due(model, claim, trace), None)
        text = "nothing is due" if due is None else f"waiting for the goal{due and f' ({due})'}"
        tone = "plain" if due is None else "open"
        if due is None and claim.always and _has_begun(claim, trace):
            text, tone = "the goal holds here, and has to stay true", "open"
        yield page.Claim("eventually", claim.name, tone, text)
    for goal in model.possibilities:
        text = (
            "goal reached" if evaluate(goal.formula, trace.states[-1], {}) else "goal not reached"
        )
        yield page.Claim("possible", goal.name, "plain", text)
    for one in model.linearizabilities:
        yield page.Claim("linearizable", one.name, "open", "not checked")
    yield from unchecked_claims("on demand", common.on_demand(model))


def _has_begun(claim: Eventuality, trace: Trace) -> bool:
    """Whether the premise has held for some values."""
    return any(
        evaluate(claim.before, state, dict(zip(claim.variables, row, strict=True)))
        for row in product(*(carrier(trace.states[-1], v.sort) for v in claim.variables))
        for state in trace.states
    )


def _due(model: Model, claim: Eventuality, trace: Trace) -> Iterator[str]:
    """Yield the values for which the premise has held, and the goal has not held since."""
    naming = Naming.of(model, trace.states[0], trace.named)
    for row in product(*(carrier(trace.states[-1], v.sort) for v in claim.variables)):
        values = dict(zip(claim.variables, row, strict=True))
        for state in reversed(trace.states):
            if evaluate(claim.after, state, values) and (
                not claim.always or state is trace.states[-1]
            ):
                break
            if evaluate(claim.before, state, values):
                columns = ((v.name, naming(v.sort, x)) for v, x in values.items())
                written = written_instance(
                    columns, claim_text({}, claim.name, claim.span), claim.span
                )
                yield ", ".join(f"{name} = {value}" for name, value in written.items())
                break
