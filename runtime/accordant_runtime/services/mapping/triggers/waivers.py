"""Lifts a service's triggers for the writes of one connection, which is how tests waive them.

The triggers stay in the database, so they still hold for every other process.
"""

import re
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import closing, contextmanager, suppress
from typing import Any, Final

from accordant_runtime.services.engines.postgresql_session import identifier, literal

SETTING: Final = "accordant.unguarded"
"""In PostgreSQL, this has the names of some services' own tables, with commas between them."""

ROW: Final = "unguarded"
"""In SQLite, the service's own table has a row with this id."""

_WRITE: Final = re.compile(r"\b(INSERT|UPDATE|DELETE|REPLACE|MERGE|TRUNCATE)\b", re.IGNORECASE)


def lifting(owns: Collection[str], *, is_sqlite: bool, scope: str = "SESSION") -> list[str]:
    """Return what lifts the triggers of the services with some own tables."""
    if is_sqlite:
        return [f"REPLACE INTO {identifier(own)} VALUES ('{ROW}', 'null', 'null')" for own in owns]
    return [f"SET {scope} {SETTING} = {literal(','.join(owns))}"]


def restoring(owns: Collection[str], *, is_sqlite: bool) -> list[str]:
    """Return what undoes `lifting`."""
    if is_sqlite:
        return [f"DELETE FROM {identifier(own)} WHERE id = '{ROW}'" for own in owns]
    return [f"RESET {SETTING}"]


@contextmanager
def lifted(
    owns: Collection[str], statement: object, cursor: Callable[[], Any], database: str
) -> Iterator[None]:
    """Lift some services' triggers around a statement, in a kind of `database`."""
    if not (owns and database in ("sqlite", "postgresql") and _WRITE.search(str(statement))):
        yield
        return
    _try(cursor, lifting(owns, is_sqlite=database == "sqlite"))
    try:
        yield
    finally:
        _try(cursor, restoring(owns, is_sqlite=database == "sqlite"))


def _try(cursor: Callable[[], Any], texts: Iterable[str]) -> None:
    """The table may not exist yet, or the transaction has failed. The statement itself says so."""
    for text in texts:
        with suppress(Exception), closing(cursor()) as own:
            own.execute(text)
