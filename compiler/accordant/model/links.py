"""Links with more guarantees than the default network, which may lose, duplicate and reorder."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from accordant.diagnostics import Span
from accordant.diagnostics.placed import Placed
from accordant.model.term import Symbol


class Pending(Struct, frozen=True):
    """The copies of one message history that are sent and not yet delivered.

    The columns of `symbol` are the sender, the receiver (also where `history` records a broadcast),
    the field columns of `history`, a position (`Model.positions`), and then `rounds` columns that
    tell the iterations of a sending loop apart.
    """

    symbol: Symbol
    history: Symbol
    rounds: int = 0


class LinkLayout(Placed, frozen=True):
    """How a message travels, if not on default links. The order `any` has no `pending`."""

    message: str
    order: Literal["any", "at most once", "fifo"]
    reliable: bool
    pending: tuple[Pending, ...] = ()
    span: Span | None = None
