"""The deliveries of messages.

A message on unordered links is `pending` from a send on. It is delivered later if both ends are
correct and up, and:

- it is reliable; or
- the network is stable. Then a delivery leaves it pending if it is delivered again before it is
  sent again, so only pending messages are delivered. In a late enough tail none comes from a
  stopped node, and a timer fires, a request is made or time passes only while none is pending; or
- it *recurs*, that is, it is sent infinitely often. Other sends leave nothing pending. Of a fixed
  finite set of messages, all that a late enough tail sends recur. We take those whose fields have
  finite types, or values of the claim's variables or of the sets that no longer change.

A lossy message is pending in this sense only within the tail.

On ordered links the model has the copies. The event is the delivery of any equal message, since
equal copies can stand in for each other. A reliable copy is awaited, and on a stable network so is
a `fifo` one. Other copies may be lost, so these messages get the ghost too, and a copy is awaited
only with it. For `fifo`, every send sets it: there are finitely many links, so a late enough tail
sends only on those that are sent on infinitely often, and these do not stall.
"""

from collections.abc import Collection, Iterator, Sequence

from msgspec.structs import replace

from accordant.model.formulas import forms
from accordant.model.formulas.pending import in_flight
from accordant.model.liveness.context import Context
from accordant.model.liveness.kind import EventKind, InFlight, Takers
from accordant.model.liveness.step import Step, field_parameters, idle_action, value_at
from accordant.model.liveness.symbols import (
    Rows,
    pending_symbol,
    received_row,
    recorded_row,
    row_of,
)
from accordant.model.system import Action, Received, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    forall,
    free_variables,
    implication,
    negation,
)

_DELIVERED_AGAIN = Var("another copy", BOOL)


class Messages(EventKind):
    """An event has the sender, the receiver and the fields.

    `ghosts` are the symbols that become relations of the state, and `lossy` those of them whose
    messages may be lost. `recurs` has a rigid relation for each that has to recur to be awaited.
    """

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        model = context.model
        links = {link.message: link for link in model.links}
        self._histories = {pending_symbol(h): h for m in model.messages for h in m.histories}
        self._messages = {pending_symbol(h): m for m in model.messages for h in m.histories}
        self._links = {s: links[m.name] for s, m in self._messages.items() if m.name in links}
        self._copies = {
            copies: symbol
            for symbol, link in self._links.items()
            for copies in link.pending
            if link.order != "any" and copies.history == self._histories[symbol].symbol
        }
        self.symbols = tuple(self._messages)
        self.lossy = {symbol for symbol in self.symbols if not self._is_reliable(symbol)}
        self.ghosts = [s for s in self.symbols if s in self.lossy or self._order(s) == "any"]
        self.recurs = {
            s: Symbol(f"{s} recurs", s.arguments, BOOL, mutable=False)
            for s in self.ghosts
            if s in self.lossy and not context.claim.stable and self._order(s) != "fifo"
        }

    def _order(self, symbol: Symbol) -> str:
        link = self._links.get(symbol)
        return link.order if link else "any"

    def _is_reliable(self, symbol: Symbol) -> bool:
        link = self._links.get(symbol)
        if link is None:
            return False
        return link.reliable or (self.context.claim.stable and link.order == "fifo")

    # --- events ---

    def taken_by(self, action: Action) -> dict[Apply, Term]:
        """Return the message that an action receives, once for each history that may have it."""
        trigger = action.trigger
        if not isinstance(trigger, Received):
            return {}
        ends = trigger.sender.sort, action.node.sort
        found = {}
        for symbol, message in self._messages.items():
            if message.name == trigger.message and symbol.arguments[:2] == ends:
                columns, condition = received_row(self._histories[symbol], trigger, action.node)
                found[Apply(symbol, columns)] = condition
        return found

    def needs_time(self, symbol: Symbol) -> bool:
        """Return false: a stable network delivers at once."""
        return False

    def event_of(self, formula: Term) -> Apply | None:
        """Return the message of a ghost, or of a copy on an ordered link."""
        if not isinstance(formula, Apply):
            return None
        if formula.symbol in self.ghosts:
            return formula
        for copies, symbol in self._copies.items():
            if copies.symbol == formula.symbol:
                return Apply(symbol, formula.arguments[: copies.position])
        return None

    def is_fair(self, event: Apply) -> Term:
        """Return that both ends run, and that a message which may be lost has its ghost."""
        sender, receiver, *_ = event.arguments
        not_lost = event if event.symbol in self.lossy else TRUE
        return conjunction((self.context.runs(sender), self.context.runs(receiver), not_lost))

    def why_unfair(self, symbol: Symbol, takers: Takers) -> str:
        """Return why a message need not arrive. On a `fifo` link, an earlier one may block it."""
        if reason := super().why_unfair(symbol, takers):
            return reason
        if self._order(symbol) != "fifo":
            return ""
        for other in self.symbols:
            if self._order(other) == "fifo" and other.arguments[:2] == symbol.arguments[:2]:
                for action in filter(self.context.may_wait, takers[other]):
                    return f"{self.context.why_waits(action)}, so it can block its fifo link"
        return ""

    def in_flight(self) -> Iterator[InFlight]:
        """Yield the pending messages, and the copies that cannot be lost."""
        for symbol in self.ghosts:
            row = row_of(symbol)
            yield InFlight(row, Apply(symbol, row), Apply(symbol, row))
        for copies, symbol in self._copies.items():
            if symbol not in self.lossy:
                row = row_of(copies.symbol)
                yield InFlight(row, in_flight(copies, row), Apply(symbol, row[: copies.position]))

    def was_sent(self, event: Apply) -> Term:
        """Return that a message is in its history."""
        history = self._histories[event.symbol]
        return Apply(history.symbol, recorded_row(history, event.arguments))

    # --- nodes that stay down ---

    def _can_arrive(self, symbol: Symbol, row: Sequence[Term]) -> Term:
        """Return that neither end of a message stays down, if it is pending only then.

        After `without recover`, a late enough stable tail delivers no message from or to a node
        that stays down. So a lossy one is not pending.
        """
        context = self.context
        if context.nodes_stay_down and context.claim.stable and symbol in self.lossy:
            return negation(disjunction(map(context.is_gone, row[:2])))
        return TRUE

    def all_can_arrive(self) -> Term:
        """Return `_can_arrive` of all pending messages."""
        found = []
        for symbol in self.ghosts:
            row = row_of(symbol)
            can_arrive = self._can_arrive(symbol, row)
            found.append(forall(row, implication(Apply(symbol, row), can_arrive)))
        return conjunction(found)

    # --- steps ---

    def idle_actions(self) -> Iterator[Action]:
        """Yield for each message and pair of roles an action that only receives it.

        For ordered links, the model has the steps that ignore a message.
        """
        unordered = (symbol for symbol in self.symbols if self._order(symbol) == "any")
        channels = ((self._messages[s], s.arguments[0], s.arguments[1]) for s in unordered)
        for message, sender, receiver in dict.fromkeys(channels):
            numbered = enumerate(message.fields)
            fields = tuple(field_parameters(n, f.shape, f.optional) for n, f in numbered)
            trigger = Received(message.name, Var("the sender", sender), fields)
            yield idle_action(receiver, f"skip_{message.name} from {sender}", trigger)

    def when_stable(self, step: Step) -> Step:
        """Return a step that delivers only what is pending, and nothing from a stopped node."""
        for event, condition in step.taken.items():
            if event.symbol in self.ghosts:
                sender_is_there = negation(self.context.is_gone(event.arguments[0]))
                step = step.requiring(implication(condition, conjunction((event, sender_is_there))))
        return step

    def with_ghosts(
        self, step: Step, ghosts: Collection[Symbol], settled: Sequence[Rows] | None = None
    ) -> Step:
        """Return a step that updates these relations of pending messages.

        `settled` are finite sets that no longer change; with None, `recurs` is not used.
        """
        for symbol in self.ghosts:
            if symbol not in ghosts:
                continue
            row = row_of(symbol)
            event = Apply(symbol, row)
            gone = step.takes(event)
            if self.context.claim.stable:
                gone = conjunction((gone, negation(_DELIVERED_AGAIN)))
            stays = conjunction((event, negation(gone)))
            value = disjunction((stays, self._becomes_pending(step.action, event, settled)))
            if value != event:
                step = step.updating(Update(symbol, row, value))
        action = step.action
        if any(_DELIVERED_AGAIN in free_variables(update.value) for update in action.updates):
            action = replace(action, parameters=(*action.parameters, _DELIVERED_AGAIN))
        return Step(action, step.taken)

    def _becomes_pending(
        self, action: Action, event: Apply, settled: Sequence[Rows] | None
    ) -> Term:
        """Return that an action sends a message, and that this send makes it pending."""
        history = self._histories[event.symbol]
        update = next((u for u in action.updates if u.symbol == history.symbol), None)
        if update is None:
            return FALSE
        # The update says "the rows that it had, or the new ones".
        new_rows = forms.replace(update.value, {Apply(update.symbol, update.formals): FALSE})
        sent = value_at(replace(update, value=new_rows), recorded_row(history, event.arguments))
        if event.symbol in self.recurs:
            sent = conjunction((sent, self._recurs(event, settled)))
        return conjunction((sent, self._can_arrive(event.symbol, event.arguments)))

    def _recurs(self, event: Apply, settled: Sequence[Rows] | None) -> Term:
        """Return that a message which the tail sends is sent infinitely often."""
        columns = event.arguments
        fixed = conjunction(self.context.is_fixed(column, settled or ()) for column in columns)
        if settled is None:
            return fixed
        return disjunction((fixed, Apply(self.recurs[event.symbol], columns)))
