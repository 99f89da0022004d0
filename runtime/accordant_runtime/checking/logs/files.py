"""Log files as records: dictionaries with the place that they came from."""

from __future__ import annotations

import inspect
import json
import re
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple, TypeAlias

from accordant_common.errors import AccordantError
from accordant_common.text_files import encoding_of

Mapper: TypeAlias = Callable[..., Any]
"""Takes a line, and the file's path if it has a second parameter. Returns None, or events."""

_LOG_NAME = re.compile(r"(?P<base>.*\.(?:jsonl|ndjson|log))(?:\.(?P<age>\d+))?(?:\.gz)?", re.I)


class LogError(AccordantError):
    """A log cannot be checked; the message says where and what to do."""


class Source(NamedTuple):
    """A line of a file. `unfinished`: it is the last one, and may have been cut."""

    file: str
    line: int
    text: str
    unfinished: bool = False

    def __str__(self) -> str:
        return f"{self.file}:{self.line}"


def log_files(directory: Path) -> list[Path]:
    """Return the logs in and below a directory. Rotated files come first, the oldest in front."""
    found = []
    for path in directory.rglob("*"):
        if (name := _LOG_NAME.fullmatch(path.name)) and path.is_file():
            parts = re.split(r"(\d+)", str(path.with_name(name["base"])))
            natural = [(int(p), "") if i % 2 else (0, p) for i, p in enumerate(parts)]
            found.append((natural, -1 - int(name["age"]) if name["age"] else 0, path))
    return [path for *_, path in sorted(found)]


def is_native(path: Path) -> bool:
    """Whether a file was written by `accordant node --trace`."""
    if not path.is_file():  # a pipe can be read only once
        return False
    with suppress(OSError), path.open("rb") as file:
        return re.match(rb'\W*begin"\s*:\s*\{', file.read(100).replace(b"\0", b"")) is not None
    return False


class Reader:
    """Reads files. It counts the `total` of lines, and notes which files were `cut`."""

    def __init__(self, mapper: Mapper | None = None) -> None:
        self.total = 0
        self.cut: dict[str, Source] = {}
        self.damaged: dict[str, Source] = {}  # events that are named in invalid JSON
        self._mapper = mapper
        self._wants_path = False
        if mapper is not None:
            with suppress(TypeError, ValueError):  # a built-in function may have no signature
                parameters = list(inspect.signature(mapper).parameters.values())[1:2]
                self._wants_path = any(
                    p.default is p.empty and p.kind <= p.POSITIONAL_OR_KEYWORD for p in parameters
                )

    def file(self, path: Path) -> Iterator[tuple[Source, Mapping[str, Any]]]:
        """Yield the records of a file."""
        name = str(path)
        try:
            data = _unpacked(path.read_bytes())
        except OSError as error:
            raise LogError(f"cannot read {path}: {error.strerror}") from None
        except zlib.error as error:
            raise LogError(f"cannot read {path}: damaged gzip data ({error})") from None
        mark, encoding = encoding_of(data)
        lines = re.split("\r*\n|\r", data[len(mark) :].decode(encoding, "backslashreplace"))
        for number, text in enumerate(lines, 1):
            if text.strip():
                unfinished = number == len(lines) and not _json(text)[0]
                yield from self._records(Source(name, number, text, unfinished), text)

    def given(self, name: str, items: Iterable[Any]) -> Iterator[tuple[Source, Mapping[str, Any]]]:
        """Yield the records of events that are in memory."""
        for number, item in enumerate(items, 1):
            yield from self._records(Source(name, number, str(item)), item)

    def _records(self, source: Source, item: Any) -> Iterator[tuple[Source, Mapping[str, Any]]]:
        self.total += 1
        if self._mapper is not None:
            records = self._mapped(self._mapper, source, item)
        elif isinstance(item, str):
            records, rest = _json(item)
            if not source.unfinished:
                for name in _EVENT.findall(rest):
                    self.damaged.setdefault(name, source)
        else:
            records = [item]
        if source.unfinished and not records:
            self.cut[source.file] = source
        for record in records:
            if not isinstance(record, Mapping):
                raise LogError(
                    f"{source}: an event is a dict with `node` and `event`, not {record!r:.80}"
                )
            yield source, record

    def _mapped(self, mapper: Mapper, source: Source, item: Any) -> list[Any]:
        try:
            found = mapper(item, Path(source.file)) if self._wants_path else mapper(item)
            if isinstance(found, Iterable) and not isinstance(found, Mapping | str):
                return list(found)
        except Exception as error:
            if source.unfinished:
                return []
            raise LogError(
                f"{source}: the map function raised {type(error).__name__}: {error}\n"
                f"  the line is: {source.text:.200}\n"
                "  return None for a line that is not an event"
            ) from None
        return [] if found is None else [found]


def _json(text: str) -> tuple[list[Any], str]:
    """Return the objects in a line, which may follow a prefix, and the text after them."""
    records, end = [], 0
    with suppress(ValueError, RecursionError):
        while start := _OBJECT.search(text, end):
            record, end = _DECODER.raw_decode(text, start.start())
            records.append(record)
    return records, text[end:]


_OBJECT = re.compile(r'\{\s*"')
_EVENT = re.compile(r"""["']event["']\s*:\s*["']([^"']*)["']""")
_DECODER = json.JSONDecoder()


def _unpacked(data: bytes) -> bytes:
    """Return the content of gzip data, of any number of members; the last one may be cut."""
    parts = []
    while data.startswith(b"\x1f\x8b"):
        stream = zlib.decompressobj(31)
        parts.append(stream.decompress(data))
        data = stream.unused_data
    return b"".join(parts) if parts else data
