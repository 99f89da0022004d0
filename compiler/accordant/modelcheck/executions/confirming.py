"""The last check on a counterexample, by the reference evaluator.

Searches and `replay` take their steps with the compiled evaluator. Here nothing is computed with
it: each state, guard and update of the finished execution is compared with the model's terms.
`liveness.confirm_fairness` does the same for the fairness of a lasso.
"""

from collections.abc import Iterable, Mapping

from msgspec.structs import replace

from accordant.finite.domains import Structure, Value
from accordant.finite.reference import evaluate
from accordant.model.formulas.forms import lift_conditionals
from accordant.model.system import Model, Update
from accordant.model.term import (
    BOOL,
    Apply,
    Term,
    Var,
    conjuncts,
    equal,
    exists,
    forall,
    implication,
)
from accordant.modelcheck.executions.replaying import ReplayError
from accordant.verdict import Reachable, Step


def confirmed[Verdict](model: Model, verdict: Verdict) -> Verdict:
    """Return a verdict. Raise `ReplayError` if it has an execution that is not one of the model.

    If it names a property or an assertion, that must be violated at the end.
    """
    if not isinstance(verdict, Reachable):
        return verdict
    states, steps = verdict.trace.states, verdict.trace.steps
    confirm_initial(model, states[0])
    actions = {action.name: action for action in model.actions}
    steps = tuple(  # a search may have used a smaller model; a lasso has steps that only use timers
        replace(s, action=actions.get(s.action.name) or replace(s.action, updates=()))
        for s in steps
    )
    for before, step, after in zip(states, steps, states[1:], strict=False):
        confirm_step(model, before, step, after)
    for claim in model.properties:
        if claim.name == verdict.name:
            confirm(f"the violation of {claim.name}", False, claim.formula, states[-1])
    for assertion in steps[-1].action.assertions if steps else ():
        if assertion.name == verdict.name:
            what = f"the failure of {assertion.name}"
            confirm(what, False, assertion.formula, states[-2], steps[-1].arguments)
    return verdict


def confirm(
    what: str,
    expected: bool,
    formula: Term,
    state: Structure,
    arguments: Mapping[Var, Value] | None = None,
) -> None:
    """Raise `ReplayError` unless a formula has the `expected` value."""
    if evaluate(formula, state, arguments or {}) != expected:
        raise ReplayError(f"the reference evaluator does not confirm {what}")


def confirm_initial(model: Model, state: Structure) -> None:
    """Raise `ReplayError` unless a state is initial, with constants as the spec assumes them."""
    for axiom in model.axioms:
        if axiom.origin in ("assumption", "parameter"):
            confirm(f"the assumption {axiom.name}", True, axiom.formula, state)
    _confirm_updates("the initial state", model.initial, state, {}, state)


def confirm_step(model: Model, before: Structure, step: Step, after: Structure | None) -> None:
    """Raise `ReplayError` unless a step is enabled, and leads to `after` if that is given."""
    action, arguments = step.action, step.arguments
    for part in conjuncts(action.guard):
        confirm(f"the guard of {action.name}", True, part, before, arguments)
    for content in action.contents:
        formula = content.formula
        if content.value is None:
            formula = implication(exists(content.variables, formula), formula)
        confirm(f"a value that {action.name} reads", True, formula, before, arguments)
    if after is None:
        return
    _confirm_updates(action.name, action.updates, before, arguments, after)
    for symbol in set(model.symbols) - action.changed:
        old, new = (s.relations if symbol.result == BOOL else s.functions for s in (before, after))
        if symbol.mutable and old[symbol] != new[symbol]:
            raise ReplayError(f"{symbol} has changed, and {action.name} does not change it")


def _confirm_updates(
    what: str,
    updates: Iterable[Update],
    before: Structure,
    arguments: Mapping[Var, Value],
    after: Structure,
) -> None:
    """Evaluate `forall formals: symbol'(formals) = value`, where `symbol'` is that of `after`."""
    for update in updates:
        symbol, value = update.symbol, update.value
        primed = replace(symbol, name=f"{symbol}'")
        new, relations, functions = (
            Apply(primed, update.formals),
            before.relations,
            before.functions,
        )
        if symbol.result == BOOL:
            relations = {**relations, primed: after.relations[symbol]}
            claims = [implication(new, value), implication(value, new)]
        else:
            functions = {**functions, primed: after.functions[symbol]}
            claims = [lift_conditionals(equal(new, value))]
        both = Structure(before.carriers, relations, functions)
        for claim in claims:
            confirm(f"{symbol} after {what}", True, forall(update.formals, claim), both, arguments)
