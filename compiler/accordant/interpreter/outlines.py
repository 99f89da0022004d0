"""What an `invariant` statement claims of the tasks that wait in the rest of its block."""

from collections.abc import Sequence
from itertools import dropwhile

from accordant.interpreter.spec import Spec, walk
from accordant.interpreter.state import PHASE, TASKS, Frame, State
from accordant.syntax import tree

_WITH_BLOCKS = (
    *(tree.Handler, tree.ProcedureDeclaration, tree.Branch, tree.If),
    *(tree.Case, tree.For, tree.While, tree.Try),
)


def lines_before_awaits(spec: Spec) -> list[int]:
    """Return the lines of the outlines that an `await` follows in their block."""
    lines = set()
    for kind in _WITH_BLOCKS:
        for owner in walk(list(spec.roles.values()), kind):
            for block in _blocks(owner):
                for index, one in enumerate(block):
                    is_outline = isinstance(one, tree.Assert) and one.outline
                    if is_outline and _has_covered_await(block[index:]):
                        lines.add(one.span.line)
    return sorted(lines)


def _has_covered_await(block: Sequence[tree.Statement]) -> bool:
    """Whether a block has an await that no `end invariant` precedes."""
    for one in block:
        if isinstance(one, tree.Assert) and one.ends:
            return False
        inner = [own for kind in _WITH_BLOCKS for own in walk(one, kind)]
        hidden = {
            id(awaited)
            for owner in inner
            for own in _blocks(owner)
            for awaited in walk(_after_end(own), tree.AwaitExpression)
        }
        if any(id(awaited) not in hidden for awaited in walk(one, tree.AwaitExpression)):
            return True
    return False


def _blocks(owner: object) -> list[Sequence[tree.Statement]]:
    return [getattr(owner, part, None) or () for part in ("body", "otherwise")]


def _after_end(block: Sequence[tree.Statement]) -> list[tree.Statement]:
    return list(dropwhile(lambda one: not (isinstance(one, tree.Assert) and one.ends), block))


def holds(spec: Spec, line: int, state: State) -> bool:
    """Whether the outline in a line holds for each task that waits in its scope."""
    for role in spec.roles:
        for node in state.instance.elements[role]:
            running = state.variables[node][TASKS]  # unknown for a node of another version
            if not isinstance(running, dict) or state.get(node, PHASE) == "down":
                continue
            for outline in (one for task in running.values() for one in task.outlines):
                frame = Frame(state, node, dict(outline.names))
                if outline.line == line and not outline.holds(frame):
                    return False
    return True
