"""The help of a command with many options: they come in groups, under a short usage line."""

from argparse import Action, ArgumentParser, HelpFormatter
from collections.abc import Iterable, Mapping
from typing import Any, Final

COMMON: Final = "common options"
OTHER: Final = "other options"


def group_options(parser: ArgumentParser, groups: Mapping[str, str]) -> None:
    """Order the help of a complete parser. `groups` has the flags for each title, with spaces.

    Flags that the parser lacks are ignored, so several commands can share a group. The options
    of no group come last.
    """
    # argparse has no public way to move an option, or to reorder its groups.
    rest = parser._optionals
    for title, flags in groups.items():
        group = parser.add_argument_group(title)
        for flag in flags.split():
            action = parser._option_string_actions.get(flag)
            if action is not None and action in rest._group_actions:
                rest._group_actions.remove(action)
                group._group_actions.append(action)
    rest.title = OTHER
    parser._action_groups.remove(rest)
    parser._action_groups.append(rest)
    parser.formatter_class = _ShortUsage


class _ShortUsage(HelpFormatter):
    """Names only the required options in the usage line."""

    def add_usage(
        self,
        usage: str | None,
        actions: Iterable[Action],
        groups: Iterable[Any],
        prefix: str | None = None,
    ) -> None:
        """Add the usage line."""
        needed = [one for one in actions if one.required or not one.option_strings]
        super().add_usage(usage, [Action(["options"], "", nargs=0), *needed], [], prefix)
