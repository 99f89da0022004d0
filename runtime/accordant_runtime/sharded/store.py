"""The store's interface for asyncio."""

import asyncio
import os
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import aclosing, asynccontextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any, Self

from accordant_runtime.sharded import (
    checking,
    copies,
    health,
    membership,
    rebalancing,
    relocating,
    repairing,
    reserves,
    values,
)
from accordant_runtime.sharded.backup import backup_file, backups, restoring
from accordant_runtime.sharded.errors import UsageError
from accordant_runtime.sharded.locking import Lock
from accordant_runtime.sharded.plans import Approval
from accordant_runtime.sharded.protocol import spec
from accordant_runtime.sharded.results import MISSING, GroupStatus, Plan, Receipt, Totals
from accordant_runtime.sharded.routing import Keys
from accordant_runtime.sharded.scanning import contents
from accordant_runtime.sharded.session import Session, despite_doubts
from accordant_runtime.sharded.urls import Urls
from accordant_runtime.sharded.values import checked_name, content_of
from accordant_runtime.sharded.waiting import each
lazy from accordant_runtime.sharded.metrics import Metrics


class AsyncStore:
    """A client of the store whose `directory` is at a URL, for the tasks of one event loop.

    It connects at its first use. An operation makes no new attempt after `timeout` seconds without
    progress. `passwords` maps a group's name to its password. Any method can raise `StoreError`.
    It refuses a database that may be a copy, unless you pass `accept_unclear=True`.

    A method that can lose data first computes a `Plan`. If that has losses, it raises `DataLoss`,
    unless you give it `accept_loss=True`, or the `plan` itself or its id. It passes the plan to
    `show`, and carries out exactly that plan, or raises `DataLoss` and does nothing.

    `progress` gets how much of a method's present phase is done, and how much that has in all.
    """

    def __init__(
        self,
        directory: object,
        *,
        timeout: float = 30.0,
        passwords: Mapping[str, str] | None = None,
        accept_unclear: bool = False,
    ) -> None:
        if not isinstance(timeout, int | float) or not timeout > 0:
            raise UsageError("the timeout must be a number of seconds above 0")
        self._urls = Urls(directory, passwords or {})
        self._timeout = timeout
        self._accepts_unclear = accept_unclear
        self._opened: tuple[asyncio.AbstractEventLoop, Session] | None = None

    @property
    def _session(self) -> Session:
        loop = asyncio.get_running_loop()
        if self._opened is None:
            session = Session(self._urls, self._timeout, accepts_unclear=self._accepts_unclear)
            self._opened = loop, session
        if self._opened[0] is not loop:
            raise UsageError("this AsyncStore is open in another event loop; use `Store` there")
        return self._opened[1]

    @property
    def _keys(self) -> Keys:
        return Keys(self._session)

    @asynccontextmanager
    async def _locked(self, command: str) -> AsyncIterator[Lock]:
        await self._session.connect_all()
        await self._session.require_no_doubts()
        async with Lock(self._session, command).held() as lock:
            yield lock

    @asynccontextmanager
    async def _planning(self, command: str) -> AsyncIterator[Lock]:
        with despite_doubts():
            async with Lock(self._session, command).held() as lock:
                yield lock

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Disconnect. A later operation connects again."""
        if self._opened is not None:
            session = self._session
            self._opened = None
            await session.close()

    # --- keys ---

    async def get(self, key: str, default: Any = None) -> Any:
        """Return the value of a key, or `default` if it has none."""
        value = values.value_of(await self._keys.fetch(checked_name(key)))
        return default if value is MISSING else value

    async def put(self, key: str, value: object) -> None:
        """Store any JSON value. An integer is also a balance."""
        await self._keys.swap(checked_name(key), None, content_of(value))

    async def delete(self, key: str) -> bool:
        """Delete a key; return whether it had a value."""
        before = await self._keys.swap(checked_name(key), None, spec.Missing())
        return not isinstance(before, spec.Missing)

    async def compare_and_set(self, key: str, expected: object, value: object) -> bool:
        """Store a value if the key has the expected one; return whether it had.

        Either can be `MISSING`. Values are compared as JSON, so `1`, `1.0` and `True` differ.
        """
        before = content_of(expected)
        return bool(await self._keys.swap(checked_name(key), before, content_of(value)) == before)

    async def keys(
        self,
        *,
        after: str | None = None,
        limit: int = 1000,
        progress: Callable[[int, int], object] | None = None,
    ) -> list[str]:
        """Return the next keys, in an order that is fixed but not alphabetical.

        Pass the last key of a page as `after`. Only the last page has fewer keys than `limit`.
        """
        if type(limit) is not int or limit < 1:
            raise UsageError("the limit must be a whole number, 1 or more")
        if not isinstance(after, str | None):
            raise UsageError("`after` must be a key that was listed")
        page: list[str] = []
        async with aclosing(contents(self._keys, after, progress=progress)) as found:
            async for name, _ in found:
                if not values.is_receipt(name):
                    page.append(name)
                if len(page) == limit:
                    break
        return page

    # --- transfers ---

    async def transfer(self, payer: str, payee: str, amount: int, *, id: str | None = None) -> bool:
        """Move an amount atomically; return False if the payer has less. A missing key counts as 0.

        If the payer has already made the transfer with this `id`, it only returns True. Raises
        `UsageError` if the amount is below 1, the keys are equal, or a value is not an integer.
        """
        payer = checked_name(payer)
        payee = checked_name(payee)
        if payer == payee:
            raise UsageError("the payer and the payee must differ")
        if type(amount) is not int or amount < 1:
            raise UsageError("the amount must be a whole number, 1 or more")
        id = None if id is None else checked_name(id, "an id")
        return await self._keys.transfer(payer, payee, amount, id)

    async def outcome(self, payer: str, id: str) -> Receipt | None:
        """Return the receipt of a transfer, or None if it has not paid.

        It first cancels the attempts that have ended with an unknown outcome, so none pays later.
        """
        return await self._keys.outcome(checked_name(payer), checked_name(id, "an id"))

    async def prune(
        self, days: float, *, progress: Callable[[int, int], object] | None = None
    ) -> int:
        """Delete the receipts at least so many days old, which frees their ids; return how many.

        A receipt with a generated id is not pruned until it is a day old.
        """
        if not isinstance(days, int | float) or not days >= 0:
            raise UsageError("the age must be a number of days, 0 or more")
        keys = self._keys
        old = {
            name: note
            async for name, note in contents(keys, progress=progress)
            if values.is_receipt(name)
            and values.is_due(values.receipt_of(name, note.document), days)
        }

        async def delete(name: str) -> None:
            await keys.swap(name, old[name], spec.Missing(), may_repeat=True)

        await each(delete, old, progress=progress)
        return len(old)

    # --- groups ---

    async def create(
        self, group: str = "a", url: object = None, *, slots: int | None = None
    ) -> None:
        """Create the store with its first group, unless it exists. It has 256 `slots` by default.

        Without a `url`, the group is a file beside a SQLite directory, or shares the database of a
        PostgreSQL directory. Raises `UsageError` if the store exists with other `slots`.
        """
        session = self._session
        await membership.found(session, slots, is_beside=url is None)
        if not session.layout.is_ready:
            async with self._locked("add") as lock:
                if not session.layout.groups:
                    await membership.add(lock, group, url, None)
                elif not session.layout.is_ready:
                    await rebalancing.rebalance(lock)

    async def add(
        self,
        group: str,
        url: object = None,
        *,
        progress: Callable[[int, int], object] | None = None,
    ) -> int:
        """Add a group, and move its share of the slots to it; return how many have moved.

        Only a store on SQLite needs no `url`. After each move, `progress` is called with the number
        of slots moved so far and the total number to move.
        """
        await membership.found(self._session, None, is_beside=url is None)
        async with self._locked("add") as lock:
            return await membership.add(lock, group, url, progress)

    async def remove(
        self, group: str, *, progress: Callable[[int, int], object] | None = None
    ) -> int:
        """Move all slots out of a group, and forget it; return how many have moved."""
        async with self._locked("remove") as lock:
            return await membership.remove(lock, group, progress)

    async def rebalance(self, *, progress: Callable[[int, int], object] | None = None) -> int:
        """Finish all moves, and give the groups equal shares; return how many slots have moved."""
        async with self._locked("rebalance") as lock:
            return await rebalancing.rebalance(lock, progress)

    async def set_url(
        self,
        group: str,
        url: object,
        *,
        accept_loss: bool = False,
        plan: Plan | str | None = None,
        show: Callable[[Plan], object] | None = None,
        progress: Callable[[int, int], object] | None = None,
    ) -> None:
        """Have all clients reach a group at another URL.

        It is a loss if the database there lacks recent writes. No other group loses anything.
        """
        async with self._planning("set-url") as lock:
            await relocating.set_url(lock, group, url, Approval(accept_loss, plan, show), progress)

    async def status(self) -> list[GroupStatus]:
        """Try a read and a write in each group, and return their states."""
        with despite_doubts():
            return await health.status(self._session)

    async def metrics(self) -> str:
        """Return the `status` and this client's calls, in the text format of Prometheus.

        While an interrupted restore or repair keeps clients away, no group counts as `ok`.
        """
        groups = await self.status()
        if self._session.layout.interrupted:
            groups = [replace(one, state="damaged") if one.state == "ok" else one for one in groups]
        return Metrics(groups, self._session.calls).text()

    # --- recovery ---

    async def check(self, *, progress: Callable[[int, int], object] | None = None) -> list[str]:
        """Compare all groups with the directory; return the problems with advice, or `[]`."""
        with despite_doubts():
            return await checking.check(self._session, progress)

    async def repair(
        self,
        *,
        accept_loss: bool = False,
        plan: Plan | str | None = None,
        show: Callable[[Plan], object] | None = None,
        progress: Callable[[int, int], object] | None = None,
    ) -> int:
        """Give each slot to the group with its latest copy; return how many needed that.

        It also calls off the moves that are stuck.
        """
        async with reserves.released_if_full(self._session), self._planning("repair") as lock:
            return await repairing.repair(lock, (), Approval(accept_loss, plan, show), progress)

    async def abandon(
        self,
        *groups: str,
        accept_loss: bool = False,
        plan: Plan | str | None = None,
        show: Callable[[Plan], object] | None = None,
        progress: Callable[[int, int], object] | None = None,
    ) -> int:
        """Give up groups that are lost for good, and then do as `repair` does."""
        async with self._planning("abandon") as lock:
            return await repairing.repair(lock, groups, Approval(accept_loss, plan, show), progress)

    async def detach(
        self, urls: Mapping[str, object] | None = None, *, accept_unclear: bool = False
    ) -> bool:
        """Make a copy of a store independent of its original; return False if it already is.

        `urls` has the URL of each group's copy, except for files in the directory's folder. Raises
        `UsageError` if a database is an original, or may be one and you do not accept that.
        """
        return await copies.detach(self._session, urls or {}, _accepting("detach", accept_unclear))

    async def confirm(self, *, accept_unclear: bool = False) -> None:
        """Record that the directory and its groups are the originals.

        Raises `UsageError` if an original elsewhere may take writes, and you do not accept that.
        """
        await copies.confirm(self._session, _accepting("confirm", accept_unclear))

    async def backup(
        self, file: str | os.PathLike[str], *, progress: Callable[[int, int], object] | None = None
    ) -> Totals:
        """Write all values and receipts, as of one moment, to a new file.

        Writes wait for a moment, and while groups on Raft are read. Raises `UsageError` if the file
        exists or cannot be written.
        """
        async with self._locked("backup") as lock:
            return await backups.backup(lock, Path(file), progress)

    async def restore(
        self,
        file: str | os.PathLike[str],
        *,
        accept_loss: bool = False,
        plan: Plan | str | None = None,
        show: Callable[[Plan], object] | None = None,
        progress: Callable[[int, int], object] | None = None,
    ) -> Totals:
        """Make the store hold exactly what a backup has, after creating it if necessary.

        It is a loss if the store is not empty.
        """
        wanted, totals = backup_file.read(Path(file))
        await self.create()
        async with self._planning("restore") as lock:
            await restoring.restore(lock, wanted, Approval(accept_loss, plan, show), progress)
        return totals

    async def abort_restore(
        self,
        *,
        accept_loss: bool = False,
        plan: Plan | str | None = None,
        show: Callable[[Plan], object] | None = None,
        progress: Callable[[int, int], object] | None = None,
    ) -> bool:
        """Call off a restore that is running or was interrupted; return False if there is none.

        The store then holds what it did before. It is a loss if the restore has kept nothing.
        """
        with despite_doubts():
            return await restoring.abort(self._session, Approval(accept_loss, plan, show), progress)


def _accepting(action: str, is_accepted: bool) -> Callable[[Sequence[str]], None]:
    def accept(doubts: Sequence[str]) -> None:
        if doubts and not is_accepted:
            raise UsageError("\n".join([*doubts, f"To {action} anyway, pass accept_unclear=True"]))

    return accept
