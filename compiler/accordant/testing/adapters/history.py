"""Whether a list of calls is linearizable to a service's declaration.

The search needs a deterministic model, and operations make choices. So a state of the model is the
set of all states that the service can be in, and a call's result is one of the model's arguments.

The history is cut where no answered call is open. Each segment is first searched from the state in
which the previous order ended; if that fails, with more and more segments before it. Any order that
is found is valid, and a violation is reported only after a search from the very start.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import count
from typing import Any, Final, cast

from accordant_runtime.calls import draws
from accordant_runtime.contract import Message, Role, clock_drift
from accordant_runtime.history.operation import Operation
from accordant_runtime.history.ordering import Search
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.types import OpaqueShape, Shape, within

from accordant.conformance.sequential import cloned, hashable
from accordant.testing.adapters.choices import (
    Choices,
    Deadline,
    Undecided,
    any_tie,
    every_run,
    has_passed,
)
from accordant.testing.adapters.footprints import FAILURES, Footprint, traced
from accordant.testing.adapters.snapshots import Snapshot

OUTPUTS: Final = "(outputs)"
"""The name of a call that reads the outputs since the last such call; its result is a tuple."""

STATE: Final = "(state)"
"""The name of a call that reads the variables; its result is a `Snapshot`."""

OPTIONAL: Final = object()
"""The result of a call that has taken effect by the time of its response, or never does."""

type Watch = Callable[[Footprint], None]

_EFFORT: Final = 20
"""Steps per call, after which the search of some segments gives way to that of more."""

_SHOWN: Final = 10
"""How many calls are shown before one that is unexplained."""


@dataclass(frozen=True, slots=True)
class Unexplained:
    """No order was found in which one of the `calls` can come next.

    `before` are related calls, from the end of a longest valid order. It is a violation unless the
    check has given up for a `reason`: that of `Undecided`, or `assert` if an answered call can
    fail in the declaration, whose proof covers only the calls that the protocol makes.
    `states` are those that the service can be in after that order.
    """

    before: Sequence[Operation]
    calls: Sequence[Operation]
    reason: str | None = None
    states: Sequence[Role] = ()


def check_calls(
    declaration: Declaration,
    calls: Sequence[Operation],
    start: Role | None = None,
    steps: int = 300_000,
    inert: str | None = None,
) -> Unexplained | None:
    """Return None if the calls, whose values are packed, are linearizable.

    A call without a response may take effect at any later time, or never. `start` is the service's
    code before the calls, if not in its initial state. `steps` limits the search. The operation
    `inert` is taken to return its result, and to have no effect.
    """
    has_outputs = any(call.name == OUTPUTS for call in calls)
    ordering = Ordering(declaration, start, has_outputs=has_outputs, inert=inert)
    return ordering.extend(calls, steps)


class Ordering:
    """The search of `check_calls`, for a history that grows.

    `passed` are deadlines that have passed at the start. `watch` gets the `Footprint` of each
    run of an operation that the search makes.
    """

    def __init__(
        self,
        declaration: Declaration,
        start: Role | None,
        *,
        has_outputs: bool,
        inert: str | None = None,
        passed: Iterable[Deadline] = (),
        watch: Watch | None = None,
    ) -> None:
        code = start or declaration.code()
        world = _World(code, _variables(code), passed=frozenset(passed))
        self._declaration = declaration
        self._model = _Model(declaration, has_outputs, inert, watch)
        self._calls: list[Operation] = []
        self._order: list[Operation] = []
        self._cuts: list[tuple[int, Hashable, int]] = [(0, frozenset({world}), 0)]

    @property
    def states(self) -> list[Role]:
        """The states that the service can be in after the order that was found."""
        return _codes(self._cuts[-1][1])

    def extend(self, calls: Sequence[Operation], steps: int) -> Unexplained | None:
        """Add calls that begin after all earlier answers. Only None allows another extension."""
        operations = self._declaration.operations
        unchanging = {name for name, one in operations.items() if not one.changes}
        added = sorted(calls, key=lambda call: call.invoked)
        added = [call for call in added if not (_is_unknown(call) and call.name in unchanging)]
        known = len(self._calls)
        self._calls += added
        self._model.left = steps
        self._model.note_values(added)
        with any_tie(self._declaration.module):
            for end in _ends(added):
                if found := self._order_until(known + end):
                    return found
        return None

    def _order_until(self, end: int) -> Unexplained | None:
        cuts = self._cuts
        found = Unexplained((), ())
        attempt = 0
        while True:
            begin, state, size = cuts[-1]
            calls = self._calls[begin:end]
            try:
                # Only a search from the start needs to be complete.
                effort = _EFFORT * len(calls) if begin and attempt else None
                is_whole, after, best = self._model.search(state, calls, effort)
            except Undecided as error:
                return replace(found, reason=error.args[0])
            self._order[size:] = best
            if is_whole:
                cuts.append((end, after, len(self._order)))
                return None
            found = replace(_unexplained(self._order, calls), states=_codes(after))
            if not begin:
                return replace(found, reason="assert" if self._model.has_failed else None)
            del cuts[max(1, len(cuts) - 2**attempt) :]
            attempt += 1


def _codes(state: Hashable) -> list[Role]:
    return [world.code for world in cast(frozenset[_World], state)]


def _is_unknown(call: Operation) -> bool:
    return call.pending or call.result is OPTIONAL


def _ends(calls: Sequence[Operation]) -> Iterator[int]:
    """Yield the end of each segment."""
    latest = None
    for index, call in enumerate(calls):
        if latest is not None and latest < call.invoked:
            yield index
        latest = max(call.invoked if latest is None else latest, call.responded or call.invoked)
    yield from [len(calls)] if calls else []


def _unexplained(order: Sequence[Operation], calls: Sequence[Operation]) -> Unexplained:
    placed = set(map(id, order))
    left = [call for call in calls if id(call) not in placed and not call.pending]
    first = min(left, key=lambda call: call.responded or 0)
    related = [
        call
        for index, call in enumerate(order, -len(order))
        if index >= (-_SHOWN if not first.arguments else -2)
        or (call.responded or 0) > first.invoked
        or (first.arguments and call.arguments[:1] == first.arguments[:1])
    ]
    return Unexplained(related[-_SHOWN:], [c for c in left if c.invoked <= (first.responded or 0)])


def values_of(declaration: Declaration, call: Operation) -> list[list[tuple[Shape, Any]]]:
    """Return all values within a call's arguments, and within its result, with their shapes."""
    if call.name == OUTPUTS:
        outputs, shape_of = cast(Sequence[Message], call.result), declaration.codec.types.of_class
        return [[], [part for one in outputs for part in within(shape_of(type(one)), one)]]
    if call.name == STATE:
        return [[], cast(Snapshot, call.result).new_values()]
    declared = declaration.operations[call.name]
    given = zip(declared.parameters.values(), call.arguments, strict=True)
    result = (
        () if _is_unknown(call) or not declared.result else within(declared.result, call.result)
    )
    return [[part for argument in given for part in within(*argument)], list(result)]


@dataclass(frozen=True, slots=True)
class _World:
    """A state that the service can be in. It has made `outputs` that nobody has read yet."""

    code: Any = field(compare=False)
    variables: Hashable = None
    outputs: tuple[Message, ...] = ()
    reading: int = 1
    drawn: frozenset[object] = frozenset()
    passed: frozenset[Deadline] = frozenset()


class _Model:
    """A `SequentialModel` whose result is whether the call's own result is possible."""

    def __init__(
        self, declaration: Declaration, has_outputs: bool, inert: str | None, watch: Watch | None
    ) -> None:
        module = declaration.module
        self.left = 0
        self.has_failed = False
        self.initial: Hashable = None
        self._declaration = declaration
        self._has_clock = clock_drift(module) is not None
        self._has_outputs = has_outputs
        self._inert = inert
        self._watch = watch
        # Where there are choices, a read narrows the set of states. Ties are choices too, but
        # ignoring what a read says about them only allows more histories.
        sites = declaration.codec.types.calls.sites.values()
        picks = any(site.picks for site in sites if site.service == declaration.name)
        plain = () if picks or draws(module) or self._has_clock else declaration.operations.values()
        self.reads = frozenset(one.name for one in plain if not one.changes)
        self._first: dict[object, tuple[int, bool]] = {}
        self._novel: list[object] = []
        self._known: dict[Hashable, frozenset[_World]] = {}

    def note_values(self, calls: Sequence[Operation]) -> None:
        """Note when each opaque value first appears, and whether as an argument."""
        mentions = (
            ((call.responded or 0) if is_result else call.invoked, not is_result, value)
            for call in (calls if draws(self._declaration.module) else ())
            for is_result, values in enumerate(values_of(self._declaration, call))
            for shape, value in values
            if isinstance(shape, OpaqueShape)
        )
        for time, is_given, value in sorted(mentions, key=lambda one: one[:2]):
            self._first.setdefault(value, (time, is_given))

    def search(
        self, state: Hashable, calls: Sequence[Operation], effort: int | None
    ) -> tuple[bool, Hashable, list[Operation]]:
        """Return whether the calls have an order, the state after a longest one, and that one."""
        begin, end = calls[0].invoked, max(call.responded or 0 for call in calls)
        # A fresh value is one that first appears in a result, or one that never appears.
        self._novel = [
            v for v, (at, given) in self._first.items() if begin <= at <= end and not given
        ]
        self.initial, self._known = state, {}
        asked = [
            replace(c, arguments=(c.arguments, _is_unknown(c), c.result), result=True)
            for c in calls
        ]
        search = Search(self, asked, track=True)
        decided = search.run(effort or max(self.left, 0))
        self.left -= search.steps // 10  # most of them take a step that is known
        if decided is None and effort is None:
            raise Undecided("search")
        order = search.order if decided else search.best
        for index in order:
            state, _ = self.step(state, asked[index].name, asked[index].arguments)
        return bool(decided), state, [calls[index] for index in order]

    def part(self, name: str, arguments: tuple[object, ...]) -> Hashable:
        return None

    def step(
        self, state: Hashable, name: str, arguments: tuple[object, ...]
    ) -> tuple[Hashable, object]:
        worlds = cast(frozenset[_World], state)
        if (key := (state, name, arguments)) not in self._known and name == STATE:
            snapshot = cast(Snapshot, arguments[-1])
            self.left -= len(worlds)
            self._known[key] = frozenset(w for w in worlds if not snapshot.differences(w.code))
        elif key not in self._known:
            kept = worlds if arguments[-1] is OPTIONAL else ()
            joined: dict[Hashable, _World] = {(w.variables, w.outputs, w.reading): w for w in kept}
            for world in worlds:
                run = partial(self._run, world, name, arguments)
                for after, passed in every_run(run, world.reading, world.passed):
                    if after is not None:
                        after = replace(after, variables=_variables(after.code), passed=passed)
                        alike = after.variables, after.outputs, after.reading
                        joined[alike] = _joined(joined.get(alike, after), after)
            self._known[key] = frozenset(joined.values())
        return self._known[key] or state, bool(self._known[key])

    def _run(self, world: _World, name: str, call: Any, choices: Choices) -> _World | None:
        """Return the state after a call with some choices; None if its result is then another."""
        (arguments, is_pending, result), drawn = call, set(world.drawn)
        self.left -= 1
        if self.left < 0:
            raise Undecided("search")

        def fresh(*_: str) -> object:
            unseen = next(value for n in count() if (value := f"\0unseen {n}") not in drawn)
            drawn.add(new := choices.pick([v for v in (unseen, *self._novel) if v not in drawn]))
            return new

        if name == OUTPUTS:
            left = list(world.outputs)
            try:
                for output in result:
                    left.remove(output)
            except ValueError:
                return None
            return None if left else replace(world, outputs=())
        now = cast(int, choices.now)
        options: dict[str, Any] = {"now": now, "pick": choices.pick, "fresh": fresh}
        try:
            if self._watch is None:
                code = cloned(world.code)
                ran = self._declaration.run(code, name, arguments, **options)
            else:
                code, ran, footprint = traced(
                    self._declaration, world.code, name, arguments, **options
                )
                self._watch(footprint)
        except FAILURES:
            self.has_failed |= not is_pending
            return None
        if not is_pending and ran.result != result:
            return None
        if name == self._inert:
            return world
        outputs = sorted((*world.outputs, *ran.outputs), key=repr) if self._has_outputs else ()
        stores_now = self._declaration.operations[name].clock and bool(ran.writes or ran.outputs)
        reading = world.reading + (self._has_clock and stores_now)
        return _World(code, None, tuple(outputs), reading, frozenset(drawn))


def _variables(code: Any) -> Hashable:
    return tuple(hashable(getattr(code, slot)) for slot in code.VARIABLES.values())


def _joined(one: _World, other: _World) -> _World:
    """Return a state with what is known in both, which allows all that either allows."""
    both = {d for a, b in ((one, other), (other, one)) for d in a.passed if has_passed(d, b.passed)}
    latest = frozenset(deadline for deadline in both if not has_passed(deadline, both - {deadline}))
    return replace(one, drawn=one.drawn & other.drawn, passed=latest)
