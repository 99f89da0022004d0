"""The model: a protocol as a many-sorted first-order transition system.

It is the centre of the compiler. Lowering makes it from the checked tree; the prover, the
bounded search, the evaluator and the trace checker read it and nothing earlier. Everything
in it is total and functional: a scalar variable of a node is a function symbol, an option a
relation that is a partial function, a set a relation. Encodings that suit a solver better are
the prover's own business.

Names. A variable `x` of role `R` has the symbols `R.x`, or `R.x.f` for a part of it; the
present state of a role is `R.state`, its phase (see `lower`) `R.phase`; `sent.M` holds the
messages ever sent, with `sent.M.some` and `sent.M.none` where a field is an option (but see
`tags`), and with the roles added where a message travels on several channels; `requested.R` and
`output.O` are the histories of requests and outputs, if a property speaks of them; `T.<` and
`T.zero` order an ordered sort, `T.owner` is its owner, `T.next` relates a value of a counter to
the one after it; `R.the` is the node of a single role;
`Q.member` relates nodes to a quorum, `quorum Q` holds of the
quorums of what is no node, and `set T.member` elements to a set; `faulty R` holds of the
nodes of a role with Byzantine faults that are faulty.
"""

from typing import ClassVar, Literal

from msgspec import Struct
from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.diagnostics.placed import Placed
from accordant.model.calls import CallSite as CallSite
from accordant.model.calls import PublicOperation as PublicOperation
from accordant.model.calls import Task as Task
from accordant.model.clocks import ClockLayout as ClockLayout
from accordant.model.clocks import Ticked as Ticked
from accordant.model.clocks import TimerLayout as TimerLayout
from accordant.model.layout import Flat, RoleLayout, SignatureLayout, leaves
from accordant.model.links import LinkLayout as LinkLayout
from accordant.model.objects import Stage
from accordant.model.outlines import Outline as Outline
from accordant.model.scenarios import GivenField as GivenField
from accordant.model.scenarios import GivenStep as GivenStep
from accordant.model.scenarios import OpenSteps as OpenSteps
from accordant.model.scenarios import Scenario as Scenario
from accordant.model.sorts import (
    DeclaredSort,
    EnumSort,
    OrderedSort,
    RoleSort,
)
from accordant.model.term import (
    BOOL,
    TRUE,
    Equal,
    Iff,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    equal,
    exists,
    free_among,
    free_variables,
    negation,
)
from accordant.model.thresholds import Arithmetic as Arithmetic
from accordant.model.thresholds import Assumption as Assumption
from accordant.model.thresholds import Boolean as Boolean
from accordant.model.thresholds import Comparison as Comparison
from accordant.model.thresholds import Condition as Condition
from accordant.model.thresholds import Fact as Fact
from accordant.model.thresholds import FaultyLayout as FaultyLayout
from accordant.model.thresholds import Linear as Linear
from accordant.model.thresholds import Number as Number
from accordant.model.thresholds import Quantity as Quantity
from accordant.model.thresholds import QuorumLayout as QuorumLayout
from accordant.model.thresholds import quantities as quantities


class Axiom(Placed, frozen=True):
    """A formula over rigid symbols that every structure satisfies, and where it comes from.

    `origin` is `order`, `single`, `option` (a constant option has one content at most),
    `quorum` (a quorum of a set lies in that set),
    `assumption` (what a spec assumes of constants), `parameter` (of a parameter that is used as an
    integer), `clock` or `fact`. A fact is an axiom only once it is proved.
    """

    name: str
    formula: Term
    origin: Literal[
        "order", "single", "option", "quorum", "assumption", "parameter", "fact", "clock"
    ]
    span: Span | None = None


class Update(Struct, frozen=True):
    """`symbol(formals) := value`, for all values of the formals, all updates at once.

    `value` reads the state before. It may mention the action's parameters.
    """

    symbol: Symbol
    formals: tuple[Var, ...]
    value: Term


class Content(Struct, frozen=True):
    """Action parameters that stand for the content of an option.

    `variables` are the one tuple of which `formula` holds in the state before, if there is
    one; else they may be anything, and the action does not depend on them. A *definition* is the
    special case `variable = value`, which names a shared subterm. A formula may mention the
    variables of earlier contents.
    """

    variables: tuple[Var, ...]
    formula: Term

    @staticmethod
    def defining(variable: Var, value: Term) -> Content:
        """Return the definition of a parameter."""
        return Content((variable,), (Iff if value.sort == BOOL else Equal)(variable, value))

    @property
    def value(self) -> Term | None:
        """The term that the variable stands for, if this is a definition."""
        formula = self.formula
        if isinstance(formula, Equal | Iff) and self.variables == (formula.left,):
            return None if free_among(self.variables, formula.right) else formula.right
        return None


class Assertion(Placed, frozen=True):
    """`assert e`: wherever the action is enabled, `formula` holds."""

    name: str
    formula: Term
    span: Span | None = None


class FieldParameters(Struct, frozen=True):
    """How one field of the triggering message, request or timer enters the action.

    `variables` are the parameters for its leaves, in order. For an option field, `present`
    is the Boolean parameter that says whether it is some.
    """

    variables: tuple[Var, ...]
    present: Var | None = None


class Received(Struct, frozen=True):
    """A message was delivered: from the node `sender`.

    On a link without duplicates, the parameters `copy` say which pending copy: its position, and
    which statement and iteration sent it if loops send such messages.
    """

    message: str
    sender: Var
    fields: tuple[FieldParameters, ...]
    copy: tuple[Var, ...] = ()


class Requested(Struct, frozen=True):
    """A client asked."""

    request: str
    fields: tuple[FieldParameters, ...]


class TimedOut(Struct, frozen=True):
    """A timer fired."""

    timer: str
    fields: tuple[FieldParameters, ...]


class Started(Struct, frozen=True):
    """The node's first start."""


class Recovered(Struct, frozen=True):
    """The node is up again after a crash."""


class Crashed(Struct, frozen=True):
    """The node lost its volatile state; or it `stops`: it takes no step any more."""

    stops: bool = False


class Forged(Struct, frozen=True):
    """A faulty node sends a message of its own making to `receiver`, a node of `role`.

    The receiver is None where the message is recorded as sent to all of the role.
    """

    message: str
    role: Sort
    receiver: Var | None
    fields: tuple[FieldParameters, ...]


type Trigger = Received | Requested | TimedOut | Started | Recovered | Crashed | Forged | Ticked


class Choice(Struct, frozen=True):
    """A `pick` (chosen by the node) or an `ask` (answered by the application).

    `among`: the list that is picked from, in whose order generated code tries the candidates.
    `shape`: that of an answer. `key`: what code knows it by. Within a step, handlers that have the
    same key get the same answer. `declined`: an earlier handler has asked, and left the event.
    A step makes a `pick` only where `path` holds. That is for reports: the guard does not need it.
    """

    kind: Literal["pick", "ask"]
    name: str
    variables: tuple[Var, ...]
    among: Term | None = None
    shape: Flat | None = None
    key: str = ""
    declined: bool = False
    path: Term = TRUE


class Elements(Struct, frozen=True):
    """A set or an option: the values of `variables` for which `formula` holds."""

    variables: tuple[Var, ...]
    formula: Term


type EffectKind = Literal["send", "output", "arm", "arm if idle", "disarm"]


class Iteration(Struct, frozen=True):
    """The `variables` that identify an iteration of a loop: one ascending integer if `ordered`."""

    variables: tuple[Var, ...]
    ordered: bool


class Effect(Struct, frozen=True):
    """A statement that sends the message `name`, outputs it, or starts or stops that timer.

    It happens once for each value of `rounds` (the variables of enclosing loops) that satisfies
    `condition`. Terms are over these, the action's parameters and the state before the step. A
    flat field is given by its columns. `receiver` is a node, or the role of a broadcast. `loops`
    are the enclosing loops, outermost first; their variables determine the other `rounds`.
    """

    kind: EffectKind
    name: str
    rounds: tuple[Var, ...]
    condition: Term
    fields: tuple[tuple[Term, ...] | Elements, ...]
    receiver: Term | Sort | None = None
    loops: tuple[Iteration, ...] = ()


class Branch(Placed, frozen=True):
    """One outcome of the `if` or `elif` condition at `span`.

    A step takes it if `condition` holds for some value of `rounds`, which are as in `Effect`.
    """

    outcome: bool
    rounds: tuple[Var, ...]
    condition: Term
    span: Span


type Compared = tuple[tuple[Term, Span], ...]
"""The tests of integers, ordered values and quorums in some code or claim, with their places.

Slices, quotients and remainders are listed too, since each has a limit that it may never reach.
"""


class Action(Placed, frozen=True):
    """A guarded step of one node: a handler, a crash, or what a faulty node sends.

    It can happen in a state for any values of `parameters` that satisfy `guard`, and changes
    exactly the symbols of `updates`. `node` is the parameter for the node that steps. The
    conjuncts of `assumption` are among those of the guard: the environment sees to them, not
    the code. So are those of `sets`: the sets that the step sends are in their sorts. Where all
    finite sets are, that is always true; where one is missing, the step is not possible. And so
    are those of `above`, which say of the `fresh` parameters that they are the next values, or
    above certain ones: there always are such values, only an instance may lack them.
    `parameters` include `node`, the trigger's and choices' variables and the contents'.
    `conditions` are conjuncts of the guard, each with its place in the spec. `arming` are updates
    of the symbols of `Model.timers`, which no proof is about. `restarts` say, in the same form,
    which timers lose their deadline if they are running. `effects` are in program order; unlike
    the histories, which are sets, they say what this very step does, and how often. `branches` are
    for measuring coverage. `questions` are outputs too, one for each `ask`: its condition holds
    where the node may put that question.

    An action that `raises` is no step of a correct node. It is enabled where code would raise while
    it decides whether to take the event, and does nothing but assert `false`.
    """

    beside: ClassVar[tuple[str, ...]] = (
        *Placed.beside,
        "conditions",
        "arming",
        "restarts",
        "effects",
        "branches",
        "compared",
        "questions",
    )

    name: str  # "Acceptor.on_prepare", "Acceptor.crash"
    role: str
    handler: str  # "on_prepare", "crash", or "forge_Prepare"
    node: Var
    trigger: Trigger
    choices: tuple[Choice, ...]
    contents: tuple[Content, ...]
    parameters: tuple[Var, ...]
    guard: Term
    updates: tuple[Update, ...]
    assertions: tuple[Assertion, ...]
    span: Span | None = None
    assumption: Term = TRUE
    conditions: tuple[tuple[Term, Span], ...] = ()
    sets: Term = TRUE
    fresh: tuple[Var, ...] = ()
    above: Term = TRUE
    arming: tuple[Update, ...] = ()
    restarts: tuple[Update, ...] = ()
    effects: tuple[Effect, ...] = ()
    raises: bool = False
    loses_timers: bool = False  # as a crash does
    branches: tuple[Branch, ...] = ()
    questions: tuple[Effect, ...] = ()
    is_probe: bool = (
        False  # an obligation of a liveness proof: a long guard, no contents or updates
    )
    has_assume: bool = False  # whether some of `assumption` is written in the spec
    compared: Compared = ()

    def __post_init__(self) -> None:
        """Refuse a formal that hides a parameter. Each transformation of a model comes here."""
        parameters = set(self.parameters)
        for update in self.updates:
            if not parameters.isdisjoint(update.formals):
                raise ValueError(f"{self.name}: a formal of {update.symbol} is also a parameter")

    @property
    def changed(self) -> frozenset[Symbol]:
        """The symbols the action may change."""
        return frozenset(update.symbol for update in self.updates)

    @property
    def definitions(self) -> dict[Var, Term]:
        """The parameters that name shared subterms, each after those that it mentions."""
        return {c.variables[0]: value for c in self.contents if (value := c.value) is not None}

    def definitions_in(self, *terms: Term) -> dict[Var, Term]:
        """Return the definitions that the terms use, directly or through other contents."""
        if not self.definitions:
            return {}
        used = set[Var]().union(*map(free_variables, terms))
        for content in reversed(self.contents):
            if not used.isdisjoint(content.variables):
                used |= free_variables(content.formula)
        return {variable: value for variable, value in self.definitions.items() if variable in used}

    def unfolded(self, *terms: Term) -> tuple[Term, ...]:
        """Return the terms and the shared subterms in them, to find what they depend on."""
        return (*terms, *self.definitions_in(*terms).values())

    @property
    def enabling(self) -> Term:
        """The guard without `sets`: when the step is possible if all sets are there."""
        given = conjuncts(self.sets)
        return conjunction(part for part in conjuncts(self.guard) if part not in given)

    @property
    def takers(self) -> tuple[Action, ...]:
        """Actions of which one is enabled wherever generated code takes the event.

        They are there for their guards. Code does not look at what it is to assume, and it never
        lacks a set or a greater value, as an instance may.
        """
        assumed = conjuncts(self.assumption)
        parts = [part for part in conjuncts(self.enabling) if part not in assumed]
        whole = replace(self, name=f"{self.name} taken", guard=conjunction(parts))
        above, fresh = conjuncts(self.above), set(self.fresh)
        read = list(self.contents)  # of these, some are what is stored for a fresh value
        while found := [c for c in read if not fresh.isdisjoint(free_variables(c.formula))]:
            fresh.update(variable for content in found for variable in content.variables)
            read = [content for content in read if content not in found]
        rest = [part for part in parts if part not in above]
        known = [part for part in rest if fresh.isdisjoint(free_variables(part))]
        if known == parts:
            return (whole,)
        lacking = known
        if known != rest:  # it also depends on what the values are, where there are any
            defined = self.definitions_in(self.above).items()
            there = conjunction((self.above, *(equal(v, t) for v, t in defined if v in fresh)))
            lacking = [*known, negation(exists(sorted(fresh, key=str), there))]
        without = replace(
            self,
            name=f"{self.name} taken without",
            parameters=tuple(p for p in self.parameters if p not in fresh),
            contents=tuple(read),
            guard=conjunction(lacking),
        )
        return (without,) if known == rest else (whole, without)

    @property
    def assumed(self) -> tuple[Span, ...]:
        """The places of what the environment has to see to."""
        given = conjuncts(self.assumption)
        return tuple(dict.fromkeys(span for part, span in self.conditions if part in given))

    @property
    def implied(self) -> tuple[Term, ...]:
        """Conjuncts of the guard that are known to be the compiler's own assumptions.

        The steps of a call have no others, since no `assume` can stand there.
        """
        guard = () if self.has_assume else conjuncts(self.guard)
        return tuple(part for part in conjuncts(self.assumption) if part in guard)

    @property
    def skips(self) -> bool:
        """Whether it is the step in which a node consumes an event that no handler accepts."""
        # The steps of a call and of a task have the spec's own names, which may begin like this.
        if isinstance(self.trigger, TimedOut):
            return self.handler == f"skip_timeout_{self.trigger.timer}"
        return self.handler.startswith("skip_") and not isinstance(self.trigger, Requested)


class Property(Placed, frozen=True):
    """A formula that is to hold in every reachable state.

    A model's own properties are of the first two kinds; verdicts speak of assertions as well.
    `supports`: of an inferred invariant, the claims and actions whose proofs used it. It is a hint
    for the prover, and empty if nothing is known. The formula of a property with `old` reads a
    hidden variable; `of_steps` is what was written, and serves for hints and the vacuity check.
    """

    beside: ClassVar[tuple[str, ...]] = (*Placed.beside, "of_steps", "compared")

    kind: Literal["safety", "invariant", "assertion"]
    name: str
    formula: Term
    span: Span | None = None
    supports: tuple[tuple[str, str], ...] = ()
    of_steps: Term | None = None
    compared: Compared = ()


class Possibility(Placed, frozen=True):
    """`possible`: a state with `formula` can be reached from every reachable state.

    It is reached by steps that are not crashes, of nodes of roles other than `without`; the
    nodes of those may crash and do nothing else. It takes part in no proof.
    """

    beside: ClassVar[tuple[str, ...]] = (*Placed.beside, "compared")

    name: str
    formula: Term
    without: tuple[str, ...] = ()
    span: Span | None = None
    compared: Compared = ()


class ProofStep(Placed, frozen=True):
    """A step of a liveness proof; see `liveness_rule`.

    Its formula mentions its own `variables`, those of the claim, and those of earlier `choose`s.
    `every` has the `name` of an event or task. `by` has that of an earlier claim with a proof, and
    its `variables` are the arguments. `names` are as in `Eventuality`, and only for reports.
    """

    kind: Literal["inductive", "meanwhile", "choose", "always", "shrinks", "never", "every", "by"]
    variables: tuple[Var, ...]
    formula: Term
    span: Span
    name: str = ""
    names: tuple[tuple[str, int], ...] = ()


class Eventuality(Placed, frozen=True):
    """`eventually`: wherever `before` holds, `after` holds then or later, in every fair execution.

    That is so for all values of `variables`. `without` has names of roles, whose nodes need not
    take any step, and of timers, which need not run out. `names`: what the spec calls the
    variables, each with how many of them there are for it. Its `proof` may be empty.

    With `always`, `after` has to hold in all states from some later one on. With `stable`, only
    executions count whose network becomes stable, as docs/reference/specs/model-checking.md defines
    it. `fair` has names of requests and questions. Such a request is eventually taken by a node
    that would accept it from some point on, for each value of its fields. Such a question, if a
    node asks it infinitely often with the same arguments, gets each answer infinitely often.
    """

    beside: ClassVar[tuple[str, ...]] = (*Placed.beside, "compared")

    name: str
    variables: tuple[Var, ...]
    before: Term
    after: Term
    without: tuple[str, ...] = ()
    names: tuple[tuple[str, int], ...] = ()
    span: Span | None = None
    stable: bool = False
    always: bool = False
    fair: tuple[str, ...] = ()
    proof: tuple[ProofStep, ...] = ()
    compared: Compared = ()

    @property
    def uses(self) -> tuple[str, ...]:
        """The earlier claims on which its proof depends."""
        return tuple(dict.fromkeys(step.name for step in self.proof if step.kind == "by"))

    @property
    def provisos(self) -> str:
        """What the spec writes between the name and the colon."""
        lists = (("with fair", self.fair), ("without", self.without))
        parts = (f"{word} {', '.join(names)}" for word, names in lists if names)
        return " ".join((*["when stable"] * self.stable, *parts))


class Linearizability(Placed, frozen=True):
    """`linearizable`: the requests and outputs behave like those of a sequential `object`.

    `initial` defines the object's symbols. Each of `operations` is its action for one request, with
    one of `outputs` as its effect; none is a step of the protocol. An operation is identified by
    the field `by`, or else by its node.

    If the spec has linearization points, `marks` is the invariant that implies the claim. It is
    none of the model's properties, since its violation refutes nothing. `lemma` is an invariant of
    the ghosts that `stages` lists.
    """

    name: str
    object: str
    by: str | None
    initial: tuple[Update, ...]
    operations: tuple[Action, ...]
    outputs: tuple[str, ...]
    marks: Property | None = None
    lemma: Property | None = None
    stages: tuple[Stage, ...] = ()
    span: Span | None = None

    @property
    def assumption(self) -> str:
        """What a claim with `by` assumes, in words."""
        return f"clients do not use one `{self.by}` for different requests to {self.object}"

    @property
    def requests(self) -> dict[str, Action]:
        """The object's actions, by the name of their request."""
        return {a.trigger.request: a for a in self.operations if isinstance(a.trigger, Requested)}


# --- the whole -------------------------------------------------------------------------------


class Imports(Placed, frozen=True):
    """The beginnings of the imported `files`, whose names inferred text must avoid."""

    beside: ClassVar[tuple[str, ...]] = ("files",)

    files: tuple[Span, ...] = ()


class Model(Struct, frozen=True):
    """A protocol as a transition system.

    `symbols` are all symbols, rigid and mutable. `initial` defines every mutable symbol in
    the initial state (there is one initial state for each meaning of the rigid symbols).
    `axioms` do not hold the facts; see `facts`.
    """

    name: str
    sorts: tuple[DeclaredSort, ...]
    symbols: tuple[Symbol, ...]
    axioms: tuple[Axiom, ...]
    initial: tuple[Update, ...]
    actions: tuple[Action, ...]
    properties: tuple[Property, ...]
    quorums: tuple[QuorumLayout, ...]
    assumptions: tuple[Assumption, ...]
    facts: tuple[Fact, ...]
    roles: tuple[RoleLayout, ...]
    ghosts: RoleLayout  # the protocol's own ghosts and shared constants, as a role without nodes
    messages: tuple[SignatureLayout, ...]
    requests: tuple[SignatureLayout, ...]
    outputs: tuple[SignatureLayout, ...]
    possibilities: tuple[Possibility, ...] = ()
    scenarios: tuple[Scenario, ...] = ()
    byzantine: tuple[FaultyLayout, ...] = ()
    eventualities: tuple[Eventuality, ...] = ()
    timers: tuple[TimerLayout, ...] = ()
    links: tuple[LinkLayout, ...] = ()  # only of the messages that are not on default links
    positions: Sort | None = None  # the ordered sort of the positions of pending messages
    clocks: ClockLayout | None = None
    linearizabilities: tuple[Linearizability, ...] = ()
    on_demand: tuple[tuple[str, Span], ...] = ()  # the claims that are left out
    proved_on_demand: tuple[str, ...] = ()  # those of them that have a written proof
    imports: Imports = Imports()
    questions: tuple[tuple[str, Span], ...] = ()  # the declarations of `ask`, and the `draws`
    services: tuple[str, ...] = ()  # among the roles
    tasks: tuple[Task, ...] = ()
    calls: tuple[CallSite, ...] = ()
    draws: tuple[str, ...] = ()  # the questions that stand for `fresh T`
    outlines: tuple[Outline, ...] = ()
    # The questions that stand for settings, with their ranges. A step uses the nearest value.
    settings: tuple[tuple[str, tuple[int, int]], ...] = ()
    setting_defaults: tuple[tuple[str, int], ...] = ()  # no proof uses them; instances try them
    public: tuple[PublicOperation, ...] = ()
    row_numbers: tuple[str, ...] = ()  # like `draws`, but the answers may have been used

    @property
    def assumed(self) -> tuple[Span, ...]:
        """The places of what has to be seen to from outside, whatever is proved."""
        constants = (axiom.span for axiom in self.axioms if axiom.origin == "assumption")
        return (
            *(span for span in constants if span is not None),
            *(span for action in self.actions for span in action.assumed),
        )

    @property
    def call_sort(self) -> Sort | None:
        """`Call`, whose values tell equal delayed calls apart; None if no call can be delayed."""
        late = {site.lands for site in self.calls}
        return next((leaves(r.fields[0].shape)[0] for r in self.requests if r.name in late), None)

    @property
    def fresh_questions(self) -> tuple[str, ...]:
        """The questions for `fresh T`. Code always gets an answer; an instance may lack one."""
        return (*self.draws, *self.row_numbers)

    @property
    def uses(self) -> tuple[CallSite | PublicOperation, ...]:
        """All ways in which operations are called."""
        return (*self.calls, *self.public)

    @property
    def hidden_outputs(self) -> set[str]:
        """The outputs that only stand for a call or its result."""
        of_calls = {name for site in self.calls for name in (site.call, site.returns)}
        return of_calls | {one.returns for one in self.public}

    def is_public_call(self, action: Action) -> bool:
        """Whether an action is the call of a public operation by other code."""
        trigger = action.trigger
        requests = (one.request for one in self.public)
        return isinstance(trigger, Requested) and trigger.request in requests

    def resumes(self, action: Action) -> Task | None:
        """Return the task that an action continues after an `await`, if it does."""
        for task in (task for task in self.tasks if task.role == action.role):
            sites = (c for c in self.calls if (c.role, c.task) == (task.role, task.name))
            # A model lacks the sort of a task that was sliced away.
            labels = self.enums.get(Sort(f"{task.role}.{task.name}"), ())
            match action.trigger:
                case TimedOut(timer=name) if name in labels:
                    return task
                case Requested(request=name) if any(name in (c.answered, c.unknown) for c in sites):
                    return task
                case _:
                    pass
        return None

    @property
    def with_marks(self) -> Model:
        """The model with the invariants that prove its marked claims of linearizability."""
        claims = self.linearizabilities
        added = [p for c in claims for p in (c.marks, c.lemma) if p and p not in self.properties]
        return replace(self, properties=(*self.properties, *added)) if added else self

    @property
    def without_scenarios(self) -> Model:
        """The model as far as it claims something of all executions."""
        return replace(self, scenarios=())

    @property
    def without_claims(self) -> Model:
        """The states and steps alone, for the keys of hints that outlast an edit of the claims."""
        actions = tuple(replace(action, assertions=()) for action in self.actions)
        return replace(self.without_instances, actions=actions, properties=(), outlines=())

    @property
    def without_instances(self) -> Model:
        """The model without what is decided in small instances, and takes part in no proof."""
        return replace(self, possibilities=(), eventualities=(), scenarios=())

    @property
    def recovering(self) -> set[str]:
        """The roles whose nodes are down between a crash and a step of recovery."""
        return {action.role for action in self.actions if isinstance(action.trigger, Recovered)}

    def lacks_recovery(self, claim: Eventuality) -> bool:
        """Whether a claim lets nodes stay down. A timer or role named `recover` hides that word."""
        names = {*(timer.name for timer in self.timers), *(role.name for role in self.roles)}
        return "recover" in claim.without and "recover" not in names

    def role_sorts(self) -> tuple[tuple[Sort, bool], ...]:
        """Return the roles, and whether each has exactly one node."""
        return tuple((d.sort, d.the is not None) for d in self.sorts_of(RoleSort))

    def sorts_of[SortKind: DeclaredSort](self, kind: type[SortKind]) -> list[SortKind]:
        """Return the declarations of one kind, in order."""
        return [d for d in self.sorts if isinstance(d, kind)]

    @property
    def enums(self) -> dict[Sort, tuple[str, ...]]:
        """The elements of each enum."""
        return {d.sort: d.elements for d in self.sorts_of(EnumSort)}

    @property
    def singles(self) -> dict[Sort, Symbol]:
        """The node of each role that has exactly one."""
        return {d.sort: d.the for d in self.sorts_of(RoleSort) if d.the is not None}

    @property
    def orders(self) -> dict[Sort, Symbol]:
        """The order of each ordered sort."""
        return {d.sort: d.less for d in self.sorts_of(OrderedSort)}

    @property
    def owners(self) -> dict[Sort, Symbol]:
        """The owner function of each ordered sort that has one."""
        return {d.sort: d.owner for d in self.sorts_of(OrderedSort) if d.owner is not None}

    @property
    def counters(self) -> dict[Sort, Symbol]:
        """The successor relation of each counter."""
        return {d.sort: d.next for d in self.sorts_of(OrderedSort) if d.next is not None}

    def sort(self, name: str) -> DeclaredSort:
        """Return the declaration of the sort called `name`; `KeyError` if there is none."""
        for declaration in self.sorts:
            if declaration.sort.name == name:
                return declaration
        raise KeyError(name)
