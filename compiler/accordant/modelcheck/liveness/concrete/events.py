"""The events of a model, each with its handlers, and what a claim's tail has to remember."""

from collections.abc import Hashable, Iterator, Mapping
from dataclasses import dataclass
from itertools import product
from typing import NamedTuple

from accordant.finite.domains import Row, Structure, Value, collection_sorts, sorts_inside
from accordant.finite.reference import carrier
from accordant.finite.steps import event_inputs, event_key
from accordant.model.layout import leaves
from accordant.model.slicing import relevant
from accordant.model.sorts import SetSort
from accordant.model.system import (
    Action,
    CallSite,
    Crashed,
    Eventuality,
    Model,
    Received,
    Recovered,
    Requested,
    Started,
    Ticked,
    TimedOut,
    TimerLayout,
)
from accordant.model.term import (
    BOOL,
    INT,
    Apply,
    Not,
    Sort,
    Symbol,
    Term,
    Var,
    conjuncts,
    symbols_of,
)
from accordant.modelcheck.liveness.fairness import (
    call_step,
    delays,
    is_late,
    links,
    used_symbols,
    with_draws,
)


class Unsuited(Exception):
    """A model or an execution has something that the argument of `recurrence` does not cover."""


class Handler(NamedTuple):
    """An action, and the parameters to which the row of an event gives values.

    The flags that say which fields of a message are none are `given`.
    """

    action: Action
    columns: tuple[Var, ...]
    given: Mapping[Var, Value] = {}


@dataclass(frozen=True, slots=True, eq=False)
class Event:
    """A kind of event. The first of its `handlers` that accepts it takes it."""

    handlers: tuple[Handler, ...]

    @property
    def first(self) -> Action:
        """The first handler, which has the role and the trigger of all."""
        return self.handlers[0].action

    @property
    def sorts(self) -> list[Sort]:
        """The sorts of a row."""
        return [variable.sort for variable in self.handlers[0].columns]


class Timer(NamedTuple):
    """A timer, with the relation of its `deadlines`.

    It may have to fire up to `slack` milliseconds after its deadline; see `recurrence`.
    """

    layout: TimerLayout
    deadlines: Symbol
    event: Event
    slack: int


class Channel(NamedTuple):
    """The messages of one history. `audience` is the role to which they are broadcast."""

    message: str
    event: Event
    audience: Sort | None
    is_reliable: bool


class Events:
    """The events of a model with clocks. Raises `Unsuited`.

    `calls` has, by the variable that says where a task waits and by its value, the events of each
    outcome of that call. `flags` has the relations which say that a call has run, and that it is
    delayed. `kept` are the variables that steps or the claim depend on. Of these, the
    `transient` ones only enable the delivery of a message or say that a value is no longer fresh.
    `used` has that variable for each type of `fresh`, and the values of the `renamed` types are
    interchangeable.
    """

    def __init__(self, model: Model, claim: Eventuality) -> None:
        clocks = model.clocks
        if clocks is None or not clocks.clocks or clocks.bounded:
            raise Unsuited("time does not pass freely")
        if model.byzantine or model.positions is not None:
            raise Unsuited("it has Byzantine nodes, or links without duplicates")
        self.model = model
        self.claim = claim
        self.clocks = clocks
        self.of_action: dict[str, Event] = {}
        self.calls: dict[Symbol, dict[Value, dict[str, Event]]] = {}
        self.sites: dict[Event, CallSite] = {}
        delayed = {site: flag for site, flag, _ in delays(model)}
        self.flags = {site: (_answered(model, site), delayed.get(site)) for site in model.calls}
        self._takers: dict[str, tuple[Action, ...]] = {}
        self.timers: list[Timer] = []
        self.channels: dict[Symbol, Channel] = {}
        self.rising: list[Event] = []
        self.crashes: dict[Sort, Event] = {}
        self.requests: list[Event] = []
        self.fair_requests: list[Event] = []
        groups: dict[Hashable, list[Action]] = {}
        for action in model.actions:
            groups.setdefault((action.role, event_key(action)), []).append(action)
        for actions in groups.values():
            self._add(actions)
        if len(self.timers) != len(model.timers):
            raise Unsuited("a timer has no step")
        self.timers.sort(key=lambda timer: timer.layout.delay)
        self.used = used_symbols(with_draws(model))
        self.numeric = frozenset((INT, *model.orders))
        asked = symbols_of(claim.before) | symbols_of(claim.after)
        self.kept = [
            symbol
            for cone in (relevant(model, asked),)
            for symbol in model.symbols
            if symbol in cone and symbol.mutable and symbol.kind != "clock"
        ]
        read = asked.union(*map(symbols_of, self._readers()))
        held = sorts_inside(model, *collection_sorts(model)).union(
            *(leaves(one.element) for one in model.sorts_of(SetSort)),
            (quorum.of for quorum in model.quorums),
        )
        self.renamed = {s for s, used in self.used.items() if s not in held and used not in read}
        self.transient = {*self.channels.keys() - read, *(self.used[s] for s in self.renamed)}

    def _add(self, actions: list[Action]) -> None:
        model = self.model
        first = actions[0]
        event = Event(tuple(Handler(one, (one.node, *event_inputs(one))) for one in actions))
        match first.trigger:
            case Ticked():
                self.tick = first
                return
            case Received():
                self._add_channels(actions)
                return
            case TimedOut(timer=name):
                (layout,) = (t for t in model.timers if (t.role.name, t.name) == (first.role, name))
                deadlines = self.clocks.deadline_of(layout)
                self.timers.append(Timer(layout, deadlines, event, self._slack(layout)))
            case Started() | Recovered():
                self.rising.append(event)
            case Crashed():
                self.crashes[first.node.sort] = event
            case Requested(request=name) if any(name in site.requests for site in model.calls):
                event = self._of_call(actions)
            case Requested(request=name):
                self.requests.append(event)
                if name in self.claim.fair:
                    self._add_fair_request(event)
            case _:
                return
        self.of_action.update((action.name, event) for action in actions)

    def _of_call(self, actions: list[Action]) -> Event:
        """Return a step of a call. Its row is the caller and the task's keys, unless it lands."""
        handlers = []
        for action in actions:
            if (step := call_step(self.model, action)) is None:
                if not is_late(self.model, action):
                    raise Unsuited(f"{action.name} does not say which task it belongs to")
                return Event(tuple(Handler(one, (one.node,)) for one in actions))
            columns = tuple(term for term in step.awaits.arguments if isinstance(term, Var))
            if len(columns) != len(step.awaits.arguments):
                raise Unsuited(f"the key of {action.name} is computed")
            handlers.append(Handler(action, columns))
        assert step is not None
        event = Event(tuple(handlers))
        outcomes = self.calls.setdefault(step.awaits.symbol, {}).setdefault(step.site.label, {})
        outcomes[step.outcome] = event
        self.sites[event] = step.site
        return event

    def _add_channels(self, actions: list[Action]) -> None:
        def was_sent(history: Symbol, row: object) -> Term:
            assert isinstance(row, tuple)
            return Apply(history, row[: len(history.arguments)])

        model = self.model
        handlers: dict[Symbol, list[Handler]] = {}
        for action in (*actions, links.ignoring(model, actions, was_sent)):
            for history, row, condition in links.deliveries(model, action):
                columns = tuple(term for term in row if isinstance(term, Var))
                handler = Handler(action, columns, dict(_flags(condition)))
                handlers.setdefault(history, []).append(handler)
        is_reliable = links.link_of(model, actions[0]) is not None
        for message in model.messages:
            for one in (one for one in message.histories if one.symbol in handlers):
                event = Event(tuple(handlers[one.symbol]))
                audience = one.broadcast_to if one.receiver is None else None
                self.channels[one.symbol] = Channel(message.name, event, audience, is_reliable)

    def _add_fair_request(self, event: Event) -> None:
        listed = {BOOL, *self.model.enums, *(role for role, _ in self.model.role_sorts())}
        if not listed.issuperset(event.sorts):
            raise Unsuited("a fair request has infinitely many values")
        self.fair_requests.append(event)

    def _slack(self, timer: TimerLayout) -> int:
        low, high = timer.delay
        timers = self.model.timers
        has_race = any(a.is_random and b.delay[1] < a.delay[0] for a, b in product(timers, timers))
        return high - low if self.claim.stable and timer.is_random and has_race else 0

    def _readers(self) -> Iterator[Term]:
        """Yield what steps read, but not to receive a message or to draw a fresh value."""
        for action in with_draws(self.model).actions:
            parts = [part for part in conjuncts(action.guard) if not self._is_draw(action, part)]
            if isinstance(action.trigger, Received):
                own = {history for history, _, _ in links.deliveries(self.model, action)}
                receipts = [part for part in parts if own & symbols_of(part)]
                parts = [part for part in parts if part not in receipts[:1]]
            yield from parts
            yield from (content.formula for content in action.contents)
            for update in (update for update in action.updates if update.symbol in self.kept):
                others = symbols_of(update.value) - {update.symbol}
                yield from (Apply(symbol, ()) for symbol in others)

    def _is_draw(self, action: Action, part: Term) -> bool:
        return part in conjuncts(action.above) and not symbols_of(part).isdisjoint(
            self.used.values()
        )

    def takers(self, action: Action) -> tuple[Action, ...]:
        """Return `Action.takers`, which is computed only once."""
        if action.name not in self._takers:
            self._takers[action.name] = action.takers
        return self._takers[action.name]

    def offers(self, state: Structure) -> Iterator[tuple[Event, Row]]:
        """Yield each fair request at each node, with each value of its fields."""
        for event in self.fair_requests:
            for row in product(*(carrier(state, sort) for sort in event.sorts)):
                yield event, row


def _answered(model: Model, site: CallSite) -> Symbol:
    (task,) = (one for one in model.tasks if (one.role, one.name) == (site.role, site.task))
    return next(s for s in model.symbols if not s.holder and s.declared == task.mailbox[0])


def _flags(condition: Term) -> Iterator[tuple[Var, bool]]:
    for part in conjuncts(condition):
        flag = part.operand if isinstance(part, Not) else part
        assert isinstance(flag, Var)
        yield flag, flag is part
