"""The store's options and commands, as they are written."""

import json
from argparse import SUPPRESS, ArgumentParser, ArgumentTypeError
from collections.abc import Callable
from contextlib import suppress
from decimal import Decimal
from pathlib import Path
from typing import Final, NoReturn

from accordant_common.command_line.spelling import spelled

from accordant_runtime.services.copies.options import CONFIRM, DETACH, add_flag
from accordant_runtime.sharded.errors import UsageError
from accordant_runtime.sharded.placement import SLOTS
from accordant_runtime.sharded.results import MISSING

_JSON: Final = "print each result or error as one line of JSON"


class _Parser(ArgumentParser):
    def error(self, message: str) -> NoReturn:
        raise UsageError(f"{message}; see --help")


def _positive(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise ArgumentTypeError(f"{text!r} is not a whole number, 1 or more")
    return int(text)


def _exact(text: str) -> float:
    if Decimal(repr(float(text))) != Decimal(text):
        raise ArgumentTypeError(f"{text:.60} does not fit a float; store it as a string")
    return float(text)


def _value(text: str) -> object:
    try:  # in an ASCII locale, Python gives us the other bytes as lone surrogates
        text = text.encode(errors="surrogateescape").decode()
    except UnicodeError:
        raise ArgumentTypeError(f"{text!a:.60} is not text in UTF-8") from None
    with suppress(ValueError):
        return int(text)
    try:
        return json.loads(text, parse_float=_exact)
    except ValueError, ArithmeticError, RecursionError:
        raise ArgumentTypeError(
            f"{text!r:.60} is neither an integer nor JSON; write a string as '\"text\"'"
        ) from None


def _value_or_missing(text: str) -> object:
    return MISSING if text == "missing" else _value(text)


def parser(*, for_batch: bool) -> ArgumentParser:
    """Return the parser of the command line, or of a line of `batch`, where help is an error."""
    whole = _Parser(prog=spelled("store"), add_help=not for_batch)
    add_options(whole, for_batch=for_batch)
    return whole


def add_options(whole: ArgumentParser, *, for_batch: bool = False) -> None:
    """Give a parser the description, the options and the commands."""
    whole.description = "A store of JSON values and balances on many databases."
    whole.set_defaults(encoding="utf-8")  # as `batch` reads, whatever the locale
    commands = whole.add_subparsers(dest="command", required=True, metavar="COMMAND")

    def command(name: str, text: str) -> ArgumentParser:
        one = commands.add_parser(name, help=text, description=text, add_help=not for_batch)
        one.add_argument("--json", action="store_true", default=SUPPRESS, help=_JSON)
        return one

    _for_keys(command)
    _for_groups(command)
    if for_batch:
        return
    command("batch", "run a command for each line of standard input").set_defaults(endless=True)
    option = whole.add_argument
    option("--json", action="store_true", help=_JSON)
    option("--data", type=Path, default="sharded-store", help="its folder (default %(default)s)")
    option("--directory", metavar="URL", help="where its directory runs (default: in the folder)")
    option("--slots", type=_positive, help=f"how many slots a new store has (default {SLOTS})")
    option("--timeout", type=_positive, default=30, help="seconds without progress (default 30)")


def _for_keys(command: Callable[[str, str], ArgumentParser]) -> None:
    put = command("put", "store a balance, or any JSON value")
    put.add_argument("name")
    put.add_argument("value", type=_value)
    get = command("get", "print a value as JSON, or 0 if the key is missing")
    get.add_argument("name")
    get.add_argument("--strict", action="store_true", help="exit with 1 if the key is missing")
    command("delete", "delete a key").add_argument("name")
    swap = command("compare-and-set", "store a value if the key has the expected one")
    swap.add_argument("name")
    swap.add_argument("expected", type=_value_or_missing, help="JSON, or `missing`")
    swap.add_argument("value", type=_value_or_missing, help="JSON, or `missing`")
    keys = command("keys", "list the keys")
    keys.add_argument("--after", metavar="NAME", help="the last key of the previous page")
    keys.add_argument("--limit", type=_positive, help="the most keys to list (default: all)")
    transfer = command("transfer", "move an amount between two balances")
    transfer.add_argument("payer")
    transfer.add_argument("payee")
    transfer.add_argument("amount", type=_positive)
    transfer.add_argument("--id", help="a payer's transfers with one id pay only once")
    outcome = command("outcome", "print what became of a transfer")
    outcome.add_argument("payer")
    outcome.add_argument("id")
    prune = command("prune", "forget the ids of the transfers that are so many days old")
    prune.add_argument("days", type=float)
    add_flag(prune)


def _for_groups(command: Callable[[str, str], ArgumentParser]) -> None:
    add = command("add", "add a group, and move its share of the slots to it")
    add.add_argument("group")
    add.add_argument(
        "url", nargs="?", help="default: a SQLite file; a first group shares a PostgreSQL directory"
    )
    remove = command("remove", "move all slots out of a group")
    remove.add_argument("group")
    rebalance = command("rebalance", "finish an `add` or `remove` that was interrupted")
    set_url = command("set-url", "have all clients reach a group at another URL")
    set_url.add_argument("group")
    set_url.add_argument("url")
    command("status", "print each group's slots, and whether it takes writes")
    command("metrics", "print the status for Prometheus")
    command("check", "compare all groups with the directory, and say how to repair them")
    repair = command(
        "repair", "give each slot to the group with its latest copy, and end stuck moves"
    )
    abandon = command("abandon", "give up groups that are lost for good")
    abandon.add_argument("groups", nargs="+", metavar="group")
    command("backup", "write the store, as of one moment, to a new file").add_argument("file")
    restore = command("restore", "make the store hold exactly what a backup has")
    source = restore.add_mutually_exclusive_group(required=True)
    source.add_argument("file", nargs="?")
    source.add_argument(
        "--abort", action="store_true", help="call off an unfinished restore, and undo its writes"
    )
    detach = command("detach", DETACH)
    detach.add_argument("groups", nargs="*", metavar="GROUP=URL", help="where each group's copy is")
    add_flag(command("confirm", CONFIRM))
    for destructive in (add, remove, rebalance, set_url, repair, abandon, restore, detach):
        add_flag(destructive)
    for lossy in (set_url, repair, abandon, restore):
        lossy.add_argument("--accept-loss", action="store_true", help="act even if data is lost")
        lossy.add_argument(
            "--plan", metavar="ID", help="accept the losses of this plan, and carry out no other"
        )
