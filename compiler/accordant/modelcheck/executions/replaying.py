"""Replaying executions in the compiled evaluator, while searches read and shorten them.

The reference evaluator checks the finished ones: see `confirm`.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise

from accordant.finite import Unbounded, fails
from accordant.finite.domains import Structure, Value, new_positions
from accordant.finite.reference import evaluate
from accordant.finite.steps import (
    HandlerPriority,
    apply,
    enabled,
    extend,
    initial_structure,
    machine,
)
from accordant.heuristics import ReplayError as ReplayError
from accordant.model.formulas.substitute import bound_variables
from accordant.model.system import Action, Model
from accordant.model.term import Apply, Term, Var, conjunction, conjuncts, equal
from accordant.verdict import Step, Trace


def chosen(action: Action, arguments: Mapping[Var, Value]) -> dict[Var, Value]:
    """Return the arguments that are chosen from outside, not read from the state."""
    contents = {variable for content in action.contents for variable in content.variables}
    return {v: arguments[v] for v in action.parameters if v in arguments and v not in contents}


def take(model: Model, structure: Structure, step: Step) -> tuple[Step, Structure] | None:
    """Take a step if it is enabled; the contents of options are read from the state.

    Messages may have other positions on their links than the step says.
    """
    action = step.action
    known = chosen(action, step.arguments)
    placeless = {v: value for v, value in known.items() if v.sort != model.positions}
    for given in (known,) if len(placeless) == len(known) else (known, placeless):
        for arguments in enabled(model, action, structure, given):
            return Step(action, dict(arguments)), apply(model, action, structure, arguments)
    return None


def replay(model: Model, start: Structure, steps: Sequence[Step]) -> Trace | None:
    """Take `steps` from `start`; None if one of them is not enabled when it is due."""
    states, taken = [start], list[Step]()
    for step in steps:
        result = take(model, states[-1], step)
        if result is None:
            return None
        taken.append(result[0])
        states.append(result[1])
    return Trace(tuple(states), tuple(taken))


def respects_priority(model: Model, trace: Trace) -> bool:
    """Whether each step's handler is the first that accepts its event, as in generated code."""
    priority = HandlerPriority(model)
    steps = zip(trace.states, trace.steps, strict=False)
    return not any(priority.take(state, step.action, step.arguments) for state, step in steps)


def is_same_in(model: Model, original: Model, trace: Trace) -> bool:
    """Whether an execution of the `original` has the same steps, states and timers in a `model`.

    The two must differ only in their actions.
    """
    actions = {action.name: action for action in model.actions}
    known = {action.name: action for action in original.actions}
    if [*actions] != [*known] or model.timers != original.timers:
        return False
    if any(action.questions and action != known[name] for name, action in actions.items()):
        return False  # whether it now takes a step's event depends on answers that the trace lacks
    steps = []
    for step, (before, after) in zip(trace.steps, pairwise(trace.states), strict=True):
        old = known[step.action.name]
        new = actions[old.name]
        if _outside_states(new) != _outside_states(old):
            return False
        steps.append(Step(new, step.arguments))
        if new != old:
            taken = take(model, before, steps[-1])
            if taken is None or taken[1].fingerprint() != after.fingerprint():
                return False
    return respects_priority(model, Trace(trace.states, tuple(steps)))


def _outside_states(action: Action) -> object:
    """Return what matters to a step, and does not show in the states around it."""
    return action.trigger, action.parameters, action.arming, action.restarts, action.loses_timers


def with_positions(model: Model, start: Structure, steps: Sequence[Step]) -> Iterator[Structure]:
    """Yield an initial state, and then one whose links can hold all that some steps send."""
    yield start
    if model.positions is not None:
        first = len(start.carriers[model.positions])
        for number in range(sum(len(new_positions(model, step.action)) for step in steps)):
            start = extend(model, start, model.positions, f"position {first + number}")
        yield start


def is_initial(model: Model, structure: Structure) -> bool:
    """Whether `structure` is the initial state over its own rigid symbols."""
    return initial_structure(model, structure).fingerprint() == structure.fingerprint()


def broken_properties(model: Model, structure: Structure) -> frozenset[str]:
    """Return the names of the properties that do not hold in `structure`."""
    compiled = machine(model).properties
    return frozenset(name for name, formula in compiled.items() if not formula(structure))


def broken_assertions(structure: Structure, step: Step) -> frozenset[str]:
    """Return the names of the step's assertions that do not hold before it."""
    return frozenset(
        assertion.name
        for assertion in step.action.assertions
        if not evaluate(assertion.formula, structure, step.arguments)
    )


def violations(model: Model, trace: Trace) -> frozenset[str]:
    """Return what is broken at the end of a trace: properties, and assertions of the last step."""
    broken = broken_properties(model, trace.states[-1])
    if trace.steps:
        broken |= broken_assertions(trace.states[-2], trace.steps[-1])
    return broken


def is_broken(model: Model, name: str, trace: Trace) -> bool:
    """Whether a property, or an assertion of the last step, fails even with unbounded types."""
    formula = next((p.formula for p in model.properties if p.name == name), None)
    if formula is None:
        step = trace.steps[-1]
        asserted = next(a.formula for a in step.action.assertions if a.name == name)
        return _fails_in(model, asserted, trace.states[-2], step)
    if isinstance(formula, Apply) and formula.symbol.kind == "step":
        return any(
            _fails_in(
                model, conjunction(c for c in conjuncts(u.value) if c != formula), state, step
            )
            for state, step in zip(trace.states, trace.steps, strict=False)
            for u in step.action.updates
            if u.symbol == formula.symbol
        )
    return fails(model, name, trace.states[-1])


def _fails_in(model: Model, formula: Term, state: Structure, step: Step) -> bool:
    """Whether a formula over a step's parameters is false, whatever further values there are."""
    parameters = step.action.parameters
    values = [step.arguments[parameter] for parameter in parameters]
    # The shared subterms were evaluated in the instance: further values must not change them.
    return Unbounded(model, formula, parameters)(state, *values) is False and all(
        Unbounded(model, equal(variable, value), parameters)(state, *values) is True
        for variable, value in step.action.definitions_in(formula).items()
        if bound_variables(value)
    )
