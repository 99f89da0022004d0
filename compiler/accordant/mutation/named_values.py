"""The values that a spec has named, with `let`, `function` or `const`, and the uses of each."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from accordant.diagnostics import Span
from accordant.diagnostics.placed import preorder
from accordant.mutation.places import Place, place_of
from accordant.syntax import tree
from accordant.typecheck.names.mentions import mentions, names

_EFFECTS: Final = (tree.AwaitExpression, tree.FreshExpression, tree.AskExpression)
"""A copy of an expression with one of these could have another value."""


@dataclass(frozen=True, slots=True)
class NamedValue:
    """The `value` that a `name` stands for. It `is_shared` if the name has several uses."""

    name: str
    value: tree.Expression
    is_shared: bool
    parameters: tuple[tree.Parameter, ...] = ()

    @property
    def can_be_copied(self) -> bool:
        """Whether the value can be written in place of a use."""
        return not any(isinstance(node, _EFFECTS) for node in preorder(self.value))


class NamedValues:
    """Finds the definition of a name that is used in a spec's own file."""

    def __init__(self, spec: tree.Protocol) -> None:
        path = spec.span.source.path
        own = [one for one in spec.declarations if one.span.source.path == path]
        self._of_use: dict[Place, NamedValue] = {}
        self._mentions = Counter(mentions(spec))
        self._members = {
            member.text
            for one in spec.declarations
            if isinstance(one, tree.EnumDeclaration | tree.UnionDeclaration)
            for member in one.members
        }
        self._add_functions([one for one in own if isinstance(one, tree.FunctionDeclaration)], own)
        for role in (one for one in own if isinstance(one, tree.RoleDeclaration)):
            self._add_functions(role.functions, [role])
            for block in _blocks(role):
                self._add_lets(block)

    def of(self, use: object) -> NamedValue | None:
        """Return what a name or a call stands for, if it is one of these values."""
        if isinstance(use, tree.NameExpression | tree.CallExpression):
            return self._of_use.get(place_of(use.span))
        return None

    def resolved(self, value: tree.Expression) -> tree.Expression:
        """Return a value, or the one that it is only a name for."""
        while (named := self.of(value)) is not None:
            value = named.value
        return value

    def renamings(self, named: NamedValue) -> Iterator[tuple[Span, str]]:
        """Yield new names for the variables that a value binds, which a copy must not capture."""
        bound: set[str] = set()
        for node in preorder(named.value):
            if isinstance(node, tree.NamePattern):
                bound.add(node.name.text)
            elif isinstance(node, tree.Binder):
                bound.update(name.text for name in node.names)
        bound -= {"_", *self._members}
        fields = (one.field for one in preorder(named.value) if type(one) is tree.FieldExpression)
        kept = {place_of(field.span) for field in fields}
        for name in names(named.value):
            if name.text in bound and place_of(name.span) not in kept:
                yield name.span, f"{name.text}_of_{named.name}"

    def _add_functions(
        self, functions: Sequence[tree.FunctionDeclaration], scope: Sequence[tree.Declaration]
    ) -> None:
        declared = {}
        for function in functions:
            name = function.name.text
            is_shared = self._mentions[name] > 2  # its declaration is one
            declared[name] = NamedValue(name, function.body, is_shared, function.parameters)
        constants = {function.name.text for function in functions if function.kind == "const"}
        for node in preorder(tuple(scope)):
            if isinstance(node, tree.CallExpression) and node.function.text in declared:
                if node.node is None or node.node.span.text == "self":  # else it is an operation
                    self._of_use[place_of(node.span)] = declared[node.function.text]
            elif isinstance(node, tree.NameExpression) and node.name.text in constants:
                self._of_use[place_of(node.span)] = declared[node.name.text]

    def _add_lets(self, block: Sequence[tree.Statement]) -> None:
        for position, statement in enumerate(block):
            if not isinstance(statement, tree.Let):
                continue
            later = [*preorder(tuple(block[position + 1 :]))]
            reads = [node for node in later if isinstance(node, tree.NameExpression)]
            for name, value in _bound(statement.pattern, statement.value):
                uses = [read for read in reads if read.name.text == name]
                named = NamedValue(name, value, is_shared=len(uses) > 1)
                self._of_use.update((place_of(use.span), named) for use in uses)


def _blocks(role: tree.RoleDeclaration) -> Iterator[Sequence[tree.Statement]]:
    """Yield the blocks of a role's code, the outer ones first."""
    for node in preorder(role):
        for part in ("body", "otherwise"):
            if isinstance(block := getattr(node, part, None), tuple):
                yield block


def _bound(pattern: tree.Pattern, value: tree.Expression) -> Iterator[tuple[str, tree.Expression]]:
    """Yield the names of a pattern that stand for a part of the text of its value."""
    match pattern, value:
        case tree.NamePattern(name=name), _:
            yield name.text, value
        case tree.TuplePattern(parts=patterns), tree.TupleExpression(parts=values):
            for inner, part in zip(patterns, values, strict=True):
                yield from _bound(inner, part)
