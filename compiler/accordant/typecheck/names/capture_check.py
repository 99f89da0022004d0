"""A check on the checker: inlining and expansion have captured no variable.

A variable can be captured only by a binder of the same number inside its own scope. The checker
numbers each binder that is written, and `walk.substituted` renames the copies that it nests.
"""

from collections.abc import Iterator

from accordant.typecheck.tree import checked, walk


def rebound(protocol: checked.Protocol) -> Iterator[checked.Binding]:
    """Yield each variable that an expression binds inside the scope of the same variable."""
    roots: list[tuple[checked.Expression | None, tuple[checked.Binding, ...]]] = [
        *((p.body, ()) for p in (*protocol.properties, *protocol.facts, *protocol.assumptions)),
        *((d.body, d.parameters) for d in protocol.definitions),
        *((s.expectation, ()) for s in protocol.scenarios if not isinstance(s.expectation, str)),
    ]
    for handler in (h for role in (*protocol.roles, *protocol.objects) for h in role.handlers):
        statements = walk.all_statements(handler.body)
        roots += ((e, ()) for s in statements for e in walk.own_expressions(s))
        roots.append((handler.guard, ()))
    waiting = [(root, frozenset(b.number for b in bound)) for root, bound in roots if root]
    for node, outer in waiting:
        if own := walk.binders(node):
            yield from (binding for binding in own if binding.number in outer)
            outer |= {binding.number for binding in own}
        waiting += ((part, outer) for part in walk.parts(node))
