# ruff: noqa: D102  (a method of the builder is documented by its rule in grammar.lark)
"""From Lark's parse tree to the syntax tree: one method a rule of the grammar.

Lark calls the method named like the rule (or its alias) with what the rule's parts became.
Mistakes were reported before; a `mistake` leaves nothing in the tree.
"""

import textwrap
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import reduce
from itertools import pairwise
from typing import Any, NamedTuple, cast

from lark import Token, Tree, v_args
from lark.tree import Meta
from lark.visitors import Transformer_NonRecursive
from msgspec.structs import replace

from accordant.diagnostics import Source, Span
from accordant.syntax import tree
from accordant.syntax.awaits import with_plain_awaits
from accordant.syntax.upgrades import Upgrading, with_upgrades

type Body = tuple[str | None, tuple[tree.Statement, ...]]
type _Entry = tuple[tree.Expression, tree.Expression]


def span_at(place: Meta | Token, source: Source) -> Span:
    """Return the place of a token or of what a rule of the grammar covers."""
    return Span(
        source, place.line or 1, place.column or 1, place.end_line or 1, place.end_column or 1
    )


def clean_documentation(text: str) -> str:
    """Return a documentation string without the indentation it has in the source.

    The first line stands behind the quotes and has no indentation of its own; the others lose
    what they have in common. White space at line ends and empty lines around the text go too.
    """
    first, _, rest = text.expandtabs().partition("\n")
    lines = [first.strip(), *textwrap.dedent(rest).split("\n")]
    return "\n".join(line.rstrip() for line in lines).strip("\n")


def present[Node](parts: Sequence[Node | None]) -> tuple[Node, ...]:
    """Return the parts that are there: Lark gives None for an optional one that is not."""
    return tuple(part for part in parts if part is not None)


class _Shared(NamedTuple):
    """`a, b in s`, which is a pair in a generator (as in Python) and two elements elsewhere."""

    patterns: tuple[tree.NamePattern, ...]
    domain: tree.Expression
    span: Span


class _Proviso(NamedTuple):
    """`when stable`, `with fair a, b`, `without a, b` or `on demand`, by its last keyword."""

    word: str
    names: tuple[tree.Name, ...]


class _Operation(NamedTuple):
    """An `operation`, which is written like a procedure."""

    declaration: tree.ProcedureDeclaration


class _Progress(NamedTuple):
    """The body of an `eventually`, and whether it is `leads to always`."""

    body: tree.Expression
    always: bool


def _binders(parts: Sequence[object], *, unpack: bool) -> Iterator[tree.Binder | tree.SetBinder]:
    for part in parts:
        if isinstance(part, tree.Binder | tree.SetBinder):
            yield part
        elif isinstance(part, _Shared):
            patterns, domain, span = part
            if unpack or (
                isinstance(domain, tree.CallExpression) and domain.function.text == "enumerate"
            ):
                whole = tree.TuplePattern(patterns, patterns[0].span.to(patterns[-1].span))
                yield tree.SetBinder(whole, domain, span)
            else:
                yield from (tree.SetBinder(pattern, domain, span) for pattern in patterns)


def is_enclosed(meta: Meta) -> bool:
    """Whether a node stands in parentheses, which Lark counts as its container."""
    return getattr(meta, "container_start_pos", meta.start_pos) != meta.start_pos


def _wildcards(arguments: Sequence[tree.Expression]) -> tuple[tree.Expression | None, ...]:
    return tuple(
        None if isinstance(a, tree.NameExpression) and a.name.text == "_" else a for a in arguments
    )


class Mistaken:
    """Stands for what could not be understood."""


@dataclass(frozen=True, slots=True)
class Clause:
    """A clause of a role's header, by the name of its rule."""

    kind: str


@dataclass(frozen=True, slots=True)
class Else:
    """The last arm of an `if`."""

    body: tuple[tree.Statement, ...]


def _known[Node](parts: Sequence[Node | Mistaken | None]) -> tuple[Node, ...]:
    """Return the parts that are there and were understood."""
    return tuple(part for part in parts if part is not None and not isinstance(part, Mistaken))


def _as_one(parts: Sequence[object]) -> tree.Pattern:
    """Return the pattern for `a` or `a, b`, written without parentheses."""
    patterns = cast("tuple[tree.Pattern, ...]", present(parts))
    if len(patterns) == 1:
        return patterns[0]
    return tree.TuplePattern(patterns, patterns[0].span.to(patterns[-1].span))


def build(parsed: Tree[Token], source: Source) -> tree.Protocol | None:
    """Return the tree of what was parsed; None if there is no protocol in it."""
    builder = Builder(source)
    try:
        return builder.transform(parsed)
    finally:
        vars(builder).clear()  # it refers to itself, and would wait for the cycle collector


@v_args(meta=True, inline=True)
class Builder(Transformer_NonRecursive[Token, tree.Protocol | None]):
    """Builds the tree of one source."""

    def __init__(self, source: Source) -> None:
        super().__init__(visit_tokens=False)
        self.source = source
        for name, method in vars(Builder).items():
            if hasattr(method, "visit_wrapper"):
                # Bound once: `v_args` makes a wrapper anew whenever a method is looked up.
                setattr(self, name, getattr(self, name))

    def _span(self, place: Meta | Token) -> Span:
        return span_at(place, self.source)

    # --- declarations --------------------------------------------------------------------

    def start(
        self,
        meta: Meta,
        protocol: tuple[tree.Name, str | None] | Mistaken,
        *parts: tree.Declaration | tree.Import | tree.Network | tree.Clocks | Upgrading | Mistaken,
    ) -> tree.Protocol | None:
        if isinstance(protocol, Mistaken):
            return None
        name, doc = protocol
        others = tree.Import | tree.Network | tree.Clocks | Upgrading | Mistaken
        plain = tree.Protocol(
            name,
            doc,
            tuple(part for part in parts if not isinstance(part, others)),
            self._span(meta),
            tuple(part for part in parts if isinstance(part, tree.Import)),
            tuple(part for part in parts if isinstance(part, tree.Network)),
            tuple(part for part in parts if isinstance(part, tree.Clocks)),
        )
        return with_upgrades(plain, [part.what for part in parts if isinstance(part, Upgrading)])

    def global_migration(self, meta: Meta, word: tree.Name, block: Body) -> Upgrading:
        return Upgrading(tree.Migration(word.text, None, block[1], self._span(meta)))

    def upgrade_invariant(
        self,
        meta: Meta,
        kind: Token,
        name: tree.Name,
        above: str | None,
        body: tree.Expression,
        below: str | None,
    ) -> Upgrading:
        return Upgrading(self.property_declaration(meta, kind, name, above, body, below))

    def previous(
        self, meta: Meta, path: Token, mode: tree.Name | None, doc: str | None
    ) -> Upgrading:
        return Upgrading(tree.Previous(path[1:-1], self._span(meta), mode))

    def import_declaration(self, meta: Meta, path: tuple[str, ...], *parts: object) -> tree.Import:
        names = tuple(part for part in parts if isinstance(part, tree.Name))
        return tree.Import(path, names, self._span(meta))

    def path(self, meta: Meta, *names: tree.Name) -> tuple[str, ...]:
        return tuple(name.text for name in names)

    def protocol(
        self, meta: Meta, name: tree.Name | Token, doc: str | None = None
    ) -> tuple[tree.Name, str | None] | Mistaken:
        return Mistaken() if isinstance(name, Token) else (name, doc)

    def opaque(self, meta: Meta, name: tree.Name, doc: str | None) -> tree.OpaqueDeclaration:
        return tree.OpaqueDeclaration(name, doc, self._span(meta))

    def ordered(
        self, meta: Meta, name: tree.Name, owner: tree.Name | None, doc: str | None
    ) -> tree.OrderedDeclaration:
        return tree.OrderedDeclaration(name, owner, doc, self._span(meta))

    def counter(self, meta: Meta, name: tree.Name, doc: str | None) -> tree.CounterDeclaration:
        return tree.CounterDeclaration(name, doc, self._span(meta))

    def enum(
        self, meta: Meta, name: tree.Name, *parts: tree.Name | str | None
    ) -> tree.EnumDeclaration:
        members = tuple(part for part in parts if isinstance(part, tree.Name))
        doc = next((part for part in parts if isinstance(part, str)), None)
        return tree.EnumDeclaration(name, members, doc, self._span(meta))

    def record(
        self, meta: Meta, name: tree.Name, fields: tuple[tree.Parameter, ...], doc: str | None
    ) -> tree.RecordDeclaration:
        return tree.RecordDeclaration(name, fields, doc, self._span(meta))

    def union(
        self, meta: Meta, name: tree.Name, *parts: tree.RecordDeclaration | str | None
    ) -> tree.UnionDeclaration:
        cases = tuple(part for part in parts if isinstance(part, tree.RecordDeclaration))
        doc = next((part for part in parts if isinstance(part, str)), None)
        return tree.UnionDeclaration(name, cases, doc, self._span(meta))

    def union_case(
        self, meta: Meta, name: tree.Name, fields: tuple[tree.Parameter, ...] | None
    ) -> tree.RecordDeclaration:
        return tree.RecordDeclaration(name, fields or (), None, self._span(meta))

    def signature(
        self,
        meta: Meta,
        kind: Token,
        name: tree.Name,
        fields: tuple[tree.Parameter, ...] | None,
        doc: str | None,
    ) -> tree.SignatureDeclaration:
        return tree.SignatureDeclaration(str(kind), name, fields or (), None, doc, self._span(meta))

    def message_signature(
        self,
        meta: Meta,
        kind: Token,
        name: tree.Name,
        fields: tuple[tree.Parameter, ...] | None,
        links: tuple[tree.Name, ...] | None,
        doc: str | None,
    ) -> tree.SignatureDeclaration:
        return tree.SignatureDeclaration(
            str(kind), name, fields or (), None, doc, self._span(meta), links=links or ()
        )

    def network(self, meta: Meta, words: tuple[tree.Name, ...], doc: str | None) -> tree.Network:
        return tree.Network(words, self._span(meta))

    def links(self, meta: Meta, *words: tree.Name) -> tuple[tree.Name, ...]:
        return words

    def link(self, meta: Meta, *words: Token) -> tree.Name:
        return tree.Name(" ".join(words), self._span(meta))

    def clocks(
        self, meta: Meta, amount: Token, unit: Token | None, *rest: tree.TimeBound | str | None
    ) -> tree.Clocks:
        bounds = tuple(part for part in rest if isinstance(part, tree.TimeBound))
        return tree.Clocks(str(amount), unit and str(unit), self._span(meta), bounds)

    def time_bound(
        self, meta: Meta, of: tree.Name, how: tree.Name | None, limit: Token
    ) -> tree.TimeBound:
        words = of.text if how is None else f"{of.text} {how.text}"
        return tree.TimeBound(words, int(limit), self._span(meta))

    def output_signature(
        self,
        meta: Meta,
        kind: Token,
        name: tree.Name,
        fields: tuple[tree.Parameter, ...] | None,
        volatile: Token | None,
        doc: str | None,
    ) -> tree.SignatureDeclaration:
        return tree.SignatureDeclaration(
            str(kind), name, fields or (), None, doc, self._span(meta), volatile is not None
        )

    def question(
        self,
        meta: Meta,
        name: tree.Name,
        fields: tuple[tree.Parameter, ...] | None,
        result: tree.TypeExpression,
        doc: str | None,
    ) -> tree.SignatureDeclaration:
        return tree.SignatureDeclaration("ask", name, fields or (), result, doc, self._span(meta))

    def setting(
        self, meta: Meta, name: tree.Name, low: int, high: int, default: int, doc: str | None
    ) -> tree.SignatureDeclaration:
        span, range_ = self._span(meta), tree.SettingRange(low, high, default)
        unwritten = Span(span.source, span.line, span.column, span.line, span.column)
        result = tree.NamedType(tree.Name("int", unwritten), unwritten)
        return tree.SignatureDeclaration("ask", name, (), result, doc, span, setting=range_)

    def whole_number(self, meta: Meta, minus: Token | None, digits: Token) -> int:
        return -int(digits) if minus else int(digits)

    def bound(
        self, meta: Meta, name: tree.Name, *parts: tree.Expression | str | None
    ) -> tree.ParameterDeclaration:
        doc = next((part for part in parts if isinstance(part, str)), None)
        assumption = next((p for p in parts if p is not None and not isinstance(p, str)), None)
        return tree.ParameterDeclaration(name, assumption, doc, self._span(meta))

    def quorum(
        self,
        meta: Meta,
        name: tree.Name,
        role: tree.Name,
        above: str | None,
        threshold: tree.Expression,
        below: str | None,
    ) -> tree.QuorumDeclaration:
        return tree.QuorumDeclaration(name, role, threshold, above or below, self._span(meta))

    def byzantine(
        self, meta: Meta, limit: tree.Expression, role: tree.Name, doc: str | None
    ) -> tree.ByzantineDeclaration:
        return tree.ByzantineDeclaration(limit, role, doc, self._span(meta))

    def definition(
        self,
        meta: Meta,
        name: tree.Name,
        parameters: tuple[tree.Parameter, ...] | None,
        above: str | None,
        body: tree.Expression,
        below: str | None,
    ) -> tree.DefinitionDeclaration:
        return tree.DefinitionDeclaration(
            name, parameters or (), body, above or below, self._span(meta)
        )

    def history(self, meta: Meta, *parts: Any) -> tree.DefinitionDeclaration:
        return replace(self.definition(meta, *parts), history=True)

    def function(
        self,
        meta: Meta,
        name: tree.Name,
        parameters: tuple[tree.Parameter, ...],
        result: tree.TypeExpression,
        body: tree.Expression,
        doc: str | None,
    ) -> tree.FunctionDeclaration:
        span = self._span(meta)
        return tree.FunctionDeclaration("function", name, parameters, result, body, doc, span)

    def constant(
        self,
        meta: Meta,
        kind: Token,
        name: tree.Name,
        type: tree.TypeExpression | None,
        value: tree.Expression,
        doc: str | None,
    ) -> tree.FunctionDeclaration:
        return tree.FunctionDeclaration("const", name, (), type, value, doc, self._span(meta))

    def shared_constant(
        self,
        meta: Meta,
        kind: Token,
        name: tree.Name,
        parameters: tuple[tree.Parameter, ...] | None,
        type: tree.TypeExpression,
        doc: str | None,
    ) -> tree.VariableDeclaration:
        span = self._span(meta)
        return tree.VariableDeclaration(
            "const", name, type, None, doc, span, None, parameters or ()
        )

    def shared_default(
        self,
        meta: Meta,
        kind: Token,
        name: tree.Name,
        parameters: tuple[tree.Parameter, ...] | None,
        type: tree.TypeExpression,
        default: tree.Expression,
        doc: str | None,
    ) -> tree.VariableDeclaration:
        constant = self.shared_constant(meta, kind, name, parameters, type, doc)
        return replace(constant, default=default)

    def procedure(
        self,
        meta: Meta,
        asynchronous: Token | None,
        name: tree.Name,
        parameters: tuple[tree.Parameter, ...],
        result: tree.TypeExpression | None,
        block: Body,
    ) -> tree.ProcedureDeclaration:
        (doc, body), span = block, self._span(meta)
        return tree.ProcedureDeclaration(
            name, parameters, body, doc, span, result, asynchronous is not None
        )

    def operation(self, meta: Meta, *parts: Any) -> _Operation:
        return _Operation(self.procedure(meta, None, *parts))

    def public_operation(self, meta: Meta, operation: _Operation) -> _Operation:
        return _Operation(replace(operation.declaration, public=True, span=self._span(meta)))

    def short_operation(self, meta: Meta, *parts: Any) -> _Operation:
        *head, value, doc = parts
        return self.operation(meta, *head, (doc, (tree.Return(value, value.span),)))

    def property_declaration(
        self,
        meta: Meta,
        kind: Token,
        name: tree.Name,
        above: str | None,
        body: tree.Expression,
        below: str | None,
    ) -> tree.PropertyDeclaration:
        return tree.PropertyDeclaration(str(kind), name, body, above or below, self._span(meta))

    def possibility(
        self,
        meta: Meta,
        kind: Token,
        name: tree.Name,
        *parts: tree.Name | tree.Expression | str | None,
    ) -> tree.PropertyDeclaration:
        without = tuple(part for part in parts if isinstance(part, tree.Name))
        doc = next((part for part in parts if isinstance(part, str)), None)
        (body,) = (p for p in parts if p is not None and not isinstance(p, str | tree.Name))
        return tree.PropertyDeclaration(str(kind), name, body, doc, self._span(meta), without)

    def eventuality(
        self, meta: Meta, kind: Token, name: tree.Name, *parts: object
    ) -> tree.PropertyDeclaration:
        provisos = [part for part in parts if isinstance(part, _Proviso)]
        (progress,) = (part for part in parts if isinstance(part, _Progress))
        return tree.PropertyDeclaration(
            str(kind),
            name,
            progress.body,
            next((part for part in parts if isinstance(part, str)), None),
            self._span(meta),
            tuple(name for one in provisos if one.word == "without" for name in one.names),
            stable=any(one.word == "stable" for one in provisos),
            always=progress.always,
            fair=tuple(name for one in provisos if one.word == "fair" for name in one.names),
            proof=next((tuple(part) for part in parts if isinstance(part, list)), ()),
            on_demand=tuple(name for one in provisos if one.word == "demand" for name in one.names),
        )

    def proof(self, meta: Meta, *steps: tree.ProofStep) -> list[tree.ProofStep]:
        return list(steps)

    def proof_step(self, meta: Meta, kind: Token, *parts: object) -> tree.ProofStep:
        binders = tuple(part for part in parts if isinstance(part, tree.Binder))
        body = cast("tree.Expression", parts[-1])
        name = parts[0] if isinstance(parts[0], tree.Name) else None
        return tree.ProofStep(
            cast("tree.StepKind", str(kind)), binders, body, self._span(meta), name
        )

    def proviso(self, meta: Meta, word: Token, *names: tree.Name) -> _Proviso:
        return _Proviso(str(word), names)

    def on_demand(self, meta: Meta, *words: Token) -> _Proviso:
        return _Proviso("demand", tuple(self.name(meta, word) for word in words))

    def linearizable(
        self,
        meta: Meta,
        name: tree.Name,
        above: str | None,
        object: tree.Name,
        by: tree.Name | None,
        below: str | None,
    ) -> tree.PropertyDeclaration:
        body, span = tree.NameExpression(object, object.span), self._span(meta)
        return tree.PropertyDeclaration("linearizable", name, body, above or below, span, by=by)

    def progress(
        self,
        meta: Meta,
        before: tree.Expression,
        leads: Token,
        to: Token,
        always: Token | None,
        after: tree.Expression,
    ) -> _Progress:
        operator_span = self._span(leads).to(self._span(to))
        body = tree.BinaryExpression(
            "implies", before, after, operator_span, self._span(meta), leads=True
        )
        return _Progress(body, always is not None)

    def all_progress(self, meta: Meta, kind: Token, *parts: object) -> _Progress:
        *binders, inner = parts
        assert isinstance(inner, _Progress)
        return _Progress(self.quantifier(meta, kind, *binders, inner.body), inner.always)

    def global_ghost(
        self,
        meta: Meta,
        kind: Token,
        name: tree.Name,
        type: tree.TypeExpression,
        initial: tree.Expression | None,
        purpose: tree.Name | None,
        doc: str | None,
    ) -> tree.VariableDeclaration:
        span = self._span(meta)
        return tree.VariableDeclaration(str(kind), name, type, initial, doc, span, purpose)

    def fields(self, meta: Meta, *fields: tree.Parameter | None) -> tuple[tree.Parameter, ...]:
        return present(fields)

    def parameter(
        self, meta: Meta, name: tree.Name, type: tree.TypeExpression, value: tree.Expression | None
    ) -> tree.Parameter:
        return tree.Parameter(name, type, self._span(meta), value)

    def mistake(self, meta: Meta, *parts: object) -> Mistaken:
        return Mistaken()

    # --- roles ---------------------------------------------------------------------------

    def role(self, meta: Meta, name: tree.Name, *parts: object) -> tree.RoleDeclaration:
        states: list[tree.StateDeclaration] = []
        variables: list[tree.VariableDeclaration] = []
        timers: list[tree.TimerDeclaration] = []
        handlers: list[tree.Handler] = []
        clauses: set[str] = set()
        doc: str | None = None
        durable_state: Span | None = None
        for part in parts:
            match part:
                case tree.StateDeclaration():
                    states.append(part)
                case tree.VariableDeclaration():
                    variables.append(part)
                case tree.TimerDeclaration():
                    timers.append(part)
                case tree.Handler():
                    handlers.append(part)
                case Span():
                    durable_state = durable_state or part
                case Clause():
                    clauses.add(part.kind)
                case str():
                    doc = part
                case _:  # a documentation string that is not there, or a mistake
                    pass
        return tree.RoleDeclaration(
            name,
            "single" in clauses,
            "never_crashes" in clauses,
            durable_state,
            tuple(variables),
            tuple(timers),
            tuple(states),
            tuple(handlers),
            doc,
            self._span(meta),
            "stops" in clauses,
            tuple(part for part in parts if isinstance(part, tree.FunctionDeclaration)),
            tuple(part for part in parts if isinstance(part, tree.ProcedureDeclaration)),
            operations=tuple(part.declaration for part in parts if isinstance(part, _Operation)),
        )

    def service(
        self, meta: Meta, name: tree.Name, group: tree.TypeExpression | None, *parts: object
    ) -> tree.RoleDeclaration:
        role = self.role(meta, name, *parts)
        variables = (
            replace(v, kind="durable") if v.kind == "volatile" else v for v in role.variables
        )
        return replace(
            role,
            single=True,
            never_crashes=True,
            service=True,
            variables=tuple(variables),
            group=group,
        )

    def library_service(
        self,
        meta: Meta,
        name: tree.Name,
        group: tree.TypeExpression | None,
        library: tree.Name,
        *parts: Any,
    ) -> tree.RoleDeclaration:
        *types, doc = parts
        service = self.service(meta, name, group, doc)
        return replace(service, library=library, arguments=present(types))

    def sequential_object(
        self, meta: Meta, name: tree.Name, *parts: object
    ) -> tree.RoleDeclaration:
        role = self.role(meta, name, *parts)
        return replace(role, single=True, never_crashes=True, sequential=True)

    def single(self, meta: Meta) -> Clause:
        return Clause("single")

    def never_crashes(self, meta: Meta) -> Clause:
        return Clause("never_crashes")

    def stops(self, meta: Meta) -> Clause:
        return Clause("stops")

    def variable(
        self,
        meta: Meta,
        kind: Token | None,
        name: tree.Name,
        type: tree.TypeExpression,
        initial: tree.Expression | None,
        doc: str | None,
    ) -> tree.VariableDeclaration:
        return tree.VariableDeclaration(
            str(kind) if kind else "volatile", name, type, initial, doc, self._span(meta)
        )

    def timer(
        self,
        meta: Meta,
        name: tree.Name,
        fields: tuple[tree.Parameter, ...] | None,
        delay: tree.Delay | None,
        doc: str | None,
    ) -> tree.TimerDeclaration:
        return tree.TimerDeclaration(name, fields or (), delay, doc, self._span(meta))

    def timer_delay(self, meta: Meta, *ends: Token | tree.Name) -> tree.Delay:
        found = [end if isinstance(end, tree.Name) else int(end) for end in ends]
        return found[0], found[-1]

    def durable_state(self, meta: Meta) -> Span:
        return self._span(meta)

    def state(
        self,
        meta: Meta,
        name: tree.Name,
        initial: Token | None,
        doc: str | None,
        *handlers: tree.Handler | Mistaken | None,
    ) -> tree.StateDeclaration:
        return tree.StateDeclaration(
            name, initial is not None, _known(handlers), doc, self._span(meta)
        )

    def handler(
        self,
        meta: Meta,
        asynchronous: Token | None,
        event: tree.Event,
        keys: tuple[tree.Name, ...] | None,
        guard: tree.Expression | None,
        later_keys: tuple[tree.Name, ...] | None,
        block: Body,
    ) -> tree.Handler:
        (doc, body), keys = block, (*(keys or ()), *(later_keys or ()))
        return tree.Handler(
            event, guard, body, doc, self._span(meta), asynchronous is not None, keys
        )

    def task_keys(self, meta: Meta, *names: tree.Name) -> tuple[tree.Name, ...]:
        return names

    def periodic(
        self, meta: Meta, low: Token | tree.Name, high: Token | tree.Name | None, block: Body
    ) -> tree.Handler:
        (doc, body), span = block, self._span(meta)
        last = high or low
        head = span.to(last.span if isinstance(last, tree.Name) else self._span(last))
        event = tree.Event("every", None, (), None, None, head, self.timer_delay(meta, low, last))
        return tree.Handler(event, None, body, doc, span, asynchronous=True)

    def on_message(
        self,
        meta: Meta,
        name: tree.Name,
        patterns: tuple[tree.Pattern, ...] | None,
        sender: tree.Name | None,
        role: tree.Name | None,
    ) -> tree.Event:
        return tree.Event("message", name, patterns or (), sender, role, self._span(meta))

    def on_request(
        self, meta: Meta, name: tree.Name, patterns: tuple[tree.Pattern, ...] | None
    ) -> tree.Event:
        return tree.Event("request", name, patterns or (), None, None, self._span(meta))

    def on_timeout(
        self, meta: Meta, name: tree.Name, patterns: tuple[tree.Pattern, ...] | None
    ) -> tree.Event:
        return tree.Event("timeout", name, patterns or (), None, None, self._span(meta))

    def on_start(self, meta: Meta, word: Token) -> tree.Event:
        return tree.Event("start", None, (), None, None, self._span(meta))

    def on_recover(self, meta: Meta, word: Token) -> tree.Event:
        return tree.Event("recover", None, (), None, None, self._span(meta))

    def patterns(self, meta: Meta, *patterns: tree.Pattern | None) -> tuple[tree.Pattern, ...]:
        return present(patterns)

    def name_pattern(self, meta: Meta, name: tree.Name) -> tree.NamePattern:
        return tree.NamePattern(name, name.span)

    def tuple_pattern(self, meta: Meta, *parts: tree.Pattern) -> tree.TuplePattern:
        return tree.TuplePattern(parts, self._span(meta))

    def case_pattern(
        self, meta: Meta, name: tree.Name, parts: tuple[tree.Pattern, ...]
    ) -> tree.CasePattern:
        return tree.CasePattern(name, parts, self._span(meta))

    # --- statements ----------------------------------------------------------------------

    def block(self, meta: Meta, *parts: tree.Statement | Mistaken | str | None) -> Body:
        doc = next((part for part in parts if isinstance(part, str)), None)
        statements = tuple(
            part for part in parts if part is not None and not isinstance(part, str | Mistaken)
        )
        if "await" in self.source.text:
            statements = tuple(plain for one in statements for plain in with_plain_awaits(one))
        return doc, statements

    def assign(
        self, meta: Meta, target: tree.Expression, operator: Token, value: tree.Expression
    ) -> tree.Assign:
        return tree.Assign(target, str(operator), value, self._span(meta))

    def clear(
        self, meta: Meta, variable: tree.Name, *parts: tree.Pattern | tree.Expression | None
    ) -> tree.Clear:
        condition: tree.Expression = parts[-1]  # type: ignore[assignment]  # the grammar's order
        return tree.Clear(variable, _as_one(parts[:-1]), condition, self._span(meta))

    def let(
        self,
        meta: Meta,
        pattern: tree.Pattern,
        type_: tree.TypeExpression | None,
        value: tree.Expression,
    ) -> tree.Let:
        return tree.Let(pattern, value, self._span(meta), type_)

    def send(self, meta: Meta, message: tree.Message, receiver: tree.Expression) -> tree.Send:
        return tree.Send(message, receiver, self._span(meta))

    def reply(self, meta: Meta, message: tree.Message) -> tree.Reply:
        return tree.Reply(message, self._span(meta))

    def broadcast(self, meta: Meta, message: tree.Message, role: tree.Name) -> tree.Broadcast:
        return tree.Broadcast(message, role, self._span(meta))

    def become(self, meta: Meta, state: tree.Name) -> tree.Become:
        return tree.Become(state, self._span(meta))

    def output_statement(self, meta: Meta, output: tree.Message) -> tree.OutputStatement:
        return tree.OutputStatement(output, self._span(meta))

    def pick(
        self,
        meta: Meta,
        pattern: tree.Pattern,
        domain: tree.Expression,
        condition: tree.Expression | None,
    ) -> tree.Pick:
        return tree.Pick(pattern, domain, condition, self._span(meta))

    def arm(self, meta: Meta, timer: tree.Message, idle: Token | None) -> tree.Arm:
        return tree.Arm(timer, self._span(meta), idle is not None)

    def disarm(self, meta: Meta, timer: tree.Message) -> tree.Disarm:
        return tree.Disarm(timer, self._span(meta))

    def require(self, meta: Meta, condition: tree.Expression) -> tree.Require:
        return tree.Require(condition, self._span(meta))

    def assert_statement(self, meta: Meta, condition: tree.Expression) -> tree.Assert:
        return tree.Assert(condition, self._span(meta))

    def outline(self, meta: Meta, _word: Token, condition: tree.Expression) -> tree.Assert:
        return tree.Assert(condition, self._span(meta), ghost=True, outline=True)

    def outline_end(self, meta: Meta, word: Token) -> tree.Assert:
        claim = self.true(meta, word)
        return tree.Assert(claim, self._span(meta), ghost=True, outline=True, ends=True)

    def unreachable(self, meta: Meta, word: Token) -> tree.Assert:
        return tree.Assert(self.false(meta, word), self._span(meta), ghost=True)

    def pass_statement(self, meta: Meta) -> None:
        return None

    def assume(self, meta: Meta, condition: tree.Expression) -> tree.Assume:
        return tree.Assume(condition, self._span(meta))

    def linearize(self, meta: Meta, operation: tree.Expression | None) -> tree.Linearize:
        return tree.Linearize(operation, self._span(meta))

    def await_statement(self, meta: Meta, value: tree.AwaitExpression) -> tree.Await:
        return tree.Await(value, self._span(meta))

    def return_statement(self, meta: Meta, value: tree.Expression | None) -> tree.Return:
        return tree.Return(value, self._span(meta))

    def jump(self, meta: Meta, word: Token) -> tree.Jump:
        return tree.Jump(str(word), self._span(meta))

    def while_statement(self, meta: Meta, condition: tree.Expression, block: Body) -> tree.While:
        return tree.While(condition, block[1], self._span(meta))

    def try_statement(
        self, meta: Meta, block: Body, exception: tree.Name | None, otherwise: Body | None
    ) -> tree.Try:
        return tree.Try(block[1], exception, otherwise[1] if otherwise else (), self._span(meta))

    def perform(
        self, meta: Meta, name: tree.Name, arguments: tuple[tree.Expression, ...]
    ) -> tree.Perform:
        span = self._span(meta)
        return tree.Perform(tree.CallExpression(name, arguments, span), span)

    def perform_at(
        self,
        meta: Meta,
        node: tree.Expression,
        name: tree.Name,
        arguments: tuple[tree.Expression, ...],
    ) -> tree.Perform:
        span = self._span(meta)
        return tree.Perform(tree.CallExpression(name, arguments, span, node), span)

    def if_statement(
        self,
        meta: Meta,
        *arms: tree.Branch | Else | Mistaken,
    ) -> tree.If | Mistaken:
        branches = tuple(arm for arm in arms if isinstance(arm, tree.Branch))
        otherwise = next((arm.body for arm in arms if isinstance(arm, Else)), None)
        if not branches:
            return Mistaken()
        return tree.If(branches, otherwise, self._span(meta))

    def if_arm(
        self, meta: Meta, condition: tree.Expression | Token, block: Body
    ) -> tree.Branch | Mistaken:
        if isinstance(condition, Token):
            return Mistaken()
        return tree.Branch(condition, block[1], self._span(meta))

    elif_arm = if_arm

    def else_arm(self, meta: Meta, *parts: Token | Body) -> Else | Mistaken:
        block = parts[-1]
        if len(parts) > 1 or isinstance(block, Token):
            return Mistaken()
        return Else(block[1])

    def for_statement(self, meta: Meta, *parts: object) -> tree.For:
        domain, block = cast("tuple[tree.Expression, Body]", parts[-2:])
        return tree.For(_as_one(parts[:-2]), domain, block[1], self._span(meta))

    def match_statement(
        self, meta: Meta, subject: tree.Expression, *cases: tree.Case | Mistaken
    ) -> tree.Match | Mistaken:
        known = _known(cases)
        return tree.Match(subject, known, self._span(meta)) if known else Mistaken()

    def case_arm(
        self, meta: Meta, pattern: tree.Pattern, guard: tree.Expression | None, block: Body
    ) -> tree.Case:
        return tree.Case(pattern, block[1], self._span(meta), guard)

    def call_or_name(
        self, meta: Meta, name: tree.Name, arguments: tuple[tree.Expression, ...] | None
    ) -> tree.Message:
        return tree.Message(name, arguments or (), self._span(meta))

    def arguments(
        self, meta: Meta, *arguments: tree.Expression | None
    ) -> tuple[tree.Expression, ...]:
        return present(arguments)

    # --- scenarios -----------------------------------------------------------------------

    def scenario(
        self, meta: Meta, name: tree.Name, doc: str | None, *items: tree.ScenarioItem | Mistaken
    ) -> tree.ScenarioDeclaration:
        return tree.ScenarioDeclaration(name, _known(items), doc, self._span(meta))

    def instance(
        self, meta: Meta, *parts: tree.Binder | tuple[tree.Name, int] | tree.ConstantValue
    ) -> tree.Instance:
        nodes = tuple(part for part in parts if isinstance(part, tree.Binder))
        parameters = tuple(part for part in parts if isinstance(part, tuple))
        constants = tuple(part for part in parts if isinstance(part, tree.ConstantValue))
        return tree.Instance(nodes, parameters, self._span(meta), constants)

    def constant_value(
        self, meta: Meta, node: tree.Name, name: tree.Name, value: tree.Expression
    ) -> tree.ConstantValue:
        subject = tree.NameExpression(node, node.span)
        constant = tree.FieldExpression(subject, name, node.span.to(name.span))
        return tree.ConstantValue(constant, value, self._span(meta))

    def parameter_value(self, meta: Meta, name: tree.Name, digits: Token) -> tuple[tree.Name, int]:
        return name, int(digits)

    def given_step(
        self, meta: Meta, node: tree.Name, *parts: Token | tree.Message | tree.Name | None
    ) -> tree.GivenStep:
        kind = next((str(part) for part in parts if isinstance(part, Token)), "message")
        event = next((part for part in parts if isinstance(part, tree.Message)), None)
        sender = next((part for part in parts if isinstance(part, tree.Name)), None)
        return tree.GivenStep(node, kind, event, sender, self._span(meta))

    def given_call(
        self,
        meta: Meta,
        node: tree.Name,
        service: tree.Name,
        group: tree.Expression | None,
        call: tree.Message,
        word: tree.Name,
    ) -> tree.GivenStep:
        return tree.GivenStep(node, word.text, call, None, self._span(meta), service, group)

    def open_steps(self, meta: Meta, dots: Token, *nodes: tree.Name | None) -> tree.OpenSteps:
        return tree.OpenSteps(present(nodes), self._span(meta))

    def expected(self, meta: Meta, what: tree.Expression | tree.Name) -> tree.Expected:
        return tree.Expected(what, self._span(meta))

    expected_violation = expected

    # --- expressions ---------------------------------------------------------------------

    def binary(
        self, meta: Meta, left: tree.Expression, operator: Token, right: tree.Expression
    ) -> tree.BinaryExpression:
        return tree.BinaryExpression(
            str(operator), left, right, self._span(operator), self._span(meta), is_enclosed(meta)
        )

    def regrouped(
        self, meta: Meta, left: tree.Expression, operator: Token, right: tree.Expression
    ) -> tree.BinaryExpression:
        """Return a node that `depth.py` has made."""
        return replace(self.binary(meta, left, operator, right), regrouped=True)

    def includes(
        self,
        meta: Meta,
        left: tree.Expression,
        operator: Token,
        right: tree.Expression,
        base: tree.Expression | None,
    ) -> tree.BinaryExpression:
        return replace(self.binary(meta, left, operator, right), base=base)

    def chain(self, meta: Meta, *parts: tree.Expression | Token) -> tree.BinaryExpression:
        operands = pairwise(part for part in parts if not isinstance(part, Token))
        links = (
            tree.BinaryExpression(str(operator), a, b, self._span(operator), a.span.to(b.span))
            for (a, b), operator in zip(operands, cast("Sequence[Token]", parts[1::2]), strict=True)
        )
        span = self._span(meta)
        return reduce(lambda a, b: tree.BinaryExpression("and", a, b, b.operator_span, span), links)

    def not_in(
        self,
        meta: Meta,
        left: tree.Expression,
        negation: Token,
        member: Token,
        right: tree.Expression,
    ) -> tree.BinaryExpression:
        operator_span = self._span(negation).to(self._span(member))
        return tree.BinaryExpression("not in", left, right, operator_span, self._span(meta))

    def unary(self, meta: Meta, operator: Token, operand: tree.Expression) -> tree.UnaryExpression:
        return tree.UnaryExpression(str(operator), operand, self._span(meta))

    def quantifier(self, meta: Meta, kind: Token, *parts: object) -> tree.Quantifier:
        binders = tuple(_binders(parts, unpack=False))
        body: tree.Expression = parts[-1]  # type: ignore[assignment]  # the grammar's order
        return tree.Quantifier(str(kind), binders, body, self._span(meta))

    def typed_binder(self, meta: Meta, *parts: tree.Name | tree.TypeExpression) -> tree.Binder:
        names = tuple(part for part in parts if isinstance(part, tree.Name))
        type_: tree.TypeExpression = parts[-1]  # type: ignore[assignment]  # the grammar's order
        return tree.Binder(names, type_, self._span(meta))

    def quorum_binder(
        self, meta: Meta, *parts: tree.Name | tree.TypeExpression | tree.Expression
    ) -> tree.Binder:
        names = tuple(part for part in parts if isinstance(part, tree.Name))
        type_, base = cast("tuple[tree.TypeExpression, tree.Expression]", parts[-2:])
        return tree.Binder(names, type_, self._span(meta), base)

    def pending_binder(self, meta: Meta, event: tree.SentExpression) -> tree.PendingBinder:
        return tree.PendingBinder(event, event.span)

    def set_binder(
        self, meta: Meta, pattern: tree.Pattern, domain: tree.Expression
    ) -> tree.SetBinder:
        return tree.SetBinder(pattern, domain, self._span(meta))

    def shared_binder(self, meta: Meta, *parts: tree.Name | tree.Expression) -> _Shared:
        patterns = tuple(tree.NamePattern(p, p.span) for p in parts if isinstance(p, tree.Name))
        return _Shared(patterns, cast("tree.Expression", parts[-1]), self._span(meta))

    def is_not(
        self, meta: Meta, subject: tree.Expression, word: Token, pattern: tree.Pattern
    ) -> tree.UnaryExpression:
        test = self.is_expression(meta, subject, pattern)
        return tree.UnaryExpression("not", test, self._span(meta))

    def is_expression(
        self, meta: Meta, subject: tree.Expression, pattern: tree.Pattern
    ) -> tree.IsExpression:
        if isinstance(pattern, tree.NamePattern):
            name = tree.StateName(pattern.name, pattern.span)
            return tree.IsExpression(subject, name, self._span(meta))
        return tree.IsExpression(subject, pattern, self._span(meta))

    def some_pattern(self, meta: Meta, content: tree.Pattern | None) -> tree.SomePattern:
        return tree.SomePattern(content, self._span(meta))

    def none_pattern(self, meta: Meta) -> tree.NonePattern:
        return tree.NonePattern(self._span(meta))

    def literal_pattern(self, meta: Meta, *tokens: Token) -> tree.LiteralPattern:
        text = "".join(tokens)
        value = int(text) if tokens[-1].type == "INT" else text == "true"
        return tree.LiteralPattern(value, self._span(meta))

    def any_some(self, meta: Meta) -> tree.SomePattern:
        return tree.SomePattern(None, self._span(meta))

    def survives(
        self, meta: Meta, quorum: tree.Name, crashes: tree.Expression
    ) -> tree.SurvivesExpression:
        return tree.SurvivesExpression(quorum, crashes, self._span(meta))

    def some(self, meta: Meta, content: tree.Expression) -> tree.SomeExpression:
        return tree.SomeExpression(content, self._span(meta))

    def field(self, meta: Meta, subject: tree.Expression, field: tree.Name) -> tree.FieldExpression:
        return tree.FieldExpression(subject, field, self._span(meta))

    def index(
        self, meta: Meta, subject: tree.Expression, *indices: tree.Expression
    ) -> tree.IndexExpression:
        return tree.IndexExpression(subject, indices, self._span(meta))

    def slice(
        self,
        meta: Meta,
        subject: tree.Expression,
        start: tree.Expression | None,
        stop: tree.Expression | None,
    ) -> tree.SliceExpression:
        return tree.SliceExpression(subject, start, stop, self._span(meta))

    def name_expression(self, meta: Meta, name: tree.Name) -> tree.NameExpression:
        return tree.NameExpression(name, name.span)

    def call(
        self, meta: Meta, function: tree.Name, arguments: tuple[tree.Expression, ...]
    ) -> tree.CallExpression:
        return tree.CallExpression(function, arguments, self._span(meta))

    def method_call(
        self,
        meta: Meta,
        node: tree.Expression,
        function: tree.Name,
        arguments: tuple[tree.Expression, ...],
    ) -> tree.CallExpression:
        return tree.CallExpression(function, arguments, self._span(meta), node)

    def generator(
        self,
        meta: Meta,
        element: tree.Expression,
        *parts: tree.AnyBinder | _Shared | tree.Expression | None,
    ) -> tree.Generator:
        binders: list[tree.AnyBinder] = []
        for part in parts:
            if isinstance(part, tree.PendingBinder):
                binders.append(part)
            binders += _binders((part,), unpack=True)
        last = parts[-1]
        condition = None if isinstance(last, tree.AnyBinder | _Shared) else last
        return tree.Generator(element, tuple(binders), condition, self._span(meta))

    def aggregate(
        self, meta: Meta, function: tree.Name, generator: tree.Generator
    ) -> tree.AggregateExpression:
        return tree.AggregateExpression(function, generator, self._span(meta))

    def set_builder(self, meta: Meta, generator: tree.Generator) -> tree.SetBuilder:
        return tree.SetBuilder(generator, self._span(meta))

    def list_expression(self, meta: Meta, *elements: tree.Expression | None) -> tree.ListExpression:
        return tree.ListExpression(present(elements), self._span(meta))

    def list_builder(self, meta: Meta, generator: tree.Generator) -> tree.ListBuilder:
        return tree.ListBuilder(generator, self._span(meta))

    def entry(self, meta: Meta, key: tree.Expression, value: tree.Expression) -> _Entry:
        return key, value

    def map_expression(self, meta: Meta, *entries: _Entry | None) -> tree.MapExpression:
        return tree.MapExpression(present(entries), self._span(meta))

    def map_builder(
        self, meta: Meta, key: tree.Expression, generator: tree.Generator
    ) -> tree.MapBuilder:
        return tree.MapBuilder(key, generator, self._span(meta))

    def conditional(
        self, meta: Meta, then: tree.Expression, condition: tree.Expression, other: tree.Expression
    ) -> tree.ConditionalExpression:
        return tree.ConditionalExpression(
            then, condition, other, self._span(meta), is_enclosed(meta)
        )

    def keyword_argument(
        self, meta: Meta, name: tree.Name, value: tree.Expression
    ) -> tree.KeywordArgument:
        return tree.KeywordArgument(name, value, self._span(meta))

    def lambda_expression(
        self, meta: Meta, pattern: tree.Pattern, body: tree.Expression
    ) -> tree.Lambda:
        return tree.Lambda(pattern, body, self._span(meta))

    def total(self, meta: Meta, word: Token, role: tree.Name) -> tree.CallExpression:
        function = tree.Name(str(word), self._span(word))
        argument = tree.NameExpression(role, role.span)
        return tree.CallExpression(function, (argument,), self._span(meta))

    def true(self, meta: Meta, word: Token) -> tree.BoolLiteral:
        return tree.BoolLiteral(True, self._span(meta))

    def false(self, meta: Meta, word: Token) -> tree.BoolLiteral:
        return tree.BoolLiteral(False, self._span(meta))

    def none(self, meta: Meta, word: Token) -> tree.NoneLiteral:
        return tree.NoneLiteral(self._span(meta))

    def integer(self, meta: Meta, digits: Token) -> tree.IntLiteral:
        return tree.IntLiteral(int(digits), self._span(meta))

    def tuple_expression(self, meta: Meta, *parts: tree.Expression) -> tree.TupleExpression:
        return tree.TupleExpression(parts, self._span(meta))

    def set_expression(self, meta: Meta, *elements: tree.Expression | None) -> tree.SetExpression:
        return tree.SetExpression(present(elements), self._span(meta))

    def comprehension(self, meta: Meta, *parts: object) -> tree.Comprehension:
        binders = tuple(_binders(parts, unpack=False))
        condition: tree.Expression = parts[-1]  # type: ignore[assignment]  # the grammar's order
        return tree.Comprehension(binders, condition, self._span(meta))

    def awaited(
        self, meta: Meta, call: tree.Expression, until: Token | None
    ) -> tree.AwaitExpression:
        return tree.AwaitExpression(call, until is not None, self._span(meta))

    def first(
        self,
        meta: Meta,
        pattern: tree.Pattern,
        domain: tree.Expression,
        condition: tree.Expression | None,
        key: tree.Expression,
    ) -> tree.FirstExpression:
        return tree.FirstExpression(pattern, domain, condition, key, self._span(meta))

    def fresh(self, meta: Meta, type: tree.Name) -> tree.FreshExpression:
        return tree.FreshExpression(type, self._span(meta))

    def ask(self, meta: Meta, question: tree.Message) -> tree.AskExpression:
        return tree.AskExpression(question.name, question.arguments, self._span(meta))

    def sent(
        self,
        meta: Meta,
        message: tree.Message,
        sender: tree.Expression | None,
        receiver: tree.Expression | None,
    ) -> tree.SentExpression:
        arguments = _wildcards(message.arguments)
        return tree.SentExpression(
            "sent", message.name, arguments, sender, receiver, self._span(meta)
        )

    def pending(
        self,
        meta: Meta,
        message: tree.Message,
        sender: tree.Expression | None,
        receiver: tree.Expression | None,
    ) -> tree.SentExpression:
        return replace(self.sent(meta, message, sender, receiver), kind="pending")

    def happened(
        self, meta: Meta, kind: Token, event: tree.Message, node: tree.Expression | None
    ) -> tree.SentExpression:
        arguments = _wildcards(event.arguments)
        return tree.SentExpression(str(kind), event.name, arguments, node, None, self._span(meta))

    # --- types ---------------------------------------------------------------------------

    def named_type(self, meta: Meta, name: tree.Name) -> tree.NamedType:
        return tree.NamedType(name, name.span)

    def option_type(self, meta: Meta, content: tree.TypeExpression) -> tree.OptionType:
        return tree.OptionType(content, self._span(meta))

    def set_type(self, meta: Meta, element: tree.TypeExpression) -> tree.SetType:
        return tree.SetType(element, self._span(meta))

    def list_type(self, meta: Meta, element: tree.TypeExpression) -> tree.ListType:
        return tree.ListType(element, self._span(meta))

    def map_type(
        self, meta: Meta, key: tree.TypeExpression, value: tree.TypeExpression
    ) -> tree.MapType:
        return tree.MapType(key, value, self._span(meta))

    def tuple_type(self, meta: Meta, *parts: tree.TypeExpression) -> tree.TupleType:
        return tree.TupleType(parts, self._span(meta))

    # --- words ---------------------------------------------------------------------------

    def name(self, meta: Meta, token: Token) -> tree.Name:
        return tree.Name(str(token), self._span(token))

    def doc(self, meta: Meta, token: Token) -> str:
        return clean_documentation(str(token)[3:-3])
