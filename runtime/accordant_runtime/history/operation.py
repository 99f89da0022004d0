"""Histories as data: what each client asked, when, and what it was told.

An operation whose outcome its client never learned (a broken connection, a timeout) has no
time of response: it may take effect at any time after its invocation, or never. A file is
JSON lines: a header, one object an operation in any order, and an end that counts them, so
that a file that lost its tail is not mistaken for a whole history. (An operation left out can
make a right history look wrong: its effect is seen, and nobody asked for it.)

    {"format": "accordant history", "version": 1, "unit": "ns"}
    {"client": "c", "operation": "get", "arguments": [], "invoked": 1, "responded": 2, "result": 7}
    {"end": 1}

Operations with equal times are concurrent, except that those of one client keep their order.
"""

import json
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from accordant_common.errors import AccordantError
from accordant_common.files import write_privately
from accordant_common.text_files import TextError, printable, read_text

FORMAT = "accordant history"
VERSION = 1


class HistoryError(AccordantError):
    """A history that can't be read or written; the message says where and why."""


@dataclass(frozen=True, slots=True)
class Operation:
    """What one client did once.

    Times are integers of one clock, in nanoseconds. `responded` is None where the outcome is
    unknown, and `result` then means nothing. Arguments and result are hashable: text, numbers,
    truth values, None, and tuples of these.

    Equal times are concurrent, except that a client's response precedes its own invocation at that
    time. Its operations within one instant are in the order in which they are listed.
    """

    client: str
    name: str
    arguments: tuple[object, ...]
    invoked: int
    responded: int | None = None
    result: object = None

    @property
    def pending(self) -> bool:
        """Whether the outcome is unknown."""
        return self.responded is None


def header() -> dict[str, object]:
    """Return the first line of a file, as an object."""
    return {"format": FORMAT, "version": VERSION, "unit": "ns"}


def encode(operation: Operation) -> dict[str, object]:
    """Return an operation as a JSON object; raise HistoryError for a value JSON has no form of."""
    return {
        "client": operation.client,
        "operation": operation.name,
        "arguments": [_plain(argument) for argument in operation.arguments],
        "invoked": operation.invoked,
        "responded": operation.responded,
        "result": _plain(operation.result),
    }


def write(path: Path, operations: Sequence[Operation]) -> None:
    """Write operations to a file that `read_history` and `accordant check-history` can read."""
    lines = [json.dumps(header())]
    lines += [json.dumps(encode(operation)) for operation in operations]
    lines.append(json.dumps({"end": len(operations)}))
    write_privately(path, "\n".join(lines) + "\n")


def read(*paths: Path) -> list[Operation]:
    """Read one history from several files, and return its operations in the order of invocation.

    The times in all files must come from one clock. Raises `HistoryError`, which names the file and
    the line.
    """
    operations = [operation for path in paths for operation in _read(path)]
    return sorted(operations, key=lambda operation: operation.invoked)


def _read(path: Path) -> list[Operation]:
    try:
        return parse(path, read_text(path))
    except (OSError, TextError) as error:
        raise HistoryError(f"{path}: {error}") from None


def parse(path: Path, text: str) -> list[Operation]:
    """Return the operations in the text of a file, in its order; raise HistoryError."""
    return [decode(data) for _, data in records(path, text, json.loads)]


def records(
    path: Path, text: str, loads: Callable[[str], Any]
) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yield the line and the valid JSON object of each operation; raise HistoryError."""
    count, ended = 0, False
    lines = (pair for pair in enumerate(text.split("\n"), 1) if pair[1].strip())
    for index, (number, line) in enumerate(lines):
        try:
            if ended:
                raise HistoryError("there is data after the end line")
            data = loads(line)
            if not isinstance(data, dict):
                raise HistoryError("not an object")
            if not index:
                _check_header(data)
            elif ended := "end" in data:
                if data["end"] != count:
                    raise HistoryError(
                        f"the end counts {data['end']} operations, but {count} are here"
                    )
            else:
                decode(data)
                count += 1
                yield number, data
        except (HistoryError, ValueError, RecursionError) as error:
            raise HistoryError(printable(f"{path}:{number}: {error}")) from None
    if not ended:
        raise HistoryError(
            f"{path}: no end line: the recorder was not closed, so operations may be missing"
        )


def _check_header(data: dict[str, Any]) -> None:
    if data.get("format") != FORMAT:
        raise HistoryError(f'not a history: its first line must say "format": "{FORMAT}"')
    if data.get("version") != VERSION:
        raise HistoryError(
            f"a history of version {data.get('version')!r}; only {VERSION} can be read"
        )


def decode(data: dict[str, Any]) -> Operation:
    """Return the operation that a JSON object says; raise HistoryError if it says none."""
    for name, type_ in (("client", str), ("operation", str), ("arguments", list)):
        if not isinstance(data.get(name), type_):
            raise HistoryError(f"`{name}` is missing or has the wrong type")
    invoked, responded = data.get("invoked"), data.get("responded")
    if not isinstance(invoked, int) or isinstance(invoked, bool):
        raise HistoryError("`invoked` is not a whole number")
    if responded is not None:
        if not isinstance(responded, int) or isinstance(responded, bool):
            raise HistoryError("`responded` is neither a whole number nor null")
        if responded < invoked:
            raise HistoryError("an operation responded before it was invoked")
    return Operation(
        data["client"],
        data["operation"],
        tuple(frozen(argument) for argument in data["arguments"]),
        invoked,
        responded,
        frozen(data.get("result")),
    )


def frozen(value: object) -> object:
    """Return JSON data as an argument or result; raise HistoryError for an object."""
    match value:
        case list():
            return tuple(frozen(part) for part in value)
        case dict():
            raise HistoryError("values must be strings, numbers, booleans, null or lists of these")
        case _:
            return value


def _plain(value: object) -> object:
    match value:
        case tuple() | list():
            return [_plain(part) for part in value]
        case None | bool() | int() | float() | str():
            return value
        case _:
            raise HistoryError(
                f"{value!r} cannot be stored in a history: convert it to a string, for example"
            )
