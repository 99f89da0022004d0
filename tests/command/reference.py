"""The tables of options in docs/commands.md, made from the parser."""

import argparse
import re
from collections import Counter

from accordant.command.options import command_line

_DEFAULT = re.compile(r" \(default:? (\d[^)]*|none)\)$")


def commands() -> dict[str, argparse.ArgumentParser]:
    """Return the parser of each command."""
    (found,) = (a for a in command_line()._actions if isinstance(a, argparse._SubParsersAction))
    return dict(found.choices)


def options(parser: argparse.ArgumentParser) -> list[argparse.Action]:
    """Return the options of a command."""
    return [action for action in parser._actions if action.option_strings and action.dest != "help"]


def _row(action: argparse.Action, help: str) -> str:
    value = "\\|".join(action.choices or ()) or action.metavar or ""
    first, *aliases = action.option_strings
    return f"| `{f'{first} {value}'.strip()}`{''.join(f', `{a}`' for a in aliases)} | {help} |"


def _key(action: argparse.Action) -> tuple[str, str]:
    return action.option_strings[0], _DEFAULT.sub("", action.help or "")


def with_tables(page: str) -> str:
    """Return the page with current tables. An option of three commands or more is listed once."""
    parsers = commands()
    every = [action for parser in parsers.values() for action in options(parser)]
    shared = {key for key, count in Counter(map(_key, every)).items() if count > 2}

    def table(match: re.Match[str]) -> str:
        if match[1] == "shared":
            first = {_key(action): action for action in reversed(every)}
            keys = (key for key in dict.fromkeys(map(_key, every)) if key in shared)
            rows, named = [_row(first[key], key[1]) for key in keys], []
        else:
            own = options(parsers[match[1]])
            rows = [_row(action, action.help or "") for action in own if _key(action) not in shared]
            named = [
                " or ".join(f"`{flag}`" for flag in action.option_strings)
                + (action.help or "").removeprefix(_key(action)[1])
                for action in own
                if _key(action) in shared
            ]
        lines = ["| option | meaning |", "| --- | --- |", *rows]
        lines += ["", f"Shared options: {', '.join(named)}."] if named else []
        return "\n".join((f"<!-- options: {match[1]} -->", *lines, "<!-- end -->"))

    return re.sub(r"(?s)<!-- options: ([\w-]+) -->.*?<!-- end -->", table, page)
