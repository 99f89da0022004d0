"""Reads a client history in any of its formats, before a model gives its values a meaning.

Besides Accordant's own format, there are three notations for Jepsen's events: EDN, JSON, and lines
of a log. An operation is then an `invoke` and the next event of the same process.
"""

import json
import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Any, Final

from accordant_common.text_files import TextError, printable, read_text

from accordant_runtime.history import edn
from accordant_runtime.history.operation import HistoryError, records
from accordant_runtime.history.values import DECODER, bare, number, shown

_JSON: Final = re.compile(r'[\s\[]*+\{\s*"')
_EDN: Final = re.compile(r"(?:[\s\[(]|;[^\n]*)*+(?:[{#\])]|\Z)")
_BETWEEN: Final = re.compile(r"[\s,\[\]]*")
_LOGGED: Final = re.compile(r"(?<!\S):?(\S+)\s+:(invoke|ok|fail|info)\s+:?(\S+)")
_TYPES: Final = ("invoke", "ok", "fail", "info")
_CLOSED: Final = ('"', "]", ")", "}", "nil", "true", "false")
_TIME: Final = re.compile(r"(\d{4}[-/]\d\d[-/]\d\d.)?(\d\d:\d\d:\d\d)(?:[.,](\d+))? ?([-+][\d:]+)?")
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)


@dataclass(slots=True)
class Entry:
    """An operation that may have taken effect, with exact `values`. It is invoked in `line`.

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
    The value of the event at the time `cut` may lack its end. `notes` say what was not checked.
    """

    path: Path
    entries: list[Entry] = field(default_factory=list)
    failed: int = 0
    lines: list[int] | None = None
    cut: int | None = None
    notes: list[str] = field(default_factory=list)

    def error(self, line: int, text: object) -> HistoryError:
        """Return an error about a line."""
        return HistoryError(printable(f"{self.path}:{line}: {text}"))


def read_any(
    path: Path,
    independent: bool = False,
    knows: Callable[[str], bool] = lambda name: True,
    check: Callable[[], None] = lambda: None,
) -> History:
    """Read a history; raise `HistoryError`. With `independent`, values begin with a key.

    `knows` says whether the model has an operation. `check` may raise to end the reading.
    """
    history = History(path)

    def add(events: Iterable[tuple[int, Any]]) -> None:
        _add_events(history, events, independent, check)

    try:
        text = read_text(path)
        if _JSON.match(text) and _is_header(next(_json(text))[1]):
            _add_operations(history, text, independent, check)
        elif _JSON.match(text):
            events = _of_clients(history, _numbered(text, _json(text)), knows)
            add(_in_order(history, events, strict=True))
        elif _EDN.match(text):
            events = _of_clients(history, _numbered(text, edn.elements(text)), knows)
            add(_in_order(history, events, strict=False))
        elif _LOGGED.search(text):
            add(_of_clients(history, _logged(history, text, knows), knows))
        else:
            raise history.error(1, "not a history: expected JSON Lines, EDN, or a log of Jepsen")
    except OSError as error:
        raise HistoryError(f"cannot read {path}: {error.strerror}") from None
    except TextError as error:
        raise history.error(error.line, error) from None
    except json.JSONDecodeError as error:
        raise history.error(error.lineno, error.msg) from None
    except RecursionError, ValueError:
        raise HistoryError(f"{path}: a value is too large, or nested too deeply") from None
    return history


def _is_header(first: Any) -> bool:
    return isinstance(first, dict) and "format" in first and "process" not in first


def _add_operations(
    history: History, text: str, independent: bool, check: Callable[[], None]
) -> None:
    for line, data in records(history.path, text, DECODER.decode):
        check()
        key, arguments = data["arguments"][:independent], data["arguments"][independent:]
        times, result = (data["invoked"], data.get("responded")), [data.get("result")]
        history.entries.append(
            Entry(line, data["client"], data["operation"], key, arguments, *times, result)
        )


def _json(text: str) -> Iterator[tuple[int, Any]]:
    """Yield the objects of JSON Lines, or of one array."""
    end = 0
    while (gap := _BETWEEN.match(text, end)) and gap.end() < len(text):
        try:
            found, end = DECODER.raw_decode(text, gap.end())
        except (ValueError, RecursionError) as error:  # a missing `}` shows only in the next line
            problem = f"the object that begins here cannot be read: {error}"
            raise json.JSONDecodeError(problem, text, gap.end()) from None
        yield gap.end(), found


def _numbered(text: str, values: Iterable[tuple[int, Any]]) -> Iterator[tuple[int, Any]]:
    """Replace offsets by line numbers."""
    line, before = 1, 0
    for at, found in values:
        line, before = line + text.count("\n", before, at), at
        yield line, found


def _of_clients(
    history: History, events: Iterable[tuple[int, Any]], knows: Callable[[str], bool]
) -> Iterator[tuple[int, Any]]:
    """Yield the events of clients, with `process`, `type` and `f` as text.

    Jepsen numbers its clients. Beside them, a process with a name is left out only if the model has
    none of its operations, so that no read or write is lost.
    """
    clients, others = set[str](), dict[str, tuple[int, Any]]()
    for line, tagged in events:
        event = bare(tagged)
        if isinstance(event, dict) and bare(event.get("process")) in ("nemesis", ":nemesis"):
            continue
        if not isinstance(event, dict) or not event.keys() >= {"process", "type", "f"}:
            raise history.error(line, "an event needs `process`, `type` and `f`")
        event |= {key: str(bare(event[key])).removeprefix(":") for key in ("process", "type", "f")}
        if event["process"].isdigit() or knows(event["f"]):
            clients.add(event["process"])
            yield line, event
        elif event["type"] != "info":
            others.setdefault(event["process"], (line, event))
    numbered = any(map(str.isdigit, clients))
    for name, (line, event) in others.items():
        if name in clients or not numbered:  # the model reports its operation as unknown
            history.entries.append(Entry(line, name, event["f"], [], [], 0))
        else:
            history.notes.append(
                f"the process {name:.40} is left out: it has no number, and the model has none of "
                f"its operations, such as `{event['f']:.40}` in line {line}"
            )


def _in_order(
    history: History, events: Iterable[tuple[int, Any]], strict: bool
) -> Iterator[tuple[int, Any]]:
    """Refuse what looks like the logs of several clients, one after the other.

    Jepsen's threads read the clock before they append an event, so its times may decrease. Even so,
    no operation completes earlier than an event before its invocation. `strict` allows no decrease.
    """
    latest: int | Decimal | None = None
    before: dict[str, int | Decimal | None] = {}  # `latest` at each process's last invocation
    unreadable = False
    for line, event in events:
        given, invokes = bare(event.get("time")), event["type"] == "invoke"
        if (time := _instant(given)) is not None:
            least = latest if strict else None if invokes else before.get(event["process"])
            if least is not None and time < least:
                raise history.error(line, "`time` decreases; sort the events, or remove `time`")
            latest = time if latest is None else max(latest, time)
        elif given is not None and not unreadable:
            unreadable = True
            history.notes.append(
                f"the `time` in line {line} is neither a number nor in ISO 8601, so the events are "
                "assumed to be sorted"
            )
        if invokes:
            before[event["process"]] = latest
        yield line, event


def _instant(time: Any) -> int | Decimal | None:
    """Return a time as a number, if it is one, or a date, or a time of day."""
    if not isinstance(time, str):
        return time if isinstance(time, int | Decimal) else None
    with suppress(ValueError):
        if parts := _TIME.match(time):
            day, clock, fraction, zone = parts.groups("")
            text = f"{day.replace('/', '-') or '1970-01-01T'}{clock}{zone or 'Z'}"
            seconds = (datetime.fromisoformat(text) - _EPOCH) // timedelta(seconds=1)
            return seconds + Decimal(f"0.{fraction}")
        if re.fullmatch(r"-?[0-9]+(\.[0-9]+)?", time):
            return number(time)
    return None


def _logged(history: History, text: str, knows: Callable[[str], bool]) -> Iterator[tuple[int, Any]]:
    """Yield the lines that end in `PROCESS :TYPE :F VALUE`, which an error may follow."""
    lines = text.split("\n")
    for index, line in enumerate(lines, 1):
        for match in _LOGGED.finditer(line):
            if line.count("{", 0, match.end(1)) <= line.count("}", 0, match.end(1)):
                break  # it is not part of a map that another message quotes
        else:
            continue
        event, end = dict(zip(("process", "type", "f"), match.groups(), strict=True)), match.end()
        if match[2] in ("invoke", "ok") and match[1] != "nemesis":
            try:
                event["value"], end = edn.value(line, end)
            except json.JSONDecodeError as error:
                if match[1].isdigit() or knows(match[3]):
                    raise history.error(index, error.msg) from None
        if (second := _LOGGED.search(line, end)) and second[1].isdigit():
            raise history.error(index, "this line has two events; put each on its own line")
        if index == len(lines) and end == len(line) and not line.endswith(_CLOSED):
            history.cut = len(history.lines or ())
        yield index, event


def _add_events(
    history: History,
    events: Iterable[tuple[int, Any]],
    independent: bool,
    check: Callable[[], None],
) -> None:
    history.lines = lines = []
    entries: dict[int, Entry] = {}
    waiting: dict[str, Entry] = {}
    for time, (line, event) in enumerate(events):
        check()
        lines.append(line)
        client, kind, name = event["process"], event["type"], event["f"]
        if kind not in _TYPES:
            raise history.error(
                line, f"`type` must be one of {', '.join(_TYPES)}, not `{kind:.40}`"
            )
        key, values = ([event[k]] if k in event else [] for k in ("key", "value"))
        if independent and kind in ("invoke", "ok"):
            if not isinstance(pair := bare(event.get("value")), list) or len(pair) != 2:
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
                raise history.error(line, f"process {client} has not invoked this `{name:.40}`")
        elif kind == "ok":
            if key and shown(key) != shown(entry.key):
                raise history.error(line, f"the key is not that of line {entry.line}")
            entry.responded, entry.result = time, values
        elif kind == "fail":
            history.failed += 1
            del entries[entry.invoked]
    history.entries += entries.values()
