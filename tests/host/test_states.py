"""The log says who leads: a line for a new state, and not more than one a second."""

import asyncio
import enum
from types import SimpleNamespace
from typing import Any

from accordant_runtime.host.monitoring.state_log import PAUSE, States


class Role(enum.Enum):
    FOLLOWER = "Follower"
    LEADER = "Leader"


class Clock:
    """Stands in for an event loop: its time is set, and what is due then is called."""

    def __init__(self) -> None:
        self.now = 100.0
        self.due: list[tuple[float, Any]] = []

    def time(self) -> float:
        return self.now

    def call_later(self, delay: float, call: Any) -> Any:
        self.due.append((self.now + delay, call))
        return SimpleNamespace(cancel=lambda: self.due.clear())

    def pass_by(self, seconds: float) -> None:
        self.now += seconds
        due, self.due = self.due, []
        for at, call in due:
            assert at <= self.now
            call()


def watched() -> tuple[Clock, Any, States, list[tuple[str | None, str]]]:
    lines: list[tuple[str | None, str]] = []
    logger = SimpleNamespace(info=lambda _, **a: lines.append((a["before"], a["state"])))
    node = SimpleNamespace(role="Server", code=SimpleNamespace(), logger=logger)
    clock: Any = Clock()
    loop: asyncio.AbstractEventLoop = clock
    return clock, node.code, States(loop, node), lines


def test_each_new_state_is_a_line() -> None:
    clock, code, states, lines = watched()
    for state in (Role.FOLLOWER, Role.FOLLOWER, Role.LEADER):
        code.state = state
        states.look()
        clock.pass_by(PAUSE)
    assert lines == [(None, "Follower"), ("Follower", "Leader")]


def test_what_does_not_last_is_left_out() -> None:
    clock, code, states, lines = watched()
    for state in (Role.FOLLOWER, Role.LEADER, Role.FOLLOWER, Role.LEADER, Role.FOLLOWER):
        code.state = state
        states.look()
    clock.pass_by(PAUSE)
    assert lines == [(None, "Follower")]


def test_a_role_without_states_has_no_lines() -> None:
    _, code, states, lines = watched()
    states.look()
    code.state = "a variable of that name"
    states.look()
    assert lines == []
