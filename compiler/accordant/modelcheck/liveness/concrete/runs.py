"""An execution with concrete times, taken move by move on the compiled evaluator.

All clocks start at zero and run slow, so they always have the same reading. A type of `fresh` or an
ordered type gets a further value whenever a step lacks one.

A *round* is a timeout or a request, and everything that follows at the same instant on a stable
network: calls, messages, and the timers that it arms without a delay.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from copy import copy
from dataclasses import dataclass, replace
from itertools import islice
from typing import Final, NamedTuple, cast

from accordant.deadline import spend
from accordant.finite import needed_sorts, with_further_value
from accordant.finite.domains import Row, Structure, Value, rank
from accordant.finite.fast import Indexes, Program, known_sizes
from accordant.finite.reference import carrier
from accordant.finite.steps import Query, machine
from accordant.model.clocks import NANOSECONDS
from accordant.model.system import Action, Crashed, Recovered, Ticked
from accordant.model.term import BOOL, Sort, Symbol, Var, conjunction, negation, symbols_of
from accordant.modelcheck.liveness.concrete.events import Event, Events, Handler, Timer, Unsuited
from accordant.verdict import Step

_ROUND: Final = 400
"""The most steps of a round."""

_SOLUTIONS: Final = 64
"""A step is chosen among the first so many that its guard allows."""

_FURTHER: Final = 3
"""How many further ordered values a step is tried with."""

_STEP: Final = 1.2e-4
"""The work of trying a handler."""


class Happen(NamedTuple):
    """An event. `choice` selects among its steps; `answers` are to questions, by their keys.

    It names no fresh value and no time, so that it can be repeated in a shorter execution.
    """

    event: Event
    row: Row
    choice: int = 0
    answers: Mapping[str, Value] = {}


class Wait(NamedTuple):
    """So many milliseconds pass."""

    duration: int


class Lose(NamedTuple):
    """The messages in flight are lost, unless they are reliable."""


type Move = Happen | Wait | Lose


class Armed(NamedTuple):
    """A running timer. The `row` is its node and its fields."""

    timer: Timer
    row: Row
    deadline: int


@dataclass(frozen=True, slots=True)
class Environment:
    """What decides in a round where the model does not.

    `excused` has those names after `without` that take no step. `choices` has the `choice` for each
    event. `answer` gives the answer to a fair question.
    """

    excused: Collection[str]
    choices: Mapping[Event, int]
    answer: Callable[[Sequence[Value]], Value]


class Taken(NamedTuple):
    """A step, and the `rivals` that have not accepted its event. If none has, `step` is None."""

    step: Step | None
    rivals: Sequence[tuple[Action, Mapping[Var, Value]]]


class Run:
    """An execution so far.

    `since` has the values of the claim's variables whose premise has held, each with the number of
    steps before that. It loses them when their goal holds, unless the goal has to last. `flying`
    are the messages that were sent and have neither arrived nor been lost.
    """

    def __init__(self, events: Events, start: Structure, settings: Mapping[str, int]) -> None:
        claim = events.claim
        self.events = events
        self.settings = settings
        self._machine = machine(events.model)
        unmet = negation(claim.after)
        premise = claim.before if claim.always else conjunction((claim.before, unmet))
        program = Program((), Indexes(), known_sizes(events.model))
        self._premises = Query(program, (), claim.variables, premise)
        self._goal = self._machine.compile(claim.after, claim.variables)
        self._read = symbols_of(claim.before) | symbols_of(claim.after)
        self._phases = [symbol for symbol in events.model.symbols if symbol.kind == "phase"]
        self._begin(start)

    def _begin(self, start: Structure) -> None:
        self.state = start
        self.moves: list[Move] = []
        self.taken: list[Taken] = []
        self.steps: list[Step] = []
        self.flying: list[tuple[Symbol, Row]] = []
        self.since: dict[Row, int] = {}
        self._follow()

    def anew(self, start: Structure, settings: Mapping[str, int] | None = None) -> Run:
        """Return an empty execution from some state, without compiling anything again."""
        other = copy(self)
        other.settings = self.settings if settings is None else settings
        other._begin(start)
        return other

    def fork(self) -> Run:
        """Return a copy that can go on by itself."""
        other = copy(self)
        other.moves = list(self.moves)
        other.taken = list(self.taken)
        other.steps = list(self.steps)
        other.flying = list(self.flying)
        other.since = dict(self.since)
        return other

    # --- the state --------------------------------------------------------------------------------

    @property
    def now(self) -> int:
        """The reading of every clock."""
        return self._exact_time() // self.events.clocks.units

    def _exact_time(self) -> int:
        return cast(int, next(iter(self.state.functions[self.events.clocks.clocks[0]].values())))

    def owed(self) -> list[Row]:
        """Return the values whose premise has held, and whose goal is due and false."""
        return [row for row in self.since if not self._goal(self.state, *row)]

    def armed(self, excused: Collection[str] = ()) -> list[Armed]:
        """Return the running timers that are not excused, those with shorter delays first."""
        return [
            Armed(timer, row[:-1], cast(int, row[-1]))
            for timer in self.events.timers
            if timer.layout.name not in excused and timer.layout.role.name not in excused
            for row in sorted(self.state.relations[timer.deadlines], key=rank)
        ]

    def awaited(self) -> Iterator[tuple[Mapping[str, Event], Row]]:
        """Yield the outcomes of each call that a task awaits, with the caller and the keys."""
        for symbol, sites in self.events.calls.items():
            for row, label in self.state.functions[symbol].items():
                if label in sites:
                    yield sites[label], row

    # --- moves ------------------------------------------------------------------------------------

    def play(self, move: Move) -> bool:
        """Make a move if that is possible. A timeout waits for its deadline. Raises `Unsuited`."""
        match move:
            case Wait(duration=duration):
                self._tick(self.now + duration)
            case Lose():
                channels = self.events.channels
                self.flying = [one for one in self.flying if channels[one[0]].is_reliable]
            case Happen():
                if not self._happen(move):
                    return False
        self.moves.append(move)
        return True

    def _happen(self, move: Happen) -> bool:
        for timer in self.events.timers:
            if timer.event is move.event:
                rows = self.state.relations[timer.deadlines]
                deadline = next((row[-1] for row in rows if row[:-1] == move.row), None)
                if deadline is None:
                    return False
                self._tick(cast(int, deadline))
        rivals: list[tuple[Action, Mapping[Var, Value]]] = []
        for handler in move.event.handlers:
            known = self._known(handler, move)
            if (step := self._step(handler.action, known, move.choice)) is None:
                rivals.append((handler.action, known))
                continue
            if step.action.raises or self._is_passed_over(rivals):
                if move.event in self.events.fair_requests:
                    raise Unsuited("a fair request is neither taken nor refused")
                return False
            arrived = (
                one for one in self.flying if self.events.channels[one[0]].event is move.event
            )
            if (message := next((one for one in arrived if one[1] == move.row), None)) is not None:
                self.flying.remove(message)
            self._send(step)
            self.taken.append(Taken(step, rivals))
            self._apply(step)
            return True
        if move.event in self.events.fair_requests:
            self.taken.append(Taken(None, rivals))
        return False

    def _known(self, handler: Handler, move: Happen) -> dict[Var, Value]:
        known = {**handler.given, **dict(zip(handler.columns, move.row, strict=True))}
        for choice in (choice for choice in handler.action.choices if choice.kind == "ask"):
            if choice.name in self.settings:
                known[choice.variables[0]] = self.settings[choice.name]
            elif choice.key in move.answers:
                known[choice.variables[0]] = move.answers[choice.key]
        return known

    def _is_passed_over(self, rivals: Sequence[tuple[Action, Mapping[Var, Value]]]) -> bool:
        """Whether code would give an event to a handler that only an `assume` has stopped."""
        return any(
            next(self._machine.enabled(taker, self.state, known), None) is not None
            for action, known in rivals
            for taker in self.events.takers(action)
        )

    def _step(self, action: Action, known: Mapping[Var, Value], choice: int) -> Step | None:
        """Return a step of a handler, and add the values that it needs to the state."""
        spend(_STEP)
        model = self.events.model
        state = self.state
        known = dict(known)
        for drawn in (one for one in action.choices if one.name in model.draws):
            (variable,) = drawn.variables
            while (value := self._unused(state, variable.sort, known.values())) is None:
                state = with_further_value(model, state, variable.sort)
            known[variable] = value
        lacking = needed_sorts(model, action)
        for _ in range(1 + _FURTHER if lacking else 1):
            if found := [*islice(self._machine.enabled(action, state, known), _SOLUTIONS)]:
                self.state = state
                return Step(action, found[choice % len(found)])
            for sort in lacking:
                state = with_further_value(model, state, sort)
        return None

    def _unused(self, state: Structure, sort: Sort, given: Collection[Value]) -> Value | None:
        """Return a value that was not drawn, and is not the first, which fills unused columns."""
        used = state.relations[self.events.used[sort]] if sort in self.events.used else ()
        values = state.carriers[sort][1:]
        return next((one for one in values if (one,) not in used and one not in given), None)

    def _send(self, step: Step) -> None:
        action = step.action
        channels = self.events.channels
        if not (histories := [u.symbol for u in action.updates if u.symbol in channels]):
            return
        emptied = {**self.state.relations, **dict.fromkeys(histories, frozenset[Row]())}
        after = self._machine.apply(action, replace(self.state, relations=emptied), step.arguments)
        sent: list[tuple[Symbol, Row]] = []
        for history in histories:
            audience = channels[history].audience
            for row in sorted(after.relations[history], key=rank):
                if audience is None:
                    sent.append((history, row))
                else:
                    sent += ((history, (*row, node)) for node in self.state.carriers[audience])
        names = {channels[history].message for history in histories}
        values = tuple(step.arguments[parameter] for parameter in action.parameters)
        copies = [
            one
            for compiled in self._machine.effects(action)
            if compiled.effect.kind == "send" and compiled.effect.name in names
            for one in compiled(self.state, values)
        ]
        if len(copies) != len(sent):
            raise Unsuited(f"{action.name} sends a message twice")
        self.flying += sent

    def _tick(self, reading: int) -> None:
        """Let time pass until all clocks have a reading, if they are behind it."""
        clocks = self.events.clocks
        action = self.events.tick
        assert isinstance(action.trigger, Ticked)
        # Whole milliseconds are easier to read. A slow clock gains at most one in each.
        gain = clocks.rates[0] * NANOSECONDS
        amount = -((self._exact_time() - reading * clocks.units) // gain) * NANOSECONDS
        if amount <= 0:
            return
        arguments: dict[Var, Value] = {action.node: self.state.carriers[action.node.sort][0]}
        arguments[action.trigger.amount] = amount
        for _, fast in action.trigger.fast:
            arguments[fast] = False if fast.sort == BOOL else frozenset()
        self._apply(Step(action, arguments))

    def _apply(self, step: Step) -> None:
        self.state = self._machine.apply(step.action, self.state, step.arguments)
        self.steps.append(step)
        if any(update.symbol in self._read for update in step.action.updates):
            self._follow()

    def _follow(self) -> None:
        if not self.events.claim.always:
            self.since = {row: self.since[row] for row in self.owed()}
        for row in sorted(self._premises.run(self.state), key=rank):
            self.since.setdefault(row, len(self.steps))

    # --- rounds -----------------------------------------------------------------------------------

    def happening(self, event: Event, row: Row, environment: Environment) -> Happen:
        """Return an event with the choices of an environment."""
        choices = (choice for handler in event.handlers for choice in handler.action.choices)
        fair = {c.key: c for c in choices if c.kind == "ask" and c.name in self.events.claim.fair}
        answers = {
            key: environment.answer(carrier(self.state, choice.variables[0].sort))
            for key, choice in fair.items()
        }
        return Happen(event, row, environment.choices.get(event, 0), answers)

    def round(self, event: Event, row: Row, environment: Environment) -> None:
        """Take a timeout that is due or a fair request, and what follows. Raises `Unsuited`."""
        earlier = {one for one in self.armed() if (one.timer.event, one.row) != (event, row)}
        if self.play(self.happening(event, row, environment)):
            self.settle(environment, earlier)
        elif event not in self.events.fair_requests:
            raise Unsuited("a timer cannot fire")

    def settle(self, environment: Environment, earlier: Collection[Armed]) -> None:
        """Go on until time must pass, or one of the `earlier` timers fire. Raises `Unsuited`."""
        for _ in range(_ROUND):
            if not (
                self._rise(environment)
                or self._advance_call(environment)
                or self._deliver(environment)
                or self._fire_at_once(environment, earlier)
            ):
                return
        raise Unsuited("time does not pass")

    def _rise(self, environment: Environment) -> bool:
        events = self.events
        for symbol in self._phases:
            (role,) = symbol.arguments
            for row, phase in self.state.functions[symbol].items():
                if phase == "Up" or role.name in environment.excused:
                    continue
                if phase == "Down" and self._may_stay_down(role, environment):
                    continue
                own = (event for event in events.rising if event.first.node.sort == role)
                if not any(self.play(self.happening(event, row, environment)) for event in own):
                    raise Unsuited("a node cannot come up")
                return True
        return False

    def _may_stay_down(self, role: Sort, environment: Environment) -> bool:
        events = self.events
        if events.crashes[role].first.trigger == Crashed(stops=True):
            return True
        recovers = any(
            isinstance(event.first.trigger, Recovered) and event.first.node.sort == role
            for event in events.rising
        )
        is_excused = events.model.lacks_recovery(events.claim) and "recover" in environment.excused
        return recovers and is_excused

    def _advance_call(self, environment: Environment) -> bool:
        for outcomes, row in self.awaited():
            site = self.events.sites[outcomes["unknown"]]
            if site.role in environment.excused:
                continue
            has_run, is_delayed = (
                flag is not None and row in self.state.relations[flag]
                for flag in self.events.flags[site]
            )
            event = outcomes["unknown" if is_delayed else "answered" if has_run else "runs"]
            if not self.play(self.happening(event, row, environment)):
                raise Unsuited("a call cannot go on")
            return True
        return False

    def _deliver(self, environment: Environment) -> bool:
        if not self.flying:
            return False
        history, row = self.flying[0]
        event = self.events.channels[history].event
        receiver = event.first.node
        node = row[event.handlers[0].columns.index(receiver)]
        phases = (self.state.functions[s] for s in self._phases if s.arguments == (receiver.sort,))
        if receiver.sort.name in environment.excused or any(one[node,] != "Up" for one in phases):
            del self.flying[0]  # the receiver takes no step any more
        elif not self.play(self.happening(event, row, environment)):
            raise Unsuited("a message cannot arrive")
        return True

    def _fire_at_once(self, environment: Environment, earlier: Collection[Armed]) -> bool:
        for one in self.armed(environment.excused):
            if one.deadline <= self.now and one not in earlier:
                if not self.play(self.happening(one.timer.event, one.row, environment)):
                    raise Unsuited("a timer cannot fire")
                return True
        return False
