"""A service's `on upgrade` on SQL tables, within the transaction that replaces the identity.

It may take any time. Rows are read and written in pages, so no statement is long. While the new
rows are computed, the transaction keeps sending statements. So the server does not end it as idle,
but still ends that of a node which is paused.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from itertools import islice
from typing import Any, Final

from accordant_runtime import threads
from accordant_runtime.codec import CodecError
from accordant_runtime.roster import by_role
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.declaration import Declaration, declared_with
from accordant_runtime.services.progress_log import ProgressLog
from accordant_runtime.services.sql.tables import Table, tables_of
from accordant_runtime.services.sql.transaction import (
    Changes,
    Database,
    Result,
    Statement,
    pages,
    statement,
)
from accordant_runtime.services.stored_identity import Identity
from accordant_runtime.versions import MigrationError, Upgrade, upgrade_from

type Store = Callable[[Changes], Iterator[Statement]]
"""Yields the statements that store some changes."""

PAGE = 10_000
"""So many rows are read or written by one statement."""

_HEARTBEAT: Final = 0.1
"""Seconds between two statements while the rows are computed."""


def has_migration(declaration: Declaration, before: Identity, after: Identity) -> bool:
    """Whether an `on upgrade` of the service runs between two identities."""
    upgrade = upgrade_from(declaration.module, before.versions[-1])
    if upgrade is None or before.versions == after.versions:
        return False
    return upgrade.has_statements(declaration.name)


def migrate(
    database: Database,
    declaration: Declaration,
    before: Identity,
    after: Identity,
    store: Store,
    logger: Any,
) -> None:
    """Run the migration between two identities, which must have one. Raises `ServiceError`."""
    name = declaration.name
    module = declaration.module
    last = before.versions[-1]
    upgrade = upgrade_from(module, last)
    assert upgrade is not None
    log = ProgressLog(logger, name, "migrating")
    # A role that only the old version has needs some node in its cluster.
    nodes = {role: (role,) for role in upgrade.old.ROLES} | by_role(module, declaration.cluster)
    old = declared_with(upgrade.old, name, before.admitted[last], nodes)
    stored: dict[Table, Result] = {}
    for table in tables_of(old, before).values():
        stored[table] = []
        for page in pages(database, table.name, PAGE):
            stored[table] += page
            log.note(stage="reading", table=table.name, rows=len(stored[table]))

    def heartbeat() -> None:
        database.run([statement(database, "heartbeat", "")])
        log.note(stage="computing", rows=sum(map(len, stored.values())))

    compute = partial(_changes, upgrade, old, stored, declaration, after)
    for table_name, rows in _computed(compute, heartbeat).items():
        rest = iter(rows.items())
        for done in range(0, len(rows), PAGE):
            log.note(stage="writing", table=table_name, rows=done, of=len(rows))
            database.run([*store({table_name: dict(islice(rest, PAGE))})])


def _computed[T](function: Callable[[], T], meanwhile: Callable[[], None]) -> T:
    """Return the result of a function that another thread runs, and keep calling `meanwhile`."""
    future = threads.Future[T]()

    def run() -> None:
        try:
            future.set_result(function())
        except BaseException as error:
            future.set_exception(error)

    threads.start(run, "migration")
    while not future.wait(_HEARTBEAT):
        meanwhile()
    return future.result()


def _changes(
    upgrade: Upgrade,
    old: Declaration,
    found: Mapping[Table, Result],
    declaration: Declaration,
    after: Identity,
) -> Changes:
    """Return the rows that differ after the migration, given those `found` before it."""
    name = declaration.name
    tables = tables_of(declaration, after)
    writes = []
    stored: dict[str, dict[str, tuple[str, ...]]] = {variable: {} for variable in tables}
    try:
        for table, rows in found.items():
            stored[table.variable] = {}
            for _, key, text in rows:
                keys, value = table.decode(key, text)
                writes.append(old.module.Write(table.variable, keys, value))
                stored[table.variable][table.id(keys)] = key, text
        migrated = upgrade.migrate(name, name, declaration.cluster, {}, writes, (old.cluster, {}))
        changes: Changes = {one.name: dict.fromkeys(stored[v]) for v, one in tables.items()}
        for write in migrated:
            table = tables[write.variable]
            at = table.id(write.keys)
            columns = table.encode(write.keys, write.value)
            if stored[write.variable].get(at) == columns:
                del changes[table.name][at]
            else:
                changes[table.name][at] = columns
    except (MigrationError, CodecError, ValueError) as error:
        raise ServiceError(
            f"{name}: {error}. Its state is unchanged, and the old version can still use it"
        ) from None
    return changes
