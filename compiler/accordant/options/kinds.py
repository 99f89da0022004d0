"""The kinds of options: how a value is read on the command line, and checked in the API."""

import math
import os
import re
from argparse import ArgumentTypeError
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from types import ModuleType
from typing import Any

from accordant_common.command_line.numbers import amount as amount
from accordant_common.command_line.numbers import positive, whole
from accordant_common.command_line.numbers import seconds as seconds
from accordant_common.workers.address import scheduler_address

from accordant import library
from accordant.errors import UsageError

type PathLike = str | os.PathLike[str]


@dataclass(frozen=True)
class Kind:
    """`check` takes an argument's name and value, and returns the setting or raises `UsageError`.

    `parse` reads the text of a flag, whose placeholder is `metavar`.
    """

    check: Callable[[str, Any], Any]
    metavar: str | None = None
    parse: Callable[[str], object] = str
    choices: tuple[str, ...] | None = None
    repeatable: bool = False


def path_of(name: str, value: PathLike, resolve: Callable[[str], Path] = Path) -> Path:
    """Return an argument as a path; `resolve` also knows bundled names."""
    if isinstance(value, ModuleType):
        value = value.__file__ or ""
    text = os.fspath(value) if isinstance(value, str | os.PathLike) else None
    if not isinstance(text, str) or "\0" in text:
        raise UsageError(f"{name}: {value!r:.60} is not a path")
    if "\n" in text and not os.path.lexists(text):
        raise UsageError(f"{name}: expected a path, not a file's text; write the text to a file")
    return resolve(text)


def service_urls(given: Mapping[str, str] | Iterable[str]) -> dict[str, str]:
    """Return the URLs in some `NAME=URL`. Its `UsageError` quotes none, for their passwords."""
    if isinstance(given, Mapping):
        return dict(given)
    pairs = [text.partition("=") for text in ([given] if isinstance(given, str) else given)]
    if not all(re.fullmatch(r"(?!\d)\w+(\.[\w-]+)?", name) and url for name, _, url in pairs):
        raise UsageError("--service needs NAME=URL, such as Table=sqlite:///table.db")
    if len(urls := {name: url for name, _, url in pairs}) < len(pairs):
        raise UsageError("--service names one service twice")
    return urls


def sizes_of(option: str, value: Mapping[str, int] | str | None) -> dict[str, int]:
    """Return numbers by name, given as a mapping or as `NAME=N,…`."""
    if isinstance(value, Mapping):
        value = ",".join(f"{name}={number!r}" for name, number in value.items())
    if not isinstance(value, str | None):
        raise UsageError(f"{option}: {value!r} does not map names to numbers")
    sizes: dict[str, int] = {}
    for part in filter(None, (piece.strip() for piece in (value or "").split(","))):
        name, _, number = (piece.strip() for piece in part.partition("="))
        if not re.fullmatch("[0-9]{1,9}", number):
            form = "ROLE" if option == "--nodes" else "NAME"
            raise UsageError(f"{option}: `{part}` is not of the form {form}=NUMBER")
        if sizes.setdefault(name, int(number)) != int(number):
            raise UsageError(f"{option}: `{name}` is given twice")
    return sizes


def dask_address(text: str) -> tuple[str, int]:
    """Return the host and port of `dask://HOST:PORT`."""
    try:
        return scheduler_address(str(text))
    except ValueError as error:
        raise UsageError(str(error)) from None


def one_of(*choices: str) -> Kind:
    """Return the kind of an option that takes one of some words."""

    def check(name: str, value: object) -> object:
        if value not in choices:
            raise UsageError(f"{name}: {value!r} is not one of {', '.join(choices)}")
        return value

    return Kind(check, choices=choices)


def unchecked(metavar: str, parse: Callable[[str], object] = str, repeatable: bool = False) -> Kind:
    """Return the kind of an option whose value only its pipeline can check."""
    return Kind(lambda name, value: value, metavar, parse, repeatable=repeatable)


def _flag(name: str, value: object) -> bool:
    if not isinstance(value, bool):
        raise UsageError(f"{name}: {value!r:.60} is not True or False")
    return value


def _integer(name: str, value: object, least: int | None = None) -> int:
    if not isinstance(value, int) or isinstance(value, bool):
        raise UsageError(f"{name}: {value!r} is not an integer")
    if least is not None and value < least:
        raise UsageError(f"{name}: must be at least {least}")
    return value


def _amount(name: str, value: object) -> float:
    if not isinstance(value, int | float) or isinstance(value, bool) or not 0 < value < math.inf:
        raise UsageError(f"{name}: {value!r} is not a number above 0")
    return value


def _several(value: Any) -> tuple[Any, ...]:
    return tuple(value) if isinstance(value, Iterable) and not isinstance(value, str) else (value,)


def _names(name: str, value: object) -> tuple[str, ...]:
    names = _several(value)
    if not all(isinstance(one, str) for one in names):
        raise UsageError(f"{name}: {value!r} is not a name or a list of names")
    return names


def _name(name: str, value: object) -> str:
    if not isinstance(value, str):
        raise UsageError(f"{name}: {value!r:.60} is not a name")
    return value


def _systems(name: str, value: object) -> tuple[str, ...]:
    systems = _several(value)
    if not all(isinstance(one, str) for one in systems):  # a URL may have a password
        raise UsageError(f"{name}: expected HOST:PORT or a URL as a string, or a list of those")
    return systems


def _specs(name: str, value: object) -> tuple[Path, ...]:
    return tuple(path_of(name, one, library.spec) for one in _several(value))


def _flag_or_path(name: str, value: bool | PathLike) -> bool | Path:
    return value if isinstance(value, bool) else path_of(name, value)


def _sizes(name: str, value: Mapping[str, int] | str | None) -> tuple[tuple[str, int], ...]:
    return tuple(sorted(sizes_of(f"--{name}", value).items()))


def _interval(name: str, value: object) -> int | str:
    if isinstance(value, str) and value not in ("never", "end"):
        raise UsageError(f"{name}: {value!r} is not a number of steps, never or end")
    return value if isinstance(value, str) else _integer(name, value, 1)


def _scheduler(text: str) -> str:
    try:
        dask_address(text)
    except UsageError as error:
        raise ArgumentTypeError(str(error)) from None
    return text


FLAG = Kind(_flag)
INTEGER = Kind(_integer, "N", whole)
COUNT = Kind(partial(_integer, least=1), "N", positive)
SECONDS = Kind(_amount, "SECONDS", seconds)
GIGABYTES = Kind(_amount, "GB", amount)
INTERVAL = Kind(_interval, "N", lambda text: text if text in ("end", "never") else positive(text))
NAMES = Kind(_names, "NAME", repeatable=True)
NAME = Kind(_name, "NAME")
SYSTEMS = Kind(_systems, "ADDRESS", repeatable=True)
SIZES = Kind(_sizes, "NAME=N,…")
FILE = Kind(path_of, "FILE", Path)
OPTIONAL_FILE = Kind(_flag_or_path, "FILE", Path)
DIRECTORY = Kind(path_of, "DIRECTORY", Path)
CACHE = Kind(_flag_or_path, "DIRECTORY", Path)
SPEC = Kind(partial(path_of, resolve=library.spec), "SPEC", library.spec)
VERSIONS = Kind(_specs, "OLD", library.spec, repeatable=True)
SCHEDULER = unchecked("dask://HOST:PORT", _scheduler)
