"""The page of commands and options, from the parser of the command line."""

import argparse
from collections.abc import Iterator

from accordant.command.options import command_line

from docs.tooling.reference.markdown import anchor, table


def page() -> Iterator[str]:
    """Yield the blocks of the page."""
    yield "# Options"
    yield (
        "This page has the text that `--help` prints for each command. If an option has several "
        "names, you can use any of them. [Commands](tools/commands.md) has the exit codes, the "
        "environment variables and more about `state`."
    )
    yield (
        "A *property* is a claim of the spec. A *parameter* is an integer that the spec declares "
        "with [`parameter`](specs/language.md#parameters-and-thresholds), such as the number of "
        "failures to tolerate. An *action* is a handler, or another kind of step, such as a crash."
    )
    commands = sorted(subcommands(command_line()).items())
    yield ", ".join(f"[{name}](#{anchor(parser.prog)})" for name, parser in commands)
    for name, parser in commands:
        yield from _section(f"accordant {name}", parser)


def subcommands(parser: argparse.ArgumentParser) -> dict[str, argparse.ArgumentParser]:
    """Return the parser of each subcommand, by its name."""
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            return dict(action.choices)
    return {}


def options(parser: argparse.ArgumentParser) -> list[argparse.Action]:
    """Return the options of a command, apart from `--help` and hidden ones."""
    return [
        action
        for action in parser._actions
        if action.option_strings and action.dest != "help" and action.help != argparse.SUPPRESS
    ]


def _section(command: str, parser: argparse.ArgumentParser) -> Iterator[str]:
    yield f"{'#' * len(command.split())} {command}"
    inner = subcommands(parser)
    arguments = [] if inner else [one for one in parser._actions if not one.option_strings]
    if not inner:
        required = [_usage(one) for one in options(parser) if one.required]
        yield "    " + " ".join([command, *map(_values, arguments), *required])
    if parser.description:
        yield " ".join(parser.description.split())
    rows = [(f"`{_values(one)}`", one.help) for one in arguments if one.help]
    groups = _groups(parser)
    if len(groups) <= 1:
        rows += map(_row, options(parser))
    if rows:
        yield table(("argument", "meaning"), rows)
    if len(groups) > 1:
        for title, members in groups.items():
            yield table((title, "meaning"), map(_row, members))
    for name, subcommand in inner.items():
        yield from _section(f"{command} {name}", subcommand)


def _groups(parser: argparse.ArgumentParser) -> dict[str, list[argparse.Action]]:
    """Return the options under each title of the help."""
    shown = options(parser)
    return {
        group.title or "": members
        for group in parser._action_groups
        if (members := [one for one in group._group_actions if one in shown])
    }


def _row(option: argparse.Action) -> tuple[str, str]:
    names = [_usage(option), *option.option_strings[1:]]
    return ", ".join(f"`{name}`" for name in names), (option.help or "") % vars(option)


def _usage(option: argparse.Action) -> str:
    flag = option.option_strings[0]
    return flag if option.nargs == 0 else f"{flag} {_values(option)}"


def _values(action: argparse.Action) -> str:
    name = "|".join(map(str, action.choices or ())) or str(action.metavar or action.dest.upper())
    forms: dict[object, str] = {"?": f"[{name}]", "*": f"[{name}…]", "+": f"{name}…"}
    if isinstance(action.nargs, int):
        return " ".join([name] * action.nargs)
    return forms.get(action.nargs, name)
