"""Rewrites that keep a handler from copying a set in order to test or change a few elements.

- `let t = s` needs no snapshot if `s` is not assigned before the last use of `t`.
- `s := s + x` is `s += x`.
- `x in s + t` is `x in s or x in t`, and `x in s - t` is `x in s and x not in t`.

Expressions have no effects, so each rewrite is exact. Those with a question are left alone, since
their position decides when it is asked.
"""

from typing import Any, Final

from msgspec.structs import replace

from accordant.emit.code.simplify import Statements, asks, locals_in, variables_read, walk
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import SetType
from accordant.typecheck.tree.walk import all_statements, lookups, rewritten

_LARGEST: Final = 20
"""Nodes of an expression that is inlined; bounds the growth from a chain of `let`s."""


def without_copies[T](node: T) -> T:
    """Return statements or an expression with all three rewrites applied."""
    return rewritten(rewritten(node, _inline_lets), _in_place)


def _inline_lets(block: Any) -> Any:
    if not isinstance(block, tuple):
        return block
    index = 0
    while index < len(block):
        rest = _inlined(block[index], block[index + 1 :])
        if rest is None:
            index += 1
        else:
            block = block[:index] + rest
    return block


def _inlined(let: object, rest: Statements) -> Statements | None:
    """Return the statements after a `let` of a set with its value inlined, if that is exact."""
    if not (
        isinstance(let, checked.Let)
        and isinstance(let.pattern, checked.BindPattern)
        and isinstance(let.value, checked.Read | checked.Lookup | checked.Changed)
        and isinstance(let.value.type, SetType)
    ):
        return None
    value, number = let.value, let.pattern.binding.number
    nodes = list(walk(value))
    if len(nodes) > _LARGEST or any(
        isinstance(
            node,
            checked.AskValue
            | checked.InState
            | checked.QuantifiedIn
            | checked.Sum
            | checked.SetOf
            | checked.Best
            | checked.ListOf
            | checked.MapOf,
        )
        for node in nodes
    ):
        return None
    if is_used_after_write(rest, number, variables_read((value,))):
        return None
    return rewritten(
        rest, lambda n: value if isinstance(n, checked.Local) and n.binding.number == number else n
    )


def is_used_after_write(statements: Statements, number: int, read: frozenset[str]) -> bool:
    """Whether the local `number` may be used after one of the variables `read` has changed."""
    for index, statement in enumerate(statements):
        if not any(
            isinstance(inner, checked.Assign | checked.Clear) and inner.variable.name in read
            for inner in all_statements((statement,))
        ):
            continue
        after = statements[index + 1 :]
        if isinstance(statement, checked.If):
            bodies = (*(branch.body for branch in statement.branches), statement.otherwise)
            if any(is_used_after_write(body, number, read) for body in bodies):
                return True
        elif not isinstance(statement, checked.Assign):
            after = (statement, *after)
        return any(local.binding.number == number for local in locals_in(after))
    return False


def _in_place(node: Any) -> Any:
    if isinstance(node, tuple):
        return tuple(part for statement in node for part in _updates(statement) or (statement,))
    if not isinstance(node, checked.Member) or not isinstance(node.set, checked.Changed):
        return node
    if any(asks(node)):
        return node
    changed, span = node.set, node.span
    other = changed.value
    if changed.operator in ("add", "remove"):
        other = checked.SetValue(changed.type, (other,), span)
    left, right = (_in_place(replace(node, set=part)) for part in (changed.set, other))
    if changed.operator in ("add", "union"):
        return checked.Logical("or", left, right, span)
    return checked.Logical("and", left, checked.Not(right, span), span)


def _updates(assign: object) -> Statements:
    """Return `s := s + x - y` as `s += x` and `s -= y`; nothing for any other statement."""
    if not isinstance(assign, checked.Assign) or assign.operator != "set":
        return ()
    updates: list[checked.Assign] = []
    source = assign.value
    while isinstance(source, checked.Changed):
        updates.insert(0, replace(assign, operator=source.operator, value=source.value))
        source = source.set
    source, keys = lookups(source)
    name = assign.variable.name
    if not isinstance(source, checked.Read) or (source.variable.name, keys) != (name, assign.keys):
        return ()
    # A later update must not see an earlier one.
    if any(name in variables_read((*keys, update.value)) for update in updates[1:]):
        return ()
    return tuple(updates)
