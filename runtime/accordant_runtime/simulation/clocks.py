"""The clocks of simulated nodes. Readings are in nanoseconds, virtual time in microseconds."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from random import Random
from typing import Any, Final

from accordant_runtime.contract import (
    NANOSECONDS,
    REAL_TIME,
    Arm,
    Module,
    NodeId,
    Role,
    clock_drift,
    clock_names,
    clock_skew,
    shared_fields,
)
from accordant_runtime.membership import parameters
from accordant_runtime.step import Handled, Tick
from accordant_runtime.types import IntegerShape, Types, inside

_FULL: Final = 1024
"""The offset of a rate that is at the bound of the drift."""

_AT_BOUND: Final = 0.8
"""The share of the rates that are the fastest or the slowest allowed."""

_WANDERING: Final = (0.0, 0.0, 0.01, 0.1)
"""The probability that a rate changes when time passes; each run has one of these."""

_FURTHEST: Final = 10**10
"""How far ahead a threshold may be, in milliseconds."""


class Clocks:
    """The clocks of some nodes, whose rates stay within a module's drift of virtual time.

    They start at unrelated readings. With a bound on skew, each stays between one common clock that
    does not drift and that clock plus the bound; most begin at one of these ends.
    """

    def __init__(self, module: Module, nodes: Iterable[NodeId], random: Random) -> None:
        drift, names = clock_drift(module), clock_names(module, nodes)
        assert drift is not None
        self._random = random
        self._numerator, self._denominator = drift[0], drift[1] * _FULL
        self.readings = {node: random.randrange(10 ** random.randint(0, 15)) for node in names}
        self._skew = skew = (clock_skew(module) or 0) * NANOSECONDS
        self._least = self.readings[names[0]]  # with a skew, the least reading allowed
        for node in names if skew else ():
            self.readings[node] = self._least + random.choice((0, skew, random.randint(0, skew)))
        self._offsets = {node: self._offset() for node in self.readings}
        self._drifting = [node for node in self.readings if node != REAL_TIME]
        if REAL_TIME in self.readings:
            self.readings[REAL_TIME] = self._offsets[REAL_TIME] = 0
        self._wandering = random.choice(_WANDERING)
        self._time = 0

    def _offset(self) -> int:
        if self._random.random() < _AT_BOUND:
            return self._random.choice((-_FULL, _FULL))
        return self._random.randint(-_FULL, _FULL)

    def advance(self, time: int) -> Tick | None:
        """Run the clocks up to a virtual time; return the tick, or None if no time has passed."""
        passed, self._time = (time - self._time) * 1000, time
        if not passed:
            return None
        for node, offset in self._offsets.items():
            # Rounded towards the true time, so that the bound holds exactly.
            drift = passed * abs(offset) * self._numerator // self._denominator
            self.readings[node] += passed + (drift if offset > 0 else -drift)
        self._least += passed
        for node in self._drifting if self._skew else ():
            kept = min(max(self.readings[node], self._least), self._least + self._skew)
            if kept != self.readings[node]:
                self.readings[node], self._offsets[node] = kept, 0
        if self._random.random() < self._wandering:
            self._offsets[self._random.choice(self._drifting)] = self._offset()
        return Tick(tuple(self.readings.items()))

    def now(self, node: NodeId) -> int:
        """Return a node's clock in milliseconds."""
        return self.readings[node] // NANOSECONDS

    def stamped(self, step: Handled) -> Handled:
        """Return a step with the present `now` of its node."""
        return replace(step, now=self.now(step.node))

    def deadline(self, node: NodeId, effect: Arm) -> int:
        """Draw the reading at which a timer fires; often it is the earliest that is allowed."""
        earliest = (self.now(node) + effect.low) * NANOSECONDS
        spread = (effect.high - effect.low) * NANOSECONDS
        return earliest + (self._random.randint(0, spread) if self._random.random() < 0.75 else 0)

    def last_before(self, node: NodeId, reading: int) -> int:
        """Return a virtual time at which, at today's rate, a clock is just short of a reading."""
        offset = self._offsets[node]  # at the bound on skew, a slow clock speeds up
        return self._time + self._until(node, reading, max(offset, 0) if self._skew else offset) - 2

    def until(self, node: NodeId, reading: int) -> int:
        """Return the virtual time, at least 1, that a clock needs to a reading at today's rate."""
        return self._until(node, reading, self._offsets[node])

    def _until(self, node: NodeId, reading: int, offset: int) -> int:
        rate = self._denominator + offset * self._numerator
        return max(1, (reading + 1 - self.readings[node]) * self._denominator // (rate * 1000) + 1)


def drift_obstacle(
    drift: tuple[int, int], before: Mapping[NodeId, int], after: Mapping[NodeId, int]
) -> str | None:
    """Return why clocks cannot go from some readings to others, allowing 1 ns for rounding."""
    gains = {node: reading - before[node] for node, reading in after.items()}
    slow, fast = min(gains, key=gains.__getitem__), max(gains, key=gains.__getitem__)
    if gains[slow] < 0:
        return f"the clock of {slow} runs backwards"
    numerator, denominator = drift
    if (gains[fast] - 1) * (denominator - numerator) > (gains[slow] + 1) * (
        denominator + numerator
    ):
        return (
            f"the clock of {fast} gains {gains[fast]} ns and that of {slow} {gains[slow]} ns, "
            f"which exceeds the declared drift of {numerator}/{denominator}"
        )
    return None


class Thresholds:
    """Guesses the clock readings at which a node's behaviour changes.

    They are the integers that it stores, as in `now < until`, and those plus a duration, as in
    `now < since + 10000`. Durations are the spec's literals, parameters and constants.
    """

    def __init__(self, module: Module, cluster: Any) -> None:
        types = Types(module)
        self._attributes = {
            name: [
                attribute
                for attribute, shape in types.variables(role).items()
                if any(isinstance(part, IntegerShape) for part in inside(shape))
            ]
            for name, role in module.ROLES.items()
        }
        self._constants = {name: list(types.constants(c)) for name, c in module.ROLES.items()}
        shared = [getattr(cluster, field) for field in shared_fields(module).values()]
        literals = types.table.get("int", ())
        self._durations = {*integers_in((literals, parameters(module, cluster), shared))}

    def draw(self, code: Role, now: int, random: Random) -> int | None:
        """Return a threshold after `now`, in milliseconds; None if there is none."""
        stored = set(integers_in([getattr(code, name) for name in self._attributes[code.ROLE]]))
        own = integers_in([getattr(code, name) for name in self._constants[code.ROLE]])
        durations = self._durations.union(own)
        direct, derived = (
            sorted(value for value in values if now < value < now + _FURTHEST)
            for values in (stored, {start + more for start in stored for more in durations})
        )
        values = direct if direct and (not derived or random.random() < 0.6) else derived
        return random.choice(values) if values else None


def integers_in(value: object) -> Iterator[int]:
    """Yield the integers in a value, at any depth."""
    if type(value) is int:
        yield value
    elif isinstance(value, dict | frozendict):
        yield from integers_in(list(value.items()))
    elif isinstance(value, tuple | list | set | frozenset):
        for part in value:
            yield from integers_in(part)
    else:
        for name in getattr(value, "__match_args__", ()):
            yield from integers_in(getattr(value, name))
