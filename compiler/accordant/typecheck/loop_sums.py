"""`+=` and `-=` of integers in a loop, which become sums before the loop.

`for l in ls: m[l.k] += l.n` means `for k in {l.k for l in ls}: m[k] += sum(l.n for l in ls where
l.k = k)`. This is sound if the loop neither reads the variable otherwise nor assigns it: additions
commute. `loops` decides where it applies.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from typing import TypeAlias

from msgspec.structs import replace

from accordant.typecheck import checked, terms, walk
from accordant.typecheck.bindings import Scope
from accordant.typecheck.context import all_of
from accordant.typecheck.types import ListType, SetType, TupleType

Block: TypeAlias = tuple[checked.Statement, ...]
_Path: TypeAlias = "tuple[checked.Range | checked.Expression, ...]"
"""The loops and conditions around a statement, outermost first."""
_Names: TypeAlias = "dict[int, checked.Expression]"


def change(statement: checked.Assign) -> checked.Arithmetic | None:
    """Return the value of an assignment if it is the assigned integer plus or minus something."""
    value = statement.value
    if not isinstance(value, checked.Arithmetic) or value.operator not in ("+", "-"):
        return None
    read, keys = walk.lookups(value.left)
    own = isinstance(read, checked.Read) and read.variable == statement.variable
    if isinstance(read, checked.Read) and not isinstance(read.node, checked.SelfNode | None):
        return None
    return value if own and statement.operator == "set" and keys == statement.keys else None


def replaced(
    body: Block, summed: Collection[checked.Variable], by: Callable[[checked.Assign], Block]
) -> Block:
    """Return a block with other statements for the assignments to `summed`, less what is empty."""
    found: list[checked.Statement] = []
    for statement in body:
        if isinstance(statement, checked.Assign) and statement.variable in summed:
            found += by(statement)
            continue
        if isinstance(statement, checked.For):
            statement = replace(statement, body=replaced(statement.body, summed, by))
        elif isinstance(statement, checked.If):
            branches = (replace(b, body=replaced(b.body, summed, by)) for b in statement.branches)
            otherwise = replaced(statement.otherwise, summed, by)
            statement = replace(statement, branches=tuple(branches), otherwise=otherwise)
        if not isinstance(statement, checked.For | checked.If) or any(walk.inner_blocks(statement)):
            found.append(statement)
    return tuple(found)


def extracted(loop: checked.For, summed: Collection[checked.Variable], scope: Scope) -> Block:
    """Return the sums for the variables `summed`, followed by the rest of the loop."""
    found: list[checked.Statement] = []
    if any(
        isinstance(part, checked.Best)
        or (isinstance(part, checked.Read) and part.variable in summed)
        for part in walk.everything(loop.domain)
    ):  # the domain must be evaluated only once
        domain = scope.anonymous("elements", loop.domain.type, loop.domain.span)
        found.append(checked.Let(checked.BindPattern(domain), loop.domain, loop.span))
        loop = replace(loop, domain=checked.Local(domain, loop.domain.span))
    for path, statement in _assignments((loop,), (), {}, scope):
        if statement.variable in summed:
            found.append(_summed(path, statement, scope))
    rest = replaced((loop,), summed, lambda _: ())
    idle = checked.For | checked.If | checked.Let
    if all(isinstance(statement, idle) for statement in walk.all_statements(rest)):
        rest = ()
    return (*found, *rest)


def _assignments(
    body: Block, path: _Path, names: _Names, scope: Scope
) -> Iterator[tuple[_Path, checked.Assign]]:
    """Yield the assignments of a block in terms of its loop variables alone."""
    names = dict(names)
    for statement in body:
        if isinstance(statement, checked.Assign):
            yield path, walk.substituted(statement, names)
        elif isinstance(statement, checked.Let):
            _bind(statement.pattern, walk.substituted(statement.value, names), names)
        elif isinstance(statement, checked.For):
            pattern, domain = statement.pattern, walk.substituted(statement.domain, names)
            if isinstance(pattern, checked.BindPattern):
                each = pattern.binding
            else:
                each = scope.anonymous("element", pattern.type, statement.span)
                _bind(pattern, checked.Local(each, statement.span), names)
            inner = (*path, checked.Range(each, None, domain))
            yield from _assignments(statement.body, inner, names, scope)
        elif isinstance(statement, checked.If):
            rest = path
            for branch in statement.branches:
                condition = _condition(branch.condition, names)
                yield from _assignments(branch.body, (*rest, condition), names, scope)
                rest = (*rest, checked.Not(condition, condition.span))
            yield from _assignments(statement.otherwise, rest, names, scope)


def _bind(pattern: checked.Pattern, value: checked.Expression, names: _Names) -> None:
    if isinstance(pattern, checked.BindPattern):
        names[pattern.binding.number] = value
    elif isinstance(pattern, checked.TuplePattern):
        for index, (name, part) in enumerate(terms.fields_of(pattern.type)):
            _bind(
                pattern.parts[index], checked.FieldOf(part, value, name, index, value.span), names
            )


def _condition(condition: checked.Expression, names: _Names) -> checked.Expression:
    """Return the condition of an `if` without binders; what these bind is added to `names`."""
    if isinstance(condition, checked.Logical) and condition.operator == "and":
        left = _condition(condition.left, names)
        return replace(condition, left=left, right=_condition(condition.right, names))
    if isinstance(condition, checked.Match):
        option, pattern = walk.substituted(condition.subject, names), condition.pattern
        type_ = pattern.binding.type if isinstance(pattern, checked.BindPattern) else pattern.type
        _bind(pattern, checked.Content(type_, option, condition.span), names)
        return checked.IsSome(option, condition.span)
    return walk.substituted(condition, names)


def _generator(path: _Path) -> tuple[tuple[checked.Range, ...], list[checked.Expression]]:
    """Return the ranges and conditions of a path. A domain is evaluated only where it was."""
    ranges: list[checked.Range] = []
    conditions: list[checked.Expression] = []
    for step in path:
        if not isinstance(step, checked.Range):
            conditions.append(step)
            continue
        domain = step.domain
        assert domain is not None
        partial = checked.Element | checked.Content
        if conditions and any(isinstance(part, partial) for part in walk.everything(domain)):
            type_, span = domain.type, domain.span
            empty: checked.Expression
            if isinstance(type_, ListType):
                empty = checked.ListValue(type_, (), span)
            else:
                empty = checked.SetValue(SetType(step.binding.type), (), span)
            domain = checked.Conditional(type_, all_of(conditions), domain, empty, span)
        ranges.append(replace(step, domain=domain))
    return tuple(ranges), conditions


def _summed(path: _Path, statement: checked.Assign, scope: Scope) -> checked.Statement:
    value, keys, span = change(statement), statement.keys, statement.span
    assert value is not None
    ranges, conditions = _generator(path)
    where = all_of(conditions) if conditions else None
    if not keys:
        total = checked.Sum(ranges, where, value.right, span)
        return replace(statement, value=replace(value, right=total))
    bound = [scope.anonymous("key", key.type, span) for key in keys]
    own = tuple(checked.Local(binding, span) for binding in bound)
    same = (checked.Compare("=", key, one, span) for key, one in zip(keys, own, strict=True))
    total = checked.Sum(ranges, all_of((*conditions, *same)), value.right, span)
    entry = _at(value.left, own)
    update = replace(statement, keys=own, value=replace(value, left=entry, right=total))
    pattern: checked.Pattern = checked.BindPattern(bound[0])
    element = keys[0]
    if len(keys) > 1:
        type_ = TupleType(tuple(key.type for key in keys))
        pattern = checked.TuplePattern(type_, tuple(map(checked.BindPattern, bound)))
        element = checked.TupleValue(type_, keys, span)
    touched = checked.SetOf(SetType(element.type), ranges, where, element, span)
    return checked.For(pattern, touched, (update,), span)


def _at(entry: checked.Expression, keys: Sequence[checked.Expression]) -> checked.Expression:
    """Return a chain of lookups with other keys."""
    if not isinstance(entry, checked.Lookup):
        return entry
    return replace(entry, map=_at(entry.map, keys[:-1]), key=keys[-1])
