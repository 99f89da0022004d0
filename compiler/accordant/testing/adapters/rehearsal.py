"""Running calls on the declaration, to see what they would do. Nothing here decides a verdict."""

from collections.abc import Iterable, Sequence
from itertools import count
from random import Random
from typing import Any, Final, NamedTuple

from accordant_runtime.contract import Role
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.state_rows import layout_of
from accordant_runtime.types import ListShape, OpaqueShape, Shape, within

from accordant.testing.adapters.arguments import MARK, Call, Shaped
from accordant.testing.adapters.footprints import FAILURES, Footprint, traced

_NOW: Final = 2**50
"""Later than any time that a real service has stored."""


class Step(NamedTuple):
    """A `call` with the declaration's result, its `footprint`, and the state `after` it."""

    call: Call
    footprint: Footprint
    after: Role


class Rehearsal:
    """Runs calls with random choices. `initial` collects `Footprint.initial`."""

    def __init__(self, declaration: Declaration, random: Random) -> None:
        self.declaration = declaration
        self.initial: dict[str, Any] = {}
        self._random = random
        self._fresh = (f"{MARK}fresh{number}" for number in count())

    def step(self, state: Role, call: Call, hints: Sequence[Shaped] = ()) -> Step | None:
        """Run a call; None if it is excluded. Its choices follow the `hints` of a real result."""
        values = [value for _, value in hints]
        fresh = (value for shape, value in hints if isinstance(shape, OpaqueShape))

        def pick(choices: Sequence[Any]) -> Any:
            return self._random.choice([one for one in choices if one in values] or choices)

        try:
            after, ran, footprint = traced(
                self.declaration,
                state,
                call.operation,
                call.arguments,
                now=_NOW,
                pick=pick,
                fresh=lambda *_: next(fresh, None) or next(self._fresh),
            )
        except FAILURES:
            return None
        self.initial.update(footprint.initial)
        return Step(call._replace(result=ran.result), footprint, after)

    def steps(self, state: Role, calls: Iterable[Call]) -> list[Step] | None:
        """Run calls one after the other; None if the declaration excludes one."""
        steps: list[Step] = []
        for call in calls:
            if (step := self.step(steps[-1].after if steps else state, call)) is None:
                return None
            steps.append(step)
        return steps

    def argument_values(self, call: Call) -> list[Shaped]:
        """Return all values within a call's arguments."""
        shapes = self.declaration.operations[call.operation].parameters.values()
        pairs = zip(shapes, call.arguments, strict=True)
        return [value for pair in pairs for value in _ordered(*pair)]

    def result_values(self, call: Call) -> list[Shaped]:
        """Return all values within a call's result."""
        shape = self.declaration.operations[call.operation].result
        return [] if shape is None else _ordered(shape, call.result)

    def seen(self, state: Role, calls: Iterable[Call]) -> list[Shaped]:
        """Return the values in some answered calls, and in variables such as a version."""
        values: list[Shaped] = []
        for call in calls:
            values += self.argument_values(call)
            values += self.result_values(call)
        for name, shape in self.declaration.variables.items():
            if not layout_of(shape).keys and not isinstance(shape, ListShape):
                values += _ordered(shape, getattr(state, state.VARIABLES[name]))
        return values


def _ordered(shape: Shape, value: Any) -> list[Shaped]:
    """The order of a set differs between processes, and a seed must give the same plan in each."""
    parts = (part for part in within(shape, value) if not isinstance(part[1], frozenset))
    return sorted(parts, key=lambda part: repr(part[1]))
