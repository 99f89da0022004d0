"""The code and formulas of one version, in the names and types of a composition.

Suppose that version 2 adds `urgent: bool = false` to `message Ship(order)`. The composition has one
message with both fields. The old `send Ship(order)` becomes `send Ship(order, false)`, and the old
handler `on Ship(order, _)`, which is what the runtime's conversion amounts to.

Where an enum has gained a member, old code must not see it. So an old `forall s: Status` is
restricted to the old members, and an old handler gets the guard that its message has none of the
new ones.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, cast

from msgspec import Struct
from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.typecheck.tree import checked, terms, types, walk
from accordant.typecheck.tree.checked import Expression
from accordant.upgrade.extension import Extension
from accordant.upgrade.result import incompatible

Signature = checked.Message | checked.Request | checked.Output | checked.Question | checked.Timer

OTHER: Final = "other "
"""Marks the variables, states and parameters that a migration reads in `old(…)`."""

UNIQUE: Final = 10**9
"""Bindings with this number or more were made for a composition, and are never renumbered."""


def owner_of(declared: Signature | checked.Variable) -> str:
    """Return the name of the role that a declaration belongs to; empty if there is none."""
    role = declared.role if isinstance(declared, checked.Timer | checked.Variable) else None
    return "" if role is None else role.name


@dataclass(slots=True)
class Translation:
    """What stands for each declaration of a version. Whatever is not listed stays as it is.

    `extension` is None for the new version, whose types are those of the composition. `states` has
    the roles whose state is a variable. `absent` are the values of the fields that the version
    lacks, by the composed name of the signature, and `fields` the composed names of its own, where
    they differ. `crossing`: it receives the other's messages.
    """

    extension: Extension | None = None
    variables: dict[tuple[str, str], checked.Variable] = field(default_factory=dict)
    signatures: dict[tuple[type, str, str], Signature] = field(default_factory=dict)
    states: dict[str, checked.Variable] = field(default_factory=dict)
    absent: dict[tuple[str, str], Expression] = field(default_factory=dict)
    fields: dict[tuple[str, str], str] = field(default_factory=dict)
    lost: set[str] = field(default_factory=set)  # objects and claims that the composition lacks
    crossing: bool = True
    numbers: Iterator[int] = field(default_factory=lambda: iter(()))
    _renumbered: dict[int, int] = field(default_factory=dict)

    def of[T](self, root: T) -> T:
        """Return a part of the version's checked tree. Raises `Incompatible`."""
        done: dict[int, Any] = {}

        def visit(node: Any) -> Any:
            if isinstance(node, tuple):
                return tuple(visit(part) for part in node if not self._is_lost_mark(part))
            if not isinstance(node, Struct):
                return node
            if type(node).__module__ == types.__name__:
                return node if self.extension is None else self.extension.image(node)  # type: ignore[arg-type]  # its module tells its kind
            if id(node) not in done:
                done[id(node)] = self._declared(node) or self._rule(
                    node, walk.with_fields(node, visit)
                )
            return done[id(node)]

        return cast(T, visit(root))

    def _is_lost_mark(self, node: object) -> bool:
        return isinstance(node, checked.Linearize) and node.claim in self.lost

    def _declared(self, node: object) -> object:
        if isinstance(node, checked.Variable):
            if owner_of(node) in self.lost:
                raise _lost(node.span)
            return self.variables.get((owner_of(node), node.name))
        if isinstance(node, Signature):
            return self.signatures.get((type(node), owner_of(node), node.name))
        return None

    def in_state(self, test: checked.InState) -> Expression:
        """Return `n is S`."""
        variable = self.states.get(str(test.node.type))
        if variable is None or test.state.startswith(OTHER):
            return test
        read = checked.Read(test.node, variable, test.span, test.old)
        return terms.equals(read, _member(variable, test.state, test.span))

    def become(self, role: str, state: str, span: Span) -> checked.Statement:
        """Return `become S`."""
        if (variable := self.states.get(role)) is None:
            return checked.Become(state, span)
        return checked.Assign(variable, (), "set", _member(variable, state, span), span)

    def block(self, role: str, body: Sequence[checked.Statement]) -> tuple[checked.Statement, ...]:
        """Return statements of a role."""
        return self._becoming(role, self.of(tuple(body)))

    def _becoming[T](self, role: str, node: T) -> T:
        def rule(part: object) -> object:
            if isinstance(part, checked.Become):
                return self.become(role, part.state, part.span)
            return part

        return walk.mapped(node, rule) if role in self.states else node

    def _rule(self, old: Any, node: Any) -> Any:
        """Finish a node whose parts are translated."""
        match node:
            case checked.InState():
                return self.in_state(node)
            case checked.Send() | checked.Broadcast():
                return replace(
                    node, arguments=self._made(old.message, node.message, node.arguments)
                )
            case checked.Emit():
                return replace(node, arguments=self._made(old.output, node.output, node.arguments))
            case checked.Operation() if node.claim in self.lost:
                raise _lost(node.span)
            case checked.Sent() | checked.Operation():
                given = self._by_name(old.subject, node.subject, node.arguments)
                return replace(
                    node, arguments=tuple(given.get(f.name) for f in node.subject.fields)
                )
            case _:
                return node if self.extension is None else self._old(old, node, self.extension)

    def _made(
        self, old: Signature, new: Signature, arguments: Sequence[Expression]
    ) -> tuple[Expression, ...]:
        given = self._by_name(old, new, arguments)
        return tuple(given.get(f.name) or self.absent[new.name, f.name] for f in new.fields)

    def _field_name(self, signature: Signature, own: checked.Field) -> str:
        """Return the name that a field of this version has in a composed signature."""
        return self.fields.get((signature.name, own.name), own.name)

    def _by_name(
        self, old: Signature, new: Signature, arguments: Sequence[Expression | None]
    ) -> dict[str, Expression]:
        """Return the given arguments by field; `some` of them where that has become an option."""
        wanted = {one.name: one.type for one in new.fields}
        found = {}
        for one, argument in zip(old.fields, arguments, strict=True):
            if argument is not None:
                name = self._field_name(new, one)
                optional = types.OptionType(argument.type)
                wraps = wanted[name] == optional
                found[name] = (
                    checked.SomeValue(optional, argument, argument.span) if wraps else argument
                )
        return found

    def _old(self, old: Any, node: Any, extension: Extension) -> Any:
        """Finish a node of the old version, where types may have grown."""
        match node:
            case checked.Binding() if node.number < UNIQUE:
                if node.number not in self._renumbered:
                    self._renumbered[node.number] = next(self.numbers)
                return replace(node, number=self._renumbered[node.number])
            case checked.ProtocolParameter() | checked.IntName():
                return extension.parameter(node)
            case checked.Function() | checked.Procedure():
                return replace(node, name=f"{node.name}_old")
            case checked.RecordValue():
                given = dict(zip(dict(old.type.fields), node.parts, strict=True))
                return replace(node, parts=extension.filled(node.type, given))
            case checked.UnionValue():
                case = _case(node.type, old.case)
                given = dict(zip(dict(old.case.fields), node.parts, strict=True))
                return replace(node, case=case, parts=extension.filled(case, given, node.type.name))
            case checked.IsCase():
                return replace(node, case=_case(node.subject.type, old.case))
            case checked.Content() if isinstance(node.subject.type, types.UnionType):
                return replace(node, type=_case(node.subject.type, old.type))
            case checked.FieldOf() if isinstance(node.subject.type, types.RecordType):
                return replace(node, index=list(dict(node.subject.type.fields)).index(node.name))
            case checked.TuplePattern(type=types.RecordType(fields=fields)):
                named = dict(zip(dict(old.type.fields), node.parts, strict=True))
                parts = (named.get(name) or checked.IgnorePattern(t) for name, t in fields)
                return replace(node, parts=tuple(parts))
            case checked.Every() if extension.changes(old.type):
                return _members(old.type.element, node.type.element, node.span)
            case checked.Range(domain=None) if extension.changes(old.binding.type):
                members = _members(old.binding.type, node.binding.type, node.binding.span)
                return replace(node, domain=members)
            case checked.Quantified():
                within = self._within(old.bindings, node.bindings, node.span)
                if node.kind == "forall":
                    return replace(node, body=terms.implies(within, node.body))
                return replace(node, body=terms.all_of((within, node.body), node.span))
            case checked.Comprehension():
                within = self._within(old.bindings, node.bindings, node.span)
                return replace(node, condition=terms.all_of((within, node.condition), node.span))
            case checked.EmptyMap() | checked.MapOf() if extension.changes(old.type):
                before = self.of(terms.default_of(terms.entries(old.type)[1], node.span))
                entry = terms.entries(node.type)[1]
                if not types.has_default(entry) or before != terms.default_of(entry, node.span):
                    message = f"the default of the entries of {old.type} has changed"
                    raise incompatible(message, node.span, "give added fields their type's default")
            case checked.AskValue() if extension.changes(old.type):
                message = f"the type of the answer to `{old.question.name}` has changed"
                raise incompatible(message, node.span, "use a new name for the changed type")
            case _:
                pass
        return node

    def _within(
        self, old: Sequence[checked.Binding], new: Sequence[checked.Binding], span: Span
    ) -> Expression:
        assert self.extension is not None
        pairs = zip(old, new, strict=True)
        return terms.all_of(
            (self.extension.is_old(checked.Local(b, span), a.type) for a, b in pairs), span
        )

    def handler(self, role: types.RoleType, handler: checked.Handler) -> checked.Handler:
        """Return a handler. It takes only events that its version can have, and sees its fields."""
        found, span = self._becoming(role.name, self.of(handler)), handler.span
        tests: list[Expression] = []
        if handler.state is not None and role.name in self.states:
            tests.append(
                self.in_state(checked.InState(checked.SelfNode(role, span), handler.state, span))
            )
            found = replace(found, state=None)
        old, new = signature_of(handler.event), signature_of(found.event)
        given: dict[int, Expression] = {}
        if old is not None and new is not None:
            assert not isinstance(found.event, checked.StartEvent | checked.RecoverEvent)
            own = dict(zip(old.fields, found.event.patterns, strict=True))
            named = {self._field_name(new, f): (f.type, pattern) for f, pattern in own.items()}
            patterns = tuple(
                self._received(new, one, named.get(one.name), tests, given) for one in new.fields
            )
            found = replace(found, event=replace(found.event, patterns=patterns))
        guard, body = (
            walk.substituted((found.guard, found.body), given)
            if given
            else (found.guard, found.body)
        )
        return replace(
            found, guard=terms.all_of((*tests, guard), span) if tests else guard, body=body
        )

    def _received(
        self,
        signature: Signature,
        field_: checked.Field,
        own: tuple[types.Type, checked.Pattern] | None,
        tests: list[Expression],
        given: dict[int, Expression],
    ) -> checked.Pattern:
        """Return the pattern for a field. Add the conditions on it, and the values of its names."""
        span, is_message = field_.span, isinstance(signature, checked.Message)
        value = checked.Local(
            checked.Binding(field_.name, field_.type, next(self.numbers), span), span
        )
        if own is None:
            default = self.absent.get((signature.name, field_.name))
            if is_message or default is None:
                return checked.IgnorePattern(field_.type)
            tests.append(terms.equals(value, default))
            return checked.BindPattern(value.binding)
        (type_, pattern), seen = own, cast("Expression", value)
        optional = self.of(type_) != field_.type
        extension = self.extension if self.extension and self.extension.changes(type_) else None
        if is_message and not self.crossing:
            extension = None
        if not optional and extension is None:
            return pattern
        if optional:
            tests.append(checked.IsSome(value, span))
            seen = checked.Content(self.of(type_), value, span)
        if extension is not None and is_message:
            fits, seen = extension.narrowed(seen, type_)
            tests.append(fits)
        elif extension is not None:
            tests.append(extension.is_old(seen, type_))
        given.update(terms.bound(pattern, seen))
        return checked.BindPattern(value.binding)


def signature_of(event: checked.Event) -> checked.Message | checked.Request | checked.Timer | None:
    """Return the message, request or timer of an event."""
    match event:
        case checked.MessageEvent():
            return event.message
        case checked.RequestEvent():
            return event.request
        case checked.TimeoutEvent():
            return event.timer
        case _:
            return None


def _case(union: types.Type, case: types.RecordType) -> types.RecordType:
    assert isinstance(union, types.UnionType)
    return next(one for one in union.cases if one.name == case.name)


def _member(variable: checked.Variable, state: str, span: Span) -> Expression:
    assert isinstance(variable.type, types.EnumType)
    return checked.EnumValue(variable.type, state, span)


def _members(old: types.Type, new: types.Type, span: Span) -> Expression:
    """Return the set of the old values of a type that has grown."""
    if not isinstance(old, types.EnumType) or not isinstance(new, types.EnumType):
        raise incompatible(f"this ranges over all values of {old}, which has changed", span)
    members = tuple(checked.EnumValue(new, member, span) for member in old.members)
    return checked.SetValue(types.SetType(new), members, span)


def _lost(span: Span) -> Exception:
    return incompatible(
        "the old version refers to an object that the new one lacks or changes", span
    )
