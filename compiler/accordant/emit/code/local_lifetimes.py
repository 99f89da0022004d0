"""Which locals of a function may share a Python variable.

The checked tree tells locals apart by number, and their names mean nothing. The rewrite of

    for (a, b) in transfers:
        accounts[a].balance -= 1
        accounts[b].balance += 1

makes two locals called `keys`, and reads the first after it has bound the second. So a shared name
must never follow from equal names alone.

The *extent* of a local is an interval of the code, in the order in which it is written. It covers
every place that binds or reads the local, and the rest of its scope. The latter matters in a loop,
and for effects, whose code is moved to the end of a path. Two locals may share a variable only if
their extents are disjoint, as in two branches of an `if`.
"""

from collections.abc import Iterable, Sequence

from accordant.typecheck.tree import checked, walk


class Extents:
    """The extents of the locals in some code.

    A local that the code does not bind, such as a parameter, extends over all of it.
    """

    def __init__(self, head: checked.Expression | None, body: Sequence[checked.Statement]) -> None:
        """`head` is the guard of a handler, or the value of a function."""
        self._position = 0
        self._first: dict[int, int] = {}
        self._last: dict[int, int] = {}
        self._free: set[int] = set()
        matched = [] if head is None else self._expression(head)
        self._block(body)
        self._include(matched)

    def are_disjoint(self, one: checked.Binding, other: checked.Binding) -> bool:
        """Whether the extent of one local ends before that of the other begins."""
        return self._precedes(one.number, other.number) or self._precedes(other.number, one.number)

    def _precedes(self, earlier: int, later: int) -> bool:
        is_bound = all(n in self._first and n not in self._free for n in (earlier, later))
        return is_bound and self._last[earlier] < self._first[later]

    def _include(self, bindings: Iterable[checked.Binding]) -> None:
        """Extend the extents of some locals to the present position."""
        self._position += 1
        for binding in bindings:
            self._first.setdefault(binding.number, self._position)
            self._last[binding.number] = self._position

    def _block(self, statements: Sequence[checked.Statement]) -> None:
        bound: list[checked.Binding] = []
        for statement in statements:
            bound += self._statement(statement)
        self._include(bound)

    def _statement(self, statement: checked.Statement) -> list[checked.Binding]:
        """Visit a statement, and return what it binds for the rest of its block."""
        if isinstance(statement, checked.If):
            for branch in statement.branches:
                matched = self._expression(branch.condition)
                self._block(branch.body)
                self._include(matched)
            self._block(statement.otherwise)
            return []
        bound = _bound_by(statement)
        if not isinstance(statement, checked.Let | checked.For):  # these evaluate first
            self._include(bound)
        for expression in walk.own_expressions(statement):
            bound += self._expression(expression)
        self._include(bound)
        for block in walk.inner_blocks(statement):
            self._block(block)
        self._include(bound)
        return [] if isinstance(statement, checked.For | checked.Clear) else bound

    def _expression(self, node: checked.Expression) -> list[checked.Binding]:
        """Visit an expression, and return what its `is some` patterns bind."""
        if isinstance(node, checked.Local):
            if node.binding.number not in self._first:
                self._free.add(node.binding.number)
            self._include((node.binding,))
            return []
        own = walk.binders(node)
        self._include(own)
        matched = [binding for part in walk.parts(node) for binding in self._expression(part)]
        if isinstance(node, checked.Match):
            matched += walk.bindings(node.pattern)
        self._include((*own, *matched))
        return matched


def _bound_by(statement: checked.Statement) -> list[checked.Binding]:
    match statement:
        case checked.Let() | checked.For() | checked.Clear():
            return list(walk.bindings(statement.pattern))
        case checked.PickFrom(parts=checked.TuplePattern() as parts):
            return [statement.binding, *walk.bindings(parts)]
        case checked.PickFrom() | checked.PickAbove():
            return [statement.binding]
        case _:
            return []
