"""What SQLAlchemy's relationships expect of a deletion, which an operation does without them.

A relationship that is `viewonly` expects nothing, like Django's `DO_NOTHING`.

The public way to a relationship would configure all mappers, which fails for good if the
application has not imported them all yet. So a copy of it is configured, as far as its join.
"""

import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from copy import copy
from importlib import import_module
from typing import Any, Final

_sql: Final[Any] = import_module("sqlalchemy")


def all_mappers() -> list[Any]:
    """Return those of this process, without configuring any."""
    registries: Iterable[Any] = getattr(
        sys.modules.get("sqlalchemy.orm.mapper"), "_all_registries", set
    )()
    return [one for registry in registries for one in registry.mappers]


def relationships_of(mapper: Any) -> list[Any]:
    """Return those that a mapper has so far."""
    return [one for one in mapper._props.values() if isinstance(one, _sql.orm.RelationshipProperty)]


def no_delete(table: Any) -> str | None:
    """A foreign key refuses to leave a related row behind. Without one, nothing would."""
    for one in _around(table):
        if name := _cascading(one, table):
            return (
                f"the relationship {name} cascades deletions, which an operation would not do; "
                "keep the row, or take that cascade out"
            )
        for pairs in one.synchronize_pairs, one.secondary_synchronize_pairs or ():
            columns = [referring for own, referring in pairs if own.table is table]
            if columns and not _has_foreign_key(columns, table):
                return (
                    f"the relationship {one} has no foreign key on {columns[0]}, so a deletion "
                    "would leave rows behind for the next row with that key; add the foreign key, "
                    "or make the relationship `viewonly` if they are meant to stay"
                )
    return None


def _has_foreign_key(columns: Iterable[Any], table: Any) -> bool:
    with suppress(_sql.exc.NoReferenceError):
        return any(key.references(table) for one in columns for key in one.foreign_keys)
    return False


def _cascading(one: Any, table: Any) -> str | None:
    """Name the side of a relationship that would also delete rows which are no children."""
    if one.parent.local_table is table and one.cascade.delete and one.direction.name != "ONETOMANY":
        return str(one)
    name, options = one.backref if isinstance(one.backref, tuple) else (one.backref, {})
    deletes = _sql.orm.CascadeOptions(options.get("cascade") or "none").delete
    if one.mapper.local_table is table and deletes and one.direction.name != "MANYTOONE":
        return f"{one.mapper.class_.__name__}.{name}"
    return None


def _around(table: Any) -> Iterator[Any]:
    """Yield the relationships from and to a table, with their joins."""
    declared = dict.fromkeys(one for mapper in all_mappers() for one in relationships_of(mapper))
    for original in (one for one in declared if not one.viewonly):
        with suppress(Exception):  # it names a class that is not imported yet, or runs a lambda
            one = original if original._configure_finished else copy(original)
            one._setup_entity()
            if table in (*one.parent.tables, *one.mapper.tables):
                if one is not original:
                    one._process_dependent_arguments()
                    one._setup_join_conditions()
                yield one
