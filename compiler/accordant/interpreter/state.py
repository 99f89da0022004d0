"""Instances, states, and the frame in which an expression is evaluated."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from typing import Any, Final, NamedTuple

from accordant.diagnostics import Span
from accordant.interpreter.values import Type, Undecided, Value


class Group(NamedTuple):
    """An instance of a `service … by Group`. It has its own variables, and the `node` has none."""

    node: int
    name: Value


type Holder = int | str | Group
"""Who has a variable: a node, an object (by name), an instance of a service, or `SHARED`."""
SHARED: Final = ""

# Beside its variables a node has these, and a map from arguments to deadlines for each timer.
STATE: Final = "node state"
PHASE: Final = "node phase"  # new, up or down
CLOCK: Final = "exact clock"  # in milliseconds
TASKS: Final = "running tasks"  # by name and keys, each a `Task`

type Choose = Callable[[str, Type, Sequence[Value]], Value]
"""Decides a `pick`, `ask`, `min`, `max` or `fresh`, given that word, the type and some possible
values. Also whether an abandoned call is `lost`, and if not, its identity as a `call`."""
type Position = tuple[Callable[[Frame, Value], Value] | None, Value]
"""An entry of a task's stack: a block, loop or `try`, and where it is; or None, at an `await`."""


class OutOfWork(Exception):
    """The work that was allowed is used up."""


class Meter:
    """Counts work. Unlike time, it is the same in every run."""

    def __init__(self) -> None:
        self.spent, self.limit = 0, 1 << 62

    def spend(self, amount: int) -> None:
        """Count some work, and raise `OutOfWork` at the limit."""
        self.spent += amount
        if self.spent > self.limit:
            raise OutOfWork


@dataclass(slots=True)
class Instance:
    """What is fixed in an execution.

    `elements`: the nodes of each role, numbered across all roles, and the values of each opaque
    type. An ordered type that is listed too is cut down to these values. `constants` has the
    parameters and shared constants under `SHARED`, and those of each node; a function is a `Map`.
    The owners of an ordered type's values repeat the sequence in `owners`.
    """

    elements: dict[str, tuple[int, ...]]
    constants: dict[Holder, dict[str, Value]]
    owners: dict[str, tuple[int, ...]] = field(default_factory=dict)
    faulty: frozenset[int] = frozenset()
    clocks: dict[int, Fraction] = field(default_factory=dict)  # initial readings
    born: frozenset[int] = frozenset()  # in an upgrade, the nodes that start in the new version
    stored: Callable[[State], State] | None = None  # in an upgrade, what old nodes really hold
    ordered_loops: bool = False  # a loop over a set sends in the order in which it happens to run
    meter: Meter = field(default_factory=Meter)
    open_assertions: dict[Span, str] = field(default_factory=dict)  # why they were undecided
    finite: dict[object, list[Value] | None] = field(default_factory=dict)  # a cache of `domains`


class Event(NamedTuple):
    """Something that happened in a step. `row` has the node, the receiver, and the fields."""

    step: int
    row: tuple[Value, ...]


class Copy(NamedTuple):
    """A pending message. `loops` identify the loops over sets that sent it, and the iterations."""

    name: str
    row: tuple[Value, ...]
    fifo: bool
    serial: tuple[int, int]
    loops: tuple[tuple[object, int], ...] = ()

    def shares_link(self, other: Copy) -> bool:
        """Whether both are on one `fifo` link."""
        return self.fifo and other.fifo and self.row[:2] == other.row[:2]

    def is_unordered_with(self, other: Copy) -> bool:
        """Whether different iterations of one loop over a set sent the two."""
        return any(a is b and i != j for a, i in self.loops for b, j in other.loops)


class Outline(NamedTuple):
    """An `invariant` in whose block a task waits: its formula, and the values of its locals."""

    line: int
    holds: Callable[[Frame], Value]
    names: dict[str, Value]


class Task(NamedTuple):
    """A task that waits at the site `label`. The outermost position of its `stack` is the last.

    `names` are the handler's locals, and `visible` all that are in scope, also in procedures. Its
    call is `open`, `answered` with a `result`, or `delayed`: then no answer comes.
    """

    label: str
    stack: tuple[Position, ...]
    names: dict[str, Value]
    visible: dict[str, Value]
    event: tuple[tuple[Value, ...], str]  # the row and the request of its first activation
    arguments: tuple[Value, ...]
    outlines: tuple[Outline, ...]
    status: str = "open"
    result: Value = None


@dataclass(slots=True)
class State:
    """A global state. Only the step that makes it changes it, and never a part in place.

    `events` are by keyword (`sent`, `output`, …) and name. `pending` is in the order of sending.
    Under a bound on delay, `ticks` has the number of each tick and the real time that it took.
    """

    instance: Instance
    variables: dict[Holder, dict[str, Value]]
    events: dict[tuple[str, str], tuple[Event, ...]] = field(default_factory=dict)
    pending: tuple[Copy, ...] = ()
    previous: State | None = None
    number: int = 0
    mixed: Any = None  # in an upgrade, a `Mixed`
    ticks: tuple[tuple[int, Fraction], ...] = ()

    def successor(self) -> State:
        """Return a copy for the next step to change."""
        variables, events = dict(self.variables), dict(self.events)
        return State(
            self.instance,
            variables,
            events,
            self.pending,
            self,
            self.number + 1,
            self.mixed,
            self.ticks,
        )

    def is_like(self, other: State) -> bool:
        """Whether the two have the same variables, events and pending messages."""
        mine, theirs = ((s.variables, s.events, s.pending, s.ticks) for s in (self, other))
        return mine == theirs and self.mixed is None

    def get(self, holder: Holder, name: str) -> Value:
        """Read a variable. One whose value could not be computed holds the reason."""
        value = self.variables[holder][name]
        if type(value) is Undecided:
            raise Undecided(*value.args)
        return value

    def put(self, holder: Holder, name: str, value: Value) -> None:
        """Write a variable."""
        self.variables[holder] = {**self.variables[holder], name: value}

    def record(self, kind: str, name: str, row: tuple[Value, ...]) -> None:
        """Add an event of this step."""
        self.events[kind, name] = (*self.events.get((kind, name), ()), Event(self.number, row))


@dataclass(slots=True)
class Activation:
    """A handler's run: the event's row, how choices are made, and the enclosing loops over sets.

    While a task resumes, `stack` has the positions that it has yet to enter again, and `answer`
    the result of its call, unless that is `unknown`.
    """

    row: tuple[Value, ...]
    choose: Choose
    request: str = ""  # its name, if the event is one
    assuming: bool = True  # if not, `assume` is skipped, as generated code does
    answers: dict[object, Value] = field(default_factory=dict)
    loops: tuple[tuple[object, int], ...] = ()
    parallel: bool = False  # within a loop that does not await, also over a list
    stack: list[Position] = field(default_factory=list)
    answer: Value = None
    unknown: bool = False
    taken: dict[str, set[Value]] = field(default_factory=dict)  # by type: no numbers for new rows


class Frame:
    """Where an expression is evaluated: a state, `self`, and the values of local names."""

    __slots__ = ("activation", "names", "node", "state")

    def __init__(
        self,
        state: State,
        node: Holder = SHARED,
        names: dict[str, Value] | None = None,
        activation: Activation | None = None,
    ) -> None:
        self.state, self.node, self.activation = state, node, activation
        self.names = {} if names is None else names

    @property
    def sender(self) -> Holder:
        """The node at which an output happens. All instances of a service count as one."""
        return self.node.node if isinstance(self.node, Group) else self.node

    @property
    def itself(self) -> Value:
        """The value of `self`."""
        return self.node.name if isinstance(self.node, Group) else self.node

    def choose(self, word: str, type_: Type, options: Sequence[Value]) -> Value:
        """Make a nondeterministic choice."""
        if self.activation is None:
            raise Undecided("a choice outside a handler")
        return self.activation.choose(word, type_, options)
