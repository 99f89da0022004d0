"""What each command asks of the store, and what it prints."""

import json
import sys
from argparse import Namespace
from dataclasses import asdict
from typing import Any, Final, NamedTuple

from accordant_common.command_line.progress import Progress, progress

from accordant_runtime.sharded.command import copies
from accordant_runtime.sharded.command.folder import FolderStore
from accordant_runtime.sharded.errors import DataLoss, UsageError
from accordant_runtime.sharded.layout import interrupted
from accordant_runtime.sharded.links import log
from accordant_runtime.sharded.membership import FIRST_GROUP
from accordant_runtime.sharded.results import MISSING, Plan, Totals

DONE: Final = 0
DECLINED: Final = 1
DAMAGED: Final = 2

_CREATING: Final = ("put", "add", "restore")
_ON_GROUPS: Final = ("add", "remove", "rebalance", "set-url", "repair", "abandon")
_ON_STORE: Final = ("status", "metrics", "check", "backup")
_WITHOUT_PLAN: Final = ("add", "remove", "rebalance", "prune")
_LOSSY: Final = ("set-url", "repair", "abandon", "restore")


class Reply(NamedTuple):
    """A command's result as `text` and as the fields of a JSON object, and its exit `code`."""

    text: str
    fields: dict[str, object]
    code: int = DONE


async def answer(store: FolderStore, order: Namespace) -> tuple[int, str]:
    """Run a command; return its exit code, and what to print."""
    try:
        reply = await _with_progress(store, order)
    except _Unclear:
        copies.accept_doubts(store, order)  # which may ask, so no progress is shown meanwhile
        reply = await _with_progress(store, order)
    finally:
        store.session.accepted_doubts.clear()
    return reply.code, json.dumps(reply.fields) if getattr(order, "json", False) else reply.text


class _Unclear(UsageError):
    """A destructive command has changed nothing, since it may be working through a copy."""


async def _with_progress(store: FolderStore, order: Namespace) -> Reply:
    if order.command == "detach" and await store.exists():
        has_changed = await copies.detach(store, order)
        return Reply("detached" if has_changed else "already detached", {"detached": has_changed})
    if order.command == "confirm" and await store.exists():
        await copies.confirm(store, order)
        return Reply("confirmed", {"confirmed": True})
    with progress(order.command) as report:
        try:
            return await _reply(store, order, report)
        except DataLoss as error:
            kinds = {loss.kind for loss in error.plan.losses} if error.plan else set()
            is_accepted = kinds == {"origin"} or getattr(order, "accept_loss", False)
            if "origin" in kinds and is_accepted and getattr(order, "plan", None) is None:
                raise _Unclear(str(error)) from None
            raise


async def _reply(store: FolderStore, order: Namespace, report: Progress) -> Reply:
    creates = order.command in _CREATING and not getattr(order, "abort", False)
    if creates:
        if order.command == "restore" and not await store.exists():
            # With a wrong URL or folder, a drill would otherwise seem to have passed.
            log.warning("there is no store at %s, so this creates one", store.session.urls.shown)
        await store.found()
    elif not await store.exists():
        raise UsageError(
            f"there is no store in {store.folder} or at --directory; `put` or `add` creates one"
        )
    if order.command in _WITHOUT_PLAN and store.session.layout.groups:
        await store.session.connect_all()
        if doubts := store.session.doubts():
            raise _Unclear("\n".join(doubts.values()))
    if order.command in _ON_GROUPS:
        try:
            return await (_lossy if order.command in _LOSSY else _moving)(store, order, report)
        finally:
            store.save()
    layout = store.session.layout
    if not layout.is_ready and (layout.groups or creates):
        await store.create(FIRST_GROUP, store.default_url(FIRST_GROUP))
        store.save()
    elif not layout.groups:
        raise UsageError("the store has no group; `add` gives it one")
    if order.command in _LOSSY:
        return await _lossy(store, order, report)
    return await (_on_store if order.command in _ON_STORE else _on_keys)(store, order, report)


async def _on_keys(store: FolderStore, order: Namespace, report: Progress) -> Reply:
    match order.command:
        case "put":
            await store.put(order.name, order.value)
            return Reply("stored", {"stored": True})
        case "get":
            return _value(await store.get(order.name, MISSING), is_strict=order.strict)
        case "delete":
            existed = await store.delete(order.name)
            return Reply("deleted" if existed else "missing", {"deleted": existed})
        case "compare-and-set":
            if await store.compare_and_set(order.name, order.expected, order.value):
                return Reply("stored", {"stored": True})
            return Reply(f"declined: {order.name} is not as expected", {"stored": False}, DECLINED)
        case "keys":
            limit = order.limit or sys.maxsize
            keys = await store.keys(after=order.after, limit=limit, progress=report)
            return Reply("\n".join(keys), {"keys": keys})
        case "transfer":
            if await store.transfer(order.payer, order.payee, order.amount, id=order.id):
                return Reply("transferred", {"transferred": True})
            text = f"declined: {order.payer} has less than {order.amount}"
            return Reply(text, {"transferred": False}, DECLINED)
        case "outcome":
            if receipt := await store.outcome(order.payer, order.id):
                text = f"transferred {receipt.amount} to {receipt.payee}"
                return Reply(text, {"transferred": True, "receipt": asdict(receipt)})
            return Reply("not transferred", {"transferred": False, "receipt": None}, DECLINED)
        case _:
            deleted = await store.prune(order.days, progress=report)
            return Reply(f"receipts deleted: {deleted}", {"deleted": deleted})


def _value(value: object, *, is_strict: bool) -> Reply:
    if value is MISSING:
        if is_strict:
            return Reply("missing", {"found": False}, DECLINED)
        return Reply("0", {"found": False})
    text = json.dumps(value, ensure_ascii=False)
    return Reply(text if text.isprintable() else json.dumps(value), {"found": True, "value": value})


async def _moving(store: FolderStore, order: Namespace, report: Progress) -> Reply:
    report.title = "moving slots"
    if order.command == "add":
        url = order.url or store.default_url(order.group)
        moved = await store.add(order.group, url, progress=report)
    elif order.command == "remove":
        moved = await store.remove(order.group, progress=report)
    else:
        moved = await store.rebalance(progress=report)
    slots = store.session.layout.slots
    return Reply(f"moved {moved} of {slots} slots", {"moved": moved, "slots": slots})


async def _lossy(store: FolderStore, order: Namespace, report: Progress) -> Reply:
    try:
        return await _with_plan(store, order, report)
    finally:
        if command := store.session.layout.interrupted:
            log.warning("clients are refused, since %s", interrupted(command))


async def _with_plan(store: FolderStore, order: Namespace, report: Progress) -> Reply:
    slots = store.session.layout.slots
    fields: dict[str, object] = {}

    def show(plan: Plan) -> None:
        fields["plan"] = asdict(plan)
        if plan.steps:
            print(plan, file=sys.stderr, flush=True)
        report.title = f"{order.command}: carrying out the plan"

    report.title = f"{order.command}: computing the plan"
    options: dict[str, Any] = {
        "accept_loss": order.accept_loss,
        "plan": order.plan,
        "show": show,
        "progress": report,
    }
    match order.command:
        case "set-url":
            await store.set_url(order.group, order.url, **options)
            return Reply("changed", fields)
        case "restore" if order.abort:
            if await store.abort_restore(**options):
                return Reply("called off", fields | {"called_off": True})
            text = "no restore is unfinished, so no value has changed"
            return Reply(text, fields | {"called_off": False}, DECLINED)
        case "restore":
            totals = await store.restore(order.file, **options)
            return Reply(f"restored {_totals(totals)}", fields | asdict(totals))
        case "repair":
            done = "repaired"
            moved = await store.repair(**options)
        case _:
            done = "abandoned"
            moved = await store.abandon(*order.groups, **options)
    text = f"{done}; {moved} of {slots} slots were assigned again"
    return Reply(text, fields | {"assigned": moved, "slots": slots})


async def _on_store(store: FolderStore, order: Namespace, report: Progress) -> Reply:
    match order.command:
        case "status":
            return await _status(store, report)
        case "metrics":
            text = await store.metrics()
            return Reply(text.rstrip(), {"metrics": text})
        case "check":
            if problems := await store.check(progress=report):
                return Reply("\n".join(problems), {"problems": problems}, DECLINED)
            return Reply("all groups agree with the directory", {"problems": []})
        case _:
            totals = await store.backup(order.file, progress=report)
            return Reply(f"saved {_totals(totals)}", asdict(totals))


def _totals(totals: Totals) -> str:
    return f"keys: {totals.keys}, receipts: {totals.receipts}, sum of balances: {totals.balances}"


async def _status(store: FolderStore, report: Progress) -> Reply:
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
    problems = await store.check(progress=report) if states == {"ok"} else []
    fields: dict[str, object] = {"groups": [*map(asdict, groups)], "problems": problems}
    code = DAMAGED if problems or "damaged" in states else DONE
    return Reply("\n".join(lines + problems), fields, code)
