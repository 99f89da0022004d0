"""Log files as records: dictionaries with the place that they came from."""

from __future__ import annotations

import inspect
import json
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import groupby
from pathlib import Path
from typing import Any, NamedTuple, TypeAlias

from accordant_common.errors import AccordantError
from accordant_common.text_files import encoding_of

from accordant.conformance.logs.rotation import Listing
from accordant.conformance.logs.unpack import decompressed, docker_record

Mapper: TypeAlias = Callable[..., Any]
"""Takes a line, and the log's path if it has a second parameter. Returns None, or events."""

_SAMPLE = 1 << 22
"""How many bytes of a left-out file are searched for events, unless it is named after a log."""

_NO_LOGS = (".py", ".pyc", ".accord", ".md", ".html", ".xml", ".sarif")
"""Sources and reports, which may quote events."""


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


Record: TypeAlias = tuple[Source, Mapping[str, Any]]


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
        self.nested: dict[str, Source] = {}  # events that are named inside another record
        self.lengths: dict[str, int] = {}  # the number of lines in each file
        self.warnings: list[str] = []
        self.listing = Listing()
        self._truncated: set[str] = set()
        self._log: Path | None = None
        self._mapper = mapper
        self._wants_path = False
        if mapper is not None:
            with suppress(TypeError, ValueError):  # a built-in function may have no signature
                parameters = list(inspect.signature(mapper).parameters.values())[1:2]
                self._wants_path = any(
                    p.default is p.empty and p.kind <= p.POSITIONAL_OR_KEYWORD for p in parameters
                )

    def files(self, listing: Listing) -> Iterator[Record]:
        """Yield the records of the listed files."""
        self.listing = listing
        for self._log, group in groupby(listing.files, lambda file: file.log):
            lines: list[Source] = []
            previous = ""
            for file in group:
                if previous in self._truncated:
                    listing.gaps.append(f"lines are missing at the end of {previous}")
                previous, more = str(file.path), self._lines(file.path)
                if lines and more and lines[-1].unfinished and not _json(more[0].text)[0]:
                    whole = lines[-1].text + more[0].text  # the rotation may have split a line
                    if _json(whole)[0]:
                        lines[-1] = lines[-1]._replace(text=whole, unfinished=False)
                        del more[0]
                lines += more
            yield from self._unwrapped(lines)

    def sample(self, path: Path) -> Iterator[Mapping[str, Any]]:
        """Yield the records at the start of a left-out file, unless it repeats one that is read."""
        if path.suffix in _NO_LOGS or not os.path.isfile(path):
            return
        other = Reader(self._mapper)
        other._log = path
        with suppress(LogError):
            related = any(path.name.startswith(file.log.stem) for file in self.listing.files)
            lines = other._lines(path, -1 if related else _SAMPLE)
            if (original := self.listing.copies.get(path)) is not None:
                known = {line.text for line in other._lines(original)}
                lines = [line for line in lines if line.text not in known and not line.unfinished]
            for line in _joined(lines):
                with suppress(LogError):
                    yield from (record for _, record in other._records(line, line.text))
        yield from ({"event": name} for name in other.damaged)

    def _lines(self, path: Path, limit: int = -1) -> list[Source]:
        try:
            with path.open("rb") as file:
                data, complete = decompressed(file.read(limit))
        except OSError as error:
            raise LogError(f"cannot read {path}: {error.strerror}") from None
        except ValueError as error:
            raise LogError(f"cannot read {path}: {error}") from None
        name, (mark, encoding) = str(path), encoding_of(data)
        if not complete:
            self._truncated.add(name)
            self.warnings.append(f"{name}: the compressed data ends early, so lines may be missing")
        texts = re.split("\r*\n|\r", data[len(mark) :].decode(encoding, "backslashreplace"))
        lines = [
            Source(name, number, text, number == len(texts) and not _json(text)[0])
            for number, text in enumerate(texts, 1)
            if text.strip()
        ]
        self.lengths[name] = len(lines)
        return lines

    def _unwrapped(self, lines: list[Source]) -> Iterator[Record]:
        """Yield a log's records. A map function may expect Docker's records or their text."""
        inner, total = list(_joined(lines)), self.total
        if self._mapper is None or inner == lines:
            yield from (record for line in inner for record in self._records(line, line.text))
            return
        errors = []
        for attempt in (inner, lines):
            self.total, cut = total, dict(self.cut)
            try:
                if found := [r for line in attempt for r in self._records(line, line.text)]:
                    yield from found
                    return
            except LogError as error:
                errors.append(error)
            self.cut = cut
        if errors:
            raise errors[0]

    def given(self, name: str, items: Iterable[Any]) -> Iterator[Record]:
        """Yield the records of events that are in memory."""
        for number, item in enumerate(items, 1):
            yield from self._records(Source(name, number, str(item)), item)

    def _records(self, source: Source, item: Any) -> Iterator[Record]:
        self.total += 1
        if self._mapper is not None:
            records = self._mapped(self._mapper, source, item)
        elif isinstance(item, str):
            records, rest = _json(item)
            if not source.unfinished:
                for name in _EVENT.findall(rest):
                    self.damaged.setdefault(name, source)
            if records and not any(isinstance(record.get("event"), str) for record in records):
                for name in _EVENT.findall(item.replace("\\", "")):
                    self.nested.setdefault(name, source)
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
            log = self._log or Path(source.file)
            found = mapper(item, log) if self._wants_path else mapper(item)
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


def _joined(lines: Iterable[Source]) -> Iterator[Source]:
    """Replace Docker's records by the lines in them. A long line has several, in each stream."""
    begun: dict[str, Source] = {}
    for line in lines:
        if (record := docker_record(line.text)) is None:
            yield line
            continue
        stream, text = record
        first = begun.pop(stream, line._replace(text=""))
        *whole, rest = (first.text + text).split("\n")
        yield from (first._replace(text=one.rstrip("\r")) for one in whole if one.strip())
        if rest:
            begun[stream] = (line if whole else first)._replace(text=rest)
    for line in begun.values():
        yield line._replace(unfinished=not _json(line.text)[0])


def _json(text: str) -> tuple[list[Any], str]:
    """Return the objects in a line, which may follow a prefix, and the text after them."""
    records, end = [], 0
    with suppress(ValueError, RecursionError):
        while start := _OBJECT.search(text, end):
            record, end = _DECODER.raw_decode(text, start.start())
            records.append(record)
    return records, text[end:]


_OBJECT = re.compile(r'\{\s*"')
_EVENT = re.compile(r"""["']event["']\s*:\s*["']([^"']*)["']""", re.I)
_DECODER = json.JSONDecoder()
