"""The documents of `explore`, `simulate`, `check-trace` and `torture`.

Where a document has a `verdict`, that is the same as its `status`.
"""

from typing import Any, Literal

from accordant.document.common import (
    Action,
    Claim,
    DeepSearch,
    Document,
    Exclusion,
    Execution,
    Finding,
    Place,
    Record,
)


class Instance(Record, frozen=True):
    """A finite instance: its reachable `states`, and how many are `distinct` up to symmetry.

    `missing` is what it omits. It is `limited` if steps would leave the range of its `integers`.
    It is too small to count if some reachable handlers `never_ran` in it.
    """

    sizes: dict[str, int]
    parameters: dict[str, int]
    description: str
    states: int
    distinct: int
    depth: int
    complete: bool
    missing: str | None
    integers: list[list[int]] | None
    limited: bool
    never_ran: list[str] = []


class Exploration(Document, frozen=True, kw_only=True, tag="explore"):
    """The result of `explore`. `reason` says why complete instances do not make it pass.

    `too_small_for` has the sizes that a violation of a claim needs. `unsure` claims fail only for
    lack of further values. `broken` is the same as `violated`. `deep`: the search of larger
    instances. `cautions`: why a pass says little.
    """

    reason: str | None
    ending: Literal["done", "broken", "time", "memory", "disk", "interrupted"]
    resumable: bool
    engine: Literal["native", "evaluator"]
    operations: int | None
    has_lists: bool
    notes: list[str]
    claims: list[Claim]
    actions: list[Action]
    instances: list[Instance]
    too_small_for: dict[str, dict[str, int]]
    unsure: list[str]
    violated: str | None
    broken: str | None
    execution: Execution | None
    excluded_by: list[Exclusion]
    assumptions: list[str] = []
    searched: str | None
    deep: DeepSearch | None = None
    cautions: list[str] = []


class Violation(Record, frozen=True):
    """A failed check in a step of a run."""

    kind: str
    name: str
    step: int
    detail: str

    def __str__(self) -> str:
        return f"{self.kind} `{self.name}`, step {self.step}: {self.detail}"


class FoundViolation(Violation, frozen=True):
    """A violation with its `seed`, which is null if no seed found it, and its run's `origin`."""

    seed: int | None
    origin: str | None = None


class Listing(Record, frozen=True):
    """A schedule as text: how the nodes `start`, and a line for each step.

    If a stable phase follows, `stable` has its first steps. If the spec calls services, the
    `transcript` has all these in its words, under the same numbers.
    """

    start: list[str]
    steps: list[str]
    stable: list[str] | None = None
    transcript: list[str] | None = None


class Distribution(Record, frozen=True):
    """The median and other percentiles of a figure; `percentiles` has all from 0 to 100."""

    p50: int
    p90: int
    p99: int
    max: int
    percentiles: list[int]


class Liveness(Record, frozen=True):
    """The `runs` that ended in a stable phase for an `eventually` claim, and the phases' `steps`.

    In the runs that `recovered`, a goal was due in the phase and was met. That took `milliseconds`
    of simulated time and so many delivered `messages`; both are null if no run recovered.
    """

    name: str
    place: Place | None
    runs: int
    steps: int
    premise_held: int
    recovered: int
    stuck: int
    undecided: int
    milliseconds: Distribution | None
    messages: Distribution | None


class Run(Document, frozen=True, kw_only=True):
    """Simulated steps, with the `claims` that were checked and the `listing` of a schedule.

    Claims `on_demand` were not checked.
    """

    verdict: str
    steps: int
    claims: list[Claim]
    safety_only: bool
    listing: Listing | None
    liveness: list[Liveness] = []
    on_demand: list[Finding] = []


class Delay(Record, frozen=True):
    """How many `times` an event was delayed to satisfy an assumption."""

    line: int
    times: int
    text: str


class Simulation(Run, frozen=True, kw_only=True, tag="simulate"):
    """The result of `simulate` on seeds, of which some were `repeated` to check determinism.

    `unchecked` is what could not have failed, and `retry` has options for a longer run. `untaken`
    and `put_off` are the same as `never_ran` and `delayed`. `replay` is a command. With
    `out_of_time`, the time limit came before the violation had a schedule and a diagnosis.

    `steps` and `steps_per_second` describe the runs under faults. For each `eventually` claim, a
    seed replays a part of its run and adds a stable phase. `liveness_steps` counts those steps.
    """

    check: Literal["every", "end", "off"]
    versions: str | None
    seeds: int
    repeated: int
    seeds_with_output: int
    ignored: int
    seconds: float
    steps_per_second: float
    outputs: dict[str, int]
    faults: dict[str, int]
    timeouts: dict[str, int]
    actions: list[Action]
    handlers: dict[str, int]
    never_ran: dict[str, str]
    untaken: dict[str, str]
    delayed: list[Delay]
    put_off: list[Delay]
    unchecked: dict[str, str]
    retry: str | None
    violation: FoundViolation | None
    schedule: dict[str, Any] | None
    saved: str | None
    replay: str | None
    out_of_time: bool = False
    liveness_steps: int = 0

    @property
    def total_steps(self) -> int:
        """The steps under faults and those of the liveness checks."""
        return self.steps + self.liveness_steps


class Running(Document, frozen=True, kw_only=True, tag="running"):
    """How far `simulate` has come; only a progress callback gets this."""

    done: int
    seeds: int
    steps: int


class Output(Record, frozen=True):
    """An output of a node, in a step that counts from 1."""

    node: str
    step: int
    output: Any


class Replay(Run, frozen=True, kw_only=True, tag="replay"):
    """The result of `simulate --replay`. The code `ignored` the steps with these indices.

    The schedule has no stable phase for the claims in `unchecked_liveness`, so it cannot fail them.
    """

    ignored: list[int]
    outputs: list[Output]
    violations: list[Violation]
    unchecked_liveness: list[str] = []


class Directed(Record, frozen=True):
    """The schedules that were chosen to expose mutants of the generated code."""

    schedules: int
    mutants: int
    exposed: int


class Branch(Record, frozen=True):
    """A branch of a handler."""

    handler: str
    line: int
    text: str


class RealTime(Record, frozen=True):
    """The runs of `--maelstrom`: their requests, and all `messages`, of which some were `lost`.

    The command `rerun` repeats the requests and partitions of a violation, but not what is
    `not_replayable`. A run that does not pass has the end of each node's `stderr`.
    """

    updates: int
    reads: int
    messages: int
    lost: int
    not_replayable: list[str]
    rerun: str | None
    stderr: dict[str, str] = {}
    saved_stderr: str | None = None


class ModelBasedTest(Run, frozen=True, kw_only=True, tag="play"):
    """The result of `simulate --play`. `handled` counts the steps of each played role.

    With the status `unknown`, a `violation` is a step that could not be decided. A `flaky` one did
    not recur. A `replayed` schedule has `skipped` steps that the code does not make possible. With
    `out_of_time`, the time limit came before the failure was shrunk.
    """

    played: dict[str, str]
    runs: int
    seeds: int
    seconds: float
    executions: list[str]
    executions_not_run: list[str]
    directed: Directed | None
    handled: dict[str, int]
    branches: int
    unreached: list[Branch]
    unobserved_timeouts: dict[str, int]
    unchecked: dict[str, str]
    retry: str | None
    violation: FoundViolation | None
    flaky: bool
    shrunk: bool
    replayed: Listing | None
    skipped: int
    schedule: dict[str, Any] | None
    saved: str | None
    replay: str | None
    real_time: RealTime | None = None
    out_of_time: bool = False


class Recorded(Record, frozen=True):
    """A node's step in a trace. Without an `event`, it is the start of an incarnation."""

    node: str
    step: int
    file: str
    line: int
    event: Any


class Remark(Record, frozen=True):
    """A remark on a place of the spec."""

    place: str
    remark: str


class Mismatch(Remark, frozen=True):
    """A `range` of the spec that a step does not fit, with its `text` and its first line."""

    range: Place
    text: str
    source_line: str


class ServiceCalls(Record, frozen=True):
    """The calls to a service in a recorded run.

    Of the `unknown` ones, `applied` take effect in the reconstructed execution, `late` of them
    after their task has stopped waiting. At least `lost` calls were lost or contradicted.
    """

    acknowledged: int
    unknown: int
    applied: int
    late: int
    lost: int


class TraceCheck(Document, frozen=True, kw_only=True, tag="check-trace"):
    """The result of `check-trace` on traces. `steps` of `total` conform.

    `undone` steps were lost in a crash, and `lives` is the same as `incarnations`. A deviation is
    at `place`, `nearest` to an action. An unknown result has a `reason` and an `explanation`;
    no order may satisfy the lines `assumed`. `unchecked` are bounds that a trace does not show.
    `calls` are by service, and `unread` are the services whose final state cannot be read.
    """

    verdict: str
    directory: str
    steps: int
    seconds: float
    claims: list[Claim]
    left_out: dict[str, str]
    place: Recorded | None
    nearest: str | None
    unchecked: list[str] | None = None
    undone: int | None = None
    incarnations: int | None = None
    lives: int | None = None
    operations: dict[str, int] | None = None
    upgrades: int | None = None
    rollbacks: int | None = None
    kind: str | None = None
    name: str | None = None
    detail: str | None = None
    spec: list[Mismatch] | None = None
    reason: str | None = None
    explanation: str | None = None
    total: int | None = None
    assumed: list[int] | None = None
    assumptions: list[str] | None = None
    example: str | None = None
    calls: dict[str, ServiceCalls] | None = None
    unread: list[str] | None = None


class LogLine(Record, frozen=True):
    """A line of a log."""

    node: str
    file: str
    line: int
    event: str
    text: str


class LogCheck(Document, frozen=True, kw_only=True, tag="check-log"):
    """The result of `check-trace` on another program's log. `steps` of `total` are explained.

    `place` is a line that is not, and `first` says that all before it are. `bounds` say why the
    result is unknown. `hidden` events are not logged, and `inferred` counts their steps.
    `lost` are lines whose steps a crash undid. A log that begins in `mid_run` has `assumed` values
    and messages from before it. `guards` keep the spec from having the effect at `place`.
    """

    verdict: str
    log: str
    steps: int
    total: int
    seconds: float
    skipped: int
    attempts: int
    nodes: dict[str, list[str]]
    hidden: dict[str, list[str]]
    absent_fields: list[str]
    inferred: dict[str, int]
    unchecked: list[str]
    warnings: list[str]
    files: list[str]
    left_out: dict[str, str]
    detail: str | None = None
    bounds: list[str] | None = None
    place: LogLine | None = None
    first: bool | None = None
    allowed: list[str] | None = None
    variables: dict[str, str] | None = None
    before: dict[str, str] | None = None
    advice: list[str] | None = None
    spec: list[Remark] | None = None
    guards: list[Remark] | None = None
    lost: list[str] | None = None
    mid_run: int | None = None
    assumed: list[str] | None = None


class Torture(Document, frozen=True, kw_only=True, tag="torture"):
    """The result of `torture`. `outcome` is the status as `right`, `wrong` or `unknown`.

    `lost` has what was found in place of acknowledged writes, and `stuck` why the cluster did not
    recover. `history` and `trace` are verdicts in words, and `picture` is a file. `timed_out` is
    whether the time limit shortened the load. `acknowledged` counts the key-value store's writes,
    so it is 0 for the workload `random`; `trace_check` counts the calls to services.
    """

    outcome: str
    seconds: float
    seed: int
    nodes: int
    workload: Literal["kv", "random"]
    faults: dict[str, int]
    errors: dict[str, int]
    operations: int
    unanswered: int
    acknowledged: int
    lost: dict[str, str]
    stuck: str | None
    deaths: list[str]
    history: str
    linearizable: bool | None
    picture: str | None
    trace: str | None
    steps: int | None
    trace_check: TraceCheck | None
    directory: str
    timed_out: bool = False
