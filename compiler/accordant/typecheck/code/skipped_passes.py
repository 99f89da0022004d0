"""Passes of a `for` that end without an `await`, by `continue` or at the end of the body.

A task is cut into steps at its awaits, so one step may have to pass over any number of elements:

    for order in orders:
        if order in done: continue
        await Shop.ship(order)

This module finds the paths through the body that do not wait, and the condition under which one is
taken: here `order in done`. Names that the pass binds with `let` are replaced by their values, so
the condition can be stated for any element. `tasks/iteration.py` builds the loop from the result.
"""

from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.typecheck.code import loop_sums
from accordant.typecheck.code.loop_sums import Block
from accordant.typecheck.tasks import control
from accordant.typecheck.tree import checked, terms, walk

LARGEST: Final = 5_000
"""Statements in the body of a loop, after those that follow an `if` are copied into it."""


class TooLargeError(Exception):
    """A body exceeds `LARGEST`."""


@dataclass(frozen=True, slots=True)
class Skip:
    """What a pass does if it skips its element, and the `condition` under which it does.

    `tests` are the conditions that decide it, in terms of the names from before the pass.
    """

    body: Block
    condition: checked.Expression
    tests: tuple[checked.Expression, ...]


def is_continue(statement: checked.Statement) -> bool:
    """Whether a statement is `continue`."""
    return isinstance(statement, control.Jump) and statement.word == "continue"


def skip_of(body: Block, span: Span) -> Skip | None:
    """Return the passes that reach `continue` or the end before any other control statement.

    None if there is no such path. Raises `TooLargeError`.
    """
    paths = _Paths(span)
    found = paths.follow(body, {})
    return None if found is None else Skip(*found, tuple(paths.tests))


class _Paths:
    def __init__(self, span: Span) -> None:
        self._span = span
        self._size = 0
        self.tests: list[checked.Expression] = []

    def follow(
        self, body: Block, names: dict[int, checked.Expression]
    ) -> tuple[Block, checked.Expression] | None:
        """Return the skipping paths of a block, and the condition that one of them is taken."""
        names = dict(names)
        for index, statement in enumerate(body):
            self._size += 1
            if self._size > LARGEST:
                raise TooLargeError
            if is_continue(statement):
                return body[:index], checked.BoolValue(True, self._span)
            if isinstance(statement, checked.Let):
                loop_sums.bind(statement.pattern, walk.substituted(statement.value, names), names)
            elif isinstance(statement, checked.If) and control.controls((statement,)):
                found = self._branches(statement, body[index + 1 :], names)
                return None if found is None else ((*body[:index], *found[0]), found[1])
            elif isinstance(statement, checked.Control):
                return None
        return body, checked.BoolValue(True, self._span)

    def _branches(
        self, node: checked.If, rest: Block, names: dict[int, checked.Expression]
    ) -> tuple[Block, checked.Expression] | None:
        if not node.branches:
            return self.follow((*node.otherwise, *rest), names)
        first, *others = node.branches
        if others and not control.controls((replace(node, branches=tuple(others)),)):
            # The later branches may test ghosts, so the rest of the block must stay outside them.
            node = replace(node, otherwise=(replace(node, branches=tuple(others)),))
            others = []
        test = loop_sums.without_binders(first.condition, names)
        then = self.follow((*first.body, *rest), names)
        otherwise = self._branches(replace(node, branches=tuple(others)), rest, names)
        if then is None and otherwise is None:
            return None
        self.tests.append(test)
        cases = [
            terms.all_of((guard, found[1]), self._span)
            for guard, found in ((test, then), (terms.negated(test), otherwise))
            if found is not None
        ]
        branch = replace(first, body=then[0] if then else ())
        statement = checked.If((branch,), otherwise[0] if otherwise else (), node.span)
        return (statement,), terms.any_of(cases, self._span)
