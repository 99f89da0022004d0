"""Log files as records: dictionaries with the place that they came from."""

import codecs
import json
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from itertools import chain, dropwhile, groupby, islice
from pathlib import Path
from typing import Any, NamedTuple

from accordant_common import introspection
from accordant_common.text_files import TextError

from accordant.conformance.logs.rotation import Listing
from accordant.conformance.logs.spool import LogError as LogError
from accordant.conformance.logs.spool import Spool, Store
from accordant.conformance.logs.unpack import BLOCK, decompressed, docker_record

type Mapper = Callable[..., Any]
"""Takes a line, and the log's path if it has a second parameter. Returns None, or events."""

_SAMPLE = 64
"""How many blocks of a left-out file are searched for events, unless it is named after a log."""

_NO_LOGS = (".py", ".pyc", ".accord", ".md", ".html", ".xml", ".sarif")
"""Sources and reports, which may quote events."""


class Source(NamedTuple):
    """A line of a file. `unfinished`: it is the last one, and may have been cut."""

    file: str
    line: int
    text: str
    unfinished: bool = False

    def __str__(self) -> str:
        return f"{self.file}:{self.line}"


type Record = tuple[Source, Mapping[str, Any]]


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
                parameters = list(introspection.signature(mapper).parameters.values())[1:2]
                self._wants_path = any(
                    p.default is p.empty and p.kind <= p.POSITIONAL_OR_KEYWORD for p in parameters
                )

    def files(self, listing: Listing) -> Iterator[Record]:
        """Yield the records of the listed files."""
        self.listing = listing
        for self._log, group in groupby(listing.files, lambda file: file.log):
            yield from self._unwrapped(self._rotations(file.path for file in group))

    def _rotations(self, paths: Iterable[Path]) -> Iterator[Source]:
        """Yield the lines of one log's files."""
        last, previous = None, ""
        for path in paths:
            if previous in self._truncated:
                self.listing.gaps.append(f"lines are missing at the end of {previous}")
            previous = str(path)
            for index, line in enumerate(self._lines(path)):
                if last and last.unfinished and not index and not _json(line.text)[0]:
                    whole = last.text + line.text  # the rotation may have split a line
                    if _json(whole)[0]:
                        last = last._replace(text=whole, unfinished=False)
                        continue
                if last:
                    yield last
                last = line
        if last:
            yield last

    def sample(self, path: Path) -> Iterator[Mapping[str, Any]]:
        """Yield the records at the start of a left-out file, unless it repeats one that is read."""
        if path.suffix in _NO_LOGS or not os.path.isfile(path):
            return
        other = Reader(self._mapper)
        other._log = path
        with suppress(LogError):
            related = any(path.name.startswith(file.log.stem) for file in self.listing.files)
            lines = other._lines(path, None if related else _SAMPLE)
            if (original := self.listing.copies.get(path)) is not None:
                lines = _not_among(lines, partial(other._lines, original))
            for line in _joined(lines):
                with suppress(LogError):
                    yield from (record for _, record in other._records(line, line.text))
        yield from ({"event": name} for name in other.damaged)

    def _blocks(self, path: Path, limit: int | None) -> Iterator[bytes]:
        try:
            with path.open("rb") as file:
                yield from decompressed(islice(iter(partial(file.read, BLOCK), b""), limit))
        except EOFError:
            self._truncated.add(str(path))
            self.warnings.append(f"{path}: the compressed data ends early, so lines may be missing")
        except OSError as error:
            raise LogError(f"cannot read {path}: {error.strerror}") from None
        except ValueError as error:
            raise LogError(f"cannot read {path}: {error}") from None

    def _lines(self, path: Path, limit: int | None = None) -> Iterator[Source]:
        name, length = str(path), 0
        for number, (text, last) in enumerate(_texts(self._blocks(path, limit)), 1):
            if "\0" in text and _WIDE.search(text):  # or its events would be skipped
                raise LogError(f"cannot read {path}: {TextError(number, 1)}")
            if text.strip():
                length += 1
                yield Source(name, number, text, last and not _json(text)[0])
        self.lengths[name] = length

    def _unwrapped(self, lines: Iterable[Source]) -> Iterator[Record]:
        """Yield a log's records. A map function may expect Docker's records or their text."""
        store, total = Store(), self.total
        if self._mapper is not None:
            lines = Spool(store, lines)
        if self._mapper is None or not any(docker_record(line.text) for line in lines):
            yield from (r for line in _joined(lines) for r in self._records(line, line.text))
            return
        errors = []
        for attempt in (_joined(lines), lines):
            self.total, cut = total, dict(self.cut)
            try:
                records = (r for line in attempt for r in self._records(line, line.text))
                if found := Spool(store, records):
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


def _texts(blocks: Iterator[bytes]) -> Iterator[tuple[str, bool]]:
    """Yield the lines of a file, and whether each is the last one, which no line break ends."""
    decoder = codecs.getincrementaldecoder("utf-8-sig")("backslashreplace")
    begun, returns = list[str](), ""
    for block in chain(blocks, [None]):
        text = returns + decoder.decode(block or b"", final=block is None)
        end = len(text if block is None else text.rstrip("\r"))  # a line feed may follow
        (*whole, rest), returns = re.split("\r*\n|\r", text[:end]), text[end:]
        for line in whole:
            yield "".join((*begun, line)), False
            begun = []
        begun.append(rest)
    yield "".join(begun), True


def _not_among(
    lines: Iterable[Source], original: Callable[[], Iterator[Source]]
) -> Iterator[Source]:
    """Yield the complete lines that the original lacks. It is held only if the two differ."""
    texts, known = (line.text for line in original()), None
    for line in dropwhile(lambda line: line.text == next(texts, None), lines):
        if not line.unfinished:
            known = known or {line.text for line in original()}
            if line.text not in known:
                yield line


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
_WIDE = re.compile(r"(?:[ -~]\0{1,3}){16}")
"""Text in UTF-16 or UTF-32. A log in UTF-8 may have other runs of NUL, as after a crash."""
_DECODER = json.JSONDecoder()
