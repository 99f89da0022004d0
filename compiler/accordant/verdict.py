"""Verdicts: what the prover found, as data.

`Proved` is only ever made where a solver answered unsat on the whole obligation or on all of its
parts, or where the action cannot touch the property. `Unknown` is never a pass.
"""

from collections.abc import Iterable, Mapping, Sequence
from enum import StrEnum
from typing import Literal

from msgspec import Struct, structs

from accordant.diagnostics import Span
from accordant.finite.domains import Structure, Value
from accordant.model.added_steps import Additions, FoundStep
from accordant.model.system import (
    Action,
    Axiom,
    Branch,
    Eventuality,
    Linearizability,
    Model,
    Possibility,
    Property,
    Scenario,
)
from accordant.model.term import Term, Var


class Step(Struct, frozen=True):
    """One action with a value for each of its parameters."""

    action: Action
    arguments: Mapping[Var, Value]


class Trace(Struct, frozen=True):
    """An execution: `states` has one more entry than `steps`, the first is initial.

    `parameters` are the values of the spec's parameters, by name.
    """

    states: tuple[Structure, ...]
    steps: tuple[Step, ...]
    parameters: tuple[tuple[str, int], ...] = ()
    named: bool = False  # whether the elements have names that a scenario gave them


class Counterexample(Struct, frozen=True):
    """Why an obligation fails: a state before in which all invariants hold, a step, and after.

    For an initial state that breaks a property, and for a failed assertion, `after` is None;
    for an initial state `step` is None too. `real`: its quorums are sets that meet the thresholds;
    else they are any of which the proved facts hold, and no real ones of few nodes will do.
    """

    before: Structure
    step: Step | None
    after: Structure | None
    real: bool = True


class Proved(Struct, frozen=True):
    """The obligation holds. `by` says how: solver, cache (proved before), or untouched."""

    by: Literal["solver", "cache", "untouched"]


class Refuted(Struct, frozen=True):
    """The obligation fails, and the counterexample was re-checked by evaluating it."""

    counterexample: Counterexample


class Cause(StrEnum):
    """Why there is no answer. Programs decide by this, and never by the wording of a reason."""

    TIME = "out_of_time"
    """The time or the work ran out."""
    MEMORY = "out_of_memory"
    STATES = "too_many_states"
    """An instance has more states than `--liveness-states` allows."""
    STOPPED_EARLY = "stopped_early"
    """The check was given less than the usual work."""
    TOO_LARGE = "instance_too_large"
    """An instance could not even be built."""
    RANGE = "out_of_range"
    """A step leaves the instance's range of integers, or exceeds the length of its lists."""
    FEW_VALUES = "too_few_values"
    """An execution may need a value that the instance lacks."""
    FULL_LINK = "full_link"
    """An execution needs another place on a link."""
    UNTESTED = "untested"
    """The claim could not have failed in any instance that was checked completely."""
    HANDLER_NOT_RUN = "handler_not_run"
    """A handler, or an outcome of a condition, occurs in no instance that decides the claim."""
    MAY_RAISE = "may_raise"
    """An assertion is not proved in code that the claim depends on."""
    NOT_PROBED = "not_probed"
    """The search from deep states could not run."""
    UNCONFIRMED = "unconfirmed_counterexample"
    """A counterexample was found, but it was not confirmed."""
    UNSUPPORTED = "unsupported"
    SOLVER_GAVE_UP = "solver_gave_up"
    INCOMPLETE_THEORY = "incomplete_theory"
    """The obligation does not follow from the prover's laws of lists and maps."""
    MAY_FAIL = "may_fail"
    """The solver has found a state in which the obligation fails, but none can be shown."""
    POSTPONED = "postponed"
    """The obligation has had only the solver's first attempts."""
    NOT_TRIED = "not_tried"
    NOT_CHECKED = "not_checked"
    """The violation of another claim has ended the run, or its failing step a quick one."""
    UNSPECIFIED = "unspecified"
    """The default for callers that give no cause. Accordant itself always gives one."""


class Unknown(Struct, frozen=True):
    """No answer. `reason` is for a person, and `cause` for a program.

    `options`: command-line arguments with which `verify` may get further. A check of instances
    says whether it ran `out_of_time`, and in which the claim `held` before it had to stop.
    `smaller`: the arguments that settle for one of those instances.
    """

    reason: str
    options: tuple[str, ...] = ()
    out_of_time: bool = False
    held: Possible | None = None
    smaller: tuple[str, ...] = ()
    cause: Cause = Cause.UNSPECIFIED

    @property
    def is_at_limit(self) -> bool:
        """Whether the check lacked time, work, states or memory, which says nothing of the spec."""
        limits = Cause.TIME, Cause.MEMORY, Cause.STATES, Cause.STOPPED_EARLY
        return self.out_of_time or self.cause in limits


NOT_CHECKED = Unknown("not checked", cause=Cause.NOT_CHECKED)


def has_cause(verdict: object, *causes: Cause) -> bool:
    """Whether a verdict is unknown, for one of these causes."""
    return isinstance(verdict, Unknown) and verdict.cause in causes


type Verdict = Proved | Refuted | Unknown


Key = tuple[Literal["initial", "preserved", "assertion"], str, str | None]


class Obligation(Struct, frozen=True):
    """One thing to prove.

    `initial`: the initial state satisfies the property. `preserved`: the action keeps it.
    `assertion`: the assertion called `name` holds wherever the action is enabled.
    """

    kind: Literal["initial", "preserved", "assertion"]
    name: str  # of the property or assertion
    action: Action | None

    @property
    def key(self) -> Key:
        """What the obligation is known by, also in another version of the model."""
        return self.kind, self.name, None if self.action is None else self.action.name


class OpenPart(Struct, frozen=True):
    """Where the solver gives up: in the steps that take some `branches`, for a claim's `conjunct`.

    That is None if the claim has only one.
    """

    branches: tuple[Branch, ...]
    conjunct: Term | None


class ObligationResult(Struct, frozen=True):
    """An obligation and its verdict; `seconds` of solving.

    A proof `uses` some hypotheses. That of a `corollary` derives the property in one state.
    An undecided obligation that was split has the `part` that stays open.
    """

    obligation: Obligation
    verdict: Verdict
    seconds: float
    uses: frozenset[str] = frozenset()
    corollary: bool = False
    part: OpenPart | None = None

    @property
    def lacks_fact(self) -> bool:
        """Whether it fails only with quorums that do not meet their thresholds."""
        return isinstance(self.verdict, Refuted) and not self.verdict.counterexample.real


class Induction(Struct, frozen=True):
    """The proof of an upgrade: the `proofs` that the `kept` properties are inductive.

    They are about the composition with the versions' `lemmas` and further `declarations`, in which
    a full stop empties the `lost` histories. With `marks` it has the linearization points.
    If it is `abstracted`, its payloads are opaque. The `dropped` properties are not inductive.
    `phases` has the number of each proof's phase.
    """

    lemmas: tuple[str, ...]
    declarations: str
    lost: tuple[str, ...]
    marks: bool
    kept: frozenset[str]
    proofs: tuple[ObligationResult, ...]
    abstracted: bool = False
    dropped: frozenset[str] = frozenset()
    phases: tuple[int, ...] = ()


class FactProved(Struct, frozen=True):
    """The fact holds for every number of nodes."""


class FactRefuted(Struct, frozen=True):
    """The fact fails with these sizes.

    `quantities`: the total of each role (`total Acceptor`) and each parameter. `regions`: how
    many nodes lie in exactly the named sets (quantified quorums), empty regions left out.
    """

    quantities: Mapping[str, int]
    regions: Mapping[tuple[str, ...], int]
    explanation: str


class FactResult(Struct, frozen=True):
    """The verdict on a fact, or on one of the implied claims about a quorum.

    `kind`: `fact` (declared), `available` (some set of nodes is a quorum, for every number of
    nodes that the assumptions allow) or `monotone` (more nodes are still a quorum).
    """

    kind: Literal["fact", "available", "monotone"]
    name: str  # of the fact, or of the quorum
    verdict: FactProved | FactRefuted | Unknown
    span: Span | None


class Faster(Struct, frozen=True):
    """A stall would vanish if `timer` had the `shorter` delays, well below those of `rival`."""

    timer: str
    delay: tuple[int, int]
    rival: str
    rival_delay: tuple[int, int]
    shorter: tuple[int, int]


class Endless(Struct, frozen=True):
    """How an execution goes on for ever without what an `eventually` says.

    `since`: the place of the state from which that is due. `again`: that of the state from which on
    the steps happen again and again; if it is the last one, nothing more has to happen. `values`:
    those of the property's variables, by name. `raised`: the ordered types whose values are greater
    in each repetition, if it is a livelock. `stable`: whether the network is stable from `again`.
    In an excerpt, the steps from `again` on are only typical of what follows.
    """

    since: int
    again: int
    values: tuple[tuple[str, Value], ...] = ()
    raised: tuple[str, ...] = ()
    stable: bool = False
    faster: Faster | None = None
    row: tuple[Value, ...] = ()  # the `values`, by the columns of the variables
    is_excerpt: bool = False


class Reachable(Struct, frozen=True):
    """A real execution to a violation of the property or assertion `name` was found.

    For an assertion the last step is the one in which it fails. `bound` says in words among
    which executions this one is a shortest, or that no step can go while the others stay.
    `endless` is there if the property is an `eventually`. `work`: that of the random search, if
    one has found it.
    """

    name: str
    trace: Trace
    bound: str = ""
    endless: Endless | None = None
    work: float | None = None


class RunBound(Struct, frozen=True):
    """No run with up to so many `requests` and `faults` violates a claim; see `novelty/all_runs`.

    `sizes`: the instance, in words. `amounts`: of integer inputs. `ticks`: in nanoseconds.
    `without`: in words, what else the runs lack.
    """

    requests: int
    faults: int
    sizes: str
    amounts: tuple[int, ...]
    ticks: tuple[int, ...]
    states: int
    without: tuple[str, ...]


class DeepBound(Struct, frozen=True):
    """How far novelty search has looked: its instances in words, and its `steps` in all.

    `depth`: the steps of the longest execution that has led to a new kind of state.
    `unreached`, `outputs`: the handlers and the outputs that it has never seen on concrete states.
    `uncompiled`: why it has only taken walks in Python, and what to do about that. `runs`: the
    largest budget whose runs were all checked.
    """

    sizes: tuple[str, ...]
    steps: int
    depth: int
    unreached: tuple[str, ...] = ()
    outputs: tuple[str, ...] = ()
    uncompiled: str | None = None
    runs: RunBound | None = None


def joined(bounds: Sequence[DeepBound]) -> DeepBound | None:
    """Return how far several searches have looked together."""
    if not bounds:
        return None
    first, runs = bounds[0], filter(None, (one.runs for one in bounds))
    return DeepBound(
        tuple(dict.fromkeys(words for bound in bounds for words in bound.sizes)),
        sum(one.steps for one in bounds),
        max(one.depth for one in bounds),
        tuple(name for name in first.unreached if all(name in one.unreached for one in bounds)),
        tuple(name for name in first.outputs if all(name in one.outputs for one in bounds)),
        first.uncompiled,
        max(runs, key=lambda one: (one.requests, one.faults), default=None),
    )


class NotReached(Struct, frozen=True):
    """The bounded search found no violation; `bound` says in words how far it looked.

    `deep`: the novelty search, if it has run.
    """

    bound: str
    deep: DeepBound | None = None


class Finding(Struct, frozen=True):
    """Something that would make a proof hollow, or that a reader should know.

    `error`: the spec is vacuous (inconsistent axioms, no initial state, an action that
    provably never happens), or its delays contradict what it assumes. `note`: an action that was
    not seen within the bound, an invariant that follows from the others, a spec without properties,
    a property of which fewer executions of different kinds were found than were asked for,
    a search that has failed.
    """

    severity: Literal["error", "note"]
    kind: Literal[
        "inconsistent",
        "no_initial_state",
        "vacuity_unknown",
        "out_of_time",
        "dead_action",
        "unseen_action",
        "redundant",
        "nothing_claimed",
        "contradicted",
        "one_way",
        "assumed_assertion",
        "failed_search",
    ]
    name: str
    message: str
    span: Span | None

    @property
    def undecided(self) -> bool:
        """Whether a required check was not finished, so that the spec cannot pass."""
        return self.kind in ("vacuity_unknown", "out_of_time")


class PropertyResult(Struct, frozen=True):
    """The one verdict on a declared property, or on an `assert` (of kind `assertion`).

    `proved` only if every obligation of it, and of every invariant it depends on, is. `execution`
    is set where it was searched for. `rests_on`: the places of what the spec assumes of the
    environment, if the proof uses it. `fails`: an obligation of its own is not proved. `found`: how
    many invariants that nobody wrote the proof of the spec has. `depends_on`: the names of the
    facts, properties and assertions that its own proofs use, in the order of the spec. `others`:
    executions that break it in other ways, if they were asked for. A `safety` property that
    `is_vacuous` is true in every state. For each premise of one that provably never holds, `unmet`
    has the names that it reads. The `cause` says if it is unknown since it was not checked.
    """

    property: Property
    status: Literal["proved", "refuted", "unknown"]
    execution: Reachable | NotReached | None
    rests_on: tuple[Span, ...] = ()
    fails: bool = False
    found: int = 0
    depends_on: tuple[str, ...] = ()
    others: tuple[Reachable, ...] = ()
    is_vacuous: bool = False
    unmet: tuple[str, ...] = ()
    cause: Cause | None = None


class Explored(Struct, frozen=True):
    """An instance all of whose reachable states were visited: its sizes in words, and how many.

    `lacks`: the types of which some executions would need a further value to go on, so that it is
    open what comes of them. `decides`: it decides the property, even with such executions.
    """

    sizes: str
    states: int
    lacks: tuple[str, ...] = ()
    decides: bool = False


class Skipped(Struct, frozen=True):
    """An instance that was not checked completely; its first `states` have no counterexample.

    Liveness checking gives the `cause`, since such an instance can leave its claim unknown.
    """

    sizes: str
    reason: str
    states: int = 0
    cause: Cause = Cause.UNSPECIFIED


class Possible(Struct, frozen=True):
    """It holds in each of these instances, and only of them is this said.

    `budget`: in words, the bounds on executions, such as those on crashes or on the values of a
    type. `bounded`: for each of them, the name in a scope of a size that enlarges it. `ran`: the
    handlers and branches that ran in the deciding instances. `probed`: how far the deep search has
    looked; if it could not run, `unprobed` says why. `cautions`: why this pass says little.
    `largest`: the option that selects the largest deciding instance. `is_probe_late`: the search
    from deep states ran out of time. `histories`: how far the search for long histories has looked.
    `is_sized`: the user has chosen sizes, and nothing is said of any others.
    """

    instances: tuple[Explored, ...]
    skipped: tuple[Skipped, ...] = ()
    budget: str = ""
    bounded: tuple[str, ...] = ()
    ran: tuple[str, ...] = ()
    probed: DeepBound | None = None
    unprobed: str = ""
    cautions: tuple[str, ...] = ()
    largest: tuple[str, ...] = ()
    is_probe_late: bool = False
    histories: DeepBound | None = None
    is_sized: bool = False


class PossibilityResult(Struct, frozen=True):
    """The verdict on a `possible` property.

    If it fails, the execution is one to a state from which the formula can't be reached again.
    `with_loss`: the verdict if messages in flight can be lost, where it holds and links are lossy.
    """

    possibility: Possibility
    verdict: Possible | Reachable | Unknown
    with_loss: Possible | Reachable | Unknown | None = None

    @property
    def status(self) -> Literal["holds", "refuted", "unknown"]:
        """The verdict in a word; never `proved`, since it is about some instances."""
        return _seen(self.verdict)


class LivenessProof(Struct, frozen=True):
    """A written proof: its `obligations`, all proved; or the first that `failed`; or a `reason`.

    It has both of the last two if the time limit came before that obligation was decided.
    `rests_on` are the assumptions that its own obligations use. It was not checked if it
    `waits_for` other claims, which are not proved. `abstracted` is as in `Report`. The obligations
    are those of the proof with its `additions`. If the claim has no written proof, these are the
    steps that were `found`.
    """

    obligations: tuple[ObligationResult, ...] = ()
    rests_on: tuple[Span, ...] = ()
    failed: ObligationResult | None = None
    reason: str = ""
    waits_for: tuple[str, ...] = ()
    abstracted: bool = False
    additions: Additions = Additions()
    found: tuple[FoundStep, ...] = ()

    @property
    def fails(self) -> bool:
        """Whether it was checked, and does not prove its claim."""
        return not (self.obligations or self.waits_for)


class OutlineStep(Struct, frozen=True):
    """A step of an unfinished proof, as a spec writes it, and the action that it fails for."""

    text: str
    holds: bool
    broken_by: Action | None = None


class Gap(Struct, frozen=True):
    """The `state` in which the usual argument shows no progress, as formulas of the spec.

    If an action has `dropped` the item, the `outlines` say before its awaits, by line, that the
    goal holds. Otherwise a `first` may skip the item, since some conditions are `unmet`, and the
    `invariant` would exclude that.
    """

    state: tuple[str, ...]
    dropped: Action | None = None
    outlines: tuple[tuple[int, str], ...] = ()
    unmet: tuple[str, ...] = ()
    invariant: str = ""


class EventualityResult(Struct, frozen=True):
    """The verdict on an `eventually`: that of model checking, and of its `proof` if it has one.

    If it fails, the execution is one that goes on for ever, and is fair. If it has no written proof
    and none was found, the `outline` is how far the usual argument goes, and the `gap` is what it
    leaves.
    """

    eventuality: Eventuality
    verdict: Possible | Reachable | Unknown
    proof: LivenessProof | None = None
    outline: tuple[OutlineStep, ...] = ()
    gap: Gap | None = None

    @property
    def status(self) -> Literal["proved", "holds", "refuted", "unknown"]:
        """The verdict in a word: `proved` for any size, or `holds` in some instances."""
        return "proved" if self.proof and self.proof.obligations else _seen(self.verdict)

    @property
    def is_open(self) -> bool:
        """Whether it is undecided, or holds in instances but its written proof fails."""
        return self.status == "unknown" or (self.status == "holds" and self.proof is not None)


class LinearizabilityResult(Struct, frozen=True):
    """The verdict on a `linearizable`: that of model checking, or None if its marks prove it.

    `marks` is the result on their obligation, if the spec has any.
    """

    claim: Linearizability
    verdict: Possible | Reachable | Unknown | None
    marks: PropertyResult | None = None

    @property
    def status(self) -> Literal["proved", "holds", "refuted", "unknown"]:
        """The verdict in a word: `proved` for any size, or `holds` in some instances."""
        return "proved" if self.verdict is None else _seen(self.verdict)

    @property
    def misplaced(self) -> Reachable | None:
        """An execution that violates the marks, unless the claim itself is refuted."""
        found = None if self.marks is None or self.status == "refuted" else self.marks.execution
        return found if isinstance(found, Reachable) else None


def _seen(verdict: Possible | Reachable | Unknown) -> Literal["holds", "refuted", "unknown"]:
    match verdict:
        case Possible():
            return "holds"
        case Reachable():
            return "refuted"
        case Unknown():
            return "unknown"


class Impossible(Struct, frozen=True):
    """No execution fits a scenario: `span` is its first line that can't come after the others.

    `reason` says why, `bound` among which executions there is none.
    """

    span: Span | None
    reason: str
    bound: str


class ScenarioResult(Struct, frozen=True):
    """The verdict on a scenario: an execution that fits it, or none, or out of time."""

    scenario: Scenario
    verdict: Reachable | Impossible | Unknown
    is_shown: bool = True
    """Whether anybody looks at its execution, which is costly to describe."""

    @property
    def status(self) -> Literal["happens", "does not happen", "unknown"]:
        """The verdict in a word; never `proved`, since it is about one instance."""
        match self.verdict:
            case Reachable():
                return "happens"
            case Impossible():
                return "does not happen"
            case Unknown():
                return "unknown"


type Result = (
    FactResult
    | PropertyResult
    | LinearizabilityResult
    | PossibilityResult
    | EventualityResult
    | ScenarioResult
)
"""The verdict on something that a spec claims."""


class EditResult(Struct, frozen=True):
    """The `outcome` of an edit in `coverage`, and the claim or lemma that decides it.

    An edit is `void` if it does not compile, or changes no step. `document/coverage.py` explains
    the other outcomes.
    """

    outcome: Literal["unclaimed", "lemma only", "caught", "undecided", "not tried", "void"]
    by: str | None = None


Status = Literal[
    "proved",
    "refuted",
    "not inductive",
    "unknown",
    "kept",
    "as expected",
    "nothing claimed",
    "vacuous",
    "unreachable handler",
]
"""`refuted`: an execution or the sizes of a quorum show that a claim or an assumption is false.
`vacuous`: the spec has no initial state, so any property holds of it; or a `safety` property is
true in every state, so it holds of any code. `unreachable handler`: the
proof succeeds, and shows that a handler that is not marked `unreachable` never runs.
`not inductive`: a step leads from a state in which all properties hold to one in which they do
not, but it is not known whether that state can be reached. `kept`: the actions that were named keep
what they are to keep, if it holds before them, which was not looked at. `as expected`: nothing was
to be proved; scenarios happen, and what is to stay possible or to happen does in small instances.
`nothing claimed`: there was nothing to look at."""


TIME_RAN_OUT = "time ran out"
"""The `reason` of inference that the time limit has ended."""


class Inferred(Struct, frozen=True):
    """What was found of invariants that nobody wrote.

    `names`: of those in the model that the report is about, where they complete its proof. `notes`:
    otherwise, what is in the way, in lines. `text`: the declarations of the `names`.

    Where inference gave up, `reason` says why, and `attempt` is the report on the spec with the
    lemmas found until then. `lemmas` are the name and text of each, whether they suffice or not.
    `nearly` are those of unproved lemmas that are worth stating, after the declarations that they
    need. `exhausted`: more time would not help inference. `facts`: those of proved quorum facts
    that close an open obligation. `derived`: those of the `names` that were read off the code.
    `spellings`: advice to write some lines in a way that inference can read.
    `likely`: unproved lemmas that the code suggests or no sampled state refutes, the best first.
    `spare`: the names and texts of the former, which no proof has needed.
    `terms`: the names and formulas of the lemmas that were not compiled; see `model.term_json`.
    `lasting`: what each outline says of late calls and outputs, if a failed selection has that.
    `stalled`: inference was stopped, since nothing had improved for a while. `cut_short`: the time
    limit ended the selection of derived lemmas. `out_of_time`: it ended inference.
    """

    names: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    text: str = ""
    reason: str = ""
    attempt: Report | None = None
    lemmas: tuple[tuple[str, str], ...] = ()
    nearly: tuple[tuple[str, str], ...] = ()
    exhausted: bool = False
    facts: tuple[tuple[str, str], ...] = ()
    derived: tuple[str, ...] = ()
    spellings: tuple[str, ...] = ()
    likely: tuple[Property, ...] = ()
    spare: tuple[tuple[str, str], ...] = ()
    stalled: bool = False
    cut_short: bool = False
    terms: tuple[tuple[str, str], ...] = ()
    lasting: tuple[tuple[Term, ...], ...] = ()
    out_of_time: bool = False
    excluding: str = ""
    """A declaration that holds in all sampled states, and excludes the first failing step."""
    inductive: str = ""
    """The declarations that inference has proved although it gave up."""

    @property
    def is_late(self) -> bool:
        """Whether the time limit ended a search for lemmas, which might have found more."""
        return self.cut_short or self.out_of_time


class Profiled(Struct, frozen=True):
    """A slow obligation, proved again: what the solver did for it.

    `attempts`: how often it was asked, each time with more or other hypotheses. `uses`: the names
    of the hypotheses that the proof needs, of `given` ones; none if there is no proof. `instances`:
    by hypothesis, how often it was applied; the obligation's own formulas have no name.
    `claims`: how many there are in the property, joined by `and`.
    """

    obligation: Obligation
    seconds: float
    attempts: int
    uses: tuple[str, ...]
    given: int
    instances: tuple[tuple[str, int], ...]
    claims: int


class Profile(Struct, frozen=True):
    """Where the time of a proof went: `seconds` of solving in all, and the slowest obligations."""

    seconds: float
    slowest: tuple[Profiled, ...]


class Report(Struct, frozen=True):
    """Everything `verify` found out about one spec. `seconds` is the whole time.

    `given`: the names of the properties that proofs depend on and that were not looked at, since
    only actions were selected. `abstracted`: all `obligations` were proved with opaque payloads.
    `not_tried`: the work that a quick run has left out, in words. `deep`: the novelty search,
    which a time limit may have kept out of the verdicts. `keeps_proofs`: whether the
    next run finds the proofs of this one in the cache.
    """

    model: Model
    axioms: tuple[Axiom, ...]  # those used: the model's and the proved facts
    facts: tuple[FactResult, ...]
    obligations: tuple[ObligationResult, ...]
    properties: tuple[PropertyResult, ...]
    findings: tuple[Finding, ...]
    selected: tuple[str, ...]  # if not empty, only what has these names was looked at
    seconds: float
    possibilities: tuple[PossibilityResult, ...] = ()
    scenarios: tuple[ScenarioResult, ...] = ()
    given: tuple[str, ...] = ()
    inferred: Inferred = Inferred()
    profile: Profile | None = None  # if it was asked for
    eventualities: tuple[EventualityResult, ...] = ()
    linearizabilities: tuple[LinearizabilityResult, ...] = ()
    abstracted: bool = False
    not_tried: tuple[str, ...] = ()
    deep: DeepBound | None = None
    keeps_proofs: bool = True

    @property
    def in_instances(self) -> tuple[PossibilityResult | EventualityResult, ...]:
        """The verdicts that small instances have given, and no proof."""
        return (*self.possibilities, *self.eventualities)

    @property
    def results(self) -> tuple[Result, ...]:
        """The verdicts on all that the spec itself claims, in the order in which they are told."""
        own = (r for r in self.properties if r.property.name not in self.inferred.names)
        return (*self.facts, *own, *self.linearizabilities, *self.in_instances, *self.scenarios)

    @property
    def rests_on(self) -> tuple[Span, ...]:
        """The places of what the environment has to see to, for what is proved to hold."""
        marks = (result.marks for result in self.linearizabilities if result.marks is not None)
        proofs = (result.proof for result in self.eventualities if result.proof is not None)
        results: Iterable[PropertyResult | LivenessProof] = (*self.properties, *marks, *proofs)
        found = (span for result in results for span in result.rests_on)
        return tuple(sorted(dict.fromkeys(found), key=lambda span: (span.line, span.column)))

    @property
    def executions(self) -> tuple[Reachable, ...]:
        """The executions that refute something, those of properties first."""
        found = (
            *(result.execution for result in self.properties),
            *(result.verdict for result in self.linearizabilities),
            *(result.verdict for result in self.in_instances),
        )
        return tuple(execution for execution in found if isinstance(execution, Reachable))

    @property
    def vacuity(self) -> Finding | None:
        """The finding that the spec has no execution at all, if there is one."""
        kinds = ("inconsistent", "no_initial_state")
        return next((f for f in self.findings if f.severity == "error" and f.kind in kinds), None)

    @property
    def held_claims(self) -> tuple[str, ...]:
        """The claims that pass, although they are only model checked."""
        return (
            *(r.claim.name for r in self.linearizabilities if r.status == "holds"),
            *(r.possibility.name for r in self.possibilities if r.status == "holds"),
            *(r.eventuality.name for r in self.eventualities if r.status == "holds"),
        )

    @property
    def open_claims(self) -> tuple[str, ...]:
        """The undecided claims of finite instances, if only they keep the spec from passing."""
        names = (
            *(r.claim.name for r in self.linearizabilities if r.status == "unknown"),
            *(r.possibility.name for r in self.possibilities if r.status == "unknown"),
            *(r.eventuality.name for r in self.eventualities if r.is_open),
            *(r.scenario.name for r in self.scenarios if r.status == "unknown"),
        )
        rest = structs.replace(
            self, linearizabilities=(), possibilities=(), eventualities=(), scenarios=()
        )
        return names if self.status == "unknown" and rest.status != "unknown" else ()

    @property
    def status(self) -> Status:
        """The verdict on the whole spec.

        What holds in some instances, a `possible` or `eventually`, adds nothing to it: that is not
        proved. Nor does a scenario that happens, unless what it shows is the violation of a
        property. A `fact` is about quorums and not about the protocol, so it counts as a proof only
        if nothing else is claimed.
        """
        statuses = [
            *(result.status for result in self.properties),
            *(result.status for result in self.linearizabilities),
            *(result.status for result in self.in_instances),
            *(result.status for result in self.scenarios),
        ]
        violated = any(
            isinstance(result.verdict, Reachable) and isinstance(result.scenario.expectation, str)
            for result in self.scenarios
        )
        facts = [result.verdict for result in self.facts]
        results = [result.verdict for result in self.obligations]
        findings = {finding.kind for finding in self.findings}
        if (
            "refuted" in statuses
            or "does not happen" in statuses
            or violated
            or any(isinstance(verdict, FactRefuted) for verdict in facts)
            or "contradicted" in findings
        ):
            return "refuted"
        if self.vacuity is not None:
            return "vacuous"
        if "dead_action" in findings:
            return "unreachable handler"
        if any(isinstance(verdict, Refuted) for verdict in results):
            # A search for lemmas that was cut short might have excluded the state.
            return "unknown" if self.inferred.is_late else "not inductive"
        # A property that is still open comes first, since inference may yet prove it.
        is_decided = all(result.status == "proved" for result in self.properties)
        if is_decided and any(result.is_vacuous for result in self.properties):
            return "vacuous"
        if (
            "unknown" in statuses
            or any(result.is_open for result in self.eventualities)
            or any(finding.undecided for finding in self.findings)
            or any(isinstance(verdict, Unknown) for verdict in facts)
            or any(isinstance(verdict, Unknown) for verdict in results)
        ):
            return "unknown"
        if self.given:
            return "kept"
        # Without claims, the only results are about the padding of variants.
        hidden = {p for claim in self.model.linearizabilities for p in (claim.marks, claim.lemma)}
        asserts = any(action.assertions for action in self.model.actions)
        claimed = asserts or not hidden.issuperset(self.model.properties)
        if "proved" in statuses or (results and claimed):
            return "proved"
        if statuses:
            return "as expected"
        return "proved" if any(r.kind == "fact" for r in self.facts) else "nothing claimed"


def report_so_far(model: Model, results: Sequence[Result]) -> Report:
    """Return a report on a run that has not ended, of which so many verdicts are known."""
    return Report(
        model=model,
        axioms=(),
        facts=tuple(r for r in results if isinstance(r, FactResult)),
        obligations=(),
        properties=tuple(r for r in results if isinstance(r, PropertyResult)),
        findings=(),
        selected=(),
        seconds=0.0,
        possibilities=tuple(r for r in results if isinstance(r, PossibilityResult)),
        eventualities=tuple(r for r in results if isinstance(r, EventualityResult)),
        scenarios=tuple(r for r in results if isinstance(r, ScenarioResult)),
        linearizabilities=tuple(r for r in results if isinstance(r, LinearizabilityResult)),
    )
