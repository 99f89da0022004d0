"""What SQLAlchemy's relationships expect of a deletion, which an operation does without them.

A relationship that is `viewonly` expects nothing, like Django's `DO_NOTHING`.

The public way to a relationship would configure all mappers, which fails for good if the
application has not imported them all yet. So a copy of it is configured, as far as its join.
"""

import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from copy import copy
from importlib import import_module
from typing import Any, Final

from accordant_runtime.services.mapping.models import Children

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
    """Explain if a deletion from a table would have to cascade to rows that are no children."""
    for name in filter(None, (_cascading(one, table) for one in _around(table))):
        return (
            f"the relationship {name} cascades deletions, which an operation would not do; keep "
            "the row, or take that cascade out"
        )
    return None


def children_of(metadata: Any, schemas: Mapping[Any, Any], name: str) -> Iterator[Children]:
    """Yield those of the table with a name, in any case. `schemas` are translated."""
    for table in (one for one in metadata.tables.values() if one.name.lower() == name.lower()):
        for one in _around(table):
            for pairs in one.synchronize_pairs, one.secondary_synchronize_pairs or ():
                columns = [c for own, to in pairs if own.table is table for c in to.base_columns]
                if columns and isinstance(child := columns[0].table, _sql.Table):
                    schema = schemas.get(child.schema, child.schema)
                    yield Children(str(one), schema, child.name, [c.name for c in columns])


def unknown_children(table: Any) -> str | None:
    """Explain if a relationship of a table cannot be followed yet."""
    known = {*map(str, _around(table))}
    own = (mapper for mapper in all_mappers() if table in mapper.tables)
    for one in (one for mapper in own for one in relationships_of(mapper)):
        if not one.viewonly and str(one) not in known:
            return (
                f"the relationship {one} cannot be resolved, so a deletion might leave rows "
                "behind; import all models before the first call"
            )
    return None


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
