"""Formulas about events: `sent`, `pending`, `requested`, `output`, `before` and `repeated`."""

from collections.abc import Iterator

from accordant.interpreter.binders import event_row
from accordant.interpreter.scope import Code, Run, Scope, combined, meaning
from accordant.interpreter.state import Copy, Event, Frame
from accordant.interpreter.values import ANY, BOOL, Type, Undecided
from accordant.syntax import tree

_MARKS = ("invoked", "linearized")


def occurrences(node: tree.Expression, scope: Scope) -> Run:
    """Return the function that yields the matching events or pending copies, oldest first."""
    assert isinstance(node, tree.SentExpression)
    row, key = event_row(node, scope), (node.kind, node.message.text)

    def run(frame: Frame) -> Iterator[Event | Copy]:
        wanted, state = row(frame), frame.state
        if state.mixed and (("unclear", key[1]) in state.events or node.kind in _MARKS):
            raise Undecided("it reads events of the other version")
        if node.kind == "pending":
            state.instance.meter.spend(len(state.pending) // 8)
            return (c for c in state.pending if c.name == key[1] and wanted == c.row)
        events = state.events.get(key, ())
        state.instance.meter.spend(1 + len(events) // 4)
        return (event for event in events if wanted == event.row)

    return run


@meaning.register
def _happened(node: tree.SentExpression, scope: Scope, expected: Type) -> Code:
    found = occurrences(node, scope)
    return scope.defined(Code(BOOL, lambda f: next(found(f), None) is not None))


def before(node: tree.BinaryExpression, scope: Scope) -> Code:
    """Return `a before b`."""

    def earlier(first: Iterator[Event], second: Iterator[Event]) -> bool:
        a, b = next(first, None), next(second, None)
        return a is not None and b is not None and a.step < b.step

    def ahead(first: Iterator[Copy], second: Iterator[Copy], ordered: bool) -> bool:
        others = list(second)
        pairs = [(a, b) for a in first for b in others if a.shares_link(b)]
        if any(a.serial < b.serial and (ordered or not a.is_unordered_with(b)) for a, b in pairs):
            return True
        if not ordered and any(a.is_unordered_with(b) for a, b in pairs):
            raise Undecided("the order of a loop over a set")
        return False

    sides = [Code(ANY, occurrences(side, scope)) for side in (node.left, node.right)]
    if getattr(node.left, "kind", "") != "pending":
        return combined(BOOL, earlier, *sides)
    return combined(BOOL, ahead, *sides, Code(BOOL, lambda f: f.state.instance.ordered_loops))
