"""Links with more guarantees than the default network, which may lose, duplicate and reorder."""

from typing import Literal

from msgspec import Struct

from accordant.diagnostics import Span
from accordant.diagnostics.placed import Placed
from accordant.model.term import Symbol


class SendingLoop(Struct, frozen=True):
    """A loop around a send. The `columns` of a `Pending` relation identify the iteration.

    An `ordered` loop, over a list or a range, has one integer column and runs in ascending order.
    """

    name: str
    columns: tuple[int, ...]
    ordered: bool


class Pending(Struct, frozen=True):
    """The copies of one message history that are sent and not yet delivered.

    The columns of `symbol` are the sender, the receiver (also where `history` records a broadcast),
    the field columns of `history`, a position (`Model.positions`), and then `rounds` columns that
    tell the iterations of a sending loop apart. A row counts only if `history` has its message.

    A relation with `loops` (outermost first) belongs to one send statement. All copies from one run
    of the outermost loop share a position; `statement` orders those of one iteration.
    """

    symbol: Symbol
    history: Symbol
    rounds: int = 0
    loops: tuple[SendingLoop, ...] = ()
    statement: int = 0

    @property
    def position(self) -> int:
        """The index of the position column."""
        return len(self.symbol.arguments) - self.rounds - 1


class LinkLayout(Placed, frozen=True):
    """How a message travels, if not on default links. The order `any` has no `pending`."""

    message: str
    order: Literal["any", "at most once", "fifo"]
    reliable: bool
    pending: tuple[Pending, ...] = ()
    span: Span | None = None
