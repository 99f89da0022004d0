"""Offsets into a list that inference cannot read as positions."""

from collections.abc import Iterator

from accordant.describe.spellings.spelling import Spelling
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.checked import Expression, Protocol, Variable
from accordant.typecheck.tree.types import ListType


def batched_lists(protocol: Protocol) -> Iterator[Spelling]:
    """Yield where code slices a list that only grows, or appends several elements to it at once."""
    code = [node for role in protocol.roles for node in checked.walk(role)]
    assignments = [node for node in code if isinstance(node, checked.Assign)]
    for variable in dict.fromkeys(assignment.variable for assignment in assignments):
        own = [assignment for assignment in assignments if assignment.variable == variable]
        added = [_appended(assignment) for assignment in own]
        if not isinstance(variable.type, ListType) or None in added:
            continue
        reads = [
            node
            for node in code
            if isinstance(node, checked.Element | checked.Slice) and _is_read(node.list, variable)
        ]
        advice = (
            f"`{variable.name}` is read or extended in batches, so inference cannot take an offset "
            "into it for a position. Read and append one element at a time."
        )
        batches = [node.span for node in reads if isinstance(node, checked.Slice)]
        batches += (elements.span for elements in added if elements and not _is_single(elements))
        yield from (Spelling(span, advice) for span in batches if reads)


def _appended(assignment: checked.Assign) -> Expression | None:
    """Return the list that an assignment appends to its variable, if that is all it does."""
    value = assignment.value
    if isinstance(value, checked.Concat) and _is_read(value.left, assignment.variable):
        return value.right
    return None


def _is_read(node: Expression, variable: Variable) -> bool:
    return isinstance(node, checked.Read) and node.variable == variable


def _is_single(node: Expression) -> bool:
    return isinstance(node, checked.ListValue) and len(node.elements) == 1
