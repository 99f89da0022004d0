"""Finds the logs in a directory, and orders the files that log rotation made of each.

These schemes are recognized, each with its files from the oldest on:

- logrotate, Python's `RotatingFileHandler`, Docker: `a.log.2.gz`, `a.log.1`, `a.log`.
- Log4j 2: `a.log.1`, `a.log.2`, `a.log`.
- logrotate's `dateext`, Python's `TimedRotatingFileHandler`: `a.log-20260303`,
  `a.log.2026-03-04_09`, `a.log`; any date that starts with a four-digit year, or Unix time.
- logrotate's `extension`, `addextension`, `olddir`: `a.2.log`, `a.1.log`, `a.log`;
  `a-20260303.log`; `a.log.1.old`; `old/a.log.1`.

Files named `*.json`, `*.txt`, `*.out`, `*.err` or without an extension are read if they are
rotations. If the names leave the order open, the first date in each file decides, or else the
modification times.
"""

import os
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import pairwise
from pathlib import Path
from typing import Final

from accordant.conformance.logs.unpack import BLOCK, decompressed

_LOG: Final = ("log", "jsonl", "ndjson")
_TEXT: Final = "|".join((*_LOG, "json", "txt", "out", "err"))
_PACKED: Final = re.compile(r"\.(gz|bz2|xz|lzma|zstd?|lz4|lzo?|br|zip|z)$", re.I)
_DATE: Final = r"(?P<date>(?:19|20)\d\d(?:[-._: TW]{0,2}\d+){0,8}?Z?|1\d{9}|1\d{12})"
_STAMP: Final = rf"(?:[-._]{{1,3}}{_DATE}|\.(?P<age>\d{{1,4}}))"
_AFTER: Final = re.compile(
    rf"(?P<stem>.+?)(?P<ext>\.(?:{_TEXT}))(?:[-._]{{0,3}}{_DATE}|\.(?P<age>\d{{1,4}}))(?:\.[a-z]+)?",
    re.I,
)
_BEFORE: Final = re.compile(rf"(?P<stem>.+?)\.?{_STAMP}\.?(?P<ext>{_TEXT})", re.I)
_BARE: Final = re.compile(rf"(?P<stem>[^.]+?){_STAMP}(?P<ext>)", re.I)
_TIME: Final = re.compile(
    rb"(\d{4})[-/](\d\d)[-/](\d\d)[T ](\d\d):(\d\d):(\d\d)(?:[.,](\d{1,9}))?"
    rb'|"(?:ts|time|timestamp|timeMillis|epochSecond)"\s*:\s*(\d{10,20})(?:\.(\d{1,9}))?'
)


@dataclass(frozen=True)
class LogFile:
    """A file, and the `log` that it was rotated from, which is its own name if it was not.

    A rotated file has a number, which is its `age` unless Log4j wrote it, or a `date`.
    """

    path: Path
    log: Path
    age: int | None = None
    date: tuple[int, ...] = ()


@dataclass
class Listing:
    """The `files` to read, in order, and the reason for each one that is `left_out`.

    The names in each of the `unordered` groups do not determine their order. `copies` maps a
    left-out file to the one of the same name that is read. `gaps` say where lines are missing
    in the middle of a log.
    """

    files: list[LogFile] = field(default_factory=list)
    left_out: dict[Path, str] = field(default_factory=dict)
    copies: dict[Path, Path] = field(default_factory=dict)
    unordered: list[list[Path]] = field(default_factory=list)
    gaps: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)


def all_files(directory: Path) -> list[Path]:
    """Return the files in and below a directory, and the subdirectories that cannot be listed."""
    found: list[Path] = []
    seen = set[str]()
    tree = os.walk(directory, onerror=lambda e: found.append(Path(e.filename)), followlinks=True)
    for folder, below, names in tree:
        below.sort()
        if (real := os.path.realpath(folder)) in seen:
            below.clear()
        else:
            seen.add(real)
            found += (Path(folder, name) for name in names)
    return sorted(found, key=_natural)


def listing(paths: Iterable[Path]) -> Listing:
    """Return the logs in directories, and the files that are given, which keep their order."""
    found, given = Listing(), list(paths)
    named = {file.path: file for file in _parsed([p for p in given if not p.is_dir()])}
    for path in given:
        found.files += [named[path]] if path in named else _in_directory(path, found)
    unique: dict[str, LogFile] = {}
    for file in found.files:
        unique.setdefault(os.path.realpath(file.path), file)
    found.files = list(unique.values())
    found.left_out = {p: w for p, w in found.left_out.items() if os.path.realpath(p) not in unique}
    for group in _by_log(named.values()):
        if len(group) > 1 and (right := _by_age(group)) != group:
            found.warnings.append(
                f"files are read in the order given, but {right[0].path} looks like the oldest "
                f"part of {group[0].log.name}; give their directory to have them sorted"
            )
    return found


def _in_directory(directory: Path, found: Listing) -> Iterator[LogFile]:
    files = _parsed(all_files(directory))
    for group in sorted(_by_log(files), key=lambda group: _natural(group[0].log)):
        kept: dict[Path, LogFile] = {}
        rotated = len(group) > 1 and any(file.date or file.age is not None for file in group)
        for file in sorted(group, key=lambda file: file.path != _plain(file.path)):
            path, plain = file.path, _plain(file.path)
            if os.path.isdir(path):
                found.left_out[path] = "this directory cannot be listed"
            elif not (rotated or file.log.suffix[1:].lower() in _LOG):
                found.left_out[path] = "not named like a log"
            elif os.path.exists(path) and not os.path.isfile(path):
                found.left_out[path] = "not a regular file"
            elif plain in kept:
                found.left_out[path] = f"{kept[plain].path.name} is read in its place"
                found.copies[path] = kept[plain].path
            else:
                kept[plain] = file
        yield from _ordered(list(kept.values()), found)


def _by_age(group: list[LogFile]) -> list[LogFile]:
    """Return the files of one log, oldest first."""
    paths = [file.path for file in _ordered(group, Listing())]
    return sorted(group, key=lambda file: paths.index(file.path))


def _ordered(group: list[LogFile], found: Listing) -> list[LogFile]:
    """Sort the files of one log. Where the names allow two orders, the files' times decide."""
    group = sorted(group, key=_oldest_first)
    numbered = [file for file in group if file.age is not None]
    dated = [file for file in group if file.date]
    live = group[len(numbered) + len(dated) :]
    # `a.1.log` and `a.2.log` may as well be consecutive parts, or the logs of two nodes.
    parts = numbered and not (dated or live or _AFTER.fullmatch(_plain(numbered[0].path).name))
    # Logrotate gives the oldest file the highest number, and Log4j gives it the lowest.
    usual, other = (numbered[::-1], numbered) if parts else (numbered, numbered[::-1])
    # Copies get their modification times in any order, but all at once.
    turned = len(numbered) > 1 and is_oldest_first(other, live, span=0 if parts else 1)
    if parts or turned or (len(numbered) > 1 and is_oldest_first(other, live)):
        found.unordered.append([file.path for file in numbered])
    numbered = other if turned else usual
    if parts:
        return [replace(file, log=_plain(file.path)) for file in numbered]
    if numbered and dated:
        found.unordered.append([file.path for file in (*numbered, *dated)])
        if is_oldest_first([dated[-1], numbered[-1]]):
            return [*dated, *numbered, *live]
        return [*numbered, *dated, *live]
    for older, newer in pairwise([*numbered, *([] if turned else live[:1])]):
        if abs((older.age or 0) - (newer.age or 0)) > 1:
            found.warnings.append(
                f"a rotated file is missing between {older.path} and {newer.path}"
            )
    return [*numbered, *dated, *live]


def is_oldest_first(files: list[LogFile], live: Sequence[LogFile] = (), span: float = 0) -> bool:
    """Whether the times in the files' first lines rise, or else their modification times.

    Either count only if no `live` file is older, and the latter if they cover a `span` of seconds.
    """
    written = [time for file in files if (time := _first_time(file))]
    if len(set(written)) == len(files):
        written += sorted(filter(None, map(_first_time, live)))
        return written == sorted(written)
    times = [*map(_modified, files)]
    rise = all(a < b for a, b in pairwise(times)) and times[-1] - times[0] >= span
    return rise and all(_modified(file) >= times[-1] for file in live)


def _first_time(file: LogFile) -> tuple[int, ...]:
    """Return the first timestamp at the start of a file, as far as it can be read."""
    with suppress(OSError, ValueError, EOFError):
        if file.path.is_file():  # a pipe can be read only once
            with file.path.open("rb") as source:
                start = next(
                    filter(None, decompressed(iter(partial(source.read, BLOCK), b""))), b""
                )
            if time := _TIME.search(start):
                *whole, fraction = time.groups(b"")[:7] if time[1] else time.groups(b"")[7:]
                return (*map(int, whole), int(fraction.ljust(9, b"0")))
    return ()


def _parsed(paths: Sequence[Path]) -> list[LogFile]:
    """Return each file with its log, which may be in another directory (logrotate's `olddir`)."""
    folders: dict[str, list[Path]] = defaultdict(list)
    for path in paths:
        folders[_plain(path).name].append(path.parent)
    files = []
    for path in paths:
        name = _plain(path).name
        parts = _AFTER.fullmatch(name) or _BEFORE.fullmatch(name) or _BARE.fullmatch(name)
        if parts is None:
            files.append(LogFile(path, _plain(path)))
            continue
        own = f"{parts['stem']}.{parts['ext'].lstrip('.')}".rstrip(".")
        names = dict.fromkeys([own, *(f"{parts['stem']}.{ext}" for ext in _LOG)])
        logs = [folder / one for one in names for folder in folders.get(one, ())]
        shared = [len(set(log.parents) & set(path.parents)) for log in logs]
        nearest = [log for log, count in zip(logs, shared, strict=True) if count == max(shared)]
        nearest = [log for log in nearest if log.parent == path.parent][:1] or nearest
        log = nearest[0] if len(nearest) == 1 else path.with_name(own)
        date = re.findall(r"(?<=^\d{4})\d\d?|(?<=^\d{6})\d\d?|^\d{4}|\d+", parts["date"] or "")
        age = None if parts["age"] is None else int(parts["age"])
        files.append(LogFile(path, log, age, tuple(map(int, date))))
    # `node.1.log` is a log in its own right if there is a `node.1.log.1`.
    rotated = {file.log for file in files if file.log != _plain(file.path)}
    return [LogFile(f.path, _plain(f.path)) if _plain(f.path) in rotated else f for f in files]


def _by_log(files: Iterable[LogFile]) -> list[list[LogFile]]:
    groups: dict[Path, list[LogFile]] = defaultdict(list)
    for file in files:
        groups[file.log].append(file)
    return list(groups.values())


def _oldest_first(file: LogFile) -> tuple[int, ...]:
    return (0, -file.age) if file.age is not None else (1, *file.date) if file.date else (2,)


def _modified(file: LogFile) -> float:
    return file.path.stat().st_mtime if os.path.exists(file.path) else 0


def _plain(path: Path) -> Path:
    """Return a path without the suffix of its compression."""
    return path.parent / (_PACKED.sub("", path.name) or path.name)


def _natural(path: Path) -> list[tuple[int, str]]:
    parts = re.split(r"(\d+)", str(path))
    return [(int(part), "") if index % 2 else (0, part) for index, part in enumerate(parts)]
