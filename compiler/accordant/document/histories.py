"""The documents of `check-history` and `check-adapter`."""

from typing import Final

from accordant.document.common import Document, Record

BY_CHANCE: Final = ("burst", "crowd")
"""How the names of an adapter's schedules begin in which chance decides the order."""


class ShownOperation(Record, frozen=True):
    """An operation in a violation that `check-history` has found.

    - `line` is the line of the history in which it begins. `end_line` is the line in which it ends,
      if the history has a separate event for that.
    - `order` is its position in a longest valid order of the operations.
    - `unexplained` is true if it has a result, but does not fit into that order.
    """

    line: int
    end_line: int | None
    client: str
    text: str
    order: int | None
    unexplained: bool


class Window(Record, frozen=True):
    """A part of a history that is not linearizable.

    `states` lists the states that `key` could have had before these operations. No order of the
    operations is valid from any of those states. `drawing` shows the operations as SVG.
    """

    key: str | None
    states: list[str]
    operations: list[ShownOperation]
    drawing: str


class HistoryCheck(Document, frozen=True, kw_only=True, tag="check-history"):
    """The result of `check-history`.

    - `protocol` names the model or object.
    - `operations` counts the operations. `failed` counts those that had no effect, and
      `indeterminate` those whose outcome is unknown.
    - `window` is the part of the history that shows a violation. `saved` is the file with its
      drawing, if that was saved.
    - `reason` says why the status is `unknown`: `empty` (no operation has a result), `vacuous` (the
      initial state gives every result), `cut` (only a last line that may be truncated is
      unexplained), or the limit `search` or `time`.
    - `notes` says what the check left out or assumed.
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
    """A call in a violation that `check-adapter` has found.

    `invoked` and `responded` are the positions of its start and its end in the order of events.
    `responded` is null if the outcome is unknown.

    The calls for which `unexplained` is false are listed in a valid order. None of the other calls
    can come next.
    """

    caller: str
    text: str
    invoked: int
    responded: int | None
    unexplained: bool


class AdapterCheck(Document, frozen=True, kw_only=True, tag="check-adapter"):
    """The result of `check-adapter`.

    - `calls` counts all calls, and `overlapping` those that overlapped the previous call.
    - `unknown` counts the calls with an unknown outcome, by cause, except those that were cut.
    - `outputs_compared` is false if there was no record of the service's outputs to compare.
    - `start_read` says whether the service's state was read before the test. If not, the check
      assumed the initial state.
    - `clock` says whether the service reads `now`.
    - `reason` says why the status is `unknown`: `sequential` (too few calls overlapped),
      `unanswered` (too few were answered), `unread` (reading the state or outputs failed), `relay`
      (no call went through it), `leftovers` (of failed first calls, which could not be read),
      `schedule` (no call reached its point), the limit `search` or `time`, or a limit of the check
      itself: `start`, `silent`, `clock` or `assert`.
    - `history` shows a violation: calls whose answers no order explains.
    - `unseen` lists the operations whose effect was not tested. The answers would also be valid if
      such an operation did nothing.
    - `processes` counts the processes of the callers, and `schedules` the schedules that ran.
    - `relayed` lists the systems whose traffic went through the relay. It has `held` a call in so
      many schedules, and `cut` one off in so many.
    - `compared` lists the variables that were compared with the service's state.
    - `schedule` names the schedule of a violation, `steps` are its lines, and `repeat` is the
      command that runs it again. For an adapter that was given as an object, it has the arguments
      to add.
    - `untried` says what was not tried and how to add it, under a name for each technique.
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
    processes: int = 1
    schedules: int = 0
    relayed: list[str] = []
    held: int = 0
    cut: int = 0
    compared: list[str] = []
    schedule: str | None = None
    steps: list[str] = []
    repeat: str | None = None
    untried: dict[str, str] = {}
