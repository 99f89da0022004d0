"""The command line's parser, with its options for settings."""

import argparse
from collections.abc import Sequence
from dataclasses import MISSING, fields
from pathlib import Path
from typing import Any, NoReturn

from accordant_common.command_line import parser as shared

from accordant.errors import UsageError
from accordant.options.kinds import CACHE, FLAG
from accordant.options.settings import Settings
from accordant.version import VERSION


class Parser(shared.Parser):
    """A parser that also knows the settings and reports of the pipelines."""

    refusal = UsageError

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
        on = "print annotations, as by default in GitHub Actions"
        self.add_argument("--annotations", action="store_true", default=None, help=on)
        off: dict[str, Any] = {"action": "store_false", "default": None, "dest": "annotations"}
        self.add_argument("--no-annotations", **off, help="do not print annotations")


def settings_of[S: Settings](kind: type[S], options: argparse.Namespace, **others: object) -> S:
    """Return the settings that a command line stands for; `others` replace some of its values."""
    cache = {"cache": False} if getattr(options, "no_cache", False) else {}
    return kind.of(vars(options) | cache | others)


def check_text(options: argparse.Namespace) -> None:
    """Raise `UsageError` if an argument is not UTF-8, for commands that pass them on as JSON."""
    shared.check_text(options, UsageError)


class Version(argparse.Action):
    """Prints the version and ends the program."""

    def __init__(self, option_strings: Sequence[str], dest: str) -> None:
        super().__init__(option_strings, dest, nargs=0, help="print the version and exit")

    def __call__(self, parser: argparse.ArgumentParser, *arguments: object) -> NoReturn:
        """Print the version."""
        print(f"accordant {VERSION}")
        parser.exit()
