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
    """An error in a spec, or a warning. `details` is further text, such as a counterexample."""

    code: str
    severity: Literal["error", "warning"]
    message: str
    place: Place
    help: str | None
    labels: list[Located]
    details: str | None = None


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
    """A claim of the spec. For a `linearizable` claim, `object` names its object."""

    kind: Literal["safety", "invariant", "assertion"]
    name: str
    place: Place | None
    object: str | None = None


class Finding(Record, frozen=True):
    """An error or a note about the spec, such as that its assumptions contradict each other.

    If `undecided` is true, the spec does not pass.
    """

    severity: Literal["error", "note"]
    kind: str
    name: str
    message: str
    place: Place | None
    undecided: bool


class AllRuns(Record, frozen=True):
    """The largest budget within which all runs of one instance were checked. That is no proof.

    `requests` counts requests, timeouts and ticks together, and `faults` crashes, unknown outcomes,
    delayed calls, duplicates and forgeries. `sizes` describes the instance. Integer inputs had the
    values `amounts`. Time passed until a timer was due, or by one of the `ticks`, in nanoseconds.
    `without` says what else the spec allows and the runs lack, such as other settings.
    """

    requests: int
    faults: int
    sizes: str
    amounts: list[int]
    ticks: list[int]
    states: int
    without: list[str]


class DeepSearch(Record, frozen=True):
    """How far the random search for deep bugs (novelty search) has looked.

    `sizes` describes the instances that it searched, and `steps` counts all its steps. `depth` is
    the length of the longest execution that led to a new kind of state. `unreached` and `outputs`
    are the handlers and the outputs that it has never seen. `uncompiled` says why it only took slow
    random walks in Python, if so.
    """

    sizes: list[str]
    steps: int
    depth: int
    unreached: list[str] = []
    outputs: list[str] = []
    uncompiled: str | None = None
    runs: AllRuns | None = None


class Action(Record, frozen=True):
    """An action of the model: a handler, or an event such as a crash.

    If the action is part of a task or a call, `title` describes it, as in "a late effect of
    Store.pay". Reports show the title in place of the name.
    """

    name: str
    place: Place | None
    title: str | None = None


class State(Record, frozen=True):
    """A state of an execution, or the changes that one step makes.

    - `variables` has the variables that differ from their initial values. For a step, it has those
      that the step changed.
    - `records` lists messages, requests and outputs.
    - `implied` names the changed variables that only say where a task waits, and with which locals,
      and the ghosts on which the violated claim does not depend.
    - `previous` has the values before the step, such as one that a crash has erased. It includes
      the variables that an upgrade drops.
    """

    variables: dict[str, str]
    records: list[str]
    implied: list[str] = []
    previous: dict[str, str] = {}


class Call(Record, frozen=True, kw_only=True):
    """What happens to a call to a service in one step.

    - `caller` and `task` are the node and the task that made the call, and `place` is the call's
      location in the spec.
    - `outcome` is `runs` if the operation runs and is not yet answered, and `delayed` if the call
      is held up on its way. It is `late` when a delayed call takes effect. It is `answered` or
      `unknown` when the task stops waiting.
    - `effect` says when the operation runs: `now`, `earlier` or `never`. `pending` means that it
      may still run.
    - `since` is the number of the step in which the operation ran. For a late call, it is the step
      in which the call was held up.
    - `result` is the operation's result, even if the caller never learns it.
    - `group` names the instance that was called, if the service has groups.

    If a step is shown without the steps before it, `effect` can be null. So can the `caller` of a
    late call.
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
    """A step of a node.

    For a duplicated message, `duplicate_of` is the number of the step that first delivered it. If a
    call runs and is answered at once, that is shown as one step, with the caller's `action`.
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
    """Why a claim is false at the end of an execution.

    `text` is the claim as written. `instance` has the values of its variables for which it is
    false, and `values` the parts of the state that make it false. `nodes` lists the nodes that
    appear in either. `repeated` has a phrase for each `repeated(…)` that matters and holds, with
    both events and their steps.
    """

    text: str
    place: Place | None
    instance: dict[str, str]
    values: list[str]
    nodes: list[str]
    repeated: list[str] = []

    @property
    def evidence(self) -> list[str]:
        """The repetitions, and the values that they do not mention."""
        others = (one for one in self.values if not any(one in text for text in self.repeated))
        return [*self.repeated, *others]


class Exclusion(Record, frozen=True):
    """A declaration that would rule out an execution: a link guarantee, `clocks` or `durable`.

    `step` is the number of the step that could then not happen. `skew` is named if the execution
    compares different clocks, and rules it out only if the bound is small enough.
    """

    declaration: str
    step: int
    text: str


class Execution(Record, frozen=True):
    """An execution of the model.

    `elements` names the nodes of each role and the values of each type. `initial` has the values of
    the variables at the start. `text` has the steps, an empty line, and a sequence diagram.
    """

    elements: dict[str, list[str] | dict[str, str]]
    parameters: dict[str, int]
    constants: dict[str, str]
    initial: dict[str, str]
    steps: list[Step]
    final: State
    text: str
