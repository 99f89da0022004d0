"""Dialing peers, and knocking at those that have to dial.

A node tries a peer's addresses in turn, after a pause that doubles up to a second, with jitter.

Of two nodes, the one whose name comes first dials. But it may not know the other's name or address,
and it never dials a node that was removed. So the other one knocks: it connects, the two exchange
their directories in the handshake, and the connection is closed.
"""

import asyncio
from collections.abc import Awaitable, Callable
from itertools import cycle
from random import Random
from typing import Any, Final

from accordant_runtime.host.config import Address

SHORTEST_PAUSE: Final = 0.02
LONGEST_PAUSE: Final = 1.0
_LONGEST_KNOCK: Final = 4.0

Attempt = Callable[[Address], Awaitable[bool | None]]
"""Connects, and returns when that has ended: whether it served, or None to try again at once."""

_random = Random()


async def dial(attempt: Attempt, addresses: tuple[Address, ...], logger: Any, peer: str) -> None:
    """Keep a connection to a peer."""
    pause, told = SHORTEST_PAUSE, dict[Address, str]()
    for address in cycle(addresses):
        served: bool | None = None
        while served is not False:
            try:
                served = await attempt(address)
                told.clear()
            except (OSError, TimeoutError) as error:
                served, reason = False, str(error) or type(error).__name__
                if told.get(address) != reason:
                    logger.info("cannot connect", peer=peer, reason=reason)
                told[address] = reason
            if served is None:
                await asyncio.sleep(SHORTEST_PAUSE)
                continue
            pause = SHORTEST_PAUSE if served else pause
            await asyncio.sleep(pause * (0.5 + _random.random()))
            pause = min(2 * pause, LONGEST_PAUSE)


async def knock(
    attempt: Attempt, addresses: tuple[Address, ...], connected: Callable[[], bool], delay: float
) -> None:
    """Knock at a peer whenever it has not called, at first after `delay` seconds."""
    pause, turn = delay, cycle(addresses)
    while addresses:
        await asyncio.sleep(pause)
        if connected():
            pause = 2 * LONGEST_PAUSE
            continue
        pause, address = min(2 * pause or 0.25, _LONGEST_KNOCK), next(turn)
        try:
            while await attempt(address) is None:
                await asyncio.sleep(SHORTEST_PAUSE)
        except OSError, TimeoutError:
            pass  # the peer is down, or it is elsewhere
