"""The contract between generated modules and whatever drives them.

A generated module imports nothing of ours and knows nothing of this file; the classes here
are structural types that say what a driver may expect of it. What a module does is pure: a
step takes an event and returns the effects as data, or None if the event is ignored.
tests/emit/test_documentation.py has a driver of a few lines. A complete one follows these rules:

- It gives all nodes the same `Cluster`, checks `broken_assumptions`, and with clocks passes `now`.
- It carries out no other effect before `Persist` has succeeded, or a crash could make the node
  forget a promise that it has sent.
- It stores outputs, and `fifo` and `reliable` messages, in the same transaction. The receiver
  stores that it has consumed such a message, even if its step returns None. After a crash, an
  output is delivered again until the application has processed it.
- With clocks, it never fires a timer before `now + low`.
- After an `Ask`, it takes the step again with all answers so far, each under the effect's `key` if
  that has one (`ANSWER_KEYS`), and otherwise under the question's name. calls.py covers services.
- It keeps the latest `Write` for each variable and keys, exactly: `True` must not come back as `1`.
  A list has `(entry,)` or `()` at each position, and consists of the entries in ascending order.
- After a crash, it passes those writes to the role's constructor, and `recover` is the next step.
  A role in `PAUSES` instead resumes with its timers, and one in `GIVEN_UP` is never restarted.

An opaque value is hashable, is not None, equals itself, and has a `repr` of its own that is the
same in every run. The timer `retry` has the class `RetryTimer`, the question `can_commit` has
`CanCommit`, and the states of `Proposer` are `ProposerState`.

A generated module describes itself for drivers. Tables about optional features are present only if
the spec uses them. `TYPES`, `LINKS`, `CLOCK_DRIFT`, `CLOCK_SKEW`, `TIME_BOUNDS`, `FIXED_ROLES`,
`SHARED_CONSTANTS`, `FRESH`, `SETTINGS`, `TUNED_TIMERS` and the tables about services get a trailing
underscore if the spec declares that name.

- `_FORMAT`: The version of this contract.
- `PROTOCOL`, `SPEC`, `SPEC_SHA256`, `LEGACY_SHA256`, `PROVED`: The module's origin and version.
  `PROVED` covers safety.
- `ROLES`, `MESSAGES`, `REQUESTS`, `OUTPUTS`, `QUESTIONS`, `ENUMS`, `RECORDS`, `TIMERS`: The classes
  by their names in the spec; timers by role and name.
- `ORDEREDS`, `ANSWERS`, `DEFAULTS`: The least value of each ordered type; each question's type as
  text; the defaults of fields.
- `CLUSTER_FIELDS`, `SHARED_CONSTANTS`: The field of `Cluster` for each role, parameter and shared
  constant.
- `VARIABLES`, in each role class: The attribute for each variable. The attribute `state` always
  holds the role's declared state; a variable called `state` has another attribute.
- `SINGLE`, `NEVER_CRASHES`, `STOPS`, `PAUSES`, `GIVEN_UP`: The roles with one node; without
  crashes; crash-stop; wholly durable; and those whose failure others act on.
- `FIXED_ROLES`: For each role that is not open, the line that fixes it.
- `SERVICES`, `FRESH`: The roles that are services, with the operations that are called; the
  questions that stand for `fresh T`, with `T`.
- `SETTINGS`, `TUNED_TIMERS`: The questions that stand for settings, each with `low`, `high` and
  `default`; by `Role.timer`, the two ends of each delay that names a setting.
- `CALLS`: For each `await` of an operation: its `role`, `task`, `label`, `service` and `operation`,
  the number of `keys`, whether it `picks` or reads the `clock`, and its classes.
- `BUCKETS`, `NEEDS_CLUSTER`: The services that are buckets; the roles that cannot run without a
  cluster, and the services whose public operations cannot, with the reason.
- `GROUPS`: For each service that has an instance for each group, the name of the group's type.
- `TASKS`: For each task that a `request` starts: its `role`, the variable that says what it
  `awaits`, and the positions of the fields after `by`. Only this task makes its `outputs`, while
  other code of the role makes its `shared` outputs too.
- `AWAIT_LINES`, `CAUGHT_CALLS`: The line of each `await`, by its role and label; the calls whose
  unknown outcome an `except` catches.
- `COMPARED`: For each role, the opaque types that its code compares, beyond the keys of its state.
- `SENDS`: For each role, its messages and their receiving roles. A driver must reject any other
  message.
- `LINKS`: For each message that is not on default links, its order (`any`, `at most once` or
  `fifo`), and whether it is reliable.
- `VOLATILE_OUTPUTS`, `CLOCK_DRIFT`: The outputs not to redeliver; the drift as a fraction, such as
  `(1, 100)`.
- `CLOCK_SKEW`: The most by which two clocks differ, in milliseconds.
- `TIME_BOUNDS`: `timers late` and `messages within` in milliseconds, such as `(100, None)`.
- `FORGEABLE`, `most_faulty(cluster)`: For each Byzantine role, what it can forge, and how many
  nodes can be faulty.
- `broken_assumptions(nodes)`: The assumptions about constants that these nodes violate.
"""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from typing import Any, ClassVar, Final, Literal, NamedTuple, Protocol

FORMAT: Final = 2

type NodeId = str

type Message = Hashable
"""A message, request, output, timer or question: a frozen dataclass of the module."""

type Effects = Sequence[object]
"""Effects in the order in which they happen; `Persist`, if there is one, is first."""

type Answers = Mapping[str, object]
"""The application's answers, by the name of the question."""


class Write(Protocol):
    """A durable variable, or the entry of a durable map at `keys`, has a new value."""

    @property
    def variable(self) -> str:
        """The name in the spec; `state` for a role's durable state."""

    @property
    def keys(self) -> tuple[object, ...]:
        """Empty for a whole variable, else the way into nested maps."""

    @property
    def value(self) -> object:
        """Immutable. For a set: whether the last key is in it."""

    @property
    def initial(self) -> bool:
        """Whether the entry is as it was at first, so that nothing needs to be kept of it."""


class Persist(Protocol):
    """An effect: all the writes are durable together, before anything else of the step happens."""

    @property
    def writes(self) -> Sequence[Write]:
        """In their order."""


class Send(Protocol):
    """An effect: a message goes to a node."""

    @property
    def receiver(self) -> NodeId:
        """Who it is for."""

    @property
    def message(self) -> Message:
        """What it says."""


class Tell(Protocol):
    """An effect: the application is told something."""

    @property
    def output(self) -> Message:
        """What it is told."""


class Arm(Protocol):
    """An effect: a timer runs out after `low` to `high` milliseconds.

    An equal timer that is running restarts, except with `if_idle`.
    """

    @property
    def timer(self) -> Message:
        """Which timer."""

    @property
    def low(self) -> int:
        """The least delay."""

    @property
    def high(self) -> int:
        """The greatest delay."""

    @property
    def if_idle(self) -> bool:
        """Whether a running timer is left alone."""


class Disarm(Protocol):
    """An effect: a timer stops."""

    @property
    def timer(self) -> Message:
        """Which timer."""


class Role(Protocol):
    """One node: its identity and state, and a method for each kind of event.

    Each method returns the effects, or None if the event is ignored; then nothing has
    changed. If the only effect is `Ask`, nothing has changed either, and the step is to be
    taken again with the answer. In a module with `CLOCK_DRIFT`, each method also requires the
    keyword `now`; `step.call` passes it.
    """

    ROLE: ClassVar[str]
    VARIABLES: ClassVar[Mapping[str, str]]
    id: NodeId

    def deliver(self, message: Any, sender: NodeId, answers: Answers = ...) -> Effects | None:
        """Handle a message."""

    def request(self, request: Any, answers: Answers = ...) -> Effects | None:
        """Handle what a client asks."""

    def timeout(self, timer: Any, answers: Answers = ...) -> Effects | None:
        """Handle a timer that fired."""

    def start(self, answers: Answers = ...) -> Effects | None:
        """Handle the node's first start."""

    def recover(self, answers: Answers = ...) -> Effects | None:
        """Handle the first moment after a crash."""


class Module(Protocol):
    """A generated module. The keys of mappings such as `MESSAGES` are the names in the spec."""

    __name__: str
    PROTOCOL: str
    SPEC: str  # relative to the module's file
    SPEC_SHA256: str
    LEGACY_SHA256: str  # by which the oldest stored data and traces know the same spec
    PROVED: bool

    Cluster: Any  # raises ValueError for numbers that break an assumption of the spec
    Write: Any
    Persist: Any
    Send: Any
    Tell: Any
    Arm: Any
    Disarm: Any
    Ask: Any

    ROLES: Mapping[str, Any]
    CLUSTER_FIELDS: Mapping[str, str]  # roles and parameters -> the field of Cluster
    MESSAGES: Mapping[str, Any]
    REQUESTS: Mapping[str, Any]
    OUTPUTS: Mapping[str, Any]
    QUESTIONS: Mapping[str, Any]
    TIMERS: Mapping[tuple[str, str], Any]  # (role, timer) -> class
    ENUMS: Mapping[str, Any]
    RECORDS: Mapping[str, Any]
    ORDEREDS: Mapping[str, Any]  # ordered type -> its zero
    SINGLE: frozenset[str]  # roles with exactly one node
    NEVER_CRASHES: frozenset[str]
    GIVEN_UP: frozenset[str]  # roles whose failure others act on
    SENDS: Mapping[str, frozenset[tuple[str, str]]]  # role -> messages, with the receiving roles
    ANSWERS: Mapping[str, Any]  # question -> type of its answer
    most_faulty: Any  # only where a role has Byzantine faults, as the table FORGEABLE


def stopping(module: Module) -> frozenset[str]:
    """Return the roles whose nodes stop for ever when they crash.

    A module has the table `STOPS` only if its spec has such a role.
    """
    found: frozenset[str] = getattr(module, "STOPS", frozenset())
    return found


def pausing(module: Module) -> frozenset[str]:
    """Return the roles that make all of their state durable, so that a restart is a pause.

    A module has the table `PAUSES` only if its spec has such a role.
    """
    found: frozenset[str] = getattr(module, "PAUSES", frozenset())
    return found


def volatile_outputs(module: Module) -> frozenset[type]:
    """Return the classes of the outputs that are not delivered again after a crash.

    A module has the table `VOLATILE_OUTPUTS` only if its spec has such an output.
    """
    return frozenset(module.OUTPUTS[name] for name in getattr(module, "VOLATILE_OUTPUTS", ()))


def forgeable(module: Module) -> Mapping[str, frozenset[tuple[str, str]]]:
    """Return for each role with Byzantine faults what it sends: messages, and to which roles.

    A module has the table `FORGEABLE` only if its spec has such a role.
    """
    found: Mapping[str, frozenset[tuple[str, str]]] = getattr(module, "FORGEABLE", {})
    return found


def most_faulty(module: Module, cluster: Any) -> Mapping[str, int]:
    """Return how many nodes of a role may be Byzantine in `cluster`, where any may."""
    limits: Mapping[str, int] = module.most_faulty(cluster) if forgeable(module) else {}
    return {role: max(0, limit) for role, limit in limits.items()}


class Link(NamedTuple):
    """The guarantees of the links that a message travels on."""

    order: Literal["any", "at most once", "fifo"] = "any"
    reliable: bool = False

    @property
    def once(self) -> bool:
        """Whether each send is delivered at most once."""
        return self.order != "any"

    @property
    def durable(self) -> bool:
        """Whether a message survives crashes and broken connections."""
        return self.order == "fifo" or self.reliable


def links(module: Module) -> dict[type, Link]:
    """Return the links of the message classes that do not have the default ones."""
    table: Mapping[str, Any] = _optional(module, "LINKS", Mapping) or {}
    return {module.MESSAGES[name]: Link(*link) for name, link in table.items()}


NANOSECONDS: Final = 1_000_000
"""In a millisecond. Exact clock readings are in nanoseconds; `now` is one rounded down to ms."""


def clock_drift(module: Module) -> tuple[int, int] | None:
    """Return the bound on clock drift as numerator and denominator; None without clocks."""
    found: tuple[int, int] | None = _optional(module, "CLOCK_DRIFT", tuple)
    return found


def clock_skew(module: Module) -> int | None:
    """Return the most milliseconds by which two clocks differ; None if they are unrelated."""
    found: int | None = _optional(module, "CLOCK_SKEW", int)
    return found


def skew_obstacle(skew: int | None, readings: Mapping[NodeId, int]) -> str | None:
    """Return why clocks cannot show some readings at one instant, if they cannot."""
    nodes = [node for node in readings if node != REAL_TIME]
    if skew is None or not nodes:
        return None
    behind, ahead = min(nodes, key=readings.__getitem__), max(nodes, key=readings.__getitem__)
    if readings[ahead] - readings[behind] <= skew * NANOSECONDS:
        return None
    return f"the clock of {ahead} is more than the skew of {skew} ms ahead of that of {behind}"


def time_bounds(module: Module) -> tuple[int | None, int | None]:
    """Return the bounds on the lateness of timers and on the delay of messages, in milliseconds."""
    found: tuple[int | None, int | None] = _optional(module, "TIME_BOUNDS", tuple) or (None, None)
    return found


REAL_TIME: Final = "real time"
"""Stands for a node among the clock readings of a simulation, if messages have a bound."""


def clock_names(module: Module, nodes: Iterable[NodeId]) -> list[NodeId]:
    """Return whose readings the ticks of a module with clocks have."""
    return [*nodes, REAL_TIME] if time_bounds(module)[1] else [*nodes]


def shared_fields(module: Module) -> Mapping[str, str]:
    """Return the field of `Cluster` for each shared constant, by its name in the spec."""
    found: Mapping[str, str] = _optional(module, "SHARED_CONSTANTS", Mapping) or {}
    return found


def optional_table(module: Module, name: str) -> Mapping[str, Any] | None:
    """Return a table that not every module has."""
    found: Mapping[str, Any] | None = _optional(module, name, Mapping)
    return found


def optional_set(module: Module, name: str) -> frozenset[str]:
    """Return a set of names that not every module has."""
    found: frozenset[str] = _optional(module, name, frozenset) or frozenset()
    return found


def question_of(key: str) -> str:
    """Return the name of the question that an answer's key, `name` or `name#…`, belongs to."""
    return key.partition("#")[0]


def answer_keys(module: Module) -> tuple[str, ...]:
    """Return all keys of answers: the names of the questions, and those that an `Ask` can have."""
    return (*module.QUESTIONS, *(optional_table(module, "ANSWER_KEYS") or ()))


def field_defaults(module: Module) -> dict[type, Mapping[str, object]]:
    """Return the declared defaults of fields, by class and by the field's Python name."""
    table = optional_table(module, "DEFAULTS") or {}
    return {getattr(module, class_): defaults for class_, defaults in table.items()}


def _optional(module: Module, name: str, kind: type) -> Any:
    """Return a table that not every module has. Its name yields to those of the spec's classes."""
    names = vars(module)
    while name in names and not isinstance(names[name], kind):
        name += "_"
    return names.get(name)


SCALARS = ("PROTOCOL", "SPEC", "SPEC_SHA256", "LEGACY_SHA256", "PROVED")
SETS = ("SINGLE", "NEVER_CRASHES", "GIVEN_UP")
CLASSES = ("Cluster", "Write", "Persist", "Send", "Tell", "Arm", "Disarm", "Ask")
TABLES = (
    "ROLES",
    "CLUSTER_FIELDS",
    "MESSAGES",
    "REQUESTS",
    "OUTPUTS",
    "QUESTIONS",
    "TIMERS",
    "ENUMS",
    "RECORDS",
    "ORDEREDS",
    "ANSWERS",
    "SENDS",
)
METHODS = ("deliver", "request", "timeout", "start", "recover")
