"""The syntax tree: a spec as it was written, names not yet resolved.

Every node is frozen and has the span it came from. Nothing here knows what a name means;
`accordant.typecheck` turns this tree into the checked one. The module is as long as the grammar: a
class for each of its forms, and nothing else. They are `Struct`s: so many dataclasses take a tenth
of a second to define, each time that a command starts.
"""

from typing import Literal

from msgspec import Struct

from accordant.diagnostics import Span


class Name(Struct, frozen=True):
    """An identifier at a place."""

    text: str
    span: Span


# --- types -----------------------------------------------------------------------------


class NamedType(Struct, frozen=True):
    """`bool`, or the name of an enum, role, opaque, ordered, counter, record or quorum type."""

    name: Name
    span: Span


class OptionType(Struct, frozen=True):
    """`option T`."""

    content: TypeExpression
    span: Span


class SetType(Struct, frozen=True):
    """`set T`."""

    element: TypeExpression
    span: Span


class ListType(Struct, frozen=True):
    """`list T`."""

    element: TypeExpression
    span: Span


class MapType(Struct, frozen=True):
    """`map K to V`."""

    key: TypeExpression
    value: TypeExpression
    span: Span


class TupleType(Struct, frozen=True):
    """`(T, U)`, two parts or more."""

    parts: tuple[TypeExpression, ...]
    span: Span


type TypeExpression = NamedType | OptionType | SetType | ListType | MapType | TupleType


# --- expressions -----------------------------------------------------------------------


class NameExpression(Struct, frozen=True):
    """A bare name: variable, parameter, enum value, `zero`, `self`, `size`, `total`."""

    name: Name
    span: Span


class BoolLiteral(Struct, frozen=True):
    """`true` or `false`."""

    value: bool
    span: Span


class IntLiteral(Struct, frozen=True):
    """An integer literal."""

    value: int
    span: Span


class NoneLiteral(Struct, frozen=True):
    """`none`."""

    span: Span


class SomeExpression(Struct, frozen=True):
    """`some e`."""

    content: Expression
    span: Span


class TupleExpression(Struct, frozen=True):
    """`(a, b)`, two parts or more."""

    parts: tuple[Expression, ...]
    span: Span


class SetExpression(Struct, frozen=True):
    """`{a, b}`; `{}` is the empty set."""

    elements: tuple[Expression, ...]
    span: Span


class ListExpression(Struct, frozen=True):
    """`[a, b]` or `[]`."""

    elements: tuple[Expression, ...]
    span: Span


class MapExpression(Struct, frozen=True):
    """`{k: v, l: w}`, with one entry or more."""

    entries: tuple[tuple[Expression, Expression], ...]
    span: Span


class Comprehension(Struct, frozen=True):
    """`{x: T, y in s where e}`: the tuples of the bound variables for which `e` holds."""

    binders: tuple[Binder | SetBinder, ...]
    condition: Expression
    span: Span


class FieldExpression(Struct, frozen=True):
    """`e.name`: a record's field, a node's variable, an ordered value's `owner`, a counter's
    `next` or `previous`.
    """

    subject: Expression
    field: Name
    span: Span


class IndexExpression(Struct, frozen=True):
    """`m[k]` or `xs[i]`; several indices stand for a tuple key."""

    subject: Expression
    indices: tuple[Expression, ...]
    span: Span


class SliceExpression(Struct, frozen=True):
    """`xs[i:j]`; either bound may be missing."""

    subject: Expression
    start: Expression | None
    stop: Expression | None
    span: Span


class CallExpression(Struct, frozen=True):
    """`f(a, b)`: a record constructor, a definition or a function; `n.f(a, b)` has a `node`."""

    function: Name
    arguments: tuple[Expression, ...]
    span: Span
    node: Expression | None = None


class Generator(Struct, frozen=True):
    """`e for x in s, y: T where c`; `condition` may be None."""

    element: Expression
    binders: tuple[AnyBinder, ...]
    condition: Expression | None
    span: Span


class AggregateExpression(Struct, frozen=True):
    """`sum(e for x in s)`, or another function of a generator."""

    function: Name
    generator: Generator
    span: Span


class SetBuilder(Struct, frozen=True):
    """`{e for x in s}`."""

    generator: Generator
    span: Span


class ListBuilder(Struct, frozen=True):
    """`[e for x in xs]`."""

    generator: Generator
    span: Span


class MapBuilder(Struct, frozen=True):
    """`{k: e for k in s}`."""

    key: Expression
    generator: Generator
    span: Span


class ConditionalExpression(Struct, frozen=True):
    """`then if condition else otherwise`; `enclosed`: in parentheses."""

    then: Expression
    condition: Expression
    otherwise: Expression
    span: Span
    enclosed: bool = False


class KeywordArgument(Struct, frozen=True):
    """`name=e` in a call. The parser makes one only where it can't be a comparison."""

    name: Name
    value: Expression
    span: Span


class Lambda(Struct, frozen=True):
    """`lambda p: e`, which only the `key` of `min` and `max` can be."""

    pattern: Pattern
    body: Expression
    span: Span


class AskExpression(Struct, frozen=True):
    """`ask f(a)`: a question to the application."""

    question: Name
    arguments: tuple[Expression, ...]
    span: Span


class AwaitExpression(Struct, frozen=True):
    """`await S.f(a)`, `await p(a)` or `await sleep(a, b)`; `repeated` is `until answered`."""

    call: Expression
    repeated: bool
    span: Span


class FreshExpression(Struct, frozen=True):
    """`fresh T`."""

    type: Name
    span: Span


class FirstExpression(Struct, frozen=True):
    """`first x in s where c by k`; `condition` may be None."""

    pattern: Pattern
    domain: Expression
    condition: Expression | None
    key: Expression
    span: Span


class UnaryExpression(Struct, frozen=True):
    """`not e` or `-e`."""

    operator: str
    operand: Expression
    span: Span


class BinaryExpression(Struct, frozen=True):
    """Two operands and one of

    `and or implies iff = != < <= > >= in` `not in` `+ - * // %`, `includes` and `before`.
    `enclosed`: in parentheses. `base` is `s` in `votes includes Q of s`. `leads`: an `implies`
    that is written `leads to`, so that its right operand speaks of a later state. `regrouped`: a
    part of a chain that was too long to be nested to the left.
    """

    operator: str
    left: Expression
    right: Expression
    operator_span: Span
    span: Span
    enclosed: bool = False
    base: Expression | None = None
    leads: bool = False
    regrouped: bool = False


class IsExpression(Struct, frozen=True):
    """`e is p`. A bare name is a `StateName`, even if it names a case or an enum's member."""

    subject: Expression
    pattern: Pattern | StateName
    span: Span


class Quantifier(Struct, frozen=True):
    """`forall x, y: T, z: U: e`; a binder may be bounded: `forall x in s: e`."""

    kind: str  # "forall" or "exists"
    binders: tuple[AnyBinder, ...]
    body: Expression
    span: Span


class SentExpression(Struct, frozen=True):
    """`sent M(a, _) from p to q`: such a message was sent, now or ever before.

    `kind` is the first word. In the forms with `at`, such as `requested R(a) at n`, `sender` is the
    node and `receiver` is None.
    An argument that is None is a wildcard `_`.
    """

    kind: str
    message: Name
    arguments: tuple[Expression | None, ...]
    sender: Expression | None
    receiver: Expression | None
    span: Span


class SurvivesExpression(Struct, frozen=True):
    """`Q survives e`: with any `e` nodes crashed, the others still include a `Q`."""

    quorum: Name
    crashes: Expression
    span: Span


type Expression = (
    NameExpression
    | BoolLiteral
    | IntLiteral
    | NoneLiteral
    | SomeExpression
    | TupleExpression
    | SetExpression
    | Comprehension
    | FieldExpression
    | IndexExpression
    | CallExpression
    | AggregateExpression
    | Generator
    | SetBuilder
    | ListExpression
    | ListBuilder
    | MapExpression
    | MapBuilder
    | SliceExpression
    | ConditionalExpression
    | Lambda
    | KeywordArgument
    | AskExpression
    | AwaitExpression
    | FreshExpression
    | FirstExpression
    | UnaryExpression
    | BinaryExpression
    | IsExpression
    | Quantifier
    | SentExpression
    | SurvivesExpression
)


class Binder(Struct, frozen=True):
    """`x, y: T` in a quantifier or comprehension; `base` is `s` in `q: Majority of s`."""

    names: tuple[Name, ...]
    type: TypeExpression
    span: Span
    base: Expression | None = None


class SetBinder(Struct, frozen=True):
    """`x in s` or `(a, b) in s` in a quantifier."""

    pattern: Pattern
    domain: Expression
    span: Span


class PendingBinder(Struct, frozen=True):
    """`for pending M(x) to b` in a generator."""

    event: SentExpression
    span: Span


AnyBinder = Binder | SetBinder | PendingBinder


# --- patterns --------------------------------------------------------------------------


class NamePattern(Struct, frozen=True):
    """A name to bind; `_` binds nothing.

    If the value's type has a member of that name, it is a test instead, unless it `always_binds`.
    """

    name: Name
    span: Span
    always_binds: bool = False


class TuplePattern(Struct, frozen=True):
    """`(a, b)`."""

    parts: tuple[Pattern, ...]
    span: Span


class CasePattern(Struct, frozen=True):
    """`Put(k, v)`: a case of a union, or a record."""

    name: Name
    parts: tuple[Pattern, ...]
    span: Span


class LiteralPattern(Struct, frozen=True):
    """`true`, `false` or an integer."""

    value: bool | int
    span: Span


type Pattern = NamePattern | TuplePattern | CasePattern | SomePattern | NonePattern | LiteralPattern


class SomePattern(Struct, frozen=True):
    """`some p`; `content` is None for a bare `some`."""

    content: Pattern | None
    span: Span


class NonePattern(Struct, frozen=True):
    """`none`."""

    span: Span


class StateName(Struct, frozen=True):
    """The name of a role's state after `is`."""

    name: Name
    span: Span


# --- statements ------------------------------------------------------------------------


class Assign(Struct, frozen=True):
    """`target := e`, `target += e` or `target -= e`; `operator` is `:=`, `+=` or `-=`."""

    target: Expression
    operator: str
    value: Expression
    span: Span


class Clear(Struct, frozen=True):
    """`clear m[p] where e`; of several names for a key, `pattern` is the tuple."""

    variable: Name
    pattern: Pattern
    condition: Expression
    span: Span


class Branch(Struct, frozen=True):
    """One `if` or `elif` arm."""

    condition: Expression
    body: tuple[Statement, ...]
    span: Span


class If(Struct, frozen=True):
    """`if … elif … else …`; `otherwise` is None where there is no `else`."""

    branches: tuple[Branch, ...]
    otherwise: tuple[Statement, ...] | None
    span: Span


class Case(Struct, frozen=True):
    """`case p:` or `case p if guard:`, and its body."""

    pattern: Pattern
    body: tuple[Statement, ...]
    span: Span
    guard: Expression | None = None


class Match(Struct, frozen=True):
    """`match e:` and its cases."""

    subject: Expression
    cases: tuple[Case, ...]
    span: Span


class Let(Struct, frozen=True):
    """`let p = e`, or `let p: T = e`."""

    pattern: Pattern
    value: Expression
    span: Span
    type: TypeExpression | None = None


class For(Struct, frozen=True):
    """`for p in s:`; all rounds happen at once."""

    pattern: Pattern
    domain: Expression
    body: tuple[Statement, ...]
    span: Span


class Message(Struct, frozen=True):
    """`M(a, b)` in a sending statement, or `O(a)` in an output."""

    name: Name
    arguments: tuple[Expression, ...]
    span: Span


class Send(Struct, frozen=True):
    """`send M(…) to n`."""

    message: Message
    receiver: Expression
    span: Span


class Reply(Struct, frozen=True):
    """`reply M(…)`: send to the node the handled message came from."""

    message: Message
    span: Span


class Broadcast(Struct, frozen=True):
    """`broadcast M(…) to Role`: send to every node of the role, itself included."""

    message: Message
    role: Name
    span: Span


class Become(Struct, frozen=True):
    """`become State`."""

    state: Name
    span: Span


class OutputStatement(Struct, frozen=True):
    """`output O(…)`: tell the application."""

    output: Message
    span: Span


class Pick(Struct, frozen=True):
    """`pick x in s where e` or `pick x in T where e`; `condition` may be None."""

    pattern: Pattern
    domain: Expression
    condition: Expression | None
    span: Span


class Arm(Struct, frozen=True):
    """`arm timer(…)` or `arm timer(…) if idle`."""

    timer: Message
    span: Span
    if_idle: bool = False


class Disarm(Struct, frozen=True):
    """`disarm timer(…)`."""

    timer: Message
    span: Span


class Require(Struct, frozen=True):
    """`require e`: the handler is not enabled unless `e` holds."""

    condition: Expression
    span: Span


class Assert(Struct, frozen=True):
    """`assert e`: a proof obligation. `unreachable` is a `ghost` one, of `false`: never code.

    So is an `outline`, `invariant e`, which also holds at the later awaits of its block.
    `end invariant` is an outline that claims nothing, and `ends` the earlier ones.
    """

    condition: Expression
    span: Span
    ghost: bool = False
    outline: bool = False
    ends: bool = False


class Assume(Struct, frozen=True):
    """`assume e`."""

    condition: Expression
    span: Span


class Linearize(Struct, frozen=True):
    """`linearize` or `linearize e`."""

    operation: Expression | None
    span: Span


class Perform(Struct, frozen=True):
    """`p(a, b)`: a call of a procedure."""

    call: CallExpression
    span: Span


class Await(Struct, frozen=True):
    """`await …` on a line of its own."""

    value: AwaitExpression
    span: Span


class Return(Struct, frozen=True):
    """`return` or `return e`."""

    value: Expression | None
    span: Span


class Jump(Struct, frozen=True):
    """`break` or `continue`."""

    word: str
    span: Span


class While(Struct, frozen=True):
    """`while e:`."""

    condition: Expression
    body: tuple[Statement, ...]
    span: Span


class Try(Struct, frozen=True):
    """`try:` with its body, and `except Unknown:` with `otherwise`."""

    body: tuple[Statement, ...]
    exception: Name | None
    otherwise: tuple[Statement, ...]
    span: Span


type Statement = (
    Await
    | Return
    | Jump
    | While
    | Try
    | Perform
    | Assign
    | Clear
    | If
    | Match
    | Let
    | For
    | Send
    | Reply
    | Broadcast
    | Become
    | OutputStatement
    | Pick
    | Arm
    | Disarm
    | Require
    | Assert
    | Assume
    | Linearize
)


# --- declarations ----------------------------------------------------------------------


class Parameter(Struct, frozen=True):
    """A typed name: a field of a message, record, definition and so on."""

    name: Name
    type: TypeExpression
    span: Span
    default: Expression | None = None


class OpaqueDeclaration(Struct, frozen=True):
    """`opaque T`."""

    name: Name
    doc: str | None
    span: Span


class OrderedDeclaration(Struct, frozen=True):
    """`ordered T` or `ordered T owned by R`."""

    name: Name
    owner: Name | None
    doc: str | None
    span: Span


class CounterDeclaration(Struct, frozen=True):
    """`counter T`."""

    name: Name
    doc: str | None
    span: Span


class EnumDeclaration(Struct, frozen=True):
    """`enum T: A, B, C`."""

    name: Name
    members: tuple[Name, ...]
    doc: str | None
    span: Span


class RecordDeclaration(Struct, frozen=True):
    """`record T(a: A, b: B)`."""

    name: Name
    fields: tuple[Parameter, ...]
    doc: str | None
    span: Span


class UnionDeclaration(Struct, frozen=True):
    """`union T: A(x: X), B`; each case is written like a record."""

    name: Name
    cases: tuple[RecordDeclaration, ...]
    doc: str | None
    span: Span

    @property
    def members(self) -> tuple[Name, ...]:
        """The names of the cases, which are scoped like the members of an enum."""
        return tuple(case.name for case in self.cases)


class SettingRange(Struct, frozen=True):
    """`100 to 60000 default 500`, after the name of a `setting`."""

    low: int
    high: int
    default: int


class SignatureDeclaration(Struct, frozen=True):
    """`message M(…)`, `request R(…)`, `output O(…)`, or `ask q(…): T`.

    `kind` is `message`, `request`, `output` or `ask`; only `ask` has a `result`, and only a
    message has `links`, the same words as in a `Network`. A `setting` is an `ask` with a range.
    """

    kind: str
    name: Name
    fields: tuple[Parameter, ...]
    result: TypeExpression | None
    doc: str | None
    span: Span
    volatile: bool = False
    links: tuple[Name, ...] = ()
    setting: SettingRange | None = None


class ParameterDeclaration(Struct, frozen=True):
    """`parameter f` or `parameter f: assumption`: a whole number, 0 or more."""

    name: Name
    assumption: Expression | None
    doc: str | None
    span: Span


class QuorumDeclaration(Struct, frozen=True):
    """`quorum Q of R: threshold`."""

    name: Name
    role: Name
    threshold: Expression
    doc: str | None
    span: Span


class ByzantineDeclaration(Struct, frozen=True):
    """`byzantine at most f of R`: it has no name of its own."""

    limit: Expression
    role: Name
    doc: str | None
    span: Span


class DefinitionDeclaration(Struct, frozen=True):
    """`definition d(a: A): formula`, or the same with `history`."""

    name: Name
    parameters: tuple[Parameter, ...]
    body: Expression
    doc: str | None
    span: Span
    history: bool = False


class FunctionDeclaration(Struct, frozen=True):
    """`function f(a: A): B = e`, or `const c = e`, whose `result` may be None."""

    kind: str  # "function" or "const"
    name: Name
    parameters: tuple[Parameter, ...]
    result: TypeExpression | None
    body: Expression
    doc: str | None
    span: Span


class ProcedureDeclaration(Struct, frozen=True):
    """`procedure p(a: A):` and its body, also with `async`; or an `operation` of a service.

    The body of `operation f(a: A): B = e` is `return e`.
    """

    name: Name
    parameters: tuple[Parameter, ...]
    body: tuple[Statement, ...]
    doc: str | None
    span: Span
    result: TypeExpression | None = None
    asynchronous: bool = False
    public: bool = False


type StepKind = Literal[
    "inductive", "meanwhile", "choose", "always", "shrinks", "never", "every", "by"
]


class ProofStep(Struct, frozen=True):
    """A step of the proof of an `eventually`, such as `never e` or `choose x: T where e`."""

    kind: StepKind
    binders: tuple[Binder, ...]
    body: Expression
    span: Span
    name: Name | None = None  # after `every`


class PropertyDeclaration(Struct, frozen=True):
    """`safety p: e`, `invariant p: e`, `fact p: e`, `assume p: e` or `possible p without R, …: e`.

    `eventually p: a leads to b` has the body `a implies b`, under the same quantifiers. `without`
    has the roles that this or a `possible` does without, and the timers that this does. `stable`,
    `always` and `fair` stand for its `when stable`, `leads to always` and `with fair`.
    `on_demand` has these two words, if they are there.
    `linearizable p: Object by field` has the name of the object as its body.
    """

    kind: str
    name: Name
    body: Expression
    doc: str | None
    span: Span
    without: tuple[Name, ...] = ()
    by: Name | None = None
    stable: bool = False
    always: bool = False
    fair: tuple[Name, ...] = ()
    proof: tuple[ProofStep, ...] = ()
    on_demand: tuple[Name, ...] = ()


class VariableDeclaration(Struct, frozen=True):
    """`durable x: T = e`; `kind` is `durable`, `volatile`, `const` or `ghost`.

    `purpose` is the property that a `ghost x: T for p` is there for. A shared constant is a `const`
    at the top level; if it has `parameters`, it is a function and `type` is that of its result.
    """

    kind: str
    name: Name
    type: TypeExpression
    initial: Expression | None
    doc: str | None
    span: Span
    purpose: Name | None = None
    parameters: tuple[Parameter, ...] = ()
    default: Expression | None = None  # of a shared constant


type Delay = tuple[int | Name, int | Name]
"""The ends of a range of delays: milliseconds, or the names of settings."""


class TimerDeclaration(Struct, frozen=True):
    """`timer t(x: T) after 100 to 200`: the range of its delay, in milliseconds."""

    name: Name
    fields: tuple[Parameter, ...]
    delay: Delay | None
    doc: str | None
    span: Span


class Event(Struct, frozen=True):
    """What a handler reacts to.

    `kind` is `message`, `request`, `timeout`, `start` or `recover`. `name` is None for the
    last two. `patterns` bind the fields; `sender` is the name after `from` (messages only),
    with its role where one is written (`from n: R`). The kind `every` has only a `delay`.
    """

    kind: str
    name: Name | None
    patterns: tuple[Pattern, ...]
    sender: Name | None
    sender_role: Name | None
    span: Span
    delay: Delay | None = None


class Handler(Struct, frozen=True):
    """`on … when …:` and its body. `async on` and `every` are `asynchronous`, `by` has `keys`."""

    event: Event
    guard: Expression | None
    body: tuple[Statement, ...]
    doc: str | None
    span: Span
    asynchronous: bool = False
    keys: tuple[Name, ...] = ()


class StateDeclaration(Struct, frozen=True):
    """`state S (initial):` with the handlers that stand in it."""

    name: Name
    initial: bool
    handlers: tuple[Handler, ...]
    doc: str | None
    span: Span


class RoleDeclaration(Struct, frozen=True):
    """`role R:`, `role R single:`, `role R never crashes:`.

    `durable_state` is the span of the line `durable state`, if there is one: the role's
    present state then survives a crash. With `sequential` it is `object O:`, which has the body of
    a role. So has a `service`, which is single and never crashes. `library` is the name in
    `service S: Bucket of K to V`, and `arguments` are the types. If that service is known, its
    variables and operations are filled in. `group` is the type in `service S by Group`.
    """

    name: Name
    single: bool
    never_crashes: bool
    durable_state: Span | None
    variables: tuple[VariableDeclaration, ...]
    timers: tuple[TimerDeclaration, ...]
    states: tuple[StateDeclaration, ...]
    handlers: tuple[Handler, ...]
    doc: str | None
    span: Span
    stops: bool = False
    functions: tuple[FunctionDeclaration, ...] = ()
    procedures: tuple[ProcedureDeclaration, ...] = ()
    sequential: bool = False
    service: bool = False
    operations: tuple[ProcedureDeclaration, ...] = ()
    library: Name | None = None
    group: TypeExpression | None = None
    arguments: tuple[TypeExpression, ...] = ()

    @property
    def is_bucket(self) -> bool:
        """Whether it is an instance of the built-in service."""
        return self.library is not None and self.library.text == "Bucket"


# --- scenarios -------------------------------------------------------------------------


class ConstantValue(Struct, frozen=True):
    """`a.limit = 5` after `with`: the value of a node's constant."""

    constant: FieldExpression
    value: Expression
    span: Span


class Instance(Struct, frozen=True):
    """`with a, b: Role, q = 2, a.limit = 5`: nodes, and values of parameters and constants."""

    nodes: tuple[Binder, ...]
    parameters: tuple[tuple[Name, int], ...]
    span: Span
    constants: tuple[ConstantValue, ...] = ()


class GivenStep(Struct, frozen=True):
    """`n: M(a, _) from m`, `n: request R(a)`, `n: timeout t`, `n: start`, `recover` or `crash`.

    Or `n: forge M(a)`: the faulty node `n` sends what it likes.
    `kind` is `message` or the word before the event. `event` is None for the last three; without
    arguments it may have any values. `n: S.f(a) answered` has a `service`, and its last word is
    `kind`. `n: S[g].f(a) answered` also has a `group`.
    """

    node: Name
    kind: str
    event: Message | None
    sender: Name | None
    span: Span
    service: Name | None = None
    group: Expression | None = None


class OpenSteps(Struct, frozen=True):
    """`...`: any steps, or only those of some nodes."""

    nodes: tuple[Name, ...]
    span: Span


class Expected(Struct, frozen=True):
    """`expect e`, or (then it is a name) `expect violation of p`."""

    what: Expression | Name
    span: Span


type ScenarioItem = Instance | GivenStep | OpenSteps | Expected


class ScenarioDeclaration(Struct, frozen=True):
    """`scenario name:` and its lines, as they were written."""

    name: Name
    items: tuple[ScenarioItem, ...]
    doc: str | None
    span: Span


type Declaration = (
    OpaqueDeclaration
    | OrderedDeclaration
    | CounterDeclaration
    | EnumDeclaration
    | RecordDeclaration
    | UnionDeclaration
    | SignatureDeclaration
    | ParameterDeclaration
    | QuorumDeclaration
    | ByzantineDeclaration
    | DefinitionDeclaration
    | FunctionDeclaration
    | PropertyDeclaration
    | VariableDeclaration
    | RoleDeclaration
    | ScenarioDeclaration
)


class Import(Struct, frozen=True):
    """`import a.b`, or `from a.b import names`; no `names` stands for all."""

    path: tuple[str, ...]
    names: tuple[Name, ...]
    span: Span


class Network(Struct, frozen=True):
    """`network fifo, reliable`. `at most once` is one of the `words`."""

    words: tuple[Name, ...]
    span: Span


class TimeBound(Struct, frozen=True):
    """A clause of `clocks`: `skew 500`, `timers late 100` or `messages within 50`."""

    words: str
    milliseconds: int
    span: Span


class Clocks(Struct, frozen=True):
    """`clocks drift 0.5 percent`; `amount` is the number as written."""

    amount: str
    unit: str | None
    span: Span
    bounds: tuple[TimeBound, ...] = ()


class Migration(Struct, frozen=True):
    """`on upgrade:` or `on rollback:`; `role` is None at the top level."""

    kind: str
    role: str | None
    body: tuple[Statement, ...]
    span: Span


class Previous(Struct, frozen=True):
    """`upgrades from "path" by mode`."""

    path: str
    span: Span
    mode: Name | None = None


class Protocol(Struct, frozen=True):
    """A whole spec."""

    name: Name
    doc: str | None
    declarations: tuple[Declaration, ...]
    span: Span
    imports: tuple[Import, ...] = ()
    networks: tuple[Network, ...] = ()
    clocks: tuple[Clocks, ...] = ()
    # These concern upgrades only, and are checked when versions are composed.
    migrations: tuple[Migration, ...] = ()
    upgrade_invariants: tuple[PropertyDeclaration, ...] = ()
    previous: tuple[Previous, ...] = ()
    call_type: str | None = None  # the checker declares it for a spec with services

    def public_operations(self) -> list[tuple[str, str]]:
        """Return the service and the name of each operation that other code may call.

        In a spec without roles, nothing else could call an operation, so all of them are public.
        """
        declared = (one for one in self.declarations if isinstance(one, RoleDeclaration))
        roles = [role for role in declared if not role.sequential]
        is_alone = all(role.service for role in roles)
        return [
            (role.name.text, one.name.text)
            for role in roles
            for one in role.operations
            if role.service and (one.public or is_alone)
        ]
