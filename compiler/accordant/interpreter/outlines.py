"""What an `invariant` statement claims of the tasks that wait in the rest of its block."""

from __future__ import annotations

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
            for block in (getattr(owner, part, None) or () for part in ("body", "otherwise")):
                for index, one in enumerate(block):
                    is_outline = isinstance(one, tree.Assert) and one.outline
                    if is_outline and any(walk(block[index:], tree.AwaitExpression)):
                        lines.add(one.span.line)
    return sorted(lines)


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
