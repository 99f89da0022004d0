"""Steps: what a node can be made to do, as data.

An execution is the order of its steps. A message may be delivered any number of times once it
was sent, and what is never delivered was lost, so a list of steps says everything that loss,
duplication, reordering and partitions did to the nodes.

In a module with clocks, `now` of a step is the node's clock in milliseconds; otherwise it is None.
"""

import re
import traceback
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final, Literal, assert_never

from accordant_runtime.contract import Answers, Effects, Message, NodeId, Role

type AnswerPairs = tuple[tuple[str, object], ...]
"""The application's answers in the step, by their keys, in the order asked."""

type CrashPoint = Literal["idle", "before persist", "after persist"]


@dataclass(frozen=True, slots=True)
class Deliver:
    """`node` receives `message`, which `sender` sent to it earlier."""

    node: NodeId
    sender: NodeId
    message: Message
    answers: AnswerPairs = ()
    now: int | None = field(default=None, repr=False)


@dataclass(frozen=True, slots=True)
class Request:
    """A client asks `node`, or a driver does. `pick` steers a service's picks; see `Picking`."""

    node: NodeId
    request: Message
    answers: AnswerPairs = ()
    now: int | None = field(default=None, repr=False)
    pick: int = field(default=0, repr=False)


@dataclass(frozen=True, slots=True)
class Timeout:
    """A timer of `node` fires."""

    node: NodeId
    timer: Message
    answers: AnswerPairs = ()
    now: int | None = field(default=None, repr=False)


@dataclass(frozen=True, slots=True)
class Start:
    """The first start of `node`."""

    node: NodeId
    answers: AnswerPairs = ()
    now: int | None = field(default=None, repr=False)


@dataclass(frozen=True, slots=True)
class Recover:
    """`node` is up again after a crash and begins its recovery."""

    node: NodeId
    answers: AnswerPairs = ()
    now: int | None = field(default=None, repr=False)


@dataclass(frozen=True, slots=True)
class Crash:
    """`node` loses its volatile state.

    `point`: while it was idle; when it had begun a step of which nothing was persistent yet
    (the step has then never happened); or in the step before this one, whose durable writes
    are kept and of whose effects the world saw nothing else.
    """

    node: NodeId
    point: CrashPoint = "idle"


@dataclass(frozen=True, slots=True)
class Restart:
    """`node` is up again with what it had made durable."""

    node: NodeId


@dataclass(frozen=True, slots=True)
class Forge:
    """`node`, which is Byzantine, sends `message` to `receiver` of its own accord."""

    node: NodeId
    receiver: NodeId
    message: Message


@dataclass(frozen=True, slots=True)
class Tick:
    """Time passes, until the clocks of the nodes have these readings, in nanoseconds."""

    clocks: tuple[tuple[NodeId, int], ...]


Handled = Deliver | Request | Timeout | Start | Recover
"""The steps that a handler of the node takes."""

type Step = Handled | Crash | Restart | Forge

type Entry = Step | Tick
"""What a schedule consists of: the steps of nodes, and in a module with clocks, ticks."""


PICKS: Final = 12
"""How many values of `Request.pick` are tried."""


class Picking:
    """A mixin for a service's class, whose `pick`s may take any candidate and not only the first.

    A service stands for something real, such as a bank that pays or declines, so its choices are
    part of a run. The step's number is read as one digit for each `pick`. A test may overrule that
    by `_steer`, which gets the position of a `pick` and its candidates, and may return an index.
    """

    _number = 0  # no name of a spec begins with an underscore
    _picked: tuple[object, ...] = ()
    _steer: Callable[[int, Sequence[object]], int | None] | None = None

    def _pick(self, choices: Sequence[object]) -> object:
        self._number, index = divmod(self._number, len(choices))
        steered = None if self._steer is None else self._steer(len(self._picked), choices)
        index = index if steered is None else steered
        self._picked += (choices[index],)
        return choices[index]


def picked(code: object) -> tuple[object, ...]:
    """Return what a service has picked in its last step."""
    return code._picked if isinstance(code, Picking) else ()


def steer(code: Role, choose: Callable[[int, Sequence[object]], int | None]) -> None:
    """Let `choose` decide a service's picks; see `Picking`."""
    if (inner := getattr(code, "_inner", None)) is not None:  # a node of mixed versions
        code = inner.code
    if isinstance(code, Picking):
        code._steer = choose


def steerable(role: Any) -> Any:
    """Return the class of a role, with `Picking` if it is a service that picks."""
    return type(role.__name__, (Picking, role), {}) if hasattr(role, "_pick") else role


def call(code: Role, step: Handled, answers: Answers) -> Effects | None:
    """Have `code` take `step` with `answers`; return what it returns."""
    clock: dict[str, Any] = {} if step.now is None else {"now": step.now}
    match step:
        case Deliver(sender=sender, message=message):
            return code.deliver(message, sender, answers, **clock)
        case Request(request=request):
            if isinstance(code, Picking):
                code._number, code._picked = step.pick, ()
            return code.request(request, answers, **clock)
        case Timeout(timer=timer):
            return code.timeout(timer, answers, **clock)
        case Start():
            return code.start(answers, **clock)
        case Recover():
            return code.recover(answers, **clock)
        case _:
            assert_never(step)


@dataclass(frozen=True, slots=True)
class FailedAssertion:
    """An `assert` of a node's code that failed: the handler, and the line of the module.

    `extremum` is `min` or `max` if it is their implicit assertion that a set is not empty.
    `index` is true if it is the implicit assertion that an index is in range, and `divisor` if it
    is that a divisor is not 0.
    """

    handler: str
    line: int
    extremum: str | None = None
    index: bool = False
    divisor: bool = False

    @property
    def detail(self) -> str:
        """What happened, for a person."""
        if self.index:
            return f"an index is out of range in line {self.line} of the generated module"
        if self.divisor:
            return f"a divisor is 0 in line {self.line} of the generated module"
        if self.extremum is not None:
            return f"`{self.extremum}` of an empty set in line {self.line} of the generated module"
        return f"`assert` fails in line {self.line} of the generated module"


ASSERTION_ERRORS: Final = (AssertionError, ValueError, IndexError, ZeroDivisionError)
"""What a step may raise where an assertion of the spec fails, written or implicit."""


def failed_assertion(code: Role, error: Exception) -> FailedAssertion:
    """Return which assertion of `code` has raised `error`; raise it again if none has."""
    if (inner := getattr(code, "_inner", None)) is not None:  # a node of mixed versions
        code = inner.code
    if isinstance(error, IndexError | ZeroDivisionError):
        frames = traceback.extract_tb(error.__traceback__)
        module = type(code).deliver.__code__.co_filename
        own = [f for f in frames if f.filename == module and not f.name.startswith(("_", "<"))]
        if not own or frames[-1].filename != module:
            raise error
        handler, index = f"{code.ROLE}.{own[-1].name}", isinstance(error, IndexError)
        return FailedAssertion(handler, own[-1].lineno or 0, index=index, divisor=not index)
    empty = re.match(r"(min|max)\(\) .*empty", str(error))  # the words depend on Python's version
    if empty is None and not isinstance(error, AssertionError):
        raise error
    frame = traceback.extract_tb(error.__traceback__)[-1]
    return FailedAssertion(f"{code.ROLE}.{frame.name}", frame.lineno or 0, empty and empty[1])


def answered(step: Handled, answers: Answers) -> Handled:
    """Return `step` with the answers that were given in it."""
    return replace(step, answers=tuple(answers.items())) if answers else step
