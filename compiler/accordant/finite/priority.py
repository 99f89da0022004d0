"""Rivals: handlers of one event, of which the first that accepts it takes it.

The guards of a model do not say so: a proof holds for whichever of them takes the event. But an
execution that is said to happen must be one of the generated code, which asks them in order.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping, Sequence

from msgspec.structs import replace

from accordant.finite.structure import Structure, Value
from accordant.finite.successors import machine
from accordant.model.forms import numbered, rename
from accordant.model.system import (
    Action,
    FieldParameters,
    Forged,
    Model,
    Received,
    Requested,
    TimedOut,
)
from accordant.model.term import (
    Var,
    conjunction,
    equal,
    exists,
    free_variables,
    implication,
    negation,
)


class Rivals:
    """For each action by name, the `earlier` handlers of its event.

    Those that depend on an answer are not among them: they may leave the event to the next.
    """

    def __init__(self, model: Model, copies: Mapping[str, str] | None = None) -> None:
        """`copies`: the names of actions that do more than those of the model, with these."""
        self._machine = machine(model)
        own = {action.name: _earlier(model, action) for action in model.actions}
        names = copies or {name: name for name in own}
        self.earlier = {copy: own[name] for copy, name in names.items()}
        self._takers = {
            name: [taker for rival in rivals for taker in rival.takers]
            for name, rivals in self.earlier.items()
        }

    def take(self, state: Structure, action: Action, arguments: Mapping[Var, Value]) -> bool:
        """Whether an earlier handler accepts the event of a step, whatever it might ask."""
        for earlier in self._takers[action.name]:
            known = {earlier.node: arguments[action.node]}
            for own, other in zip(event_inputs(action), event_inputs(earlier), strict=True):
                known[other] = arguments[own]
            if any(True for _ in self._machine.enabled(earlier, state, known)):
                return True
        return False


def refused(actions: Sequence[Action], last: Action, asking: bool = True) -> Action:
    """Return an action, which comes after `actions`, for the case that none accepts its event.

    `Rivals` see to that, except for handlers that ask. Their answers become parameters. Without
    `asking`, the guard says what `Rivals` would see to.
    """
    event = (last.node, *event_inputs(last))
    guard, choices = [last.guard], list(last.choices)
    for handler in actions:
        asked = [choice for choice in handler.choices if choice.kind == "ask"]
        if bool(asked) != asking or (handler.role, event_key(handler)) != (
            last.role,
            event_key(last),
        ):
            continue
        own = {p: Var(f"{p.name} of {handler.name}", p.sort) for p in handler.parameters}
        own |= zip((handler.node, *event_inputs(handler)), event, strict=True)
        choices += (replace(c, variables=tuple(own[v] for v in c.variables)) for c in asked)
        given = {*event, *(v for choice in choices for v in choice.variables)}
        for taker in handler.takers:
            options = [content for content in taker.contents if content.value is None]
            shared = taker.definitions_in(taker.guard, *(content.formula for content in options))
            parts = [implication(exists(c.variables, c.formula), c.formula) for c in options]
            body = conjunction((taker.guard, *parts, *map(equal, shared, shared.values())))
            read = free_variables(body)
            accepts = exists(
                [p for p in taker.parameters if p in read and own[p] not in given], body
            )
            guard.append(negation(rename(accepts, numbered(f"{handler.name} {len(guard)}."), own)))
    answers = (v for choice in choices[len(last.choices) :] for v in choice.variables)
    parameters = (*last.parameters, *answers)
    return replace(last, choices=tuple(choices), parameters=parameters, guard=conjunction(guard))


def event_fields(action: Action) -> tuple[FieldParameters, ...]:
    """Return the parameters for the fields that come with the event of an action."""
    trigger = action.trigger
    return trigger.fields if isinstance(trigger, Received | Requested | TimedOut | Forged) else ()


def _earlier(model: Model, action: Action) -> tuple[Action, ...]:
    """Return the earlier handlers of the same event that do not depend on an answer."""
    earlier = model.actions[: model.actions.index(action)]
    return tuple(
        other
        for other in earlier
        if other.role == action.role
        and event_key(other) == event_key(action)
        and not any(choice.kind == "ask" for choice in other.choices)
    )


def event_key(action: Action) -> Hashable:
    """Return what the handlers of one role share if they are for the same kind of event."""
    match action.trigger:
        case Received(message=name, sender=sender):
            return "message", name, sender.sort
        case Requested(request=name):
            return "request", name
        case TimedOut(timer=name):
            return "timeout", name
        case Forged():
            return "forge", action.name  # no other handler is in its way
        case _:
            return type(action.trigger).__name__


def event_inputs(action: Action) -> list[Var]:
    """Return the parameters that come with an event, in an order that is the event's own."""
    found = [action.trigger.sender] if isinstance(action.trigger, Received) else []
    for field in event_fields(action):
        found += [*field.variables] if field.present is None else [field.present, *field.variables]
    return found
