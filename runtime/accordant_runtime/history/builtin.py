"""The built-in models of `check-history`, and a history's entries as the operations of a model."""

from __future__ import annotations

import json
from collections.abc import Hashable, Sequence
from typing import Any, Protocol

from accordant_runtime.history.formats import Entry, History
from accordant_runtime.history.model import KeyValue, ModelError, SequentialModel
from accordant_runtime.history.operation import Operation, frozen

Call = tuple[tuple[object, ...], object]
"""The arguments and the result of an operation."""


class Shown(str):
    """A value as canonical text, which is shown as it is. Unlike in Python, `true` is not `1`."""

    __slots__ = ()

    def __repr__(self) -> str:
        return str(self)


def shown(data: Any) -> Shown:
    """Return JSON data as a value."""
    return Shown(json.dumps(data, sort_keys=True, ensure_ascii=False))


_OK, _REFUSED = Shown("ok"), Shown("refused")


class Model(SequentialModel, Protocol):
    """A model that can read the entries of a history."""

    def call(self, entry: Entry, is_event: bool) -> Call:
        """Translate an entry; raise `ModelError`."""


def spread(values: list[Any], names: Sequence[str], what: str, is_event: bool) -> list[Any]:
    """Return a value for each name. An event has only one, so it holds several as a list."""
    if is_event and len(values) == 1:
        if len(names) > 1 and isinstance(values[0], list):
            values = values[0]
        elif not names and not isinstance(values[0], list):  # a placeholder, as a rule `nil`
            values = []
    if len(values) != len(names):
        advice = "; if the first is a key, use --independent" * (len(values) > len(names))
        wanted = ", ".join(names) or "no value"
        raise ModelError(f"{what} takes {wanted}, but has {shown(values):.200}{advice}")
    return values


class Keyed:
    """One object for each key. The first argument is the key, if the history has keys."""

    def __init__(self, keyed: bool) -> None:
        self._keyed = keyed

    def part(self, name: str, arguments: tuple[object, ...]) -> Hashable:
        """Return the key."""
        return arguments[0] if self._keyed else None

    def _key(self, entry: Entry) -> tuple[Shown, ...]:
        if bool(entry.key) != self._keyed:
            raise ModelError("either all operations have a key, or none")
        return tuple(map(shown, entry.key))


class Cell(Keyed):
    """A register, a string or a mutex: one JSON value, with some of the same operations."""

    reads = frozenset({"read", "get"})

    def __init__(self, kind: str, keyed: bool, initial: Sequence[Any] = ()) -> None:
        super().__init__(keyed)
        default, self._operations = _CELLS[kind]
        self.initial: Hashable = shown(initial[0] if initial else default)
        if initial and default is not None and type(initial[0]) is not type(default):
            raise ModelError(f"--initial: the `{kind}` model needs a value like {shown(default)}")
        self._is_text = isinstance(default, str)

    def call(self, entry: Entry, is_event: bool) -> Call:
        """Translate an entry. An `ok` event says that its operation has succeeded."""
        name, result = entry.name, _OK
        if name not in self._operations:
            raise ModelError(f"the model has no `{name}`; it has {', '.join(self._operations)}")
        values = spread(entry.arguments, self._operations[name], f"`{name}`", is_event)
        if self._is_text and not all(isinstance(value, str) for value in values):
            raise ModelError(f"`{name}` takes a string; for other values, use the model `register`")
        if entry.responded is not None and name in self.reads:
            result = shown(*spread(entry.result, ["a value"], f"the result of `{name}`", is_event))
        elif entry.responded is not None:
            said = entry.result[0] if entry.result else None
            if name in _CONDITIONAL and not is_event and not isinstance(said, bool):
                raise ModelError(f"the result of `{name}` must be true or false")
            result = _REFUSED if said is False and name in _CONDITIONAL else _OK
        return (*self._key(entry), *map(shown, values)), result

    def step(
        self, state: Hashable, name: str, arguments: tuple[object, ...]
    ) -> tuple[Hashable, object]:
        """Do one operation."""
        if name in self.reads:
            return state, state
        if name == "append":  # both are JSON strings
            return Shown(str(state)[:-1] + str(arguments[-1])[1:]), _OK
        if name not in _CONDITIONAL:
            return arguments[-1], _OK
        old, new = _CONDITIONAL[name] or arguments[-2:]
        return (new, _OK) if state == old else (state, _REFUSED)


_CONDITIONAL = {
    "cas": None,
    "acquire": (shown(False), shown(True)),
    "release": (shown(True), shown(False)),
}
_REGISTER = {
    "read": (),
    "get": (),
    "write": ("a value",),
    "put": ("a value",),
    "cas": ("old", "new"),
}
_CELLS: dict[str, tuple[object, dict[str, Any]]] = {
    "register": (None, _REGISTER),
    "kv": ("", {**_REGISTER, "append": ("a value",)}),
    "mutex": (False, {"acquire": (), "release": ()}),
}


class Store(KeyValue):
    """The bundled key-value store, whose histories are in Accordant's own format."""

    def call(self, entry: Entry, is_event: bool) -> Call:
        """Translate an entry."""
        if is_event:
            raise ModelError("the model `store` is for Accordant's format; try `register` or `kv`")
        arguments = tuple(map(frozen, entry.key + entry.arguments))
        self.step(self.initial, entry.name, arguments)  # which checks them
        return arguments, frozen(entry.result[0])


def operations_of(history: History, model: Model) -> list[tuple[Operation, int]]:
    """Return the operations with their lines; raise `HistoryError`.

    A read without a result is left out: it has no effect, and constrains nothing.
    """
    found = []
    for one in history.entries:
        try:
            arguments, result = model.call(one, history.lines is not None)
        except ModelError as error:
            raise history.error(one.line, error) from None
        if one.responded is not None or one.name not in model.reads:
            times = one.invoked, one.responded
            found.append((Operation(one.client, one.name, arguments, *times, result), one.line))
    return found
