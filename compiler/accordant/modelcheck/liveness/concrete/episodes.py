"""Walks in which requests and a crash come one at a time, with fair rounds between them.

In a cluster, most random steps are wasted on messages that would have arrived anyway. What decides
a livelock of timers is when a node joins or stops, in relation to the timers that already run.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import Final

from accordant.modelcheck.liveness.concrete.events import Event
from accordant.modelcheck.liveness.concrete.runs import Happen, Run
from accordant.modelcheck.liveness.concrete.tails import Tail

_EPISODES: Final = (3, 3, 4, 6)
_INSTANTS: Final = (0, 1, 1, 2, 2, 3)
"""A walk has so many events, and each is followed by so many instants."""

_TRIES: Final = 4
"""How many requests are made in an episode until one changes something."""


def play_episodes(run: Run, tail: Tail, rng: Random, happening: Callable[[Event], Happen]) -> None:
    """Continue a run, whose `tail` takes the rounds. Raises `Unsuited`."""
    events = run.events
    count = rng.choice(_EPISODES)
    # As in swarm testing, a walk leaves out some kinds of requests.
    requests = rng.choices(events.requests, k=rng.randint(1, 2)) if events.requests else []
    crash = rng.randrange(count)
    for number in range(count):
        for _ in tail.instants(rng.choice(_INSTANTS)):
            pass
        kinds = [*events.crashes.values()] if number == crash else requests
        before = tail.shape()
        for _ in range(_TRIES if kinds else 0):
            if run.play(happening(rng.choice(kinds))) and (run.flying or tail.shape() != before):
                break
