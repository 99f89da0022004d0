"""The edits that `accordant coverage` tries: each changes one place in the text of a spec's code.

Safety hardly ever notices code that does less, so such edits would only be noise. None of these
deletes a send, an output, a timer or an `await`, or makes a handler give up more often. Times are
left alone for the same reason, and ghosts since they are part of the claims.

An edit need not compile. A test may be the reason why an option has a value, for example.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final, Literal, TypeAlias, get_args

from accordant.diagnostics import Source, Span
from accordant.diagnostics.placed import distinct, preorder
from accordant.syntax import tree
from accordant.typecheck.names.mentions import mentions
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import BOOL, INT, EnumType, OptionType, Type

Kind: TypeAlias = Literal["condition", "assignment", "durable", "amount", "boolean", "member"]
Block: TypeAlias = Sequence[tree.Statement]

_OTHER_MEMBERS: Final = 2
"""How many other members of an enum are tried in one place."""

_EXPRESSIONS: Final = get_args(checked.Expression)

_COMPUTED: Final = (tree.AwaitExpression, tree.BinaryExpression, tree.IntLiteral)
"""A `let` of anything else only names a value, whose uses are edited."""

_OPERANDS: Final = (
    tree.BinaryExpression,
    tree.NameExpression,
    tree.IntLiteral,
    tree.FieldExpression,
    tree.IndexExpression,
    tree.CallExpression,
    tree.AggregateExpression,
)
"""The expressions to which 1 can be added without parentheses."""


@dataclass(frozen=True, slots=True)
class Edit:
    """The `replacement` for the text at `span`, and that change in `words`.

    An edit of a function `may_be_in_claims` alone, and is then no edit of the code.
    """

    kind: Kind
    span: Span
    replacement: str
    words: str
    may_be_in_claims: bool = False

    @property
    def place(self) -> tuple[int, ...]:
        """The lines and columns of the `span`."""
        return _place(self.span)

    @property
    def original(self) -> str:
        """The text that is replaced, as it is written."""
        return _written(self.span)

    def in_same_lines(self) -> Edit:
        """Return the same edit in a form that moves no line. Outlines are named by their lines."""
        ends = "\n" * (self.original.count("\n") - self.replacement.count("\n"))
        if not ends:
            return self
        is_statement = self.kind in ("assignment", "durable")
        padded = self.replacement + ends if is_statement else f"({self.replacement}{ends})"
        return replace(self, replacement=padded)

    def applied(self) -> Source:
        """Return the spec with this edit."""
        source = self.span.source
        start, end = _offsets(self.span)
        return Source(source.path, source.text[:start] + self.replacement + source.text[end:])


@dataclass(frozen=True, slots=True)
class Unit:
    """A handler, operation, procedure, function or declaration of state, with its `edits`."""

    title: str
    span: Span
    edits: tuple[Edit, ...]


def units(
    written: tree.Protocol, protocol: checked.Protocol, ignored: frozenset[str]
) -> list[Unit]:
    """Return the parts of a spec's own file that can be edited, in the order of the file.

    The arguments of the `ignored` outputs are not edited.
    """
    found: list[Unit] = []
    types = _types(protocol)
    fixed = {"now", *(one.name for one in protocol.questions if one.setting)}
    for declaration in written.declarations:
        ghosts = {ghost.name for ghost in protocol.ghosts}
        if isinstance(declaration, tree.RoleDeclaration) and not declaration.sequential:
            ghosts.update(v.name.text for v in declaration.variables if v.kind == "ghost")
            found += _of_role(declaration, _Editor(types, fixed, ghosts, ignored))
        elif isinstance(declaration, tree.FunctionDeclaration):
            edits = _Editor(types, fixed, ghosts, ignored).function(declaration)
            found.append(Unit(declaration.name.text, declaration.span, tuple(edits)))
    found = [replace(unit, edits=_in_order(unit.edits)) for unit in found]
    own = (unit for unit in found if unit.span.source.path == protocol.source.path)
    return sorted(own, key=lambda unit: unit.span.line)


def _in_order(edits: Sequence[Edit]) -> tuple[Edit, ...]:
    return tuple(sorted(dict.fromkeys(edits), key=lambda edit: edit.span.line))


def _of_role(role: tree.RoleDeclaration, editor: _Editor) -> Iterator[Unit]:
    name = role.name.text
    if role.durable_state is not None:
        edit = Edit("durable", role.durable_state, "", "delete `durable state`")
        yield Unit(name, role.durable_state, (edit,))
    for variable in role.variables:
        span = variable.span
        if span.text.startswith("durable "):
            word = Span(span.source, span.line, span.column, span.line, variable.name.span.column)
            words = f"delete `durable` from `{variable.name.text}`"
            yield Unit(name, span, (Edit("durable", word, "", words),))
    for function in role.functions:
        edits = editor.function(function)
        yield Unit(f"{name}.{function.name.text}", function.span, tuple(edits))
    for routine in (*role.procedures, *role.operations):
        edits = editor.block(routine.body, ())
        yield Unit(f"{name}.{routine.name.text}", routine.span, tuple(edits))
    places = [(name, role.handlers)]
    places += ((f"{name}.{state.name.text}", state.handlers) for state in role.states)
    for place, handlers in places:
        for handler in handlers:
            title = f"{place}, {_event(handler.event)}"
            yield Unit(title, handler.span, tuple(editor.handler(handler)))


def _event(event: tree.Event) -> str:
    if event.name is None:
        return event.span.text if event.kind == "every" else f"on {event.kind}"
    if event.kind == "message":
        return f"on {event.name.text}"
    return f"on {event.kind} {event.name.text}"


@dataclass(frozen=True, slots=True)
class _Editor:
    """Finds the edits in one role. Values that mention one of the `times` stay as they are."""

    types: dict[tuple[int, ...], list[Type]]
    times: set[str]
    ghosts: set[str]
    ignored: frozenset[str]

    def handler(self, handler: tree.Handler) -> Iterator[Edit]:
        if handler.guard is not None:
            yield from _forced(handler.guard, to=True)
            yield from self._filters(handler.guard)
        yield from self.block(handler.body, ())

    def function(self, function: tree.FunctionDeclaration) -> Iterator[Edit]:
        if function.kind == "function":
            edits = (*_parts_forced(function.body, to=True), *self._filters(function.body))
            yield from (replace(edit, may_be_in_claims=True) for edit in edits)

    def block(self, body: Block, after: Block) -> Iterator[Edit]:
        """Yield the edits in some statements, which those of `after` follow."""
        for position, statement in enumerate(body):
            if not self._is_ghost(statement):
                yield from self._statement(statement, (*body[position + 1 :], *after))

    def _statement(self, statement: tree.Statement, after: Block) -> Iterator[Edit]:
        match statement:
            case tree.If():
                yield from self._branches(statement, after)
            case tree.Match():
                for case in statement.cases:
                    if case.guard is not None:
                        yield from _forced(case.guard, to=True)
                    yield from self.block(case.body, after)
            case tree.For():
                yield from self._filters(statement.domain)
                yield from self.block(statement.body, ())
            case tree.While():
                yield from _parts_forced(statement.condition, to=True)
                yield from self.block(statement.body, after)
            case tree.Try():
                yield from self.block(statement.body, after)
                yield from self.block(statement.otherwise, after)
            case _:
                yield from self._simple(statement)
                yield from self._filters(statement)

    def _simple(self, statement: tree.Statement) -> Iterator[Edit]:
        match statement:
            case tree.Assign() | tree.Clear() | tree.Become():
                span = statement.span
                yield Edit("assignment", span, "pass", f"delete `{_words(span)}`")
        match statement:
            case tree.Require(condition=condition) | tree.Clear(condition=condition):
                yield from _forced(condition, to=True)
            case tree.Pick(condition=wanted) if wanted is not None:
                yield from _forced(wanted, to=True)
            case tree.Assign(value=value) | tree.Await(value=value):
                yield from self._value(value)
            case tree.Return(value=result) if result is not None:
                yield from self._value(result)
            case tree.Let(value=value) if isinstance(value, _COMPUTED):
                yield from self._value(value)
            case tree.Send(message=sent) | tree.Reply(message=sent) | tree.Broadcast(message=sent):
                yield from self._values(sent.arguments)
            case tree.OutputStatement(output=output) if output.name.text not in self.ignored:
                yield from self._values(output.arguments)
            case tree.Perform(call=call):
                yield from self._values(call.arguments)

    # --- conditions ---------------------------------------------------------------------------

    def _branches(self, statement: tree.If, after: Block) -> Iterator[Edit]:
        """Yield the edits that take a branch more or less often, where that does more."""
        otherwise = statement.otherwise or ()
        for position, branch in enumerate(statement.branches):
            later = statement.branches[position + 1 :]
            other = [*(one for arm in later for one in arm.body), *otherwise]
            if _exits(branch.body) and not _exits(other):
                other += after
            for taken, to in ((branch.body, True), (other, False)):
                if not self._gives_up(taken):
                    yield from _forced(branch.condition, to=to)
            yield from self._filters(branch.condition)
            yield from self.block(branch.body, after)
        yield from self.block(otherwise, after)

    def _gives_up(self, body: Block) -> bool:
        """Whether a branch does nothing, or only refuses."""
        match [statement for statement in body if not self._is_ghost(statement)]:
            case [] | [tree.Jump(), *_]:
                return True
            case [tree.Return(value=None | tree.NoneLiteral() | tree.BoolLiteral(value=False)), *_]:
                return True
        return False

    def _filters(self, node: object) -> Iterator[Edit]:
        """Yield the edits of the conditions inside an expression or a simple statement."""
        for part in preorder(node):
            match part:
                case tree.ConditionalExpression(condition=condition):
                    yield from _forced(condition, to=True)
                    yield from _forced(condition, to=False)
                case tree.FirstExpression() | tree.Comprehension() | tree.Generator():
                    if part.condition is not None:
                        yield from _forced(part.condition, to=True)

    def _is_ghost(self, statement: tree.Statement) -> bool:
        """Whether a statement is only there for the claims."""
        match statement:
            case tree.Assert() | tree.Assume() | tree.Linearize():
                return True
            case tree.Assign(target=target) | tree.Clear(variable=target):
                return next(mentions(target)) in self.ghosts
            case tree.For(body=body):
                return all(map(self._is_ghost, body))
            case tree.If(branches=branches, otherwise=otherwise):
                bodies = (*(branch.body for branch in branches), otherwise or ())
                return all(self._is_ghost(inner) for body in bodies for inner in body)
        return False

    # --- values -------------------------------------------------------------------------------

    def _values(self, values: Sequence[tree.Expression]) -> Iterator[Edit]:
        for value in values:
            yield from self._value(value)

    def _value(self, value: tree.Expression) -> Iterator[Edit]:
        """Yield the changes of a value that is stored, passed or returned."""
        match value:
            case tree.SomeExpression(content=inner) | tree.KeywordArgument(value=inner):
                yield from self._value(inner)
            case tree.AwaitExpression(call=tree.CallExpression() as call):
                if call.function.text != "sleep":
                    yield from self._values(call.arguments)
            case tree.TupleExpression(parts=parts):
                yield from self._values(parts)
            case tree.ListExpression(elements=elements) | tree.SetExpression(elements=elements):
                yield from self._values(elements)
            case _:
                changes = [*self._changes(value)]
                yield from changes
                if not changes and isinstance(value, tree.CallExpression):
                    yield from self._values(value.arguments)
                elif not changes and isinstance(value, tree.BinaryExpression):
                    sides = (value.left, value.right)  # as in `log + [entry]`
                    literals = tree.ListExpression | tree.SetExpression
                    yield from self._values([side for side in sides if isinstance(side, literals)])

    def _changes(self, value: tree.Expression) -> Iterator[Edit]:
        types = self.types.get(_place(value.span), [])
        for type_ in types:
            match type_:
                case EnumType():
                    yield from _members(value, type_, "")
                case OptionType(content=EnumType() as enum):
                    yield from _members(value, enum, "some ")
                case _ if type_ == BOOL and INT not in types:  # else it is a test of a range
                    yield from _booleans(value)
                case _ if type_ == INT and self.times.isdisjoint(mentions(value)):
                    yield _one_more(value)


def _forced(condition: tree.Expression, *, to: bool) -> Iterator[Edit]:
    """Yield the edits that make a condition true more often, or false: of each part, or of all."""
    if parts := [*_parts_forced(condition, to=to)]:
        yield from parts
    elif not isinstance(condition, tree.BoolLiteral):
        span = condition.span
        if not to:  # the test stays, since the branch may need it to compile
            replacement = f"(false and ({_written(span)}))"
            yield Edit("condition", span, replacement, f"treat `{_words(span)}` as false")
        else:
            yield Edit("condition", span, "true", f"treat `{_words(span)}` as true")


def _parts_forced(condition: tree.Expression, *, to: bool) -> Iterator[Edit]:
    """Yield the edits that drop one operand of `and` to make it true, or one of `or` for false."""
    match condition:
        case tree.BinaryExpression(operator="and") if _is_chain(condition):
            yield from _links_dropped(condition) if to else ()
        case tree.BinaryExpression(operator="and") if to:
            yield from _forced(condition.left, to=to)
            yield from _forced(condition.right, to=to)
        case tree.BinaryExpression(operator="or") if not to:
            yield from _forced(condition.left, to=to)
            yield from _forced(condition.right, to=to)
        case tree.UnaryExpression(operator="not"):
            yield from _parts_forced(condition.operand, to=not to)
        case tree.Quantifier():
            yield from _parts_forced(condition.body, to=to)
        case tree.BinaryExpression(operator="and" | "or"):
            sides = (condition.left, condition.right)
            inner = [[*_parts_forced(side, to=to)] for side in sides]
            if any(inner):
                for side, edits in zip(sides, inner, strict=True):
                    yield from edits or _forced(side, to=to)


def _is_chain(condition: tree.BinaryExpression) -> bool:
    """Whether an `and` is written as `a < b < c`, so that its operands share their text."""
    left = condition.left.span
    return (left.end_line, left.end_column) > _place(condition.right.span)[:2]


def _links_dropped(chain: tree.BinaryExpression) -> Iterator[Edit]:
    """Yield the edits that drop one comparison of a chain."""
    links: list[tree.Expression] = [chain]
    while isinstance(first := links[0], tree.BinaryExpression) and first.operator == "and":
        links[:1] = (first.left, first.right)
    for link in links:
        others = " and ".join(_written(other.span) for other in links if other is not link)
        yield Edit("condition", chain.span, f"({others})", f"treat `{_words(link.span)}` as true")


def _exits(body: Block) -> bool:
    return bool(body) and isinstance(body[-1], tree.Return | tree.Jump)


def _one_more(value: tree.Expression) -> Edit:
    if isinstance(value, tree.IntLiteral):
        return _changed("amount", value, str(value.value + 1))
    form = "{} + 1" if isinstance(value, _OPERANDS) else "({}) + 1"
    edit = _changed("amount", value, form.format(_words(value.span)))
    return replace(edit, replacement=f"({form.format(_written(value.span))})")


def _booleans(value: tree.Expression) -> Iterator[Edit]:
    if isinstance(value, tree.BoolLiteral):
        yield _changed("boolean", value, "false" if value.value else "true")
    else:
        yield from [*_parts_forced(value, to=True)] or [_changed("boolean", value, "true")]
        yield _changed("boolean", value, "false")


def _members(value: tree.Expression, enum: EnumType, prefix: str) -> Iterator[Edit]:
    """Yield the members that follow a written one, or the first ones in place of another value."""
    members = enum.members
    if value.span.text in members:
        position = members.index(value.span.text)
        members = (*members[position + 1 :], *members[:position])
    for member in members[:_OTHER_MEMBERS]:
        yield _changed("member", value, prefix + member)


def _changed(kind: Kind, value: tree.Expression, replacement: str) -> Edit:
    words = f"change `{_words(value.span)}` to `{replacement}`"
    return Edit(kind, value.span, replacement, words)


# --- places -----------------------------------------------------------------------------------


def _types(protocol: checked.Protocol) -> dict[tuple[int, ...], list[Type]]:
    """Return the types of the expressions at each place. A rewrite may put several in one."""
    found: dict[tuple[int, ...], list[Type]] = {}
    for node in distinct(protocol.roles):
        if isinstance(node, _EXPRESSIONS) and node.span.source.path == protocol.source.path:
            known = found.setdefault(_place(node.span), [])
            if node.type not in known:
                known.append(node.type)
    return found


def _place(span: Span) -> tuple[int, ...]:
    return span.line, span.column, span.end_line, span.end_column


def _offsets(span: Span) -> tuple[int, int]:
    def offset(line: int, column: int) -> int:
        return sum(len(text) + 1 for text in span.source.lines[: line - 1]) + column - 1

    return offset(span.line, span.column), offset(span.end_line, span.end_column)


def _written(span: Span) -> str:
    start, end = _offsets(span)
    return span.source.text[start:end]


def _words(span: Span) -> str:
    """Return the code at a place on one line, without comments."""
    return " ".join(re.sub("#.*", "", _written(span)).split())
