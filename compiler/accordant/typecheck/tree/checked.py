"""The checked tree: a spec in which every name is resolved and every expression has a type.

The checker builds it from the syntax tree; lowering and the emitter read it. It is smaller
than the syntax tree: `reply` is a `Send`, `+=` says whether an element or a set is added,
`not in` is a negated `Member`, and a handler knows its state and has its own name.

A `Binding` is one bound name (a handler's parameter, a `let`, a `pick`, a quantified
variable). Bindings are told apart by `number`, since two branches may use one name for different
things. Inlining copies binders, but never into the scope of the same number: see `capture_check`.

It is long since it is one list, of all that a spec can say: the classes refer to each other, and
whoever reads a tree needs most of them.
"""

from collections.abc import Iterator
from functools import lru_cache
from typing import ClassVar, Final, Literal

from msgspec import Struct

from accordant.diagnostics import Source, Span
from accordant.diagnostics.placed import Placed, Same, preorder
from accordant.syntax.tree import StepKind
from accordant.typecheck.tree.types import (
    BOOL,
    INT,
    BoolType,
    EnumType,
    IntType,
    ListType,
    MapType,
    OpaqueType,
    OptionType,
    OrderedType,
    QuorumType,
    RecordType,
    RoleType,
    SetType,
    TupleType,
    Type,
    UnionType,
)

_NUMBERS: Final = 2**48
"""More than the bindings of any spec."""


class Binding(Placed, frozen=True):
    """One bound name."""

    name: str
    type: Type
    number: int
    span: Span

    def copy(self) -> Binding:
        """Return a binding with another number and the same `origin`."""
        return Binding(self.name, self.type, self.number - _NUMBERS, self.span)

    @property
    def origin(self) -> int:
        """The number of the binding in the spec that this is, or is a copy of."""
        return self.number % _NUMBERS


# --- declared things ---------------------------------------------------------------------


class Field(Placed, frozen=True):
    """A typed field of a message, request, output, question or timer."""

    name: str
    type: Type
    span: Span


class Channel(Struct, frozen=True):
    """One pair of roles between which a message travels.

    `broadcast_only`: every statement that sends the message on this channel broadcasts it, so
    whoever is in the receiving role was sent it and the receiver need not be recorded. A faulty
    node can send to one receiver, so for a Byzantine sender no formula may name the receiver.
    """

    sender: RoleType
    receiver: RoleType
    broadcast_only: bool


type Order = Literal["any", "at most once", "fifo"]
"""What a link guarantees: nothing, no duplicates, or also the order of the sends."""


class Network(Placed, frozen=True):
    """`network fifo, reliable`. It is already applied to each `Message`."""

    order: Order
    reliable: bool
    span: Span


class Clocks(Placed, frozen=True):
    """`clocks drift 1 percent`: numerator and denominator, in lowest terms and below one.

    `late`, `within` and `skew` are the bounds on timers, on messages and on the difference between
    two clocks, in milliseconds.
    """

    drift: tuple[int, int]
    span: Span
    late: int | None = None
    within: int | None = None
    skew: int | None = None

    @property
    def bounded(self) -> bool:
        """Whether there is a bound on timers or on messages."""
        return (self.late, self.within) != (None, None)


class Message(Placed, frozen=True):
    """`message M(…)` with the channels it travels on; none if nothing sends it.

    `order` and `reliable` describe its links: its own words, combined with those of `network`.
    """

    name: str
    fields: tuple[Field, ...]
    channels: tuple[Channel, ...]
    doc: str | None
    span: Span
    order: Order = "any"
    reliable: bool = False

    def ways(self, sender: RoleType) -> tuple[Channel, ...]:
        """Return the channels on which nodes of a role can send it, correct or faulty."""
        return tuple(channel for channel in self.channels if channel.sender == sender)


class Request(Placed, frozen=True):
    """`request R(…)`: something a client asks a node; `roles` handle it."""

    name: str
    fields: tuple[Field, ...]
    roles: tuple[RoleType, ...]
    doc: str | None
    span: Span


class Output(Placed, frozen=True):
    """`output O(…)`: something a node tells its application; `roles` do so."""

    name: str
    fields: tuple[Field, ...]
    roles: tuple[RoleType, ...]
    doc: str | None
    span: Span
    volatile: bool = False  # not delivered again after a crash; no step depends on it


class Setting(Struct, frozen=True):
    """The range of a `setting`, with both ends, and its default."""

    low: int
    high: int
    default: int


type Tuned = tuple[int | str, int | str]
"""The ends of a delay as they are written: milliseconds, or the names of settings."""


class Question(Placed, frozen=True):
    """`ask q(…): T`: a question to the application; it holds no set or map.

    A `fresh` one stands for `fresh T`, and the driver answers it. So it does for a `setting`.
    If it has `absent_from`, the answer may have been used, but is no key of these variables, such
    as `Store.orders`; see `tasks.numbers`.
    """

    name: str
    fields: tuple[Field, ...]
    result: Type
    doc: str | None
    span: Span
    fresh: bool = False
    setting: Setting | None = None
    absent_from: tuple[str, ...] = ()


class Timer(Placed, frozen=True):
    """`timer t(…) after LOW to HIGH`: milliseconds; fields hold no set or map.

    If the delay is `tuned` by settings, `delay` allows for all their values.
    """

    name: str
    role: RoleType
    fields: tuple[Field, ...]
    delay: tuple[int, int]
    doc: str | None
    span: Span
    tuned: Tuned | None = None


class Variable(Placed, frozen=True):
    """A variable of a role, or (`role` is None) a ghost variable of the whole protocol.

    `initial` is None where the default of the type is meant, and for constants, which may
    have any value. A constant without a role is shared by all nodes; a constant function is a
    map, whose key is a tuple if there are several parameters. A `grouped` variable belongs to a
    `service … by Group`, and is a map from the group to its declared type.

    No spec declares a variable that `is_state`. It stands for the declared states of its role where
    versions are composed.
    """

    role: RoleType | None
    name: str
    type: Type
    kind: Literal["durable", "volatile", "const", "ghost"]
    initial: Expression | None
    doc: str | None
    span: Span
    arity: int = 0  # of a constant function
    grouped: bool = False
    is_state: bool = False


class Default(Struct, frozen=True):
    """The default of a field, or (`owner` is empty) of a shared constant in a deployment.

    `owner` is a message, request, output or record, or `Union.Case`. A field's default is a
    literal, and is already filled in wherever a value is made.
    """

    owner: str
    name: str
    value: Expression


class ProtocolParameter(Placed, frozen=True):
    """`parameter f: assumption`: a whole number, 0 or more, of which `assumption` holds."""

    name: str
    assumption: Expression | None
    doc: str | None
    span: Span


class Quorum(Placed, frozen=True):
    """`quorum Q of R: threshold`."""

    type: QuorumType
    threshold: Expression
    doc: str | None
    span: Span


class Byzantine(Placed, frozen=True):
    """`byzantine at most f of R`: so many nodes of the role may send anything."""

    role: RoleType
    limit: Expression
    doc: str | None
    span: Span


class Definition(Placed, frozen=True):
    """`definition d(a: A): formula`; calls are expanded by lowering.

    A call of a `history` is true if the body holds now or has held before.
    """

    name: str
    parameters: tuple[Binding, ...]
    body: Expression
    doc: str | None
    span: Span
    history: bool = False


class Function(Placed, frozen=True):
    """`function f(a: A): B = e`; one of a `role` reads the variables of `self`.

    If it is not `executable`, its body is a formula and code can't call it.
    """

    name: str
    role: RoleType | None
    parameters: tuple[Binding, ...]
    body: Expression
    executable: bool
    doc: str | None
    span: Span


class Procedure(Placed, frozen=True):
    """`procedure p(a: A):` of a role. It makes no choices, so a call can't disable a handler."""

    name: str
    parameters: tuple[Binding, ...]
    body: tuple[Statement, ...]
    doc: str | None
    span: Span


class ProofStep(Placed, frozen=True):
    """A step of a liveness proof. Its body also sees the claim's and earlier chosen variables.

    `name` is what follows `every` or `by`. The latter has the numbers of its `arguments`' bindings.
    """

    kind: StepKind
    bindings: tuple[Binding, ...]
    body: Expression
    span: Span
    name: str = ""
    arguments: tuple[int, ...] = ()


class Property(Placed, frozen=True):
    """A `safety`, `invariant`, `fact`, `assume`, `possible` or `eventually`.

    The last two do `without` some roles, the last also without some `timers`. The body of an
    `eventually` is an `implies` under any number of `forall`. What is assumed here is assumed of
    constants, and holds while the protocol runs. An `eventually` may assume a `stable` network and
    `fair` requests and questions, and may claim that its goal then `always` holds. `on_demand`
    has the places of the words that keep it out of the model.
    """

    kind: Literal["safety", "invariant", "fact", "assume", "possible", "eventually"]
    name: str
    body: Expression
    doc: str | None
    span: Span
    without: tuple[RoleType, ...] = ()
    timers: tuple[str, ...] = ()
    stable: bool = False
    always: bool = False
    fair: tuple[str, ...] = ()
    proof: tuple[ProofStep, ...] = ()
    on_demand: tuple[Span, ...] = ()


# --- expressions -------------------------------------------------------------------------


class Local(Placed, frozen=True):
    """The value of a binding."""

    binding: Binding
    span: Span

    @property
    def type(self) -> Type:
        return self.binding.type


class SelfNode(Placed, frozen=True):
    """`self`: the node that takes the step."""

    type: RoleType
    span: Span


class SingleNode(Placed, frozen=True):
    """The one node of a `single` role, by the role's name."""

    type: RoleType
    span: Span


class Read(Placed, frozen=True):
    """A variable of a node: of `self` in a handler, of any node in a formula.

    `node` is None for a ghost variable of the whole protocol and for a shared constant. For a
    variable of an object it is a `SingleNode` in formulas.
    """

    node: Expression | None
    variable: Variable
    span: Span
    old: bool = False

    @property
    def type(self) -> Type:
        return self.variable.type


class BoolValue(Placed, frozen=True):
    """`true` or `false`."""

    value: bool
    span: Span
    type: BoolType = BOOL


class EnumValue(Placed, frozen=True):
    """A member of an enum."""

    type: EnumType
    member: str
    span: Span


class Zero(Placed, frozen=True):
    """The least value of an ordered type."""

    type: OrderedType
    span: Span


class NoneValue(Placed, frozen=True):
    """`none` of an option type."""

    type: OptionType
    span: Span


class SomeValue(Placed, frozen=True):
    """`some e`."""

    type: OptionType
    content: Expression
    span: Span


class TupleValue(Placed, frozen=True):
    """`(a, b)`; also the key of a map that is indexed with several values."""

    type: TupleType
    parts: tuple[Expression, ...]
    span: Span


class RecordValue(Placed, frozen=True):
    """`Entry(a, b)`."""

    type: RecordType
    parts: tuple[Expression, ...]
    span: Span


class SetValue(Placed, frozen=True):
    """`{a, b}` or `{}`."""

    type: SetType
    elements: tuple[Expression, ...]
    span: Span


type Change = Literal["add", "remove", "union", "difference"]
"""What is done to a set: an element is added or removed, or all elements of another set."""


class Changed(Placed, frozen=True):
    """`s + e` and `s - e`: the set with something added or removed; `s` stays what it is."""

    type: SetType
    set: Expression
    operator: Change
    value: Expression
    span: Span


class Comprehension(Placed, frozen=True):
    """`{x: T, y: U where e}`; only in formulas and assignments to ghosts."""

    type: SetType
    bindings: tuple[Binding, ...]
    condition: Expression
    span: Span


class FieldOf(Placed, frozen=True):
    """A field of a record, or (then `name` is the index) a part of a tuple; `index` is from 0."""

    type: Type
    subject: Expression
    name: str
    index: int
    span: Span


class OwnerOf(Placed, frozen=True):
    """`b.owner` of a value of an owned ordered type."""

    type: RoleType
    subject: Expression
    span: Span


class Neighbour(Placed, frozen=True):
    """`i.next` or `i.previous` of a counter's value; `zero.previous` is `zero`.

    Anywhere in a handler outside quantifiers and comprehensions; elsewhere only as one side of
    a comparison. Literals and `i + 1` are chains of these.
    """

    type: OrderedType
    subject: Expression
    direction: Literal["next", "previous"]
    span: Span


class Lookup(Placed, frozen=True):
    """`m[k]`; `key` is a `TupleValue` where several indices were given."""

    type: Type
    map: Expression
    key: Expression
    span: Span


class Not(Placed, frozen=True):
    """`not e`."""

    operand: Expression
    span: Span
    type: BoolType = BOOL


class Logical(Placed, frozen=True):
    """`and`, `or`, `implies`, `iff`.

    In a `guarded` implication the checker has added the premise, only to keep the conclusion from
    being evaluated where it is undefined. The version of a spec counts only the conclusion.
    """

    operator: Literal["and", "or", "implies", "iff"]
    left: Expression
    right: Expression
    span: Span
    type: BoolType = BOOL
    guarded: bool = False


class Compare(Placed, frozen=True):
    """`= != < <= > >=`; both sides have one type. The last four need an order (`has_order`).

    Values of any type may be compared for equality, which is extensional.
    """

    operator: Literal["=", "!=", "<", "<=", ">", ">="]
    left: Expression
    right: Expression
    span: Span
    type: BoolType = BOOL


class Member(Placed, frozen=True):
    """`e in s`, where `s` is a set, a list or a quorum."""

    element: Expression
    set: Expression
    span: Span
    type: BoolType = BOOL


class Includes(Placed, frozen=True):
    """`s includes Q`: the set has a `Q` in it.

    In `s includes Q of base`, only the members of the set `base` count, and `total` is its size.
    `quorum` is the declared type in both forms.
    """

    set: Expression
    quorum: QuorumType
    span: Span
    type: BoolType = BOOL
    base: Expression | None = None


class QuorumOf(Placed, frozen=True):
    """`quorum`, a `Local` of a `relative` quorum type, is a quorum of the set `base`.

    It occurs only as the left operand of the body of a `Quantified` that binds just this local:
    `forall q: Q of e: f` is `forall q: QuorumOf(q, e) implies f`, and `exists` has `and`.
    """

    quorum: Expression
    base: Expression
    span: Span
    type: BoolType = BOOL


class InState(Placed, frozen=True):
    """`n is State`."""

    node: Expression
    state: str
    span: Span
    type: BoolType = BOOL
    old: bool = False


class InPhase(Placed, frozen=True):
    """`n is down`, or `n is new`: what a node does not do yet, or any more; only in formulas."""

    node: Expression
    phase: Literal["Down", "Fresh"]
    span: Span
    type: BoolType = BOOL
    old: bool = False


class IsFaulty(Placed, frozen=True):
    """`n is faulty`, of a node of a role with Byzantine faults; only in formulas and facts."""

    node: Expression
    span: Span
    type: BoolType = BOOL


class IsSome(Placed, frozen=True):
    """`e is some`; `e is none` is its negation."""

    subject: Expression
    span: Span
    type: BoolType = BOOL


class Match(Placed, frozen=True):
    """`e is some p`: true if `e` is some, and then the names of `pattern` are bound.

    Only as a conjunct of a `when`, `if`, `elif` or `require` condition; the names are known
    in the conjuncts to its right and in what the condition guards.
    """

    subject: Expression
    pattern: Pattern
    span: Span
    type: BoolType = BOOL


class Quantified(Placed, frozen=True):
    """`forall` or `exists` over whole types; only in formulas and assignments to ghosts."""

    kind: Literal["forall", "exists"]
    bindings: tuple[Binding, ...]
    body: Expression
    span: Span
    type: BoolType = BOOL


class QuantifiedIn(Placed, frozen=True):
    """`forall x in s: e` or `exists x in s: e` over a set, a list or (in formulas) a quorum.

    `parts` are names for the parts of `binding`, if it was written as a pattern.
    """

    kind: Literal["forall", "exists"]
    binding: Binding
    parts: TuplePattern | None
    domain: Expression
    body: Expression
    span: Span
    type: BoolType = BOOL


class Sent(Placed, frozen=True):
    """`sent M(a, _) from p to q`, `requested R(a) at n`, `output O(a) at n`; formulas only.

    None stands for "any". `sender` is the node for requests and outputs. The type of `sender`
    and `receiver` (or the message's own channels, where they are None) says which channels
    are meant; there is at least one.
    """

    subject: Message | Request | Output
    arguments: tuple[Expression | None, ...]
    sender: Expression | None
    receiver: Expression | None
    span: Span
    type: BoolType = BOOL
    old: bool = False


class Pending(Placed, frozen=True):
    """`pending M(…) from a to b`: a copy that matches `event` is in flight; formulas only.

    With `twice` it is `repeated(pending …)`: at least two copies, on any of the matching links.
    Here and in `Ahead` and `PendingSum`, the event is a pattern for a message whose order is not
    "any", and its `old` says which state is read.
    """

    event: Sent
    span: Span
    twice: bool = False
    type: BoolType = BOOL
    awaited: bool = False  # in a liveness proof, of a message whose order is "any" after all


class Ahead(Placed, frozen=True):
    """`pending A(…) … before pending B(…) …`: a copy of `first` is ahead of a copy of `second`.

    Both messages are fifo. Both events have the same sender and the same receiver, neither None.
    """

    first: Sent
    second: Sent
    span: Span
    type: BoolType = BOOL


class PendingSum(Placed, frozen=True):
    """`sum(e for pending M(x) to b where c)`: a term for each matching copy in flight.

    Each of `bindings` occurs once in `event`, as a whole argument, the sender or the receiver, and
    takes its value from the copy. `size(pending …)` has the element 1.
    """

    bindings: tuple[Binding, ...]
    event: Sent
    condition: Expression | None
    element: Expression
    span: Span
    type: IntType = INT


class Now(Placed, frozen=True):
    """`now` (then `node` is `self`) or `n.now`: the node's clock in milliseconds."""

    node: Expression
    span: Span
    type: IntType = INT
    old: bool = False


class Deadline(Placed, frozen=True):
    """`deadline(n.timer(a))`: the earliest `n.now` at which it fires, or none; formulas only."""

    node: Expression
    timer: Timer
    arguments: tuple[Expression, ...]
    span: Span
    type: OptionType = OptionType(INT)
    old: bool = False


class Age(Placed, frozen=True):
    """`age(sent M(…))`, or with `due` `age(pending M(…))`; in inequalities of invariants only."""

    event: Sent
    due: bool
    span: Span
    type: IntType = INT


class Armed(Placed, frozen=True):
    """An event that is yet to happen; in liveness proofs only.

    It is `armed(n.timer(a))`, or with a `later` timer `due_before(…)`. For a request or a question
    it is `owed(…)`, and the answer is the last of the `arguments`.
    """

    node: Expression
    event: Timer | Request | Question
    arguments: tuple[Expression, ...]
    span: Span
    type: BoolType = BOOL
    later: Armed | None = None


class Operation(Placed, frozen=True):
    """`invoked R(…) at n` for a request, `linearized O(…) at n` for an output; formulas only.

    `claim` is the name of a `Linearizable`. None stands for "any", as in `Sent`.
    """

    claim: str
    subject: Request | Output
    arguments: tuple[Expression | None, ...]
    node: Expression | None
    span: Span
    type: BoolType = BOOL
    old: bool = False


Observed = Read | InState | InPhase | Sent | Now | Deadline | Operation
"""What reads the state. In a property, one that is `old` reads it before a step."""


class Recalled(Placed, frozen=True):
    """One event has happened twice; or of two, the first happened in a step before any second."""

    events: tuple[Sent, ...]
    span: Span
    type: BoolType = BOOL


class CallDefinition(Placed, frozen=True):
    """A definition's body with arguments for its parameters; formulas only."""

    definition: Definition
    arguments: tuple[Expression, ...]
    span: Span
    type: BoolType = BOOL
    old: bool = False  # only of a history; see `Observed`


class Call(Placed, frozen=True):
    """`f(a)`. It means `value`: the function's body, with the arguments and the node put in.

    Analyses and lowering read `value`; generated code calls the function. The call is undefined if
    an argument is, and then false if it is Boolean. Without a `function` it is an operator that the
    checker has expanded: see `undefined`.
    """

    type: Type
    function: Function | None
    arguments: tuple[Expression, ...]
    value: Expression
    span: Span


class AskValue(Placed, frozen=True):
    """`ask q(a)`: the application's answer; each question at most once on a handler's path."""

    type: Type
    question: Question
    arguments: tuple[Expression, ...]
    span: Span


class IntValue(Placed, frozen=True):
    """An integer literal."""

    value: int
    span: Span
    type: IntType = INT


class IntName(Placed, frozen=True):
    """A `total`, a parameter, or the `size` of a threshold.

    For `total`, `role` is the role whose nodes are counted; else None.
    """

    kind: Literal["size", "total", "parameter"]
    name: str
    role: RoleType | None
    span: Span
    type: IntType = INT


class Arithmetic(Placed, frozen=True):
    """Integer arithmetic, which rounds as Python does.

    A product is `nonlinear` if neither factor is written as a constant, and a division if its
    divisor is not. That stays so when a call puts a constant in the place of a parameter.
    """

    operator: Literal["+", "-", "*", "//", "%"]
    left: Expression
    right: Expression
    span: Span
    type: IntType = INT
    nonlinear: bool = False


class Extremum(Placed, frozen=True):
    """`min(a, b)` or `max(a, b)`."""

    type: Type
    kind: Literal["min", "max"]
    left: Expression
    right: Expression
    span: Span


class Size(Placed, frozen=True):
    """`size(s)`: the number of elements of a set or quorum."""

    set: Expression
    span: Span
    type: IntType = INT


class Range(Struct, frozen=True):
    """`x in s` in a generator, or (`domain` is None) `x: T`.

    `parts` are names for the parts of `binding`, if it was written as a pattern. A `domain` that is
    a list yields an element once per position, so repeated elements count repeatedly in a sum.
    """

    binding: Binding
    parts: TuplePattern | None
    domain: Expression | None


class Sum(Placed, frozen=True):
    """`sum(e for x in s where c)`; a range may mention the names of those before it."""

    ranges: tuple[Range, ...]
    condition: Expression | None
    element: Expression
    span: Span
    type: IntType = INT


class SetOf(Placed, frozen=True):
    """`{e for x in s where c}`, and `{x in s where c}`."""

    type: SetType
    ranges: tuple[Range, ...]
    condition: Expression | None
    element: Expression
    span: Span


class Every(Placed, frozen=True):
    """The name of a role or enum as a value: the set of all its nodes or members."""

    type: SetType
    span: Span


class Keys(Placed, frozen=True):
    """A map to options where a set is needed: the keys whose entries have a value."""

    type: SetType
    map: Expression
    span: Span


class Best(Placed, frozen=True):
    """`max(s)` or `min(s)`: an element of `set` with the greatest or least `key`; only in code.

    `key` is over `each`, and None where elements are compared themselves. Without a `default` it is
    a proof obligation that the set is not empty. `set` may be a list.
    """

    type: Type
    kind: Literal["min", "max"]
    set: Expression
    each: Range
    key: Expression | None
    default: Expression | None
    span: Span


class Conditional(Placed, frozen=True):
    """`then if condition else otherwise`."""

    type: Type
    condition: Expression
    then: Expression
    otherwise: Expression
    span: Span


class ListValue(Placed, frozen=True):
    """`[a, b]` or `[]`."""

    type: ListType
    elements: tuple[Expression, ...]
    span: Span


class Concat(Placed, frozen=True):
    """`xs + ys`, of two lists."""

    type: ListType
    left: Expression
    right: Expression
    span: Span


class Length(Placed, frozen=True):
    """`len(xs)` of a list."""

    list: Expression
    span: Span
    type: IntType = INT


class Element(Placed, frozen=True):
    """`xs[i]`, where `index` always counts from the front.

    In code, `0 <= index < len(list)` is a proof obligation. In a formula, the smallest enclosing
    condition is false otherwise. For `xs[-2]`, `index` is `len(xs) - 2` and `from_end` is 2.
    """

    type: Type
    list: Expression
    index: Expression
    span: Span
    from_end: int = 0


class Slice(Placed, frozen=True):
    """`xs[start:stop]` as in Python: bounds are clamped, and negative ones count from the end."""

    type: ListType
    list: Expression
    start: Expression | None
    stop: Expression | None
    span: Span


class IsPrefix(Placed, frozen=True):
    """`is_prefix(left, right)`; also written `left = right[:len(left)]`."""

    left: Expression
    right: Expression
    span: Span
    type: BoolType = BOOL


class Interval(Placed, frozen=True):
    """`range(start, stop)`: the *set* of the integers or counters with `start <= i < stop`."""

    start: Expression
    stop: Expression
    span: Span
    type: SetType = SetType(INT)


class ListOf(Placed, frozen=True):
    """`[e for x in xs where c]`. The domain is a list, or an `Interval` in ascending order."""

    type: ListType
    each: Range
    condition: Expression | None
    element: Expression
    span: Span


class EmptyMap(Placed, frozen=True):
    """`{}` as a map: every key has the default of the value type."""

    type: MapType
    span: Span


class MapOf(Placed, frozen=True):
    """`{k: e for k in s where c}`. The key is `each.binding`; other keys have the default."""

    type: MapType
    each: Range
    condition: Expression | None
    element: Expression
    span: Span


class Updated(Placed, frozen=True):
    """A map or list that has `value` at `key`, and otherwise equals `subject`.

    For a list, `key` is an index with the same obligation as that of an `Element`; in a ghost
    assignment, an index out of range leaves the list unchanged.
    """

    type: MapType | ListType
    subject: Expression
    key: Expression
    value: Expression
    span: Span


class UnionValue(Placed, frozen=True):
    """`Put(k, v)` or `Noop`; `case` is one of `type.cases`."""

    type: UnionType
    case: RecordType
    parts: tuple[Expression, ...]
    span: Span


class IsCase(Placed, frozen=True):
    """`e is Put`, of a union. Patterns and `match` become `If`, `IsCase`, `Let` and `Content`."""

    subject: Expression
    case: RecordType
    span: Span
    type: BoolType = BOOL


class Content(Placed, frozen=True):
    """The content of an option, or a union's value as the record of its case, which is `type`.

    An `IsSome` or `IsCase` to its left (in short-circuit order) or around it has established the
    case, so it has no obligation, and its value in any other case is never observed. The content of
    a union occurs only as the subject of a `FieldOf`.

    An `implicit` one is that of `o.f`, where `narrowing` has established it. It means the same.
    """

    beside: ClassVar[tuple[str, ...]] = "span", "implicit"

    type: Type
    subject: Expression
    span: Span
    implicit: bool = False


class Survives(Placed, frozen=True):
    """`Q survives e`, the whole body of a fact."""

    quorum: QuorumType
    crashes: Expression
    span: Span
    type: BoolType = BOOL


Condition = (
    Not
    | Logical
    | Compare
    | Member
    | Includes
    | InState
    | InPhase
    | IsFaulty
    | IsSome
    | Quantified
    | QuantifiedIn
    | Sent
    | Recalled
    | Pending
    | Armed
    | Ahead
    | Operation
    | QuorumOf
    | CallDefinition
    | IsPrefix
    | IsCase
)
"""What is made of other expressions and true or false."""

Expression = (
    Local
    | SelfNode
    | SingleNode
    | Read
    | BoolValue
    | EnumValue
    | Zero
    | NoneValue
    | SomeValue
    | TupleValue
    | RecordValue
    | SetValue
    | Changed
    | Comprehension
    | FieldOf
    | OwnerOf
    | Neighbour
    | Lookup
    | Condition
    | Match
    | Call
    | AskValue
    | IntValue
    | IntName
    | Arithmetic
    | Extremum
    | Size
    | Sum
    | SetOf
    | Every
    | Keys
    | Best
    | Conditional
    | Survives
    | ListValue
    | Concat
    | Length
    | Element
    | Slice
    | Interval
    | ListOf
    | EmptyMap
    | MapOf
    | Updated
    | UnionValue
    | Content
    | PendingSum
    | Now
    | Deadline
    | Age
)


Number = IntValue | IntName | Arithmetic
"""What thresholds, limits and assumptions about parameters compare."""

OfNumbers = Compare | Logical | Not | BoolValue
"""What a threshold or such an assumption is made of, besides numbers."""


# --- patterns ----------------------------------------------------------------------------


class BindPattern(Struct, frozen=True):
    """A name."""

    binding: Binding


class IgnorePattern(Struct, frozen=True):
    """`_`."""

    type: Type


class TuplePattern(Struct, frozen=True):
    """`(a, b)`, against a tuple or a record."""

    type: TupleType | RecordType
    parts: tuple[Pattern, ...]


Pattern = BindPattern | IgnorePattern | TuplePattern


# --- statements --------------------------------------------------------------------------


class Assign(Placed, frozen=True):
    """An assignment to a variable of `self` or to a ghost variable of the protocol.

    `keys` lead into nested maps: `v[a][b, c] := e` has the keys `a` and `(b, c)`. For `set`
    the value has the type of the place; `add` and `remove` take an element of the set there,
    `union` and `difference` a set. `ghost`: the variable is a ghost, so the statement is not
    in the generated code. `node` is None for a protocol's ghost and `SelfNode` else.

    Keys lead only through maps, starting at the variable. Any other part is assigned by a `set` of
    the whole: `xs[i] := x` has the value `Updated(xs, i, x)`, and `xs += ys` has `Concat(xs, ys)`.
    The place may itself be a map, and then all its entries are replaced.
    """

    variable: Variable
    keys: tuple[Expression, ...]
    operator: Literal["set"] | Change
    value: Expression
    span: Span

    @property
    def ghost(self) -> bool:
        return self.variable.kind == "ghost"

    @property
    def written_keys(self) -> tuple[Expression, ...]:
        """The keys as the spec has them, without the group."""
        return self.keys[1:] if self.variable.grouped else self.keys


class Clear(Placed, frozen=True):
    """`clear m[p] where e`: the entries whose keys satisfy the condition are as they were at first.

    `variable` is a map, of `self` or a ghost of the protocol, and no map of maps. The condition
    speaks of the names in `pattern`; of a ghost it may be a formula. If the variable is grouped,
    `keys` has the group, and all this is about the map at that key.
    """

    variable: Variable
    pattern: Pattern
    condition: Expression
    span: Span
    keys: tuple[Expression, ...] = ()

    @property
    def ghost(self) -> bool:
        return self.variable.kind == "ghost"


class Branch(Placed, frozen=True):
    """One `if` or `elif` arm."""

    condition: Expression
    body: tuple[Statement, ...]
    span: Span


class If(Placed, frozen=True):
    """`if … elif … else …`; no `else` is an empty `otherwise`."""

    branches: tuple[Branch, ...]
    otherwise: tuple[Statement, ...]
    span: Span


class Let(Placed, frozen=True):
    """`let p = e`."""

    pattern: Pattern
    value: Expression
    span: Span


class For(Placed, frozen=True):
    """`for p in s:` over a set, or the positions of a list; the rounds happen at once.

    The checker has made sure that no round reads what another writes: the body holds only
    sends, outputs, timers, additions to and removals from sets, assignments to a map at keys
    that contain all names of the pattern, `if`, `let` and nested `for`, and reads no variable
    (at another key) that it writes.
    """

    pattern: Pattern
    domain: Expression
    body: tuple[Statement, ...]
    span: Span


class Send(Placed, frozen=True):
    """`send M(…) to n` or `reply M(…)`."""

    message: Message
    arguments: tuple[Expression, ...]
    receiver: Expression
    span: Span


class Broadcast(Placed, frozen=True):
    """`broadcast M(…) to R`: to every node of the role, the sender included if it is one."""

    message: Message
    arguments: tuple[Expression, ...]
    role: RoleType
    span: Span


class Become(Placed, frozen=True):
    """`become State`."""

    state: str
    span: Span


class Emit(Placed, frozen=True):
    """`output O(…)`."""

    output: Output
    arguments: tuple[Expression, ...]
    span: Span


class PickFrom(Placed, frozen=True):
    """`pick x in s where e`, from a set or list.

    `parts` are names for the parts of `binding`, if it was written as a pattern.
    """

    binding: Binding
    parts: TuplePattern | None
    domain: Expression
    condition: Expression | None
    span: Span


class PickAbove(Placed, frozen=True):
    """`pick x in T where x > e and … and x.owner = n`, for an ordered type.

    `bounds` are the expressions that `x` must exceed, one or more; `owner` is the node that
    `x` is to belong to, for an owned type. Generated code takes the least such value it can make.
    """

    binding: Binding
    bounds: tuple[Expression, ...]
    owner: Expression | None
    span: Span


class Arm(Placed, frozen=True):
    """`arm timer(…)`: start it. A running timer restarts, or with `if_idle` keeps its deadline."""

    timer: Timer
    arguments: tuple[Expression, ...]
    span: Span
    if_idle: bool = False


class Disarm(Placed, frozen=True):
    """`disarm timer(…)`."""

    timer: Timer
    arguments: tuple[Expression, ...]
    span: Span


class Require(Placed, frozen=True):
    """`require e`."""

    condition: Expression
    span: Span


class Assert(Placed, frozen=True):
    """`assert e`; a formula may stand here, and then it is not in the generated code.

    `executable` says whether the condition could be code. An `outline` is `invariant e` at its
    line; `Outline` has the rest of its meaning. One that `ends` the earlier ones claims nothing.
    """

    condition: Expression
    executable: bool
    span: Span
    outline: bool = False
    ends: bool = False

    @property
    def keyword(self) -> str:
        """The word that the spec uses: `unreachable` stands for an assertion of `false`."""
        if self.ends:
            return "end invariant"
        if self.outline:
            return "invariant"
        if self.span.text.startswith("pick"):  # in a step that can't be refused
            return "a candidate for pick"
        return "unreachable" if self.span.text == "unreachable" else "assert"


class Assume(Placed, frozen=True):
    """`assume e`: the environment lets the step happen only if the formula `condition` holds.

    No code comes of it. An `implied` one is not in the spec, but part of the meaning of a call or
    of `fresh`, which the driver provides.
    """

    condition: Expression
    span: Span
    implied: bool = False


class Perform(Placed, frozen=True):
    """`p(a)`. It means `body`: the procedure's statements, with the parameters bound.

    Analyses and lowering read `body`; generated code calls the procedure.
    """

    procedure: Procedure
    arguments: tuple[Expression, ...]
    body: tuple[Statement, ...]
    span: Span


class Linearize(Placed, frozen=True):
    """`linearize e`: a linearization point of the `Linearizable` named `claim`; a ghost statement.

    `operation` is the identifier if the claim has `by`, and otherwise the node. The checker fills
    it in for a bare `linearize`. One `in_loop` marks only a read, since updates need an order.
    """

    claim: str
    operation: Expression
    span: Span
    in_loop: bool = False


class Control(Placed, frozen=True):
    """A statement of sequential code; see `tasks`. A checked protocol has none."""

    arguments: tuple[Expression, ...]
    span: Span
    body: tuple[Statement, ...] = ()
    otherwise: tuple[Statement, ...] = ()


Statement = (
    Control
    | Perform
    | Assign
    | Clear
    | If
    | Let
    | For
    | Send
    | Broadcast
    | Become
    | Emit
    | PickFrom
    | PickAbove
    | Arm
    | Disarm
    | Require
    | Assert
    | Assume
    | Linearize
)


# --- roles and the whole -----------------------------------------------------------------


class MessageEvent(Struct, frozen=True):
    """`on M(…) from n`; `sender` is always bound, under a made-up name if none was written.

    `sender_named` says whether it was.
    """

    message: Message
    patterns: tuple[Pattern, ...]
    sender: Binding
    sender_named: bool


class RequestEvent(Struct, frozen=True):
    """`on request R(…)`."""

    request: Request
    patterns: tuple[Pattern, ...]


class TimeoutEvent(Struct, frozen=True):
    """`on timeout t(…)`."""

    timer: Timer
    patterns: tuple[Pattern, ...]


class StartEvent(Struct, frozen=True):
    """`on start`."""


class RecoverEvent(Struct, frozen=True):
    """`on recover`."""


Event = MessageEvent | RequestEvent | TimeoutEvent | StartEvent | RecoverEvent


class Handler(Placed, frozen=True):
    """One handler.

    `name` is unique in the role and a Python identifier: `on_prepare`, `on_timeout_retry`,
    `on_request_propose`, `on_start`; where a role has several for one event, the state's name
    or else a number is added. `state` is the state it stands in, or None for any state.
    A message that several handlers accept goes to the first of them, in source order.

    Only compositions of versions set `when`. A `restart` happens at a node that is up or down, and
    begins with a crash. With `always` the node takes no part, so its phase does not matter.
    A `fallback` schedules an `every`; even in the model, it yields to the event's other handlers.
    """

    name: str
    event: Event
    state: str | None
    guard: Expression | None
    body: tuple[Statement, ...]
    doc: str | None
    span: Span
    when: Literal["up", "restart", "always"] = "up"
    fallback: bool = False


class State(Placed, frozen=True):
    """`state S`."""

    name: str
    doc: str | None
    span: Span


class Role(Placed, frozen=True):
    """One role; `states` is empty where none are declared, else `initial_state` is one of them.

    `handlers` are in source order, those in states among the others. `on_crash` assigns ghosts.
    `group` is the type in `service S by Group`; see `groups`.
    """

    type: RoleType
    single: bool
    never_crashes: bool
    variables: tuple[Variable, ...]
    timers: tuple[Timer, ...]
    states: tuple[State, ...]
    initial_state: str | None
    state_durable: bool
    handlers: tuple[Handler, ...]
    doc: str | None
    span: Span
    stops: bool = False
    service: bool = False
    bucket: bool = False
    on_crash: tuple[Statement, ...] = ()
    group: Type | None = None


class Task(Placed, frozen=True):
    """An async handler that has been rewritten; see `model.calls.Task`, which has these fields."""

    role: str
    name: str
    keys: int
    variables: tuple[str, ...]
    mailbox: tuple[str, ...]
    span: Span
    scopes: tuple[tuple[str, tuple[str, ...]], ...] = ()
    ghosts: tuple[str, ...] = ()


class CallSite(Placed, frozen=True):
    """An `await S.f(…)` that has been rewritten; see `model.calls.CallSite`, with these fields.

    Only the generated code says whether its unknown outcome is `caught` by an `except`.
    """

    role: str
    task: str
    label: str
    service: str
    operation: str
    keys: int
    call: str
    returns: str
    runs: str
    answered: str
    unknown: str
    delayed: str | None
    lands: str | None
    span: Span
    caught: bool = False


class PublicOperation(Placed, frozen=True):
    """An operation that other code calls; see `model.calls.PublicOperation`, with these fields."""

    service: str
    operation: str
    request: str
    returns: str
    writes: bool
    grouped: bool
    span: Span


class CoveredAwait(Struct, frozen=True):
    """An `await` in the scope of an outline. `label` is a value of its task's `awaits`.

    The `arguments` of a call are computed from `self`, the task's keys and its kept locals.
    """

    label: EnumValue
    arguments: tuple[Expression, ...]


class Outline(Placed, frozen=True):
    """`invariant F` in one handler. One in a procedure is listed for each handler that calls it.

    Its claims are elsewhere: an `Assert` wherever a handler passes its line, and if it covers any
    `awaits`, the property that is named `waiting`. This record is for making candidate lemmas.

    `formula`, `sends` and `awaits` are over `self` and the locals as they are written, which no
    rewritten handler binds. `sends` are those in its scope. In a `task`, `position` is the variable
    `awaits`, and `locals` are those kept at a covered await, each with its variable or ghost.
    """

    role: RoleType
    formula: Expression
    sends: tuple[Send | Broadcast, ...]
    span: Span
    task: str | None = None
    keys: tuple[Binding, ...] = ()
    position: Variable | None = None
    awaits: tuple[CoveredAwait, ...] = ()
    locals: tuple[tuple[Binding, Variable], ...] = ()

    @property
    def waiting(self) -> str:
        """The name of its claim about the awaits."""
        return f"invariant at line {self.span.line} while waiting"


class Linearizable(Placed, frozen=True):
    """`linearizable name: Object by field`; `object` is the type of one of `Protocol.objects`.

    `requests` are those that the object handles, and `outputs` those that it makes. With `by`, each
    of them has a field of that name, and all these fields have one type.
    """

    name: str
    object: RoleType
    by: str | None
    requests: tuple[Request, ...]
    outputs: tuple[Output, ...]
    doc: str | None
    span: Span


# --- scenarios ---------------------------------------------------------------------------


class GivenStep(Placed, frozen=True):
    """A step that a scenario names: what happens at `node`, which is one of its nodes.

    `values` has one for each field of the event, None for any value; a `Local` in one is a value of
    the scenario, or called `_` and any value too. `forged`: the node does not receive the message,
    but sends it, being faulty. Steps with the same span are alternatives.
    """

    node: Binding
    event: Message | Request | Timer | Literal["start", "recover", "crash"]
    values: tuple[Expression | None, ...]
    sender: Binding | None
    span: Span
    forged: bool = False


class OpenSteps(Placed, frozen=True):
    """`...`: as few steps of these nodes as it takes."""

    nodes: tuple[Binding, ...]
    span: Span


class Scenario(Placed, frozen=True):
    """`scenario name`: `nodes` are all there are, `values` what its other names stand for.

    `expectation` is a formula over both, or the name of the property that is to be violated.
    `constants` are those of nodes that it sets, each with a literal or a node.
    """

    name: str
    nodes: tuple[Binding, ...]
    values: tuple[Binding, ...]
    parameters: tuple[tuple[str, int], ...]
    steps: tuple[GivenStep | OpenSteps, ...]
    expectation: Expression | str
    doc: str | None
    span: Span  # of the name
    end: Span  # of the expectation
    constants: tuple[tuple[Read, Expression], ...] = ()


class Protocol(Placed, frozen=True):
    """A whole spec, checked. All tuples are in source order.

    `objects` are the sequential objects. Each is described as a single role that never crashes, but
    is not among `roles`, nor among the roles of a request or output. It has one unguarded handler
    per request, which makes no choices and exactly one output on every path.
    """

    name: str
    doc: str | None
    source: Source
    enums: tuple[EnumType, ...]
    opaques: tuple[OpaqueType, ...]
    ordereds: tuple[OrderedType, ...]
    records: tuple[RecordType, ...]
    messages: tuple[Message, ...]
    requests: tuple[Request, ...]
    outputs: tuple[Output, ...]
    questions: tuple[Question, ...]
    parameters: tuple[ProtocolParameter, ...]
    quorums: tuple[Quorum, ...]
    facts: tuple[Property, ...]
    definitions: tuple[Definition, ...]
    ghosts: tuple[Variable, ...]
    roles: tuple[Role, ...]
    properties: tuple[Property, ...]
    docs: tuple[tuple[str, str], ...]  # documentation of the types, by type name
    span: Span
    scenarios: tuple[Scenario, ...] = ()
    byzantine: tuple[Byzantine, ...] = ()
    assumptions: tuple[Property, ...] = ()  # about constants
    integers: bool = False  # whether any occur, other than in thresholds and their assumptions
    imports: tuple[Source, ...] = ()  # the other files that were read
    unions: tuple[UnionType, ...] = ()
    network: Network | None = None
    clocks: Clocks | None = None
    constants: tuple[Variable, ...] = ()  # shared by all nodes
    objects: tuple[Role, ...] = ()
    linearizables: tuple[Linearizable, ...] = ()
    defaults: tuple[Default, ...] = ()
    previous: tuple[str, ...] = ()  # the paths of `upgrades from`, relative to the spec
    tasks: tuple[Task, ...] = ()
    calls: tuple[CallSite, ...] = ()
    outlines: tuple[Outline, ...] = ()
    public: tuple[PublicOperation, ...] = ()

    @property
    def uses(self) -> tuple[CallSite | PublicOperation, ...]:
        """All ways in which operations are called."""
        return (*self.calls, *self.public)


_SHARED: Final = frozenset((EnumType, RecordType, UnionType, Variable))


def walk(node: object) -> Iterator[object]:
    """Yield a node of the tree and everything below it, parents first.

    A declared type or variable that several nodes share is yielded once. Each `rows[k].amount`
    refers to the whole type of a row, so these would otherwise be most of all nodes.
    """
    if not isinstance(node, Protocol | Role):
        return preorder(node, _SHARED)
    return iter(_all_nodes(Same(node)))


@lru_cache(maxsize=16)
def _all_nodes(key: Same) -> tuple[object, ...]:
    """Dozens of passes walk the whole protocol, and nodes never change."""
    return tuple(preorder(key.node, _SHARED))
