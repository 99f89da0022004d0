"""The record of what the check has done and seen."""

from collections import Counter
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from accordant_runtime.contract import Message
from accordant_runtime.history.operation import Operation
from accordant_runtime.services.state_rows import Row

from accordant.testing.adapters.arguments import Names
from accordant.testing.adapters.relay import Point


class Event(NamedTuple):
    """At some `time`, the relay has acted at a `point`, or has released what it has kept there."""

    time: int
    caller: str
    point: Point
    is_release: bool = False


@dataclass(eq=False)
class Trial:
    """One run of the schedule with some `name`. Times count the events of the whole check.

    `cut` has the starts of the calls that the relay has deprived of their answers.
    `abandoned` has those of the calls that have timed out, and may still be running. It
    `is_settled` if the servers were seen to answer each request, or close its connection, in time.
    """

    name: str
    names: Names
    calls: list[Operation] = field(default_factory=list)
    events: list[Event] = field(default_factory=list)
    cut: set[int] = field(default_factory=set)
    abandoned: set[int] = field(default_factory=set)
    is_settled: bool = False


class Made(NamedTuple):
    """A call that was made in a trial."""

    trial: Trial
    call: Operation


class Look(NamedTuple):
    """A reading of the place between two times, at which no call was open.

    `changes` has the new value of each row that has changed, or `ABSENT`. `outputs` are the new
    ones. `is_instant` is as in `Seen`.
    """

    trial: Trial
    caller: str
    invoked: int
    responded: int
    changes: dict[Row, Any]
    outputs: Counter[Message]
    is_instant: bool
