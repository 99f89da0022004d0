"""The tables and declarative classes of SQLAlchemy, as a `Library`."""

import asyncio
import dataclasses
import enum
import re
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from datetime import datetime
from functools import cached_property, partial
from importlib import import_module
from typing import Any, Final

from accordant_runtime.services.mapping.library import Session
from accordant_runtime.services.mapping.models import (
    SESSION_ZONE,
    Choice,
    Field,
    Kind,
    Misfit,
    Model,
    Parent,
)

# It must listen before the application sets the savepoint around its first call.
from accordant_runtime.services.mapping.orms import sqlalchemy_savepoints  # noqa: F401  it listens
from accordant_runtime.services.mapping.orms.sqlalchemy_relationships import (
    all_mappers,
    children_of,
    no_delete,
    unknown_children,
)
from accordant_runtime.services.mapping.orms.sqlalchemy_statements import (
    SQLAlchemyBuilder,
    same,
    selected,
    to_driver,
)
from accordant_runtime.services.mapping.statements import Builder
from accordant_runtime.services.sql.database_urls import as_url, scheme

_sql: Final[Any] = import_module("sqlalchemy")

_KINDS: Final = (
    (_sql.Boolean, Kind.BOOLEAN),
    (_sql.Integer, Kind.INTEGER),
    (_sql.Float | _sql.Enum, Kind.OTHER),
    (_sql.Numeric, Kind.DECIMAL),
    (_sql.DateTime, Kind.TIMESTAMP),
    (_sql.Time, Kind.TIME),
    (_sql.String, Kind.TEXT),
)
_LOCAL_CLOCKS: Final = (datetime.now, datetime.today)
_LOCAL_CALL: Final = re.compile(r"(dt\.)?datetime\.(now|today)(\.replace)?")
_SESSION_CLOCK: Final = re.compile(
    r"\b(now\(\)|(current_|local|clock_|statement_|transaction_)timestamp)"
)
_OTHER_ZONE: Final = re.compile(r"\bat time zone\b|\btimezone\b")
_EVENTS: Final = [
    f"{at}_{do}" for at in ("before", "after") for do in ("insert", "update", "delete")
]


class SQLAlchemy:
    """The tables in the database of an engine or a URL."""

    def __init__(self, database: Any) -> None:
        url = as_url(getattr(database, "url", database))
        if not isinstance(url, str):
            raise Misfit(
                "with SQLAlchemy's tables, the first argument of `Tables` is the engine or its "
                "URL, as in Tables(engine, stock=Rows(…))"
            )
        self.url = url
        self._engine: Any = getattr(getattr(database, "sync_engine", database), "engine", None)
        self.connects = self._engine is not None and not _may_share(self._engine.pool)
        if self._engine is not None and not self.connects and scheme(url) != "sqlite":
            raise Misfit(
                "the engine's `creator` may return the application's only connection, and a node "
                "needs a connection of its own; give `Tables` an engine with another `poolclass`"
            )
        options: dict[str, Any] = getattr(database, "get_execution_options", dict)()
        self._schemas = options.get("schema_translate_map") or {}
        self._own: Any = getattr(self._engine, "dialect", None)

    @cached_property
    def _dialect(self) -> Any:
        """That of the driver which runs the statements, with the engine's options for values."""
        options = {
            "paramstyle": "format",
            "json_serializer": getattr(self._own, "_json_serializer", None),
            "json_deserializer": getattr(self._own, "_json_deserializer", None),
        }
        if scheme(self.url) == "sqlite":
            return import_module("sqlalchemy.dialects.sqlite.pysqlite").dialect(**options)
        driver = getattr(self._own, "driver", None)
        dialect = import_module("sqlalchemy.dialects.postgresql.psycopg").dialect(
            dbapi=import_module("psycopg"), native_inet_types=driver != "psycopg2", **options
        )
        # Only the connections that an engine has opened with psycopg have adapters for it.
        dialect._has_native_hstore = driver == "psycopg" and self._own._has_native_hstore
        return dialect

    def describe(self, model: Any) -> Model:
        """Return what a model says about its table. Raises `Misfit`."""
        table = table_of(model)
        mapper = _sql.inspect(model)
        mappers = mappers_of(table)
        by_column = {column: self._field(column, mapper, mappers) for column in table.columns}
        fields = {column.name: field for column, field in by_column.items()}
        attributes = mapper.columns.items()
        fields |= {name: by_column[one] for name, one in attributes if one in by_column}
        names = {field: name for name, field in fields.items()}
        own = [one for one in mappers if one.local_table is table]
        return Model(
            name=getattr(model, "__name__", table.name),
            schema=self._schemas.get(table.schema, table.schema),
            table=str(table.name),
            fields=fields,
            primary_key=[names[by_column[column]] for column in table.primary_key],
            no_update=_no_update(table, mappers),
            no_delete=no_delete(table),
            hooks=[hook for one in mappers for hook in _hooks(one)],
            parents=[parent for one in own for parent in _parents(one)],
            children_of=partial(children_of, table.metadata, self._schemas),
            unknown_children=unknown_children(table),
        )

    def builder(self, schema: str | None, table: str, columns: Iterable[str]) -> Builder:
        """Return what builds the statements on a table, given its names in the catalog."""
        return SQLAlchemyBuilder(self._dialect, self._schemas, schema, table, columns)

    def field_name(self, model: Any, attribute: object) -> str | None:
        """Return the name of an attribute such as `Product.sku`; None if it is not the model's."""
        columns = getattr(getattr(attribute, "property", None), "columns", [attribute])
        found = (name for name, one in _sql.inspect(model).columns.items() if one is columns[0])
        return next(found, None)

    @contextmanager
    def session(self, options: Mapping[str, Any]) -> Iterator[Session]:
        """Connect outside the engine's pool. An engine takes no further options."""
        engine = self._engine
        # The engine's own pool must not get a connection of another event loop, or keep one across
        # a fork. The copy has its arguments and events.
        pool = engine.pool.recreate()
        with ExitStack() as stack:
            runner = stack.enter_context(asyncio.Runner()) if engine.dialect.is_async else None

            def run(function: Callable[..., Any], *arguments: object) -> Any:
                if runner is None:
                    return function(*arguments)
                return runner.run(_sql.util.greenlet_spawn(function, *arguments))

            def ask(query: str) -> str:
                if engine.dialect.name == "sqlite":  # where a `begin` event may take the write lock
                    cursor = raw.cursor()
                    cursor.execute(query)
                    [(answer,)] = cursor.fetchall()
                else:
                    answer = connection.exec_driver_sql(query).scalar()
                connection.commit()  # which keeps what events have set
                return str(answer)

            stack.callback(run, pool.dispose)
            raw = run(pool.connect)
            session = Session(raw.driver_connection, partial(run, ask))
            stack.callback(run, lambda: raw.detach() if session.is_kept else raw.invalidate())
            connection = run(_sql.engine.Connection, engine, raw)
            yield session

    def adapters(self) -> Any:
        """Return psycopg's adapters for a connection that the engine has not opened."""
        return self._dialect.create_connect_args(_sql.make_url("postgresql://"))[1]["context"]

    def _field(self, column: Any, mapper: Any, mappers: Sequence[Any]) -> Field:
        dialect = self._dialect
        type_ = column.type.dialect_impl(dialect)
        # An expression may give the parameter and the result other types, which then convert them.
        read = selected(column, dialect)
        read_type = read.type.dialect_impl(dialect)
        writes_in_sql = type_.bind_expression(_sql.bindparam("value", type_=type_)) is not None
        convert = to_driver(self._parameter_type(column) if writes_in_sql else type_, dialect)
        uses_sql = writes_in_sql or read is not column
        base = type_ if isinstance(read_type, _sql.types.NullType) else read_type
        while isinstance(base, _sql.TypeDecorator):
            base = base.impl
        stored = base
        while type(stored).__name__ == "DOMAIN":  # the driver has the values of the underlying type
            stored = stored.data_type
        counting = next((one for one in mappers if one.version_id_col is column), None)
        count = counting and counting.version_id_generator
        set_by_mapper = partial(count, None) if count else _set_by_mapper(column, mapper)
        default = set_by_mapper or _in_python(column.default)
        updated = _in_python(column.onupdate)
        on_update = count or (updated and partial(_ignoring, updated))
        is_sequence = getattr(column.default, "is_sequence", False) and dialect.supports_sequences
        # It reads a text from several forms, like a custom type.
        is_spelled = isinstance(base, _sql.Uuid) and not base.as_uuid and dialect.name == "sqlite"
        return Field(
            column=str(column.name),
            source=column,
            kind=_kind(stored),
            to_driver=convert,
            from_driver=lambda code: read_type.result_processor(dialect, code) or same,
            is_custom=uses_sql or base is not type_ or _converts_itself(type_) or is_spelled,
            is_automatic=column is column.table.autoincrement_column or is_sequence,
            sequence=dialect.identifier_preparer.format_sequence(column.default)
            if is_sequence
            else None,
            uses_sql=uses_sql,
            is_required=column is getattr(mapper, "polymorphic_on", None),
            choices=_choices(column.type),
            default=None if default is None else lambda: convert(default()),
            has_sql_default=_is_sql(column.default, dialect) and not set_by_mapper,
            on_update=(lambda old: convert(on_update(old))) if on_update else None,
            has_sql_update=_is_sql(column.onupdate, dialect) and not count,
            is_counter=counting is not None and bool(count or not _counts_itself(column)),
            zone=_zone(column, default, dialect),
            has_json_null=isinstance(base, _sql.JSON) and not base.none_as_null,
            targets=[(one.table.name, one.name) for one in _targets(column)],
        )

    def _parameter_type(self, column: Any) -> Any:
        """Return the type that a value has inside the `bind_expression` of a column."""
        value = object()
        compiled = _sql.bindparam(None, value, type_=column.type).compile(dialect=self._dialect)
        return next(
            (one.type for one in compiled.binds.values() if one.value is value), column.type
        )


def _may_share(pool: Any) -> bool:
    """Whether a pool for one connection gets that from the application, perhaps always the same."""
    is_single = isinstance(pool, _sql.pool.StaticPool | _sql.pool.SingletonThreadPool)
    return is_single and "sqlalchemy." not in str(getattr(pool._creator, "__module__", ""))


def table_of(model: Any) -> Any:
    """Return the `Table` of a model. Raises `Misfit`."""
    found = _sql.inspect(model, raiseerr=False)
    if getattr(found, "inherits", None) is not None:
        raise Misfit(
            f"{model.__name__} inherits from another mapped class, so it has only some rows or "
            "columns of a table; give the `Table`"
        )
    table = getattr(found, "local_table", found)
    if not isinstance(table, _sql.Table):
        raise Misfit("the first argument of `Rows` must be a `Table`, or a class that has one")
    return table


def _kind(type_: Any) -> Kind:
    if isinstance(type_, _sql.Uuid):
        return Kind.UUID if type_.as_uuid else Kind.TEXT
    kind = next((kind for class_, kind in _KINDS if isinstance(type_, class_)), Kind.OTHER)
    return Kind.OTHER if kind is Kind.DECIMAL and not type_.asdecimal else kind


def _choices(type_: Any) -> list[Choice]:
    if not isinstance(type_, _sql.Enum):
        return []
    class_: type[enum.Enum] | None = type_.enum_class
    if class_ is None:
        return [Choice(label, [label]) for label in type_.enums]
    return [Choice(member, [member.name, str(member.value)]) for member in class_]


def _converts_itself(type_: Any) -> bool:
    """Whether a class that is not SQLAlchemy's converts a type's values."""
    classes = (one for one in type(type_).__mro__ if not one.__module__.startswith("sqlalchemy."))
    return any(vars(one).keys() & {"bind_processor", "result_processor"} for one in classes)


def _set_by_mapper(column: Any, mapper: Any) -> Callable[[], object] | None:
    """Return what a new object has as its discriminator, or as a field of a dataclass."""
    if column is getattr(mapper, "polymorphic_on", None):
        identity = mapper.polymorphic_identity
        return None if identity is None else lambda: identity
    class_ = getattr(mapper, "class_", None)
    for field in dataclasses.fields(class_) if dataclasses.is_dataclass(class_) else ():
        if mapper.columns.get(field.name) is not column:
            continue
        if field.default_factory is not dataclasses.MISSING:
            return field.default_factory
        # The library marks a default that it keeps in the column with an enum of its own.
        is_marker = type(field.default).__module__.startswith(("sqlalchemy.", "dataclasses"))
        if field.default is not None and not is_marker:
            return partial(same, field.default)
    return None


def _in_python(default: Any) -> Callable[[], object] | None:
    if getattr(default, "is_callable", False):
        return partial(default.arg, None)  # there is no context, since SQLAlchemy runs no statement
    return partial(same, default.arg) if getattr(default, "is_scalar", False) else None


def _ignoring(make: Callable[[], object], _old: object) -> object:
    return make()


def _is_sql(default: Any, dialect: Any) -> bool:
    if getattr(default, "is_sequence", False):
        return bool(dialect.supports_sequences and not default.optional)
    return bool(getattr(default, "is_clause_element", False))


def _zone(column: Any, default: object, dialect: Any) -> str | None:
    """Only a default shows that a column's times are local. Otherwise they count as UTC."""
    rules = column.default, column.onupdate, column.server_default
    sources: list[Any] = [default, *(getattr(rule, "arg", None) for rule in rules)]
    for source in sources:
        if callable(source) and _is_local_clock(getattr(source, "__wrapped__", source)):
            return time.tzname[-1]
        with suppress(Exception):  # it is no SQL, or the application's code cannot compile it
            compiled = source.compile(dialect=dialect)
            text = f"{compiled} {[*(compiled.params or {}).values()]}".lower()
            if "'localtime'" in text:  # in SQLite
                return time.tzname[-1]
            if _SESSION_CLOCK.search(text) and not _OTHER_ZONE.search(text):
                return SESSION_ZONE
    return None


def _is_local_clock(function: object) -> bool:
    """Besides `datetime.now`, this finds a function that calls it, and names no zone."""
    code = getattr(function, "__code__", None)
    if code is None or code.co_freevars or code.co_argcount:
        return function in _LOCAL_CLOCKS
    return _LOCAL_CALL.fullmatch(".".join(code.co_names)) is not None


def _targets(column: Any) -> list[Any]:
    found = [column]
    for one in found:
        for key in one.foreign_keys:
            with suppress(_sql.exc.NoReferenceError):  # the catalog has it, if it exists
                if len(key.constraint.columns) == 1 and key.column not in set(found):
                    found.append(key.column)
    return found[1:]


def mappers_of(table: Any) -> list[Any]:
    """Return the mappers of a table, whose version counter also counts if only it is given."""
    return [one for one in all_mappers() if table in one.tables]


def _counts_itself(column: Any) -> bool:
    """Whether the database changes a version counter that has no generator."""
    return bool(
        column.system or column.server_onupdate or type(column.server_default) is _sql.FetchedValue
    )


def _no_update(table: Any, mappers: Sequence[Any]) -> str | None:
    for mapper in mappers:
        counter = mapper.version_id_col
        if counter is not None and mapper.local_table is table and counter.table is not table:
            return (
                f"{mapper.class_.__name__} has its version counter in {counter.table.name}, which "
                f"an update of {table.name} would not raise; leave that table unmapped"
            )
    return None


def _parents(mapper: Any) -> Iterator[Parent]:
    while mapper.inherits is not None and not mapper.concrete:
        is_joined, mapper = not mapper.single, mapper.inherits
        if is_joined:
            yield Parent(mapper.class_.__name__, mapper.local_table.name, mapper.columns.keys())


def _hooks(mapper: Any) -> list[str]:
    hooks = [f"@validates({name!r})" for name in mapper.validators]
    hooks += [event for event in _EVENTS if getattr(mapper.dispatch, event)]
    return [*hooks, "__post_init__"] if hasattr(mapper.class_, "__post_init__") else hooks
