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


class Assumption(Record, frozen=True):
    """What the spec assumes: its `text` there, and its `meaning` in words if that differs."""

    text: str
    place: Place
    meaning: str | None = None


class Environment(Located, frozen=True):
    """A declaration about the environment, which the runtime provides."""

    kind: Literal["links", "clocks", "constants"]


class Declaration(Record, frozen=True):
    """A variable, message, request or output, and the `claims` that mention it."""

    name: str
    place: Place
    claims: list[str]


class Fact(Record, frozen=True):
    """The verdict on a declared fact, or on the availability or monotonicity of a quorum.

    A refuted one has the `quantities` of nodes and parameters, and the sizes of Venn `regions`.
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


class Explored(Record, frozen=True):
    """An instance whose states were all checked.

    It `lacks` the types of which an execution would need another value, and still `decides` or not.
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
    """The instances in which a search found no violation."""

    complete: list[Explored]
    partial: list[Skipped]
    deep: DeepSearch | None = None


class Alternative(Execution, frozen=True):
    """A further counterexample, and its `difference` from the first."""

    difference: str
    excluded_by: list[Exclusion]


class Property(Record, frozen=True):
    """The verdict on a safety property, an invariant or an assertion.

    Its proof `depends_on` other claims and `depends_on_assumptions`; `leans_on` and `rests_on` are
    the same. `fails`: an obligation of its own is not proved. `lemmas` counts the inferred
    invariants. `searched` says which executions were searched, and `checked` lists the instances.
    `notes` say which outcome of a call the execution needs. A `vacuous` one is true in every state.
    `warnings` name the premises of a proved one that never hold.
    """

    kind: Literal["safety", "invariant", "assertion"]
    name: str
    status: Literal["proved", "vacuous", "refuted", "unknown"]
    place: Place | None
    depends_on: list[str]
    leans_on: list[str]
    depends_on_assumptions: list[Assumption]
    rests_on: list[Assumption]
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


class Loss(Record, frozen=True):
    """A `message` that is sent in a `step` and lost, although its `receiver` would act on it."""

    step: int
    message: str
    receiver: str


class Lasso(Record, frozen=True):
    """How an execution continues forever.

    The premise holds for `values` from state `since`, and the steps after state `again` repeat,
    each time with greater values of the `raised` types. If the network is `stable` from state
    `again` on, `reason` says why nothing moves.
    """

    since: int
    again: int
    values: dict[str, Any]
    raised: list[str]
    text: str
    stable: bool
    reason: str | None
    lost: list[Loss] = []


class LossWarning(Record, frozen=True):
    """An execution after which a `possible` goal is unreachable if messages are lost."""

    text: str
    execution: Execution
    searched: str


class LivenessProof(Record, frozen=True):
    """The written proof of an `eventually`: its proved `obligations`, or why it does not count.

    `place` is the step that fails, and `counterexample` a state in which it does, as text. A proof
    that `waits_for` other claims, which are not proved, was not checked.
    """

    obligations: int
    failure: str | None
    place: Place | None
    counterexample: str | None
    waits_for: list[str] = []

    @property
    def outcome(self) -> str:
        """What is said of a proof that does not count."""
        return "was not checked" if self.waits_for else "fails"


class ModelChecked(Record, frozen=True, kw_only=True):
    """The verdict on a `possible` or an `eventually`. `endless` is the same as `lasso`.

    `next` is a command that may decide it. `provisos`: the clauses after an `eventually`'s name.
    `budget`: the bounds with which it holds, on the environment or on values: `up to 2 crashes`.
    `next_caveat` is present if the `next` command checks less than this run tried to.
    `deep`: the search from deep states. `cautions`: why a claim that holds says little.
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
    endless: Lasso | None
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
    """An operation, with the numbers of its steps. Without a `request`, it is a stray output."""

    node: str
    request: str | None
    invoked: int | None
    output: str | None
    answered: int | None


class Linearizability(ModelChecked, frozen=True):
    """The verdict on a `linearizable`. `marks` is that on its linearization points."""

    object: str
    by: str | None
    method: Literal["linearization points", "model checking"]
    depends_on_assumptions: list[Assumption]
    rests_on: list[Assumption]
    marks: Property | None
    history: list[Operation] | None
    remarks: list[str]

    @property
    def misplaced(self) -> Execution | None:
        """An execution that violates the marks, unless the claim itself is refuted."""
        return None if self.marks is None or self.status == "refuted" else self.marks.execution


class Scenario(Record, frozen=True):
    """The verdict on a scenario. `impossible` is its first line that cannot follow the others."""

    name: str
    status: Literal["happens", "does not happen", "unknown"]
    place: Place | None
    violates: str | None
    execution: Execution | None
    searched: str | None
    impossible: Place | None
    impossible_text: str | None
    reason: str | None


class Counterexample(Record, frozen=True):
    """A counterexample to induction. Unless it is `real`, its quorums cannot exist."""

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
    """The verdict on a proof obligation. `untouched`: the action changes nothing in the claim."""

    status: Literal["proved", "refuted", "unknown"]
    by: Literal["solver", "cache", "untouched"] | None = None
    counterexample: Counterexample | None = None
    reason: str | None = None
    title: str | None = None


class Node(Record, frozen=True):
    """A claim in the dependency graph, with the actions for which it is `open`.

    `blocked`: its own obligations are proved, but a claim that it `needs` is open. An `inferred`
    claim that is also `derived` was read off the code.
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
    """The part of a counterexample that matters. The claim is false for the `instance`."""

    where: list[str]
    before: list[str]
    step: str
    after: list[str]
    instance: list[str]
    before_in_words: list[str] = []
    after_in_words: list[str] = []


class Lemma(Record, frozen=True):
    """An inferred declaration. A `bookkeeping` one names an answer under way or a late call."""

    name: str
    text: str
    bookkeeping: bool = False


class FailingStep(Record, frozen=True):
    """A counterexample to induction of a `claim`, of which the `relevant` part is shown."""

    claim: Node
    obligation: Obligation
    relevant: Relevant


class Undecided(Record, frozen=True):
    """An obligation with neither a proof nor a counterexample, so it may well hold.

    `claim` and `step` are in the words of the spec. `name` and `action` identify the obligation.
    """

    claim: str
    step: str
    reason: str
    name: str
    action: str | None


class Failure(Record, frozen=True):
    """The obligation of a failed proof to work on, and the `command` to run next.

    `inference` is why that gave up. The search that is described by `searched` and `checked` found
    no violation of the claims `not_violated`. `additions` are declarations that the advice says to
    add: proved quorum facts, or lemmas that are nearly inductive. `exhausted`: inference ran out of
    candidates, not of time. `stalled`: it was stopped, since nothing had improved for a while.
    `cut_short`: the time limit ended the selection of derived lemmas. `lemmas` are proved, and
    the spec does not state them. `other_steps` has a failing step for each further claim that has
    one. The steps are `provisional` if time ran out in the search for lemmas that exclude them.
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
    """An obligation that was proved again.

    `applied` counts the instantiations of each hypothesis; it `needed` some of those `given`.
    The empty name stands for the obligation itself.
    """

    attempts: int
    applied: dict[str, int]
    needed: list[str]
    given: int
    title: str | None = None


class StageTime(Record, frozen=True):
    """The CPU seconds of a stage or a part of one. Its `path` begins with the parts around it."""

    path: list[str]
    seconds: float


class Profile(Record, frozen=True):
    """The seconds of solving: in all, by action and by claim.

    `stages` has the time of each stage that ran. `proofs` are the seconds of the attempts that
    proved an obligation, in any stage. `titles` has words for the names that the spec lacks.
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
    """A counterexample to an upgrade, with the `versions` that the nodes start in.

    `title` is what reports call the claim that it `violates`, if the spec does not state that.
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
    """The verdicts on an upgrade that is `declared` in the spec, or given as `arguments`.

    `mode` was asked for, and `unsafe` is a version that is refuted by itself. `spec_seconds` is the
    time for the new version alone. `services` are those that it shares with the one before.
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
    """An obligation that the proof checker has not confirmed. `part` is `spec` or a mode."""

    part: str
    name: str
    reason: str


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
    """The interpreter's random `executions`, and how many of the report's it has `replayed`."""

    executions: int
    steps: int
    decided: list[str]
    replayed: int
    undecided: list[dict[Literal["name", "reason"], str]]


class Certificate(Record, frozen=True):
    """The file of a certificate, and the `reason` if it was not `written`."""

    file: str
    written: bool
    reason: str


class Checks(Record, frozen=True, omit_defaults=False):
    """The independent checks. A `doubt` has turned a pass into `unknown`."""

    checker: Checker
    interpreter: Interpreter | None
    certificate: Certificate | None = None
    doubt: str | None = None


class Verification(Document, frozen=True, kw_only=True, tag="verify"):
    """The result of `verify` on one spec.

    `selected` is `--only`, and `given` are the properties that it assumed. `inferred` names the
    invariants that the spec does not state, whether inferred or derived from its code. A proof
    holds for any number of nodes of the `roles`, except that the assumptions in some lines may
    limit the `restricted_roles`. `cycles` take it out of the decidable fragment, and are listed if
    the solver gave up. `rests_on` is the same as `depends_on_assumptions`. A run that was
    interrupted lists the claims that are `not_decided`, and may have a `provisional` step, with
    those of further claims in `other_provisional`. A quick run lists the work that was `not_tried`,
    if that could change the report. A report that is `cached` repeats that of an earlier run, with
    its `seconds`. After a proof, `unclaimed_outputs` are those that no claim mentions.
    """

    selected: list[str]
    given: list[str]
    depends_on_assumptions: list[Assumption]
    rests_on: list[Assumption]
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
    """An inferred statement `invariant F`, to stand before or `after` a line with some `code`."""

    line: int
    after: bool
    code: str
    text: str


class OutlinedProof(Record, frozen=True):
    """A proof by `outlines` and the declarations in `text`, of which so many are `invariants`."""

    outlines: list[InferredOutline]
    invariants: int
    text: str


class Inference(Document, frozen=True, kw_only=True, tag="infer"):
    """The result of `infer`. `text` has the `definitions` and `invariants`, for the spec.

    If they are not `complete`, they suffice for the claims `proved`, `state` could not be excluded,
    and `attempt` is the verification with them. Otherwise `proofs` has a result for each
    `eventually`. `outlined` is another form of the same proof, which is the one that is printed.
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
    """How many SMT-LIB scripts were written, and how many of an earlier run removed."""

    directory: str
    written: int
    removed: int


class ProofCheck(Document, frozen=True, kw_only=True, tag="check-proof"):
    """The result of `check-proof`. The certificate has `upgrades`, and lacks `uncovered` claims."""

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
