"""A store of balances that is spread over groups, which you can add and remove while it is in use.

It runs the spec `sharded_store`; see docs/sharding.md. Any number of these processes can use one
store at the same time.

    python examples/sharded_store.py put ada 100
    python examples/sharded_store.py add b
    python examples/sharded_store.py transfer ada bob 30
"""

from __future__ import annotations

import asyncio
import os
import shlex
import sys
import unicodedata
from argparse import ArgumentParser, ArgumentTypeError, Namespace
from collections import Counter
from collections.abc import Sequence
from contextlib import aclosing, closing
from pathlib import Path
from select import select
from typing import Final, NoReturn

# A checkout will do in place of an installed Accordant.
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from examples.common import start

# isort: split
from accordant_common.errors import without_passwords
from accordant_runtime import ConfigError, HostError, RequestError, StorageError
from accordant_runtime.cluster.services import absolute
from accordant_runtime.storage.directory import DirectoryLock

from examples.sharding import rebalancing
from examples.sharding.client import Client, Unfinished, has_ended
from examples.sharding.layout import FILE, MOST_SLOTS, new_layout, read_layout
from examples.sharding.placement import SLOTS

DONE: Final = 0
DECLINED: Final = 1
WRONG_INPUT: Final = 2
UNKNOWN: Final = 3
FIRST_GROUP: Final = "a"
_REBINDING: Final = "To replace it on purpose"
"""How a node's advice to rebind a service begins. Here that would lose the group's balances."""


class _Parser(ArgumentParser):
    def error(self, message: str) -> NoReturn:
        raise ConfigError(f"{message}; see --help")


def _name(text: str) -> str:
    """Return a name in one form, however its accents were typed."""
    if not text or not text.isprintable():
        raise ArgumentTypeError("a name must be printable text in UTF-8")
    return unicodedata.normalize("NFC", text)


def _positive(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise ArgumentTypeError(f"{text!r} is not a whole number, 1 or more")
    return int(text)


def _url(text: str) -> str:
    return absolute({"url": text}, Path())["url"]


def _parser(*, for_batch: bool) -> ArgumentParser:
    parser = _Parser(prog="accordant example sharded_store", description=__doc__.split("\n")[0])
    command = parser.add_subparsers(dest="command", required=True).add_parser
    put = command("put", help="set a balance")
    put.add_argument("name", type=_name)
    put.add_argument("value", type=int)
    command("get", help="print a balance").add_argument("name", type=_name)
    transfer = command("transfer", help="move an amount between two balances")
    transfer.add_argument("payer", type=_name)
    transfer.add_argument("payee", type=_name)
    transfer.add_argument("amount", type=_positive)
    add = command("add", help="add a group, and move its share of the slots to it")
    add.add_argument("group")
    add.add_argument("url", nargs="?", type=_url, help="default: a SQLite file")
    command("remove", help="move all slots out of a group").add_argument("group")
    command("rebalance", help="finish an `add` or `remove` that was interrupted")
    command("status", help="print how many slots each group has")
    if for_batch:
        return parser
    command("batch", help="run a command for each line of standard input")
    option = parser.add_argument
    option("--data", type=Path, default="sharded-store", help="its folder (default %(default)s)")
    option("--directory", type=_url, metavar="URL", help="where a new store's directory runs")
    option("--slots", type=_positive, help=f"how many slots a new store has (default {SLOTS})")
    option("--timeout", type=_positive, default=30, help="seconds without progress (default 30)")
    return parser


def _client(options: Namespace) -> Client:
    layout = read_layout(options.data)
    if layout is None:
        layout = new_layout(options.directory, options.slots)
        if layout.slots > MOST_SLOTS:
            raise ConfigError(f"--slots must be at most {MOST_SLOTS}")
    for name in ("directory", "slots"):
        if getattr(options, name) not in (None, getattr(layout, name)):
            raise ConfigError(f"the store in {options.data} exists, so --{name} cannot change")
    return Client(options.data, layout, options.timeout)


async def _change_groups(client: Client, order: Namespace) -> int:
    """Add or remove a group, or else finish what was begun; return how many slots have moved."""
    with closing(DirectoryLock(client.folder)):
        await client.reload()
        if order.command == "add":
            return await rebalancing.add(client, order.group, order.url)
        if order.command == "remove":
            return await rebalancing.remove(client, order.group)
        if not client.layout.groups:
            return await rebalancing.add(client, FIRST_GROUP)
        return await rebalancing.rebalance(client)


async def _status(client: Client) -> str:
    await client.reload()
    routes = [route for route in await client.routes() if route]
    slots = Counter(str(route.target) for route in routes)
    arriving = Counter(str(route.target) for route in routes if not has_ended(route))
    lines = []
    for group in sorted({*client.layout.groups, *slots}):
        line = f"{group}: {slots[group]} slots"
        if arriving[group]:
            line += f", {arriving[group]} of them still arriving"
        if group in client.layout.leaving:
            line += ", being removed"
        if group not in client.layout.groups:
            line += f", but {FILE} has no URL for it; get a current copy of that file"
        lines.append(line)
    if arriving or client.layout.leaving:
        lines.append("if no `add` or `remove` is running, `rebalance` finishes the move")
    return "\n".join(lines)


async def _answer(client: Client, order: Namespace) -> tuple[int, str]:
    """Run a command; return its exit code, and what to print."""
    if not client.layout.groups and order.command not in ("put", "add"):
        raise ConfigError(f"there is no store in {client.folder}; `put` or `add` creates one")
    if order.command in ("add", "remove", "rebalance"):
        return DONE, f"moved {await _change_groups(client, order)} of {client.layout.slots} slots"
    if not client.layout.is_ready:
        await _change_groups(client, order)
    if order.command == "status":
        return DONE, await _status(client)
    if order.command == "get":
        return DONE, str(await client.get(order.name))
    if order.command == "put":
        await client.put(order.name, order.value)
        return DONE, "stored"
    if order.payer == order.payee:
        raise ConfigError("the payer and the payee must differ")
    if await client.transfer(order.payer, order.payee, order.amount):
        return DONE, "transferred"
    return DECLINED, f"declined: {order.payer} has less than {order.amount}"


async def _execute(client: Client, order: Namespace) -> int:
    try:
        code, text = await _answer(client, order)
    except Unfinished as error:
        code = UNKNOWN
        text = f"unknown: {error}"
    print(text, flush=True)
    return code


async def _batch(client: Client) -> int:
    """Run the lines of standard input up to the first wrong one; return the highest exit code."""
    parser = _parser(for_batch=True)
    code = DONE
    number = 0
    while line := await _next_line():
        number += 1
        try:
            if words := shlex.split(line.decode("utf-8-sig")):
                code = max(code, await _execute(client, parser.parse_args(words)))
        except (ConfigError, ValueError) as error:
            raise ConfigError(f"line {number}: {error}") from None
    return code


async def _next_line() -> bytes:
    """Read a line while the nodes keep running. A thread would hold up the exit after Ctrl-C."""
    loop = asyncio.get_running_loop()
    line = bytearray()
    while not line.endswith(b"\n"):
        if not select([sys.stdin], [], [], 0)[0]:
            is_readable = asyncio.Event()
            loop.add_reader(sys.stdin, is_readable.set)
            try:
                await is_readable.wait()
            finally:
                loop.remove_reader(sys.stdin)
        if not (byte := os.read(sys.stdin.fileno(), 1)):
            break
        line += byte
    return bytes(line)


async def _run(options: Namespace) -> int:
    # The check needs a mover. It gets a client of its own, so that a reader keeps none running.
    async with aclosing(_client(options)) as checking:
        if checking.layout.groups:
            await checking.check_slots()
    async with aclosing(_client(options)) as client:
        return await (_batch(client) if options.command == "batch" else _execute(client, options))


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command line, and return its exit code."""
    try:
        return asyncio.run(_run(_parser(for_batch=False).parse_args(arguments)))
    except (ConfigError, StorageError, RequestError, OSError) as error:
        message, rebinding, _ = without_passwords(str(error)).partition(_REBINDING)
        if rebinding:
            message += f"Restore its database, or correct its URL in {FILE}"
        sys.stderr.write(f"error: {message}\n")
        return WRONG_INPUT
    except (HostError, Unfinished) as error:
        sys.stderr.write(f"unknown: {without_passwords(str(error))}\n")
        return UNKNOWN


if __name__ == "__main__":
    start(main)
