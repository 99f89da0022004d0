"""Finds variables that only grow: handlers add entries without a limit, and none removes any.

This is a heuristic for the notes of `build`; no verdict depends on it. It prefers silence: one
statement that may shrink a variable is enough, however rarely it runs.
"""

from collections.abc import Iterator
from typing import NamedTuple

from accordant.diagnostics import Span
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import (
    BoolType,
    EnumType,
    IntType,
    ListType,
    MapType,
    OpaqueType,
    OptionType,
    OrderedType,
    SetType,
    components,
)
from accordant.typecheck.tree.walk import bindings, everything, inner_blocks, substituted

_Conditions = tuple[checked.Expression, ...]


class Growth(NamedTuple):
    """A variable that only grows, and the first statement that adds to it."""

    role: checked.Role
    variable: checked.Variable
    statement: checked.Assign

    @property
    def span(self) -> Span:
        """Where the variable is declared, or the service of the library that has it."""
        own = not self.role.service or self.variable.span.source == self.role.span.source
        return self.variable.span if own else self.role.span

    @property
    def message(self) -> str:
        """The note, without the variable's location."""
        where = "in memory and on disk" if self.variable.kind == "durable" else "in memory"
        where = "in the service's storage" if self.role.service else where
        span = self.statement.span
        adds = (
            f"line {span.line}"
            if not self.role.service or span.source == self.span.source
            else "an operation"
        )
        return (
            f"`{self.role.type.name}.{self.variable.name}` only grows, {where}: "
            f"{adds} adds to it, and no handler removes anything"
        )


def growing(protocol: checked.Protocol) -> list[Growth]:
    """Return the variables that only grow, in source order."""
    found = []
    for role in protocol.roles:
        adding: dict[str, checked.Assign] = {}
        tasks = (task for task in protocol.tasks if task.role == role.type.name)
        shrinking = {name for task in tasks for name in task.variables}  # they end with the task
        for handler in role.handlers:
            guard = () if handler.guard is None else (handler.guard,)
            changes = list(_changes(handler.body, guard))
            assigned = {change.variable.name for change, _ in changes}
            for change, conditions in changes:
                if isinstance(change, checked.Clear) or _may_shrink(change):
                    shrinking.add(change.variable.name)
                elif (
                    not isinstance(handler.event, checked.StartEvent)
                    and _adds(change, conditions)
                    and not _has_limit(change.variable, conditions, assigned)
                ):
                    adding.setdefault(change.variable.name, change)
        found += [
            Growth(role, variable, adding[variable.name])
            for variable in role.variables
            if variable.name in adding and variable.name not in shrinking
        ]
    return found


def _changes(
    block: tuple[checked.Statement, ...], conditions: _Conditions
) -> Iterator[tuple[checked.Assign | checked.Clear, _Conditions]]:
    """Yield each change of a variable, with `let`s inlined, and the conditions that precede it."""
    named: dict[int, checked.Expression] = {}
    for written in block:
        statement = substituted(written, named) if named else written
        match statement:
            case checked.Let(pattern=checked.BindPattern(binding=binding), value=value):
                if len(list(everything(value))) < 100:  # a chain of `let`s could double each time
                    named[binding.number] = value
            case checked.Require(condition=condition):
                conditions += (condition,)
            case checked.Assign() | checked.Clear() if not statement.ghost:
                yield statement, conditions
            case checked.If(branches=branches):
                tests = tuple(branch.condition for branch in branches)
                for inner in inner_blocks(statement):
                    yield from _changes(inner, conditions + tests)
            case checked.For(pattern=pattern, domain=domain, body=body):
                members = tuple(_member(binding, domain) for binding in bindings(pattern))
                yield from _changes(body, conditions + members)
            case checked.PickFrom(binding=binding, domain=domain):
                conditions += (_member(binding, domain),)
            case checked.Perform(body=body):
                yield from _changes(body, conditions)


def _member(binding: checked.Binding, domain: checked.Expression) -> checked.Member:
    return checked.Member(checked.Local(binding, binding.span), domain, binding.span)


def _adds(change: checked.Assign, conditions: _Conditions) -> bool:
    """Whether a statement that removes nothing can make ever more entries or elements."""
    added = list(change.written_keys)
    if change.operator != "set":
        added.append(change.value)
    elif isinstance(change.value.type, ListType):
        if isinstance(change.value, checked.Concat):
            return True
    elif isinstance(change.value, checked.Changed):
        added.append(change.value.value)
    return not all(_is_bounded(part, conditions) for part in added)


def _may_shrink(change: checked.Assign) -> bool:
    """Whether a statement may remove elements, or reset an entry to its initial value."""
    if change.operator != "set":
        return change.operator in ("remove", "difference")
    variable = change.variable
    if isinstance(change.value.type, SetType | ListType | MapType):
        if _extends(change.value, variable):
            return False
        # A new collection at one of ever more keys leaves the other keys as they are.
        own = (p.variable for p in everything(change.value) if isinstance(p, checked.Read))
        few_keys = all(_is_bounded(key, ()) for key in change.written_keys)
        return few_keys or _is_constant(change.value) or variable in own
    return _may_be_initial(change.value, variable.initial)


def _extends(value: checked.Expression, variable: checked.Variable) -> bool:
    """Whether a collection has everything that the variable has."""
    match value:
        case checked.Concat(left=left, right=right):
            return _extends(left, variable) or _extends(right, variable)
        case checked.Changed(set=inner, operator="add" | "union"):
            return _extends(inner, variable)
        case checked.Lookup(map=inner) | checked.Updated(subject=inner) | checked.Call(value=inner):
            return _extends(inner, variable)
        case _:
            return isinstance(value, checked.Read) and value.variable == variable


def _may_be_initial(value: checked.Expression, initial: checked.Expression | None) -> bool:
    """Whether an entry's new value may be `initial`, which is None for the type's default."""
    match value:
        case checked.Call(value=inner):
            return _may_be_initial(inner, initial)
        case checked.Conditional(then=then, otherwise=otherwise):
            return _may_be_initial(then, initial) or _may_be_initial(otherwise, initial)
        case checked.SomeValue():
            return isinstance(initial, checked.SomeValue)
        case checked.EnumValue(member=member):
            return not isinstance(initial, checked.EnumValue) or initial.member == member
        case checked.UnionValue(case=case):
            return not isinstance(initial, checked.UnionValue) or initial.case == case
        case checked.BoolValue(value=literal) | checked.IntValue(value=literal):
            return bool(literal == getattr(initial, "value", 0))
        case checked.Arithmetic(operator="-") | checked.Neighbour(direction="previous"):
            return True
        case _:
            few_values = isinstance(value.type, BoolType | EnumType | OptionType)
            return few_values or _is_constant(value)


def _is_bounded(value: checked.Expression, conditions: _Conditions) -> bool:
    """Whether an expression has only finitely many values in a given cluster."""
    infinite = IntType | OpaqueType | OrderedType | ListType
    if _is_constant(value) or not any(isinstance(t, infinite) for t in components(value.type)):
        return True
    match value:
        case checked.Arithmetic(operator="%", right=divisor):
            return _is_bounded(divisor, conditions)
        case checked.Call(value=inner) | checked.SomeValue(content=inner):
            return _is_bounded(inner, conditions)
        case checked.TupleValue(parts=parts) | checked.RecordValue(parts=parts):
            return all(_is_bounded(part, conditions) for part in parts)
        case checked.Local(binding=binding):
            return any(
                isinstance(limited, checked.Local) and limited.binding == binding
                for limited in _limited(conditions)
            )
        case _:
            return False


def _has_limit(variable: checked.Variable, conditions: _Conditions, assigned: set[str]) -> bool:
    """Whether a condition tests the variable's size, or a count that the handler updates."""
    for limited in _limited(conditions):
        for part in everything(limited):
            if isinstance(part, checked.Read) and (
                part.variable == variable
                or (isinstance(part.type, IntType | OrderedType) and part.variable.name in assigned)
            ):
                return True
    return False


def _limited(conditions: _Conditions) -> Iterator[checked.Expression]:
    """Yield the expressions that the conditions compare with a constant limit."""
    for test in (part for condition in conditions for part in everything(condition)):
        match test:
            case checked.Member(element=element, set=domain) if _is_constant(domain):
                yield element
            case checked.Includes(set=counted) if isinstance(test.quorum.of, OpaqueType):
                yield counted
            case checked.Compare(operator="<" | "<=" | ">" | ">=", left=left, right=right):
                for side, limit in ((left, right), (right, left)):
                    least = isinstance(limit, checked.Zero) or (
                        isinstance(limit, checked.IntValue) and limit.value <= 0
                    )
                    if _is_constant(limit) and not least:
                        yield side


def _is_constant(value: checked.Expression) -> bool:
    return not any(
        isinstance(part, checked.Local | checked.Now | checked.AskValue)
        or (isinstance(part, checked.Read) and part.variable.kind != "const")
        for part in everything(value)
    )
