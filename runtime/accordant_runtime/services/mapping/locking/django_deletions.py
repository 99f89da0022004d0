"""Has Django follow `on_delete` for the rows that a call deletes, in tables that are not mapped.

Only the operation may change a mapped table. So a mapped row that refers to a deleted one is left
alone, and the call is refused unless the operation has seen to that row itself.
"""

from collections.abc import Collection, Mapping, Sequence
from importlib import import_module
from typing import Any, Final

from accordant_runtime.services.mapping.layout import MappedTable, RowId
from accordant_runtime.services.mapping.locking.deletions import Followed
from accordant_runtime.services.sql.transaction import Violation

_db: Final[Any] = import_module("django.db")
_models: Final[Any] = import_module("django.db.models")
_deletion: Final[Any] = import_module("django.db.models.deletion")


class _Collector(_deletion.Collector):  # type: ignore[misc]
    """It has `followed` some foreign keys, and has `left` the queries of the `mapped` tables."""

    def __init__(self, alias: object, mapped: Collection[str]) -> None:
        super().__init__(alias)
        self.mapped = mapped
        self.followed: set[tuple[str, str]] = set()
        self.left: list[Any] = []

    def can_fast_delete(self, *_: object, **__: object) -> bool:
        """Return False, so that `data` has all rows."""
        return False

    def related_objects(self, model: Any, fields: Sequence[Any], objects: Sequence[Any]) -> Any:
        """Return the rows that refer to some objects, unless they are mapped."""
        rows = super().related_objects(model, fields, objects)
        self.followed.update((_table(model), field.column.lower()) for field in fields)
        if _table(model) not in self.mapped:
            return rows
        self.left.append(rows)
        return rows.none()


def cascade(
    alias: object, deleted: Mapping[MappedTable, Collection[RowId]], models: Collection[Any]
) -> Followed:
    """Prepare for deleting some rows, given all mapped `models`. Raises `Violation`."""
    collector = _Collector(alias, {*map(_table, models)})
    own = [found for table, keys in deleted.items() if (found := _objects(alias, table, keys))]
    try:
        for objects in own:
            collector.collect(objects, keep_parents=True)
        for objects in own:
            collector.data[type(objects[0])] -= {*objects}
        related = [model for model, objects in collector.data.items() if objects]
        for model in related:
            if _table(model) in collector.mapped:
                raise Violation(f"Django would also delete a mapped row of {model.__name__}")
        if own:
            collector.delete()
    except _db.IntegrityError as error:
        reason = "`on_delete` keeps a row that others refer to; delete those first"
        raise Violation(reason, str(error.args[0])) from error

    def check() -> None:
        for rows in (one for one in collector.left if one.exists()):
            raise Violation(
                f"a row of {rows.model.__name__} refers to a deleted one, and `on_delete` does not "
                "apply to a mapped table; let the operation delete or change that row too"
            )

    tables = {*map(_table, collector.data), *(one.stored.own_name.lower() for one in deleted)}
    return Followed(tables, collector.followed, check, {*map(_table, related)}, collector.mapped)


def _objects(alias: object, table: MappedTable, keys: Collection[RowId]) -> list[Any]:
    """Return the objects with some keys, unless nothing can refer to them.

    The lock keeps other code from committing a reference to one before it is deleted.
    """
    model = table.key[0].field.source.model
    if not [*_deletion.get_candidate_relations_to_delete(model._meta)]:
        return []
    names = [column.field.source.attname for column in table.key]
    values = [[c.outwards(one) for c, one in zip(table.key, key, strict=True)] for key in keys]
    if len(names) == 1:
        test = _models.Q((f"{names[0]}__in", [value for (value,) in values]))
    else:
        each = (_models.Q(*zip(names, one, strict=True)) for one in values)
        test = _models.Q(*each, _connector=_models.Q.OR)
    return [*_models.QuerySet(model, using=alias).select_for_update().filter(test).order_by()]


def _table(model: Any) -> str:
    return str(model._meta.db_table).strip('"').split('"."')[-1].lower()
