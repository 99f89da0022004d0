# ruff: noqa: D102  (a method of the builder is documented by its rule in grammar.lark)
"""The part of the builder for expressions, types and words; `builder.py` has the rest."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator, Sequence
from functools import reduce
from itertools import pairwise
from typing import NamedTuple, TypeAlias, TypeVar, cast

from lark import Token, v_args
from lark.tree import Meta
from lark.visitors import Transformer_NonRecursive
from msgspec.structs import replace

from accordant.diagnostics import Source, Span
from accordant.syntax import tree

Node = TypeVar("Node")
_Entry: TypeAlias = tuple[tree.Expression, tree.Expression]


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


def present(parts: Sequence[Node | None]) -> tuple[Node, ...]:
    """Return the parts that are there: Lark gives None for an optional one that is not."""
    return tuple(part for part in parts if part is not None)


class _Shared(NamedTuple):
    """`a, b in s`, which is a pair in a generator (as in Python) and two elements elsewhere."""

    patterns: tuple[tree.NamePattern, ...]
    domain: tree.Expression
    span: Span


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


def _enclosed(meta: Meta) -> bool:
    """Whether a node stands in parentheses, which Lark counts as its container."""
    return getattr(meta, "container_start_pos", meta.start_pos) != meta.start_pos


def _wildcards(arguments: Sequence[tree.Expression]) -> tuple[tree.Expression | None, ...]:
    return tuple(
        None if isinstance(a, tree.NameExpression) and a.name.text == "_" else a for a in arguments
    )


@v_args(meta=True, inline=True)
class ExpressionBuilder(Transformer_NonRecursive[Token, tree.Protocol | None]):
    """Builds the expressions and types of one source."""

    def __init__(self, source: Source) -> None:
        super().__init__()
        self.source = source
        for name, method in {**vars(ExpressionBuilder), **vars(type(self))}.items():
            if hasattr(method, "visit_wrapper"):
                # Bound once: `v_args` makes a wrapper anew whenever a method is looked up.
                setattr(self, name, getattr(self, name))

    def _span(self, place: Meta | Token) -> Span:
        return span_at(place, self.source)

    # --- expressions ---------------------------------------------------------------------

    def binary(
        self, meta: Meta, left: tree.Expression, operator: Token, right: tree.Expression
    ) -> tree.BinaryExpression:
        return tree.BinaryExpression(
            str(operator), left, right, self._span(operator), self._span(meta), _enclosed(meta)
        )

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
        return tree.ConditionalExpression(then, condition, other, self._span(meta), _enclosed(meta))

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
