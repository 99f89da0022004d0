"""Handler priority: of the handlers for one event, the first that accepts it takes it.

The model's guards ignore priority, so a proof holds whichever handler takes the event. But a
reported execution must be one of the generated code, which tries the handlers in order.
"""

from collections.abc import Hashable, Mapping, Sequence

from msgspec.structs import replace

from accordant.finite.domains import Structure, Value
from accordant.finite.steps.successors import machine
from accordant.model.answers import new_answers, well_typed
from accordant.model.formulas.forms import numbered, rename
from accordant.model.system import (
    Action,
    Choice,
    FieldParameters,
    Forged,
    Model,
    Received,
    Requested,
    TimedOut,
)
from accordant.model.term import (
    INT,
    Term,
    Var,
    conjunction,
    conjuncts,
    equal,
    exists,
    free_variables,
    implication,
    negation,
)


class HandlerPriority:
    """For each action by name, the `earlier` handlers of its event.

    `takers` are all the ways in which these can accept it. Those that depend on an answer are
    not among them: they may leave the event to the next.
    """

    def __init__(self, model: Model, copies: Mapping[str, str] | None = None) -> None:
        """`copies` maps the names of extended actions to those of the model's actions."""
        self._machine = machine(model)
        own = {action.name: _earlier(model, action) for action in model.actions}
        names = copies or {name: name for name in own}
        self.earlier = {copy: own[name] for copy, name in names.items()}
        self.takers = {
            name: [taker for handler in handlers for taker in handler.takers]
            for name, handlers in self.earlier.items()
        }

    def take(self, state: Structure, action: Action, arguments: Mapping[Var, Value]) -> bool:
        """Whether an earlier handler accepts the event of a step, whatever it might ask."""
        for earlier in self.takers[action.name]:
            known = {earlier.node: arguments[action.node]}
            for own, other in zip(event_inputs(action), event_inputs(earlier), strict=True):
                known[other] = arguments[own]
            if any(True for _ in self._machine.enabled(earlier, state, known)):
                return True
        return False


def refused(actions: Sequence[Action], last: Action, asking: bool = True) -> Action:
    """Return the action `last`, restricted to the case that none of `actions` accepts its event.

    With `asking` it covers the handlers that ask, whose answers become parameters. Without, it
    covers the others, as `HandlerPriority` does.
    """
    event = (last.node, *event_inputs(last))
    guard, choices, asked = [last.guard], list[Choice](), dict[str, Choice]()
    new_answers(last, {p: p for p in last.parameters}, asked)
    for handler in actions:
        if asks(handler) != asking or not same_event(handler, last):
            continue
        own = {p: Var(f"{p.name} of {handler.name}", p.sort) for p in handler.parameters}
        own |= zip((handler.node, *event_inputs(handler)), event, strict=True)
        choices += new_answers(handler, own, asked)
        given = {*event, *(v for choice in asked.values() for v in choice.variables)}
        for taker in handler.takers:
            accepts = enabling(taker, [p for p in taker.parameters if own[p] not in given])
            guard.append(negation(rename(accepts, numbered(f"{handler.name} {len(guard)}."), own)))
    return replace(
        last,
        choices=(*last.choices, *choices),
        parameters=(*last.parameters, *(v for choice in choices for v in choice.variables)),
        guard=conjunction((*guard, well_typed(choices))),
    )


def with_earlier_answers(actions: Sequence[Action], action: Action) -> Action:
    """Return one of the `actions` with the answers on which earlier handlers that ask decline.

    With `HandlerPriority` for the others, it then has only the steps that generated code can take.
    """
    if action.span is None or action.skips:  # no handler; its guard says so already
        return action
    earlier = [a for a in actions[: actions.index(action)] if asks(a) and same_event(a, action)]
    if not earlier:
        return action
    whole = refused(earlier, action)
    added = (replace(choice, declined=True) for choice in whole.choices[len(action.choices) :])
    return replace(whole, choices=(*action.choices, *added))


def after_questions(actions: Sequence[Action], action: Action) -> Action:
    """Return the action of `with_earlier_answers`, with a quantifier in place of new parameters.

    An integer stays a parameter: a quantifier tries only those that guard it, and nothing does.
    """
    whole = with_earlier_answers(actions, action)
    answers = whole.parameters[len(action.parameters) :]
    if whole is action or any(answer.sort == INT for answer in answers):
        return whole
    own = conjuncts(action.guard)
    declined = conjunction(part for part in conjuncts(whole.guard) if part not in own)
    return replace(action, guard=conjunction((action.guard, exists(answers, declined))))


def enabling(action: Action, hidden: Sequence[Var]) -> Term:
    """Return that an action is enabled for some values of its `hidden` parameters."""
    options = [content for content in action.contents if content.value is None]
    shared = action.definitions_in(action.guard, *(content.formula for content in options))
    parts = [implication(exists(c.variables, c.formula), c.formula) for c in options]
    body = conjunction((action.guard, *parts, *map(equal, shared, shared.values())))
    read = free_variables(body)
    return exists([p for p in hidden if p in read], body)


def asks(action: Action) -> bool:
    """Whether a step has answers to its own questions among its parameters."""
    return any(choice.kind == "ask" and not choice.declined for choice in action.choices)


def same_event(one: Action, other: Action) -> bool:
    """Whether two actions are for the same kind of event at the same role."""
    return one.role == other.role and event_key(one) == event_key(other)


def event_fields(action: Action) -> tuple[FieldParameters, ...]:
    """Return the parameters for the fields that come with the event of an action."""
    trigger = action.trigger
    return trigger.fields if isinstance(trigger, Received | Requested | TimedOut | Forged) else ()


def _earlier(model: Model, action: Action) -> tuple[Action, ...]:
    """Return the earlier handlers of the same event that do not depend on an answer.

    A fresh value is no answer here: there always is one.
    """
    earlier = (
        one for one in model.actions[: model.actions.index(action)] if same_event(one, action)
    )
    if model.draws:
        earlier = (
            replace(one, choices=tuple(c for c in one.choices if c.name not in model.draws))
            for one in earlier
        )
    return tuple(other for other in earlier if not asks(other))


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
    """Return the parameters that come with an event, in the same order for all its handlers."""
    found = [action.trigger.sender] if isinstance(action.trigger, Received) else []
    for field in event_fields(action):
        found += [*field.variables] if field.present is None else [field.present, *field.variables]
    return found
