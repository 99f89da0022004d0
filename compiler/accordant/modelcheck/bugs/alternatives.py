"""Enumerates counterexamples to one claim that use different sets of actions.

The *kind* of an execution is the set of its actions. The search is repeated without one action of a
known kind, then also without one of the next kind found, and so on. This is Reiter's hitting-set
tree (A Theory of Diagnosis from First Principles, 1987). No execution has all the actions of an
earlier one. In the end there is one for each minimal set of actions that suffices for a violation,
as far as the search can tell. Crashes are actions too, and are removed first.
"""

from collections import deque
from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from accordant.deadline import allowance
from accordant.model.system import Action, Crashed, Model, Recovered
from accordant.model.term import FALSE, Apply, Symbol, conjuncts, symbols_of
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.verdict import Reachable

_SHARE = 0.125
"""Of the work that is left, so much goes into one search."""

_LEAST = 2.0
"""The least work of a search."""


def kind(execution: Reachable) -> frozenset[str]:
    """Return the names of the actions that an execution takes."""
    return frozenset(step.action.name for step in execution.trace.steps)


def other_kinds(model: Model, first: Reachable, work: float) -> Iterator[Reachable]:
    """Yield executions that break what `first` breaks, each of another kind than all before.

    If a scenario has led to the first, the next is what is found without it.
    """
    deadline = allowance(work)
    plain = model.without_instances
    known = [kind(first)]
    if first.trace.named:
        execution = ViolationSearch(plain).find_violation(first.name, max(_LEAST, _SHARE * work))
        if isinstance(execution, Reachable) and kind(execution) not in known:
            known.append(kind(execution))
            yield execution
    waiting = deque([frozenset[str]()])
    asked = set(waiting)
    while waiting:
        without = waiting.popleft()
        found = next((names for names in known if without.isdisjoint(names)), None)
        if found is None:
            if deadline.remaining <= 0:
                return
            rest = _live(model, [a for a in model.actions if a.name not in without])
            if not _can_violate(model, first.name, rest):
                continue
            share = min(deadline.work_left, max(_LEAST, _SHARE * deadline.work_left))
            execution = ViolationSearch(replace(plain, actions=rest)).find_violation(
                first.name, share
            )
            if not isinstance(execution, Reachable):
                continue
            found = kind(execution)
            known.append(found)
            yield execution
        for name in _removable(model, first.name, found):
            if (further := without | {name}) not in asked:
                asked.add(further)
                waiting.append(further)


def _live(model: Model, actions: Sequence[Action]) -> tuple[Action, ...]:
    """Return the actions that remain once those that can never be enabled are removed.

    Such an action needs a relation that stays empty, such as a message that nobody sends, or is a
    recovery without a crash.
    """
    empty = {update.symbol for update in model.initial if update.value == FALSE}
    live = tuple(actions)
    while True:
        crashing = {action.role for action in live if isinstance(action.trigger, Crashed)}
        made = frozenset[Symbol]().union(*(map(_changed, live)))
        left = tuple(
            action
            for action in live
            if not (isinstance(action.trigger, Recovered) and action.role not in crashing)
            and not any(
                isinstance(part, Apply) and part.symbol in empty and part.symbol not in made
                for part in conjuncts(action.guard)
            )
        )
        if left == live:
            return live
        live = left


def _changed(action: Action) -> frozenset[Symbol]:
    """Return the symbols to which an action may give a value other than the initial one.

    For a crash, that is only the node's phase.
    """
    if not isinstance(action.trigger, Crashed):
        return action.changed
    return frozenset(symbol for symbol in action.changed if symbol.kind == "phase")


def _can_violate(model: Model, claim: str, actions: Sequence[Action]) -> bool:
    """Whether some action changes a symbol of the property, or has the assertion."""
    formula = next((p.formula for p in model.properties if p.name == claim), None)
    if formula is None:
        return any(assertion.name == claim for a in actions for assertion in a.assertions)
    mentioned = symbols_of(formula)
    return any(_changed(action) & mentioned for action in actions)


def _removable(model: Model, claim: str, names: frozenset[str]) -> Iterator[str]:
    """Yield the actions to try removing, crashes first. That of a failed assertion must stay."""
    actions = [action for action in model.actions if action.name in names]
    actions.sort(key=lambda action: not isinstance(action.trigger, Crashed))
    for action in actions:
        if all(assertion.name != claim for assertion in action.assertions):
            yield action.name
