"""Linearization points as ghost state: a pass over the checked tree, before lowering.

An operation has a *key*: its identifier with `by`, and otherwise its node. The ghosts of a claim
are the variables of its object, the operations that are `invoked`, and the answers that have been
`linearized`. A mark runs the object's handler on these. The obligation is that every output was
linearized, and that an operation has one answer.

**Why that proves linearizability.** A mark only acts on an operation that has begun. An update
leaves `invoked` with its mark, so it is applied once; a read-only operation collects the answers
that it could have had. The first output of an operation is among those of the marks so far, so one
of these marks lies between its request and its answer. Ordering the operations by these marks, with
the unanswered updates that were marked, gives an execution of the object that respects real time.

**A mark in a loop** acts only on reads. Such a mark changes neither the object nor `invoked`, and
only adds to `linearized`, which the checker lets no iteration read, or change by an answer. So
these marks commute, and making them all at once equals making them one by one, in any order. The
argument above applies.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import reduce
from itertools import combinations_with_replacement, count, product
from typing import Any, Literal, cast

from msgspec.structs import replace

from accordant.typecheck.claims.objects import is_read
from accordant.typecheck.tree import checked, types, walk
from accordant.typecheck.tree.checked import Expression, Statement

type _Signature = checked.Request | checked.Output
type _Word = Literal["invoked", "linearized", "answered"]


def lemma_name(claim: str) -> str:
    """Return the name of the invariant that describes the ghosts of a claim."""
    return f"bookkeeping of {claim}"


def ghost_of(variable: checked.Variable) -> checked.Variable:
    """Return the ghost of the protocol that stands for a variable of an object."""
    return replace(variable, role=None, name=f"{variable.role}.{variable.name}", kind="ghost")


def as_ghost_code[T](node: T, object_: checked.Role) -> T:
    """Return part of a tree with ghosts in place of the object's variables."""

    def rule(part: Any) -> Any:
        if not isinstance(part, checked.Read | checked.Assign | checked.Clear):
            return part
        if part.variable.role != object_.type:
            return part
        part = replace(part, variable=ghost_of(part.variable))
        return replace(part, node=None) if isinstance(part, checked.Read) else part

    return walk.mapped(node, rule)


def with_marks(protocol: checked.Protocol) -> checked.Protocol:
    """Return a protocol without `Linearize` and `Operation`, with their ghosts and obligations."""
    for claim in protocol.linearizables:
        protocol = Marks(protocol, claim).applied()
    for object_ in protocol.objects:
        rest = replace(protocol, objects=())
        if any(
            isinstance(node, checked.Read | checked.Assign | checked.Clear)
            and node.variable.role == object_.type
            for node in checked.walk(rest)
        ):
            ghosts = (*protocol.ghosts, *map(ghost_of, object_.variables))
            protocol = replace(as_ghost_code(protocol, object_), ghosts=ghosts)
    return protocol


@dataclass(frozen=True, slots=True)
class Table:
    """A ghost with rows of a key and the other fields of a request or output."""

    word: _Word
    subject: _Signature
    key: types.Type
    fields: tuple[checked.Field, ...]
    variable: checked.Variable


class Marks:
    """The ghosts, statements and formulas of one claim."""

    def __init__(self, protocol: checked.Protocol, claim: checked.Linearizable) -> None:
        self._protocol, self._claim, self._span = protocol, claim, claim.span
        self._numbers = count(-1, -1)  # those of the spec's bindings are not negative
        (object_,) = (one for one in protocol.objects if one.type == claim.object)
        self._handlers = {
            handler.event.request.name: handler
            for handler in object_.handlers
            if isinstance(handler.event, checked.RequestEvent)
        }
        self._faulty = {byzantine.role for byzantine in protocol.byzantine}
        subjects: tuple[_Signature, ...] = (*claim.requests, *claim.outputs)
        keys: list[types.Type] = [role for one in subjects for role in one.roles]
        if claim.by is not None:
            keys = [field.type for field in claim.requests[0].fields if field.name == claim.by]
        self._keys = tuple(dict.fromkeys(keys))
        wanted: list[tuple[_Word, _Signature]] = [("invoked", r) for r in claim.requests]
        wanted += [("linearized", output) for output in claim.outputs]
        wanted += [("answered", output) for output in claim.outputs if claim.by is None]
        self.tables = {
            (word, subject.name, key): self._table(word, subject, key)
            for word, subject in wanted
            for key in self._keys
            if self._occurs(word, subject, key)
        }
        self.ghosts = [table.variable for table in self.tables.values()]
        if claim.by is not None:
            self._begun = self._ghost(f"begun in {claim.name}", types.SetType(self._keys[0]))
            self.ghosts.append(self._begun)

    def applied(self) -> checked.Protocol:
        """Return the protocol with the claim's assumption, and with its ghosts if they are used."""
        protocol, claim = self._protocol, self._claim
        used = {
            type(node)
            for node in checked.walk(protocol)
            if isinstance(node, checked.Linearize | checked.Operation) and node.claim == claim.name
        }
        roles = tuple(
            replace(role, handlers=tuple(self._handler(role, h, bool(used)) for h in role.handlers))
            for role in protocol.roles
        )
        protocol = replace(protocol, roles=roles)
        if not used:
            return protocol
        lemma = self._all(self._bookkeeping())
        added = [checked.Property("invariant", lemma_name(claim.name), lemma, None, claim.span)]
        if checked.Linearize in used:
            body = self._all(self._obligations())
            added.append(checked.Property("safety", claim.name, body, claim.doc, claim.span))
        protocol = walk.mapped(protocol, self._desugared)
        ghosts, properties = (*protocol.ghosts, *self.ghosts), (*protocol.properties, *added)
        # A set or map inside a row is a computed value, which needs the engines for integers.
        nested = any(types.has_collection(f.type) for t in self.tables.values() for f in t.fields)
        integers = protocol.integers or nested
        return replace(protocol, ghosts=ghosts, properties=properties, integers=integers)

    # --- the ghosts ----------------------------------------------------------------------------

    def _reads_only(self, request: checked.Request) -> bool:
        return is_read(self._handlers[request.name])

    def _answers(self, request: checked.Request) -> set[str]:
        body = walk.all_statements(self._handlers[request.name].body)
        return {one.output.name for one in body if isinstance(one, checked.Emit)}

    def _requests(self, key: types.Type) -> list[checked.Request]:
        return [r for r in self._claim.requests if self._claim.by is not None or key in r.roles]

    def _occurs(self, word: _Word, subject: _Signature, key: types.Type) -> bool:
        if word == "linearized":
            return any(subject.name in self._answers(r) for r in self._requests(key))
        return self._claim.by is not None or key in subject.roles

    def _ghost(self, name: str, type_: types.Type) -> checked.Variable:
        return checked.Variable(None, name, type_, "ghost", None, None, self._span)

    def _table(self, word: _Word, subject: _Signature, key: types.Type) -> Table:
        fields = tuple(field for field in subject.fields if field.name != self._claim.by)
        row = types.RecordType(subject.name, tuple((f.name, f.type) for f in fields), self._span)
        type_: types.Type = types.SetType(key)
        if fields:
            rows = types.OptionType(row) if word == "invoked" else types.SetType(row)
            type_ = types.MapType(key, rows)
        name = f"{word} {subject.name}" + f" at {key}" * (len(self._keys) > 1)
        return Table(word, subject, key, fields, self._ghost(name, type_))

    def _tables(self, key: types.Type, *words: _Word) -> list[Table]:
        return [t for t in self.tables.values() if t.key == key and t.word in words]

    def _entry(self, table: Table, key: Expression) -> checked.Lookup:
        type_ = table.variable.type
        assert isinstance(type_, types.MapType)
        whole = checked.Read(None, table.variable, self._span)
        return checked.Lookup(type_.value, whole, key, self._span)

    def _row(self, table: Table, parts: Sequence[Expression]) -> checked.RecordValue:
        fields = tuple((field.name, field.type) for field in table.fields)
        type_ = types.RecordType(table.subject.name, fields, self._span)
        return checked.RecordValue(type_, tuple(parts), self._span)

    def _has(self, table: Table, key: Expression, parts: Sequence[Expression]) -> Expression:
        """Return the formula that a table has a row."""
        span = self._span
        if not table.fields:
            return checked.Member(key, checked.Read(None, table.variable, span), span)
        entry, row = self._entry(table, key), self._row(table, parts)
        if isinstance(entry.type, types.OptionType):
            return checked.Compare("=", entry, checked.SomeValue(entry.type, row, span), span)
        return checked.Member(row, entry, span)

    def _add(self, table: Table, key: Expression, parts: Sequence[Expression]) -> Statement:
        span = self._span
        if not table.fields:
            return checked.Assign(table.variable, (), "add", key, span)
        type_, row = self._entry(table, key).type, self._row(table, parts)
        if isinstance(type_, types.OptionType):
            some = checked.SomeValue(type_, row, span)
            return checked.Assign(table.variable, (key,), "set", some, span)
        return checked.Assign(table.variable, (key,), "add", row, span)

    def _forget(self, table: Table, key: Expression) -> Statement:
        """Return the statement that removes the rows of a key."""
        span = self._span
        if not table.fields:
            return checked.Assign(table.variable, (), "remove", key, span)
        entry = self._entry(table, key)
        if isinstance(entry.type, types.OptionType):
            none = checked.NoneValue(entry.type, span)
            return checked.Assign(table.variable, (key,), "set", none, span)
        assert isinstance(entry.type, types.SetType)
        empty = checked.SetValue(entry.type, (), span)
        return checked.Assign(table.variable, (key,), "set", empty, span)

    def _split[T](self, subject: _Signature, values: Sequence[T], node: T) -> tuple[T, list[T]]:
        """Return the key among the values of all fields, or else the node; and the other values."""
        pairs = list(zip(subject.fields, values, strict=True))
        key = next((value for field, value in pairs if field.name == self._claim.by), node)
        return key, [value for field, value in pairs if field.name != self._claim.by]

    def _joined[T](self, subject: _Signature, key: T, others: Sequence[T]) -> tuple[T, ...]:
        rest = iter(others)
        return tuple(key if f.name == self._claim.by else next(rest) for f in subject.fields)

    # --- formulas ------------------------------------------------------------------------------

    def _local(self, name: str, type_: types.Type) -> checked.Local:
        binding = checked.Binding(name, type_, next(self._numbers), self._span)
        return checked.Local(binding, self._span)

    def _locals(self, table: Table) -> list[checked.Local]:
        return [self._local(field.name, field.type) for field in table.fields]

    def _all(self, parts: Iterator[Expression] | Sequence[Expression]) -> Expression:
        true: Expression = checked.BoolValue(True, self._span)
        return reduce(lambda a, b: checked.Logical("and", a, b, self._span), parts, true)

    def _any(self, parts: Iterator[Expression] | Sequence[Expression]) -> Expression:
        false: Expression = checked.BoolValue(False, self._span)
        return reduce(lambda a, b: checked.Logical("or", a, b, self._span), parts, false)

    def _bound(
        self, kind: Literal["forall", "exists"], names: Sequence[checked.Local], body: Expression
    ) -> Expression:
        bindings = tuple(name.binding for name in names)
        return checked.Quantified(kind, bindings, body, self._span) if names else body

    def _rule(
        self, names: Sequence[checked.Local], given: Sequence[Expression], then: Expression
    ) -> Expression:
        body = checked.Logical("implies", self._all(given), then, self._span)
        return self._bound("forall", names, body)

    def _same(
        self, one: Table, left: Sequence[Expression], other: Table, right: Sequence[Expression]
    ) -> Expression:
        if one.subject != other.subject:
            return checked.BoolValue(False, self._span)
        pairs = zip(left, right, strict=True)
        return self._all(checked.Compare("=", a, b, self._span) for a, b in pairs)

    def _recorded(
        self, table: Table, key: Expression, parts: Sequence[Expression | None]
    ) -> Expression:
        """Return `requested` or `output` for a row; the outputs of faulty nodes do not count."""
        subject, span = table.subject, self._span
        arguments = self._joined(subject, cast("Expression | None", key), parts)
        if isinstance(subject, checked.Request) or self._faulty.isdisjoint(subject.roles):
            return checked.Sent(subject, arguments, None, None, span)
        found = []
        for role in subject.roles:
            node = self._local("node", role)
            event = checked.Sent(subject, arguments, node, None, span)
            found.append(self._bound("exists", [node], self._all([event, *self._correct(node)])))
        return self._any(found)

    def _correct(self, node: Expression) -> list[Expression]:
        faulty = checked.IsFaulty(node, self._span)
        return [checked.Not(faulty, self._span)] if node.type in self._faulty else []

    def _unique(
        self,
        tables: Sequence[Table],
        has: Callable[[Table, Expression, Sequence[Expression]], Expression],
        given: Callable[[Expression], Sequence[Expression]] = lambda key: (),
    ) -> Iterator[Expression]:
        """Yield that the tables together have at most one row for a key."""
        for one, other in combinations_with_replacement(tables, 2):
            key, left, right = self._local("key", one.key), self._locals(one), self._locals(other)
            both = [has(one, key, left), has(other, key, right), *given(key)]
            yield self._rule([key, *left, *right], both, self._same(one, left, other, right))

    def _obligations(self) -> Iterator[Expression]:
        """Yield that each output was linearized, and that an operation has one answer."""
        by = self._claim.by is not None
        for key_type in self._keys:
            answers = self._tables(key_type, "linearized" if by else "answered")
            for table in answers:
                key, row = self._local("key", key_type), self._locals(table)
                given = (self._recorded if by else self._has)(table, key, row)
                known = self.tables.get(("linearized", table.subject.name, key_type))
                then = self._any([] if known is None else [self._has(known, key, row)])
                yield self._rule([key, *row], [given], then)
            yield from self._unique(answers, self._recorded if by else self._has)

    def _bookkeeping(self) -> Iterator[Expression]:
        """Yield what holds of the ghosts wherever the marks are, so that no spec has to say it."""
        for key_type in self._keys:
            invoked = self._tables(key_type, "invoked")
            linearized = self._tables(key_type, "linearized")
            yield from self._unique(invoked, self._has)
            for one in invoked:
                assert isinstance(one.subject, checked.Request)
                reads = self._reads_only(one.subject)
                for other in self._tables(key_type, "linearized", "answered"):
                    possible = reads and other.subject.name in self._answers(one.subject)
                    if other.word == "answered" or not possible:
                        key, a, b = self._local("key", key_type), *map(self._locals, (one, other))
                        both = [self._has(one, key, a), self._has(other, key, b)]
                        yield self._rule([key, *a, *b], both, self._any([]))
            reading = [t for t in invoked if self._reads_only(cast(checked.Request, t.subject))]

            def settled(key: Expression, tables: list[Table] = reading) -> list[Expression]:
                return [checked.Not(self._any_row(table, key), self._span) for table in tables]

            yield from self._unique(linearized, self._has, settled)
            if self._claim.by is not None:
                yield from self._requested(invoked, linearized)
            for one, other in product(self._tables(key_type, "answered"), linearized):
                key, a, b = self._local("key", key_type), self._locals(one), self._locals(other)
                both = [self._has(one, key, a), self._has(other, key, b)]
                yield self._rule([key, *a, *b], both, self._same(one, a, other, b))

    def _any_row(self, table: Table, key: Expression) -> Expression:
        row = self._locals(table)
        return self._bound("exists", row, self._has(table, key, row))

    def _requested(
        self, invoked: Sequence[Table], linearized: Sequence[Table]
    ) -> Iterator[Expression]:
        """Yield how the ghosts relate to the history of requests."""
        span, key = self._span, self._local("key", self._keys[0])
        begun = checked.Member(key, checked.Read(None, self._begun, span), span)
        asked = {t.subject.name: self._recorded(t, key, [None] * len(t.fields)) for t in invoked}
        yield from self._unique(invoked, self._recorded)
        yield self._rule([key], [begun], self._any(list(asked.values())))
        for table in invoked:
            row = self._locals(table)
            has, requested = self._has(table, key, row), self._recorded(table, key, row)
            yield self._rule([key, *row], [has], requested)
            yield self._rule([key, *row], [requested], begun)
            if self._reads_only(cast(checked.Request, table.subject)):
                yield self._rule([key, *row], [requested], has)
        for table in linearized:
            row, name = self._locals(table), table.subject.name
            causes = [asked[r.name] for r in self._claim.requests if name in self._answers(r)]
            yield self._rule([key, *row], [self._has(table, key, row)], self._any(causes))

    def _operation(self, node: checked.Operation) -> Expression:
        """Return `invoked` or `linearized` as a formula over the ghosts."""
        word: _Word = "invoked" if isinstance(node.subject, checked.Request) else "linearized"
        given_key, given = self._split(node.subject, node.arguments, node.node)
        found = []
        for table in self.tables.values():
            if (table.word, table.subject.name) != (word, node.subject.name):
                continue
            if self._claim.by is None and given_key is not None and given_key.type != table.key:
                continue
            unknown = [self._local("key", table.key), *self._locals(table)]
            pairs = list(zip((given_key, *given), unknown, strict=True))
            key, *row = (name if value is None else value for value, name in pairs)
            free = [name for value, name in pairs if value is None]
            found.append(self._bound("exists", free, self._has(table, key, row)))

        def earlier(part: Any) -> Any:
            own = isinstance(part, checked.Read) and part.variable in self.ghosts
            return replace(part, old=True) if own else part

        formula = self._any(found)
        return walk.rewritten(formula, earlier) if node.old else formula

    # --- statements ----------------------------------------------------------------------------

    def _desugared(self, node: Any) -> Any:
        if not isinstance(node, checked.Linearize | checked.Operation):
            return node
        if node.claim != self._claim.name:
            return node
        return self._operation(node) if isinstance(node, checked.Operation) else self._mark(node)

    def _if(self, condition: Expression, body: Sequence[Statement]) -> Statement:
        return checked.If((checked.Branch(condition, tuple(body), self._span),), (), self._span)

    def _mark(self, mark: checked.Linearize) -> Statement:
        """Return the statement that applies an invoked operation to the object."""
        key_type = mark.operation.type if self._claim.by is None else self._keys[0]
        key, branches = self._local("key", key_type), []
        for table in self._tables(key_type, "invoked"):
            request, row = cast(checked.Request, table.subject), self._locals(table)
            if mark.in_loop and not self._reads_only(request):
                continue
            handler = self._handlers[request.name]
            assert isinstance(handler.event, checked.RequestEvent)
            if not row:
                condition = self._has(table, key, ())
            else:
                patterns = tuple(checked.BindPattern(name.binding) for name in row)
                pattern = checked.TuplePattern(self._row(table, row).type, patterns)
                condition = checked.Match(self._entry(table, key), pattern, mark.span)
            values = zip(handler.event.patterns, self._joined(request, key, row), strict=True)
            body: list[Statement] = [checked.Let(p, value, mark.span) for p, value in values]
            body += walk.rewritten(handler.body, lambda part: self._linearized(part, key))
            body += [] if self._reads_only(request) else [self._forget(table, key)]
            branches.append(checked.Branch(condition, tuple(body), mark.span))
        named = checked.Let(checked.BindPattern(key.binding), mark.operation, mark.span)
        chosen = checked.If(tuple(branches), (), mark.span)
        procedure = checked.Procedure("linearize", (), (), None, mark.span)
        return checked.Perform(procedure, (), (named, chosen), mark.span)

    def _linearized(self, node: Any, key: Expression) -> Any:
        """Record an output of the object; one with another identifier answers nothing."""
        if not isinstance(node, checked.Emit):
            return node
        own, row = self._split(node.output, node.arguments, key)
        table = self.tables["linearized", node.output.name, key.type]
        return self._if(checked.Compare("=", own, key, self._span), [self._add(table, key, row)])

    def _handler(self, role: checked.Role, handler: checked.Handler, used: bool) -> checked.Handler:
        """Return a handler that also records the requests and outputs of operations."""
        event, body = handler.event, handler.body
        node = checked.SelfNode(role.type, self._span)
        if used and self._claim.by is None:
            body = walk.rewritten(body, lambda part: self._answered(part, node))
        if isinstance(event, checked.RequestEvent) and event.request.name in self._handlers:
            named = [self._named(pattern) for pattern in event.patterns]
            event = replace(event, patterns=tuple(pattern for pattern, _ in named))
            key, row = self._split(event.request, [value for _, value in named], node)
            key_type = role.type if self._claim.by is None else self._keys[0]
            table = self.tables["invoked", event.request.name, key_type]
            body = (*self._begin(table, key, row, used), *body)
        return replace(handler, event=event, body=body)

    def _named(self, pattern: checked.Pattern) -> tuple[checked.Pattern, Expression]:
        """Return a pattern that ignores nothing, and the value that it matches."""
        if isinstance(pattern, checked.BindPattern):
            return pattern, checked.Local(pattern.binding, self._span)
        if isinstance(pattern, checked.IgnorePattern):
            return self._named(checked.BindPattern(self._local("field", pattern.type).binding))
        named = [self._named(part) for part in pattern.parts]
        whole = replace(pattern, parts=tuple(part for part, _ in named))
        parts = tuple(value for _, value in named)
        if isinstance(pattern.type, types.RecordType):
            return whole, checked.RecordValue(pattern.type, parts, self._span)
        return whole, checked.TupleValue(pattern.type, parts, self._span)

    def _begin(
        self, table: Table, key: Expression, row: Sequence[Expression], used: bool
    ) -> Iterator[Statement]:
        span, add = self._span, self._add(table, key, row)
        if self._claim.by is None:
            if used:
                earlier = self._tables(table.key, "invoked", "linearized", "answered")
                yield from (*(self._forget(one, key) for one in earlier), add)
            return
        rules = []
        for other in self._tables(table.key, "invoked"):
            own = self._locals(other)
            given = self._recorded(other, key, own)
            rules.append(self._rule(own, [given], self._same(table, row, other, own)))
        yield checked.Assume(self._all(rules), span)
        if used:
            begun = checked.Member(key, checked.Read(None, self._begun, span), span)
            note = checked.Assign(self._begun, (), "add", key, span)
            yield self._if(checked.Not(begun, span), [note, add])

    def _answered(self, statement: Any, node: checked.SelfNode) -> Any:
        """Follow an output by the end of the node's operation: it can have no other answer."""
        if not isinstance(statement, checked.Emit):
            return statement
        table = self.tables.get(("answered", statement.output.name, node.type))
        if table is None:
            return statement
        noted = [self._add(table, node, statement.arguments)]
        for one in self._tables(node.type, "invoked", "linearized"):
            if one.subject != table.subject:
                noted.append(self._forget(one, node))
            elif one.fields:
                entry, row = self._entry(one, node), self._row(one, statement.arguments)
                assert isinstance(entry.type, types.SetType)
                others = checked.Changed(entry.type, entry, "remove", row, self._span)
                noted.append(
                    checked.Assign(one.variable, (node,), "difference", others, self._span)
                )
        body = [statement, self._if(self._all(self._correct(node)), noted)]
        return self._if(checked.BoolValue(True, statement.span), body)
