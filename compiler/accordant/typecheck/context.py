"""The context in which an expression is checked: the names in scope, and what is allowed there.

The rules for each kind of expression are functions in their own modules. They take a `Context`, and
call its `infer` for subexpressions; `expressions.py` implements that dispatch.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import reduce
from typing import Self, assert_never

from accordant.diagnostics import Code, Diagnostics, Label, Span
from accordant.syntax import tree
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.bindings import Scope
from accordant.typecheck.names.suggestions import LITERALS, count_of, snake_case
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.error_type import ERROR, agree, broken, failure
from accordant.typecheck.tree.types import (
    BOOL,
    INT,
    EnumType,
    ListType,
    MapType,
    OptionType,
    RecordType,
    RoleType,
    SetType,
    TupleType,
    Type,
    UnionType,
)
from accordant.typecheck.values import keyword_arguments


@dataclass(frozen=True, slots=True)
class Context(ABC):
    """One place of a spec: in a handler of `role`, or (None) in a property.

    `asks`: a question to the application may stand here. `sides`: the operands of the comparison
    that is being checked. `wildcards` collects a variable for each `_` inside a history's argument.
    `steps`: `old` may stand here. `proof`: so may `armed`, and `pending` on any link.
    `expects`: this is in a scenario.
    """

    symbols: Symbols
    scope: Scope
    mode: Mode
    role: RoleType | None
    asks: bool = False
    sides: tuple[Span, ...] = ()
    wildcards: list[checked.Binding] | None = None
    steps: bool = False
    proof: bool = False
    expects: bool = False

    @property
    def diagnostics(self) -> Diagnostics:
        """Where mistakes are recorded."""
        return self.symbols.diagnostics

    def as_formula(self) -> Self:
        """Return a checker for formulas at the same place."""
        return replace(self, mode=Mode.FORMULA, asks=False)

    def asking(self, asks: bool) -> Self:
        """Return a checker for the same place that allows, or does not allow, questions."""
        return replace(self, asks=asks)

    def error(
        self,
        code: Code,
        message: str,
        span: Span,
        help_: str | None = None,
        labels: tuple[Label, ...] = (),
    ) -> checked.Expression:
        """Report a mistake and return the expression that stands for it."""
        self.diagnostics.error(code, message, span, help_, labels)
        return failure(span)

    # --- the two directions ---

    def check(self, node: tree.Expression, expected: Type) -> checked.Expression:
        """Return the expression, which must have the type `expected`."""
        found = self.infer(node, expected)
        if agree(found.type, expected):
            return found
        return self.mismatch(node, found, expected)

    def content(self, found: checked.Expression) -> checked.Expression:
        """Return the content of an option that is known to have one, and anything else as it is."""
        if isinstance(found.type, OptionType) and self.scope.known.has(found):
            return checked.Content(found.type.content, found, found.span, implicit=True)
        return found

    def beside(
        self, found: checked.Expression, others: Sequence[tree.Expression]
    ) -> checked.Expression:
        """Return `found`, or its `content` if others that must have its type are no options."""
        content = self.content(found)
        stays = content is found or all(self.fits(other, found.type) for other in others)
        return found if stays else content

    def mismatch(
        self, node: tree.Expression, found: checked.Expression, expected: Type
    ) -> checked.Expression:
        """Report that `found` has not the type `expected`, at the smallest part that differs."""
        match node, found, expected:
            case (
                tree.TupleExpression(parts=nodes),
                checked.TupleValue(parts=parts),
                TupleType(parts=types),
            ) if len(parts) == len(types):
                for part_node, part, part_type in zip(nodes, parts, types, strict=True):
                    if not agree(part.type, part_type):
                        return self.mismatch(part_node, part, part_type)
            case (
                tree.SomeExpression(content=content),
                checked.SomeValue(content=value),
                OptionType(content=content_type),
            ):
                return self.mismatch(content, value, content_type)
            case _:
                pass
        help_ = None
        if isinstance(expected, OptionType) and agree(found.type, expected.content):
            help_ = "write `some …` to make an option of it"
        elif isinstance(found.type, OptionType) and agree(found.type.content, expected):
            help_ = "match it first: `if … is some x:`"
        elif isinstance(expected, SetType) and agree(found.type, expected.element):
            help_ = "write `{…}` for a set with this one element"
        elif isinstance(expected, ListType) and agree(found.type, expected.element):
            help_ = f"write `[{node.span.text}]` for a list with this one element"
        elif isinstance(expected, SetType) and found.type == ListType(expected.element):
            help_ = f"write `set({node.span.text})`"
        elif expected == BOOL and isinstance(found.type, ListType):
            help_ = f"write `{node.span.text} != []`"
        elif expected == BOOL and isinstance(found.type, SetType | MapType):
            help_ = f"write `{node.span.text} != {{}}`"
        elif expected == BOOL and isinstance(found.type, OptionType):
            help_ = f"write `{node.span.text} is some`"
        elif expected == BOOL and found.type == INT and not isinstance(found, checked.IntValue):
            help_ = f"write `{node.span.text} != 0`"
        elif expected == ListType(INT) and isinstance(found, checked.Interval):
            help_ = f"write `[i for i in {node.span.text}]`"
        elif isinstance(expected, RecordType) and isinstance(found.type, TupleType):
            help_ = f"write `{expected}(…)` to make one"
        return self.error(
            Code.TYPE_MISMATCH,
            f"this should be of type {expected}, but it is of type {found.type}",
            node.span,
            help_,
        )

    def glance(self, node: tree.Expression) -> checked.Expression:
        """Return the expression without a word on its mistakes; another one is reported."""
        mark = len(self.diagnostics.items)
        found = self.infer(node)
        del self.diagnostics.items[mark:]
        return found

    def fits(self, node: tree.Expression, type_: Type) -> bool:
        """Whether an expression checks as a `type_`; nothing is reported."""
        mark = len(self.diagnostics.items)
        self.check(node, type_)
        found = len(self.diagnostics.items) == mark
        del self.diagnostics.items[mark:]
        return found

    def needs_context(self, node: tree.Expression) -> bool:
        """Whether the type of an expression depends on what stands around it."""
        match node:
            case tree.NoneLiteral() | tree.IntLiteral() | tree.SetExpression(elements=()):
                return True
            case tree.ListExpression(elements=parts):
                return all(self.needs_context(part) for part in parts)
            case tree.MapExpression(entries=entries):
                return any(
                    all(map(self.needs_context, side)) for side in zip(*entries, strict=True)
                )
            case tree.MapBuilder(generator=generator) | tree.ListBuilder(generator=generator):
                return self.needs_context(generator.element)
            case tree.CallExpression(function=name, node=None):
                return len(self.symbols.declarations.members.get(name.text, ())) > 1
            case tree.NameExpression(name=name):
                if self.scope.find(name.text) is not None:
                    return False
                declarations = self.symbols.declarations
                own = self.symbols.variables.get(self.role.name, {}) if self.role else {}
                if name.text in own or name.text in self.symbols.ghosts:
                    return False
                declared = declarations.names.get(name.text)
                if isinstance(declared, tree.FunctionDeclaration):
                    return declared.result is None
                return name.text == "zero" or len(declarations.members.get(name.text, ())) > 1
            case tree.SomeExpression(content=content):
                return self.needs_context(content)
            case tree.FieldExpression(subject=subject, field=field) if field.text in (
                "next",
                "previous",
            ):
                return self.needs_context(subject)
            case tree.TupleExpression(parts=parts) | tree.SetExpression(elements=parts):
                return any(self.needs_context(part) for part in parts)
            case tree.ConditionalExpression():
                return self.needs_context(node.then) and self.needs_context(node.otherwise)
            case tree.BinaryExpression(operator="+" | "-"):
                return self.needs_context(node.left) and self.needs_context(node.right)
            case _:
                return False

    def is_number(self, node: tree.Expression) -> bool:
        """Whether an expression is an integer literal or a named constant."""
        if isinstance(node, tree.NameExpression):
            declared = self.symbols.declarations.names.get(node.name.text)
            return isinstance(declared, tree.FunctionDeclaration) and declared.kind == "const"
        return isinstance(node, tree.IntLiteral)

    def alike(
        self, nodes: Sequence[tree.Expression], hint: Type | None = None
    ) -> list[checked.Expression]:
        """Infer expressions that should have one type, first one whose type is clear by itself."""
        first = next((i for i, node in enumerate(nodes) if not self.needs_context(node)), 0)
        known = self.beside(self.infer(nodes[first], hint), [*nodes[:first], *nodes[first + 1 :]])
        return [known if i == first else self.infer(n, known.type) for i, n in enumerate(nodes)]

    def as_set(self, node: tree.Expression) -> checked.Expression:
        """Infer an expression where a set is needed: a single role or a map to options is one."""
        found = terms.keys_if_map(self.content(self.infer(node)))
        if isinstance(found, checked.SingleNode):
            return checked.Every(SetType(found.type), found.span)
        return found

    # --- what patterns bind ---

    def pattern(
        self, pattern: tree.Pattern, type_: Type, tests: list[checked.Expression] | None = None
    ) -> checked.Pattern:
        """Bind the names of a pattern that stands for a value of `type_`.

        Where a pattern may fail to match, `tests` gets the conditions under which it does.
        """
        match pattern:
            case tree.NamePattern(name=name):
                if name.text == "_":
                    return checked.IgnorePattern(type_)
                is_member = isinstance(type_, EnumType) and name.text in type_.members
                is_case = isinstance(type_, UnionType) and names_case(name.text, type_)
                if (is_member or is_case) and not pattern.always_binds:
                    return self._refutable(pattern, type_, tests)
                self._warn_of_literal(name, type_)
                return checked.BindPattern(self.scope.bind(name, type_, self.diagnostics))
            case tree.CasePattern(name=name) if isinstance(type_, RecordType) and (
                name.text == type_.name
            ):
                self.symbols.declarations.note(name)
                return self.pattern(tree.TuplePattern(pattern.parts, pattern.span), type_, tests)
            case (
                tree.CasePattern() | tree.SomePattern() | tree.NonePattern() | tree.LiteralPattern()
            ):
                return self._refutable(pattern, type_, tests)
            case tree.TuplePattern(parts=parts):
                types: tuple[Type, ...] = (ERROR,) * len(parts)
                if isinstance(type_, TupleType):
                    types = type_.parts
                elif isinstance(type_, RecordType):
                    types = tuple(field_type for _, field_type in type_.fields)
                elif not broken(type_):
                    self.error(
                        Code.BAD_PATTERN,
                        f"a value of type {type_} has no parts to match",
                        pattern.span,
                        "write one name for the whole value",
                    )
                if len(types) != len(parts):
                    self.error(
                        Code.BAD_PATTERN,
                        f"{type_} has {count_of(len(types), 'part')}, "
                        f"but the pattern has {len(parts)}",
                        pattern.span,
                        "write `_` for a part that isn't needed",
                    )
                    types = (ERROR,) * len(parts)
                inner = tuple(self.pattern(p, t, tests) for p, t in zip(parts, types, strict=True))
                if isinstance(type_, TupleType | RecordType):
                    return checked.TuplePattern(type_, inner)
                return checked.TuplePattern(TupleType(types), inner)
            case _:
                assert_never(pattern)

    def _warn_of_literal(self, name: tree.Name, type_: Type) -> None:
        """Warn of a pattern such as `True`, which binds a name."""
        if name.text in LITERALS and (name.text[0].isupper() or isinstance(type_, OptionType)):
            literal = LITERALS[name.text]
            fits = isinstance(type_, OptionType) if literal == "none" else type_ == BOOL
            self.symbols.warn(
                Code.LITERAL_AS_NAME,
                f"`{name.text}` is a new name here, and matches every value",
                name.span,
                f"for the literal, write `{literal}`"
                if fits
                else "choose another name; an empty option is tested with `is none`",
            )

    def _refutable(
        self, pattern: tree.Pattern, type_: Type, tests: list[checked.Expression] | None
    ) -> checked.Pattern:
        """Bind the whole value, and add the conditions under which it matches to `tests`."""
        text, mark = pattern.span.text, len(self.diagnostics.items)
        noun = snake_case(type_.name) if isinstance(type_, EnumType | UnionType) else "option"
        if isinstance(pattern, tree.LiteralPattern):
            noun = "value"
        binding = self.scope.anonymous(f"{noun} {len(tests or ()) + 1}", type_, pattern.span)
        value = checked.Local(binding, pattern.span)
        if isinstance(pattern, tree.SomePattern) and isinstance(type_, OptionType):
            found = self.unwrapped(value, pattern)
        else:
            found = self.matched(value, pattern)
        if tests is not None:
            tests += found
        elif len(self.diagnostics.items) == mark and not broken(type_):
            is_enum = isinstance(type_, EnumType)
            self.error(
                Code.BAD_PATTERN,
                f"`{text}` matches only {'one value' if is_enum else 'some values'} of {type_}, "
                "and this pattern must match all",
                pattern.span,
                f"bind a name, and compare it with `{text}` in a condition"
                if is_enum
                else f"bind a name `x`, and test `x is {text}` in an `if` or `where`",
            )
        return checked.BindPattern(binding)

    def unwrapped(
        self, option: checked.Expression, pattern: tree.SomePattern, span: Span | None = None
    ) -> list[checked.Expression]:
        """Return the conjuncts for `option is some p` in a guard, `if` or `require`."""
        if pattern.content is None:
            return [checked.IsSome(option, span or pattern.span)]
        type_ = option.type.content if isinstance(option.type, OptionType) else ERROR
        tests: list[checked.Expression] = []
        content = self.pattern(pattern.content, type_, tests)
        return [checked.Match(option, content, span or pattern.span), *tests]

    def element(
        self, pattern: tree.Pattern, type_: Type
    ) -> tuple[checked.Binding, checked.TuplePattern | None]:
        """Bind the names of a pattern for an element of a set: the whole, and parts of it."""
        if isinstance(pattern, tree.NamePattern):
            return self.scope.bind(pattern.name, type_, self.diagnostics), None
        parts = self.pattern(pattern, type_)
        if not isinstance(parts, checked.TuplePattern):  # it may fail, which has been reported
            return self.scope.anonymous("element", type_, pattern.span), None
        name = "_".join(binding.name for binding in walk.bindings(parts)) or "element"
        return self.scope.anonymous(name, type_, pattern.span), parts

    @abstractmethod
    def infer(self, node: tree.Expression, hint: Type | None = None) -> checked.Expression:
        """Return the expression, of whatever type it has; `hint` is what would fit here."""

    @abstractmethod
    def container(self, node: tree.Expression, hint: Type | None = None) -> checked.Expression:
        """Like `infer`, where a map is not used as a whole, so that any map variable may stand."""

    @abstractmethod
    def matching(self, node: tree.Expression) -> checked.Expression:
        """Return a condition; names in its patterns become aliases in the present scope."""

    @abstractmethod
    def matched(self, value: checked.Expression, pattern: tree.Pattern) -> list[checked.Expression]:
        """Return the conditions under which a value matches; names become aliases of its parts."""

    # --- names of nodes and states ---

    def is_state(self, node: tree.Expression) -> bool:
        """Whether an expression is the name of a state, and of nothing that has a value."""
        if not isinstance(node, tree.NameExpression):
            return False
        name = node.name.text
        return any(name in states for states in self.symbols.states.values()) and (
            not self.is_known(name)
        )

    def is_known(self, name: str) -> bool:
        """Whether something other than a state is called `name` here."""
        symbols = self.symbols
        own = {} if self.role is None else symbols.variables.get(self.role.name, {})
        declarations = symbols.declarations
        known = (own, symbols.ghosts, declarations.members, declarations.names, ("self", "zero"))
        if name == "now" and self.role is not None and declarations.protocol.clocks:
            return True
        return self.scope.find(name) is not None or any(name in names for names in known)

    def is_declared(self, function: str) -> bool:
        """Whether the spec declares something that a call of this name means."""
        declarations = self.symbols.declarations
        own = self.role is not None and declarations.routine(self.role.name, function) is not None
        return own or function in declarations.names

    def no_value(self, state: tree.Expression, help_: str) -> checked.Expression:
        """Report a state where a value is needed."""
        return self.error(
            Code.UNKNOWN_NAME, f"`{state.span.text}` is a state, not a value", state.span, help_
        )

    # --- arguments ---

    def arguments(
        self,
        name: str,
        parameters: tuple[tuple[str, Type], ...],
        arguments: tuple[tree.Expression, ...],
        span: Span,
        declared: Span,
        *,
        compares: bool = True,
    ) -> tuple[checked.Expression, ...]:
        """Return the arguments for `parameters`; report it if there are too few or many.

        `compares`: see `keyword_arguments.in_order`.
        """
        ordered = keyword_arguments.in_order(
            self, name, parameters, arguments, span, compares=compares
        )
        if ordered is None:
            return tuple(failure(span) for _ in parameters)
        arguments = ordered
        if len(arguments) != len(parameters):
            self.wrong_count(name, parameters, len(arguments), span, declared)
            for argument in arguments:
                self.infer(argument, ERROR)
            return tuple(failure(span) for _ in parameters)
        found = []
        for argument, (field, type_) in zip(arguments, parameters, strict=True):
            if not keyword_arguments.is_left_out(argument):
                found.append(self.argument(argument, type_, field, name, declared))
                continue
            fields = self.symbols.declarations.defaulted(name, [p for p, _ in parameters])
            default = self.symbols.default(fields[field])
            if default is not None and default.type != type_:  # a timer or function of that name
                message = f"`{name}` also needs `{field}`"
                default = self.error(Code.WRONG_ARGUMENT_COUNT, message, span)
            found.append(default or failure(span))
        return tuple(found)

    def argument(
        self, node: tree.Expression, expected: Type, field: str, owner: str, declared: Span
    ) -> checked.Expression:
        """Like `check`, but a type error names the field or parameter, and what it belongs to."""
        with self.in_field(field, owner, declared):
            return self.check(node, expected)

    @contextmanager
    def in_field(
        self, field: str, owner: str, declared: Span, also: Code | None = None
    ) -> Iterator[None]:
        """Name a field or parameter in the type errors of a block, and `also` in some others."""
        items = self.diagnostics.items
        mark = len(items)
        yield
        for index, error in enumerate(items[mark:], mark):
            # One with a label is explained already, for example by an inner call.
            if error.code in (Code.TYPE_MISMATCH, also) and not error.labels:
                message = f"in `{field}` of `{owner}`, {error.message}"
                label = Label(declared, f"`{owner}` is declared here")
                items[index] = replace(error, message=message, labels=(label,))

    def wrong_count(
        self,
        name: str,
        parameters: tuple[tuple[str, Type], ...],
        given: int,
        span: Span,
        declared: Span,
    ) -> None:
        """Report that `given` is not the number of `parameters`."""
        takes = count_of(len(parameters), "value") if parameters else "no values"
        self.error(
            Code.WRONG_ARGUMENT_COUNT,
            f"`{name}` takes {takes}, but {given or 'none'} {'is' if given == 1 else 'are'} given",
            span,
            f"it is `{name}({', '.join(f'{p}: {t}' for p, t in parameters)})`"
            if parameters
            else None,
            (Label(declared, "declared here"),),
        )


def names_case(name: str, union: UnionType) -> bool:
    """Whether a name in a pattern is meant as a case of the union, rather than to be bound."""
    return name[0].isupper() or any(case.name == name for case in union.cases)


def all_of(conditions: Sequence[checked.Expression]) -> checked.Expression:
    """Return the conjunction of one condition or more."""
    return reduce(lambda a, b: checked.Logical("and", a, b, b.span), conditions)
