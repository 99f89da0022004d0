"""Lets an iteration of a parallel loop read the record that it has just assigned.

In the model no iteration sees a write. So `m[k].f := e` gives the new record a name, and the
statements after it in the same block use that name for `m[k]`, until the loop assigns `m` again.
A read that remains is checked by `loops`, as is the assignment.
"""

from collections.abc import Collection
from typing import Any

from msgspec.structs import replace

from accordant.typecheck.code.loop_sums import Block
from accordant.typecheck.names.bindings import Scope
from accordant.typecheck.names.suggestions import snake_case
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.types import RecordType


def with_named_records(body: Block, summed: Collection[checked.Variable], scope: Scope) -> Block:
    """Return loops with names for the records that they assign and then read, unless `summed`."""
    found: list[checked.Statement] = []
    rest = body
    while rest:
        statement, rest = rest[0], rest[1:]
        if isinstance(statement, checked.Assign) and statement.variable not in summed:
            own, rest = _named(statement, rest, scope)
            found += own
        elif isinstance(statement, checked.For):
            found.append(replace(statement, body=with_named_records(statement.body, summed, scope)))
        elif isinstance(statement, checked.If):
            branches = tuple(
                replace(branch, body=with_named_records(branch.body, summed, scope))
                for branch in statement.branches
            )
            otherwise = with_named_records(statement.otherwise, summed, scope)
            found.append(replace(statement, branches=branches, otherwise=otherwise))
        else:
            found.append(statement)
    return tuple(found)


def _named(statement: checked.Assign, rest: Block, scope: Scope) -> tuple[Block, Block]:
    """Return what replaces an assignment, and what replaces the statements after it."""
    value, variable, span = statement.value, statement.variable, statement.span
    record = value.content if isinstance(value, checked.SomeValue) else value
    is_record = statement.operator == "set" and isinstance(record.type, RecordType)
    if statement.ghost or not is_record:
        return (statement,), rest
    entry = terms.target_of(statement)
    if entry not in checked.walk(rest):
        return (statement,), rest
    name = checked.Local(
        scope.anonymous(f"new {snake_case(str(record.type))}", record.type, span), span
    )
    new = replace(value, content=name) if isinstance(value, checked.SomeValue) else name

    def visit(node: Any) -> Any:
        if isinstance(node, tuple):
            return tuple(map(visit, node))
        if isinstance(node, checked.Content) and node.subject == entry:
            return name
        if node == entry:
            return new
        # The code of a function or procedure is shared with other callers.
        is_shared = isinstance(node, checked.Perform) or (
            isinstance(node, checked.Call) and node.function is not None
        )
        return walk.with_fields(node, visit) if walk.is_code(node) and not is_shared else node

    def visit_block(block: Block) -> Block:
        """Replace the reads up to the next assignment of the variable on each path."""
        found: list[checked.Statement] = []
        for index, one in enumerate(block):
            inner = walk.all_statements((one,))
            if not any(isinstance(s, checked.Assign) and s.variable == variable for s in inner):
                found.append(visit(one))
                continue
            if isinstance(one, checked.Assign):
                one = visit(one)
            elif isinstance(one, checked.If):
                branches = tuple(
                    replace(
                        branch, condition=visit(branch.condition), body=visit_block(branch.body)
                    )
                    for branch in one.branches
                )
                one = replace(one, branches=branches, otherwise=visit_block(one.otherwise))
            return (*found, one, *block[index + 1 :])
        return tuple(found)

    let = checked.Let(checked.BindPattern(name.binding), record, span)
    return (let, replace(statement, value=new)), visit_block(rest)
