"""The documents of `check-history` and `check-adapter`."""

from accordant.document.common import Document, Record


class ShownOperation(Record, frozen=True):
    """An operation that is invoked in `line`, and in a history of events completed in `end_line`.

    `order` is its place in a longest valid order. It is `unexplained` if it has a result but no
    such place.
    """

    line: int
    end_line: int | None
    client: str
    text: str
    order: int | None
    unexplained: bool


class Window(Record, frozen=True):
    """Operations on a `key` that no order explains from any of the `states`. `drawing` is SVG."""

    key: str | None
    states: list[str]
    operations: list[ShownOperation]
    drawing: str


class HistoryCheck(Document, frozen=True, kw_only=True, tag="check-history"):
    """The result of `check-history`; `protocol` is the model or object.

    Some `operations` have `failed` without an effect, or are `indeterminate`. A violation has a
    `window`, whose drawing may be `saved`. An unknown result has a `reason`. `notes` say what
    the check left out or assumed.
    """

    operations: int
    failed: int
    indeterminate: int
    keys: int
    seconds: float
    reason: str | None
    window: Window | None
    saved: str | None
    notes: list[str] = []


class ShownCall(Record, frozen=True):
    """A call, with the ranks of its start and end in time; `responded` is null if it is unknown.

    It is `unexplained` if it cannot follow the others, which are in a valid order.
    """

    caller: str
    text: str
    invoked: int
    responded: int | None
    unexplained: bool


class AdapterCheck(Document, frozen=True, kw_only=True, tag="check-adapter"):
    """The result of `check-adapter`.

    Of the `calls`, some were `overlapping` the previous one; `unknown` counts unknown outcomes by
    cause. Unless `start_read`, the service was assumed to begin in its initial state. `clock` is
    whether it reads `now`. An unknown result has a `reason`. `history` has calls without an order.
    The calls would also have an order if one of the operations `unseen` had no effect.
    """

    service: str
    callers: int
    calls: int
    overlapping: int
    unknown: dict[str, int]
    outputs_compared: bool
    start_read: bool
    clock: bool
    seconds: float
    reason: str | None
    history: list[ShownCall]
    unseen: list[str]
