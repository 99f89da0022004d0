"""Integers that stand for a set or for a pair."""

from collections.abc import Iterator

from accordant.describe.spellings.spelling import Spelling
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.checked import Expression, Protocol
from accordant.typecheck.tree.types import INT, RoleType


def counted_nodes(protocol: Protocol) -> Iterator[Spelling]:
    """Yield where a variable counts messages, and is compared with the number of nodes."""
    counts = {
        statement.variable: statement
        for role in protocol.roles
        for handler in role.handlers
        if isinstance(handler.event, checked.MessageEvent)
        for statement in walk.all_statements(handler.body)
        if isinstance(statement, checked.Assign) and _is_step(statement)
    }
    for comparison in _comparisons(protocol):
        parts = [*walk.everything(comparison)]
        role = next(filter(None, map(_counted_role, parts)), None)
        read = (part.variable for part in parts if isinstance(part, checked.Read))
        variable = next((variable for variable in read if variable in counts), None)
        if role is None or variable is None:
            continue
        advice = (
            f"`{variable.name}` counts messages, and inference cannot tell who sent them. "
            f"Keep the senders in a `set {role.name}`, and compare its `size`."
        )
        yield Spelling(counts[variable].span, advice)
        yield Spelling(comparison.span, advice)


def compared_sizes(protocol: Protocol) -> Iterator[Spelling]:
    """Yield where the sizes of two stored sets of one type are tested for equality."""
    for comparison in _comparisons(protocol):
        left = comparison.left
        right = comparison.right
        if not (isinstance(left, checked.Size) and isinstance(right, checked.Size)):
            continue
        is_stored = isinstance(left.set, checked.Read) and isinstance(right.set, checked.Read)
        if is_stored and left.set.type == right.set.type and comparison.operator in ("=", "!="):
            advice = (
                "the sizes of two sets are compared, which tells inference nothing about their "
                "elements. If one set is part of the other, compare the sets themselves."
            )
            yield Spelling(comparison.span, advice)


def packed_pairs(protocol: Protocol) -> Iterator[Spelling]:
    """Yield where a multiple of a variable is added to an integer constant of a node."""
    for node in checked.walk(protocol):
        if not isinstance(node, checked.Arithmetic) or node.operator != "+":
            continue
        for high, low in ((node.left, node.right), (node.right, node.left)):
            if _is_multiple(high) and isinstance(low, checked.Read) and _is_identifier(low):
                advice = (
                    f"one integer stands for a number and `{low.variable.name}`, and inference "
                    "cannot take it apart. Keep the two apart, and compare pairs, as in "
                    "`(a, i) < (b, j)`."
                )
                yield Spelling(node.span, advice)


def _comparisons(protocol: Protocol) -> Iterator[checked.Compare]:
    return (node for node in checked.walk(protocol) if isinstance(node, checked.Compare))


def _is_step(statement: checked.Assign) -> bool:
    """Whether an assignment adds one to an integer variable, or subtracts one."""
    match statement.value:
        case checked.Arithmetic(
            operator="+" | "-", left=checked.Read() as old, right=checked.IntValue(value=1)
        ):
            return old.variable == statement.variable
        case _:
            return False


def _counted_role(node: Expression) -> RoleType | None:
    """Return the role whose number of nodes an expression is."""
    match node:
        case checked.IntName(kind="total"):
            return node.role
        case checked.Size(set=checked.Every(type=every)) if isinstance(every.element, RoleType):
            return every.element
        case _:
            return None


def _is_multiple(node: Expression) -> bool:
    is_product = isinstance(node, checked.Arithmetic) and node.operator == "*"
    return is_product and any(
        isinstance(part, checked.Read | checked.Local) for part in walk.everything(node)
    )


def _is_identifier(read: checked.Read) -> bool:
    variable = read.variable
    return variable.kind == "const" and variable.role is not None and variable.type == INT
