"""The bounds `timers late L` and `messages within D`, as a pass over a model with clocks and links.

Each bound is a formula about a state. A tick is enabled only if the formulas hold after it, and
they are added as invariants, so the prover proves that they hold and then uses them.

An armed timer fires while `now` is at most its deadline, plus the range of its delay, plus L.

Messages are stamped with real time, and equal messages between two nodes are not told apart. A
receipt needs the latest send to be at most D old. A `reliable` message also has the stamp of its
first send since it was last delivered, which gets at most D old unless an end has stopped. So does
the latest send while a reliable copy is pending, so that no expired copy blocks a fifo link. A run
in which each single copy keeps the bound satisfies all of this.

Why time cannot stop. What a tick waits for is possible at once: a timer at its limit is due, an
awaited message has not expired, its receiver is up or can start, and a node takes or ignores each
event (`typecheck.environment.time_bounds` refuses the specs in which it might not). What that step
arms or sends has at least a millisecond left, since the bounds are positive.
"""

from collections.abc import Iterator

from msgspec.structs import replace

from accordant.lower.claims.temporal import unused_names
from accordant.lower.environment.clock_terms import REAL_CLOCK, real_time
from accordant.model.clocks import ClockLayout, stamp_symbol
from accordant.model.formulas.forms import Names, rename, transform
from accordant.model.formulas.pending import in_flight, same_row
from accordant.model.history import after_updates
from accordant.model.layout import History
from accordant.model.liveness.symbols import received_row, recorded_row
from accordant.model.system import Action, Model, Property, Received, Ticked, Update
from accordant.model.term import (
    FALSE,
    INT,
    TRUE,
    ZERO,
    Apply,
    Element,
    Number,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    conjunction,
    disjunction,
    equal,
    exists,
    forall,
    implication,
    negation,
)


def with_time_bounds(model: Model) -> Model:
    """Return the model with the bounds of its clocks, if they have any."""
    if (layout := model.clocks) is None or not layout.bounded:
        return model
    reliable = {link.message for link in model.links if link.reliable}
    stamped = [
        (message.name, history, message.name in reliable)
        for message in (model.messages if layout.within else ())
        for history in message.histories
    ]
    stamps = [stamp_symbol(h, due) for _, h, owed in stamped for due in (False, True)[: 1 + owed]]
    layout = replace(layout, real=REAL_CLOCK if layout.within else None, stamps=tuple(stamps))
    timers, messages = conjunction(_timers(model, layout)), conjunction(_due(model, layout))
    actions = []
    for action in model.actions:
        names = unused_names(action)
        if isinstance(action.trigger, Ticked):
            limits = rename(conjunction((timers, messages)), names.again, {})
            action = _tick(layout, action, action.trigger, limits, names)
        for one in stamped:
            action = _stamping(layout, action, *one, names)
        actions.append(action)
    rows = [(symbol, _row(symbol)) for symbol in stamps]
    past = (forall(r, implication(Apply(s, r), at_most(r[-1], real_time()))) for s, r in rows)
    claims = {"timers are on time": timers, "messages are on time": conjunction((*past, messages))}
    added = (Property("invariant", *claim, layout.span) for claim in claims.items())
    initial = [Update(symbol, row, FALSE) for symbol, row in rows]
    initial += [Update(REAL_CLOCK, _row(REAL_CLOCK), ZERO)] * bool(layout.real)
    return replace(
        model,
        symbols=(*model.symbols, *(update.symbol for update in initial)),
        initial=(*model.initial, *initial),
        actions=tuple(actions),
        properties=(*model.properties, *(claim for claim in added if claim.formula != TRUE)),
        clocks=layout,
    )


def _row(symbol: Symbol, names: Names | None = None) -> tuple[Var, ...]:
    names = Names() if names is None else names
    return tuple(names.fresh(sort.name[0].lower(), sort) for sort in symbol.arguments)


def _timers(model: Model, layout: ClockLayout) -> Iterator[Term]:
    """Yield that no timer is overdue."""
    for timer in model.timers if layout.late else ():
        row = _row(symbol := layout.deadline_of(timer))
        latest = arithmetic("+", row[-1], Number(layout.slack(timer)))
        yield forall(row, implication(Apply(symbol, row), at_most(layout.reading(row[0]), latest)))


def _due(model: Model, layout: ClockLayout) -> Iterator[Term]:
    """Yield that no reliable message is overdue."""
    histories = {message.name: message.histories for message in model.messages}
    phases = {symbol.arguments[0]: symbol for symbol in model.symbols if symbol.kind == "phase"}

    def timely(row: tuple[Var, ...], waiting: Term) -> Term:
        own = (Apply(phases[node.sort], (node,)) for node in row[:2] if node.sort in phases)
        up = (negation(equal(phase, Element("Down", phase.sort))) for phase in own)
        return forall(row, implication(conjunction((waiting, *up)), _recent(layout, row[-1])))

    for link in (one for one in model.links if one.reliable and layout.within):
        for history in histories[link.message]:
            row = _row(symbol := stamp_symbol(history, True))
            yield timely(row, Apply(symbol, row))
            for one in (pending for pending in link.pending if pending.history == history.symbol):
                copy, time = _row(one.symbol), Var("stamp", INT)
                message = recorded_row(history, copy[: one.position])
                latest = Apply(stamp_symbol(history, False), (*message, time))
                yield timely((*copy, time), conjunction((in_flight(one, copy), latest)))


def _recent(layout: ClockLayout, stamp: Term) -> Term:
    assert layout.within is not None
    return at_most(real_time(), arithmetic("+", stamp, Number(layout.within * layout.units)))


def _tick(layout: ClockLayout, tick: Action, trigger: Ticked, limits: Term, names: Names) -> Action:
    """Return a tick that advances real time too, and after which `limits` hold."""
    updates = tick.updates
    if layout.real is not None:
        row, gain = _row(REAL_CLOCK, names), Number(layout.drift[1])
        later = arithmetic("+", Apply(REAL_CLOCK, row), arithmetic("*", trigger.amount, gain))
        updates += (Update(REAL_CLOCK, row, later),)
    kept = after_updates(limits, {update.symbol: update for update in updates}, names)
    return replace(tick, guard=conjunction((tick.guard, kept)), updates=updates)


def _stamping(
    layout: ClockLayout, action: Action, name: str, history: History, reliable: bool, names: Names
) -> Action:
    """Return an action that stamps what it adds to a history, and receives nothing expired."""
    latest, due, trigger = stamp_symbol(history, False), stamp_symbol(history, True), action.trigger
    *row, time = formals = _row(due, names)
    taken: Term = FALSE
    ends = isinstance(trigger, Received) and (trigger.sender.sort, action.node.sort)
    if isinstance(trigger, Received) and (trigger.message, ends) == (name, due.arguments[:2]):
        own, chosen = received_row(history, trigger, action.node)
        taken, stamp = conjunction((chosen, same_row(row, own))), names.fresh("stamp", INT)
        there = Apply(latest, (*recorded_row(history, own), stamp))
        live = implication(chosen, exists((stamp,), conjunction((there, _recent(layout, stamp)))))
        assert layout.span is not None
        conditions = (*action.conditions, (live, layout.span))
        action = replace(action, guard=conjunction((action.guard, live)), conditions=conditions)
    message, now = recorded_row(history, tuple(row)), equal(time, real_time())
    updates = []
    if (sent := _sent(action, history, message, names)) != FALSE:
        kept = conjunction((Apply(latest, (*message, time)), negation(sent)))
        value = rename(disjunction((kept, conjunction((sent, now)))), names.again, {})
        updates.append(Update(latest, (*(v for v in row if v in message), time), value))
    if reliable and (sent, taken) != (FALSE, FALSE):
        other = names.again(time)
        waits = conjunction((exists((other,), Apply(due, (*row, other))), negation(taken)))
        kept = conjunction((Apply(due, formals), negation(taken)))
        value = disjunction((kept, conjunction((sent, now, negation(waits)))))
        updates.append(Update(due, formals, rename(value, names.again, {})))
    return action if action.raises else replace(action, updates=(*action.updates, *updates))


def _sent(action: Action, history: History, row: tuple[Term, ...], names: Names) -> Term:
    """Return that a step sends a message: code can't read histories, so it is what they gain."""
    updates = {update.symbol: update for update in action.updates}
    after = after_updates(Apply(history.symbol, row), updates, names)
    return transform(after, lambda atom: FALSE if atom.symbol == history.symbol else atom)
