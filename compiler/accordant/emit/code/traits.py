"""Properties of expressions and functions that decide how they are written."""

from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import QuorumType, RoleType


def needs_cluster(function: checked.Function) -> bool:
    """Whether a top-level function reads parameters, shared constants or which nodes there are."""
    kinds = (checked.IntName, checked.SingleNode, checked.OwnerOf, checked.Includes, checked.Every)
    return any(
        isinstance(node, kinds)
        or (isinstance(node, checked.Read) and node.node is None)
        or (
            isinstance(node, checked.Range)
            and node.domain is None
            and isinstance(node.binding.type, RoleType)
        )
        for node in checked.walk(function.body)
    )


def needs_now(code: object) -> bool:
    """Whether expressions or executable statements read the clock, also through their calls."""
    return any(isinstance(node, checked.Now) for node in checked.walk(code))


def is_total(node: object, quorum: QuorumType) -> bool:
    """Whether a part of a quorum's threshold is the number of all its possible members."""
    return isinstance(node, checked.IntName) and node.kind == "total" and node.role == quorum.of


def is_constant(node: checked.Expression) -> bool:
    """Whether the value of `node` is written in it."""
    match node:
        case (
            checked.EnumValue()
            | checked.Zero()
            | checked.BoolValue()
            | checked.NoneValue()
            | checked.IntValue()
        ):
            return True
        case checked.SomeValue(content=content):
            return is_constant(content)
        case checked.TupleValue(parts=parts) | checked.ListValue(elements=parts):
            return all(is_constant(part) for part in parts)
        case checked.Arithmetic(left=left, right=right):
            return is_constant(left) and is_constant(right)
        case _:
            return False


def is_simple(node: checked.Expression) -> bool:
    """Whether an expression is a name or an attribute: cheap to write, and narrowed by a test."""
    match node:
        case checked.Local() | checked.Read():
            return True
        case checked.FieldOf(subject=subject) | checked.Content(subject=subject):
            return is_simple(subject)
        case checked.Element(index=checked.IntValue(value=index)):
            return index >= 0 and is_simple(node.list)
        case checked.Element():
            return node.from_end > 0 and is_simple(node.list)
        case _:
            return False


def has_question(node: object) -> bool:
    """Whether a part of the checked tree asks the application."""
    return any(isinstance(part, checked.AskValue) for part in checked.walk(node))
