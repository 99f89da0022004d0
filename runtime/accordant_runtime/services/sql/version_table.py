"""The table that stores the identity of a service behind an adapter, in some other database.

It is named like `shop__payments___versions`, and has the text columns `id` and `value`. Each row
has the label of the service or of a group, and its identity (stored_identity.py).
"""

from contextlib import closing
from pathlib import Path
from typing import Final

from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import OtherState, admit, parse_identity, without_settings
from accordant_runtime.services.sql.database_urls import scheme
from accordant_runtime.services.sql.outcomes import Committed, Draft, commit
from accordant_runtime.services.sql.tables import owned_table_name
from accordant_runtime.services.sql.transaction import Database, Result
lazy from accordant_runtime.services.engines import postgresql, sqlite

_PATIENCE: Final = 15.0
"""Seconds for which a transaction is repeated while the database is locked."""


def version_table(declaration: Declaration) -> str:
    """Return the name of a service's table."""
    return owned_table_name(declaration.module.PROTOCOL, declaration.name, "_versions")


def record_version(declaration: Declaration, url: str, directory: Path, known: str | None) -> str:
    """Atomically admit a module's version and record it; return the instance of the record.

    Raises `ServiceError` and `Failure`. A database that lacks the `known` instance raises
    `OtherState`, and is left as it is.
    """
    name = version_table(declaration)

    def check(found: str | None) -> None:
        if known not in (None, found):
            has = "no such record" if found is None else f"the instance {found}"
            raise OtherState(
                f"{declaration.label}: this node has used the instance {known} of the record of "
                f"its versions, in the table {name}, but the database has {has}"
            )

    database: Database
    is_sqlite = scheme(url) == "sqlite"
    if is_sqlite:
        if not sqlite.has_file(url, directory):
            check(None)  # before the file is created
        database = sqlite.open_database(url, directory)
        table = f'"{name}"'
        mark = "?"
    else:
        database = postgresql.open_database(url, [name])
        table = f'$schema."{name}"'
        mark = "$"

    def query(text: str, *values: str) -> Result:
        return database.run([(text, values)])[0]

    def draft(is_repeated: bool) -> Draft[str]:
        query(database.sql["setup"])
        query(database.sql["alone"].format(name))
        if not query(database.sql["exists"], name):
            query(f"CREATE TABLE {table} (id text PRIMARY KEY, value text NOT NULL)")
        rows = query(f"SELECT value FROM {table} WHERE id = {mark}1", declaration.label)
        old = parse_identity(declaration.name, rows[0][0]) if rows else None
        check(old.instance if old else None)  # a refusal also rolls back the new table
        # The system behind an adapter may outlive a change of the constants.
        stored = without_settings(old).text if old else None
        identity, is_new = admit(declaration, stored, None)
        if is_new or identity != identity.migrated():
            upsert = "ON CONFLICT (id) DO UPDATE SET value = excluded.value"
            insert = f"INSERT INTO {table} (id, value) VALUES ({mark}1, {mark}2) {upsert}"
            row = declaration.label, identity.migrated().text
            # Our SQLite connection inserts a list of values for each column.
            database.run([(insert, [[value] for value in row] if is_sqlite else row)])
        return Draft(identity.instance)

    with closing(database):
        outcome = commit(database, draft, _PATIENCE)
    if not isinstance(outcome, Committed):
        raise outcome.cause
    return outcome.value
