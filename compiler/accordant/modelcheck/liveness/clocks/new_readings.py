"""Fairness to messages, questions and calls that have ever new readings.

Fairness is owed to what is repeated: a message that is sent infinitely often, or a question or call
with the same arguments. Zones cannot tell whether a reading is the same as in an earlier turn. But
if only finitely many steps put new values into its class, then one of them is repeated.

So a step that may make such a value *excuses* the event: a cycle with that step owes it nothing.
That keeps all executions. A lasso that relies on it is real only if the readings are ever new.

Without such a step, a cycle may be fair to an event for one reading, and starve it for another that
it also repeats. So such a lasso counts only if the event has the same readings throughout a turn.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace as changed
from itertools import product

from msgspec.structs import replace

from accordant.finite.domains.clock_taint import (
    arbitrary_inputs,
)
from accordant.finite.domains.integer_classes import IntegerClasses
from accordant.finite.domains.integers import inputs
from accordant.model.system import (
    Action,
    TimedOut,
    Update,
)
from accordant.model.term import (
    TRUE,
    Symbol,
    Var,
)
from accordant.modelcheck.liveness.fairness import GROUPS, Event, Labelled
from accordant.modelcheck.liveness.reductions import keeps_all_executions
from accordant.modelcheck.untimed import formals


def owed_if_repeated(asked: Labelled) -> Iterator[Event]:
    """Yield the events to which fairness is owed only if they are repeated."""
    steps = asked.model.actions[: asked.actions]
    for event in asked.events:
        is_owed = event.history is None or any(event.symbol("can") in a.changed for a in steps)
        if event.finite and is_owed:
            yield event


def excused(asked: Labelled, classes: IntegerClasses) -> dict[Event, set[str]]:
    """Return the events that can be excused, each with the names of the actions that do it."""
    steps = asked.model.actions[: asked.actions]
    found = {}
    for event in owed_if_repeated(asked):
        columns = product(map(event.symbol, GROUPS), range(len(event.columns)))
        own = classes.timed.intersection(map(classes.find, columns))
        makers = {
            at for slot, at, term in classes.sources if slot in own and classes.is_timed(at, term)
        }
        for action in steps:
            if any(classes.find((action.name, v)) in own for v in _from_outside(action)):
                makers.add(action.name)
        if makers:
            found[event] = makers
    return found


def repeating(event: Event) -> Symbol:
    """Return the label of the steps that make an event owed."""
    return event.symbol("took" if event.history is None else "sent")


def excusing(action: Action, events: Iterable[Event]) -> Action:
    """Return an action whose labels satisfy fairness to some events."""
    updates = {update.symbol: update for update in action.updates}
    for event in events:
        for group in ("sent",) if event.history is None else ("took", "sent"):
            updates[event.symbol(group)] = Update(event.symbol(group), formals(event.columns), TRUE)
    return replace(action, updates=tuple(updates.values()))


@keeps_all_executions("it asks less of a fair execution")
def without_fair_loss(asked: Labelled) -> Labelled:
    """Return a labelled model in which each step that sends a lossy message excuses it."""
    events = [event for event in owed_if_repeated(asked) if event.history is not None]
    actions = (
        excusing(action, (event for event in events if event.symbol("sent") in action.changed))
        for action in asked.model.actions
    )
    return changed(asked, model=replace(asked.model, actions=tuple(actions)))


def _from_outside(action: Action) -> set[Var]:
    given = inputs(action) if not isinstance(action.trigger, TimedOut) else ()
    return arbitrary_inputs(action).union(given)
