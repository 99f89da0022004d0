"""Tells a table that has been dropped from one that was never created.

A tool that manages an application's schema drops the tables that it does not know. A process
without data of its own would then create them again, empty. So the transaction that creates a table
also creates its marker, a view named `created$DIGEST`. Such tools leave views alone, and this one
reads no table, so it also outlasts `DROP TABLE … CASCADE`.

A table of an earlier release gets its marker at the next start by a user who may create it.
"""

from collections.abc import Collection

from accordant_runtime.services.sql.tables import digest
from accordant_runtime.services.sql.transaction import Database, Unusable


class Dropped(Unusable):
    """A table is missing, but has existed in this database."""


def is_marked(database: Database, table: str) -> bool:
    """Whether a table has its marker."""
    return _marker(table) in _relations(database)


def mark(
    database: Database, table: str, related: Collection[str] = (), *, is_rebound: bool = False
) -> None:
    """Create a table's marker, in the transaction that may create the table, and under its lock.

    Raises `Dropped`, unless the table `is_rebound` on purpose. The advice for starting again also
    covers the `related` tables, so that one step is enough.
    """
    drops = _relations(database)
    marker = _marker(table)
    parts = {name for name in drops if name.startswith(f"{table}__")}
    # In SQLite, the views of a service's variables remain too, and earlier releases made those.
    has_existed = marker in drops or any(name.endswith("__view") for name in parts)
    if has_existed and table not in drops and not is_rebound:
        remains = {marker, *parts, *related, *map(_marker, related)}
        advice = "; ".join(drop for name, drop in drops.items() if name in remains)
        raise Dropped(
            f"the table {table} has been dropped, perhaps by a migration, and an empty one would "
            "hide the loss. Restore the database from a backup, and give Alembic `alembic_filter`. "
            f"To start again without that data, stop all that uses it, and run: {advice}"
        )
    if marker not in drops and database.run([(database.sql["may_create"], ())])[0]:
        database.run([(database.sql["create_marker"].format(marker, table), ())])


def _marker(table: str) -> str:
    return f"created${digest(table):.32}"


def _relations(database: Database) -> dict[str, str]:
    """Return the views and then the tables, each with the statement that drops it."""
    [rows] = database.run([(database.sql["relations"], ())])
    return {row[0]: row[1] for row in rows}
