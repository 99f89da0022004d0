"""The built-in models of `check-history`, and a history's entries as the operations of a model."""

from collections.abc import Callable, Hashable, Sequence
from typing import Any, Protocol

from accordant_runtime.history.formats import Entry, History
from accordant_runtime.history.model import KeyValue, ModelError, SequentialModel
from accordant_runtime.history.operation import Operation, frozen
from accordant_runtime.history.values import Keyword, Shown, bare, shown

Call = tuple[tuple[object, ...], object]
"""The arguments and the result of an operation."""


_OK, _REFUSED = Shown("ok"), Shown("refused")


class Model(SequentialModel, Protocol):
    """A model that can read the entries of a history."""

    def knows(self, name: str) -> bool:
        """Whether the model has an operation."""

    def prepare(self, entries: Sequence[Entry]) -> None:
        """Look at a whole history, before its entries are translated."""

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


def acknowledges(result: list[Any], arguments: list[Any]) -> bool:
    """Whether a result only says that its operation succeeded, or repeats the arguments."""
    if not result or result[0] is None or result[0] is True:
        return True
    said = shown(result[0]).lower() in ('"ok"', ":ok", "[]", "{}")
    return said or shown(arguments) in (shown(result), shown(result[0]))


def require_acknowledgement(entry: Entry, result: list[Any], is_event: bool) -> None:
    """Raise `ModelError` for a result that the model would drop, although it may matter.

    In Jepsen, the value of an `ok` replaces that of its `invoke`. Without such a value, or in a
    recorder's file, any result but `false` is a success, such as a revision or a fencing token.
    """
    matters = (is_event and entry.arguments) or shown(result) == "[false]"
    if matters and not acknowledges(result, entry.arguments):
        raise ModelError(
            f"this `{entry.name}({shown(entry.arguments)[1:-1]:.200})` completes with "
            f"{shown(result[0]):.200}, which the model cannot check; complete it with the same "
            "value or null, or leave it out if it failed"
        )


class Keyed:
    """One object for each key. The first argument is the key, if the history has keys."""

    def __init__(self, keyed: bool) -> None:
        self._keyed = keyed

    def prepare(self, entries: Sequence[Entry]) -> None:
        """Find out whether the history has keys."""
        self._keyed = any(entry.key for entry in entries)

    def part(self, name: str, arguments: tuple[object, ...]) -> Hashable:
        """Return the key."""
        return arguments[0] if self._keyed else None

    def _key(self, entry: Entry) -> tuple[Shown, ...]:
        if bool(entry.key) != self._keyed:
            raise ModelError("either all operations have a key, or none")
        return tuple(map(shown, entry.key))


class Cell(Keyed):
    """A register, a string or a mutex: one value, with some of the same operations."""

    reads = frozenset({"read", "get"})

    def __init__(self, kind: str, keyed: bool, initial: Sequence[Any] = ()) -> None:
        super().__init__(keyed)
        default, self._operations = _CELLS[kind]
        self.initial: Hashable = shown(initial[0] if initial else default)
        if initial and default is not None and type(initial[0]) is not type(default):
            raise ModelError(f"--initial: the `{kind}` model needs a value like {shown(default)}")
        self._is_text, self._initial = isinstance(default, str), initial

    def knows(self, name: str) -> bool:
        """Whether the model has an operation."""
        return name in self._operations

    def prepare(self, entries: Sequence[Entry]) -> None:
        """The initial value is JSON, so `"a"` becomes `:a` if the history first spells it so."""
        super().prepare(entries)
        if self._initial and not self._is_text:
            wanted = _as_json(self._initial[0])
            values = (value for one in entries for value in self._compared(one))
            self.initial = shown(next((v for v in values if _as_json(v) == wanted), *self._initial))

    def _compared(self, entry: Entry) -> list[Any]:
        """Return the value that an operation finds or expects, if there is one."""
        match entry.name, entry.arguments:
            case "cas", [[old, _]] | [old, _]:
                return [old]
        return entry.result if entry.name in self.reads else []

    def call(self, entry: Entry, is_event: bool) -> Call:
        """Translate an entry. An `ok` event says that its operation has succeeded."""
        name, result = entry.name, _OK
        if name not in self._operations:
            raise ModelError(f"the model has no `{name:.40}`; it has {', '.join(self._operations)}")
        values = spread(entry.arguments, self._operations[name], f"`{name}`", is_event)
        if self._is_text and not all(isinstance(value, str) for value in values):
            raise ModelError(f"`{name}` takes a string; for other values, use the model `register`")
        if entry.responded is not None and name in self.reads:
            what = f"the result of `{name}`"
            result = self._shown(*spread(entry.result, ["a value"], what, is_event))
        elif entry.responded is not None:
            said = entry.result[0] if entry.result else None
            if name in _CONDITIONAL and not is_event and not isinstance(said, bool):
                raise ModelError(f"the result of `{name}` must be true or false")
            if said is False and name in _CONDITIONAL:
                result = _REFUSED
            else:
                require_acknowledgement(entry, entry.result, is_event and bool(values))
        return (*self._key(entry), *map(self._shown, values)), result

    def _shown(self, value: Any) -> Shown:
        return shown(str(value) if self._is_text and isinstance(value, Keyword) else value)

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


def _as_json(value: Any) -> Shown:
    """Return the text of a value without what tells EDN from JSON."""
    match value := bare(value):
        case list():
            return shown([*map(_as_json, value)])
        case dict():
            return shown({str(key): _as_json(part) for key, part in value.items()})
    return shown(str(value) if isinstance(value, Keyword) else value)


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

    def knows(self, name: str) -> bool:
        """Let `call` judge every operation."""
        return True

    def prepare(self, entries: Sequence[Entry]) -> None:
        """Every operation has a key, so there is nothing to find out."""

    def part(self, name: str, arguments: tuple[object, ...]) -> Hashable:
        """Return the key as text, in which `1` is not `True`."""
        return Shown(repr(super().part(name, arguments)))

    def call(self, entry: Entry, is_event: bool) -> Call:
        """Translate an entry."""
        if is_event:
            raise ModelError("the model `store` is for Accordant's format; try `register` or `kv`")
        arguments = tuple(map(frozen, entry.key + entry.arguments))
        usual, result = self.step(self.initial, entry.name, arguments)[1], frozen(entry.result[0])
        if any(isinstance(argument, bool) for argument in arguments[1:]):
            raise ModelError(f"`{entry.name}` does not take true or false")
        if entry.responded is not None and {type(usual), type(result)} == {bool, int}:
            wanted = "true or false" if isinstance(usual, bool) else "a number"
            raise ModelError(f"the result of `{entry.name}` must be {wanted}")
        return arguments, result


def operations_of(
    history: History, model: Model, check: Callable[[], None] = lambda: None
) -> list[tuple[Operation, int]]:
    """Return the operations with their lines; raise `HistoryError`, or what `check` raises.

    A read without a result is left out: it has no effect, and constrains nothing.
    """
    found = []
    for one in history.entries:
        check()
        try:
            arguments, result = model.call(one, history.lines is not None)
        except ModelError as error:
            raise history.error(one.line, error) from None
        except RecursionError:
            raise history.error(one.line, "a value is nested too deeply") from None
        if one.responded is not None or one.name not in model.reads:
            times = one.invoked, one.responded
            found.append((Operation(one.client, one.name, arguments, *times, result), one.line))
    return found
