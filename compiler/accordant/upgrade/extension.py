"""The types of an old version within those of the new one.

A new type *extends* the old one of its name if it is the same, except for added fields that have
defaults and added members or cases. Filling in the defaults then embeds the old values among the
new ones, and the composition has the new type only. Any other old type stays a type of its own.
"""

from collections.abc import Iterator, Sequence
from itertools import count
from typing import assert_never

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.typecheck.tree import checked, terms, types, walk
from accordant.typecheck.tree.checked import Expression
from accordant.typecheck.tree.types import Type
from accordant.upgrade.result import incompatible


def named_types(protocol: checked.Protocol) -> Iterator[Type]:
    """Yield the types that a protocol declares, except for roles."""
    p = protocol
    for declared in p.enums, p.opaques, p.ordereds, p.records, p.unions:
        yield from declared
    yield from (quorum.type for quorum in p.quorums)


def events_of(
    protocol: checked.Protocol,
) -> list[checked.Message | checked.Request | checked.Output]:
    """Return the messages, requests and outputs of a protocol."""
    return [*protocol.messages, *protocol.requests, *protocol.outputs]


def field_default(
    protocol: checked.Protocol, owner: str, name: str, type_: Type, span: Span
) -> Expression | None:
    """Return the default of a field: its own, or else that of its type."""
    for default in protocol.defaults:
        if (default.owner, default.name) == (owner, name):
            return default.value
    return terms.default_of(type_, span) if types.has_default(type_) else None


class Extension:
    """Maps old types to composed ones. `taken` has the top-level names in use, and gains some.

    `old` may be a composition, whose newest version is `last`. `parameters` has the composed names
    of the parameters that `last` has dropped, where the new version uses their names again.
    """

    def __init__(
        self,
        old: checked.Protocol,
        last: checked.Protocol,
        new: checked.Protocol,
        taken: set[str],
        numbers: count[int],
    ) -> None:
        self._old, self._new, self._taken, self._numbers = old, new, taken, numbers
        self._declared = set(named_types(old))
        self._later = {str(type_): type_ for type_ in named_types(new)}
        self._names = top_level_names(new)
        kept = {parameter.name for parameter in last.parameters}
        self.parameters = {
            parameter.name: self.old_name(parameter.name)
            for parameter in old.parameters
            if parameter.name not in kept and parameter.name in self._names
        }
        self.images: dict[Type, Type] = {}
        for type_ in named_types(old):
            self.image(type_)

    def old_name(self, name: str) -> str:
        """Return the composed name of a top-level declaration that is not the new one's."""
        if name in self._names:
            name = terms.fresh(f"{name}_old", self._taken)
            self._taken.add(name)
        return name

    def parameter(self, node: object) -> object:
        """Return the declaration or a use of an old parameter with its composed name."""
        match node:
            case checked.ProtocolParameter() | checked.IntName(kind="parameter"):
                return replace(node, name=self.parameters.get(node.name, node.name))
            case _:
                return node

    def binding(self, name: str, type_: Type, span: Span) -> checked.Binding:
        """Return a new binding."""
        return checked.Binding(name, type_, next(self._numbers), span)

    def image(self, type_: Type) -> Type:
        """Return the composed type for an old one. A type that is not the old version's stays."""
        match type_:
            case types.TupleType():
                return types.TupleType(tuple(map(self.image, type_.parts)))
            case types.OptionType():
                return types.OptionType(self.image(type_.content))
            case types.SetType() | types.ListType():
                return type(type_)(self.image(type_.element))
            case types.MapType():
                return types.MapType(self.image(type_.key), self.image(type_.value))
            case types.QuorumType(relative=True):
                plain = self.image(replace(type_, relative=False))
                return replace(plain, relative=True)
            case types.BoolType() | types.IntType() | types.RoleType():
                return type_
            case (
                types.EnumType()
                | types.OpaqueType()
                | types.OrderedType()
                | types.QuorumType()
                | types.RecordType()
                | types.UnionType()
            ):
                if type_ not in self._declared:
                    return type_
                if type_ not in self.images:
                    inner, later = self._inner(type_), self._later.get(type_.name)
                    if later is None or not self._extends(later, inner, type_):
                        later = replace(inner, name=self.old_name(type_.name))
                    self.images[type_] = later
                return self.images[type_]
            case _:
                assert_never(type_)

    def _inner(self, type_: Type) -> Type:
        """Return a declared type with the images of its parts."""
        match type_:
            case types.RecordType():
                return replace(type_, fields=tuple((n, self.image(t)) for n, t in type_.fields))
            case types.UnionType():
                return replace(type_, cases=tuple(map(self._inner, type_.cases)))
            case types.QuorumType():
                return replace(type_, of=self.image(type_.of))
            case _:
                return type_

    def _extends(self, later: Type, inner: Type, old: Type, union: str = "") -> bool:
        match later, inner:
            case types.EnumType(), types.EnumType():
                return set(inner.members) <= set(later.members)
            case types.RecordType(), types.RecordType():
                added = [(n, t) for n, t in later.fields if (n, t) not in inner.fields]
                return set(inner.fields) <= set(later.fields) and all(
                    self.default(union + later.name, n, t, later.span) for n, t in added
                )
            case types.UnionType(), types.UnionType():
                cases = {case.name: case for case in later.cases}
                return all(
                    c.name in cases and self._extends(cases[c.name], c, c, f"{later.name}.")
                    for c in inner.cases
                )
            case types.QuorumType(), types.QuorumType():
                (before,) = (q.threshold for q in self._old.quorums if q.type == old)
                (after,) = (q.threshold for q in self._new.quorums if q.type == later)
                return later == old and walk.mapped(before, self.parameter) == after
            case _:
                return later == inner

    def default(self, owner: str, name: str, type_: Type, span: Span) -> Expression | None:
        """Return the default of a field of the new version."""
        return field_default(self._new, owner, name, type_, span)

    def filled(
        self, record: types.RecordType, given: dict[str, Expression], union: str = ""
    ) -> tuple[Expression, ...]:
        """Return the fields of a composed record or case: those given, and else the defaults."""
        owner = f"{union}.{record.name}" if union else record.name
        parts = [given.get(n) or self.default(owner, n, t, record.span) for n, t in record.fields]
        return tuple(part for part in parts if part is not None)

    def changes(self, type_: Type) -> bool:
        """Whether the image of an old type may have values that the type lacks."""
        return any(
            self.images.get(part, part) != part and self.images[part] in self._later.values()
            for part in types.components(type_)
            if not isinstance(part, types.QuorumType)
        )

    def narrowed(self, value: Expression, old: Type) -> tuple[Expression, Expression]:
        """Return whether an old version can represent a composed value, and what it makes of it.

        It drops the fields that it does not know, which the embedding turns into their defaults.
        """
        span, type_ = value.span, value.type
        true = checked.BoolValue(True, span)
        if not self.changes(old):
            return true, value
        match old, type_:
            case types.EnumType(), types.EnumType():
                members = (checked.EnumValue(type_, member, span) for member in old.members)
                return terms.any_of((terms.equals(value, one) for one in members), span), value
            case types.TupleType(), types.TupleType():
                fits, given = self._parts(value, old)
                whole = checked.TupleValue(type_, tuple(given.values()), span)
                return fits, value if list(whole.parts) == terms.parts_of(value) else whole
            case types.RecordType(), types.RecordType():
                fits, given = self._parts(value, old)
                record = checked.RecordValue(type_, self.filled(type_, given), span)
                return fits, value if list(record.parts) == terms.parts_of(value) else record
            case types.UnionType(), types.UnionType():
                return self._cases(value, old.cases, type_)
            case types.OptionType(), types.OptionType():
                content, some = (
                    checked.Content(type_.content, value, span),
                    checked.IsSome(value, span),
                )
                fits, inner = self.narrowed(content, old.content)
                if inner is not content:
                    value = terms.choice(some, checked.SomeValue(type_, inner, span), value)
                return terms.implies(some, fits), value
            case (types.SetType() | types.ListType(), types.SetType() | types.ListType()):
                each = checked.Range(self.binding("each", type_.element, span), None, value)
                element = checked.Local(each.binding, span)
                fits, inner = self.narrowed(element, old.element)
                if not terms.is_true(fits):
                    fits = checked.QuantifiedIn("forall", each.binding, None, value, fits, span)
                if inner is element:
                    return fits, value
                if isinstance(type_, types.SetType):
                    return fits, checked.SetOf(type_, (each,), None, inner, span)
                return fits, checked.ListOf(type_, each, None, inner, span)
            case _:
                message = f"a value of type {old} can't be converted: a type within the map changed"
                raise incompatible(message, span, "use a new name for the changed type")

    def _parts(
        self, value: Expression, old: types.RecordType | types.TupleType
    ) -> tuple[Expression, dict[str, Expression]]:
        assert isinstance(value.type, types.RecordType | types.TupleType)
        names = (name for name, _ in terms.fields_of(value.type))
        parts = dict(zip(names, terms.parts_of(value), strict=True))
        found = {name: self.narrowed(parts[name], type_) for name, type_ in terms.fields_of(old)}
        fits = terms.all_of((fits for fits, _ in found.values()), value.span)
        return fits, {name: part for name, (_, part) in found.items()}

    def _cases(
        self, value: Expression, old: Sequence[types.RecordType], union: types.UnionType
    ) -> tuple[Expression, Expression]:
        span, alternatives, result = value.span, [], value
        for before in old:
            (case,) = (one for one in union.cases if one.name == before.name)
            test, content = checked.IsCase(value, case, span), checked.Content(case, value, span)
            fits, given = self._parts(content, before)
            alternatives.append(terms.all_of((test, fits), span))
            parts = self.filled(case, given, union.name)
            if list(parts) != terms.parts_of(content):
                result = terms.choice(test, checked.UnionValue(union, case, parts, span), result)
        return terms.any_of(alternatives, span), result

    def is_old(self, value: Expression, old: Type) -> Expression:
        """Return the condition that a composed value is the image of one of an old type."""
        maps = (part for part in types.components(old) if isinstance(part, types.MapType))
        if any(map(self.changes, maps)):  # no expression narrows all entries of a map
            return self.has_old_parts(value, old)
        return self._equals_narrowed(value, old)

    def _equals_narrowed(self, value: Expression, old: Type) -> Expression:
        fits, narrowed = self.narrowed(value, old)
        same = None if narrowed is value else terms.equals(value, narrowed)
        return terms.all_of((fits, same), value.span)

    def has_old_parts(self, value: Expression, old: Type) -> Expression:
        """Return a condition that is equivalent to `is_old`, and reads only what has been added.

        `is_old` compares whole values, which is costly for a record with many fields. It stays for
        the variables and messages of nodes, since their certificates refer to its form.
        """
        span, type_ = value.span, value.type
        if not self.changes(old):
            return checked.BoolValue(True, span)
        match old, type_:
            case (types.RecordType() | types.TupleType(), _):
                return self._has_old_fields(value, old)
            case types.UnionType(), types.UnionType():
                cases, alternatives = {case.name: case for case in type_.cases}, []
                for before in old.cases:
                    case = cases[before.name]
                    content = checked.Content(case, value, span)
                    fits = self._has_old_fields(content, before, type_.name)
                    test = checked.IsCase(value, case, span)
                    alternatives.append(terms.all_of((test, fits), span))
                return terms.any_of(alternatives, span)
            case types.OptionType(), types.OptionType():
                # One quantifier then binds all fields, as in code that has tested the option.
                content = checked.Content(type_.content, value, span, implicit=True)
                fits = self.has_old_parts(content, old.content)
                return terms.implies(checked.IsSome(value, span), fits)
            case (types.SetType() | types.ListType(), types.SetType() | types.ListType()):
                each = self.binding("each", type_.element, span)
                fits = self.has_old_parts(checked.Local(each, span), old.element)
                if terms.is_true(fits):
                    return fits
                return checked.QuantifiedIn("forall", each, None, value, fits, span)
            case types.MapType(), types.MapType() if self._keeps_absent_entries(old, span):
                key = self.binding("key", type_.key, span)
                entry = terms.looked_up(value, [checked.Local(key, span)])
                return terms.for_all((key,), self.has_old_parts(entry, old.value))
            case _:
                return self._equals_narrowed(value, old)

    def _keeps_absent_entries(self, old: types.MapType, span: Span) -> bool:
        """Whether a map gains no keys, and an entry that it lacks still reads as an old value.

        Such an entry has its type's default, which ignores the defaults that added fields declare.
        """
        return not self.changes(old.key) and self._keeps_default(old.value, span)

    def _keeps_default(self, old: Type, span: Span) -> bool:
        new = self.image(old)
        if not types.has_default(new):
            return False
        if not isinstance(old, types.RecordType | types.TupleType):
            return True  # it is empty or has not changed; an inner map is tested in its turn
        before = dict(terms.fields_of(old))
        if isinstance(new, types.RecordType):
            for name, part in new.fields:
                declared = self.default(new.name, name, part, span)
                if name not in before and declared != terms.default_of(part, span):
                    return False
        return all(self._keeps_default(part, span) for part in before.values())

    def _has_old_fields(
        self, value: Expression, old: types.RecordType | types.TupleType, union: str = ""
    ) -> Expression:
        """Return the condition that old fields have old values, and added ones their defaults."""
        type_, before = value.type, dict(terms.fields_of(old))
        assert isinstance(type_, types.RecordType | types.TupleType)
        names = (name for name, _ in terms.fields_of(type_))
        parts = dict(zip(names, terms.parts_of(value), strict=True))
        conditions = [self.has_old_parts(parts[name], of) for name, of in before.items()]
        if isinstance(type_, types.RecordType):
            filled = self.filled(type_, {name: parts[name] for name in before}, union)
            for name, default in zip(parts, filled, strict=True):
                if name not in before:
                    conditions.append(terms.equals(parts[name], default))
        return terms.all_of(conditions, value.span)


def top_level_names(protocol: checked.Protocol) -> set[str]:
    """Return the names that a protocol declares at the top level."""
    p = protocol
    return {
        *map(str, named_types(p)),
        *(one.name for one in events_of(p)),
        *(variable.name for variable in (*p.ghosts, *p.constants)),
        *(question.name for question in p.questions),
        *(parameter.name for parameter in p.parameters),
        *(role.type.name for role in (*p.roles, *p.objects)),
        *(definition.name for definition in p.definitions),
    }
