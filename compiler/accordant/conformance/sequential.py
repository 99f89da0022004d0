"""A spec's object, or one node that gets no messages, as a function from state to state.

It runs the generated code, so its values are those that `PlainCodec` reads from other programs.
"""

from collections.abc import Hashable
from copy import deepcopy
from dataclasses import dataclass
from typing import Any

from accordant_runtime.contract import Message, Module
from accordant_runtime.history.model import ModelError
from accordant_runtime.step import ASSERTION_ERRORS


@dataclass(frozen=True, slots=True, eq=False)
class State:
    """A node's code, which is not changed any more. Equal variables give the same instance."""

    code: Any

    def __repr__(self) -> str:
        names = self.code.VARIABLES.items()
        return ", ".join(f"{name} = {getattr(self.code, slot)!r}" for name, slot in names)


class Sequential:
    """The requests of a node whose `code` is in its initial state. `reads` never change it."""

    def __init__(self, module: Module, code: Any, reads: frozenset[str]) -> None:
        self.reads = reads
        self._module = module
        self._read_classes = {module.REQUESTS[name] for name in reads}
        self._states: dict[Hashable, State] = {}
        self._steps: dict[tuple[State, Message], tuple[State, Message | None]] = {}
        self.initial = self._interned(code)

    def apply(self, state: State, request: Message) -> tuple[State, Message | None]:
        """Return the next state and the answer, which is None if no handler accepts the request.

        Raises `ModelError` if the handler fails, or does not make exactly one output.
        """
        if (known := self._steps.get((state, request))) is not None:
            return known
        reads = type(request) in self._read_classes
        code = state.code if reads else cloned(state.code)
        try:
            effects = code.request(request)
        except ASSERTION_ERRORS as error:
            raise ModelError(f"the spec's handler of {request} fails: {error}") from None
        outputs = [e.output for e in effects or () if isinstance(e, self._module.Tell)]
        if effects is not None and len(outputs) != 1:
            raise ModelError(f"the spec must answer {request} at once, with exactly one output")
        after = state if reads else self._interned(code)
        known = self._steps[state, request] = after, next(iter(outputs), None)
        return known

    def _interned(self, code: Any) -> State:
        values = (getattr(code, slot) for slot in code.__slots__ if slot != "cluster")
        key = tuple(hashable(value) for value in values if not _is_helper(value))
        return self._states.setdefault(key, State(code))


def _is_helper(value: object) -> bool:
    """Whether a part of a node only keeps track of its durable writes."""
    return type(value).__name__ in ("_DurableLists", "_DurableSets")


def cloned(code: Any) -> Any:
    """Return a copy of a node's code that shares nothing mutable with it."""
    clone = object.__new__(type(code))
    for slot in code.__slots__:
        setattr(clone, slot, _copied(getattr(code, slot)))
    return clone


def _copied(value: Any) -> Any:
    if type(value) is dict:
        return {key: _copied(part) for key, part in value.items()}
    if type(value) in (set, list):  # their elements are immutable
        return value.copy()
    return deepcopy(value) if _is_helper(value) else value


def hashable(value: Any) -> Any:
    """Return a variable's value in an immutable form."""
    if type(value) is dict:
        return frozenset((key, hashable(part)) for key, part in value.items())
    if type(value) is set:
        return frozenset(value)
    return tuple(value) if type(value) is list else value
