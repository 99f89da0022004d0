"""Operations on keys: the router's requests, repeated for as long as that is safe."""

from collections.abc import Callable
from itertools import count
from time import time
from typing import Any, Final

from accordant_runtime.sharded import values
from accordant_runtime.sharded.errors import (
    Damaged,
    OutcomeUnknown,
    StoreError,
    TooLarge,
    Unavailable,
    UsageError,
)
from accordant_runtime.sharded.layout import interrupted
from accordant_runtime.sharded.locking import LOST, is_paused
from accordant_runtime.sharded.protocol import Run, has_ended, spec
from accordant_runtime.sharded.results import Receipt
from accordant_runtime.sharded.session import Session
from accordant_runtime.sharded.waiting import Patience

_RESOLVE_AFTER: Final = 0.3
"""Seconds after which a client ends another's transfer that locks its key."""
_HELP_AFTER: Final = 0.7
"""Seconds after which a waiting client looks for a move or pause whose command has died."""

_numbers: Final = count()


class Keys:
    """The keys of a store, for a client, or for the `pauser` that has paused its groups."""

    def __init__(self, session: Session, pauser: str | None = None) -> None:
        self.session = session
        self._pauser = pauser

    async def key(self, name: str) -> Any:
        """Return the spec's `Key` for a name."""
        return values.key_of(name, (await self.session.current()).slots)

    async def wait_until_open(self) -> None:
        """Wait for the end of a restore or repair. A pauser only needs to have its lock still."""
        if self._pauser is not None:
            lease = (await self.session.current()).lease
            if lease is None or lease.token != self._pauser:
                raise Unavailable(f"the command {LOST}")
            return
        patience = Patience(self.session.timeout)
        while command := (await self.session.current()).unfinished:
            if stopped := (await self.session.read()).interrupted:
                raise Damaged(interrupted(stopped))
            await patience.pause(f"the command `{command}` is running")

    async def fetch(self, name: str) -> Any:
        """Return the `Content` of a key."""
        key = await self.key(name)
        return (await self._ask(lambda id: spec.Fetch(id, key), [key], may_repeat=True)).content

    async def swap(self, name: str, expected: Any, wanted: Any, *, may_repeat: bool = False) -> Any:
        """Replace a key's `Content`, if None or that is `expected`. Return the one before."""
        key = await self.key(name)
        held = await self._ask(
            lambda id: spec.Swap(id, key, expected, wanted, self._pauser),
            [key],
            may_repeat=may_repeat,
        )
        return held.content

    async def transfer(self, payer: str, payee: str, amount: int, id: str | None) -> bool:
        """Move an amount at most once for an id; return False if the payer has too little."""
        wanted = Receipt(payer, id or values.new_id(), payee, amount, int(time()))
        name = values.receipt_name(payer, wanted.id)
        keys = [await self.key(payer), await self.key(payee)]
        receipt = spec.Receipt(await self.key(name), values.note_of(wanted).document)
        try:
            answer = await self._ask(
                lambda number: spec.Transfer(number, *keys, amount, receipt), keys, may_repeat=True
            )
        except OutcomeUnknown as error:
            raise OutcomeUnknown(f"{error}; repeat it with the id {wanted.id}", wanted.id) from None
        if isinstance(answer, spec.Declined):
            return False
        if isinstance(answer, spec.NoBalance):
            note = await self._receipt_after_refusal(name, wanted.id)
            if isinstance(note, spec.Missing):
                raise UsageError(f"the value of {answer.key.name} is no integer, and so no balance")
            answer = spec.Repeated(answer.id, note.document)
        if isinstance(answer, spec.Repeated):
            found = values.receipt_of(name, answer.note)
            if (found.payee, found.amount) != (payee, amount):
                raise UsageError(
                    f"{payer} has used the id {id} to transfer {found.amount} to {found.payee}; "
                    "give another transfer another id"
                )
        if id is None:  # nobody knows the id, and earlier attempts have seen an older payer
            self.session.in_background(self.swap(name, None, spec.Missing(), may_repeat=True))
        return True

    async def _receipt_after_refusal(self, name: str, id: str) -> Any:
        """An earlier attempt may have committed just before the payee got a document."""
        try:
            return await self.fetch(name)
        except StoreError:
            raise OutcomeUnknown(f"its receipt is out of reach; repeat the id {id}", id) from None

    async def outcome(self, payer: str, id: str) -> Receipt | None:
        """Return the receipt of a transfer, once no attempt that has ended can still commit."""
        name = values.receipt_name(payer, id)
        note = await self.fetch(name)
        if isinstance(note, spec.Missing):
            # Any write of the payer aborts them. If this one is refused, there has been another.
            if isinstance(balance := await self.fetch(payer), spec.Balance):
                await self.swap(payer, balance, balance, may_repeat=True)
            note = await self.fetch(name)
        return None if isinstance(note, spec.Missing) else values.receipt_of(name, note.document)

    async def _ask(
        self, request: Callable[[int], object], keys: list[Any], *, may_repeat: bool
    ) -> Any:
        """Return a request's answer. If it `may_repeat`, it may safely take effect twice."""
        obstacles = _Obstacles(self.session, keys)
        is_in_doubt = False
        try:
            while True:
                await self.wait_until_open()
                run = await self.session.router.request(request(next(_numbers)))
                if run.output is not None and not isinstance(run.output, spec.Retry):
                    return run.output
                if run.output is None and isinstance(run.failure, OutcomeUnknown):
                    is_in_doubt = True
                    if not may_repeat:
                        self.session.in_background(obstacles.fire_timers(run))
                        raise run.failure
                await obstacles.wait(run)
        except StoreError as error:
            if is_in_doubt:
                raise OutcomeUnknown(f"{error}; it may still take effect") from None
            if isinstance(error, Unavailable):
                raise Unavailable(f"{error}; it had no effect") from None
            raise


class _Obstacles:
    """Removes what keeps one request from its `keys`."""

    def __init__(self, session: Session, keys: list[Any]) -> None:
        self._session = session
        self._keys = keys
        self._patience = Patience(session.timeout)
        self._locked_since: dict[object, float] = {}
        self._helps_at = _HELP_AFTER
        self._was_refused = False
        self._reason = "the key is busy"

    async def wait(self, run: Run) -> None:
        """Prepare the next attempt after a failed one. Raises `Unavailable` and `Damaged`."""
        failure = await self.fire_timers(run) or run.failure
        if isinstance(run.failure, TooLarge):
            raise run.failure
        if isinstance(failure, Damaged) and self._was_refused:  # the first route may have been old
            raise failure
        self._was_refused = isinstance(failure, Damaged)
        if self._was_refused:  # even if time is up, since `Unavailable` would hide the damage
            return
        if failure is not None:
            self._reason = str(failure)
        elif self._patience.waited > self._helps_at:
            self._helps_at = self._patience.waited + _HELP_AFTER
            try:
                slots = {key.slot for key in self._keys}
                if self._locked_since:  # the lock's partner may be in any slot
                    slots |= await self._session.directory.call("unfinished", ())
                for slot in slots:
                    await self._help(slot)
            except (Unavailable, OutcomeUnknown) as error:
                self._reason = str(error)
        await self._patience.pause(self._reason)

    async def fire_timers(self, run: Run) -> StoreError | None:
        """Refresh routes, and resolve a lock that has stayed. Return why that has failed."""
        failure = None
        for timer in run.timers:
            if isinstance(timer, spec.ResolveTimer):
                now = self._patience.waited
                if now - self._locked_since.setdefault(timer, now) < _RESOLVE_AFTER:
                    continue
            failure = (await self._session.router.fire(timer)).failure or failure
        return failure

    async def _help(self, slot: int) -> None:
        session = self._session
        route = await session.directory.call("locate", (slot,))
        if route is None:
            raise Unavailable(f"slot {slot} has no group yet; `add` or `rebalance` gives it one")
        if has_ended(route):
            if await is_paused(session, route.target):
                self._reason = "a backup or another command has paused all writes"
            await settled_pages(session, slot)
            return
        run = await session.mover.fire(spec.CopyTimer(slot))
        self._reason = f"slot {slot} is moving"
        if run.timers:  # a page has moved, so the next one need not wait
            self._helps_at = 0.0
        elif run.failure is not None:
            self._reason += f", and {run.failure}; run `check`"
            await is_paused(session, route.source)


async def settled_pages(session: Session, slot: int) -> tuple[str, list[Any]]:
    """Finish any move of a slot; return its group, and the pages that may have rows.

    Raises `Damaged` if that group does not have the slot.
    """
    while not has_ended(route := await session.route(slot)):
        run = await session.mover.fire(spec.CopyTimer(slot))
        if isinstance(run.failure, TooLarge):
            raise Damaged(f"a move is stuck: {run.failure}; `repair` calls it off")
        if not run.timers:
            raise run.failure or Unavailable(f"slot {slot} has not arrived; run `rebalance`")
    holding, pages = await session.call("survey", (route.target, slot))
    if (holding.epoch, holding.floor, holding.limit) == (route.epoch, spec.PAGE_ZERO, None):
        return route.target, sorted(pages)
    if await session.route(slot) != route or (await session.read()).is_repairing:
        raise Unavailable(f"slot {slot} is moving")
    raise Damaged(
        f"the directory and the group {route.target} disagree about slot {slot}; run `check`"
    )
