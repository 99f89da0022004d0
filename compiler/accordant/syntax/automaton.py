"""The parser's automaton without its values: which tokens can come next, tried without trace.

A stack is a linked list of states, and is never changed. So it needs no copy, and any number of
readings of a line can be tried before one is chosen (`recovery.py`). The table is Lark's own.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from lark import Lark

type Stack = tuple[int, Any]
"""The state on top, and the stack below it."""

END = "$END"


class Automaton:
    """The LALR automaton of one grammar."""

    def __init__(self, lark: Lark) -> None:
        configuration = lark.parse_interactive().parser_state.parse_conf
        self._states: Mapping[int, Mapping[str, tuple[Any, Any]]] = configuration.states
        self._start = configuration.start_state
        self._final = configuration.end_state

    def begin(self) -> Stack:
        """Return the stack before the first token."""
        return self._start, None

    def after(self, stack: Stack, kind: str) -> Stack | None:
        """Return the stack after a token of type `kind`, or None where it can't stand."""
        while True:
            step = self._states[stack[0]].get(kind)
            if step is None:
                return None
            action, argument = step
            if action.name == "Shift":
                return argument, stack
            for _ in argument.expansion:
                stack = stack[1]
            stack = self._states[stack[0]][argument.origin.name][1], stack
            if kind == END and stack[0] == self._final:
                return stack

    def accepts(self, stack: Stack, kind: str) -> bool:
        """Whether a token of type `kind` can come next."""
        return self.after(stack, kind) is not None

    def expected(self, stack: Stack) -> list[str]:
        """Return the types of all tokens that can come next, in alphabetical order."""
        candidates: Iterable[str] = (k for k in self._states[stack[0]] if k.isupper() or k == END)
        return sorted(kind for kind in candidates if self.accepts(stack, kind))
