"""redis-py's clients, without its types, which say of most replies that they may be awaitable."""

from typing import Any

import redis
import redis.asyncio

PATIENT = {"socket_timeout": 60}  # the default of five seconds is too short for a slow machine


def connect(**options: Any) -> Any:
    """Return a `redis.Redis`."""
    return redis.Redis(**PATIENT | options)


def connect_async(**options: Any) -> Any:
    """Return a `redis.asyncio.Redis`."""
    return redis.asyncio.Redis(**PATIENT | options)
