"""The parts of checked expressions and statements, for rules that look at all of them."""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final, assert_never, cast, get_args

from msgspec import Struct
from msgspec.structs import astuple

from accordant.typecheck.tree import checked

_EXPRESSIONS: Final = frozenset(get_args(checked.Expression))
_CODE: Final = _EXPRESSIONS | {*get_args(checked.Statement), checked.Branch, checked.Range}
_HOLDERS: Final = frozenset({tuple, checked.Branch, checked.Range})
_REWRITTEN: Final = _CODE | {tuple}
_PLAIN: Final = frozenset(
    {
        tuple,
        checked.Local,
        checked.Read,
        checked.SelfNode,
        checked.Lookup,
        checked.FieldOf,
        checked.Content,
        checked.EnumValue,
        checked.Compare,
        checked.Logical,
    }
)
"""The most frequent nodes. They bind nothing, which a `match` takes much longer to find out."""


def parts(node: checked.Expression | checked.Statement) -> tuple[checked.Expression, ...]:
    """Return the expressions directly inside `node`, in the order of its fields.

    The domains of its ranges count, and so do the conditions of all arms of an `if`. The statements
    inside a statement do not, nor do the bodies of the declarations that a node refers to.
    """
    found = []
    for field in astuple(node):
        if type(field) in _EXPRESSIONS:
            found.append(field)
        if type(field) not in _HOLDERS:
            continue
        for part in field if type(field) is tuple else (field,):
            if type(part) is checked.Range and type(node) is not checked.Best:  # that has `set`
                part = part.domain
            elif type(part) is checked.Branch:
                part = part.condition
            if type(part) in _EXPRESSIONS:
                found.append(part)
    return tuple(found)


def everything(node: checked.Expression) -> Iterator[checked.Expression]:
    """Yield `node` and all expressions inside it, those of definitions it uses among them."""
    yield node
    if isinstance(node, checked.CallDefinition):
        yield from everything(node.definition.body)
    for part in parts(node):
        yield from everything(part)


def own_expressions(statement: checked.Statement) -> tuple[checked.Expression, ...]:
    """Return the expressions of a statement itself, not those of the statements inside it."""
    return parts(statement)


def inner_blocks(statement: checked.Statement) -> tuple[tuple[checked.Statement, ...], ...]:
    """Return the blocks inside a statement."""
    match statement:
        case checked.If(branches=branches, otherwise=otherwise):
            return (*(branch.body for branch in branches), otherwise)
        case checked.For(body=body) | checked.Perform(body=body):
            return (body,)
        case checked.Control():
            return statement.body, statement.otherwise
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


def is_code(node: object) -> bool:
    """Whether a node is an expression, a plain statement or a part of one, and no declaration."""
    return type(node) in _CODE


def with_fields[T](node: T, change: Callable[[Any], Any]) -> T:
    """Return a copy of a node with a function applied to each of its fields."""
    return type(node)(*map(change, astuple(cast(Struct, node))))


def mapped[T](root: T, rule: Callable[[Any], Any]) -> T:
    """Apply a rule to each node but types, bottom up, also within definitions and functions."""
    done: dict[int, Any] = {}

    def visit(node: Any) -> Any:
        if isinstance(node, tuple):
            return tuple(map(visit, node))
        if type(node).__module__ != checked.__name__ or not isinstance(node, Struct):
            return node
        if id(node) not in done:
            done[id(node)] = rule(with_fields(node, visit))
        return done[id(node)]

    return cast(T, visit(root))


def rewritten[T](node: T, rule: Callable[[Any], Any]) -> T:
    """Apply a rule to each statement, block and expression, bottom up."""
    kind: Any = type(node)
    if kind not in _REWRITTEN:
        return node
    old: Any = node
    new = [
        rewritten(part, rule) if type(part) in _REWRITTEN else part
        for part in (old if kind is tuple else astuple(old))
    ]
    found: T = rule(tuple(new) if kind is tuple else kind(*new))
    return found


def expanded(call: checked.CallDefinition) -> checked.Expression:
    """Return the body of a definition, with the arguments in place of the parameters."""
    numbers = (parameter.number for parameter in call.definition.parameters)
    return substituted(call.definition.body, dict(zip(numbers, call.arguments, strict=True)))


def binders(node: checked.Expression) -> tuple[checked.Binding, ...]:
    """Return the variables that an expression binds in its parts."""
    if type(node) in _PLAIN:
        return ()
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


def substituted[T](
    node: T, given: Mapping[int, checked.Expression], self_: checked.Expression | None = None
) -> T:
    """Return code with expressions in place of bindings, given by number, and of `self`.

    A variable that an expression in the code binds is renamed if a replacement has it too.
    """

    def rule(part: Any) -> object:
        if type(part) is checked.Local:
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
        return with_fields(node, lambda part: _renamed(part, old, new))
    return node


def conjuncts(node: checked.Expression) -> tuple[checked.Expression, ...]:
    """Return the parts of a condition between its outermost `and`s."""
    if isinstance(node, checked.Logical) and node.operator == "and":
        return conjuncts(node.left) + conjuncts(node.right)
    return (node,)


def lookups(node: checked.Expression) -> tuple[checked.Expression, tuple[checked.Expression, ...]]:
    """Return `m` and the keys of `m[k][l]…`; of another expression, itself and no keys."""
    keys: tuple[checked.Expression, ...] = ()
    while isinstance(node, checked.Lookup):
        keys = (node.key, *keys)
        node = node.map
    return node, keys


def steps(node: checked.Expression) -> tuple[checked.Expression, list[checked.Neighbour]]:
    """Return the value that a chain of `.next` and `.previous` starts at, and its links."""
    if isinstance(node, checked.Call) and (inner := steps(node.value))[1]:
        return inner
    if not isinstance(node, checked.Neighbour):
        return node, []
    start, links = steps(node.subject)
    return start, [*links, node]
