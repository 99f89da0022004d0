"""The steps of all executions, with `armed`.

For safety, a model can leave out the steps that change nothing but timers, or nothing at all. For
liveness they count: a node that ignores an event has taken it.
"""

from collections.abc import Iterator

from msgspec.structs import replace

from accordant.model.liveness.events import Events
from accordant.model.liveness.step import Step, removal
from accordant.model.probes import has_quantifiers
from accordant.model.system import Action
from accordant.model.term import FALSE, TRUE, Term, conjunction, disjunction, implication, negation


def all_steps(events: Events) -> list[Step]:
    """Return the model's actions, its crashes that only lose timers, and the ignored events."""
    ignoring = [_ignoring(events, idle) for idle in _idle_actions(events)]
    actions = *events.context.actions, *events.timers.crashes(), *ignoring
    steps = [_with_timers(events, action) for action in actions]
    return [step for step in steps if step.action.guard != FALSE]


def _idle_actions(events: Events) -> Iterator[Action]:
    yield from events.timers.idle_actions()
    yield from events.messages.idle_actions()


def _ignoring(events: Events, idle: Action) -> Action:
    """Return the action that takes a timeout or message which no handler accepts."""
    cases = []
    fired = []
    for event, condition in events.taken_by(idle).items():
        is_there: Term = TRUE  # `_with_timers` adds that a timer is armed
        if event.symbol in events.timers.symbols:
            fired.append(removal(event.symbol, event.arguments))
        else:
            is_there = events.messages.was_sent(event)
        accepted = events.accepts(event, events.takers[event.symbol])
        cases.append(conjunction((condition, is_there, negation(accepted))))
    guard = conjunction((events.context.in_phase(idle.node, "Up"), disjunction(cases)))
    return replace(idle, guard=guard, arming=tuple(fired))


def _with_timers(events: Events, action: Action) -> Step:
    """Return an action as a step that updates `armed`, and in which only an armed timer fires.

    Its assertions are proved, and so can be assumed. We take the cheap ones.
    """
    taken = events.taken_by(action)
    armed = (event for event in taken if event.symbol in events.timers.symbols)
    proved = (one.formula for one in action.assertions if not has_quantifiers(one.formula))
    guard = conjunction((*armed, action.guard, *_is_first_handler(events, action), *proved))
    updates = *action.updates, *events.timers.changed_by(action)
    return Step(replace(action, guard=guard, updates=updates, arming=(), assertions=()), taken)


def _is_first_handler(events: Events, action: Action) -> Iterator[Term]:
    """Yield that no earlier handler accepts a message or timeout: code tries them in order."""
    if action.skips:
        return
    for event, condition in events.taken_by(action).items():
        if event.symbol in events.messages.symbols or event.symbol in events.timers.symbols:
            takers = events.takers[event.symbol]
            earlier = [one for one in takers[: takers.index(action)] if not one.questions]
            yield implication(condition, negation(events.accepts(event, earlier)))
