"""The events of all kinds: which handlers accept them, and when fairness awaits them.

A step such as `never armed(c.retry)` argues that something must happen, which would lead to a
contradiction. That is sound only if every fair execution makes it happen. A timer need not fire if
the claim says `without retry`, if its node is Byzantine, or while its handler has a false `assume`.
`why_unfair` finds the reasons that rule out a whole kind of event. `awaited` is the formula for
those that depend on the state.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence

from msgspec.structs import replace

from accordant.model.answers import may_decline
from accordant.model.formulas import forms
from accordant.model.formulas.substitute import exists_conjunction
from accordant.model.liveness.calls import Calls
from accordant.model.liveness.context import Context
from accordant.model.liveness.fresh import always_met
from accordant.model.liveness.inputs import Answers, Requests
from accordant.model.liveness.kind import EventKind, InFlight
from accordant.model.liveness.messages import Messages
from accordant.model.liveness.step import contents_of
from accordant.model.liveness.symbols import row_of
from accordant.model.liveness.timers import Deadlines, Timers
from accordant.model.system import Action
from accordant.model.term import (
    TRUE,
    Apply,
    Symbol,
    Term,
    conjunction,
    disjunction,
    equal,
    implication,
    negation,
)


class Events:
    """The events of a claim, whose proof has `mentioned` some symbols."""

    def __init__(self, context: Context, mentioned: Collection[Symbol]) -> None:
        self.context = context
        self.answers = Answers(context, mentioned)
        self.requests = Requests(context)
        self.timers = Timers(context)
        self.messages = Messages(context)
        self.calls = Calls(context)
        self._kinds: tuple[EventKind, ...] = (
            self.answers,
            self.requests,
            self.timers,
            self.messages,
            self.calls,
            Deadlines(context),
        )
        self._kind_of = {symbol: kind for kind in self._kinds for symbol in kind.symbols}
        self.takers = defaultdict[Symbol, list[Action]](list)
        for action in context.actions:
            for event in self.taken_by(action):
                self.takers[event.symbol].append(action)

    def taken_by(self, action: Action) -> dict[Apply, Term]:
        """Return the events that an action takes, each with the condition that it is that one."""
        return {e: when for kind in self._kinds for e, when in kind.taken_by(action).items()}

    def event_of(self, formula: Term) -> Apply | None:
        """Return the event that is yet to happen while a formula holds, if it is about one."""
        for kind in self._kinds:
            if (event := kind.event_of(formula)) is not None:
                return event
        return None

    def in_flight(self) -> Iterator[InFlight]:
        """Yield the events that take no time on a stable network."""
        for kind in self._kinds:
            yield from kind.in_flight()

    def needs_time(self, symbol: Symbol) -> bool:
        """Whether these events happen only if time passes, which a stable network may prevent."""
        return self.context.claim.stable and self._kind_of[symbol].needs_time(symbol)

    def why_unfair(self, symbol: Symbol) -> str:
        """Return why these events need not happen between correct nodes while time passes."""
        return self._kind_of[symbol].why_unfair(symbol, self.takers)

    def awaited(self, event: Apply) -> Term:
        """Return that an event which is yet to happen must happen, unless `why_unfair`."""
        return conjunction((self._kind_of[event.symbol].is_fair(event), self.enabled(event)))

    def enabled(self, event: Apply) -> Term:
        """Return that no `assume` holds an event up, and of a request that it is accepted.

        Code runs the first handler that accepts an event, and no other. So if that one has an
        `assume`, the event is awaited only while the `assume` holds.
        """
        kind = self._kind_of[event.symbol]
        if not kind.can_be_held_up:
            return TRUE
        takers = self.takers[event.symbol]
        found = []
        if kind.needs_a_handler:
            found.append(self._can_take(event, takers))
        for number, action in enumerate(takers):
            if not self.context.has_assume(action):
                continue
            rivals = takers[:number] if kind.goes_to_first_handler else []
            goes_elsewhere = self.accepts(event, rivals)
            goes_here = conjunction((self.accepts(event, [action]), negation(goes_elsewhere)))
            found.append(implication(goes_here, self._can_take(event, [action])))
        return conjunction(found)

    def accepts(self, event: Apply, handlers: Sequence[Action]) -> Term:
        """Return that one of some handlers accepts an event, whatever it is to assume.

        One that an answer can make decline is not known to accept anything.
        """
        return self._accepts(event, handlers, assuming=False)

    def _can_take(self, event: Apply, handlers: Sequence[Action]) -> Term:
        """Return that one of some handlers accepts an event, and that its `assume` holds."""
        return self._accepts(event, handlers, assuming=True)

    def _accepts(self, event: Apply, handlers: Sequence[Action], *, assuming: bool) -> Term:
        row = row_of(event.symbol)
        cases = []
        for action in handlers:
            if may_decline(action):
                continue
            # `Action.takers` leaves out of the guard whatever is marked as its assumption.
            tested = action
            if assuming:
                tested = replace(action, assumption=always_met(self.context.model, action))
            for own, condition in self.taken_by(action).items():
                if own.symbol != event.symbol:
                    continue
                is_this_event = (condition, *map(equal, own.arguments, row))
                for taker in tested.takers:
                    parts = (*is_this_event, taker.guard, *contents_of(taker))
                    cases.append(exists_conjunction(taker.parameters, parts))
        arguments = dict(zip(row, event.arguments, strict=True))
        return forms.rename(disjunction(cases), self.context.new_variable, arguments)
