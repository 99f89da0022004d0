"""`timers late …`, `messages within …` and `age(…)`. Ages are in milliseconds of real time."""

from collections.abc import Iterator
from fractions import Fraction
from itertools import product
from math import floor

from accordant.interpreter.binders import event_row, is_builtin
from accordant.interpreter.scope import Code, Scope
from accordant.interpreter.spec import Spec
from accordant.interpreter.state import CLOCK, PHASE, Frame, State
from accordant.interpreter.values import BOOL, INT, Value
from accordant.syntax import tree


def ages(state: State, name: str, pending: bool = False) -> dict[tuple[Value, ...], Fraction]:
    """Return the age of each message: of its latest send, or its first since its last delivery."""
    sent = state.events.get(("sent", name), ())
    state.instance.meter.spend(1 + len(sent) * (1 + len(state.ticks)) // 8)
    steps = {event.row: event.step for event in sent}
    if pending:
        last = {event.row: event.step for event in state.events.get(("delivered", name), ())}
        steps = {e.row: e.step for e in reversed(sent) if e.step >= last.get(e.row, 0)}
    return {
        row: sum((time for tick, time in state.ticks if tick > step), Fraction(0))
        for row, step in steps.items()
    }


def overdue(spec: Spec, state: State) -> Iterator[str]:
    """Yield what should have happened before the time of a state."""
    for name, role in spec.roles.items() if spec.late else ():
        for node, timer in product(state.instance.elements[name], role.timers):
            low, high = timer.delay or (150, 300)
            for _, deadline in state.get(node, f"timer {timer.name.text}").entries.values():
                if floor(state.get(node, CLOCK)) > deadline - low + high + spec.late:
                    yield f"the timer `{timer.name.text}`"
    for kind, name in state.events if spec.within else ():
        if kind == "sent" and spec.is_reliable(name):
            latest = ages(state, name)
            copies = [(copy.row, latest[copy.row]) for copy in state.pending if copy.name == name]
            for row, age in (*ages(state, name, pending=True).items(), *copies):
                if age > spec.within and all(state.get(n, PHASE) != "down" for n in row[:2]):
                    yield f"the message `{name}`"


def exceeds_skew(spec: Spec, state: State) -> bool:
    """Whether two clocks differ by more than the spec allows."""
    if not spec.skew:
        return False
    clocks = [state.get(n, CLOCK) for role in spec.roles for n in state.instance.elements[role]]
    return bool(max(clocks) - min(clocks) > spec.skew)


def events_in(node: tree.Expression, scope: Scope) -> list[tree.SentExpression]:
    """Return the events of the ages that an integer is computed from."""
    match node:
        case tree.CallExpression(arguments=(tree.SentExpression() as event,)):
            return [event] if is_builtin(node, "age", scope) else []
        case tree.BinaryExpression(operator="+" | "-" | "*", left=left, right=right):
            return [*events_in(left, scope), *events_in(right, scope)]
        case tree.UnaryExpression(operand=operand):
            return events_in(operand, scope)
    return []


def age(event: tree.Expression) -> Code:
    """Return the age that `for_some_ages` has chosen for an event."""
    return Code(INT, lambda f: f.names[f"age {id(event)}"])


def for_some_ages(events: list[tree.SentExpression], inequality: Code, scope: Scope) -> Code:
    """Return that an inequality holds of some messages that match its events."""
    names, rows = [f"age {id(e)}" for e in events], [event_row(e, scope) for e in events]

    def run(f: Frame) -> bool:
        known = (ages(f.state, e.message.text, e.kind == "pending") for e in events)
        wanted = zip([row(f) for row in rows], known, strict=True)
        options = [[age for row, age in every.items() if one == row] for one, every in wanted]
        chosen = (f.names | dict(zip(names, one, strict=True)) for one in product(*options))
        return any(inequality.run(Frame(f.state, f.node, own)) for own in chosen)

    return Code(BOOL, run)
