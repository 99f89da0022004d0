"""Gives the arguments of calls the spellings that their service has.

The id of a row does not lead to the rows of equal keys. So a place has a *register*, with a JSON
list of spellings under the digest of each value. A call first offers its own, and the first offer
wins. Entries only grow, so that needs no transaction in common with the call, and can be cached.

Rows that releases up to 0.6.0 stored are not in the register. So a node enters their spellings
before its first offer. For a large state it leaves a mark, which spares later nodes that scan.
"""

import asyncio
from collections.abc import AsyncIterator, Callable
from hashlib import sha256
from typing import Any, Final, Protocol, runtime_checkable

from accordant_runtime.calls import Values
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.spellings.compared import (
    Compared,
    Spellings,
    Typed,
    merged,
    size_of,
)
from accordant_runtime.types import TupleShape

_LARGE: Final = 2000
"""A state with more values than this is scanned only once."""
_BATCH: Final = 500
_CACHED: Final = 10_000


def scan_mark(compared: Compared) -> str:
    """Return the digest under which a scan is noted. An upgrade may compare further types."""
    return "scanned-" + sha256(" ".join(sorted(compared.names)).encode()).hexdigest()


@runtime_checkable
class Registers(Protocol):
    """A `Connection` with a register. Both methods raise like `call`."""

    async def register(self, offers: Spellings, *, are_stored: bool) -> Spellings:
        """Replace each entry atomically by its `merged` form, and return them."""

    def stored_values(self, compared: Compared) -> AsyncIterator[list[Typed]]:
        """Yield the stored keys and values that can contain some types, in any portions."""


class ServiceSpellings:
    """A node's view of one register. `learned` gets the entries that it reads."""

    def __init__(
        self,
        declaration: Declaration,
        place: Registers,
        logger: Any,
        learned: Callable[[Spellings], None],
        *,
        must_scan: bool,
    ) -> None:
        self._declaration = declaration
        self._place = place
        self._logger = logger
        self._learned = learned
        self._must_scan = must_scan
        self._compared = compared = Compared(declaration.module, [declaration.name])
        operations = declaration.operations.items()
        self._shapes = {name: TupleShape((*one.parameters.values(),)) for name, one in operations}
        self._in_arguments = {name: compared.detector(one) for name, one in self._shapes.items()}
        self._in_result = {
            name: compared.detector(one.result) for name, one in operations if one.result
        }
        self._cache: Spellings = {}
        self._scanning: asyncio.Task[None] | None = None
        self._turn = asyncio.Lock()
        self._waiting: dict[bool, Spellings] = {False: {}, True: {}}  # by `are_stored`
        self._is_stale = False
        self._has_scanned = False

    async def arguments(self, operation: str, given: Values) -> Values:
        """Return equal arguments, as the service must get them. Raises like a call."""
        if not self._in_arguments[operation](given):
            return given
        shape = self._shapes[operation]
        offers = self._compared.spellings([(shape, given)])
        known = await self._entries(offers, are_stored=False)
        arguments: Values = self._compared.respelled(shape, given, known)
        if arguments is not given and size_of(shape, arguments) < size_of(shape, given):
            several = {digest: own for digest, own in offers.items() if len(own) > 1}
            known |= await self._entries(several, are_stored=True)  # the node has them apart
            arguments = self._compared.respelled(shape, given, known)
        return arguments

    async def note_result(self, operation: str, result: object) -> None:
        """Let a key that the service has returned lead to its row, whoever has written that."""
        shape = self._declaration.operations[operation].result
        if shape is not None and self._in_result[operation](result):
            await self._entries(self._compared.spellings([(shape, result)]), are_stored=True)

    def has_read(self, values: Spellings) -> bool:
        """Whether `learned` has got the entries of some values. A scan may still add to them."""
        return self._has_scanned and not self._is_stale and values.keys() <= self._cache.keys()

    async def read(self, values: Spellings) -> None:
        """Pass the entries of some values to `learned`, and offer nothing. Raises like a call."""
        if not await self._entries({digest: [] for digest in values}, are_stored=False):
            self._learned(values)  # without a register, each spelling has its own row

    def went_back(self) -> None:
        """Learn that the place has an older state, and so an older register; from any thread."""
        self._is_stale = True

    def close(self) -> None:
        """Stop scanning."""
        if self._scanning is not None:
            self._scanning.cancel()

    async def _entries(self, offers: Spellings, *, are_stored: bool) -> Spellings:
        if self._is_stale and (self._scanning is None or self._scanning.done()):
            self._is_stale = False
            self._has_scanned = False
            self._scanning = None
            self._cache.clear()
        if (known := self._cached(offers)) is not None:
            return known
        await self._scanned()
        # Calls that wait together share a commit, as their operations do.
        self._waiting[are_stored] |= offers
        async with self._turn:
            if (known := self._cached(offers)) is not None:
                return known
            batch = self._waiting[are_stored] | offers
            self._waiting[are_stored] = {}
            return await self._register(batch, are_stored=are_stored)

    def _cached(self, offers: Spellings) -> Spellings | None:
        """A spelling that a cached entry lacks may have been added since."""
        if offers and not self.has_read(offers):
            return None
        known = {digest: self._cache[digest] for digest in offers}
        is_complete = all(
            merged(known[digest], own, are_stored=True) == known[digest]
            for digest, own in offers.items()
        )
        return known if is_complete else None

    async def _register(self, offers: Spellings, *, are_stored: bool) -> Spellings:
        entries: Spellings = {}
        pairs = list(offers.items())
        for start in range(0, len(pairs), _BATCH):
            batch = dict(pairs[start : start + _BATCH])
            entries |= await self._place.register(batch, are_stored=are_stored)
        if len(self._cache) > _CACHED:
            self._cache.clear()
        self._cache |= entries
        self._learned(entries)
        return entries

    async def _scanned(self) -> None:
        """Wait for the scan, which continues if the call times out."""

        def ended(task: asyncio.Task[None]) -> None:
            if task.cancelled() or task.exception() is not None:
                self._scanning = None
            elif task is self._scanning:
                self._has_scanned = True

        if self._scanning is None:
            self._scanning = asyncio.create_task(self._scan())
            self._scanning.add_done_callback(ended)
        await asyncio.shield(self._scanning)

    async def _scan(self) -> None:
        compared = self._compared
        mark = scan_mark(compared)
        constants = compared.spellings(compared.held_by(self._declaration.code()))
        entries = await self._register(constants | {mark: []}, are_stored=True)
        if entries[mark] and not self._must_scan:
            return
        self._logger.info("scanning stored keys", service=self._declaration.label)
        size = 0
        async for values in self._place.stored_values(compared):
            size += sum(size_of(*one) for one in values)
            await self._register(compared.spellings(values), are_stored=True)
        if size > _LARGE:
            await self._register({mark: ["done"]}, are_stored=True)
        self._logger.info("stored keys scanned", service=self._declaration.label)
