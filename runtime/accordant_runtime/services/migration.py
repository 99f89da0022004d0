"""A service's `on upgrade` on SQL tables, within the transaction that replaces the identity."""

from __future__ import annotations

from accordant_runtime.codec import CodecError
from accordant_runtime.roster import by_role
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.declaration import Declaration, declared_with
from accordant_runtime.services.stored_identity import Identity
from accordant_runtime.services.tables import tables_of
from accordant_runtime.services.transaction import Changes, Database, statement
from accordant_runtime.versions import MigrationError, upgrade_from


def has_migration(declaration: Declaration, before: Identity, after: Identity) -> bool:
    """Whether an `on upgrade` of the service runs between two identities."""
    upgrade = upgrade_from(declaration.module, before.versions[-1])
    if upgrade is None or before.versions == after.versions:
        return False
    return upgrade.has_statements(declaration.name)


def migration_changes(
    database: Database, declaration: Declaration, before: Identity, after: Identity
) -> Changes:
    """Return the rows that differ after the migration between two identities, if there is one.

    Raises `ServiceError` if the migration fails.
    """
    name, module, last = declaration.name, declaration.module, before.versions[-1]
    upgrade = upgrade_from(module, last)
    if upgrade is None or not has_migration(declaration, before, after):
        return {}
    # A role that only the old version has needs some node in its cluster.
    nodes = {role: (role,) for role in upgrade.old.ROLES} | by_role(module, declaration.cluster)
    old = declared_with(upgrade.old, name, before.admitted[last], nodes)
    tables, writes = tables_of(declaration, after), []
    stored: dict[str, dict[str, tuple[str, ...]]] = {variable: {} for variable in tables}
    try:
        for variable, table in tables_of(old, before).items():
            [rows] = database.run([statement(database, "scan", table.name, "", "~")])
            stored[variable] = {}
            for row in rows:
                keys, value = table.decode(*row)
                writes.append(old.module.Write(variable, keys, value))
                stored[variable][table.id(keys)] = tuple(row)
        migrated = upgrade.migrate(name, name, declaration.cluster, {}, writes, (old.cluster, {}))
        changes: Changes = {one.name: dict.fromkeys(stored[v]) for v, one in tables.items()}
        for write in migrated:
            table = tables[write.variable]
            at, columns = table.id(write.keys), table.encode(write.keys, write.value)
            if stored[write.variable].get(at) == columns:
                del changes[table.name][at]
            else:
                changes[table.name][at] = columns
    except (MigrationError, CodecError, ValueError) as error:
        raise ServiceError(
            f"{name}: {error}. Its state is unchanged, and the old version can still use it"
        ) from None
    return changes
