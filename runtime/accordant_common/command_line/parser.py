"""A parser of command lines that suggests corrections."""

import argparse
import re
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Final, NoReturn
lazy from difflib import get_close_matches

from accordant_common.command_line.numbers import positive, seconds, whole
from accordant_common.errors import AccordantError

_OPTION: Final = re.compile(r"-(?!\d*\.?\d+$)\S+(=.*)?", re.DOTALL)
"""As in argparse, a negative number is no option."""


class CommandError(AccordantError):
    """A command cannot do what it was asked; the message says why."""


def _option(type_: Callable[[str], object], metavar: str) -> Callable[..., None]:
    """Return a method of `Parser` that adds an option with a value of this type."""

    def add(parser: Parser, name: str, help: str, default: object = None) -> None:
        parser.add_argument(name, type=type_, default=default, metavar=metavar, help=help)

    return add


class Parser(argparse.ArgumentParser):
    """Takes options by their whole names, and says which one was meant.

    A shortened `--seed` would be taken for `--seeds`, and mean something else.
    """

    refusal: type[AccordantError] = CommandError

    def __init__(self, **arguments: Any) -> None:
        super().__init__(**arguments, allow_abbrev=False)
        self.suggest_on_error = False  # `error` does that, on every version of Python

    integer, count = _option(whole, "N"), _option(positive, "N")
    seconds = _option(seconds, "SECONDS")
    file, directory = _option(Path, "FILE"), _option(Path, "DIRECTORY")

    def flag(self, name: str, help: str) -> None:
        """Add an option without a value."""
        self.add_argument(name, action="store_true", help=help)

    def parse_known_args(self, args: Any = None, namespace: Any = None) -> Any:
        """Refuse here what is unknown: the parser of a command knows what it could be."""
        found, unknown = super().parse_known_args(args, namespace)
        unknown = self._extend_list(found, unknown)
        if unknown:
            options = [name for action in self._actions for name in action.option_strings]
            self.error(f"unrecognized arguments: {' '.join(unknown)}{_meant(unknown[0], options)}")
        return found, unknown

    def _extend_list(self, found: argparse.Namespace, unknown: list[str]) -> list[str]:
        """Let a final list of arguments continue after options; return what is still unknown."""
        positionals = [action for action in self._actions if not action.option_strings]
        if not unknown or not positionals or positionals[-1].nargs not in ("*", "+"):
            return unknown
        end = unknown.index("--") if "--" in unknown else len(unknown)
        if options := [word for word in unknown[:end] if _OPTION.fullmatch(word)]:
            return options
        action = positionals[-1]
        values = list(getattr(found, action.dest) or [])
        if getattr(found, action.dest) is action.default:
            values.clear()
        try:
            for word in unknown[:end] + unknown[end + 1 :]:
                values.append(self._get_value(action, word))
                self._check_value(action, values[-1])
        except argparse.ArgumentError as error:
            self.error(str(error))
        action(self, found, values)
        return []

    def error(self, message: str) -> NoReturn:
        """Raise `refusal`, which the program reports; argparse would end the process."""
        if match := re.fullmatch(r".*invalid choice: '?(.*?)'? \(choose from (.*)\)", message):
            known = re.findall(r"[\w-]+", match[2])
            message = message.rpartition(" (choose")[0] if known[12:] else message
            message += _meant(match[1], known)
        raise self.refusal(f"{message}\nrun `{self.prog} --help` for usage")


def check_text(options: argparse.Namespace, refusal: type[AccordantError] = CommandError) -> None:
    """Raise `refusal` if an argument is not UTF-8, for commands that pass them on as JSON."""
    for name, value in vars(options).items():
        for argument in value if isinstance(value, list) else [value]:
            try:
                str(argument).encode()
            except UnicodeEncodeError:
                shown = "--service" if name == "service" else repr(str(argument))  # no password
                raise refusal(f"{shown} is not UTF-8") from None


def _meant(word: str, known: Sequence[str]) -> str:
    """Return the question whether one of the `known` words is meant, or nothing."""
    close = get_close_matches(word.partition("=")[0], known, 1)
    return f"; did you mean `{close[0]}`?" if close else ""
