"""The write guard for Django, which has no signal that could change or stop every statement.

`save` writes all columns. It leaves out the mapped ones here, and raises if the application has
changed one of them to another value than the stored one. If other code may write a column, it is
still left out unless it was changed. An assignment counts as a change even with the loaded value,
since another object may have written the row.
Any other statement raises if it would set a mapped column of a row, or delete a row.

The historical models of migrations are not guarded.
"""

import json
import sys
from collections.abc import Callable, Collection, Iterable
from copy import deepcopy
from datetime import date, time, timedelta
from decimal import Decimal
from functools import wraps
from importlib import import_module
from typing import Any, Final
from uuid import UUID

from accordant_runtime.services.mapping.write_guard import Guard, check_update

_models: Final[Any] = import_module("django.db.models")
_compilers: Final[Any] = import_module("django.db.models.sql.compiler")
_descriptors: Final[Any] = import_module("django.db.models.fields.related_descriptors")

_IMMUTABLE: Final = (type(None), int, float, str, bytes, Decimal, date, time, timedelta, UUID)
"""Lists and dicts are copied. Any other value is compared only with the stored one."""

_guards: Final[dict[str, dict[tuple[str, str], Guard]]] = {}
"""By the name of the table, and then by service and variable."""
_mapped: Final[dict[type, list[Any]]] = {}
"""The guarded fields of each model that has been used."""
_tracked: Final[set[type]] = set()


def column_names(model: Any, given: Collection[object]) -> list[str]:
    """Return the columns of the primary key and of some fields, attributes or names."""
    named = [getattr(one, "field", one) for one in given]
    return [
        field.column
        for field in model._meta.concrete_model._meta.local_concrete_fields
        if field.primary_key or any(one in (field, field.name, field.attname) for one in named)
    ]


def add(model: Any, guard: Guard) -> None:
    """Guard a model's table."""
    if model._meta.concrete_model not in _tracked:
        _track_assignments(model._meta.concrete_model)
    _guards.setdefault(model._meta.db_table, {})[guard.service, guard.variable] = guard
    _mapped.clear()


def _guards_of(model: Any, alias: str) -> list[Guard]:
    found = _guards.get(model._meta.db_table)
    if not found or model.__module__ == "__fake__":
        return []
    return [
        guard for guard in found.values() if guard.is_on and guard.tables.database in (None, alias)
    ]


def _mapped_fields(model: Any) -> list[Any]:
    if (fields := _mapped.get(model)) is None:
        fields = _mapped[model] = [
            field
            for field in model._meta.concrete_fields
            for guard in _guards.get(field.model._meta.db_table, {}).values()
            if field.column in guard.columns
        ]
    return fields


def _remember(instance: Any, names: Collection[str] | None = None) -> None:
    """Note the values that an object has got from the database, or has inserted, in some fields."""
    if fields := _mapped_fields(type(instance)):
        values = _loaded(instance) | {
            field.attname: vars(instance).get(field.attname, _models.DEFERRED)
            for field in fields
            if names is None or field.name in names or field.attname in names
        }
        instance._state.accordant_loaded = {
            name: value if isinstance(value, _IMMUTABLE) else deepcopy(value)
            for name, value in values.items()
            if isinstance(value, (*_IMMUTABLE, list, dict, frozendict))
        }


def _loaded(instance: Any) -> dict[str, object]:
    return getattr(instance._state, "accordant_loaded", {})


def _are_same(field: Any, value: object, other: object) -> bool:
    if hasattr(value, "resolve_expression"):
        return False
    if isinstance(field, _models.JSONField):  # which keeps 1 and True apart
        text = json.JSONEncoder if field.encoder is None else field.encoder
        return bool(text(sort_keys=True).encode(value) == text(sort_keys=True).encode(other))
    return bool(value == other or field.get_prep_value(value) == field.get_prep_value(other))


def _around(owner: Any, name: str) -> Callable[[Callable[..., Any]], None]:
    """Replace a method by a function, which gets the original as its first argument."""

    def replace(function: Callable[..., Any]) -> None:
        bound = getattr(owner, name)
        original = getattr(bound, "__func__", bound)

        @wraps(original)
        def method(*arguments: Any, **options: Any) -> Any:
            return function(original, *arguments, **options)

        setattr(owner, name, method if original is bound else classmethod(method))

    return replace


def _track_assignments(model: Any) -> None:
    """Have a model's objects forget the loaded value of a field that the application assigns.

    Django assigns loaded values again, as in validation, forms and the lookup of related objects.
    """
    assign = model.__setattr__
    fields = [one for one in model._meta.concrete_fields if not one.primary_key]
    attributes = {name: one.attname for one in fields for name in (one.name, one.attname)}

    def tracked(instance: Any, name: str, value: object) -> None:
        assign(instance, name, value)
        loaded = getattr(vars(instance).get("_state"), "accordant_loaded", {})
        if (attribute := attributes.get(name)) in loaded:
            caller = sys._getframe(1).f_globals.get("__name__", "")
            if not caller.startswith("django."):
                kept = {n: one for n, one in loaded.items() if n != attribute}
                instance._state.accordant_loaded = kept  # copies of the object share the old one

    model.__setattr__ = tracked
    _tracked.add(model)


@_around(_models.Model, "from_db")
def _from_db(load: Any, *arguments: Any, **options: Any) -> Any:
    instance = load(*arguments, **options)
    _remember(instance)
    return instance


@_around(_models.Model, "refresh_from_db")
def _refresh(
    refresh: Any, instance: Any, using: Any = None, fields: Any = None, *more: Any, **options: Any
) -> None:
    refresh(instance, using, fields, *more, **options)
    _remember(instance, fields)


@_around(_models.QuerySet, "bulk_create")
def _create_many(create: Any, *arguments: Any, **options: Any) -> Any:
    instances = create(*arguments, **options)
    for instance in instances:
        if instance.pk is not None:
            _remember(instance)
    return instances


@_around(_descriptors.ForwardOneToOneDescriptor, "get_object")
def _parent(get: Any, descriptor: Any, instance: Any) -> Any:
    """Django makes the object of a parent model from the attributes of its child."""
    found = get(descriptor, instance)
    if descriptor.field.remote_field.parent_link and not _loaded(found):
        found._state.accordant_loaded = _loaded(instance)
    return found


@_around(_models.Model, "save")
def _save_whole(save: Any, instance: Any, *arguments: Any, **options: Any) -> None:
    """If some fields are deferred, Django itself names all others in `update_fields`."""
    instance._state.accordant_is_whole = len(arguments) < 4 and options.get("update_fields") is None
    try:
        save(instance, *arguments, **options)
    finally:
        instance._state.accordant_is_whole = False


@_around(_models.Model, "save_base")
def _save(save: Any, instance: Any, *arguments: Any, **options: Any) -> None:
    is_new = instance._state.adding or instance.pk is None
    save(instance, *arguments, **options)
    if is_new:
        _remember(instance)


@_around(_models.Model, "_do_update")
def _update_row(
    update: Any, instance: Any, rows: Any, alias: str, key: Any, values: Any, named: Any, *more: Any
) -> Any:
    """`named` is the argument `update_fields`. A false result makes Django insert the row."""
    table = rows.model._meta.db_table
    if not (guards := _guards_of(rows.model, alias)):
        return update(instance, rows, alias, key, values, named, *more)
    mapped = {column for guard in guards for column in guard.columns}
    closed = {column for guard in guards if guard.forbids("update") for column in guard.columns}
    loaded = _loaded(instance)
    is_stored = not instance._state.adding and instance._state.db == alias
    is_stored &= loaded.get(rows.model._meta.pk.attname, key) == key  # otherwise it is a copy
    is_whole = named is None or getattr(instance._state, "accordant_is_whole", False)
    known = loaded if is_stored and is_whole else {}
    assigned = {
        field: value
        for field, _, value in values
        if field.column not in mapped
        or not (field.attname in known and _are_same(field, value, known[field.attname]))
    }
    compared = [field for field in assigned if field.column in closed]
    written = [value for value in values if value[0] in assigned and value[0] not in compared]
    updated = None
    stored = rows.filter(pk=key).values_list(*(field.attname for field in compared))
    for row in stored if compared else [()]:
        pairs = zip(compared, row, strict=True)
        changed = [
            field.column for field, old in pairs if not _are_same(field, assigned[field], old)
        ]
        check_update(guards, table, changed)
        updated = update(instance, rows, alias, key, written, named, *more)
    if not updated and is_stored:
        raise guards[0].revival_error(table)
    # A rollback may undo the write, so it is unknown what such a column holds.
    unknown = {field.attname for field, _, _ in written}
    instance._state.accordant_loaded = {n: value for n, value in loaded.items() if n not in unknown}
    return updated


def _has_rows(compiler: Any) -> bool:
    """Django also sends statements for no row, as in a cascade. Those must not meet a new one."""
    if compiler.query.chain(_models.sql.Query).has_results(compiler.using):
        return True
    compiler.query.set_empty()
    return False


def _columns(fields: Iterable[Any]) -> set[str]:
    return {field.column for field in fields}


@_around(_compilers.SQLUpdateCompiler, "execute_sql")
def _update(execute: Any, compiler: Any, *arguments: Any, **options: Any) -> Any:
    model = compiler.query.model
    columns = _columns(field for field, _, _ in compiler.query.values)
    guards = [
        guard
        for guard in _guards_of(model, compiler.using)
        if guard.forbids("update") and not columns.isdisjoint(guard.columns)
    ]
    if guards and _has_rows(compiler):
        check_update(guards, model._meta.db_table, columns)
    return execute(compiler, *arguments, **options)


@_around(_compilers.SQLInsertCompiler, "execute_sql")
def _upsert(execute: Any, compiler: Any, *arguments: Any, **options: Any) -> Any:
    model = compiler.query.model
    columns = _columns(compiler.query.update_fields)
    check_update(_guards_of(model, compiler.using), model._meta.db_table, columns)
    return execute(compiler, *arguments, **options)


@_around(_compilers.SQLDeleteCompiler, "execute_sql")
def _delete(execute: Any, compiler: Any, *arguments: Any, **options: Any) -> Any:
    model = compiler.query.model
    for guard in _guards_of(model, compiler.using):
        if guard.forbids("delete") and _has_rows(compiler):
            raise guard.delete_error(model._meta.db_table)
    return execute(compiler, *arguments, **options)
