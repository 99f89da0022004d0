"""The documents of `explore`, `simulate`, `check-trace` and `torture`."""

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
    """A finite instance that `explore` has searched.

    - `states` counts the reachable states. `distinct` counts states as one if they differ only in
      the names of nodes or values.
    - `missing` says what the instance leaves out.
    - `integers` has the ranges of its integers. `limited` is true if steps were left out because
      they would store a value out of range.
    - `never_ran` lists the reachable handlers that never ran in the instance. If there are any, it
      is too small to count towards a pass.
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
    """The result of `explore`.

    - `violated` names the violated claim.
    - `reason` says why the result is not a pass, although some instances were searched completely.
    - `too_small_for` has the claims that could not fail in such small instances, each with the
      sizes that a violation needs.
    - `unsure` lists the claims that fail only because an instance has run out of values.
    - `deep` describes the random search of larger instances.
    - `cautions` lists reasons not to rely on a pass.
    - `sized` is true if a pass is only about the sizes that `--size` has chosen.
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
    execution: Execution | None
    excluded_by: list[Exclusion]
    assumptions: list[str] = []
    searched: str | None
    deep: DeepSearch | None = None
    cautions: list[str] = []
    sized: bool = False


class Violation(Record, frozen=True):
    """A failed check in a step of a run."""

    kind: str
    name: str
    step: int
    detail: str

    def __str__(self) -> str:
        return f"{self.kind} `{self.name}`, step {self.step}: {self.detail}"


class FoundViolation(Violation, frozen=True):
    """A violation, and the run that found it.

    `origin` says where the run came from. `seed` is null if it did not come from a seed.
    """

    seed: int | None
    origin: str | None = None


class Listing(Record, frozen=True):
    """A simulated run as text.

    - `start` says how the nodes start, and `steps` has a line for each step.
    - `stable` has the first steps of the stable phase, if the run has one. That is its last part,
      in which the faults have stopped and liveness is tested.
    - `transcript` is present if the spec calls services. It has the same steps under the same
      numbers, with each call written as in the spec.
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
    """The simulator's test of an `eventually` claim.

    The claim is tested in a stable phase, which is the last part of a run, after the faults have
    stopped. `runs` counts the runs that had such a phase, and `steps` the steps of those phases.

    `recovered` counts the runs that had to reach a goal in that phase, and did. `milliseconds` is
    the simulated time that this took, and `messages` the number of delivered messages. Both are
    null if no run recovered.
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
    """The result of `simulate`.

    - `seeds` counts the runs, and `repeated` those that ran twice to check determinism.
    - `unchecked` lists what the runs did too little to test. `retry` has options for longer runs.
    - `replay` is the command that repeats a failing run. `conditions` says how many steps and which
      faults its seed had, if seeds differ in that.
    - `out_of_time` is true if a violation was found, but time ran out before its schedule and
      diagnosis were ready.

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
    delayed: list[Delay]
    unchecked: dict[str, str]
    retry: str | None
    violation: FoundViolation | None
    schedule: dict[str, Any] | None
    saved: str | None
    replay: str | None
    out_of_time: bool = False
    liveness_steps: int = 0
    conditions: str | None = None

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
    """An output of a node. `step` is the number of its step, counted from 1."""

    node: str
    step: int
    output: Any


class Replay(Run, frozen=True, kw_only=True, tag="replay"):
    """The result of `simulate --replay`.

    `ignored` has the indexes of the steps that the code ignored. `unchecked_liveness` lists the
    claims that could not fail, because the schedule has no stable phase for them.
    """

    ignored: list[int]
    outputs: list[Output]
    violations: list[Violation]
    unchecked_liveness: list[str] = []


class Directed(Record, frozen=True):
    """The runs that were chosen because they detect deliberate bugs in the generated code.

    A copy of the code with such a bug is a mutant. `schedules` counts the runs, `mutants` all
    mutants, and `exposed` the mutants that the runs detect.
    """

    schedules: int
    mutants: int
    exposed: int


class Branch(Record, frozen=True):
    """A branch of a handler."""

    handler: str
    line: int
    text: str


class RealTime(Record, frozen=True):
    """The runs of `simulate --maelstrom`.

    - `updates` and `reads` count the clients' requests.
    - `messages` counts all messages, and `lost` those that were lost.
    - `rerun` is a command that repeats the requests and partitions of a failing run.
      `not_replayable` lists what it cannot repeat.
    - `stderr` has the end of each node's standard error, if a run does not pass.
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
    """The result of `simulate --play`.

    - `handled` counts the steps of each role that your code plays.
    - `violation` is the step that failed. If the status is `unknown`, it is a step that could not
      be decided.
    - `flaky` is true if the violation did not recur when its run was repeated.
    - `replayed` is the schedule that was replayed. `skipped` counts the steps of it that were not
      possible with your code.
    - `out_of_time` is true if time ran out before the failing run was shrunk.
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
    """A node's step in a trace. If `event` is null, the node starts or restarts there."""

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
    """A part of the spec that a recorded step contradicts.

    `range` is its location, `text` its text, and `source_line` the whole line in which it begins.
    """

    range: Place
    text: str
    source_line: str


class ServiceCalls(Record, frozen=True):
    """The numbers of calls to a service in a recorded run.

    - `acknowledged` counts the answered calls, and `unknown` those with an unknown outcome.
    - `applied` counts the unknown calls that take effect in the reconstructed execution. `late`
      counts those that do so after their task has stopped waiting.
    - `lost` counts the calls whose effect is missing from the service, or whose answer no order of
      the calls explains. The true number may be higher.
    """

    acknowledged: int
    unknown: int
    applied: int
    late: int
    lost: int


class TraceCheck(Document, frozen=True, kw_only=True, tag="check-trace"):
    """The result of `check-trace` on the traces of Accordant's nodes.

    - `steps` counts the steps that conform, and `undone` those that were lost in a crash.
    - `incarnations` counts the starts and restarts of nodes.
    - `place` is the step that deviates, and `nearest` the model's action that comes closest to it.
    - `reason` and `explanation` say why the status is `unknown`, and `total` then counts all steps.
      The reason is `time`, `empty` (no steps), `gap` (a node ran without a trace), `history` (too
      many operations overlap), `service` (its calls cannot be validated) or `order`: no order of
      the steps satisfies the assumptions whose lines are in `assumed`.
    - `unchecked` lists the spec's bounds on time, which a trace cannot confirm.
    - `calls` counts the calls to each service.
    - `unread` lists the services whose final state cannot be read.
    """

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
    """The result of `check-trace` on another program's log.

    - `total` counts the logged events, and `steps` those that the spec explains.
    - `place` is a line that is not explained. `first` is true if all earlier lines are explained.
    - `guards` lists the conditions in the spec that forbid the effect in that line.
    - `bounds` says why the status is `unknown`.
    - `hidden` lists the events that each role does not log. `inferred` counts the steps with such
      events that the search has filled in.
    - `lost` lists the lines whose steps a crash undid.
    - `mid_run` is the value of `--mid-run`. `assumed` then lists the values and messages that the
      check has assumed from before the log.
    """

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
    """The result of `torture`.

    - `outcome` repeats the status as `right`, `wrong` or `unknown`.
    - `acknowledged` counts the key-value store's acknowledged writes, so it is 0 for the workload
      `random`. Calls to services are counted in `trace_check`.
    - `lost` says what was found in place of each lost write.
    - `stuck` says why the cluster did not recover.
    - `history` and `trace` are the verdicts on the client history and on the traces, in words.
    - `picture` is the file with a drawing of a violation.
    - `timed_out` is true if the time limit ended the load early.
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
