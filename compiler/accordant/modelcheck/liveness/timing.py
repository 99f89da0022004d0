"""Times for a lasso of the model with `expiry` flags, which make it one of the model with clocks.

All clocks run at one rate. Each step gets the earliest time at which its timer is due, and at which
the expiries without a flag are over. If it is then too late, because an expiry must still be
waiting, a timer is overdue or the stable network takes no time, the step that set that limit is
delayed and the search continues from there. That gives the least solution of these constraints.

The cycle comes `TURNS` times. The lasso is real if two turns begin with the same time left on all
timers and expiries: nothing else about time matters to a cycle that has no guess.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Iterator
from itertools import chain, combinations, product, takewhile
from typing import Final, NamedTuple, cast

from msgspec.structs import replace

from accordant.finite.evaluate import carrier, evaluate
from accordant.finite.priority import Rivals, event_inputs, same_event
from accordant.finite.ranges import computed_sorts
from accordant.finite.structure import Row, Structure, Value
from accordant.finite.successors import apply, enabled
from accordant.finite.timed import timed_parameters
from accordant.finite.unbounded import Unbounded
from accordant.model.clocks import REAL_TIME
from accordant.model.forms import transform
from accordant.model.system import Action, Eventuality, Received, Ticked, TimedOut
from accordant.model.term import BOOL, FALSE, INT, Apply, Symbol, Var, conjunction, disjunction
from accordant.modelcheck.liveness.calls import call_step
from accordant.modelcheck.liveness.expiry import Expiries, is_mail
from accordant.modelcheck.liveness.links import deliveries
from accordant.modelcheck.replay import chosen, take
from accordant.modelcheck.scope import drawn_sorts
from accordant.modelcheck.untimed import Retiming, formals
from accordant.verdict import Reachable, Step

TURNS: Final = 5

_ATTEMPTS: Final = 40
"""How often each step is taken, on average, before its constraints count as unsatisfiable."""


class _Moment(NamedTuple):
    """The `state` after a step of the lasso and its `time`, with the real `steps` that lead there.

    `due` has for each row of a timer or an expiry when it fires or ends, and which step set that.
    """

    time: int
    state: Structure
    steps: list[tuple[Step, Structure]]
    due: dict[tuple[Symbol, Row], tuple[int, int]]


def with_times(expiries: Expiries, claim: Eventuality, found: Reachable) -> Reachable | None:
    """Return a lasso with `TURNS` turns as one of the model with clocks, if times are found."""
    return _Timing(expiries, claim, found).lasso()


class _Timing:
    def __init__(self, expiries: Expiries, claim: Eventuality, found: Reachable) -> None:
        model = self._model = expiries.original
        assert model.clocks is not None
        assert found.endless is not None
        self._expiries, self._claim, self._found = expiries, claim, found
        self._clocks, self._endless = model.clocks, found.endless
        self._timers = {model.clocks.deadline_of(timer): timer for timer in model.timers}
        actions = {action.name: action for action in model.actions}
        self._actions = [
            actions.get(s.action.name) or self._bare(s.action) for s in found.trace.steps
        ]
        self._rivals = Rivals(
            replace(model, actions=tuple(dict.fromkeys((*model.actions, *self._actions))))
        )
        self._moments, self._pauses = list[_Moment](), set[int]()
        self._append(0, Retiming(model, found.trace.states[0]).states[0], [])

    def _bare(self, action: Action) -> Action:
        """Return a step that the model lacks. A message that it ignores must have been sent."""
        if not isinstance(action.trigger, Received):
            return action
        sent = deliveries(self._model, action)
        cases = (conjunction((c, Apply(h, row[: len(h.arguments)]))) for h, row, c in sent)
        return replace(action, guard=disjunction(cases))

    def lasso(self) -> Reachable | None:
        endless, count, expiries = self._endless, len(self._actions), self._expiries
        known = expiries.resolves if endless.stable else {}
        cycle = (  # a step also depends on the guesses of the handlers that leave it its event
            handler.name
            for action in self._actions[endless.again :]
            for handler in takewhile(action.__ne__, self._model.actions)
            if same_event(handler, action)
        )
        cycle = chain(cycle, (action.name for action in self._actions[endless.again :]))
        if any(expiries.guesses.get(name, set()) - known.get(name, {}).keys() for name in cycle):
            return None
        if (endless.raised and not endless.stable) or not self._schedule():
            return None
        turns = (endless.again + n * (count - endless.again) // TURNS for n in range(TURNS + 1))
        pairs = sorted(combinations(turns, 2), key=lambda pair: pair[::-1])
        if (pair := next((p for p in pairs if len({*map(self._left, p)}) == 1), None)) is None:
            return None
        first, last = (self._moments[n] for n in pair)
        waits = any(
            s not in self._timers and t > first.time for (s, _), (t, _) in first.due.items()
        )
        if first.time == last.time and waits and not self._pauses:  # time must pass in each turn
            free = (n for n in range(endless.again, count) if not self._is_instant(n))
            if (start := next(free, None)) is not None:
                self._pauses = set(range(start, count, (count - endless.again) // TURNS))
                del self._moments[1:]
                return self.lasso()
        moments = self._moments[: pair[1] + 1]
        steps = [one for moment in moments for one in moment.steps]
        states = (moments[0].state, *(state for _, state in steps))
        since, again = (
            sum(len(m.steps) for m in moments[: n + 1]) for n in (endless.since, pair[0])
        )
        claim = self._claim
        before, after = (
            Unbounded(self._model, f, claim.variables) for f in (claim.before, claim.after)
        )
        fails = [after(state, *endless.row) is False for state in states]
        if not before(states[since], *endless.row):
            return None
        if not (any(fails[again:]) if claim.always else all(fails[since:])):
            return None
        trace = replace(self._found.trace, states=states, steps=tuple(step for step, _ in steps))
        return replace(self._found, trace=trace, endless=replace(endless, since=since, again=again))

    def _schedule(self) -> bool:
        """Find a moment for each step; return whether that is possible."""
        moments, earliest = self._moments, [0] * len(self._actions)
        for _ in range(_ATTEMPTS * len(earliest) + 1):
            if (number := len(moments) - 1) == len(earliest):
                return True
            limits = list(self._limits(number))
            time = max(earliest[number], *(low for low, _, _ in limits))
            late = (one for one in limits if one[1] is not None and one[1] < time)
            _, last, cause = next(late, (0, None, 0))
            if last is None:
                if not self._take(number, time):
                    return False
            elif cause < 0:
                return False
            else:
                earliest[cause] = moments[cause + 1].time + time - last
                del moments[cause + 1 :]
        return False

    def _is_instant(self, number: int) -> bool:
        """Whether a stable network lets no time pass before a step."""
        action = self._found.trace.steps[number].action
        instant = isinstance(action.trigger, Received) or call_step(self._model, action)
        return bool(self._endless.stable and number >= self._endless.again and instant)

    def _limits(self, number: int) -> Iterator[tuple[int, int | None, int]]:
        """Yield earliest and latest times of a step, each with the step that has set them."""
        moment, step, again = (
            self._moments[number],
            self._found.trace.steps[number],
            self._endless.again,
        )
        action, expires = step.action, step.action.role == REAL_TIME.name
        stable = self._endless.stable and number >= again
        latest = moment.time if self._is_instant(number) and number else None
        yield moment.time + (number in self._pauses), latest, number - 1
        flags = self._found.trace.states[number + expires].relations
        fired = action.trigger.timer if isinstance(action.trigger, TimedOut) else None
        event = tuple(step.arguments.get(v) for v in (action.node, *event_inputs(action)))
        armed = [
            t.armed for t in self._timers.values() if (t.role, t.name) == (action.node.sort, fired)
        ]
        for (symbol, row), (due, cause) in moment.due.items():
            if (timer := self._timers.get(symbol)) is not None:
                slack = self._slack(symbol, stable and cause >= again)
                fires = timer.armed in armed and row == event
                yield due * fires, None if slack is None else due + slack, cause
                continue
            outlasts = (self._expiries.outlasts.get((one, symbol)) for one in armed)
            ends = any(
                s and row[0] == event[0] and (*event, *row[1:]) in flags[s] for s in outlasts
            )
            waits = row in flags[symbol] and not ends
            yield (0, due - (not expires), cause) if waits else (due, None, cause)

    def _slack(self, deadlines: Symbol, stable: bool) -> int | None:
        """Return how long after its deadline a timer can fire, if that is bounded."""
        timer = self._timers[deadlines]
        if stable and timer.name not in self._claim.without:
            return timer.delay[1] - timer.delay[0]
        return None if self._clocks.late is None else self._clocks.slack(timer)

    def _take(self, number: int, time: int) -> bool:
        """Take a step at a time, if it has the effect that it has in the lasso."""
        model, action, moment = self._model, self._actions[number], self._moments[number]
        steps, state = list[tuple[Step, Structure]](), moment.state
        if time > moment.time:
            if (tick := take(model, state, self._tick(state, time))) is None:
                return False
            steps, state = [tick], tick[1]
        if action.role == REAL_TIME.name:
            return self._append(time, state, steps)
        if isinstance(action.trigger, TimedOut) and action not in model.actions:
            return False  # it would leave its deadline
        timed = timed_parameters(action, self._expiries.timed)
        given = chosen(action, self._found.trace.steps[number].arguments)
        given = {v: x for v, x in given.items() if v not in timed and v.sort != model.positions}
        readings = [v for v in action.parameters if v in timed and v.sort == INT]
        ways = [dict(arguments) for arguments in enabled(model, action, state, given)]
        for arguments in sorted(ways, key=lambda way: [-cast(int, way[v]) for v in readings]):
            after = apply(model, action, state, arguments)
            agrees = self._agree(after, self._found.trace.states[number + 1])
            if agrees and not self._rivals.take(state, action, arguments):
                return self._append(time, after, [*steps, (Step(action, arguments), after)])
        return False

    def _tick(self, state: Structure, time: int) -> Step:
        """Return the tick after which all clocks, running slow, read a time."""
        (tick,) = (action for action in self._model.actions if isinstance(action.trigger, Ticked))
        assert isinstance(tick.trigger, Ticked)
        exact = cast(int, next(iter(state.functions[self._clocks.clocks[0]].values())))
        amount = -((exact - time * self._clocks.units) // self._clocks.rates[0])
        arguments: dict[Var, Value] = {tick.node: state.carriers[REAL_TIME][0]}
        arguments[tick.trigger.amount] = amount
        for _, fast in tick.trigger.fast:  # the first set is the empty one
            arguments[fast] = False if fast.sort == BOOL else state.carriers[fast.sort][0]
        return Step(tick, arguments)

    def _rests(self, state: Structure) -> Iterator[tuple[Symbol, Row, int, int]]:
        """Yield each flag and row, with the rate and the rest of its expiry."""
        for expiry, flag in self._expiries.flags.items():
            for row in product(*(carrier(state, sort) for sort in flag.arguments)):
                values = dict(zip(formals(flag.arguments), row, strict=True))
                yield flag, row, expiry.rate, cast(int, evaluate(expiry.rest, state, values))

    def _append(self, time: int, state: Structure, steps: list[tuple[Step, Structure]]) -> bool:
        times = {
            (s, row[:-1]): cast(int, row[-1]) for s in self._timers for row in state.relations[s]
        }
        times |= {(s, row): -rest // rate + 1 for s, row, rate, rest in self._rests(state) if rate}
        earlier, number = self._moments[-1].due if self._moments else {}, len(self._moments) - 1
        due = {
            key: earlier[key] if earlier.get(key, (None,))[0] == when else (when, number)
            for key, when in times.items()
        }
        due |= {key: (times[key], number) for key in self._restarted(number) if key in times}
        self._moments.append(_Moment(time, state, steps, due))
        return True

    def _restarted(self, number: int) -> Iterator[tuple[Symbol, Row]]:
        """Yield the timers and expiries that a step starts again, even if for the same time."""
        trace, expiries = self._found.trace, self._expiries
        keys = {timer.armed: symbol for symbol, timer in self._timers.items()} | expiries.armed
        for update in trace.steps[number].action.restarts if number >= 0 else ():
            started = transform(update.value, lambda a: FALSE if a.symbol in keys else a)
            state, given = trace.states[number], trace.steps[number].arguments
            for row in product(*(state.carriers[v.sort] for v in update.formals)):
                if evaluate(
                    started, state, {**given, **dict(zip(update.formals, row, strict=True))}
                ):
                    yield keys[update.symbol], row[update.symbol in expiries.armed :]

    def _left(self, number: int) -> Hashable:
        """Return the time that is left on everything before a step, without values that grow."""
        time, state, _, due = self._moments[number]
        stable, clocks = self._endless.stable, self._clocks
        found = [(s, row, int(rest <= 0)) for s, row, rate, rest in self._rests(state) if not rate]
        for (symbol, row), (when, _) in due.items():
            if symbol in self._timers:
                bounded = self._slack(symbol, stable) is not None
                found.append((symbol, row, when - time if bounded else max(0, when - time)))
            elif when > time:
                found.append((symbol, row, when - time))
        if clocks.real is not None and clocks.within is not None and not stable:
            (real,) = state.functions[clocks.real].values()
            stamps = ((s, row) for s in clocks.stamps for row in state.relations[s])
            ages = ((s, r, (cast(int, real) - cast(int, r[-1])) // clocks.units) for s, r in stamps)
            found += (one for one in ages if one[2] <= clocks.within)
        hidden = {INT, *self._model.orders, *drawn_sorts(self._model)}

        def named(symbol: Symbol, row: Row) -> tuple[Value, ...]:
            return tuple(x for s, x in zip(symbol.arguments, row, strict=False) if s not in hidden)

        return frozenset(Counter((s, named(s, row), left) for s, row, left in found).items())

    def _agree(self, state: Structure, other: Structure) -> bool:
        """Whether two states differ only in readings of clocks, and in positions."""
        model, timed = self._model, {*self._expiries.timed, *self._clocks.stamps, self._clocks.real}
        hidden = (*computed_sorts(model), model.positions)

        def visible(symbol: Symbol, one: Structure) -> object:
            if symbol not in timed:
                return (one.relations if symbol.result == BOOL else one.functions)[symbol]
            columns = [i for i, sort in enumerate(symbol.arguments) if sort not in hidden]
            return {tuple(row[i] for i in columns) for row in one.relations[symbol]}

        symbols = (s for s in model.symbols if s not in timed or is_mail(s))
        return all(visible(symbol, state) == visible(symbol, other) for symbol in symbols)
