"""A lasso of a labelled model as a counterexample in the model itself."""

from collections.abc import Sequence
from itertools import compress, islice

from msgspec.structs import replace

from accordant.finite import Unbounded
from accordant.finite.domains import Row, Structure
from accordant.finite.reference import Naming
from accordant.model.system import Eventuality, Model
from accordant.modelcheck.liveness.fairness import DEAFENING, used_symbols
from accordant.modelcheck.liveness.graphs.labelled import Instance
from accordant.modelcheck.sizes import Scope
from accordant.verdict import Cause, Endless, Reachable, Step, Trace, Unknown


def refutation(
    model: Model,
    claim: Eventuality,
    instance: Instance,
    scope: Scope,
    row: Row,
    steps: Sequence[Step],
    endless: Endless,
    start: Structure | None = None,
) -> Reachable | Unknown:
    """Return the counterexample, if it violates the claim whatever further values there are.

    On a stable network, the premise may hold before `endless.since`.
    """
    shown = [step.action.handler != DEAFENING for step in steps]
    trace = instance.trace(model, compress(steps, shown), start)
    since, again = sum(shown[: endless.since]), sum(shown[: endless.again])
    sizes = scope.describe(model)
    trace = replace(trace, parameters=scope.parameters)
    endless = replace(endless, since=since, again=again)
    return violation(model, claim, trace, row, endless, instance.describe(sizes)) or Unknown(
        f"the result depends on values outside the instance, with {sizes}",
        cause=Cause.UNCONFIRMED,
    )


def violation(
    model: Model, claim: Eventuality, trace: Trace, row: Row, endless: Endless, bound: str
) -> Reachable | None:
    """Return a lasso of the model itself; None if further values may keep it from being one."""
    states = trace.states
    since = endless.since
    again = endless.again
    before = Unbounded(model, claim.before, claim.variables)
    after = Unbounded(model, claim.after, claim.variables)
    fails = [after(state, *row) is False for state in states]
    candidates = range(since + 1) if endless.stable else (since,)
    due = (
        number
        for number in candidates
        if before(states[number], *row)
        if (any(fails[again:]) if claim.always else all(fails[number:]))
    )
    if (first := next(due, None)) is None:
        return None
    naming = Naming.of(model, states[first], named=True)
    columns = map(naming, (variable.sort for variable in claim.variables), row)
    values = tuple((name, _written([*islice(columns, count)])) for name, count in claim.names)
    begins, ends = states[again].relations, states[-1].relations
    new = (sort.name for sort, used in used_symbols(model).items() if begins[used] != ends[used])
    raised = tuple(dict.fromkeys((*endless.raised, *new)))
    endless = replace(endless, since=first, again=again, values=values, row=row, raised=raised)
    return Reachable(claim.name, trace, bound, endless)


def _written(texts: Sequence[str]) -> str:
    """Return a value as it is shown, given by its columns."""
    return texts[0] if len(texts) == 1 else f"({', '.join(texts)})"
