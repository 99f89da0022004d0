"""The parts of checked expressions and statements, for rules that look at all of them."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final, TypeVar, assert_never, cast, get_args

from msgspec import Struct
from msgspec.structs import replace

from accordant.typecheck import checked

_T = TypeVar("_T")
_CODE: Final = frozenset(
    {*get_args(checked.Statement), *get_args(checked.Expression), checked.Branch, checked.Range}
)


def parts(node: checked.Expression) -> tuple[checked.Expression, ...]:
    """Return the expressions directly inside `node`, left to right.

    No pattern here captures them: for each that does mypy compares all kinds of expressions.
    """
    match node:
        case (
            checked.Local()
            | checked.SelfNode()
            | checked.SingleNode()
            | checked.BoolValue()
            | checked.EnumValue()
            | checked.Zero()
            | checked.NoneValue()
            | checked.IntValue()
            | checked.IntName()
            | checked.Every()
            | checked.EmptyMap()
        ):
            return ()
        case checked.Read():
            return () if node.node is None else (node.node,)
        case checked.SomeValue():
            return (node.content,)
        case checked.TupleValue() | checked.RecordValue() | checked.UnionValue():
            return node.parts
        case checked.SetValue() | checked.ListValue():
            return node.elements
        case checked.Changed():
            return (node.set, node.value)
        case checked.Comprehension():
            return (node.condition,)
        case checked.FieldOf() | checked.OwnerOf() | checked.Neighbour():
            return (node.subject,)
        case checked.Lookup():
            return (node.map, node.key)
        case checked.Not():
            return (node.operand,)
        case checked.Logical() | checked.Compare() | checked.Arithmetic() | checked.Extremum():
            return (node.left, node.right)
        case checked.Member():
            return (node.element, node.set)
        case checked.Includes():
            return (node.set,) if node.base is None else (node.set, node.base)
        case checked.QuorumOf():
            return (node.quorum, node.base)
        case checked.Size():
            return (node.set,)
        case checked.Conditional():
            return (node.condition, node.then, node.otherwise)
        case checked.Best():
            return tuple(part for part in (node.set, node.key, node.default) if part is not None)
        case checked.Sum() | checked.SetOf():
            inner = (*(one.domain for one in node.ranges), node.condition, node.element)
            return tuple(part for part in inner if part is not None)
        case checked.InState() | checked.InPhase() | checked.IsFaulty() | checked.Now():
            return (node.node,)
        case checked.IsSome() | checked.Match() | checked.IsCase() | checked.Content():
            return (node.subject,)
        case checked.Quantified():
            return (node.body,)
        case checked.QuantifiedIn():
            return (node.domain, node.body)
        case checked.Sent():
            return tuple(
                part for part in (*node.arguments, node.sender, node.receiver) if part is not None
            )
        case checked.Recalled():
            return node.events
        case checked.Pending():
            return (node.event,)
        case checked.Ahead():
            return (node.first, node.second)
        case checked.PendingSum():
            inner = (node.event, node.condition, node.element)
            return tuple(part for part in inner if part is not None)
        case checked.Deadline():
            return (node.node, *node.arguments)
        case checked.Operation():
            return tuple(part for part in (*node.arguments, node.node) if part is not None)
        case checked.CallDefinition() | checked.AskValue():
            return node.arguments
        case checked.Call():
            return (*node.arguments, node.value)
        case checked.Concat() | checked.IsPrefix():
            return (node.left, node.right)
        case checked.Length():
            return (node.list,)
        case checked.Element():
            return (node.list, node.index)
        case checked.Slice():
            return tuple(part for part in (node.list, node.start, node.stop) if part is not None)
        case checked.Interval():
            return (node.start, node.stop)
        case checked.ListOf() | checked.MapOf():
            inner = (node.each.domain, node.condition, node.element)
            return tuple(part for part in inner if part is not None)
        case checked.Updated():
            return (node.subject, node.key, node.value)
        case checked.Survives():
            return (node.crashes,)
        case _:
            assert_never(node)


def everything(node: checked.Expression) -> Iterator[checked.Expression]:
    """Yield `node` and all expressions inside it, those of definitions it uses among them."""
    yield node
    if isinstance(node, checked.CallDefinition):
        yield from everything(node.definition.body)
    for part in parts(node):
        yield from everything(part)


def own_expressions(statement: checked.Statement) -> tuple[checked.Expression, ...]:
    """Return the expressions of a statement itself, not those of the statements inside it.

    The conditions of all arms of an `if` count as its own.
    """
    match statement:
        case checked.Assign():
            return (*statement.keys, statement.value)
        case checked.Clear():
            return (statement.condition,)
        case checked.If():
            return tuple(branch.condition for branch in statement.branches)
        case checked.Let():
            return (statement.value,)
        case checked.For():
            return (statement.domain,)
        case checked.Send():
            return (*statement.arguments, statement.receiver)
        case (
            checked.Broadcast()
            | checked.Emit()
            | checked.Arm()
            | checked.Disarm()
            | checked.Perform()
        ):
            return statement.arguments
        case checked.Become():
            return ()
        case checked.PickFrom(domain=domain, condition=condition):
            return (domain,) if condition is None else (domain, condition)
        case checked.PickAbove(bounds=bounds, owner=owner):
            return bounds if owner is None else (*bounds, owner)
        case checked.Require() | checked.Assert() | checked.Assume():
            return (statement.condition,)
        case checked.Linearize():
            return (statement.operation,)
        case _:
            assert_never(statement)


def inner_blocks(statement: checked.Statement) -> tuple[tuple[checked.Statement, ...], ...]:
    """Return the blocks inside a statement."""
    match statement:
        case checked.If(branches=branches, otherwise=otherwise):
            return (*(branch.body for branch in branches), otherwise)
        case checked.For(body=body) | checked.Perform(body=body):
            return (body,)
        case (
            checked.Assign()
            | checked.Clear()
            | checked.Let()
            | checked.Send()
            | checked.Broadcast()
            | checked.Become()
            | checked.Emit()
            | checked.PickFrom()
            | checked.PickAbove()
            | checked.Arm()
            | checked.Disarm()
            | checked.Require()
            | checked.Assert()
            | checked.Assume()
            | checked.Linearize()
        ):
            return ()
        case _:
            assert_never(statement)


def bindings(pattern: checked.Pattern) -> Iterator[checked.Binding]:
    """Yield the names that a pattern binds."""
    match pattern:
        case checked.BindPattern(binding=binding):
            yield binding
        case checked.IgnorePattern():
            return
        case checked.TuplePattern(parts=inner):
            for part in inner:
                yield from bindings(part)
        case _:
            assert_never(pattern)


def all_statements(body: tuple[checked.Statement, ...]) -> Iterator[checked.Statement]:
    """Yield the statements of a block and of the blocks inside it, in source order."""
    for statement in body:
        yield statement
        for block in inner_blocks(statement):
            yield from all_statements(block)


def rewritten(node: _T, rule: Callable[[Any], Any]) -> _T:
    """Apply a rule to each statement, block and expression, bottom up."""
    if isinstance(node, tuple):
        return cast(_T, rule(tuple(rewritten(part, rule) for part in node)))
    if isinstance(node, Struct) and type(node) in _CODE:
        fields = {name: rewritten(getattr(node, name), rule) for name in node.__struct_fields__}
        return cast(_T, rule(replace(node, **fields)))
    return node


def expanded(call: checked.CallDefinition) -> checked.Expression:
    """Return the body of a definition, with the arguments in place of the parameters."""
    numbers = (parameter.number for parameter in call.definition.parameters)
    return substituted(call.definition.body, dict(zip(numbers, call.arguments, strict=True)))


def binders(node: checked.Expression) -> tuple[checked.Binding, ...]:
    """Return the variables that an expression binds in its parts."""
    match node:
        case checked.Quantified() | checked.Comprehension() | checked.PendingSum():
            return node.bindings
        case checked.QuantifiedIn():
            ranges: tuple[checked.Range | checked.QuantifiedIn, ...] = (node,)
        case checked.Sum() | checked.SetOf():
            ranges = node.ranges
        case checked.Best() | checked.ListOf() | checked.MapOf():
            ranges = (node.each,)
        case _:
            return ()
    return tuple(b for r in ranges for b in (r.binding, *(bindings(r.parts) if r.parts else ())))


def substituted(
    node: _T, given: Mapping[int, checked.Expression], self_: checked.Expression | None = None
) -> _T:
    """Return code with expressions in place of bindings, given by number, and of `self`.

    A variable that an expression in the code binds is renamed if a replacement has it too.
    """

    def rule(part: Any) -> object:
        if isinstance(part, checked.Local):
            return given.get(part.binding.number, part)
        return self_ if self_ is not None and isinstance(part, checked.SelfNode) else part

    def apart(part: Any) -> object:
        for binding in binders(part):
            if binding.number in taken:
                new, used = binding.copy(), taken | _numbers(node) | _numbers(part)
                while new.number in used:
                    new = new.copy()
                part = _renamed(part, binding, new)
        return part

    taken = _numbers((*given.values(), self_))
    return rewritten(rewritten(node, apart) if taken else node, rule)


def _numbers(node: object) -> set[int]:
    """Return the numbers of the variables that expressions bind or use."""
    found: set[int] = set()

    def note(part: Any) -> object:
        own = (part.binding,) if isinstance(part, checked.Local) else binders(part)
        found.update(binding.number for binding in own)
        return part

    rewritten(node, note)
    return found


def _renamed(node: Any, old: checked.Binding, new: checked.Binding) -> Any:
    if isinstance(node, checked.Binding):
        return new if node.number == old.number else node
    if isinstance(node, tuple):
        return tuple(_renamed(part, old, new) for part in node)
    if isinstance(node, Struct) and type(node) in (*_CODE, *get_args(checked.Pattern)):
        fields = {name: _renamed(getattr(node, name), old, new) for name in node.__struct_fields__}
        return replace(node, **fields)
    return node


def steps(node: checked.Expression) -> tuple[checked.Expression, list[checked.Neighbour]]:
    """Return the value that a chain of `.next` and `.previous` starts at, and its links."""
    if isinstance(node, checked.Call) and (inner := steps(node.value))[1]:
        return inner
    if not isinstance(node, checked.Neighbour):
        return node, []
    start, links = steps(node.subject)
    return start, [*links, node]
