"""The steps of the services in a recorded run, which no trace has.

The traces have each call, and its answer if one came. For each service, this looks for an order in
which its generated code gives these answers and ends in the real final state. A call without an
answer may be anywhere after it was made, or nowhere, which covers one that lands after the final
read. The orders of linearizable objects always fit together (Herlihy and Wing), and with the nodes'
own steps they make one execution. The monitor checks that, so only a failed search is trusted.

A database or Raft keeps a record of each call that can change something or reads the clock. Its
states are then known, and what is left is to match calls with records and to place the reads.

Each group of a service is an object of its own. Their orders are found separately, and then merged.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final, NamedTuple, NoReturn

from accordant_runtime.calls import Call, Calls, Task, Values, fields
from accordant_runtime.codec import Codec, CodecError
from accordant_runtime.contract import NANOSECONDS, Module, NodeId, Role, clock_drift
from accordant_runtime.groups import call_label, group_of, service_of
from accordant_runtime.history.check import Bounds, parts
from accordant_runtime.history.operation import Operation
from accordant_runtime.history.ordering import Search
from accordant_runtime.integers import show
from accordant_runtime.node import Store, keep
from accordant_runtime.services.declaration import Declaration, Ran
from accordant_runtime.services.final_state import FinalState, entries, entries_of
from accordant_runtime.step import ASSERTION_ERRORS, PICKS, AnswerPairs, Picking, Request

from accordant.conformance.recorded import NodeTrace, RecordedStep, Recording

_FINAL: Final = ""
"""The name of the operation that reads the final state."""
_NEVER: Final = object()
"""The result of a call that cannot run in some state."""


class Counts(NamedTuple):
    """A service's calls. Of the `unknown` ones, `applied` ran in the order that was found, `late`
    of them after their task's last step in waiting. `lost` is a lower bound.
    """

    acknowledged: int
    unknown: int
    applied: int = 0
    late: int = 0
    lost: int = 0


@dataclass(slots=True, eq=False)
class Made:
    """A call, with the caller's count of steps and its time at the `start` and at the `end`.

    The end is before the step that takes its outcome, or else before the caller's crash.
    """

    call: Call
    step: RecordedStep
    start: tuple[int, int]
    end: tuple[int, int] = (0, 0)
    answered: bool = False
    result: object = None

    def __str__(self) -> str:
        site, arguments = self.call.site, ", ".join(map(show, self.call.arguments))
        result = f" = {show(self.result):.100}" if site.returns.__match_args__ else ""
        return f"{site.service}.{site.operation}({arguments:.200}){result}"


class Unexplained(Exception):
    """No order was found. It is `certain` that there is none, with so many `lost` calls or more."""

    def __init__(self, text: str, made: Made | None = None, lost: int = 1, *, certain: bool = True):
        super().__init__(text)
        self.made, self.lost, self.certain = made, lost, certain


def calls_in(module: Module, traces: Iterable[NodeTrace]) -> Iterator[Made]:
    """Yield the calls of all nodes. An outcome of no call is left to the monitor.

    A call leaves after the time of its batch, and its answer has come before the time of a later
    one. So these times never put calls in an order that they did not have.
    """
    calls, codec = Calls(module), Codec(module)
    names = {name for name, class_ in module.OUTPUTS.items() if class_ in calls.sites}
    for trace in traces:
        waiting: dict[Task, Made] = {}
        count = time = 0
        for incarnation in (*trace.incarnations, None):
            while waiting and not (incarnation and incarnation.resumed):
                waiting.popitem()[1].end = count, time
            for recorded in incarnation.happened if incarnation else ():
                time, request = max(time + 1, recorded.batch), getattr(recorded.step, "request", 0)
                site, kind = calls.requests.get(type(request), (None, ""))
                values = () if site is None else fields(request)
                if site and (
                    made := waiting.pop((trace.node, site.task, values[: site.keys]), None)
                ):
                    made.end, made.answered = (count, time), kind == "answered"
                    made.result = values[-1] if site.returns.__match_args__ and values else None
                count += 1
                for effect in recorded.effects or ():
                    told = effect.get("tell") if isinstance(effect, dict) else None
                    if isinstance(told, dict) and not names.isdisjoint(told):
                        call = calls.made(trace.node, codec.decode_message(module.OUTPUTS, told))
                        assert call is not None
                        if call.task in waiting:
                            waiting[call.task].end = count - 1, time
                        waiting[call.task] = made = Made(call, recorded, (count, time))
                        yield made


class _Choices(NamedTuple):
    """What decides an operation's step besides the state, as in a `Request`."""

    now: int | None = None
    pick: int = 0
    answers: AnswerPairs = ()


class _Service:
    """A `SequentialModel` of a service without records, whose states are sets of rows.

    An operation's arguments are the call's own, and the answer, by which a `pick` is guessed.
    `guessed` is whether that has happened, so that a failed search proves nothing.
    """

    initial: Hashable = frozenset()

    def __init__(self, declaration: Declaration, final: FinalState) -> None:
        operations = declaration.operations
        self.reads = frozenset({_FINAL, *(n for n in operations if not operations[n].recorded)})
        self.declaration, self.guessed = declaration, False
        self.by_key = declaration.is_bucket and "next_key" not in operations
        self.final = None if final.variables is None else entries(declaration, final.variables)

    def part(self, name: str, arguments: Any) -> Hashable:
        return arguments[0][:1] if self.by_key else ()

    def step(self, state: Any, name: str, arguments: Any) -> tuple[Hashable, object]:
        if name == _FINAL:
            return state, self.difference(state, arguments[0])
        return self.run(state, name, *arguments)[:2]

    def code(self, state: Any) -> Role:
        return self.declaration.code(state)

    def run(
        self, state: Any, name: str, given: Values, answer: object
    ) -> tuple[Any, Any, _Choices]:
        """Return the state after a call, its result, and the choices in it."""
        if self.declaration.operations[name].clock:
            _unrecorded()
        for number in range(PICKS):
            chooser = Picking()
            chooser._number = number
            try:
                ran = self.declaration.run(
                    self.code(state), name, given, pick=chooser._pick, fresh=_unrecorded
                )
            except ASSERTION_ERRORS:
                return state, _NEVER, _Choices()
            self.guessed |= bool(ran.picked)
            if not ran.picked or answer in (ran.result, _NEVER):
                break
        if ran.writes:
            store = {(write.variable, write.keys): write for write in state}
            keep(store, ran.writes)
            state = frozenset(store.values())
        return state, ran.result, _Choices(pick=number)

    def difference(self, state: Any, part: Values) -> str | None:
        """Return how the real final state differs from this one, in one part."""
        ours, real = entries_of(self.declaration, self.code(state)), self.final or {}
        for at in [("objects", *part)] if part else sorted({*ours, *real}, key=repr):
            if ours.get(at, _NEVER) != real.get(at, _NEVER):
                found, due = (f"{show(s[at]):.100}" if at in s else "unset" for s in (real, ours))
                name = str(at[0]) + "".join(f"[{show(key):.100}]" for key in at[1:])
                return f"{name} is {found} in the final state, but its calls have left it {due}"
        return None


def _unrecorded(*_: str) -> NoReturn:
    raise Unexplained("its place keeps no record of `now` and `fresh`", certain=False)


class _Recorded(_Service):
    """A service with records. A state is how many of them have run."""

    initial: Hashable = 0

    def __init__(self, declaration: Declaration, final: FinalState) -> None:
        super().__init__(declaration, final)
        self.by_key, self.labels = False, list[tuple[str, Values]]()
        self._ran: list[tuple[Ran, _Choices]] = []
        self._store: Store = {}
        self._code, self._at, code = declaration.code(), 0, declaration.code()
        for name, encoded, now, picked, fresh in final.records or ():
            shapes = declaration.operations[name].parameters.values()
            self.labels.append((name, tuple(map(declaration.codec.decode, shapes, encoded))))
            self._ran.append(self._repeat(code, now, iter(picked), iter(fresh)))
        self._outputs = final.outputs
        self._excuse_initial_entries(code)

    def _excuse_initial_entries(self, code: Role) -> None:
        """Accept a final state that lacks an entry with its initial value, which says the same.

        `code` has run all records. Its state means what its rows mean, so an entry that only the
        rows have is such a one. A place that loads them for each call may have deleted it.
        """
        if self.final is not None:
            stored = entries_of(self.declaration, self.code(len(self.labels)))
            for at in stored.keys() - entries_of(self.declaration, code).keys():
                self.final.setdefault(at, stored[at])

    def _repeat(
        self, code: Role, now: int, picked: Iterator[Any], fresh: Iterator[Any]
    ) -> tuple[Ran, _Choices]:
        declaration, (name, arguments), digits = self.declaration, self.labels[-1], [0, 1]

        def pick(choices: Sequence[Any]) -> Any:
            index = [*map(declaration.brief.encode, choices)].index(next(picked, None))
            digits[:] = digits[0] + index * digits[1], digits[1] * len(choices)
            return choices[index]

        def draw(*_: str) -> object:
            digits[:] = 0, 1  # the step begins again
            return next(fresh, object())  # a record that lacks a value cannot match

        try:
            ran = declaration.run(code, name, arguments, now=now, pick=pick, fresh=draw)
        except ASSERTION_ERRORS:
            text = f"its record {len(self.labels)}, of {name}, cannot follow the earlier ones"
            raise Unexplained(text) from None
        timed = declaration.operations[name].clock
        return ran, _Choices(now if timed else None, digits[0], tuple(ran.answers.items()))

    def compare(self, calls: Sequence[Made]) -> None:
        """Raise `Unexplained` for what is wrong in any order."""
        left, lost = Counter(self.labels), []
        for made in calls:
            if made.answered and made.call.site.operation not in self.reads:
                left[label := (made.call.site.operation, made.call.arguments)] -= 1
                lost += [made] * (left[label] < 0)
        if lost:
            raise Unexplained(f"{lost[0]} was answered, but has left no record", lost[0], len(lost))
        if (difference := super().difference(len(self.labels), ())) is not None:
            raise Unexplained(difference)
        outputs = [
            self.declaration.brief.encode_message(o) for r, _ in self._ran for o in r.outputs
        ]
        if self._outputs is not None and Counter(map(str, outputs)) != Counter(
            map(str, self._outputs)
        ):
            raise Unexplained("its kept outputs are not those of its calls")

    def code(self, state: Any) -> Role:
        if state != self._at:
            if state < self._at:
                self._store, self._at = {}, 0
            keep(self._store, (w for ran, _ in self._ran[self._at : state] for w in ran.writes))
            self._code, self._at = self.declaration.code(self._store.values()), state
        return self._code

    def run(
        self, state: Any, name: str, given: Values, answer: object
    ) -> tuple[Any, Any, _Choices]:
        if name in self.reads:
            return super().run(state, name, given, answer)
        if self.labels[state : state + 1] != [(name, given)]:
            return state, _NEVER, _Choices()
        return state + 1, self._ran[state][0].result, self._ran[state][1]

    def difference(self, state: Any, part: Values) -> str | None:
        if state == len(self.labels):
            return None
        return f"its record {state + 1}, of {self.labels[state][0]}, is of no call in the traces"


type _Placed = tuple[int, Made, _Choices | None]
"""The time at which a call runs, with its choices; or at which it is delayed, with None."""


def _order(service: _Service, calls: Sequence[Made], goes_on: Callable[[], bool]) -> list[_Placed]:
    """Return the calls that have run, in a possible order. Raises `Unexplained`."""
    calls = [one for one in calls if one.answered or one.call.site.operation not in service.reads]
    history = [
        Operation(
            "",
            one.call.site.operation,
            (one.call.arguments, one.result if one.answered else _NEVER),
            2 * one.start[1] + 1,  # so a call follows the answers of its own batch
            2 * one.end[1] if one.answered else None,
            one.result,
        )
        for one in calls
    ]
    if service.final is not None:
        end = 2 * max((one.end[1] for one in calls), default=0) + 3
        keys = (*parts(service, history), *(at[1:2] for at in service.final))
        for part in dict.fromkeys(keys) if service.by_key else [()]:
            history.append(Operation("", _FINAL, (part,), end, end + 1))
    placed, failures = list[_Placed](), list[Unexplained]()
    for indices in parts(service, history).values():
        own = [history[index] for index in indices]
        found, search = _search(service, own, goes_on, track=False)
        order = search.order if found else _search(service, own, goes_on, track=True)[1].best
        state, time = service.initial, 0
        for made in (calls[indices[n]] for n in order if own[n].name != _FINAL):
            answer, time = made.result if made.answered else _NEVER, max(time, made.start[1])
            state, _, chosen = service.run(
                state, made.call.site.operation, made.call.arguments, answer
            )
            placed.append((time, made, chosen))
        if not found:
            rest = {n for n, one in enumerate(own) if not one.pending}.difference(order)
            first = min(rest, key=lambda n: own[n].responded or 0)
            if own[first].name == _FINAL:
                failures.append(
                    Unexplained(str(service.step(state, _FINAL, own[first].arguments)[1]))
                )
            else:
                made = calls[indices[first]]
                failures.append(Unexplained(f"no order of its calls gives the answer {made}", made))
    if failures:
        failures[0].lost, failures[0].certain = len(failures), not service.guessed
        raise failures[0]
    return sorted(placed, key=lambda one: one[0])


def _search(
    service: _Service, history: Sequence[Operation], goes_on: Callable[[], bool], *, track: bool
) -> tuple[bool, Search]:
    search = Search(service, history, track=track, linear=isinstance(service, _Recorded))
    bounds = Bounds()
    while (found := search.run(10_000)) is None:
        if search.steps > bounds.steps or search.stored > bounds.stored or not goes_on():
            raise Unexplained("the search for the order of its calls took too long", certain=False)
    return found, search


class Services:
    """Completes a recording. `waits` has what the next event of a node needs, by how many steps the
    node has taken: that other nodes have taken so many. `unread` are the services without a state,
    and `silent` those of them whose calls have no results either.
    """

    def __init__(self, module: Module, recording: Recording) -> None:
        self._module, self._cluster, self._kept = module, recording.cluster, recording.services
        self._calls = defaultdict[str, list[Made]](list)
        for made in calls_in(module, recording.traces.values()):
            self._calls[call_label(module, made.call) or made.call.site.service].append(made)
        self.waits = defaultdict[tuple[NodeId, int], list[tuple[NodeId, int]]](list)
        self.counts: dict[str, Counts] = {}
        for label in dict.fromkeys((*self._kept, *self._calls)):
            answered = sum(made.answered for made in self._calls[label])
            if answered or label in self._kept:  # any other is a group that no node has reached
                self.counts[label] = Counts(answered, len(self._calls[label]) - answered)
        self.unread = [
            n for n, one in self._kept.items() if one.final and one.final.variables is None
        ]
        self.silent = [n for n in self.unread if Declaration(module, n, self._cluster).is_silent]

    def steps(self, name: str, goes_on: Callable[[], bool]) -> list[RecordedStep]:
        """Return a service's steps, without their effects. Raises `Unexplained`."""
        placed: list[_Placed] = []
        for label in self.counts:
            if service_of(label) == name:
                try:
                    placed += self._placed(label, goes_on)
                except Unexplained as error:
                    if group := group_of(label):
                        error.args = (f"in the group `{group}`, {error}",)
                    raise
        return self._steps(name, placed)

    def _placed(self, name: str, goes_on: Callable[[], bool]) -> list[_Placed]:
        """Return the calls that have run on a service or group. Raises `Unexplained`."""
        final = self._kept[name].final if name in self._kept else None
        calls = self._calls[name]
        if final is None:
            text = f"its final state is missing; stop the nodes, or give --service {name}=URL"
            raise Unexplained(text, certain=False)
        try:
            model = _Service if final.records is None else _Recorded
            try:
                service = model(Declaration(self._module, name, self._cluster), final)
            except (CodecError, KeyError) as error:
                raise Unexplained(f"its state is of another spec: {error}", certain=False) from None
            if isinstance(service, _Recorded):
                service.compare(calls)
            placed = _order(service, calls, goes_on)
        except Unexplained as error:
            if error.certain and not self._kept[name].empty:
                text = (
                    f"{error}; but it may have had other callers, before or during this run. If "
                    "not, it has lost a write or is wrong; if so, empty the service and run again"
                )
                raise Unexplained(text, certain=False) from None
            self.counts[name] = self.counts[name]._replace(lost=error.lost * error.certain)
            raise
        are_late = [time >= made.end[1] for time, made, _ in placed if not made.answered]
        self.counts[name] = self.counts[name]._replace(applied=len(are_late), late=sum(are_late))
        return placed

    def _steps(self, name: str, placed: Sequence[_Placed]) -> list[RecordedStep]:
        unknown = [(time, made) for time, made, _ in placed if not made.answered]
        late = {made: f"call#{n}" for n, (time, made) in enumerate(unknown) if time >= made.end[1]}
        events: list[_Placed] = [(m.start[1], m, None) for m in late if m.call.site.lands]
        events += [one for one in placed if one[1] not in late or one[1].call.site.lands]
        events.sort(key=lambda one: one[0])
        steps, nows = list[RecordedStep](), _readings(events)
        for (time, made, chosen), now in zip(events, nows, strict=True):
            call, (_, pick, answers) = made.call, chosen or _Choices()
            if chosen is not None and made in late:
                request = call.lands(late[made])
            else:
                request = call.delayed(late[made]) if chosen is None else call.runs()
                self.waits[name, len(steps)].append((call.caller, made.start[0]))
                self.waits[call.caller, made.end[0]].append((name, len(steps) + 1))
            clock = None if clock_drift(self._module) is None else now
            steps.append(RecordedStep(1, Request(name, request, answers, clock, pick), None, time))
        return steps


def _readings(events: Sequence[_Placed]) -> list[int]:
    """Return a service's clock at each step. It is estimated where the step does not read it."""
    known = [(t, c.now) for t, _, c in events if c is not None and c.now is not None]
    readings, passed = list[int](), 0
    for time, _, chosen in events:
        if chosen is not None and chosen.now is not None:
            readings.append(chosen.now)
            passed += 1
            continue
        then, reading = known[max(passed - 1, 0)] if known else (0, 0)
        estimate = max(0, reading + (time - then) // NANOSECONDS)
        readings.append(min(estimate, known[passed][1]) if passed < len(known) else estimate)
    return readings
