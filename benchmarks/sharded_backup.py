"""How a backup's pause of writes depends on the size of the store.

    python -m benchmarks.sharded_backup [--keys 15000] [--rounds 3]

It backs up a store of two groups, on SQLite and on PostgreSQL, with so many keys and with ten times
as many. The pause is measured from the first call that pauses a group until all have resumed. The
tables are filled in bulk. PostgreSQL's programs must be on PATH.
"""

import argparse
import asyncio
import tempfile
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from statistics import median
from time import monotonic, process_time
from typing import Any, Final, NamedTuple

from accordant_runtime.services.engines import postgresql, sqlite
from accordant_runtime.services.sql.tables import tables_of
from accordant_runtime.services.sql.transaction import Database, statement
from accordant_runtime.sharded import AsyncStore, values
from accordant_runtime.sharded.backup import backups
from accordant_runtime.sharded.locking import Lock
from accordant_runtime.sharded.protocol import spec
from accordant_runtime.sharded.session import Session

from tests.servers.postgresql import PostgreSQL

SLOTS: Final = 16
DOCUMENT: Final = values.content_of({"items": ["tea"] * 20}).document
_AT_ONCE: Final = 5000


class Times(NamedTuple):
    """Seconds on the clock, and of this process's CPU."""

    wall: float
    cpu: float


class _TimedLock(Lock):
    pause: Times

    @asynccontextmanager
    async def paused(self, only: Sequence[str] = ()) -> AsyncIterator[None]:
        began = Times(monotonic(), process_time())
        async with super().paused(only):
            yield
        self.pause = Times(monotonic() - began.wall, process_time() - began.cpu)


def _database(url: str) -> Database:
    if url.startswith("sqlite"):
        return sqlite.open_database(url, Path())
    return postgresql.open_database(url, ["sharded_store__store"])


async def _fill(session: Session, group: str, url: str, numbers: range) -> None:
    link = session.new_link(group, url, None)
    tables = tables_of(link.declaration, await link.stored_identity())
    routes = await session.routes()
    keys = [values.key_of(f"cart/{number}", SLOTS) for number in numbers]
    own = [key for key in keys if routes[key.slot].target == group]
    row = spec.Row(0, 0, None, DOCUMENT)
    entries: dict[str, list[tuple[Any, Any]]] = {
        "rows": [((group, (key.slot, key.page), key.name), row) for key in own],
        "pages": [*{((group, key.slot, key.page), True) for key in own}],
    }
    database = _database(url)
    for variable, pairs in entries.items():
        table = tables[variable]
        value = table.encode(*pairs[0])[1]
        rows = [(table.id(at), table.encode_keys(at), value) for at, _ in pairs]
        for first in range(0, len(rows), _AT_ONCE):
            columns = map(list, zip(*rows[first : first + _AT_ONCE], strict=True))
            put = statement(database, "put", table.name, *columns)
            database.run([(database.sql["setup"], ()), put, (database.sql["commit"], ())])
    database.close()


async def measure(engine: str, urls: Sequence[str], keys: int, rounds: int, folder: Path) -> None:
    """Print the pauses of a store whose directory and two groups have these URLs."""
    pauses = []
    async with AsyncStore(urls[0]) as store:
        await store.create("a", urls[1], slots=SLOTS)
        await store.add("b", urls[2])
        session = store._session
        for numbers in (range(keys), range(keys, 10 * keys)):
            await _fill(session, "a", urls[1], numbers)
            await _fill(session, "b", urls[2], numbers)
            times = []
            began = process_time()
            for number in range(rounds):
                lock = _TimedLock(session, "backup")
                async with lock.held():
                    totals = await backups.backup(lock, folder / f"{engine}{numbers.stop}-{number}")
                assert totals.keys == numbers.stop
                times.append(lock.pause)
            pause = Times(*map(median, zip(*times, strict=True)))
            pauses.append(pause)
            print(
                f"{engine}, {numbers.stop} keys: a pause of {pause.wall:.3f} s with "
                f"{pause.cpu:.3f} s of CPU, of {(process_time() - began) / rounds:.2f} s in all"
            )
    small, large = pauses
    print(
        f"{engine}: ten times the keys make the pause {large.wall / small.wall:.2f} times as long, "
        f"with {large.cpu / small.cpu:.2f} times the CPU"
    )


def main() -> None:
    """Print all figures."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--keys", type=int, default=15_000, help="keys in the smaller store")
    parser.add_argument("--rounds", type=int, default=3, help="backups of each store")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, PostgreSQL() as server:
        engines = {
            "SQLite": [f"sqlite:///{folder}/{name}.db" for name in ("directory", "a", "b")],
            "PostgreSQL": [server.database() for _ in range(3)],
        }
        for engine, urls in engines.items():
            asyncio.run(measure(engine, urls, options.keys, options.rounds, Path(folder)))


if __name__ == "__main__":
    main()
