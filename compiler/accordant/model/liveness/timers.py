"""Timers and deadlines: the events that the passing of time brings about.

A proof that a client retries rests on `armed(c.retry)`: an armed timer fires in the end. One that a
lease expires rests on `n.now <= expiry`: a clock passes every fixed value.

The model for safety omits steps that change no variable, such as a timeout that no handler accepts.
Those steps still disarm a timer, so they are added here. Without them, a proof could wait for a
timer that is gone.
"""

from collections.abc import Iterator

from accordant.model.clocks import rounded
from accordant.model.liveness.context import Context
from accordant.model.liveness.kind import EventKind, Takers
from accordant.model.liveness.step import field_parameters, idle_action, removal
from accordant.model.liveness.symbols import fields_of
from accordant.model.system import Action, Crashed, TimedOut, Update
from accordant.model.term import BOOL, INT, TRUE, Apply, AtMost, Not, Sort, Symbol, Term

_DEADLINE = Symbol("a deadline", (INT,), BOOL, mutable=False)


class Timers(EventKind):
    """A timer is `armed` as in generated code.

    An armed timer of a correct node fires, unless a step restarts or disarms it.
    """

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._timers = {timer.armed: timer for timer in context.model.timers}
        self.symbols = tuple(self._timers)

    def named(self, role: Sort, name: str) -> Symbol:
        """Return the symbol of a role's timer."""
        (symbol,) = (s for s, t in self._timers.items() if t.role == role and t.name == name)
        return symbol

    def taken_by(self, action: Action) -> dict[Apply, Term]:
        """Return the timer that fires in an action."""
        if not isinstance(action.trigger, TimedOut):
            return {}
        symbol = self.named(action.node.sort, action.trigger.timer)
        return {Apply(symbol, (action.node, *fields_of(action.trigger))): TRUE}

    def needs_time(self, symbol: Symbol) -> bool:
        """Return true: even a timer without a delay waits for the messages in flight."""
        return True

    def why_unfair(self, symbol: Symbol, takers: Takers) -> str:
        """Return why a timer need not fire."""
        name = self._timers[symbol].name
        if name in self.context.claim.without:
            return f"the claim does without `{name}`"
        return super().why_unfair(symbol, takers)

    def delay(self, symbol: Symbol, takers: Takers) -> tuple[int, int | None]:
        """Return the least and the greatest delay that a timer keeps on a stable network.

        One that need not fire when it is due keeps neither.
        """
        if self.why_untimed(symbol, takers):
            return 0, None
        return self._timers[symbol].delay

    def why_untimed(self, symbol: Symbol, takers: Takers) -> str:
        """Return why a timer need not fire when it is due, if that is so."""
        name = self._timers[symbol].name
        if name in self.context.claim.without:
            return f"the claim does without `{name}`"
        for action in filter(self.context.may_wait, takers[symbol]):
            return self.context.why_waits(action)
        return ""

    def changed_by(self, action: Action) -> tuple[Update, ...]:
        """Return the updates of `armed` in an action. A crash disarms all timers of its node."""
        if not isinstance(action.trigger, Crashed):
            return action.arming
        own = (s for s, timer in self._timers.items() if timer.role == action.node.sort)
        return tuple(removal(symbol, (action.node,)) for symbol in own)

    def crashes(self) -> Iterator[Action]:
        """Yield the crashes that lose nothing but timers. The model leaves them out.

        Such a crash is invisible to safety. But a client that arms `retry` only in `on start` never
        retries after it, so a proof of liveness has to cover it.
        """
        known = {a.node.sort for a in self.context.actions if isinstance(a.trigger, Crashed)}
        for role in dict.fromkeys(t.role for t in self._timers.values() if t.crashes):
            if role not in known:
                yield idle_action(role, "crash", Crashed())

    def idle_actions(self) -> Iterator[Action]:
        """Yield for each timer an action in which it fires, and nothing else happens.

        With clocks, the model has the steps that ignore a timeout.
        """
        if self.context.model.clocks:
            return
        for timer in self._timers.values():
            shapes = enumerate(timer.fields)
            fields = tuple(field_parameters(n, shape, optional=False) for n, shape in shapes)
            trigger = TimedOut(timer.name, fields)
            yield idle_action(timer.role, f"skip_timeout_{timer.name}", trigger)


class Deadlines(EventKind):
    """Every clock passes every fixed value, so `n.now <= e` is an event that no step takes."""

    symbols = (_DEADLINE,)

    def taken_by(self, action: Action) -> dict[Apply, Term]:
        """Return nothing: the step that passes a deadline makes its formula false."""
        return {}

    def needs_time(self, symbol: Symbol) -> bool:
        """Return true."""
        return True

    def event_of(self, formula: Term) -> Apply | None:
        """Return the deadline of `n.now <= e` or `n.now < e`."""
        match formula:
            case AtMost(left=now, right=limit) | Not(operand=AtMost(left=limit, right=now)):
                return Apply(_DEADLINE, (limit,)) if rounded(now) else None
            case _:
                return None

    def is_fair(self, event: Apply) -> Term:
        """Return true: a clock advances whatever its node does."""
        return TRUE
