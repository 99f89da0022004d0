"""The parts of a spec's code that a check should have run: its handlers, and their branches.

A *branch* is an outcome of an `if`, or the case that a limit in a guard, like `size(s) < 5`, keeps
its handler from running. A *sensor* for a part is an action that changes nothing, and is enabled
wherever generated code would run that part. Graphs, searches and proofs all ask about sensors.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence, Set
from enum import Enum, auto
from typing import NamedTuple

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.finite.domains.clock_taint import timed_parameters, timed_symbols
from accordant.finite.steps.priority import event_fields, refused
from accordant.model.system import Action, Assertion, Forged, Model, Received
from accordant.model.term import (
    FALSE,
    INT,
    TRUE,
    And,
    Implies,
    Not,
    Or,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    exists,
    free_variables,
    negation,
    subterms,
    symbols_of,
)
from accordant.modelcheck.handlers import handler_name
from accordant.modelcheck.influence import Influence, variables_in


class Outcome(Enum):
    """What happens to a condition in a branch."""

    TRUE = auto()
    FALSE = auto()
    REFUSES = auto()


class Branch(NamedTuple):
    """An outcome of the condition at `span`, in any action of the `role` that has that code.

    A procedure's branch counts for each `caller` by itself. The steps of tasks have no such name,
    since they are full of copies of one `if`.
    """

    span: Span
    outcome: Outcome
    role: str
    caller: str = ""


class _Way(NamedTuple):
    """An action takes a `branch` where its `guard` holds, and its `test` for some `rounds`."""

    branch: Branch
    guard: Term
    test: Term
    rounds: tuple[Var, ...] = ()


def branches(model: Model, influence: Influence) -> dict[str, Branch]:
    """Return the branches that may affect a claim, under names that have no line numbers."""
    names: dict[Branch, str] = {}
    for action in (one for one in model.actions if one.name in influence.actions):
        for way in _ways(model, action):
            if variables_in(action.unfolded(way.test)) <= influence.symbols:
                names.setdefault(way.branch, f"branch {len(names)}")
    return {name: branch for branch, name in names.items()}


def sensors(
    model: Model,
    actions: Sequence[Action],
    names: Collection[str],
    known: Mapping[str, Branch],
) -> Iterator[Action]:
    """Yield sensors among some actions for the `names` of handlers, and of `known` branches.

    A sensor has that name as its `handler`. It ignores what a branch tests of clocks, which each
    derived model represents in its own way, so it may be enabled more often.
    """
    wanted = {known[name]: name for name in names if name in known}
    timed = timed_symbols(model)
    symbols = set(model.symbols) - timed
    for number, action in enumerate(actions):
        if action.skips or action.raises:
            continue
        guards = [(handler_name(action), action.guard)]
        for way in (way for way in _ways(model, action) if way.branch in wanted):
            given = {*action.parameters, *way.rounds} - timed_parameters(action, timed)
            test = _weakened(way.test, given, symbols)
            guard = conjunction((way.guard, exists(way.rounds, test)))
            guards.append((wanted[way.branch], guard))
        for index, (name, guard) in enumerate(guards):
            if name in names:
                first = refused(actions[:number], replace(action, guard=guard), asking=False)
                yield _sensor(first, f"{action.name} sensor {index}", name)


def asserting(sensor: Action) -> Action:
    """Return a sensor with the claim, under the name of its part, that it is never enabled."""
    return replace(sensor, assertions=(Assertion(sensor.handler, FALSE),))


def _weakened(test: Term, variables: Set[Var], symbols: Set[Symbol], holds: bool = True) -> Term:
    """Return what follows about some variables and symbols if a test `holds`, or does not."""
    if free_variables(test) <= variables and symbols_of(test) <= symbols:
        return test if holds else negation(test)
    match test:
        case Not():
            return _weakened(test.operand, variables, symbols, not holds)
        case Implies():
            return _weakened(Or((Not(test.left), test.right)), variables, symbols, holds)
        case And() | Or():
            join = conjunction if isinstance(test, And) == holds else disjunction
            return join(_weakened(part, variables, symbols, holds) for part in test.operands)
        case _:
            return TRUE


def _ways(model: Model, action: Action) -> Iterator[_Way]:
    if action.skips or action.raises:
        return
    has_calls = action.role in (*model.services, *(task.role for task in model.tasks))
    place = action.role, "" if has_calls else handler_name(action)
    for one in action.branches:
        branch = Branch(one.span, Outcome.TRUE if one.outcome else Outcome.FALSE, *place)
        yield _Way(branch, action.guard, one.condition, one.rounds)
    parts = conjuncts(action.guard)
    choices = (choice for choice in action.choices if choice.name not in dict(model.settings))
    chosen = {variable for choice in choices for variable in choice.variables}
    written = [part for part, _ in action.conditions]
    for number, (part, span) in enumerate(action.conditions):
        terms = action.unfolded(part)
        if (
            part in parts
            and part not in conjuncts(action.assumption)
            and all(chosen.isdisjoint(free_variables(term)) for term in terms)
            and any(one.sort == INT for term in terms for one in subterms(term))
            and span != action.span  # that is the deadline of its timer
        ):
            reached = conjunction(one for one in parts if one not in written[number:])
            yield _Way(Branch(span, Outcome.REFUSES, *place), reached, negation(part))


def _sensor(action: Action, name: str, part: str) -> Action:
    """Return an action without its effects. No handler has priority over a forged step."""
    # The fields of a message come from its history, and the others need a range.
    fields = () if isinstance(action.trigger, Received) else event_fields(action)
    assumed = (one for one in conjuncts(action.assumption) if one in conjuncts(action.guard))
    return Action(
        name=name,
        role=action.role,
        handler=part,
        node=action.node,
        trigger=Forged("", Sort(action.role), None, fields),
        choices=action.choices,
        contents=action.contents,
        parameters=action.parameters,
        guard=action.guard,
        updates=(),
        assertions=(),
        assumption=conjunction(assumed),
    )
