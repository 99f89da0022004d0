"""The edits that `accordant coverage` tries: each changes one place in the text of a spec's code.

Safety hardly ever notices code that does less, so such edits would only be noise. None of these
deletes a send, an output, a timer or an `await`, or makes a handler give up more often. Times are
left alone for the same reason, and ghosts since they are part of the claims.

An edit need not compile. A test may be the reason why an option has a value, for example.

Naming a value removes no edit. Where a name is used, its value gets the edits that it would get if
it were written there. They are made in its definition. If the name has several uses, a claim about
one would hide the others, so each use is also replaced by an edited copy of the value.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Final, Literal

from accordant.diagnostics import Source, Span
from accordant.diagnostics.placed import preorder
from accordant.mutation.named_values import NamedValue, NamedValues
from accordant.mutation.places import (
    Place,
    Types,
    is_within,
    offsets,
    on_one_line,
    place_of,
    types_of,
    words,
    written,
)
from accordant.syntax import tree
from accordant.typecheck.names.mentions import mentions
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import BOOL, INT, EnumType, OptionType
from accordant.typecheck.values.keyword_arguments import as_keyword

type Kind = Literal["condition", "assignment", "durable", "amount", "boolean", "member", "jump"]
type Block = Sequence[tree.Statement]

_OTHER_MEMBERS: Final = 2
"""How many other members of an enum are tried in one place."""

_NAMES_FOLLOWED: Final = 6
"""How many names lead from a use to an edit at most. Each can double the number of copies."""

_COMPUTED: Final = (tree.BinaryExpression, tree.IntLiteral)
"""A `let` of these is changed as a whole, even if only conditions read it."""

_WRAPPERS: Final = (
    tree.SomeExpression,
    tree.KeywordArgument,
    tree.ConditionalExpression,
    tree.AwaitExpression,
)
"""The values that are only edited in their parts."""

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

    An edit of a function `may_be_in_claims` alone, and is then no edit of the code. If the
    replacement is an edited copy of a named value, the `origins` are the places that it copies.
    """

    kind: Kind
    span: Span
    replacement: str
    words: str
    may_be_in_claims: bool = False
    origins: tuple[Span, ...] = ()

    @property
    def place(self) -> Place:
        """The lines and columns of the `span`."""
        return place_of(self.span)

    @property
    def original(self) -> str:
        """The text that is replaced, as it is written."""
        return written(self.span)

    @property
    def spans(self) -> tuple[Span, ...]:
        """The places at which a mark accepts the edit."""
        return (self.span, *self.origins)

    def in_same_lines(self) -> Edit:
        """Return the same edit in a form that moves no line. Outlines are named by their lines."""
        ends = "\n" * (self.original.count("\n") - self.replacement.count("\n"))
        if not ends:
            return self
        is_statement = self.kind in ("assignment", "durable", "jump")
        padded = self.replacement + ends if is_statement else f"({self.replacement}{ends})"
        return replace(self, replacement=padded)

    def applied(self) -> Source:
        """Return the spec with this edit."""
        source = self.span.source
        start, end = offsets(self.span)
        return Source(source.path, source.text[:start] + self.replacement + source.text[end:])


@dataclass(frozen=True, slots=True)
class Unit:
    """A handler, a routine, a function, or a declaration of state or a type, with its `edits`."""

    title: str
    span: Span
    edits: tuple[Edit, ...]


def units(spec: tree.Protocol, protocol: checked.Protocol, ignored: frozenset[str]) -> list[Unit]:
    """Return the parts of a spec's own file that can be edited, in the order of the file.

    The arguments of the `ignored` outputs are not edited.
    """
    fixed = {"now", *(one.name for one in protocol.questions if one.setting)}
    ghosts = {ghost.name for ghost in protocol.ghosts}
    editor = _Editor(types_of(protocol), NamedValues(spec), fixed, ghosts, ignored)
    found: list[Unit] = []
    shared: list[Span] = []
    for declaration in spec.declarations:
        if declaration.span.source.path != protocol.source.path:
            continue
        if isinstance(declaration, tree.RoleDeclaration) and not declaration.sequential:
            own = {v.name.text for v in declaration.variables if v.kind == "ghost"}
            found += _of_role(declaration, replace(editor, ghosts=ghosts | own))
            shared += (function.span for function in declaration.functions)
        elif isinstance(declaration, tree.FunctionDeclaration):
            edits = editor.function(declaration)
            found.append(Unit(declaration.name.text, declaration.span, tuple(edits)))
            shared.append(declaration.span)
        elif isinstance(declaration, tree.RecordDeclaration | tree.UnionDeclaration):
            edits = editor.defaults(declaration)
            found.append(Unit(declaration.name.text, declaration.span, tuple(edits)))
            shared.append(declaration.span)
    found = [unit for unit in found if unit.span.source.path == protocol.source.path]
    return sorted(_regrouped(found, shared), key=lambda unit: unit.span.line)


def _regrouped(found: Sequence[Unit], shared: Sequence[Span]) -> Iterator[Unit]:
    """Yield each unit with the edits of its own text. Claims can use the `shared` ones too."""
    same: dict[tuple[Place, str], Edit] = {}
    for edit in (edit for unit in found for edit in unit.edits):
        same.setdefault((edit.place, edit.replacement), edit)
    for unit in found:
        own = (edit for edit in same.values() if is_within(edit.span, unit.span))
        edits = (replace(edit, may_be_in_claims=unit.span in shared) for edit in own)
        yield replace(unit, edits=tuple(sorted(edits, key=lambda edit: edit.span.line)))


def _of_role(role: tree.RoleDeclaration, editor: _Editor) -> Iterator[Unit]:
    name = role.name.text
    if role.durable_state is not None:
        edit = Edit("durable", role.durable_state, "", "delete `durable state`")
        yield Unit(name, role.durable_state, (edit,))
    for variable in role.variables:
        span = variable.span
        if span.text.startswith("durable "):
            word = Span(span.source, span.line, span.column, span.line, variable.name.span.column)
            change = f"delete `durable` from `{variable.name.text}`"
            yield Unit(name, span, (Edit("durable", word, "", change),))
    for function in role.functions:
        edits = editor.function(function)
        yield Unit(f"{name}.{function.name.text}", function.span, tuple(edits))
    for routine in (*role.procedures, *role.operations):
        yield Unit(f"{name}.{routine.name.text}", routine.span, tuple(editor.routine(routine)))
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
    """Finds the edits in one role. Values that mention one of the `times` stay as they are.

    While it edits a copy of a named value, `copying` has the changes that the copy needs anyway.
    `depth` counts the names that it has followed. The `last_jumps` of a routine lead where the
    code would continue without them.
    """

    types: Types
    named: NamedValues
    times: set[str]
    ghosts: set[str]
    ignored: frozenset[str]
    copying: tuple[tuple[Span, str], ...] | None = None
    depth: int = 0
    last_jumps: frozenset[Place] = frozenset()

    def handler(self, handler: tree.Handler) -> Iterator[Edit]:
        if handler.guard is not None:
            yield from self._condition(handler.guard, to=True)
            yield from self._inside(handler.guard)
        yield from self._body(handler.body)

    def routine(self, routine: tree.ProcedureDeclaration) -> Iterator[Edit]:
        yield from self.defaults(routine.parameters)
        yield from self._body(routine.body)

    def function(self, function: tree.FunctionDeclaration) -> Iterator[Edit]:
        if function.kind == "function":
            yield from self.defaults(function.parameters)
            yield from self._operands(function.body, to=True)
            yield from self._parts(function.body)
            yield from self._inside(function.body)

    def defaults(self, declared: object) -> Iterator[Edit]:
        """Yield the changes of the values that some fields or parameters have by default."""
        for node in preorder(declared):
            if isinstance(node, tree.Parameter) and node.default is not None:
                yield from self._value(node.default)

    def _body(self, body: Block) -> Iterator[Edit]:
        loops = (node for node in preorder(tuple(body)) if isinstance(node, tree.For | tree.While))
        last = [one for one in _last_statements(body) if isinstance(one, tree.Return)]
        ends = (one for loop in loops for one in _last_statements(loop.body))
        continues = (one for one in ends if isinstance(one, tree.Jump) and one.word == "continue")
        jumps: list[tree.Return | tree.Jump] = [*last, *continues]
        places = frozenset(place_of(jump.span) for jump in jumps)
        return replace(self, last_jumps=places)._block(body, ())

    def _block(self, body: Block, after: Block) -> Iterator[Edit]:
        """Yield the edits in some statements, which those of `after` follow."""
        for position, statement in enumerate(body):
            if not self._is_ghost(statement):
                yield from self._statement(statement, (*body[position + 1 :], *after))

    def _statement(self, statement: tree.Statement, after: Block) -> Iterator[Edit]:
        match statement:
            case tree.If():
                yield from self._branches(statement, after)
            case tree.Match():
                yield from self._parts(statement.subject)
                yield from self._inside(statement.subject)
                for case in statement.cases:
                    if case.guard is not None:
                        yield from self._condition(case.guard, to=True)
                        yield from self._inside(case.guard)
                    yield from self._block(case.body, after)
            case tree.For():
                yield from self._parts(statement.domain)
                yield from self._inside(statement.domain)
                yield from self._block(statement.body, ())
            case tree.While():
                yield from self._operands(statement.condition, to=True)
                yield from self._inside(statement.condition)
                yield from self._block(statement.body, after)
            case tree.Try():
                yield from self._block(statement.body, after)
                yield from self._block(statement.otherwise, after)
            case _:
                yield from self._simple(statement)
                yield from self._inside(statement)

    def _simple(self, statement: tree.Statement) -> Iterator[Edit]:
        span = statement.span
        match statement:
            case tree.Assign() | tree.Clear() | tree.Become():
                yield Edit("assignment", span, "pass", f"delete `{words(span)}`")
            case tree.Jump() | tree.Return() if place_of(span) not in self.last_jumps:
                yield Edit("jump", span, "pass", f"delete `{words(span)}`")
        match statement:
            case tree.Require(condition=condition) | tree.Clear(condition=condition):
                yield from self._condition(condition, to=True)
            case tree.Pick(domain=domain, condition=wanted):
                yield from self._parts(domain)
                if wanted is not None:
                    yield from self._condition(wanted, to=True)
            case tree.Assign(value=value):
                yield from self._value(value)
            case tree.Return(value=result) if result is not None:
                yield from self._value(result)
            case tree.Let(value=value):
                yield from (
                    self._value(value) if isinstance(value, _COMPUTED) else self._parts(value)
                )
            case tree.Send(message=sent) | tree.Reply(message=sent) | tree.Broadcast(message=sent):
                yield from self._arguments(sent.arguments)
            case tree.OutputStatement(output=output) if output.name.text not in self.ignored:
                yield from self._arguments(output.arguments)
            case tree.Perform(call=tree.CallExpression(arguments=given)):
                yield from self._arguments(given)
            case tree.Arm(timer=timer):
                yield from self._arguments(timer.arguments)

    def _inside(self, node: object) -> Iterator[Edit]:
        """Yield the edits of the conditions and calls anywhere in an expression or a statement."""
        for part in preorder(node):
            match part:
                case tree.ConditionalExpression(condition=condition):
                    yield from self._condition(condition, to=True)
                    yield from self._condition(condition, to=False)
                case tree.FirstExpression() | tree.Comprehension() | tree.Generator():
                    if part.condition is not None:
                        yield from self._condition(part.condition, to=True)
                case tree.AwaitExpression(call=tree.CallExpression() as call):
                    if call.function.text != "sleep":
                        yield from self._arguments(call.arguments)
                case tree.NameExpression() | tree.CallExpression():
                    yield from self._through(part, _Editor._inside)

    # --- named values -------------------------------------------------------------------------

    def _through(
        self, use: tree.Expression, edits_of: Callable[[_Editor, tree.Expression], Iterator[Edit]]
    ) -> Iterator[Edit]:
        """Yield the edits of the value that a name or a call stands for, if it does."""
        if (named := self.named.of(use)) is None or self.depth == _NAMES_FOLLOWED:
            return
        inner = replace(self, depth=self.depth + 1)
        if self.copying is None:
            yield from edits_of(inner, named.value)
        if (named.is_shared or self.copying is not None) and named.can_be_copied:
            changes = (*self._given(use, named), *self.named.renamings(named))
            for edit in edits_of(replace(inner, copying=changes), named.value):
                copy = written(named.value.span, ((edit.span, edit.replacement), *changes))
                change = f"{edit.words} in `{words(use.span)}`"
                replacement = f"({on_one_line(copy)})"
                yield Edit(edit.kind, use.span, replacement, change, origins=edit.spans)

    def _given(self, use: tree.Expression, named: NamedValue) -> Iterator[tuple[Span, str]]:
        """Yield the argument of a call for each place where its function reads a parameter."""
        if not isinstance(use, tree.CallExpression):
            return
        given = {one.name.text: one.default for one in named.parameters}
        for parameter, argument in zip(named.parameters, use.arguments, strict=False):
            keyword = self._keyword(argument)
            given[(keyword or parameter).name.text] = keyword.value if keyword else argument
        reads = (node for node in preorder(named.value) if isinstance(node, tree.NameExpression))
        calls = (node for node in preorder(named.value) if isinstance(node, tree.CallExpression))
        keywords = (self._keyword(argument) for call in calls for argument in call.arguments)
        labels = {place_of(keyword.name.span) for keyword in keywords if keyword is not None}
        for read in reads:
            value = given.get(read.name.text)
            if value is not None and place_of(read.span) not in labels:
                yield read.span, f"({self._text(value.span)})"

    def _text(self, span: Span) -> str:
        """Return the code at a place, for use in a replacement."""
        return written(span, self.copying or ())

    # --- conditions ---------------------------------------------------------------------------

    def _branches(self, statement: tree.If, after: Block) -> Iterator[Edit]:
        """Yield the edits that take a branch more or less often, where that does more."""
        otherwise = statement.otherwise or ()
        for position, branch in enumerate(statement.branches):
            later = statement.branches[position + 1 :]
            other = [*(one for arm in later for one in arm.body), *otherwise]
            is_alone = not other and len(branch.body) == 1
            if _exits(branch.body) and not _exits(other):
                other += after
            for taken, to in ((branch.body, True), (other, False)):
                if not self._gives_up(taken):
                    yield from self._condition(branch.condition, to=to)
            yield from self._inside(branch.condition)
            # Deleting the jump of `if c: return` is the same as treating `c` as false.
            is_skipped = is_alone and not self._gives_up(other)
            inner = self._block(branch.body, after)
            yield from (edit for edit in inner if not (is_skipped and _deletes(edit, branch.body)))
        yield from self._block(otherwise, after)

    def _gives_up(self, body: Block) -> bool:
        """Whether a branch does nothing, or only refuses."""
        match [statement for statement in body if not self._is_ghost(statement)]:
            case [] | [tree.Jump(), *_]:
                return True
            case [tree.Return(value=None | tree.NoneLiteral() | tree.BoolLiteral(value=False)), *_]:
                return True
        return False

    def _condition(self, condition: tree.Expression, *, to: bool) -> Iterator[Edit]:
        """Yield the edits that make a condition true more often, or false."""
        yield from self._forced(condition, to=to)
        yield from self._named_operands(condition, to=to)

    def _operands(self, condition: tree.Expression, *, to: bool) -> Iterator[Edit]:
        """Yield those of them that leave a part of the condition."""
        yield from self._parts_forced(condition, to=to)
        yield from self._named_operands(condition, to=to)

    def _named_operands(self, condition: tree.Expression, *, to: bool) -> Iterator[Edit]:
        """Yield the edits that drop an operand inside a named part of a condition."""
        match condition:
            case tree.BinaryExpression(operator="and" | "or"):
                yield from self._named_operands(condition.left, to=to)
                yield from self._named_operands(condition.right, to=to)
            case tree.UnaryExpression(operator="not"):
                yield from self._named_operands(condition.operand, to=not to)
            case tree.Quantifier():
                yield from self._named_operands(condition.body, to=to)
            case _:
                yield from self._through(condition, partial(_Editor._operands, to=to))

    def _forced(self, condition: tree.Expression, *, to: bool) -> Iterator[Edit]:
        """Yield the edits that force each written part of a condition, or else all of it."""
        if parts := [*self._parts_forced(condition, to=to)]:
            yield from parts
        elif not isinstance(condition, tree.BoolLiteral):
            span = condition.span
            if not to:  # the test stays, since the branch may need it to compile
                replacement = f"(false and ({self._text(span)}))"
                yield Edit("condition", span, replacement, f"treat `{words(span)}` as false")
            else:
                yield Edit("condition", span, "true", f"treat `{words(span)}` as true")

    def _parts_forced(self, condition: tree.Expression, *, to: bool) -> Iterator[Edit]:
        """Yield the edits that drop an operand of `and` to make it true, or of `or` for false."""
        match condition:
            case tree.BinaryExpression(operator="and") if _is_chain(condition):
                yield from self._links_dropped(condition) if to else ()
            case tree.BinaryExpression(operator="and") if to:
                yield from self._forced(condition.left, to=to)
                yield from self._forced(condition.right, to=to)
            case tree.BinaryExpression(operator="or") if not to:
                yield from self._forced(condition.left, to=to)
                yield from self._forced(condition.right, to=to)
            case tree.UnaryExpression(operator="not"):
                yield from self._parts_forced(condition.operand, to=not to)
            case tree.Quantifier():
                yield from self._parts_forced(condition.body, to=to)
            case tree.BinaryExpression(operator="and" | "or"):
                sides = (condition.left, condition.right)
                inner = [[*self._parts_forced(side, to=to)] for side in sides]
                if any(inner):
                    for side, edits in zip(sides, inner, strict=True):
                        yield from edits or self._forced(side, to=to)

    def _links_dropped(self, chain: tree.BinaryExpression) -> Iterator[Edit]:
        """Yield the edits that drop one comparison of a chain."""
        links: list[tree.Expression] = [chain]
        while isinstance(first := links[0], tree.BinaryExpression) and first.operator == "and":
            links[:1] = (first.left, first.right)
        for link in links:
            others = " and ".join(self._text(other.span) for other in links if other is not link)
            change = f"treat `{words(link.span)}` as true"
            yield Edit("condition", chain.span, f"({others})", change)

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

    def _keyword(self, argument: tree.Expression) -> tree.KeywordArgument | None:
        """Return an argument as `name=value`, unless the checker has read it as a comparison."""
        return None if place_of(argument.span) in self.types else as_keyword(argument)

    def _arguments(self, arguments: Sequence[tree.Expression]) -> Iterator[Edit]:
        return self._values([self._keyword(argument) or argument for argument in arguments])

    def _values(self, values: Sequence[tree.Expression]) -> Iterator[Edit]:
        for value in values:
            yield from self._value(value)

    def _value(self, value: tree.Expression) -> Iterator[Edit]:
        """Yield the changes of a value that is stored, passed or returned."""
        yield from self._changes(value)
        yield from self._parts(value)

    def _parts(self, value: tree.Expression) -> Iterator[Edit]:
        """Yield the changes of the values from which one is built, or among which it is chosen."""
        is_whole = any(self._changes(value))
        match value:
            case tree.SomeExpression(content=inner) | tree.KeywordArgument(value=inner):
                yield from self._value(inner)
            case tree.ConditionalExpression():
                yield from self._values((value.then, value.otherwise))
            case tree.TupleExpression(parts=parts):
                yield from self._values(parts)
            case tree.ListExpression(elements=elements) | tree.SetExpression(elements=elements):
                yield from self._values(elements)
            case tree.MapExpression(entries=entries):
                yield from self._values([part for entry in entries for part in entry])
            case tree.SetBuilder() | tree.ListBuilder() | tree.MapBuilder():
                yield from self._value(value.generator.element)
            case tree.CallExpression() if not is_whole:
                yield from self._arguments(value.arguments)
            case tree.BinaryExpression() if not is_whole:  # as in `log + [entry]`
                yield from self._parts(value.left)
                yield from self._parts(value.right)
            case tree.FieldExpression() | tree.IndexExpression() | tree.SliceExpression():
                yield from () if is_whole else self._parts(value.subject)
        yield from self._through(value, _Editor._parts)

    def _changes(self, value: tree.Expression) -> Iterator[Edit]:
        """Yield the changes of a number, a Boolean or a member of an enum as a whole."""
        if isinstance(value, _WRAPPERS):
            return
        types = self.types.get(place_of(value.span), [])
        for type_ in types:
            match type_:
                case EnumType():
                    yield from self._members(value, type_, "")
                case OptionType(content=EnumType() as enum):
                    yield from self._members(value, enum, "some ")
                case _ if type_ == BOOL and INT not in types:  # else it is a test of a range
                    yield from self._booleans(value)
                case _ if type_ == INT and self.times.isdisjoint(mentions(value)):
                    yield self._one_more(value)

    def _one_more(self, value: tree.Expression) -> Edit:
        if isinstance(value, tree.IntLiteral):
            return _changed("amount", value, str(value.value + 1))
        form = "{} + 1" if isinstance(value, _OPERANDS) else "({}) + 1"
        edit = _changed("amount", value, form.format(words(value.span)))
        return replace(edit, replacement=f"({form.format(self._text(value.span))})")

    def _booleans(self, value: tree.Expression) -> Iterator[Edit]:
        if isinstance(value, tree.BoolLiteral):
            yield _changed("boolean", value, "false" if value.value else "true")
        else:
            yield from [*self._parts_forced(value, to=True)] or [_changed("boolean", value, "true")]
            yield _changed("boolean", value, "false")
            yield from self._named_operands(value, to=True)

    def _members(self, value: tree.Expression, enum: EnumType, prefix: str) -> Iterator[Edit]:
        """Yield the members that follow a written one, or the first ones for another value."""
        members = enum.members
        if (member := self.named.resolved(value).span.text) in members:
            position = members.index(member)
            members = (*members[position + 1 :], *members[:position])
        for other in members[:_OTHER_MEMBERS]:
            yield _changed("member", value, prefix + other)


def _changed(kind: Kind, value: tree.Expression, replacement: str) -> Edit:
    return Edit(kind, value.span, replacement, f"change `{words(value.span)}` to `{replacement}`")


def _is_chain(condition: tree.BinaryExpression) -> bool:
    """Whether an `and` is written as `a < b < c`, so that its operands share their text."""
    left = condition.left.span
    return (left.end_line, left.end_column) > place_of(condition.right.span)[:2]


def _exits(body: Block) -> bool:
    return bool(body) and isinstance(body[-1], tree.Return | tree.Jump)


def _deletes(edit: Edit, body: Block) -> bool:
    """Whether an edit deletes the jump with which a block begins."""
    return edit.kind == "jump" and edit.place == place_of(body[0].span)


def _last_statements(body: Block) -> Iterator[tree.Statement]:
    """Yield the simple statements and loops after which a block ends."""
    for last in body[-1:]:
        blocks: list[Block] = []
        match last:
            case tree.If():
                blocks += (*(branch.body for branch in last.branches), last.otherwise or ())
            case tree.Match():
                blocks += (case.body for case in last.cases)
            case tree.Try():
                blocks += (last.body, last.otherwise)
            case _:
                yield last
        for block in blocks:
            yield from _last_statements(block)
