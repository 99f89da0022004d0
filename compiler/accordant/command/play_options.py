"""The options of `accordant simulate` for model-based testing."""

from __future__ import annotations

from collections.abc import Sequence

from accordant.command.arguments import Parser
from accordant.errors import UsageError


def add_play(parser: Parser) -> None:
    """Add the options."""
    parser.add_argument(
        "--play",
        action="append",
        default=[],
        metavar="NAME=CODE",
        help=(
            "model-based testing: let your own code play a role or a node; CODE is a command that "
            "speaks JSON lines, or FILE.py:CLASS (may be repeated)"
        ),
    )
    parser.seconds("--play-timeout", "time limit for each step of that code (default 10)")
    parser.flag("--allow-omissions", "let that code ignore events, and omit messages and timers")


def players_of(given: Sequence[str]) -> dict[str, str] | None:
    """Return the values of `--play` by role or node; None if there are none."""
    players: dict[str, str] = {}
    for text in given:
        name, equals, code = text.partition("=")
        if not equals:
            raise UsageError(f"--play: `{text}` is not of the form ROLE=COMMAND or NODE=COMMAND")
        if players.setdefault(name.strip(), code) != code:
            raise UsageError(f"--play: `{name}` is given twice")
    return players or None
