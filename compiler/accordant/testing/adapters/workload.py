"""Concurrent calls to a place, with arguments that collide.

Each round has a few new values, so that earlier runs against the same system do not matter. Other
arguments come from recent calls and their results, such as versions and tags. A round begins with
a race, in which all callers make the same change at once, and continues with random calls. In some
races their changes differ and only share rows, which shows lost updates and write skew.
"""

from __future__ import annotations

import asyncio
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import AsyncExitStack, suppress
from itertools import count
from random import Random
from typing import Any, Final
from uuid import uuid4

from accordant_runtime.calls import Values
from accordant_runtime.contract import Message, Role
from accordant_runtime.history.operation import Operation
from accordant_runtime.payloads import pack
from accordant_runtime.random_values import Pool, boundaries, drawer
from accordant_runtime.roster import by_role
from accordant_runtime.services.adapter import Adapter
from accordant_runtime.services.connection import Caller, Connection, ServiceError, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.places import connect, is_adapter, stored_identity
from accordant_runtime.types import (
    ClassShape,
    IntegerShape,
    IntShape,
    OpaqueShape,
    Shape,
    assembled,
    components,
)

from accordant.conformance.sequential import cloned
from accordant.testing.adapters.history import FAILURES, OUTPUTS, values_of

_PROBES: Final = 3
"""How often the first caller calls each operation alone, before the rounds."""


class Workload:
    """One run. `values` has functions that make new values, by the names of opaque types.

    `start` is the place's state before the `calls`, if it can be read. Calls up to the time `alone`
    are those of a single caller. `failures` counts the reasons for unknown outcomes.
    """

    def __init__(
        self,
        declaration: Declaration,
        seed: int,
        call_timeout: float,
        values: Mapping[str, Callable[[], object]],
    ) -> None:
        self.calls: list[Operation] = []
        self.start: Role | None = None
        self.failures: Counter[str] = Counter()
        self.alone = self.rounds = 0
        self._declaration, self._timeout, self._makers = declaration, call_timeout, values
        self._random, self._clock = Random(seed), count(1)
        self._base = Random().randrange(10**6)  # as keys, counters differ from run to run
        self._nodes = by_role(declaration.module, declaration.cluster)
        self._values: dict[tuple[str, int], object] = {}
        self._recent: deque[list[tuple[Shape, Any]]] = deque([[]], maxlen=6)
        self._outputs: Counter[Message] | None = None
        self._guess = declaration.code()  # of the place's state, to find calls that change it

    async def run(self, place: object, logger: Any, callers: int, rounds: int) -> None:
        """Make the calls. Raises `ServiceError`, or `Unknown` if the place cannot be read."""
        operations, random = self._declaration.operations, self._random
        changing = [name for name, one in operations.items() if one.changes] or [*operations]
        # Even a state without rows may be one on which nodes wait for work.
        if not is_adapter(place) and await stored_identity(
            self._declaration, place, Caller("caller1", logger)
        ):
            raise ServiceError(
                f"{self._declaration.name} has been used before, and the check would write to it; "
                "give it an empty database, directory or prefix that no node has opened"
            )
        async with AsyncExitStack() as stack:
            open_: dict[str, Connection] = {}
            for name in (f"caller{number + 1}" for number in range(callers)):
                caller = Caller(name, logger, keep_outputs=True)
                open_[name] = await connect(self._declaration, place, caller)
                stack.push_async_callback(open_[name].close)
            first, connection = next(iter(open_.items()))
            if state := await connection.state():
                self.start = state.code
            self._outputs = await self._recorded(connection)
            for name in [*operations] * _PROBES:
                await self._call(first, connection, name, self._arguments(name))
            await self._read_outputs(first, connection)
            self.alone = next(self._clock)
            while self.rounds < rounds and 2 * self.failures.total() <= len(self.calls):
                name = changing[self.rounds % len(changing)]
                turn = self.rounds // len(changing)
                self.rounds += 1
                self._values.clear()
                if turn % 3 == 2 and len(operations[name].parameters) > 1:
                    race = self._crossed_race(name, callers)
                else:
                    race = self._race(name, random.random() < 0.5, callers)
                await _all([self._call(*one, name, race.pop()) for one in open_.items()])
                await _all([self._wander(*one) for one in open_.items()])
                await self._read_outputs(first, connection)

    def _race(self, name: str, is_new: bool, callers: int) -> list[Values]:
        """Return arguments that probably change the state, and differ in the last of several."""
        for attempt in range(40):
            base = self._random.randint(0, self.rounds) if attempt > 25 else None
            arguments = self._arguments(name, is_new and attempt < 10, base)
            if (after := self._after(name, arguments)) and after is not self._guess:
                break
        if len(arguments) < 2:
            return [arguments] * callers
        return [(*arguments[:-1], self._arguments(name, True)[-1]) for _ in range(callers)]

    def _crossed_race(self, name: str, callers: int) -> list[Values]:
        """Return new arguments in pairs, such as (a, b) and (b, a) for parameters of one type."""
        shapes = list(self._declaration.operations[name].parameters.values())
        race: list[Values] = []
        while len(race) < callers:
            arguments = self._arguments(name, True)
            by_shape = defaultdict[Shape, list[Any]](list)
            for shape, value in zip(shapes, arguments, strict=True):
                by_shape[shape].append(value)
            crossed = tuple(by_shape[shape].pop() for shape in shapes)
            differs = crossed != arguments and self._after(name, crossed)
            race += [arguments, crossed] if differs else [arguments]
        return race[:callers]

    async def _wander(self, caller: str, connection: Connection) -> None:
        for name in self._random.choices([*self._declaration.operations], k=2):
            await asyncio.sleep(self._random.choice((0, 0, 0.001)))
            await self._call(caller, connection, name, self._arguments(name))

    async def _call(self, caller: str, connection: Connection, name: str, given: Values) -> None:
        invoked = next(self._clock)
        try:
            async with asyncio.timeout(self._timeout):
                result = await connection.call(name, given)
            call = Operation(caller, name, given, invoked, next(self._clock), result)
        except (Unknown, TimeoutError) as error:
            self.failures[str(error) or f"{name} did not answer within --call-timeout"] += 1
            call = Operation(caller, name, given, invoked)
        self.calls.append(call)
        self._guess = self._after(name, given) or self._guess
        if values := [part for some in values_of(self._declaration, call) for part in some]:
            self._recent.append(values)

    def _after(self, name: str, arguments: Values) -> Role | None:
        """Return the guessed state after a call; None if the declaration excludes the call."""
        code: Role = cloned(self._guess)
        with suppress(*FAILURES):
            return code if self._declaration.run(code, name, arguments).writes else self._guess
        return None

    async def _recorded(self, connection: Connection) -> Counter[Message] | None:
        if isinstance(connection, Adapter):
            outputs = await connection.outputs()
        else:
            state = await connection.state()
            outputs = None if state is None else state.outputs
        return None if outputs is None else Counter(outputs)

    async def _read_outputs(self, caller: str, connection: Connection) -> None:
        """Add the new outputs to the history. If they cannot be read, the next reading has them."""
        if (before := self._outputs) is not None:
            invoked = next(self._clock)
            with suppress(Unknown):
                self._outputs = await self._recorded(connection) or Counter()
                new = tuple((self._outputs - before).elements())
                self.calls.append(Operation(caller, OUTPUTS, (), invoked, next(self._clock), new))

    def _arguments(self, name: str, is_new: bool = False, base: int | None = None) -> Values:
        """Return arguments that are probably allowed. New counters are near `base`."""
        base = self._base + 2 * self.rounds if base is None else base
        for _ in range(10):
            seen = [] if is_new else self._random.choice(self._recent)
            arguments = tuple(
                self._value(shape, drawer(shape, self._nodes, Pool(2))(self._random), seen, base)
                for shape in self._declaration.operations[name].parameters.values()
            )
            if self._after(name, arguments):
                break
        return arguments

    def _value(self, shape: Shape, drawn: Any, seen: Sequence[tuple[Shape, Any]], base: int) -> Any:
        """Return a random value with parts from those `seen` in one call, or from this round."""
        random = self._random
        if (alike := [value for kind, value in seen if kind == shape]) and random.random() < 0.75:
            value = random.choice(alike)
            return value + (random.random() < 0.2) if isinstance(shape, IntShape) else value
        match shape:
            case OpaqueShape(name=name):
                if (key := (name, random.randrange(2))) not in self._values:
                    make = self._makers.get(name, lambda: f"{name.lower()}-{uuid4().hex[:10]}")
                    self._values[key] = pack(make())
                return self._values[key]
            case IntShape():
                return base + drawn
            case IntegerShape(literals=literals):
                return random.choice([1, 2, 3, self.rounds, *boundaries(literals)])
            case ClassShape(ordered=True):  # the number 0 has no owner
                return shape.make(base + drawn[0] + 1, *drawn[1:])
        parts = [self._value(*part, seen, base) for part in components(shape, drawn)]
        return assembled(shape, parts) if parts else drawn


async def _all(calls: Sequence[Any]) -> None:
    """Run coroutines at once, and raise the first exception when all have ended."""
    for result in await asyncio.gather(*calls, return_exceptions=True):
        if isinstance(result, BaseException):
            raise result
