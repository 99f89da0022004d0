"""Values of one version as values of another. Types and their parts correspond by name."""

from dataclasses import replace

from accordant.interpreter.scope import Scope
from accordant.interpreter.spec import Spec, named
from accordant.interpreter.state import Frame, Instance, State
from accordant.interpreter.values import Map, Type, Value, default


class Unconvertible(Exception):
    """The other version cannot represent a value."""


def converts(source: Type, target: Type) -> bool:
    """Whether two types correspond, at their top level."""
    alike = (source.kind, source.name) == (target.kind, target.name)
    return alike and (bool(source.name) or len(source.parts) == len(target.parts))


def counterpart(type_: Type, spec: Spec) -> Type:
    """Return the type that has the same names in another version, as far as that has them."""
    if type_.name in spec.declared:
        return spec.named(type_.name)
    return replace(type_, parts=tuple(counterpart(part, spec) for part in type_.parts))


def image(type_: Type, source: Spec, target: Spec) -> Type:
    """Return the type that the values of a type of `source` have in the code of `target`.

    A declared type becomes the one of its name if that has only gained cases, or fields with
    defaults. Otherwise it keeps its own fields, so `old(order).price` can be read although the new
    `Order` has no price.
    """
    own = replace(
        type_, parts=tuple(_part_image(part, type_, source, target) for part in type_.parts)
    )
    before, after = (spec.declared.get(type_.name) for spec in (source, target))
    if after is None or type(before) is not type(after):
        return own
    later = target.named(type_.name)
    return later if _extends(later, own, target) else own


def _part_image(part: Type, whole: Type, source: Spec, target: Spec) -> Type:
    if whole.kind != "union":
        return image(part, source, target)
    # A case is no declared type, even if one has its name.
    return replace(part, parts=tuple(image(field, source, target) for field in part.parts))


def _extends(later: Type, type_: Type, spec: Spec, union: str = "") -> bool:
    if type_.kind == "union":
        cases = {case.name: case for case in later.parts}
        return all(
            case.name in cases and _extends(cases[case.name], case, spec, later.name)
            for case in type_.parts
        )
    if type_.kind != "tuple":
        return later == type_
    before, after = (set(zip(one.labels, one.parts, strict=True)) for one in (type_, later))
    try:
        for label, part in after - before:
            _default(spec, later.name, union, label, part)
    except Unconvertible:
        return False
    return before <= after


def convert(value: Value, source: Type, target: Type, spec: Spec, union: str = "") -> Value:
    """Return a value in the terms of `spec`. Fields that it lacks get their defaults."""
    if source == target:
        return value
    if not converts(source, target) or not source.parts + target.parts:
        raise Unconvertible
    if source.kind == "union":
        case = source.parts[value[0]]
        if (number := target.case(case.name)) is None:
            raise Unconvertible
        return (number, *convert(value[1:], case, target.parts[number], spec, target.name))
    if source.kind == "tuple":
        labels = (range(len(one.parts)) if not one.name else one.labels for one in (source, target))
        given = dict(zip(next(labels), zip(value, source.parts, strict=True), strict=True))
        return tuple(
            convert(*given[label], part, spec)
            if label in given
            else _default(spec, target.name, union, str(label), part)
            for label, part in zip(next(labels), target.parts, strict=True)
        )
    first = source.parts[0], target.parts[0], spec
    if source.kind == "map":
        second = source.parts[1], target.parts[1], spec
        entries = [(convert(k, *first), convert(v, *second)) for k, v in value.entries.items()]
        return Map(entries, convert(value.default, *second))
    return type(value)(convert(element, *first) for element in value)


def _default(spec: Spec, record: str, union: str, label: str, type_: Type) -> Value:
    written = named(spec.fields(record, union), label).default
    if written is not None:
        return Scope(spec).value(written, type_).run(Frame(State(Instance({}, {}), {})))
    if (value := default(type_)) is None:
        raise Unconvertible
    return value
