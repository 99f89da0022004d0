"""The state of a `Bucket` on a directory or on S3, which have no snapshots of their own.

A listing has a stamp for each object, which changes when it is written. The objects are read
between two listings. If those are equal, each object had its content at the moment before the
second one. Otherwise only the changed objects are read again, so the listings get close together.
That misses only an object that is both created and deleted between two listings.
"""

import json
import time
from collections.abc import Callable, Mapping
from contextlib import closing

from accordant_runtime.contract import Role
from accordant_runtime.services.buckets.bucket import IDENTITY, LAYOUT, OBJECTS, persistently
from accordant_runtime.services.buckets.object_store import Store
from accordant_runtime.services.buckets.objects import Format
from accordant_runtime.services.connection import ServiceError, Unknown
from accordant_runtime.services.snapshots import Reading

PATIENCE = 15.0
"""For so many seconds after the first pass, a reader waits for a moment without writes."""


def read(reading: Reading, open_store: Callable[[], Store]) -> Role:
    """Return the state in a store. Raises `ServiceError`, and `Unknown` if it keeps changing."""
    name = reading.provisional.name
    if not reading.provisional.is_bucket:
        raise ServiceError(f"{name} is not a `Bucket`, so it is in no directory and not on S3")
    try:
        with closing(open_store()) as store:
            reading.declared(persistently(store.read, IDENTITY))
            contents = _settled(store)
            stored = persistently(store.read, IDENTITY)
    except (Unknown, OSError) as error:
        raise ServiceError(f"{name} cannot be read: {error}") from None
    if contents is None:
        raise Unknown(f"{store.where} keeps changing; try again, or stop the nodes that write")
    declaration, identity = reading.declared(stored)
    if json.loads(stored or "{}").get("layout") != LAYOUT:
        raise ServiceError(f"{store.where} has another layout; install a newer Accordant")
    format_ = Format(declaration, identity)
    writes = []
    for at, content in contents.items():
        keys = format_.keys(at, content)
        value = format_.value(at, content)
        if not keys or value is None:
            raise ServiceError(
                f"{store.where}/{OBJECTS}{at} was not written by {name}; remove it, or restore it "
                "from a backup"
            )
        writes.append(declaration.module.Write("objects", keys, value))
    return declaration.code(writes)


def _settled(store: Store) -> Mapping[str, bytes] | None:
    """Return the contents of all objects at one moment; None if they keep changing."""
    contents: dict[str, bytes | None] = {}
    earlier: Mapping[str, object] = {}
    stamps = persistently(store.stamps, OBJECTS)
    deadline = None
    while deadline is None or time.monotonic() < deadline:
        for name, stamp in stamps.items():
            if earlier.get(name) != stamp or contents[name] is None:
                contents[name] = persistently(store.read, OBJECTS + name)
        earlier = stamps
        stamps = persistently(store.stamps, OBJECTS)
        found = {name: content for name in earlier if (content := contents[name]) is not None}
        if stamps == earlier and len(found) == len(stamps):
            return found
        deadline = deadline or time.monotonic() + PATIENCE
    return None
