"""Makes the triggers part of Django's schema: for `migrate`, `flush`, `loaddata` and tests."""

from collections.abc import Callable, Collection, Iterator
from functools import partial, wraps
from importlib import import_module
from typing import Any, Final

from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.mapping.declared import Tables, waived_services
from accordant_runtime.services.mapping.triggers import waivers
from accordant_runtime.services.sql.tables import table_name
lazy from accordant_runtime.services.mapping.locking.django_lender import DjangoLender
lazy from accordant_runtime.services.mapping.triggers import creating

_apps: Final[Any] = import_module("django.apps").apps
_db: Final[Any] = import_module("django.db")
_migrations: Final[Any] = import_module("django.db.migrations")
_signals: Final[Any] = import_module("django.db.models.signals")
_connected: Final[Any] = import_module("django.db.backends.signals").connection_created
_sqlite: Final[Any] = import_module("django.db.backends.sqlite3.base").DatabaseOperations

_services: Final[dict[str, tuple[Declaration, Tables]]] = {}
"""By the names of their own tables."""


def add(declaration: Declaration, tables: Tables, metadata: Any) -> None:
    """Add the triggers of a service, given the model of its own table."""
    _services[table_name(declaration)] = declaration, tables
    _signals.post_save.connect(_loaded, metadata)


def create(declaration: Declaration, tables: Tables, alias: object) -> None:
    """Create or update a service's triggers. Raises `ServiceError`."""
    _run(creating.create, declaration, tables, alias)


def drop(declaration: Declaration, tables: Tables, alias: object) -> None:
    """Drop a service's triggers. Raises `ServiceError`."""
    _run(creating.drop, declaration, tables, alias)


def _run(step: creating.Step, declaration: Declaration, tables: Tables, alias: object) -> object:
    """Take a step in the database of an alias, or else in that of the mapping."""
    lender = DjangoLender(Tables(alias or tables.database, **tables.variables))
    return step(declaration, tables, lender)


def _run_all(step: creating.Step, alias: str) -> list[object]:
    is_supported = _db.connections[alias].vendor in ("sqlite", "postgresql")
    return [_run(step, *service, alias) for service in _services.values() if is_supported]


def _is_first(app_config: Any) -> bool:
    """Django sends the signals of `migrate` once for each app that has models."""
    return app_config is next(one for one in _apps.get_app_configs() if one.models_module)


def _before_migrating(app_config: Any, using: str, plan: Any = None, **_: object) -> None:
    """An operation may rename a column, or copy a table in SQLite and so drop its triggers.

    The next one may be a data migration, so the triggers follow each. Django's content types add
    their operations to the plan in the same way.
    """
    if plan and _is_first(app_config) and any(_run_all(creating.policies, using)):
        is_sqlite = _db.connections[using].vendor == "sqlite"
        for migration, is_backwards in plan:
            order = -1 if is_backwards else 1
            steps = _steps(migration.operations[::order], is_sqlite, is_backwards)
            migration.operations = [*steps][::order]


def _steps(operations: Collection[Any], is_sqlite: bool, is_backwards: bool) -> Iterator[Any]:
    removal = _migrations.AddField if is_backwards else _migrations.RemoveField
    for operation in operations:
        earlier: dict[str, Any] = {}
        yield _Step(partial(_note, earlier))
        if is_sqlite and isinstance(operation, removal):  # which fails if a trigger has the column
            yield _Step(creating.drop)
        yield from (operation, _Step(partial(_restore, earlier)))


def _note(earlier: dict[str, Any], declaration: Declaration, *others: Any) -> None:
    earlier[table_name(declaration)] = creating.policies(declaration, *others)


def _restore(
    earlier: dict[str, Any], declaration: Declaration, tables: Tables, lender: Any
) -> None:
    creating.create(declaration, tables, lender, earlier[table_name(declaration)])


class _Step(_migrations.operations.base.Operation):  # type: ignore[misc]  # Django has no types
    """It takes the same step in both directions."""

    def __init__(self, step: creating.Step) -> None:
        self._step = step

    def state_forwards(self, app_label: str, state: object) -> None:
        """Do nothing, since no model changes."""

    def database_forwards(self, app_label: str, editor: Any, *states: object) -> None:
        """Take the step."""
        _run_all(self._step, editor.connection.alias)

    database_backwards = database_forwards


def _migrated(app_config: Any, using: str, **_: object) -> None:
    if _is_first(app_config):
        _run_all(creating.create, using)


def _loaded(instance: Any, created: bool, raw: bool, using: str, **_: object) -> None:
    """A dump with the identity has the whole state, whose other rows may follow.

    Django ends a load by checking the constraints. Other code that loads objects just commits.
    """
    if raw and created and instance.pk == "identity":
        connection = _db.connections[using]
        is_sqlite = connection.vendor == "sqlite"
        owns = [instance._meta.db_table] if is_sqlite else [*_services]

        def execute(texts: list[str]) -> None:
            with connection.cursor() as cursor:
                for text in texts:
                    cursor.execute(text)

        execute(waivers.lifting(owns, is_sqlite=is_sqlite, scope="LOCAL"))
        restore = partial(execute, waivers.restoring(owns, is_sqlite=is_sqlite))
        connection.on_commit(restore)
        check = connection.check_constraints

        def end_load(*arguments: object, **options: object) -> None:
            connection.check_constraints = check
            if any(hook is restore for _, hook, _ in connection.run_on_commit):  # or it has failed
                restore()
            check(*arguments, **options)

        connection.check_constraints = end_load


def _own_tables_first(flush: Callable[..., list[str]]) -> Callable[..., list[str]]:
    """SQLite's flush deletes the rows of one table after another, in no order."""

    @wraps(flush)
    def ordered(*arguments: Any, **options: Any) -> list[str]:
        names = [f'"{own}"' for own in _services]
        texts = flush(*arguments, **options)
        return sorted(texts, key=lambda text: not any(name in text for name in names))

    return ordered


def waive() -> None:
    """Lift the waived triggers for the statements of this process."""
    _connected.connect(_wrap)
    for connection in _db.connections.all(initialized_only=True):
        _wrap(connection)


def _wrap(connection: Any, **_: object) -> None:
    if _execute not in connection.execute_wrappers:
        connection.execute_wrappers.insert(0, _execute)  # `execute_wrapper` removes the last one


def _execute(execute: Any, statement: str, values: Any, many: bool, context: Any) -> Any:
    connection = context["connection"]
    owns = waived_services(lambda database: True)
    with waivers.lifted(owns, statement, connection.connection.cursor, connection.vendor):
        return execute(statement, values, many, context)


_signals.pre_migrate.connect(_before_migrating)
_signals.post_migrate.connect(_migrated)
_sqlite.sql_flush = _own_tables_first(_sqlite.sql_flush)
