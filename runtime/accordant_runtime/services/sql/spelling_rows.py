"""The register of spellings (spellings/of_service.py), as rows of a service's own table."""

from contextlib import suppress
from typing import Final, cast

from accordant_runtime.codec import CodecError
from accordant_runtime.services.spellings.compared import Spellings, Typed, merged
from accordant_runtime.services.sql.tables import Table, dumps, loads
from accordant_runtime.services.sql.transaction import Changes, Database, Result, statement

PREFIX: Final = "spelling "
ALL: Final = f"id >= '{PREFIX}' AND id < '{PREFIX}~'"
"""The condition for the rows of the register."""

_PAGE: Final = 500


def entries_in(rows: Result) -> Spellings:
    """Return the entries in rows that begin with the columns `id` and `value`."""
    return {row[0].removeprefix(PREFIX): cast(list[str], loads(row[1])) for row in rows}


def register(
    database: Database, own: str, offers: Spellings, *, are_stored: bool
) -> tuple[Spellings, Changes]:
    """Begin a transaction; return the entries, and the changes that it must commit.

    Its lock keeps out other offers, but no calls.
    """
    *_, rows = database.run(
        [
            statement(database, "setup", own),
            statement(database, "alone", own),
            statement(database, "rows", own, [PREFIX + digest for digest in offers]),
        ]
    )
    stored = entries_in(rows)
    entries: Spellings = {}
    changes: Changes = {own: {}}
    for digest, offered in offers.items():
        before = stored.get(digest, [])
        entries[digest] = merged(before, offered, are_stored=are_stored)
        if entries[digest] != before:
            changes[own][PREFIX + digest] = "null", dumps(entries[digest])
    return entries, changes


def page(database: Database, table: Table, start: str) -> tuple[list[Typed], str | None]:
    """Begin a transaction; return the keys and values of some rows, and where the next start."""
    query = statement(database, "some", table.name, start, "~", str(_PAGE))
    _, rows = database.run([statement(database, "setup", table.name), query])
    values: list[Typed] = []
    for _id, key, value in rows:
        with suppress(CodecError, ValueError, TypeError):  # reported to the call that needs it
            values += zip(table.keys, table.decode_keys(key), strict=True)
            values.append((table.value, table.decode(key, value)[1]))
    return values, f"{rows[-1][0]} " if len(rows) == _PAGE else None
