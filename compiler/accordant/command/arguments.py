"""The command line's parser, which suggests corrections, and its options for settings."""

from __future__ import annotations

import argparse
import re
from collections.abc import Callable, Sequence
from dataclasses import MISSING, fields
from pathlib import Path
from typing import Any, NoReturn, TypeVar

from accordant.errors import UsageError
from accordant.options.kinds import CACHE, FLAG, positive, seconds, whole
from accordant.options.settings import Settings
from accordant.version import VERSION

_Settings = TypeVar("_Settings", bound=Settings)


def _option(type_: Callable[[str], object], metavar: str) -> Callable[..., None]:
    """Return a method of `Parser` that adds an option with a value of this type."""

    def add(parser: Parser, name: str, help: str, default: object = None) -> None:
        parser.add_argument(name, type=type_, default=default, metavar=metavar, help=help)

    return add


class Parser(argparse.ArgumentParser):
    """Takes options by their whole names, and says which one was meant.

    A shortened `--seed` would be taken for `--seeds`, and mean something else.
    """

    def __init__(self, **arguments: Any) -> None:
        super().__init__(**arguments, allow_abbrev=False)

    integer, count = _option(whole, "N"), _option(positive, "N")
    seconds = _option(seconds, "SECONDS")
    file, directory = _option(Path, "FILE"), _option(Path, "DIRECTORY")

    def flag(self, name: str, help: str) -> None:
        """Add an option without a value."""
        self.add_argument(name, action="store_true", help=help)

    def settings(self, *kinds: type[Settings]) -> None:
        """Add an option for each field of some settings. The namespace has only those given."""
        for one in {field.name: field for kind in kinds for field in fields(kind)}.values():
            kind, help, default = one.metadata["kind"], one.metadata["help"], one.default
            name = f"--{'no-' * (default is True)}{one.name.replace('_', '-')}"
            how: dict[str, Any] = {"action": "store_false" if default else "store_true"}
            if kind is CACHE:
                self.flag(name, "do not read or write the cache")
            if kind is not FLAG:
                how = {"type": kind.parse, "metavar": kind.metavar, "choices": kind.choices}
                how["action"] = "append" if kind.repeatable else "store"
                how["required"] = default is MISSING
            if isinstance(default, int | float | str | Path) and not isinstance(default, bool):
                help += (
                    f" (default {default:g})" if type(default) is float else f" (default {default})"
                )
            flags = one.metadata["flags"] or (name,)
            self.add_argument(*flags, dest=one.name, default=argparse.SUPPRESS, help=help, **how)

    def reports(self, *, html: bool) -> None:
        """Add the options for the formats of a result."""
        self.flag("--json", "print the result as JSON")
        if html:
            self.file("--report", "write the results as a self-contained HTML report")
        self.file("--junit", "write the verdicts as JUnit XML")
        self.file("--sarif", "write failures and warnings as SARIF 2.1.0")
        on = "print GitHub pull request annotations (default: on in GitHub Actions)"
        self.add_argument("--annotations", action="store_true", default=None, help=on)
        off: dict[str, Any] = {"action": "store_false", "default": None, "dest": "annotations"}
        self.add_argument("--no-annotations", **off, help="do not print annotations")

    def parse_known_args(self, args: Any = None, namespace: Any = None) -> Any:
        """Refuse here what is unknown: the parser of a command knows what it could be."""
        found, unknown = super().parse_known_args(args, namespace)
        if unknown:
            options = [name for action in self._actions for name in action.option_strings]
            self.error(f"unrecognized arguments: {' '.join(unknown)}{_meant(unknown[0], options)}")
        return found, unknown

    def error(self, message: str) -> NoReturn:
        """Raise `UsageError`, which `main` reports; argparse would end the process."""
        if match := re.fullmatch(r".*invalid choice: '?(.*?)'? \(choose from (.*)\)", message):
            known = re.findall(r"[\w-]+", match[2])
            message = message.rpartition(" (choose")[0] if known[12:] else message
            message += _meant(match[1], known)
        raise UsageError(f"{message}\nrun `{self.prog} --help` for usage")


def settings_of(kind: type[_Settings], options: argparse.Namespace, **others: object) -> _Settings:
    """Return the settings that a command line stands for; `others` replace some of its values."""
    cache = {"cache": False} if getattr(options, "no_cache", False) else {}
    return kind.of(vars(options) | cache | others)


def check_text(options: argparse.Namespace) -> None:
    """Raise `UsageError` if an argument is not UTF-8, for commands that pass them on as JSON."""
    for name, value in vars(options).items():
        for argument in value if isinstance(value, list) else [value]:
            try:
                str(argument).encode()
            except UnicodeEncodeError:
                shown = "--service" if name == "service" else repr(str(argument))  # no password
                raise UsageError(f"{shown} is not UTF-8") from None


def _meant(word: str, known: Sequence[str]) -> str:
    """Return the question whether one of the `known` words is meant, or nothing."""
    from difflib import get_close_matches  # seldom needed, and slow to load

    close = get_close_matches(word.partition("=")[0], known, 1)
    return f"; did you mean `{close[0]}`?" if close else ""


class Version(argparse.Action):
    """Prints the version and ends the program."""

    def __init__(self, option_strings: Sequence[str], dest: str) -> None:
        super().__init__(option_strings, dest, nargs=0, help="print the version and exit")

    def __call__(self, parser: argparse.ArgumentParser, *arguments: object) -> NoReturn:
        """Print the version."""
        print(f"accordant {VERSION}")
        parser.exit()
