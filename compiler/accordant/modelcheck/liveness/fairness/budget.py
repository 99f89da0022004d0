"""Budgets: bounds on the crashes, requests and duplicates that the environment adds.

Each of these can add a message to a link or an amount to an integer, so without a bound no capacity
or range may be enough. A budget only removes steps. It removes none that fairness requires, so a
fair cycle of the bounded model is one of the original:

- A crash or a request needs one of its budget. A crash of a role that `stops` and a `fair` request
  are free, and so is the call of a public operation, which is never assumed to stop. All handlers
  of an event have the same condition, so none gives way to a later one.
- A *duplicate* is the delivery of a message that was not sent since its last delivery. Fair loss
  asks nothing of such a message. Only messages whose handlers can make something grow are counted.
- A timeout that sends on a link with a capacity waits while some link has more equal messages than
  there are duplicates, of a type that it sends or that answers one: a resend adds a duplicate too.
  It waits as for a full link, and so still counts as enabled.

A verdict that rests on a budget holds only within it, and states it.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace as changed
from itertools import pairwise
from typing import Final

from msgspec.structs import replace

from accordant.finite.domains import Row, Structure, computed_sorts, inputs, new_positions
from accordant.model.formulas.pending import POSITIONS, earlier_position
from accordant.model.system import Action, Crashed, Eventuality, Model, Requested, TimedOut, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    Apply,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    exists,
    implication,
    ite,
)
from accordant.modelcheck.executions import formals
from accordant.modelcheck.liveness.fairness import links
from accordant.modelcheck.liveness.fairness.reductions import leaves_out_executions
from accordant.modelcheck.sizes import BUDGETS, CRASHES, DUPLICATES, REQUESTS, Scope

_CHOICES: Final = ((2, 3, 1), (1, 2, 0))
"""The usual numbers for `BUDGETS`, and smaller ones for instances that stay too large or open."""

_OFFERED: Final = Symbol("offered", (INT,), BOOL, mutable=False)
"""The integers of requests. They stay few while the range grows to hold their sums."""


class Budget:
    """The `limits` of a scope, by their names in it. What is not among them is unbounded."""

    def __init__(self, claim: Eventuality, scope: Scope) -> None:
        self._claim = claim
        self.limits = {name: size for name, size in scope.sizes if name in BUDGETS}

    def choices(self, model: Model) -> list[dict[str, int]]:
        """Return the limits to try on what the environment can add to a model."""
        added = {self._spends(model, action) for action in model.actions}
        if _growing(model) or timers_wait(model):
            added.add(DUPLICATES)
        return [{n: k for n, k in zip(BUDGETS, one, strict=True) if n in added} for one in _CHOICES]

    def left(self, name: str) -> list[Symbol]:
        """Return the flags that say that at least 1, 2, … of a budget are left."""
        numbers = range(1, self.limits.get(name, 0) + 1)
        return [Symbol(f"{name} left: {n}", (), BOOL, mutable=True) for n in numbers]

    def prepared(self, model: Model, scope: Scope, start: Structure) -> Structure:
        """Return an initial state with the whole budget."""
        added = {s: frozenset[Row]({()}) for name in self.limits for s in self.left(name)}
        if self._offers(model):
            added[_OFFERED] = frozenset((value,) for value in scope.offered(model))
        return changed(start, relations={**start.relations, **added})

    @leaves_out_executions("see `left_out.budgets`")
    def bounded(self, model: Model) -> Model:
        """Return the model with the limits on crashes, requests and resends."""
        actions = []
        for action in model.actions:
            if (name := self._spends(model, action)) in self.limits:
                given = inputs(action) if name == REQUESTS else ()
                asked = {v for choice in action.choices for v in choice.variables}
                small = [Apply(_OFFERED, (v,)) for v in given if v not in asked]
                action = self._spending(action, name, FALSE, small)
            elif DUPLICATES in self.limits and (queues := _queues(model, action)):
                # No position is free. `FALSE` would not be part of the placement, and so would
                # disable the timeout.
                position = new_positions(model, action)[0]
                nowhere = Apply(POSITIONS.less, (position, position))
                waits = implication(self._crowded(queues), nowhere)
                guard, above = (conjunction((part, waits)) for part in (action.guard, action.above))
                action = replace(action, guard=guard, above=above)
            actions.append(action)
        model = links.with_relations(model, (*self.left(CRASHES), *self.left(REQUESTS)), actions)
        return replace(model, symbols=(*model.symbols, *[_OFFERED] * self._offers(model)))

    @leaves_out_executions("see `left_out.budgets`")
    def with_few_duplicates(self, model: Model) -> Model:
        """Return the model with the limit on the duplicates of default links."""
        if DUPLICATES not in self.limits:
            return model
        handlers = _growing(model)
        rows = {h: row for action in handlers for h, row, _ in links.deliveries(model, action)}
        new = {
            history: Symbol(f"new {history.name}", tuple(t.sort for t in row), BOOL, mutable=True)
            for history, row in rows.items()
        }
        actions = []
        for action in model.actions:
            if action in handlers:
                cases = list[Term]()
                for history, row, condition in links.deliveries(model, action):
                    assert isinstance(row[0], Var)
                    first = (Apply(new[history], row), links.is_faulty(model, row[0]))
                    cases.append(conjunction((condition, disjunction(first))))
                action = self._spending(action, DUPLICATES, disjunction(cases))
            actions.append(links.noting(model, action, new))
        return links.with_relations(model, (*new.values(), *self.left(DUPLICATES)), actions)

    def _spends(self, model: Model, action: Action) -> str:
        """Return the name of the budget from which every such step is paid, if there is one."""
        if isinstance(action.trigger, Requested):
            is_counted = action.trigger.request in counted_requests(model, self._claim)
            return REQUESTS if is_counted else ""
        return CRASHES if action.trigger == Crashed(stops=False) else ""

    def _offers(self, model: Model) -> bool:
        requests = (a for a in model.actions if self._spends(model, a) == REQUESTS)
        return REQUESTS in self.limits and any(map(inputs, requests))

    def _spending(self, action: Action, name: str, free: Term, also: Sequence[Term] = ()) -> Action:
        left: list[Term] = [*(Apply(symbol, ()) for symbol in self.left(name)), FALSE]
        updates = (
            Update(symbol, (), ite(free, own, more))
            for symbol, (own, more) in zip(self.left(name), pairwise(left), strict=True)
        )
        guard = conjunction((action.guard, disjunction((free, left[0])), *also))
        return replace(action, guard=guard, updates=(*action.updates, *updates))

    def _crowded(self, queues: Mapping[Symbol, int]) -> Term:
        """Return that some link has too many equal messages."""
        cases = []
        for symbol, column in queues.items():
            row = formals(symbol.arguments)
            at = [Var(f"copy {n}", row[column].sort) for n in range(self.limits[DUPLICATES] + 1)]
            copies = (Apply(symbol, (*row[:column], one, *row[column + 1 :])) for one in at)
            ascending = (earlier_position(*pair) for pair in pairwise(at))
            others = (*row[:column], *row[column + 1 :])
            cases.append(exists((*others, *at), conjunction((*copies, *ascending))))
        return disjunction(cases)


def counted_requests(model: Model, claim: Eventuality) -> list[str]:
    """Return the names of the requests that a budget limits."""
    of_calls = (name for site in model.calls for name in site.requests)
    free = {*claim.fair, *of_calls, *(one.request for one in model.public)}
    return [one.name for one in model.requests if one.name not in free]


def timers_wait(model: Model) -> bool:
    """Whether a limit on duplicates makes some timer wait for a crowded link."""
    return any(_queues(model, action) for action in model.actions)


def _queues(model: Model, action: Action) -> Mapping[Symbol, int]:
    """Return the pending relations that a timeout can fill, each with its column of positions."""
    if not (isinstance(action.trigger, TimedOut) and new_positions(model, action)):
        return {}
    sent = {effect.name for effect in action.effects if effect.kind == "send"}
    sent |= {last for first, last in links.causes(model) if first in sent}
    own = (link for link in model.links if link.reliable or link.order == "fifo")
    return {p.symbol: p.position for link in own if link.message in sent for p in link.pending}


def _growing(model: Model) -> list[Action]:
    """Return the handlers of the messages whose duplicates may fill a link or leave a range."""
    computed = computed_sorts(model)

    def grows(action: Action) -> bool:
        stores = any(update.symbol.result in computed for update in action.updates)
        return stores or bool(new_positions(model, action))

    return [a for own in links.channels(model).values() if any(map(grows, own)) for a in own]
