"""Removes the steps, nodes and values that a counterexample does not need."""

from collections.abc import Callable, Sequence
from functools import partial

from msgspec.structs import replace

from accordant.deadline import spend
from accordant.finite.domains import constants, values_inside, without_elements
from accordant.finite.reference import evaluate
from accordant.finite.steps import HandlerPriority
from accordant.model.system import Model
from accordant.model.term import Sort
from accordant.model.thresholds import quantities
from accordant.modelcheck.executions.replaying import (
    ReplayError,
    is_broken,
    is_initial,
    replay,
    respects_priority,
    take,
    violations,
)
from accordant.modelcheck.executions.shrinking import shrunk
from accordant.modelcheck.executions.watch import Watch
from accordant.modelcheck.sizes import Scope, voters_of
from accordant.verdict import Reachable, Step, Trace

_STEP = 3e-5
"""The work of taking a step."""


def shortened(model: Model, scope: Scope, trace: Trace, broken: str) -> tuple[Scope, Reachable]:
    """Return an execution that violates the same claim, and its instance. Raises `ReplayError`.

    None of its steps can be left out while the others stay as they are. No handler gets an event
    that an earlier one would take.
    """
    start, watch, priority = trace.states[0], Watch(model, (broken,)), HandlerPriority(model)

    def violating(steps: Sequence[Step]) -> list[Step] | None:
        """Take those of the steps that can be, up to the first violation; None if there is none."""
        state, taken = start, list[Step]()
        if watch.at(state):
            return taken
        for step in steps:
            spend(_STEP)
            result = take(model, state, step)
            if result is not None and not priority.take(state, step.action, result[0].arguments):
                before, (step, state) = state, result
                taken.append(step)
                if watch.after(before, step, state):
                    return taken
        return None

    shorter = replay(model, start, shrunk(trace.steps, violating))
    if shorter is None or broken not in violations(model, shorter):
        raise ReplayError("an execution does not replay without some of its steps")
    scope, shorter = with_fewer_values(model, scope, shorter, partial(_violates, model, broken))
    bound = f"with {scope.describe(model)}, no single step can be removed"
    return scope, Reachable(broken, replace(shorter, parameters=scope.parameters), bound)


def with_fewer_values(
    model: Model, scope: Scope, trace: Trace, violates: Callable[[Trace], bool]
) -> tuple[Scope, Trace]:
    """Remove the nodes and values that the execution does not use, if it still replays."""
    start, spare = trace.states[0], spare_sorts(model)
    given = [(v.sort, value) for step in trace.steps for v, value in step.arguments.items()]
    for symbol in constants(model):
        given += [(symbol.result, value) for value in start.functions.get(symbol, {}).values()]
    used = {inside for pair in given for inside in values_inside(start.carriers, *pair)}
    for sort in (d.sort for d in model.sorts if d.sort in spare or d.sort in model.orders):
        values = start.carriers[sort]
        gone = [value for value in values if (sort, value) not in used]
        if sort in model.orders or len(gone) == len(values):
            gone = [value for value in gone if value != values[0]]
        if sort in model.counters:  # a counter has no gaps
            gone = [
                v for v in gone if all((sort, w) not in used for w in values[values.index(v) :])
            ]
        smaller = replay(model, without_elements(start, sort, gone), trace.steps) if gone else None
        if smaller is not None and violates(smaller) and _is_execution(model, smaller):
            start, trace = smaller.states[0], smaller
            scope = scope.resized(sort.name, len(values) - len(gone))
    return scope, trace


def _violates(model: Model, name: str, trace: Trace) -> bool:
    return name in violations(model, trace) and is_broken(model, name, trace)


def _is_execution(model: Model, trace: Trace) -> bool:
    """Whether replayed steps are an execution. Replay trusts their start, and ignores priority."""
    start = trace.states[0]
    assumed = (axiom.formula for axiom in model.axioms if axiom.origin == "assumption")
    return (
        all(evaluate(formula, start, {}) for formula in assumed)
        and is_initial(model, start)
        and respects_priority(model, trace)
    )


def spare_sorts(model: Model) -> frozenset[Sort]:
    """Return the sorts of nodes and values on whose size no threshold or parameter depends."""
    conditions = [*(q.threshold for q in model.quorums), *(b.limit for b in model.byzantine)]
    conditions += (assumption.condition for assumption in model.assumptions)
    totals = (q.name for one in conditions for q in quantities(one) if q.kind == "total")
    counted = voters_of(model).union(totals)
    plain = (d.sort for d in model.sorts if d.symmetric)
    return frozenset(sort for sort in plain if sort.name not in counted)
