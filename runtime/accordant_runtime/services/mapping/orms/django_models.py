"""The models of Django, as a `Library`."""

import datetime
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from contextlib import contextmanager
from importlib import import_module
from typing import Any, Final

from accordant_runtime.django_connections import call_and_close
from accordant_runtime.services.mapping.library import Session
from accordant_runtime.services.mapping.models import Choice, Field, Kind, Misfit, Model, Parent
from accordant_runtime.services.mapping.orms.django_statements import DjangoBuilder
from accordant_runtime.services.mapping.statements import Builder
from accordant_runtime.services.sql.database_urls import as_url

_db: Final[Any] = import_module("django.db")
_models: Final[Any] = import_module("django.db.models")
_timezone: Final[Any] = import_module("django.utils.timezone")
_translation: Final[Any] = import_module("django.utils.translation")

_KINDS: Final = (
    (_models.BooleanField, Kind.BOOLEAN),
    (_models.IntegerField, Kind.INTEGER),
    (_models.DecimalField, Kind.DECIMAL),
    (_models.DateTimeField, Kind.TIMESTAMP),
    (_models.TimeField, Kind.TIME),
    (_models.UUIDField, Kind.UUID),
    (_models.CharField | _models.TextField, Kind.TEXT),
)
_CONVERSIONS: Final = frozenset(
    {"from_db_value", "get_prep_value", "get_db_prep_value", "get_db_prep_save"}
)
_SIGNALS: Final = ("pre_save", "post_save", "pre_delete", "post_delete")
_EXPRESSIONS: Final = frozenset(
    {"get_placeholder", "get_placeholder_sql", "select_format", "get_col"}
)


class Django:
    """The `models` in the database of an alias, or in the one that the routers choose."""

    connects = True

    def __init__(self, alias: object, models: Sequence[Any]) -> None:
        # It only converts values and compiles statements, and never connects.
        self._connection = _db.connections.create_connection(alias_of(alias, models))
        vendor = self._connection.vendor
        self.url = str(as_url({**self._connection.settings_dict, "ENGINE": vendor}))

    def describe(self, model: Any) -> Model:
        """Return what a model says about its table. Raises `Misfit`."""
        options = model._meta.concrete_model._meta
        if options.abstract:
            raise Misfit(f"{model.__name__} is abstract; give a model that has a table")
        fields: dict[str, Field] = {}
        for field in options.local_concrete_fields:
            fields[field.name] = fields[field.attname] = self._field(field)
        schema, _, table = options.db_table.strip('"').rpartition('"."')
        return Model(
            name=model.__name__,
            schema=schema or None,
            table=_unescaped(table),
            fields=fields,
            primary_key=[field.name for field in options.pk_fields],
            no_delete=_no_delete(model),
            hooks=_hooks(model),
            parents=[*map(_parent, options.get_parent_list())],
        )

    def builder(self, schema: str | None, table: str, columns: Iterable[str]) -> Builder:
        """Return what builds the statements on a table, given its names in the catalog."""
        return DjangoBuilder(self._connection, schema, table, columns)

    def field_name(self, model: Any, attribute: object) -> str | None:
        """Return the name of an attribute such as `Product.sku`; None if it is not the model's."""
        field: Any = getattr(attribute, "field", attribute)
        return field.name if any(field is one for one in model._meta.concrete_fields) else None

    @contextmanager
    def session(self, options: Mapping[str, Any]) -> Iterator[Session]:
        """Connect outside any pool, with some further options of libpq."""
        alias = self._connection.alias
        connection = _db.connections.create_connection(alias)
        own = {**options, **connection.settings_dict["OPTIONS"]}
        own.pop("pool", None)  # its threads and connections would stay in a process that may fork
        connection.settings_dict = {**connection.settings_dict, "OPTIONS": own, "AUTOCOMMIT": True}
        # A greenlet has its thread's connections, if gevent was applied after Django's import.
        is_alone = not _db.connections.all(initialized_only=True)
        if is_alone:
            _db.connections[alias] = connection  # receivers of `connection_created` may look it up

        def ask(query: str) -> str:
            with connection.cursor() as cursor:
                cursor.execute(query)
                return str(cursor.fetchone()[0])

        # Behind a pooler, Django's SET ROLE may have gone to another session than the query does.
        role = own.get("assume_role")
        session = Session(None, ask, {"role": role} if role else {})
        try:
            connection.ensure_connection()
            session.driver = connection.connection
            yield session
        finally:
            if session.is_kept:
                connection.connection = None
            for one in _db.connections.all(initialized_only=True) if is_alone else [connection]:
                one.close()

    def adapters(self) -> Any:
        """Return psycopg's adapters for a connection that Django has not opened."""
        return self._connection.get_connection_params().get("context")

    def _field(self, field: Any) -> Field:
        connection = self._connection
        column = field.get_col(field.model._meta.db_table)
        converters = connection.ops.get_db_converters(column) + column.get_db_converters(connection)

        def to_driver(value: object) -> object:
            return field.get_db_prep_save(value, connection)

        def from_driver(value: object) -> object:
            for convert in converters:
                value = convert(value, column, connection)
            return value

        target = field
        targets = []
        while target.is_relation:
            target = target.target_field
            targets.append((target.model._meta.db_table.strip('"').split('"."')[-1], target.column))
        uses_sql = _uses_sql(field) or _uses_sql(target)
        has_sql_default = hasattr(field.default, "resolve_expression")
        default = None if has_sql_default else _default(field)
        is_touched = getattr(field, "auto_now", False)

        return Field(
            column=_unescaped(field.column),
            source=field,
            kind=next((kind for class_, kind in _KINDS if isinstance(target, class_)), Kind.OTHER),
            to_driver=to_driver,
            from_driver=lambda _: from_driver,
            is_custom=uses_sql or _overrides(target, _CONVERSIONS),
            is_automatic=isinstance(field, _models.AutoField),
            uses_sql=uses_sql,
            is_required=default is None and _fills_itself(field),
            choices=_choices(field),
            default=None if default is None else lambda: to_driver(default()),
            has_sql_default=has_sql_default,
            on_update=(lambda _: to_driver(default())) if is_touched and default else None,
            zone=connection.timezone_name,
            targets=targets,
        )


def alias_of(alias: object, models: Sequence[Any]) -> str:
    """Return a given alias, or else the one that the routers choose. Raises `Misfit`."""
    aliases = {_db.router.db_for_write(one) for one in models} if alias is None else [alias]
    chosen, *others = aliases
    if others:
        raise Misfit(
            f"its models are in the databases {', '.join(sorted(map(str, aliases)))}, and one "
            "transaction cannot span those; use a service for each"
        )
    if not isinstance(chosen, str) or chosen not in _db.connections:
        raise Misfit(
            "with Django's models, the first argument of `Tables` is left out, or is one of "
            f"the aliases in DATABASES: {', '.join(_db.connections)}"
        )
    return chosen


def _unescaped(name: str) -> str:
    """Django puts a name into a statement as it is, and the driver reads `%%` as `%`."""
    return name.replace("%%", "%")


def _overrides(field: object, methods: Set[str]) -> bool:
    """Whether a field has one of some methods from a class that is not Django's."""
    classes = (one for one in type(field).__mro__ if not one.__module__.startswith("django."))
    return any(not methods.isdisjoint(vars(one)) for one in classes)


def _uses_sql(field: object) -> bool:
    """Outside its GIS fields, Django's own expressions are mere casts."""
    plain = ("django.db.models.", "django.contrib.postgres.")
    classes = (one for one in type(field).__mro__ if not one.__module__.startswith(plain))
    return any(not _EXPRESSIONS.isdisjoint(vars(one)) for one in classes)


def _choices(field: Any) -> list[Choice]:
    """A field keeps only the values and labels of an enum, so its members' names are looked up."""
    with _translation.override(None):
        labels = [(value, str(label)) for value, label in field.flatchoices if value is not None]
        names = [[str(value), label] for value, label in labels]
        classes = [_models.Choices] if labels else []
        for class_ in classes:
            classes += class_.__subclasses__()
            if [(member.value, str(member.label)) for member in class_] == labels:
                names = [[*own, member.name] for own, member in zip(names, class_, strict=True)]
    return [Choice(value, own) for (value, _), own in zip(labels, names, strict=True)]


def _fills_itself(field: object) -> bool:
    return _overrides(field, {"pre_save"})


def _parent(model: Any) -> Parent:
    own = model._meta.local_concrete_fields
    table = model._meta.db_table.strip('"').split('"."')[-1]
    return Parent(model.__name__, table, {name for one in own for name in (one.name, one.attname)})


def _no_delete(model: Any) -> str | None:
    """A foreign key refuses to leave a related row behind. Without one, nothing would."""
    for one in model._meta.get_fields(include_hidden=True):  # a proxy may add generic relations
        is_reverse = getattr(one, "on_delete", None) not in (None, _models.DO_NOTHING)
        if (is_reverse and not getattr(one.field, "db_constraint", False)) or hasattr(
            one, "bulk_related_objects"
        ):
            return (
                f"Django would also see to the rows of {one.related_model.__name__}, which refer "
                "to it without a foreign key in the database; keep the row, or add that constraint"
            )
    return None


def _hooks(model: Any) -> list[str]:
    classes = [one for one in model.__mro__ if not one.__module__.startswith("django.")]
    hooks = [name for name in ("save", "delete") if any(name in vars(one) for one in classes)]
    hooks += [name for name in _SIGNALS if getattr(_models.signals, name).has_listeners(model)]
    fields = model._meta.concrete_fields
    return [*hooks, *(f"{field.name}.pre_save" for field in fields if _fills_itself(field))]


def _default(field: Any) -> Callable[[], object] | None:
    """Return what `save` would store in a field that was given no value."""
    if getattr(field, "auto_now", False) or getattr(field, "auto_now_add", False):
        if isinstance(field, _models.DateTimeField):
            return lambda: _timezone.now()
        if isinstance(field, _models.DateField):
            return datetime.date.today
        return lambda: datetime.datetime.now().time()
    if field.has_default():
        return lambda: call_and_close(field.get_default)
    # `db_returning` depends on the database `default`, which may be another one.
    has_db_default = field.db_default is not _models.NOT_PROVIDED
    is_left_to_database = field.generated or has_db_default or field.db_returning
    # A field that fills itself when it is saved, like a slug, would not stay empty.
    if is_left_to_database or _fills_itself(field) or field.get_default() is None:
        return None
    return lambda: field.get_default()  # the empty text
