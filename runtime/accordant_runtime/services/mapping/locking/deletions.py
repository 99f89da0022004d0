"""Refuses a call that deletes a row to which others still refer.

The database does so itself, unless the foreign key is deferred, as Django's are. The caller's whole
transaction would then fail at its commit.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from typing import NamedTuple

from accordant_runtime.services.mapping.dialect import Reference
from accordant_runtime.services.sql.transaction import Violation


class Followed(NamedTuple):
    """Rows of some `tables` are deleted. The library sees to the foreign keys in some `columns`.

    Each of those comes after the name of its table, and all names are in lower case. After the
    writes, `check` raises `Violation` if one of those keys is broken. The library has itself
    deleted rows of the `related` tables, and that must not reach the `mapped` ones.
    """

    tables: Collection[str]
    columns: Collection[tuple[str, str]] = ()
    check: Callable[[], None] = lambda: None
    related: Collection[str] = ()
    mapped: Collection[str] = ()


def check_references(
    check_now: Callable[[Reference], None], references: Sequence[Reference], followed: Followed
) -> None:
    """Raise `Violation` if the writes have broken one of some foreign keys."""
    followed.check()
    for one in _reached(references, followed.related):
        if (one.deletes or one.resets) and one.table.name.lower() in followed.mapped:
            raise Violation(
                f"`on_delete` would also change the mapped table {one.table}, through the foreign "
                f"key of its column {one.columns[0]}; take the ON DELETE action out of that key"
            )
    for one in _reached(references, followed.tables):
        is_followed = (one.table.name.lower(), one.columns[0].lower()) in followed.columns
        if one.deferrable and not (one.deletes or one.resets or is_followed):
            try:
                check_now(one)
            except Violation as error:
                raise Violation(
                    f"a row of {one.table} refers to a missing one of {one.target}; delete or "
                    "change it before the call",
                    error.detail,
                ) from None


def _reached(references: Sequence[Reference], first: Collection[str]) -> Iterator[Reference]:
    """Yield the foreign keys to some tables, and to those that the database's cascades reach."""
    tables = [*first]
    for table in tables:
        for one in (one for one in references if one.target.name.lower() == table):
            if one.deletes and one.table.name.lower() not in tables:
                tables.append(one.table.name.lower())
            yield one
