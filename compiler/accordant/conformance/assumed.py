"""Handlers without what the spec assumes of the environment: what their code looks at."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from msgspec.structs import replace

from accordant.model.system import Action
from accordant.model.term import TRUE, Term, conjunction, conjuncts


@dataclass(frozen=True, slots=True)
class Assumed:
    """An action that assumes something.

    `free` is the action without that. `parts` has for each line of the spec that assumes something
    the action with what is assumed there, and nothing else.
    """

    free: Action
    parts: tuple[tuple[int, Action], ...]

    def broken(self, enabled: Callable[[Action], bool]) -> tuple[int, ...]:
        """Return the lines of what does not hold where `free` is enabled and the action is not.

        These are all, if none of them is false for every choice that the step has.
        """
        lines = tuple(line for line, _ in self.parts)
        if len(lines) == 1:
            return lines
        return tuple(line for line, part in self.parts if not enabled(part)) or lines


def assumed(action: Action) -> Assumed:
    """Return the parts of an action that assumes something."""
    given = frozenset(conjuncts(action.assumption))
    needed = [part for part in conjuncts(action.guard) if part not in given]
    by_line: dict[int, list[Term]] = {}
    for part, span in action.conditions:
        if part in given:
            by_line.setdefault(span.line, []).append(part)

    def having(what: str, parts: Iterable[Term]) -> Action:
        guard = conjunction((*needed, *parts))
        return replace(action, name=f"{action.name} {what}", guard=guard, assumption=TRUE)

    return Assumed(
        having("unassumed", ()),
        tuple((line, having(f"assuming {line}", parts)) for line, parts in by_line.items()),
    )
