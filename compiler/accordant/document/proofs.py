"""The documents of `verify`, `infer` and `check-proof`."""

from collections.abc import Iterator
from typing import Any, Literal

from accordant.document.common import (
    Action,
    Claim,
    DeepSearch,
    Document,
    Event,
    Exclusion,
    Execution,
    Located,
    Place,
    Record,
    State,
    Step,
    Witness,
)
from accordant.document.common import Finding as Finding

Cause = Literal[
    "out_of_time",
    "out_of_memory",
    "too_many_states",
    "stopped_early",
    "instance_too_large",
    "out_of_range",
    "too_few_values",
    "full_link",
    "untested",
    "handler_not_run",
    "may_raise",
    "not_probed",
    "unconfirmed_counterexample",
    "unsupported",
    "solver_gave_up",
    "incomplete_theory",
    "may_fail",
    "postponed",
    "not_tried",
    "not_checked",
    "unspecified",
]
"""Why a result is unknown. Unlike the wording of a `reason`, these names are stable."""

SOLVER_CAUSES: frozenset[Cause] = frozenset(("solver_gave_up", "may_fail", "postponed"))
"""The causes with which an obligation was too hard for the solver."""


class Assumption(Record, frozen=True):
    """An assumption of the spec.

    `text` is the assumption as written. `meaning` says it in words, if that differs from the text.
    """

    text: str
    place: Place
    meaning: str | None = None


class Environment(Located, frozen=True):
    """What the spec expects of the runtime: a guarantee about links, clocks or constants."""

    kind: Literal["links", "clocks", "constants"]


class Declaration(Record, frozen=True):
    """A variable, message, request or output, and the `claims` that mention it."""

    name: str
    place: Place
    claims: list[str]


class Fact(Record, frozen=True):
    """The verdict on a fact about quorums.

    `kind` is `fact` for a written fact. Each quorum also has two implicit facts: `available` says
    that a quorum can be formed, and `monotone` that every superset of a quorum is a quorum.

    If the fact is refuted, `quantities` has the numbers of nodes and the parameters in the
    counterexample. `regions` counts the nodes in each region of a Venn diagram of its sets.

    If the status is `unknown`, `cause` says why to a program, and `reason` to a person.
    """

    kind: Literal["fact", "available", "monotone"]
    name: str
    title: str
    place: Place | None
    status: Literal["proved", "refuted", "unknown"]
    quantities: dict[str, int] | None = None
    regions: list[dict[Literal["in", "nodes"], list[str] | int]] | None = None
    explanation: str | None = None
    threshold: str | None = None
    reason: str | None = None
    cause: Cause | None = None


class Explored(Record, frozen=True):
    """An instance whose states were all checked.

    `lacks` lists the types that ran out of values, so that some execution could not continue.
    `decides` says whether the instance counts towards the verdict. It does not count if it never
    puts the claim to the test, or if the missing values leave the result open.
    """

    sizes: str
    states: int
    lacks: list[str]
    decides: bool


class Skipped(Record, frozen=True):
    """An instance of which only some states were checked."""

    sizes: str
    states: int
    reason: str


class Searched(Record, frozen=True):
    """How far a search found no violation. Only `explore` searches instances exhaustively."""

    complete: list[Explored]
    partial: list[Skipped]
    deep: DeepSearch | None = None


class Alternative(Execution, frozen=True):
    """A further counterexample to a claim. `difference` says how it differs from the first."""

    difference: str
    excluded_by: list[Exclusion]


class Property(Record, frozen=True):
    """The verdict on a safety property, an invariant or an assertion.

    - The status `vacuous` means that the property is true in every state, whatever the code does.
    - `depends_on` lists the claims that its proof uses, and `depends_on_assumptions` the
      assumptions.
    - `fails` is true if one of the property's own obligations is not proved.
    - `lemmas` counts the inferred invariants.
    - `execution` is a counterexample. `notes` says which outcomes of calls it depends on.
    - `searched` says how far the search for a bug went, and `checked` lists its instances.
    - `warnings` names the premises of a proved property that never hold.
    - `cause` is `not_checked` if another claim has ended the run, by a violation or a failing step.
    """

    kind: Literal["safety", "invariant", "assertion"]
    name: str
    status: Literal["proved", "vacuous", "refuted", "unknown"]
    place: Place | None
    depends_on: list[str]
    depends_on_assumptions: list[Assumption]
    fails: bool
    lemmas: int
    execution: Execution | None
    excluded_by: list[Exclusion]
    others: list[Alternative]
    searched: str | None
    checked: Searched | None
    notes: list[str] = []
    witness: Witness | None = None
    warnings: list[str] = []
    cause: Cause | None = None


class Loss(Record, frozen=True):
    """A `message` that is sent in a `step` and lost, although its `receiver` would act on it."""

    step: int
    message: str
    receiver: str


class Lasso(Record, frozen=True):
    """How a counterexample to a liveness claim continues forever.

    States are numbered by the step that leads to them, and 0 is the initial state.

    - `since` is the state in which the claim's premise holds, so that the wait for the goal begins.
      `values` has the values of the claim's variables.
    - `again` is the state after which the remaining steps repeat.
    - `raised` lists the types whose values do not repeat. Each repetition uses greater or new ones,
      such as a higher term or a new job.
    - `stable` says whether the network is stable from the state `again` on. If so, `reason` says
      why there is still no progress.
    - `rows` has the entries of services whose key is one of the `values`, in the state `again`.
    - `excerpt` says that the steps after `again` are only typical of what follows: in between,
      timers fire whenever they are due.
    """

    since: int
    again: int
    values: dict[str, Any]
    raised: list[str]
    text: str
    stable: bool
    reason: str | None
    lost: list[Loss] = []
    rows: dict[str, str] = {}
    excerpt: bool = False


class LossWarning(Record, frozen=True):
    """An execution after which a `possible` goal is unreachable if messages are lost."""

    text: str
    execution: Execution
    searched: str


class LivenessProof(Record, frozen=True):
    """The result of checking the written or found proof of an `eventually` claim.

    - `obligations` counts the proved obligations.
    - `failure` says why the proof is not accepted. `place` is the line of the proof that fails, and
      `counterexample` describes a state in which it fails.
    - `waits_for` lists unproved claims that the proof needs. If there are any, it was not checked.
    - `is_late` says that the time limit ended the check at that line, which may well be right.
    """

    obligations: int
    failure: str | None
    place: Place | None
    counterexample: str | None
    waits_for: list[str] = []
    is_late: bool = False

    @property
    def outcome(self) -> str:
        """What is said of a proof that does not count."""
        if self.is_late:
            return "was not checked to the end"
        return "was not checked" if self.waits_for else "fails"


class Suggestion(Record, frozen=True):
    """Something to try, and the `lines` to write or to run for it."""

    text: str
    lines: list[str] = []


class UnshownProgress(Record, frozen=True):
    """Why no proof was found for an `eventually` claim.

    - `state` has formulas about a state in which progress is not shown. It may be unreachable.
    - `reason` says what is missing there. It may end in a colon, before the `step` that fails.
    - `advice` has what to try, the most promising first.
    """

    state: list[str]
    reason: str
    advice: list[Suggestion]
    step: str | None = None


class ModelChecked(Record, frozen=True, kw_only=True):
    """The verdict on a `possible` or `eventually` claim.

    - `provisos` has the words between the claim's name and its colon, such as `when stable`.
    - `lasso` says how a counterexample continues forever.
    - `next` is a command that may decide the claim. `next_caveat` is present if that command checks
      less than this run tried to.
    - `budget` gives the bounds within which the claim holds, such as `up to 2 crashes`.
    - `deep` describes the search that starts from states deep in a random run.
    - `cautions` lists reasons not to rely on the verdict `holds`.
    - `sized` is true if that verdict is only about the sizes that `--size` has chosen.
    - `cause` says to a program why model checking gave no verdict, and `reason` to a person.
    - `outline` is an unfinished `proof:` for an undecided claim that has none. Comments mark the
      steps that fail. `unshown` summarises it.
    """

    name: str
    without: list[str]
    status: Literal["proved", "holds", "refuted", "unknown"]
    place: Place | None
    instances: list[Explored]
    skipped: list[Skipped]
    execution: Execution | None
    excluded_by: list[Exclusion]
    lasso: Lasso | None
    searched: str | None
    reason: str | None
    next: str | None
    assumes: list[str]
    warning: LossWarning | None
    proof: LivenessProof | None
    provisos: str
    witness: Witness | None = None
    budget: str | None = None
    next_caveat: str | None = None
    deep: DeepSearch | None = None
    cautions: list[str] = []
    sized: bool = False
    cause: Cause | None = None
    outline: str | None = None
    unshown: UnshownProgress | None = None

    @property
    def largest(self) -> str | None:
        """The sizes of the complete instance with most states, of those that decide the claim."""
        deciding = [one for one in self.instances if one.decides] or self.instances
        return max(deciding, key=lambda one: one.states).sizes if deciding else None

    @property
    def within(self) -> str:
        """The budget as a clause after `holds`, or nothing."""
        return f" with {self.budget}" if self.budget else ""

    @property
    def title(self) -> str:
        """The name with its clauses."""
        clauses = self.provisos or (self.without and f"without {', '.join(self.without)}")
        return f"{self.name} {clauses}" if clauses else self.name


class Operation(Record, frozen=True):
    """An operation on a linearizable object.

    `invoked` and `answered` are the numbers of the steps in which it began and ended. If `request`
    is null, this is an output that answers no operation.
    """

    node: str
    request: str | None
    invoked: int | None
    output: str | None
    answered: int | None


class Linearizability(ModelChecked, frozen=True):
    """The verdict on a `linearizable` claim.

    `marks` is the verdict on the spec's `linearize` statements, which mark the step in which each
    operation takes effect. `history` lists the operations of a counterexample. Most other keys are
    as in `ModelChecked`.
    """

    object: str
    by: str | None
    method: Literal["linearization points", "model checking"]
    depends_on_assumptions: list[Assumption]
    marks: Property | None
    history: list[Operation] | None
    remarks: list[str]

    @property
    def misplaced(self) -> Execution | None:
        """An execution that violates the marks, unless the claim itself is refuted."""
        return None if self.marks is None or self.status == "refuted" else self.marks.execution


class Scenario(Record, frozen=True):
    """The verdict on a scenario.

    `impossible` is the first line of the scenario that cannot happen after the lines before it.
    If the status is `unknown`, `cause` says why to a program, and `reason` to a person.
    `steps` is the length of the execution.
    """

    name: str
    status: Literal["happens", "does not happen", "unknown"]
    place: Place | None
    violates: str | None
    execution: Execution | None
    searched: str | None
    impossible: Place | None
    impossible_text: str | None
    reason: str | None
    cause: Cause | None = None
    steps: int | None = None


class Counterexample(Record, frozen=True):
    """A counterexample to induction: a step that breaks a claim, from a possibly unreachable state.

    `real` is false if the state has quorums that do not meet their declared conditions. The proof
    then needs a `fact` about quorums.
    """

    elements: dict[str, list[str] | dict[str, str]]
    constants: dict[str, str]
    initial: dict[str, str]
    before: State
    step: Event | None
    after: State | None
    real: bool
    text: str
    parameters: dict[str, int] | None = None
    changed: State | None = None


class Goal(Record, frozen=True):
    """That a claim holds initially, that an action preserves it, or that an assertion holds.

    Each kind of goal has the `title` of its action, if that has one.
    """

    kind: Literal["initial", "preserved", "assertion"]
    name: str
    action: str | None
    seconds: float


class Obligation(Goal, frozen=True):
    """The verdict on one part of a proof, such as that `action` preserves the claim `name`.

    `by` says how it was proved. `untouched` means that the action changes nothing that the claim
    reads. If the status is `unknown`, `cause` says why to a program, and `reason` to a person.
    """

    status: Literal["proved", "refuted", "unknown"]
    by: Literal["solver", "cache", "untouched"] | None = None
    counterexample: Counterexample | None = None
    reason: str | None = None
    title: str | None = None
    cause: Cause | None = None


class Node(Record, frozen=True):
    """A claim in the graph that shows which claims each proof uses.

    - `needs` lists the claims that its proof uses.
    - `open` lists the actions for which it is not proved. Null stands for the initial state.
    - The status `blocked` means that its own obligations are proved, but it needs an open claim.
    - `inferred` is true if the spec does not state the claim. If `verify` has read such a claim
      directly off the code, both `inferred` and `derived` are true.
    """

    name: str
    kind: str
    inferred: bool
    status: Literal["proved", "refuted", "open", "blocked"]
    text: str
    needs: list[str]
    open: list[str | None]
    line: int | None = None
    derived: bool = False


class Relevant(Record, frozen=True):
    """The part of a counterexample that matters.

    `instance` has the values of the claim's variables for which the claim is false.
    """

    where: list[str]
    before: list[str]
    step: str
    after: list[str]
    instance: list[str]
    before_in_words: list[str] = []
    after_in_words: list[str] = []


class Lemma(Record, frozen=True):
    """An inferred declaration.

    `bookkeeping` is true if it is about the mechanics of calls, such as an answer under way or a
    late call. In a spec, you would write an outline instead.
    """

    name: str
    text: str
    bookkeeping: bool = False


class FailingStep(Record, frozen=True):
    """A counterexample to induction for `claim`. `relevant` is the part that a report shows."""

    claim: Node
    obligation: Obligation
    relevant: Relevant


class Undecided(Record, frozen=True):
    """An obligation with neither a proof nor a counterexample, so it may well hold.

    `claim` and `step` are in the words of the spec. `name` and `action` identify the obligation.
    `cause` says to a program why it is undecided, and `reason` to a person.
    """

    claim: str
    step: str
    reason: str
    name: str
    action: str | None
    cause: Cause | None = None


class Failure(Record, frozen=True):
    """Why a proof is incomplete, and what to do next.

    - `obligation` is the part of the proof to work on first. `name` is its claim, and `action` its
      step. `other_steps` has a failing step for each further claim that has one.
    - `advice` says what to do, and `command` is the command to run next.
    - `additions` has the declarations that the advice says to add. A fact about quorums in this
      list is proved. A lemma in it is only a suggestion: an open claim needs it, but it is neither
      proved nor refuted.
    - `lemmas` lists the lemmas that are proved, but that the spec does not state.
    - `inference` says why inference gave up. `exhausted` is true if it ran out of candidates, and
      `stalled` if it was stopped because nothing had improved for a while.
    - `cut_short` is true if time ran out while derived lemmas were selected.
    - `provisional` is true if time ran out in the search for lemmas. A lemma that was not yet found
      might then exclude the failing steps.
    - `not_violated` lists the claims for which the search for a bug found no violation. `searched`
      and `checked` say how far that search went.
    """

    name: str | None
    action: str | None
    relevant: Relevant | None
    inference: str | None
    searched: str | None
    checked: Searched | None
    not_violated: list[str]
    advice: str
    command: str
    obligation: Obligation | None
    additions: list[Lemma] = []
    exhausted: bool = False
    lemmas: list[Lemma] = []
    stalled: bool = False
    cut_short: bool = False
    other_steps: list[FailingStep] = []
    undecided: list[Undecided] = []
    provisional: bool = False


class ProvisionalStep(FailingStep, frozen=True):
    """A counterexample to induction of a `claim`, from a run that was still looking for lemmas."""


class SlowObligation(Goal, frozen=True):
    """A slow obligation, which `--profile` has proved again to measure it.

    `given` counts the hypotheses that the solver got, and `needed` names those that the proof used.
    `applied` says how often the solver instantiated each hypothesis. There, the empty name stands
    for the obligation itself.
    """

    attempts: int
    applied: dict[str, int]
    needed: list[str]
    given: int
    title: str | None = None


class StageTime(Record, frozen=True):
    """The CPU seconds of a stage of the proof, or of a part of a stage.

    `path` names the stage first, and then each nested part down to this one.
    """

    path: list[str]
    seconds: float


class Profile(Record, frozen=True):
    """Where the time of a proof went, in seconds.

    - `seconds` is the solver's total time. `actions` splits it by action, and `claims` by claim.
    - `stages` has the time of each stage that ran.
    - `proofs` is the time of the attempts that proved an obligation, in all stages.
    - `titles` describes the actions and formulas whose names do not appear in the spec.
    """

    seconds: float
    actions: dict[str, float]
    claims: dict[str, float]
    slowest: list[SlowObligation]
    advice: list[str]
    stages: list[StageTime] = []
    proofs: float = 0.0
    titles: dict[str, str] = {}


class UpgradeStep(Step, frozen=True, kw_only=True):
    """A step of a node in some `version`, whose handler is at `place`."""

    version: str


class UpgradeExecution(Execution, frozen=True):
    """A counterexample to an upgrade.

    `versions` has the version in which each node starts, and `violates` names the violated claim.
    If the check of the upgrade has added that claim itself, `title` describes it.
    """

    steps: list[UpgradeStep]  # type: ignore[assignment]  # narrowed, and never changed
    versions: dict[str, str]
    violates: str
    place: Place | None
    searched: str
    witness: Witness | None = None
    title: str | None = None


class UpgradeMode(Record, frozen=True):
    """The verdict on one way to upgrade."""

    status: str
    reason: str
    execution: UpgradeExecution | None
    details: list[str]


class Version(Record, frozen=True):
    """The verdict on one version by itself."""

    label: str
    file: str
    status: str


class Upgrade(Record, frozen=True):
    """The verdicts on an upgrade.

    - `declared` is true if the spec names its earlier versions. Otherwise `arguments` has the
      command's arguments that name them.
    - `mode` is the value of `--mode`.
    - `unsafe` names a version that is refuted even without an upgrade.
    - `spec_seconds` is the time for verifying the new version alone.
    - `services` lists the services that the new version shares with the previous one.
    """

    status: str
    versions: list[Version]
    mode: str | None
    arguments: str
    declared: bool
    unsafe: str | None
    stop: UpgradeMode
    rolling: UpgradeMode
    rollback: UpgradeMode
    notes: list[str]
    assumptions: list[str]
    spec_seconds: float
    services: list[str] = []

    @property
    def modes(self) -> dict[str, UpgradeMode]:
        """The verdicts by mode, the weakest first."""
        return {"stop": self.stop, "rolling": self.rolling, "rollback": self.rollback}


class Unconfirmed(Record, frozen=True):
    """An obligation that the proof checker has not confirmed.

    `part` says which proof it belongs to. That is `spec` for the spec's safety, `eventually NAME`
    for a liveness claim, and `stop`, `rolling` or `rollback` for an upgrade. A chain of upgrades
    has a name such as `stop, then rolling`. If it is undecided, `cause` says why to a program.
    """

    part: str
    name: str
    reason: str
    cause: Cause | None = None


class Checker(Record, frozen=True):
    """The result of the proof checker."""

    status: str
    solver: str
    solver_version: str
    obligations: int
    confirmed: int
    undecided: list[Unconfirmed]
    rejected: list[Unconfirmed]


class Interpreter(Record, frozen=True):
    """The result of the interpreter, which cross-checks a proof by running the spec as written.

    `executions` counts its random runs. `replayed` counts the executions from the report that it
    has run again.
    """

    executions: int
    steps: int
    decided: list[str]
    replayed: int
    undecided: list[dict[Literal["name", "reason"], str]]


class Certificate(Record, frozen=True):
    """The file of a proof certificate. If `written` is false, `reason` says why."""

    file: str
    written: bool
    reason: str


class Checks(Record, frozen=True, omit_defaults=False):
    """The results of the independent checks of a proof.

    If these checks have turned a pass into `unknown`, `doubt` says why.
    """

    checker: Checker
    interpreter: Interpreter | None
    certificate: Certificate | None = None
    doubt: str | None = None


class Verification(Document, frozen=True, kw_only=True, tag="verify"):
    """The result of `verify` on one spec.

    The verdicts on its claims are in `facts`, `properties`, `linearizabilities`, `possibilities`,
    `eventualities` and `scenarios`. If the proof is incomplete, `failure` says what to do next.

    - `selected` has the names given to `--only`. `given` lists the properties that such a run has
      assumed.
    - `inferred` names the invariants that the spec does not state, whether inferred or derived from
      its code.
    - `roles` lists the roles for which a proof covers any number of nodes. If assumptions may limit
      that number, `restricted_roles` has their lines for each role.
    - `cycles` is filled in if the solver gave up. It shows cycles of quantifiers, such as "for
      every node there is a term, and for every term a node". With such a cycle, the proof is
      outside the decidable fragment of logic, so the solver may never finish.
    - `not_decided` lists the claims that an interrupted run has left without a verdict. Such a run
      may have a failing step in `provisional`, and steps for further claims in `other_provisional`.
    - `not_tried` lists the work that `--quick` has skipped, if that could change the report.
    - `cached` is true if the report repeats that of an earlier run, including its `seconds`.
    - `unclaimed_outputs` lists the outputs that no claim mentions, once the spec is proved.
    """

    selected: list[str]
    given: list[str]
    depends_on_assumptions: list[Assumption]
    seconds: float
    assumptions: list[Assumption]
    environment: list[Environment]
    inferred: list[str]
    inference_notes: list[str]
    graph: list[Node]
    failure: Failure | None
    profile: Profile | None
    cycles: list[str]
    roles: list[str]
    quorums: list[str]
    claims: list[Claim]
    actions: list[Action]
    declarations: list[Declaration]
    facts: list[Fact]
    properties: list[Property]
    linearizabilities: list[Linearizability]
    possibilities: list[ModelChecked]
    eventualities: list[ModelChecked]
    scenarios: list[Scenario]
    obligations: list[Obligation]
    findings: list[Finding]
    upgrade: Upgrade | None = None
    upgrade_skipped: bool = False
    check: Checks | None = None
    not_decided: list[str] | None = None
    restricted_roles: dict[str, list[int]] = {}
    provisional: ProvisionalStep | None = None
    not_tried: list[str] = []
    cached: bool = False
    other_provisional: list[ProvisionalStep] = []
    unclaimed_outputs: list[str] = []

    @property
    def has_no_execution(self) -> bool:
        """Whether the assumptions contradict each other, or allow no initial state."""
        errors = (one for one in self.findings if one.severity == "error")
        return any(one.kind in ("inconsistent", "no_initial_state") for one in errors)

    @property
    def liveness(self) -> list[ModelChecked]:
        """The verdicts on `possible` and `eventually`."""
        return [*self.possibilities, *self.eventualities]

    @property
    def on_demand(self) -> list[Finding]:
        """The notes on the liveness claims that were not checked."""
        return [one for one in self.findings if one.kind == "on_demand"]

    @property
    def failing_steps(self) -> list[FailingStep]:
        """A failing step for each claim that has one, the most important first."""
        if self.provisional is not None:
            return [self.provisional, *self.other_provisional]
        failure = self.failure
        if failure is None or failure.obligation is None or failure.relevant is None:
            return []
        claim = next(node for node in self.graph if node.name == failure.name)
        return [FailingStep(claim, failure.obligation, failure.relevant), *failure.other_steps]

    def states(self, fact: Fact) -> bool:
        """Whether a fact is written in the spec, and neither implicit nor inferred."""
        return fact.kind == "fact" and fact.name not in self.inferred

    def verdicts(self) -> Iterator[Fact | Property | ModelChecked | Scenario]:
        """Yield the verdicts on the spec's own claims, in the order of the report."""
        yield from self.facts
        yield from (one for one in self.properties if one.name not in self.inferred)
        yield from (*self.linearizabilities, *self.liveness)
        yield from self.scenarios


class InferredProof(Record, frozen=True):
    """The inferred proof of an `eventually` as `text`, or the `reason` why there is none."""

    name: str
    status: Literal["proved", "refuted", "unknown", "skipped"]
    text: str
    reason: str | None


class InferredOutline(Record, frozen=True):
    """An inferred outline, which is an `invariant` statement in a task's code.

    Insert `text` before the line numbered `line`, or after that line if `after` is true. `code` is
    the code in that line.
    """

    line: int
    after: bool
    code: str
    text: str


class OutlinedProof(Record, frozen=True):
    """An inferred proof that uses outlines.

    `text` has the declarations that it needs besides them. `invariants` counts the invariants among
    these declarations.
    """

    outlines: list[InferredOutline]
    invariants: int
    text: str


class Inference(Document, frozen=True, kw_only=True, tag="infer"):
    """The result of `infer`.

    `text` has the inferred definitions and invariants, ready to add to the spec. `complete` says
    whether they prove all safety claims.

    If `complete` is true, `proofs` has a result for each `eventually` claim. Some safety proofs can
    also be written with outlines, which are `invariant` statements in a task's code. `outlined`
    then has that form of the proof, and the command prints it.

    If `complete` is false, `proved` lists the claims that the invariants do prove. `state` shows a
    state that inference could not exclude, and `attempt` is the result of verifying with these
    invariants.
    """

    complete: bool
    invariants: list[Lemma]
    definitions: list[Lemma]
    text: str
    proved: list[str]
    reason: str | None
    state: str | None
    failure: Failure | None
    attempt: Verification | None
    proofs: list[InferredProof] = []
    outlined: OutlinedProof | None = None


class Scripts(Record, frozen=True):
    """The SMT-LIB scripts in a directory.

    `written` counts the new scripts, and `removed` the deleted scripts of an earlier run.
    """

    directory: str
    written: int
    removed: int


class ProofCheck(Document, frozen=True, kw_only=True, tag="check-proof"):
    """The result of `check-proof`.

    `upgrades` lists the upgrades that the certificate covers. `uncovered` lists the claims that it
    does not cover.
    """

    certificate: str
    solver: str
    solver_version: str
    obligations: int
    confirmed: int
    undecided: list[Unconfirmed]
    rejected: list[Unconfirmed]
    upgrades: list[str]
    uncovered: list[str]
    smtlib: Scripts | None
    assumptions: list[str] = []
