"""Finds the rows that the database would delete or change for a statement on another table.

Only the foreign keys that the models declare are followed. SQLAlchemy sends no statement for their
actions, so the write guard would not see them.
"""

from collections.abc import Collection, Iterator
from contextlib import suppress
from importlib import import_module
from typing import Any, Final, NamedTuple

_sql: Final[Any] = import_module("sqlalchemy")
_WRITING: Final = ("CASCADE", "SET NULL", "SET DEFAULT")


class Write(NamedTuple):
    """It sets some `columns` in the rows that meet a `condition`. Without any it deletes them."""

    columns: Collection[str] | None
    condition: Any


def caused(table: Any, origin: Any, write: Write, path: tuple[Any, ...] = ()) -> Iterator[Write]:
    """Yield the writes of a table that follow from a write of `origin`."""
    for key, parent in _with_actions(table):
        if parent in (*path, table):
            continue
        referred = [element.column for element in key.elements]
        causes = [write] if parent is origin else caused(parent, origin, write, (*path, table))
        for columns, condition in causes:
            action = str(key.ondelete if columns is None else key.onupdate).upper()
            is_reached = columns is None or any(one.name in columns for one in referred)
            if is_reached and action in _WRITING:
                parents = _sql.select(*referred).where(_with_descendants(parent, condition))
                names = [column.name for column in key.columns]
                yield Write(
                    None if columns is None and action == "CASCADE" else names,
                    _sql.tuple_(*key.columns).in_(parents.correlate(None)),
                )


def _with_actions(table: Any) -> Iterator[tuple[Any, Any]]:
    """Yield foreign keys, each with the table to which it refers, if the models have that."""
    for key in table.foreign_key_constraints:
        if key.ondelete or key.onupdate:
            with suppress(_sql.exc.NoReferenceError):
                yield key, key.referred_table


def _with_descendants(table: Any, condition: Any) -> Any:
    """In a tree, a deletion also takes the rows below those that meet a condition."""
    for key, parent in _with_actions(table):
        if parent is table and str(key.ondelete).upper() == "CASCADE":
            referred = [element.column for element in key.elements]
            found = _sql.select(*referred).where(condition).correlate(None).cte(recursive=True)
            below = _sql.select(*referred).where(_sql.tuple_(*key.columns) == _sql.tuple_(*found.c))
            condition = _sql.tuple_(*referred).in_(_sql.select(found.union(below.correlate(None))))
    return condition
