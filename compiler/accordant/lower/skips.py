"""The steps in which a node consumes an event that no handler accepts."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from accordant.check import checked
from accordant.lower.handlers import HandlerScope
from accordant.lower.storage import Storage
from accordant.lower.values import (
    Names,
    Scalar,
)
from accordant.model import system
from accordant.model.substitute import bound_variables, exists_conjunction, substitute
from accordant.model.system import (
    Action,
    Trigger,
)
from accordant.model.tags import padded
from accordant.model.term import (
    Element,
    Sort,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    exists,
    negation,
)


def skip_actions(
    storage: Storage, protocol: checked.Protocol, role: checked.Role, handled: Sequence[Action]
) -> Iterator[Action]:
    """Yield the actions by which a node is up though no start or recover handler is enabled."""
    triggers: tuple[tuple[str, str, Trigger], ...] = (
        ("start", "Fresh", system.Started()),
        ("recover", "Down", system.Recovered()),
    )
    for event, phase, trigger in triggers:
        handlers = [action for action in handled if action.trigger == trigger]
        if not handlers:
            continue
        names = Names()
        node = names.fresh("self", Sort(role.type.name))
        for action in handlers:
            names.avoid(bound_variables(action.guard))
            names.avoid(v for content in action.contents for v in bound_variables(content.formula))
        scope = HandlerScope(storage, names, role.type.name, node)
        place = (role.type.name, "phase")
        present = scope.now[place]
        assert isinstance(present, Scalar)
        due = equal(present.term, Element(phase, present.term.sort))
        takers = [taker for action in handlers for taker in action.takers]
        blocked = [disabled(scope, taker) for taker in takers]
        if negation(due) in blocked:
            continue  # a handler that takes the event whatever the state is
        scope.now[place] = Scalar(Element("Up", present.term.sort))
        results = {question.name: question.result for question in protocol.questions}
        answers = [padded(storage.shapes.of(results[c.name]), c.variables) for c in scope.choices]
        yield Action(
            name=f"{role.type.name}.skip_{event}",
            role=role.type.name,
            handler=f"skip_{event}",
            node=node,
            trigger=trigger,
            choices=tuple(scope.choices),
            contents=(),
            parameters=tuple(scope.parameters),
            guard=conjunction((due, *answers, *blocked)),
            updates=tuple(scope.updates()),
            assertions=(),
            span=role.span,
        )


def disabled(scope: HandlerScope, action: Action) -> Term:
    """Return the formula that an action is not enabled; answers become parameters."""
    fresh = {v: scope.names.fresh(v.name, v.sort) for v in action.parameters if v != action.node}
    renamed: dict[Var, Term] = {action.node: scope.stepping, **fresh}
    asked: set[Var] = set()
    for choice in action.choices:
        if choice.kind == "ask":
            variables = tuple(fresh[v] for v in choice.variables)
            scope.parameters.extend(variables)
            scope.choices.append(system.Choice("ask", choice.name, variables))
            asked.update(variables)
    conditions = [substitute(action.guard, renamed)]
    needed = action.definitions_in(action.guard)
    for content in action.contents:
        if content.value is not None and content.variables[0] not in needed:
            continue
        formula = substitute(content.formula, renamed)
        others = {fresh[v]: scope.names.fresh(v.name, v.sort) for v in content.variables}
        some = exists(others.values(), substitute(formula, others))
        conditions.append(disjunction((formula, negation(some))))
    chosen = [v for v in fresh.values() if v not in asked]
    return negation(exists_conjunction(chosen, conditions))
