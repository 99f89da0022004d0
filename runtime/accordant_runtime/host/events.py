"""The events in a node's inbox: a kind, a content, and a detail that depends on the kind."""

import asyncio
from contextvars import Context
from typing import Any, Final

type Event = tuple[int, Any, Any]

DELIVER: Final = 0
"""A message and its sender."""
REQUEST: Final = 1
"""A request and its future."""
TIMEOUT: Final = 2
"""A timer and the number of its arming."""
FIRST: Final = 3
"""How the node begins."""
STAGED: Final = 4
"""No step: the files of the preceding event, to be released when that is durable."""
LINKED: Final = 5
"""A fifo or reliable message and the link that it came on."""
COMMIT: Final = 6
"""No step: there is something to commit."""
OUTCOME: Final = 7
"""The request that ends a call to a service, and the number of that call."""


class Taken(asyncio.Future[bool]):
    """The future of a request, with the `context` of its caller."""

    __slots__ = ("context",)
    context: Context
