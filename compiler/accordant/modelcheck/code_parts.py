"""The parts of a spec's code that a check should have run: its handlers, and their branches.

A *branch* is an outcome of an `if`, or the case that a limit in a guard, like `size(s) < 5`, keeps
its handler from running. A *sensor* for a part is an action that changes nothing, and is enabled
wherever generated code would run that part. Graphs, searches and proofs all ask about sensors.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from enum import Enum, auto
from typing import NamedTuple

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.finite.domains.clock_taint import timed_parameters, timed_symbols
from accordant.finite.steps.priority import event_fields, refused
from accordant.model.system import Action, Assertion, Forged, Model, Received
from accordant.model.term import (
    FALSE,
    AtMost,
    Sort,
    Sum,
    Term,
    Var,
    conjunction,
    conjuncts,
    exists,
    free_variables,
    negation,
    subterms,
    symbols_of,
)
from accordant.modelcheck.handlers import handler_name, handlers
from accordant.modelcheck.influence import Influence, variables_in


class Outcome(Enum):
    """What happens to a condition in a branch."""

    TRUE = auto()
    FALSE = auto()
    REFUSES = auto()


class Branch(NamedTuple):
    """An outcome of the condition at `span`, in any of the actions that have that code."""

    span: Span
    outcome: Outcome


class _Way(NamedTuple):
    """An action takes a `branch` where its `guard` holds, and its `test` for some `rounds`."""

    branch: Branch
    guard: Term
    test: Term
    rounds: tuple[Var, ...] = ()


def branches(model: Model, influence: Influence) -> dict[str, Branch]:
    """Return the branches that may affect a claim, under names that have no line numbers."""
    names: dict[Branch, str] = {}
    for action in handlers(model).values():
        for way in _ways(action) if action.name in influence.actions else ():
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
    for number, action in enumerate(actions):
        if action.skips or action.raises:
            continue
        guards = [(handler_name(action), action.guard)]
        for way in (way for way in _ways(action) if way.branch in wanted):
            given = {*action.parameters, *way.rounds} - timed_parameters(action, timed)
            tests = (
                part
                for part in conjuncts(way.test)
                if free_variables(part) <= given
                if symbols_of(part) <= set(model.symbols) - timed
            )
            guard = conjunction((way.guard, exists(way.rounds, conjunction(tests))))
            guards.append((wanted[way.branch], guard))
        for index, (name, guard) in enumerate(guards):
            if name in names:
                first = refused(actions[:number], replace(action, guard=guard), asking=False)
                yield _sensor(first, f"{action.name} sensor {index}", name)


def asserting(sensor: Action) -> Action:
    """Return a sensor with the claim, under the name of its part, that it is never enabled."""
    return replace(sensor, assertions=(Assertion(sensor.handler, FALSE),))


def _ways(action: Action) -> Iterator[_Way]:
    for one in action.branches:
        branch = Branch(one.span, Outcome.TRUE if one.outcome else Outcome.FALSE)
        yield _Way(branch, action.guard, one.condition, one.rounds)
    parts = conjuncts(action.guard)
    chosen = {variable for choice in action.choices for variable in choice.variables}
    written = [part for part, _ in action.conditions]
    for number, (part, span) in enumerate(action.conditions):
        terms = action.unfolded(part)
        if (
            part in parts
            and part not in conjuncts(action.assumption)
            and all(chosen.isdisjoint(free_variables(term)) for term in terms)
            and any(isinstance(one, AtMost | Sum) for term in terms for one in subterms(term))
            and span != action.span  # that is the deadline of its timer
        ):
            reached = conjunction(one for one in parts if one not in written[number:])
            yield _Way(Branch(span, Outcome.REFUSES), reached, negation(part))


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
