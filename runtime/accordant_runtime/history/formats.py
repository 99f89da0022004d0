"""Reads a client history in any of its formats, before a model gives its values a meaning.

Besides Accordant's own format, there are three notations for Jepsen's events: EDN, JSON, and lines
of a log. An operation is then an `invoke` and the next event of the same process.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from accordant_common.text_files import TextError, read_text

from accordant_runtime.history import edn
from accordant_runtime.history.operation import FORMAT, HistoryError, encode, parse

_JSON: Final = re.compile(r'[\s\[]*\{\s*"')
_EDN: Final = re.compile(r"(?:[\s\[(]|;[^\n]*)*+(?:[{#\])]|\Z)")
_BETWEEN: Final = re.compile(r"[\s,\[\]]*")
_LOGGED: Final = re.compile(r"(?<!\S):?(\S+)\s+:(invoke|ok|fail|info)\s+:?(\S+)")
_TYPES: Final = ("invoke", "ok", "fail", "info")


@dataclass(slots=True)
class Entry:
    """An operation that may have taken effect, with JSON values. It is invoked in `line`.

    `key` and `result` have one element, or none if the file has none.
    """

    line: int
    client: str
    name: str
    key: list[Any]
    arguments: list[Any]
    invoked: int
    responded: int | None = None
    result: list[Any] = field(default_factory=list)


@dataclass(slots=True)
class History:
    """The `entries` of a file, and the number of operations that `failed` without an effect.

    In a history of events, times are indices into `lines`, which has the line of each event.
    """

    path: Path
    entries: list[Entry] = field(default_factory=list)
    failed: int = 0
    lines: list[int] | None = None

    def error(self, line: int, text: object) -> HistoryError:
        """Return an error about a line."""
        return HistoryError(f"{self.path}:{line}: {text}")


def read_any(path: Path, independent: bool = False) -> History:
    """Read a history; raise `HistoryError`. With `independent`, values begin with a key."""
    history = History(path)
    try:
        text = read_text(path)
        if FORMAT in text.partition("\n")[0]:
            _add_operations(history, text, independent)
        elif _JSON.match(text):
            _add_events(history, _in_order(history, _numbered(text, _json(text))), independent)
        elif _EDN.match(text):
            _add_events(history, _numbered(text, edn.elements(text)), independent)
        elif _LOGGED.search(text):
            _add_events(history, _logged(history, text), independent)
        else:
            raise history.error(1, "not a history: expected JSON Lines, EDN, or a log of Jepsen")
    except OSError as error:
        raise HistoryError(f"cannot read {path}: {error.strerror}") from None
    except TextError as error:
        raise history.error(error.line, error) from None
    except json.JSONDecodeError as error:
        raise history.error(error.lineno, error.msg) from None
    except (RecursionError, ValueError):
        raise HistoryError(f"{path}: a value is too large, or nested too deeply") from None
    return history


def _add_operations(history: History, text: str, independent: bool) -> None:
    for line, one in enumerate(parse(history.path, text.rstrip()), 2):
        data: dict[str, Any] = encode(one)
        key, arguments = data["arguments"][:independent], data["arguments"][independent:]
        times, result = (one.invoked, one.responded), [data["result"]]
        history.entries.append(Entry(line, one.client, one.name, key, arguments, *times, result))


def _json(text: str) -> Iterator[tuple[int, Any]]:
    """Yield the objects of JSON Lines, or of one array."""
    decoder, end = json.JSONDecoder(parse_float=_number), 0
    while (gap := _BETWEEN.match(text, end)) and gap.end() < len(text):
        try:
            found, end = decoder.raw_decode(text, gap.end())
        except json.JSONDecodeError as error:  # a missing `}` is noticed only in the next line
            problem = f"the object that begins here is not valid JSON: {error}"
            raise json.JSONDecodeError(problem, text, gap.end()) from None
        yield gap.end(), found


def _number(text: str) -> float:
    """Return `1.0` as 1: JSON has one kind of number, which languages print differently."""
    return int(number) if (number := float(text)).is_integer() else number


def _numbered(text: str, values: Iterable[tuple[int, Any]]) -> Iterator[tuple[int, Any]]:
    """Replace offsets by line numbers."""
    line, before = 1, 0
    for at, found in values:
        line, before = line + text.count("\n", before, at), at
        yield line, found


def _in_order(history: History, events: Iterable[tuple[int, Any]]) -> Iterator[tuple[int, Any]]:
    """Refuse what looks like the logs of several clients, one after the other."""
    latest = float("-inf")
    for line, event in events:
        if isinstance(event, dict) and isinstance(time := event.get("time"), int | float):
            if time < latest:
                raise history.error(line, "`time` decreases; sort the events, or remove `time`")
            latest = time
        yield line, event


def _logged(history: History, text: str) -> Iterator[tuple[int, Any]]:
    """Yield the lines that end in `PROCESS :TYPE :F VALUE`, which an error may follow."""
    for number, line in enumerate(text.split("\n"), 1):
        if match := _LOGGED.search(line):
            event, end = (
                dict(zip(("process", "type", "f"), match.groups(), strict=True)),
                match.end(),
            )
            try:
                if match[1] != "nemesis" and match[2] in ("invoke", "ok"):
                    event["value"], end = edn.value(line, end)
            except json.JSONDecodeError as error:
                raise history.error(number, error.msg) from None
            if (second := _LOGGED.search(line, end)) and second[1].isdigit():
                raise history.error(number, "this line has two events; put each on its own line")
            if match[1] != "nemesis":
                yield number, event


def _add_events(history: History, events: Iterable[tuple[int, Any]], independent: bool) -> None:
    history.lines = lines = []
    entries: dict[int, Entry] = {}
    waiting: dict[str, Entry] = {}
    for time, (line, event) in enumerate(events):
        lines.append(line)
        if isinstance(event, dict) and event.get("process") in ("nemesis", ":nemesis"):
            continue
        if not isinstance(event, dict) or not event.keys() >= {"process", "type", "f"}:
            raise history.error(line, "an event needs `process`, `type` and `f`")
        client, kind, name = (str(event[k]).removeprefix(":") for k in ("process", "type", "f"))
        if kind not in _TYPES:
            raise history.error(line, f"`type` must be one of {', '.join(_TYPES)}, not `{kind}`")
        key, values = ([event[k]] if k in event else [] for k in ("key", "value"))
        if independent and kind in ("invoke", "ok"):
            if not isinstance(pair := event.get("value"), list) or len(pair) != 2:
                raise history.error(line, "with --independent, `value` must be [KEY, VALUE]")
            key, values = pair[:1], pair[1:]
        entry = waiting.pop(client, None)
        if kind == "invoke":
            if entry is not None:
                text = f"process {client} has not completed its operation of line {entry.line}"
                raise history.error(line, f"{text}; if the outcome is unknown, log an `info`")
            entries[time] = waiting[client] = Entry(line, client, name, key, values, time)
        elif entry is None or entry.name != name:
            if entry is not None or kind != "info":
                raise history.error(line, f"process {client} has not invoked this `{name}`")
        elif kind == "ok":
            if key and key != entry.key:
                raise history.error(line, f"the key is not that of line {entry.line}")
            entry.responded, entry.result = time, values
        elif kind == "fail":
            history.failed += 1
            del entries[entry.invoked]
    history.entries = list(entries.values())
