"""Has Django's `save` leave out the mapped columns that the application has not changed.

Django writes all columns, so an object that was loaded before a call would undo that call. The
triggers would refuse that, unless other code may update the row.

An assignment counts as a change even with the loaded value, since another object may have written
the row. All of this also applies to the historical models of migrations.
"""

import json
import sys
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from copy import deepcopy
from datetime import date, time, timedelta
from decimal import Decimal
from functools import wraps
from importlib import import_module
from typing import Any, Final
from uuid import UUID

from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.mapping.fitting import given_columns
from accordant_runtime.services.mapping.models import Misfit
from accordant_runtime.services.mapping.rows import Rows

_apps: Final[Any] = import_module("django.apps").apps
_models: Final[Any] = import_module("django.db.models")
_descriptors: Final[Any] = import_module("django.db.models.fields.related_descriptors")

_IMMUTABLE: Final = (type(None), int, float, str, bytes, Decimal, date, time, timedelta, UUID)
"""Lists and dicts are copied. Any other value always counts as changed."""

_columns: Final[dict[str, set[str]]] = defaultdict(set)
"""The mapped columns and the primary key of each table."""


def watch(declaration: Declaration, name: str, rows: Rows) -> None:
    """Watch the columns of a variable, in each model of their table."""
    model: Any = rows.model
    with suppress(Misfit):  # the start reports what is wrong
        named = [getattr(one, "field", one) for one in given_columns(declaration, name, rows)]
        options = model._meta.concrete_model._meta
        _columns[options.db_table] |= {
            field.column
            for field in options.local_concrete_fields
            if field in options.pk_fields or {field, field.name, field.attname} & {*named}
        }
        others = (one for app in _apps.all_models.values() for one in app.values())
        for one in model._meta.concrete_model, *others:
            _watch_model(one)


def _watch_model(sender: Any, **_: object) -> None:
    for field in sender._meta.local_concrete_fields if sender._meta.db_table in _columns else ():
        inner = vars(sender)[field.attname]
        if field.column in _columns[sender._meta.db_table] and not isinstance(inner, _Watched):
            setattr(sender, field.attname, _Watched(inner, field.attname))


class _Watched:
    """Wraps the descriptor of an attribute, and notes the value with which a row was made or read.

    Django assigns that value again, as in validation, forms and the lookup of related objects.
    """

    def __init__(self, inner: Any, name: str) -> None:
        self._inner = inner
        self._name = name
        self._set = getattr(inner, "__set__", None)

    def __get__(self, instance: Any, owner: type | None = None) -> Any:
        return self._inner.__get__(instance, owner)

    def __set__(self, instance: Any, value: object) -> None:
        if self._set is None:
            instance.__dict__[self._name] = value
        else:
            self._set(instance, value)
        if instance._state.adding:  # which it also is while it is being loaded
            _remember(instance, self._name)
        elif not _is_assigned_by_django():
            _forget(instance, {self._name})

    def __delete__(self, instance: Any) -> None:
        if self._name not in vars(instance):
            raise AttributeError(self._name)
        del vars(instance)[self._name]


def _is_assigned_by_django() -> bool:
    frame: Any = sys._getframe(2)
    while frame.f_globals is vars(_descriptors):  # which sets a key for an assigned object
        frame = frame.f_back
    return str(frame.f_globals.get("__name__")).startswith("django.")


def _loaded(instance: Any) -> dict[str, object]:
    """Copies of an object share the result, so it is never changed."""
    return getattr(instance._state, "accordant_loaded", {})


def _remember(instance: Any, name: str) -> None:
    value = instance.__dict__.get(name, _models.DEFERRED)
    if isinstance(value, _IMMUTABLE):
        instance._state.accordant_loaded = {**_loaded(instance), name: value}
    elif isinstance(value, list | dict | frozendict):
        instance._state.accordant_loaded = {**_loaded(instance), name: deepcopy(value)}
    else:
        _forget(instance, {name})


def _forget(instance: Any, names: set[str]) -> None:
    loaded = _loaded(instance).items()
    instance._state.accordant_loaded = {name: one for name, one in loaded if name not in names}


def _is_unchanged(instance: Any, field: Any, value: object) -> bool:
    if field.attname not in _loaded(instance) or hasattr(value, "resolve_expression"):
        return False
    other = _loaded(instance)[field.attname]
    if isinstance(field, _models.JSONField):  # which keeps 1 and True apart
        text = json.JSONEncoder if field.encoder is None else field.encoder
        return bool(text(sort_keys=True).encode(value) == text(sort_keys=True).encode(other))
    return bool(value == other or field.get_prep_value(value) == field.get_prep_value(other))


def _around(owner: Any, name: str) -> Callable[[Callable[..., Any]], None]:
    """Replace a method by a function, which gets the original as its first argument."""

    def replace(function: Callable[..., Any]) -> None:
        original = getattr(owner, name)

        @wraps(original)
        def method(*arguments: Any, **options: Any) -> Any:
            return function(original, *arguments, **options)

        setattr(owner, name, method)

    return replace


@_around(_models.Model, "refresh_from_db")
def _refresh(
    refresh: Any, instance: Any, using: Any = None, fields: Any = None, *more: Any, **options: Any
) -> None:
    refresh(instance, using, fields, *more, **options)
    for field in instance._meta.concrete_fields:
        is_read = fields is None or field.name in fields or field.attname in fields
        if is_read and field.column in _columns.get(field.model._meta.db_table, ()):
            _remember(instance, field.attname)


@_around(_descriptors.ForwardOneToOneDescriptor, "get_object")
def _parent(get: Any, descriptor: Any, instance: Any) -> Any:
    """Django makes the object of a parent model from the attributes of its child."""
    found = get(descriptor, instance)
    if descriptor.field.remote_field.parent_link and _loaded(instance):
        found._state.accordant_loaded = _loaded(instance)
    return found


@_around(_models.Model, "save")
def _save(save: Any, instance: Any, **options: Any) -> None:
    """If some fields are deferred, Django itself names all others in `update_fields`."""
    instance._state.accordant_is_whole = options.get("update_fields") is None
    try:
        save(instance, **options)
    finally:
        instance._state.accordant_is_whole = False
    if loaded := _loaded(instance):  # an insert has stored a list or a dict as it is now
        fields = (one for one in instance._meta.concrete_fields if one.attname in loaded)
        changed = (
            f for f in fields if not _is_unchanged(instance, f, vars(instance).get(f.attname))
        )
        _forget(instance, {field.attname for field in changed})


@_around(_models.Model, "_do_update")
def _update_row(
    update: Any, instance: Any, rows: Any, alias: str, key: Any, values: Any, named: Any, *more: Any
) -> Any:
    """No public method can leave out a column, unless signals then see `update_fields`."""
    options, state = rows.model._meta, instance._state
    if options.db_table not in _columns:
        return update(instance, rows, alias, key, values, named, *more)
    keys = options.pk_fields
    has_its_key = all(_is_unchanged(instance, one, getattr(instance, one.attname)) for one in keys)
    is_whole = named is None or getattr(state, "accordant_is_whole", False)
    if is_whole and has_its_key and not state.adding and state.db == alias:
        values = [one for one in values if not _is_unchanged(instance, one[0], one[2])]
    updated = update(instance, rows, alias, key, values, named, *more)
    if updated:  # a rollback may undo the write, so it is unknown what such a column holds
        _forget(instance, {field.attname for field, _, _ in values})
    return updated


_models.signals.class_prepared.connect(_watch_model)
