"""Fairness to the calls of tasks; `typecheck/tasks/rewrite.py` has the steps of a call.

A call that a correct node awaits must end. Each of `runs`, `answered` and `unknown` shows an event
of its own as enabled, so that it is seen if the instance lacks a value for one. Either end of the
call takes all three, and so no particular outcome is required.

A call that is repeated for ever is answered infinitely often. That is a finite event of the site,
node, keys and arguments, which `unknown` takes and `answered` sends.

`delayed` and `lands` have no events. A landing removes its row, so a cycle has one only if it also
delays that call.
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from accordant.finite.steps import event_inputs
from accordant.model.system import Action, CallSite, Model, Requested
from accordant.model.term import (
    Apply,
    Element,
    Equal,
    Symbol,
    Term,
    Var,
    free_variables,
    subterms,
    symbols_of,
)

OUTCOMES: Final = ("runs", "answered", "unknown")
"""The steps by which an awaited call advances."""


class CallStep(NamedTuple):
    """What an action does to a call at a `site`: one of `OUTCOMES`, or `delayed`.

    `awaits` is the task's variable, at the caller and the keys.
    """

    site: CallSite
    outcome: str
    awaits: Apply

    @property
    def caller(self) -> Var:
        """The parameter for the node that has made the call."""
        node = self.awaits.arguments[0]
        assert isinstance(node, Var)
        return node


def call_step(model: Model, action: Action) -> CallStep | None:
    """Return what an action does to a call that a task awaits, if anything."""
    request = action.trigger.request if isinstance(action.trigger, Requested) else None
    for site in model.calls if request else ():
        if request in (names := site.requests[:-1]):
            outcome = (*OUTCOMES, "delayed")[names.index(request)]
            parts = (part for term in action.unfolded(action.guard) for part in subterms(term))
            tests = (_tested(part, site.label) for part in parts)
            return next((CallStep(site, outcome, one) for one in tests if one is not None), None)
    return None


def _tested(term: Term, label: str) -> Apply | None:
    sides = (term.left, term.right) if isinstance(term, Equal) else ()
    return next(
        (s for s in sides if isinstance(s, Apply) and Element(label, s.sort) in sides), None
    )


def named(model: Model, action: Action) -> str:
    """Return the name of an action; of a step of a call, as a scenario has it."""
    request = action.trigger.request if isinstance(action.trigger, Requested) else ""
    for site in (site for site in model.calls if request in site.requests):
        outcome = (*OUTCOMES, "delayed", "lands")[site.requests.index(request)]
        return f"{site.service}.{site.operation} {outcome}"
    return action.name


def is_late(model: Model, action: Action) -> bool:
    """Whether an action delays a call, or lets a delayed one land."""
    names = {name for site in model.calls for name in (site.delayed, site.lands)}
    return isinstance(action.trigger, Requested) and action.trigger.request in names


def delays(model: Model) -> Iterator[tuple[CallSite, Symbol, Symbol]]:
    """Yield each site whose calls can be delayed, its task's flag for that, and the late calls."""
    for action in model.actions:
        if (step := call_step(model, action)) and step.outcome == "delayed" and not action.raises:
            call = event_inputs(action)[0]
            (flag,) = action.changed & symbols_of(action.assumption)
            late = next(u.symbol for u in action.updates if call in free_variables(u.value))
            yield step.site, flag, late
