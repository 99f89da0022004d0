"""Names that a block has only if the spec uses them.

These are the names of patterns inside expressions, and those that a `try` offers to the code after
it. A name in scope can take a variable of a task, so an unused one would change `SPEC_SHA256`.
"""

from collections import Counter
from collections.abc import Collection, Iterator

from msgspec.structs import replace

from accordant.typecheck.tasks import control
from accordant.typecheck.tree import checked, walk

type _Block = tuple[checked.Statement, ...]


def without_unused_names(body: _Block, settled: Collection[checked.Binding]) -> _Block:
    """Drop the `let`s of unused `settled` names, and decide which names each `try` keeps."""

    def is_settled(statement: checked.Statement) -> bool:
        return isinstance(statement, checked.Let) and any(
            binding in settled for binding in walk.bindings(statement.pattern)
        )

    if not any(is_settled(one) or isinstance(one, control.Try) for one in body):
        return body
    uses = _uses(body)

    def needed(block: _Block) -> Iterator[checked.Statement]:
        for one in block:
            if isinstance(one, control.Try):
                later = uses - _uses(one.body)
                kept = one.kept | one.offered.intersection(later)
                yield replace(one, body=tuple(needed(one.body)), kept=kept)
            elif not is_settled(one) or any(name.number in uses for name in let_names(one)):
                yield one

    return tuple(needed(body))


def let_names(statement: checked.Statement) -> Iterator[checked.Binding]:
    """Yield the names that a statement binds if it is a `let`, of any kind of value."""
    match statement:
        case checked.Let() | control.Call() | control.Inline() | control.Fresh():
            if statement.pattern is not None:
                yield from walk.bindings(statement.pattern)
        case _:
            pass


def _uses(body: _Block) -> Counter[int]:
    """Return how often a block reads or assigns each local, by its number."""
    found = Counter[int]()
    for statement in walk.all_statements(body):
        if isinstance(statement, control.Rebind):
            found[statement.binding.number] += 1
        for expression in walk.own_expressions(statement):
            parts = walk.everything(expression)
            found.update(one.binding.number for one in parts if isinstance(one, checked.Local))
    return found
