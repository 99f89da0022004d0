"""What names mean at a place in the spec, and the form in which an expression has its meaning.

The meaning of an expression is a `Code`: its type, and a Python function from a frame to its value.
Each class of the syntax tree has one rule, registered with `meaning`. Types are needed only where
the same text has several meanings, as `{}`, `s + e` and `i - 1` do. Nothing is checked here.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import singledispatch
from types import MappingProxyType
from typing import NamedTuple

from accordant.interpreter.spec import Spec, called, named
from accordant.interpreter.state import Frame
from accordant.interpreter.unknowns import WILDCARD
from accordant.interpreter.values import (
    ANY,
    BOOL,
    Type,
    Undecided,
    Undefined,
    Value,
    is_option,
    join,
)
from accordant.syntax import tree

type Run = Callable[[Frame], Value]


class Code(NamedTuple):
    """The meaning of an expression. `binds` are the names that it binds if it is true."""

    type: Type
    run: Run
    binds: Mapping[str, Type] = MappingProxyType({})


@singledispatch
def meaning(node: object, scope: Scope, expected: Type) -> Code:
    """Return the meaning of an expression, where a value of the type `expected` is wanted."""
    return undecided(f"the interpreter has no rule for {type(node).__name__}")


def constant(type_: Type, value: Value) -> Code:
    """Return the code of a fixed value."""
    return Code(type_, lambda _: value)


def undecided(reason: str, type_: Type = ANY) -> Code:
    """Return the code of a value that the interpreter cannot tell."""

    def run(_: Frame) -> Value:
        raise Undecided(reason)

    return Code(type_, run)


def combined(type_: Type, function: Callable[..., Value], *operands: Code) -> Code:
    """Return the code that evaluates all operands, and applies a function to their values."""
    runs = [operand.run for operand in operands]
    if len(runs) == 2:
        left, right = runs
        return Code(type_, lambda f: function(left(f), right(f)))
    return Code(type_, lambda f: function(*[run(f) for run in runs]))


def packed(type_: Type, parts: Sequence[Code]) -> Code:
    """Return the code of the Python tuple of these values."""
    runs = [part.run for part in parts]
    return Code(type_, lambda f: tuple([run(f) for run in runs]))


def content_of(code: Code, written: tree.Expression) -> Code:
    """Return the value that an option holds; any other value is returned as it is."""
    if not is_option(code.type):
        return code

    def run(frame: Frame) -> Value:
        option = code.run(frame)
        if option[0] == 0:
            raise Undefined(written.span)
        return option[1]

    return Code(code.type.parts[1].parts[0], run)


def fitted(code: Code, expected: Type, written: tree.Expression) -> Code:
    """Return the value that an option holds where that is expected, and otherwise the code."""
    content = content_of(code, written)
    is_meant = ANY not in (expected, content.type) and join(content.type, expected) is not None
    return content if is_meant else code


@dataclass(frozen=True, slots=True)
class Scope:
    """A place in a spec: in a `formula` or in code, in a role or not, and its local `names`.

    `uses` collects `formula` if something here is no code, `old` if it reads the previous state,
    and `assigns NAME`. `clocks` is set where clocks are read exactly, and collects whose they are.
    In a migration, `other` is the version that `old` reads. `return` gives a `result`.
    """

    spec: Spec
    role: tree.RoleDeclaration | None = None
    formula: bool = True
    names: Mapping[str, Type] = field(default_factory=dict)
    uses: set[str] = field(default_factory=set)
    clocks: list[str | None] | None = None
    other: Spec | None = None
    result: Type = ANY

    def binding(self, names: Mapping[str, Type]) -> Scope:
        """Return the scope with further local names."""
        return replace(self, names={**self.names, **names}) if names else self

    def knows(self, name: str) -> bool:
        """Whether a name is in scope."""
        variable = self.role is not None and named(self.role.variables, name) is not None
        return variable or self.local(name) in self.names or name in self.spec.declared

    def local(self, name: str) -> str:
        """Return the key of a name in `names`. It is another one if a `try` has left it there."""
        kept = [key for key in self.names if key.startswith(f"{name} after ")]
        return kept[-1] if kept and name not in self.names else name

    def value(self, node: tree.Expression, expected: Type = ANY) -> Code:
        """Return the meaning of an expression in which clocks are rounded."""
        rounding = self if self.clocks is None else replace(self, clocks=None)
        return _exact(node, rounding, expected)

    def content(self, node: tree.Expression, expected: Type = ANY) -> Code:
        """Return the `value` of an expression where an option can only stand for its content."""
        return content_of(self.value(node, expected), node)

    def condition(self, node: tree.Expression) -> Code:
        """Return the meaning of an expression where a condition is expected."""
        return self.defined(self.value(node, BOOL))

    def defined(self, condition: Code) -> Code:
        """Apply the rule that in a formula, a condition with an undefined operand is false."""
        test = condition.run
        if not self.formula or getattr(test, "is_total", False):
            return condition

        def run(frame: Frame) -> Value:
            try:
                return test(frame)
            except Undefined:
                return False

        run.__dict__["is_total"] = True
        return Code(BOOL, run, condition.binds)

    def alike(
        self, nodes: Sequence[tree.Expression], expected: Type = ANY, *, contents: bool = False
    ) -> list[Code]:
        """Return the meanings of expressions that have one type. Exact clocks stay exact.

        Options stand for their `contents` if that is given, or if another has the type of these.
        """
        codes = [_exact(node, self, expected) for node in nodes]
        plain = next(
            (one.type for one in codes if one.type != ANY and not is_option(one.type)), ANY
        )
        codes = [
            content_of(code, node) if contents else fitted(code, plain, node)
            for node, code in zip(nodes, codes, strict=True)
        ]
        common = ANY
        for code in codes:
            common = join(common, code.type) or (code.type if code.type.parts else common)
        if codes and codes[0].type == self.spec.compiled.get("awaits type"):
            common = codes[0].type  # `S.f` is then the operation, although a variable has its name
        return [
            (code if code.type == common else _exact(node, self, common))._replace(type=common)
            for node, code in zip(nodes, codes, strict=True)
        ]

    def group(self, subject: tree.Expression | None) -> list[Code]:
        """Return the `g` of `Store[g]`, or nothing for another subject of a call."""
        if not isinstance(subject, tree.IndexExpression):
            return []
        return [self.value(subject.indices[0], *self.spec.group(called(subject)))]

    def arguments(
        self,
        fields: Sequence[tree.Parameter],
        given: Sequence[tree.Expression | None],
        kind: str = "call",
    ) -> list[Code]:
        """Return a code for each field. In an `event`, one that is left out matches anything."""
        labels = [one.name.text for one in fields]
        types = [self.spec.type(one.type) for one in fields]
        keywords = {i: k for i, k in enumerate(map(keyword, given)) if k and k[0] in labels}
        if kind != "case" and len(given) == len(fields):
            both_ways = (
                types[i] == BOOL and self.knows(name) and type(given[i]) is not tree.KeywordArgument
                for i, (name, _) in keywords.items()
            )
            if all(both_ways):
                keywords = {}
        nodes = dict(keywords.get(i) or (labels[i], node) for i, node in enumerate(given))
        codes = []
        for one, label, type_ in zip(fields, labels, types, strict=True):
            if (node := nodes.get(label)) is not None:
                codes.append((_exact if kind == "exact" else _rounded)(node, self, type_))
            elif kind == "event" or one.default is None:
                codes.append(constant(type_, WILDCARD))
            else:
                codes.append(Scope(self.spec).value(one.default, type_))
        return codes


def _exact(node: tree.Expression, scope: Scope, expected: Type) -> Code:
    return fitted(meaning(node, scope, expected), expected, node)


def _rounded(node: tree.Expression, scope: Scope, expected: Type) -> Code:
    return scope.value(node, expected)


def keyword(node: tree.Expression | None) -> tuple[str, tree.Expression] | None:
    """Read an argument that begins with `name =` as that name and the rest."""
    match node:
        case tree.KeywordArgument(name, value):
            return name.text, value
        case tree.BinaryExpression("=", tree.NameExpression(name), right, enclosed=False):
            begins = (name.span.line, name.span.column) == (node.span.line, node.span.column)
            return (name.text, right) if begins else None
        case tree.BinaryExpression("and" | "or" | "implies" | "iff" as word, enclosed=False):
            if first := keyword(node.left):
                rest = tree.BinaryExpression(word, first[1], node.right, node.span, node.span)
                return first[0], rest
        case tree.ConditionalExpression(then, condition, otherwise, span, False):
            if first := keyword(then):
                return first[0], tree.ConditionalExpression(first[1], condition, otherwise, span)
    return None
