"""How the ghosts of linearization points are written in a spec."""

from msgspec import Struct

from accordant.model.layout import Flat
from accordant.model.term import Symbol


class Stage(Struct, frozen=True):
    """A relation that a spec reads as `phrase(…)`, such as `invoked Write`; None if it can't.

    Its columns are those of `shapes`: the key of an operation, then the other fields. The key is
    the field at `position`, or without one the node.
    """

    symbol: Symbol
    phrase: str | None = None
    shapes: tuple[Flat, ...] = ()
    position: int | None = None
