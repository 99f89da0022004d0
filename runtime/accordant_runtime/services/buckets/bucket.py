"""A `Bucket` on a store of named objects: what a directory and S3 have in common.

S3 cannot check the spec's version together with a request. So before and after each call, a process
reads the identity again unless it has done so within `LEASE`, and after an upgrade, no process
starts until those leases have expired. From then on a version that is no longer admitted begins no
call and gets no answer. Its earlier calls can still land, which the proof of an upgrade covers.
"""

import asyncio
import json
import time
from collections.abc import AsyncIterator, Callable
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from itertools import islice
from threading import Thread
from typing import Any, Final

from accordant_runtime.calls import Values
from accordant_runtime.services.buckets.object_store import Store
from accordant_runtime.services.buckets.objects import LONGEST, Format
from accordant_runtime.services.buckets.restore_counter import Progress
from accordant_runtime.services.connection import Caller, ServiceError, State, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import Identity, admit
from accordant_runtime.services.spellings.compared import Compared, Spellings, Typed, merged

LAYOUT: Final = 1
"""The version of the format of objects."""

IDENTITY: Final = "identity.json"
OBJECTS: Final = "objects/"

LEASE = 1.0
"""For how many seconds a process relies on the identity and the progress that it has read."""

_OWN_FIELDS: Final = ("layout", "operations", "settled")
"""What `IDENTITY` has beside the fields of an `Identity`."""


class Refused(Unknown):
    """A failure that is not expected to pass. It stops a start without another attempt."""


def persistently[T](step: Callable[..., T], *arguments: object) -> T:
    """Take a step of the start, which must be idempotent, in up to six attempts."""
    for attempt in range(5):
        try:
            return step(*arguments)
        except Refused:
            raise
        except Unknown:
            time.sleep(0.05 * 2**attempt)
    return step(*arguments)


async def connect(declaration: Declaration, caller: Caller, store: Callable[[], Store]) -> Bucket:
    """Open a service on the store that `store` returns."""
    if not declaration.is_bucket:
        raise ServiceError(
            f"{declaration.name} is not a `Bucket`, so it cannot run on a directory or S3; "
            "give it a database, such as sqlite:///FILE"
        )
    try:
        return await _in_thread(lambda: Bucket(declaration, caller, store()))
    except Unknown as error:
        raise ServiceError(f"{declaration.name} cannot be opened: {error}") from None


class Bucket:
    """The `Connection` to a store."""

    instance: str | None

    def __init__(self, declaration: Declaration, caller: Caller, store: Store) -> None:
        self._declaration, self._store = declaration, store
        self._threads = asyncio.Semaphore(32)
        self.instance = caller.instance
        self._progress = Progress(store, int(caller.seen or 0), caller.went_back)
        self._next_advance = time.monotonic()
        try:
            self._format = Format(declaration, self._open())
            persistently(self._progress.check)
        except BaseException as error:
            store.close()
            if isinstance(error, OSError):
                advice = "give a directory that this user can write, or create in an existing one"
                raise Refused(f"{error}; {advice}") from None
            raise

    @property
    def seen(self) -> str | None:
        """The latest value of the store's `Progress`."""
        return str(self._progress.seen)

    def _open(self) -> Identity:
        """Check the store, and create or upgrade the identity. Other processes may do the same."""
        store, declaration, checked = self._store, self._declaration, None
        while True:
            self._confirmed, stored = time.monotonic(), persistently(store.read, IDENTITY)
            identity, is_new = admit(declaration, stored, self.instance)
            old: Any = json.loads(stored) if stored else {"layout": LAYOUT, "operations": []}
            if old.get("layout") != LAYOUT:
                raise ServiceError(f"{store.where} has another layout; install a newer Accordant")
            # Calls of earlier versions can still land.
            if (operations := sorted({*old["operations"], *declaration.operations})) != checked:
                store.check(checked := operations)
                occupied = persistently(lambda: any(store.names(OBJECTS, 1)))
                if stored is None and occupied and persistently(store.read, IDENTITY) is None:
                    raise ServiceError(
                        f"{store.where} has objects but no {IDENTITY}; restore that, or use "
                        "another URL"
                    )
            if not (is_new or old["settled"]):
                time.sleep(2 * LEASE)
            elif not is_new and identity == identity.migrated():
                self.instance = identity.instance
                return identity
            settled = stored is None or not is_new
            own = {"layout": LAYOUT, "operations": operations, "settled": settled}
            text = _content(identity.migrated(), own)
            if stored is None:
                persistently(store.create, IDENTITY, text)
            else:
                persistently(store.replace, IDENTITY, stored.__eq__, text)

    def _confirm(self) -> None:
        if (now := time.monotonic()) > self._confirmed + LEASE:
            self._admitted(self._store.read(IDENTITY))
            self._progress.check()
            self._confirmed = now

    def _admitted(self, stored: bytes | None) -> Identity:
        identity, is_new = admit(self._declaration, stored, self.instance)
        if is_new:
            raise ServiceError(f"{self._store.where} has gone back to an older version; restart")
        return identity

    async def update_identity(self, change: Callable[[Identity], Identity]) -> None:
        """Atomically replace the stored identity by the result of `change`, if that differs."""

        def update() -> None:
            while True:
                stored = self._store.read(IDENTITY)
                old = self._admitted(stored)
                assert stored is not None  # or it would not have been admitted
                if (new := change(old)) == old:
                    return
                fields = json.loads(stored)
                text = _content(new, {name: fields[name] for name in _OWN_FIELDS})
                if self._store.replace(IDENTITY, stored.__eq__, text):
                    return

        await _in_thread(update)

    async def call(self, operation: str, arguments: Values) -> object:
        """Run an operation at most once."""

        def run() -> object:
            self._confirm()
            now = time.monotonic()
            if self._declaration.operations[operation].changes and now >= self._next_advance:
                self._next_advance = now + LEASE
                self._progress.advance()
                self._confirm()
            result = self._run(operation, *arguments)
            self._confirm()
            return result

        async with self._threads:
            return await _in_thread(run)

    def _run(self, operation: str, key: Any, *values: Any) -> object:
        store, format_ = self._store, self._format
        if operation == "next_key":
            # No stored name is as long as LONGEST, so the rest decides no comparison.
            after = "" if key is None else format_.full_name(key)[:LONGEST]
            least = store.least(OBJECTS, after)
            return None if least is None else self._key(least)
        name = format_.name(key)
        if operation == "get":
            found = store.read(OBJECTS + name)
            return None if found is None else self._value(name, found)
        if operation == "delete":
            store.write(OBJECTS + name, None)
            return None
        if len(name) == LONGEST and "next_key" in self._declaration.operations:
            raise Unknown(
                f"the key is too large to be listed: its name exceeds {LONGEST - 1} bytes"
            )
        content = format_.content(key, values[-1])
        if operation == "put":
            store.write(OBJECTS + name, content)
            return None
        if operation == "put_if_absent":
            return store.create(OBJECTS + name, content)
        # Values are compared, not contents: 1 and 1.0 are equal, and each is stored as it is.
        return store.replace(
            OBJECTS + name, lambda old: self._value(name, old) == values[0], content
        )

    def _key(self, name: str, content: bytes = b"") -> Any:
        if not (keys := self._format.keys(name, content)):
            raise self._foreign(name)
        return keys[0]

    def _value(self, name: str, content: bytes) -> Any:
        if (value := self._format.value(name, content)) is None:
            raise self._foreign(name)
        return value

    def _foreign(self, name: str) -> ServiceError:
        return ServiceError(
            f"{self._store.where}/{OBJECTS}{name} was not written by {self._declaration.name}; "
            "remove it, or restore it from a backup; if a newer version has written it, use that"
        )

    async def register(self, offers: Spellings, *, are_stored: bool) -> Spellings:
        """Offer spellings, and return their entries; see spellings/of_service.py."""

        async def offer(digest: str) -> list[str]:
            async with self._threads:
                return await _in_thread(lambda: self._offer(digest, offers[digest], are_stored))

        return dict(zip(offers, await asyncio.gather(*map(offer, offers)), strict=True))

    def _offer(self, digest: str, offered: list[str], are_stored: bool) -> list[str]:
        name = f"spelling-{digest}"
        while True:
            stored = self._store.read(name)
            before = [] if stored is None else json.loads(stored)
            after = merged(before, offered, are_stored=are_stored)
            if after == before:
                return after
            content = json.dumps(after).encode()
            if stored is None:
                is_written = self._store.create(name, content)
            else:
                is_written = self._store.replace(name, stored.__eq__, content)
            if is_written:
                return after

    async def stored_values(self, compared: Compared) -> AsyncIterator[list[Typed]]:
        """Yield the keys and values that can contain some types."""
        objects: Any = self._declaration.variables["objects"]
        needs_values = compared.occur_in(objects.value)

        def read(names: list[str]) -> list[Typed]:
            values: list[Typed] = []
            for name in names:
                needs_content = needs_values or len(name) == LONGEST
                content = self._store.read(OBJECTS + name) if needs_content else b""
                if content is not None:
                    values += [(objects.key, key) for key in self._format.keys(name, content)]
                    if needs_values:
                        values.append((objects.value, self._format.value(name, content)))
            return values

        listed = await _in_thread(lambda: self._store.names(OBJECTS, 1000))
        while page := await _in_thread(lambda: list(islice(listed, 100))):
            yield await _in_thread(partial(read, page))

    async def state(self) -> State:
        """Read all objects. A bucket has no outputs."""

        def read() -> State:
            write, rows = self._declaration.module.Write, []
            for name in self._store.names(OBJECTS, 1000):
                if (content := self._store.read(OBJECTS + name)) is not None:
                    keys = (self._key(name, content),)
                    rows.append(write("objects", keys, self._value(name, content)))
                    if "keys" in self._declaration.variables:
                        rows.append(write("keys", keys, True))
            return State(self._declaration.code(rows), [])

        return await _in_thread(read)

    async def close(self) -> None:
        """Release the connections. Calls that are under way may still take effect."""
        with suppress(Exception):
            self._store.close()


def _content(identity: Identity, own: dict[str, Any]) -> bytes:
    return json.dumps(json.loads(identity.text) | own, indent=2).encode() + b"\n"


async def _in_thread[T](work: Callable[[], T]) -> T:
    """Do blocking work in a thread for which, unlike for a pool's, the process does not wait."""
    future: Future[T] = Future()

    def run() -> None:
        if future.set_running_or_notify_cancel():
            try:
                future.set_result(work())
            except (Unknown, ServiceError) as error:
                future.set_exception(error)
            except Exception as error:
                future.set_exception(Unknown(f"{type(error).__name__}: {error}"))

    Thread(target=run, name="accordant-bucket", daemon=True).start()
    return await asyncio.wrap_future(future)
