"""The proof file beside a spec: how its last proof went, so that the next one is quick.

Nothing in it is trusted. A hint only chooses among attempts that are sound whatever it says: the
solver answers each obligation again, a lemma is proved like a written one, and the steps of a
scenario are taken again. So a line that does not parse, or does not fit, is simply not used.

Each line is a JSON list: a section, the parts of a key, and a value. The sections are the spec,
each earlier version, each mode of the upgrade, and each liveness proof. A line that would equal the
spec's is left out of the others.
"""

import os
from collections.abc import Callable, Hashable, Iterator, Set
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from accordant_common.text_files import TextError, read_text
lazy import msgspec

from accordant.cache import Cache, key_of

FORMAT: Final = 1

HEADER: Final = (
    f"# Accordant proof file, format {FORMAT}. Commit it beside its spec. It has only hints, which "
    "make\n"
    "# the proof quick: `accordant verify` checks each one, and `accordant build` renews them.\n"
)

SPEC: Final = "spec"
"""The section of the spec's own proof."""

RECHECK: Final = "recheck"
"""Ends the key of a hint for the proof checker."""

type Key = tuple[str, ...]

type Recorder = Callable[[Set[str]], frozenset[str] | None]
"""Records a proof's hint without some hypotheses. Returns those that it uses; None if it fails."""


def proof_file(spec: Path) -> Path:
    """Return where the hints of a spec are."""
    return spec.with_name(f"{spec.name}.proof")


@dataclass(slots=True)
class _Records:
    """The lines that were `read`, and those that are to be `written`, if any are."""

    spec: str = ""
    cache: Cache | None = None
    read: dict[Key, Any] = field(default_factory=dict)
    written: dict[Key, Any] | None = None
    deferred: dict[tuple[str, Hashable], Recorder] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, eq=False)
class Hints:
    """One section of a proof file."""

    _records: _Records = field(default_factory=_Records)
    _section: str = SPEC

    @staticmethod
    def of(spec: Path, cache: Cache | None, *, is_saved: bool) -> Hints:
        """Read the file of a spec. If it `is_saved`, the records of this run are collected."""
        read = dict(_lines(proof_file(spec)))
        return Hints(_Records(os.path.abspath(spec), cache, read, {} if is_saved else None))

    @property
    def is_saved(self) -> bool:
        """Whether the file is to be written."""
        return self._records.written is not None

    def within(self, section: str) -> Hints:
        """Return another section of the same file."""
        return Hints(self._records, section)

    def in_phase(self, number: int) -> Hints:
        """Return the section for a later phase of an upgrade, which may have the same actions."""
        return self.within(f"{self._section}, phase {number + 1}") if number else self

    def get[Value](self, key: Key, kind: type[Value]) -> Value | None:
        """Return what the file has for a key."""
        read = self._records.read
        return _converted(read.get((self._section, *key), read.get((SPEC, *key))), kind)

    def put(self, key: Key, value: object) -> None:
        """Give the file that is to be written a line."""
        if (written := self._records.written) is not None:
            written[self._section, *key] = msgspec.json.decode(msgspec.json.encode(value))

    def recall[Value](self, key: Key, kind: type[Value]) -> Iterator[Value]:
        """Yield what the last run on this spec has remembered, and what the file has."""
        cache = self._records.cache
        last = None if cache is None else _converted(cache.get(self._cached(key), object), kind)
        saved = self.get(key, kind)
        yield from (one for one in (last, saved if saved != last else None) if one is not None)

    def remember(self, key: Key, value: object) -> None:
        """Do what `put` does, and keep the value in the cache for the run after an edit."""
        self.put(key, value)
        if (cache := self._records.cache) is not None:
            cache.put(self._cached(key), value)

    def _cached(self, key: Key) -> str:
        return key_of("hint", self._records.spec, self._section, key)

    def defer(self, proof: Hashable, recorder: Recorder) -> None:
        """Put off a costly record until it is known to belong to the final proof."""
        if self.is_saved:
            self._records.deferred[self._section, proof] = recorder

    def record(self, proof: Hashable, without: Set[str]) -> frozenset[str] | None:
        """Make the record that was deferred last for a proof."""
        recorder = self._records.deferred.get((self._section, proof))
        return None if recorder is None else recorder(without)

    def text(self) -> str:
        """Return the file that is to be written."""
        written = self._records.written or {}
        sections = {key[0] for key in written}
        if not any(key[-1] == RECHECK for key in written):  # it has not run, so its lines stay
            read = self._records.read.items()
            written = written | {k: v for k, v in read if k[-1] == RECHECK and k[0] in sections}
        own = (
            [*key, value]
            for key, value in sorted(written.items(), key=lambda line: line[0])
            if key[0] == SPEC or written.get((SPEC, *key[1:])) != value
        )
        return HEADER + "".join(f"{msgspec.json.encode(line).decode()}\n" for line in own)


NO_HINTS: Final = Hints()


def _lines(path: Path) -> Iterator[tuple[Key, Any]]:
    text = ""
    with suppress(OSError, TextError):
        text = read_text(path) if path.is_file() else ""
    for line in text.split("\n"):
        with suppress(msgspec.MsgspecError, RecursionError):
            match msgspec.json.decode(line):
                case [str() as section, *key, value] if all(type(part) is str for part in key):
                    yield (section, *key), value


def _converted[Value](data: object, kind: type[Value]) -> Value | None:
    try:
        return None if data is None else msgspec.convert(data, kind)
    except msgspec.MsgspecError, RecursionError:
        return None
