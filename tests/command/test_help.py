"""The help of a long command has its options in groups, with the common ones first."""

import re

import pytest
from accordant.command.option_groups import GROUPS
from accordant.command.options import command_line
from accordant_common.command_line.groups import COMMON, OTHER, group_options
from accordant_common.command_line.parser import Parser
from accordant_runtime.node_command.main import main as node_main

from docs.tooling.reference.options import options, subcommands

LONG = 10


def sections(text):
    """Return the first flag of each option, by the title above it."""
    found = re.findall(r"(?m)^(\S.*):\n((?: .*\n)+)", text)
    flags = {title: re.findall(r"(?m)^  (-[\w-]+)", body) for title, body in found}
    return {title: own for title, own in flags.items() if own}


def all_commands(parser):
    for command in subcommands(parser).values():
        yield command
        yield from all_commands(command)


def test_a_long_command_lists_each_option_once_in_a_group():
    long = [one for one in all_commands(command_line()) if len(options(one)) >= LONG]
    assert {"accordant verify", "accordant node"} <= {one.prog for one in long}
    for command in long:
        shown = sections(command.format_help())
        assert next(iter(shown)) == COMMON, f"add `{command.prog}` to command/option_groups.py"
        assert shown.pop(OTHER) == ["-h"], f"give these options of `{command.prog}` a group"
        listed = [flag for flags in shown.values() for flag in flags]
        assert sorted(listed) == sorted(one.option_strings[0] for one in options(command))


def test_the_groups_name_no_option_that_is_gone():
    commands = subcommands(command_line())
    named = set()
    present = set()
    for name, groups in GROUPS.items():
        own = {one.option_strings[0] for one in options(commands[name])}
        for title, flags in groups.items():
            named |= {(title, flag) for flag in flags.split()}
            present |= {(title, flag) for flag in flags.split() if flag in own}
    assert named == present


def test_the_help_of_verify_is_short(monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    assert len(subcommands(command_line())["verify"].format_help().splitlines()) <= 70


def test_the_usage_line_has_only_what_is_required():
    usage = subcommands(command_line())["check-proof"].format_usage()
    assert usage == "usage: accordant check-proof [options] --spec SPEC FILE\n"


def test_an_option_without_a_group_is_still_listed():
    parser = Parser(prog="tool")
    for flag in ("--rare", "--second", "--first"):
        parser.flag(flag, "some help")
    group_options(parser, {COMMON: "--first --second", "empty": "--absent"})
    shown = sections(parser.format_help())
    assert list(shown.items()) == [(COMMON, ["--first", "--second"]), (OTHER, ["-h", "--rare"])]
    assert "empty" not in parser.format_help()


def test_the_runtime_alone_has_the_same_groups_for_a_node(capsys):
    with pytest.raises(SystemExit):
        node_main(["--help"])
    alone = sections(capsys.readouterr().out)
    complete = sections(subcommands(command_line())["node"].format_help())
    assert list(alone) == list(complete)
    assert alone[COMMON] == complete[COMMON]
