"""What each command asks of the store, and what it prints."""

from __future__ import annotations

import json
import sys
from argparse import Namespace
from typing import Final

from accordant_common.command_line.progress import progress

from accordant_runtime.sharded.command.folder import FolderStore
from accordant_runtime.sharded.errors import UsageError
from accordant_runtime.sharded.membership import FIRST_GROUP
from accordant_runtime.sharded.results import MISSING, Totals

DONE: Final = 0
DECLINED: Final = 1
DAMAGED: Final = 2

_CREATING: Final = ("put", "add", "restore")
_ON_GROUPS: Final = ("add", "remove", "rebalance", "set-url", "repair", "abandon")
_ON_STORE: Final = ("status", "metrics", "check", "backup", "restore")


async def answer(store: FolderStore, order: Namespace) -> tuple[int, str]:
    """Run a command; return its exit code, and what to print."""
    if order.command in _CREATING:
        await store.found()
    elif not await store.exists():
        raise UsageError(
            f"there is no store in {store.folder} or at --directory; `put` or `add` creates one"
        )
    if order.command in _ON_GROUPS:
        try:
            return DONE, await _on_groups(store, order)
        finally:
            store.save()
    layout = store.session.layout
    if not layout.is_ready and (layout.groups or order.command in _CREATING):
        await store.create(FIRST_GROUP, store.default_url(FIRST_GROUP))
        store.save()
    elif not layout.groups:
        raise UsageError("the store has no group; `add` gives it one")
    return await (_on_store if order.command in _ON_STORE else _on_keys)(store, order)


async def _on_keys(store: FolderStore, order: Namespace) -> tuple[int, str]:
    match order.command:
        case "put":
            await store.put(order.name, order.value)
            return DONE, "stored"
        case "get":
            value = await store.get(order.name, MISSING if order.strict else 0)
            if value is MISSING:
                return DECLINED, "missing"
            text = json.dumps(value, ensure_ascii=False)
            return DONE, text if text.isprintable() else json.dumps(value)
        case "delete":
            return DONE, "deleted" if await store.delete(order.name) else "missing"
        case "compare-and-set":
            if await store.compare_and_set(order.name, order.expected, order.value):
                return DONE, "stored"
            return DECLINED, f"declined: {order.name} is not as expected"
        case "keys":
            keys = await store.keys(after=order.after, limit=order.limit or sys.maxsize)
            return DONE, "\n".join(keys)
        case "transfer":
            if await store.transfer(order.payer, order.payee, order.amount, id=order.id):
                return DONE, "transferred"
            return DECLINED, f"declined: {order.payer} has less than {order.amount}"
        case "outcome":
            if receipt := await store.outcome(order.payer, order.id):
                return DONE, f"transferred {receipt.amount} to {receipt.payee}"
            return DECLINED, "not transferred"
        case _:
            return DONE, f"receipts deleted: {await store.prune(order.days)}"


async def _on_groups(store: FolderStore, order: Namespace) -> str:
    slots = store.session.layout.slots
    match order.command:
        case "set-url":
            await store.set_url(order.group, order.url, accept_loss=order.accept_loss)
            return "changed"
        case "repair":
            moved = await store.repair(accept_loss=order.accept_loss)
            return f"repaired; {moved} of {slots} slots were assigned again"
        case "abandon":
            moved = await store.abandon(*order.groups, accept_loss=order.accept_loss)
            return f"abandoned; {moved} of {slots} slots were assigned again"
    with progress("moving slots") as report:
        if order.command == "add":
            url = order.url or store.default_url(order.group)
            moved = await store.add(order.group, url, progress=report)
        elif order.command == "remove":
            moved = await store.remove(order.group, progress=report)
        else:
            moved = await store.rebalance(progress=report)
    return f"moved {moved} of {slots} slots"


async def _on_store(store: FolderStore, order: Namespace) -> tuple[int, str]:
    match order.command:
        case "status":
            return await _status(store)
        case "metrics":
            return DONE, (await store.metrics()).rstrip()
        case "check":
            if problems := await store.check():
                return DECLINED, "\n".join(problems)
            return DONE, "all groups agree with the directory"
        case "backup":
            return DONE, f"saved {_totals(await store.backup(order.file))}"
        case _:
            totals = await store.restore(order.file, accept_loss=order.accept_loss)
            return DONE, f"restored {_totals(totals)}"


def _totals(totals: Totals) -> str:
    return f"keys: {totals.keys}, receipts: {totals.receipts}, sum of balances: {totals.balances}"


async def _status(store: FolderStore) -> tuple[int, str]:
    groups = await store.status()
    lines = []
    for group in groups:
        line = f"{group.name}: {group.slots} slots"
        if group.arriving:
            line += f", {group.arriving} of them still arriving"
        if group.is_leaving:
            line += ", being removed"
        if group.state != "ok":
            line += f", {group.state}: {group.reason}"
        lines.append(line)
    if any(group.arriving or group.is_leaving for group in groups):
        lines.append("if no `add` or `remove` is running, `rebalance` finishes the move")
    states = {group.state for group in groups}
    problems = await store.check() if states == {"ok"} else []
    return DAMAGED if problems or "damaged" in states else DONE, "\n".join(lines + problems)
