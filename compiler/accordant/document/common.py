"""What all documents have, and the records that several of them share."""

from typing import Final, Literal

from msgspec import UNSET, Struct, UnsetType, field

SCHEMA_VERSION: Final = 1
"""It changes only if a key is removed or changes its meaning."""


class Record(Struct, frozen=True, omit_defaults=True):
    """A part of a document."""


class Place(Record, frozen=True, omit_defaults=False):
    """A range of a file. Lines and columns count from 1, and `end_column` is exclusive."""

    file: str
    line: int = 1
    column: int = 1
    end_line: int = 1
    end_column: int = 1

    def __str__(self) -> str:
        return f"{self.file}:{self.line}:{self.column}"


class Located(Record, frozen=True):
    """A text about a place: a step of an execution, a label, or an assumption."""

    text: str
    place: Place | None


class Diagnostic(Record, frozen=True):
    """An error in a spec, or a warning."""

    code: str
    severity: Literal["error", "warning"]
    message: str
    place: Place
    help: str | None
    labels: list[Located]


class Document(Record, frozen=True, kw_only=True, tag_field="document"):
    """The result of one command on one input."""

    schema_version: int = field(default_factory=lambda: SCHEMA_VERSION)  # so never left out
    file: str
    protocol: str
    status: str
    diagnostics: list[Diagnostic]


class Error(Document, frozen=True, kw_only=True, tag="error"):
    """The command ended without a verdict: the spec has errors, or the time limit was reached."""

    status: Literal["error", "unknown"]
    message: str


class Claim(Record, frozen=True):
    """A claim of the spec. The `object` is that of a claim of linearizability."""

    kind: Literal["safety", "invariant", "assertion"]
    name: str
    place: Place | None
    object: str | None = None


class Finding(Record, frozen=True):
    """An error, such as vacuity, or a note. One that is `undecided` keeps the spec from passing."""

    severity: Literal["error", "note"]
    kind: str
    name: str
    message: str
    place: Place | None
    undecided: bool


class DeepSearch(Record, frozen=True):
    """How far novelty search has looked: its instances in words, and its `steps` in all.

    `depth`: the steps of the longest execution that has led to a new kind of state.
    """

    sizes: list[str]
    steps: int
    depth: int


class Action(Record, frozen=True):
    """An action of the model: a handler, or an event such as a crash.

    One that is a part of a task or of a call has a `title`, which reports use for its name.
    """

    name: str
    place: Place | None
    title: str | None = None


class State(Record, frozen=True):
    """The `variables` that differ from before, and `records` of messages, requests and outputs.

    The changes that are `implied` only say where a task waits, and with which locals. A step of an
    execution also has the `previous` value of each variable, such as one that a crash has erased,
    and of those that an upgrade drops.
    """

    variables: dict[str, str]
    records: list[str]
    implied: list[str] = []
    previous: dict[str, str] = {}


class Call(Record, frozen=True, kw_only=True):
    """What a step does to the call at `place`, which a `task` of the `caller` has made.

    Its operation runs `now`, ran `earlier`, is still `pending`, or `never` runs; a step that is
    shown alone may leave that `effect` open, and also who made a late call. `since` is the step in
    which it ran, or in which a late call was held up. `result` is there even if nobody learns it.
    `group` names the instance of a service that has many.
    """

    caller: str | None
    task: str
    service: str
    operation: str
    arguments: list[str]
    place: Place
    outcome: Literal["answered", "unknown", "runs", "delayed", "late"]
    effect: Literal["now", "earlier", "pending", "never"] | None
    result: str | None
    since: int | None
    group: str | None = None


class Event(Record, frozen=True, kw_only=True, omit_defaults=False):
    """A step of a node. `duplicate_of` is the step that first delivered the same message.

    A `call` that runs and is answered is one step, whose `action` is the caller's.
    """

    action: str
    node: str
    event: str
    sender: str | None
    duplicate_of: int | None
    choices: list[str]
    arguments: dict[str, bool | str]
    now: int | None = None
    call: Call | UnsetType = UNSET


class Step(Event, frozen=True, kw_only=True):
    """A step of an execution, with what it has `changed`, and the `place` of its handler."""

    changed: State
    place: Place | None = None


class Witness(Record, frozen=True):
    """Why a claim, whose `text` is as in the spec, is false at the end of an execution.

    It is false for the `instance` of its variables, given these `values` of the state. `nodes` are
    the nodes that either mentions.
    """

    text: str
    place: Place | None
    instance: dict[str, str]
    values: list[str]
    nodes: list[str]


class Exclusion(Record, frozen=True):
    """A link declaration or `clocks`, which would exclude an execution because of its `step`."""

    declaration: str
    step: int
    text: str


class Execution(Record, frozen=True):
    """An execution of the model. `text` has its steps, an empty line, and a sequence diagram."""

    elements: dict[str, list[str] | dict[str, str]]
    parameters: dict[str, int]
    constants: dict[str, str]
    initial: dict[str, str]
    steps: list[Step]
    final: State
    text: str
