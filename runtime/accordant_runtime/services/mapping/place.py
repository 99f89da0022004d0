"""Opens or reads a `Tables`: finds its library, its database, and the dialect of that."""

import json
import os
import re
import sqlite3
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from functools import partial, reduce
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import msgspec

from accordant_runtime.contract import Role
from accordant_runtime.groups import service_of
from accordant_runtime.libraries import require_supported
from accordant_runtime.services.connection import Caller, Connection, ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.engines import sqlite as sqlite_engine
from accordant_runtime.services.mapping import (
    first_start,
    null_keys,
    own_models,
    sqlite,
    sqlite_sessions,
    tenants,
)
from accordant_runtime.services.mapping.connection import MappedConnection, MappedTransactions
from accordant_runtime.services.mapping.declared import (
    SCHEME,
    Tables,
    guard_writes,
    is_mapped,
    is_waived,
    migrated_tables,
)
from accordant_runtime.services.mapping.dialect import Dialect, Run, TableName
from accordant_runtime.services.mapping.fitting import Neighbour, fit
from accordant_runtime.services.mapping.layout import Variable
from accordant_runtime.services.mapping.library import Library
from accordant_runtime.services.mapping.locking.service import LockingTransactions, offered
from accordant_runtime.services.mapping.models import Misfit, Model
from accordant_runtime.services.mapping.rows import Rows
from accordant_runtime.services.mapping.rows import is_of_django as is_of_django
from accordant_runtime.services.mapping.usage import usage_of
from accordant_runtime.services.mapping.whole_state import read_variables
from accordant_runtime.services.snapshots import Reading, Snapshot
from accordant_runtime.services.spellings.compared import Compared
from accordant_runtime.services.sql.database_urls import (
    ApplicationURL,
    opener_of,
    scheme,
    sqlite_file,
)
from accordant_runtime.services.sql.table_names import table_names
from accordant_runtime.services.sql.tables import digest, table_name
from accordant_runtime.services.sql.transaction import Failure, Unusable
from accordant_runtime.services.sql_views.view_dialects import PostgreSQLViews, SQLiteViews
from accordant_runtime.user_modules import import_user_module, located, missing_module
lazy from accordant_runtime.services.engines.postgresql import Server, of_service, snapshot
lazy from accordant_runtime.services.mapping.orms.django_models import Django
lazy from accordant_runtime.services.mapping.orms.sqlalchemy_tables import SQLAlchemy
lazy from accordant_runtime.services.mapping.postgresql import SETTINGS, PostgreSQL, earlier_schema
lazy from accordant_runtime.services.mapping.sessions import Sessions


async def connect(declaration: Declaration, place: str | Tables, caller: Caller) -> Connection:
    """Open a `Tables`, or `tables:MODULE:NAME`. Raises `ServiceError`."""
    with refusing(declaration.name):
        tables, library = resolved(place)
        if declaration.is_bucket:
            raise Misfit("a bucket has no variables to map; give it a URL")
        guard_writes(declaration, tables)
        url = _url(tables, library)
        neighbours = [*neighbours_of(declaration, library, caller.places)]
        locks = bool(offered(declaration))
        kind = LockingTransactions if locks else MappedTransactions
        if scheme(url) == "sqlite":
            _require_file(url, caller.directory)
            file = sqlite_engine.of_service(declaration, url, caller, is_mapped=True)
            dialect = sqlite.SQLite(file.run)
            inner = kind(declaration, tables, library, file, dialect, caller, neighbours)
            return await MappedConnection(inner, url).opened(SQLiteViews())
        server = of_service(declaration, url, SETTINGS)
        postgresql = PostgreSQL(server, opener_of(url), library.adapters, locks=locks)
        beside = _url(tables, library)  # with sessions of its own
        inner = kind(declaration, tables, library, server, postgresql, caller, neighbours)
        opening = await MappedConnection(inner, beside).opened(PostgreSQLViews())
        if (sessions := opener_of(beside)) is not None:
            sessions.known_schema = server.schema
        return opening


def neighbours_of(
    declaration: Declaration, library: Library, places: Mapping[str, object]
) -> Iterator[Neighbour]:
    """Yield the other mapped services among some `places` that are in the same database."""
    for label, place in places.items():
        name = service_of(label)
        if name != declaration.name and isinstance(place, str | Tables) and is_mapped(place):
            with suppress(Misfit):  # that service reports it
                tables, theirs = resolved(place)
                if theirs.url == library.url:
                    other = Reading(declaration.module, name).provisional
                    yield Neighbour(other, tables.variables, theirs)


async def read(reading: Reading, place: str | Tables) -> Role:
    """Return the state from one snapshot. Raises `ServiceError`.

    Before the first node has started, the variables that are not mapped have their initial values,
    unless they have models.
    """
    with refusing(reading.provisional.name):
        tables, library = resolved(place)
        with snapshot_of(reading, tables, library) as (snapshot, dialect):
            stored = reading.stored_identity(snapshot.select) if snapshot.is_used else None
            if stored is None:
                variables = fit(reading.provisional, tables.variables, library, dialect, {})
                values = _values(reading, variables)
                code = _initial_code(reading.provisional)
                own = {}
                if migrated_tables(tables):
                    code = own_models.loaded(reading, snapshot.select, tables.variables)
                if snapshot.is_used:
                    others = migrated_tables(tables) - {table_name(reading.provisional)}
                    own = {name: snapshot.select(name, "id, value", "1 = 1") for name in others}
                state = values | {name: {one[0]: one[1] for one in own[name]} for name in own}
                reading.record_audit = partial(
                    _record_audit,
                    reading,
                    tables,
                    library,
                    state,
                    first_start.AUDIT,
                    is_created=snapshot.is_used,
                )
                return _with_values(code, values)
            declaration, identity = reading.declared(stored)
            # The module may be the previous version, which lacks some of the variables.
            given = {n: one for n, one in tables.variables.items() if n in identity.variables}
            mapped = [name for name in identity.mapped_variables if name in identity.variables]
            if not identity.is_mapped or given.keys() != set(mapped):
                names = ", ".join(mapped) or "no variable"
                raise Misfit(f"its nodes have mapped {names}; give what they were given")
            compared = Compared(declaration.module, [declaration.name])
            spellings = compared.spellings(compared.held_by(declaration.code()))
            variables = fit(declaration, given, library, dialect, spellings)
            is_other_tenant = tenants.is_other_tenant(identity, variables, dialect)
            values = _values(reading, variables)
            row = first_start.tenant_row(variables)
            started = f"id = '{row}' AND value = '{first_start.STARTED}'"
            if is_other_tenant and not snapshot.select(table_name(declaration), "id", started):
                reading.record_audit = partial(
                    _record_audit, reading, tables, library, values, row, is_created=True
                )
            indexes = table_names(declaration, prefixed=identity.is_prefixed).indexes
            if not dialect.column_names(TableName(dialect.own_schema(), indexes)):
                # No dump of the models has them. The next node builds them again.
                identity = msgspec.structs.replace(identity, indexes=msgspec.UNSET)
            return _with_values(
                reading.of_variables(snapshot.select, declaration, identity), values
            )


def _record_audit(
    reading: Reading,
    tables: Tables,
    library: Library,
    state: dict[str, Any],
    id: str,
    settings: Mapping[str, object],
    *,
    is_created: bool,
) -> None:
    """Store the digest of a state, without opening the database as a node does."""
    declaration = reading.provisional
    own = table_name(declaration)
    if not is_created and (migrated_tables(tables) or not is_waived(tables, "models")):
        raise ServiceError(f"there is no table {own}; call `add_models`, migrate, and audit again")
    url = _url(tables, library)
    with refusing(declaration.name):
        initial = usage_of(declaration).initial
    row = id, json.dumps(settings), first_start.state_digest(declaration, state, initial)

    def creation(sql: Mapping[str, str]) -> str:
        return "SELECT 1" if is_created else sql["create"].format(own, digest(own)[:32])

    try:
        if scheme(url) == "sqlite":
            opener, sql = opener_of(url), sqlite_engine.TEMPLATES
            given = opener() if opener else None
            with closing(given or sqlite3.connect(sqlite_file(url, reading.directory))) as file:
                file.execute(creation(sql))
                file.execute(sql["put"].format(own), row)
                file.commit()
            return
        from accordant_runtime.services.engines.postgresql import of_service

        with closing(of_service(declaration, url)) as server:
            put = server.sql["put"].format(own), [[value] for value in row]
            first = [(server.sql["setup"], ()), (creation(server.sql), ())]
            server.run([*first, put, (server.sql["commit"], ())])
    except (Failure, sqlite3.Error) as error:
        raise ServiceError(f"{error}; use a login that may write {own}") from None


def _values(reading: Reading, variables: Mapping[str, Variable]) -> dict[str, Any]:
    for variable in variables.values():
        if variable.skips_null_keys:
            reading.assumptions.append(null_keys.assumption(variable))
        elif problem := null_keys.unintended(variable):
            reading.problems.append(problem)
    return read_variables(reading.provisional, variables)


def url_of(service: str, place: str | Tables) -> str:
    """Return the URL of the database. Raises `ServiceError`."""
    with refusing(service):
        return _url(*resolved(place))


@contextmanager
def refusing(service: str) -> Iterator[None]:
    """Turn what is wrong with a mapping into a `ServiceError`."""
    try:
        yield
    except (Misfit, Unusable) as error:
        raise ServiceError(f"{service}: {error}") from None


def resolved(place: str | Tables) -> tuple[Tables, Library]:
    """Return a mapping and its library. Raises `Misfit`."""
    tables = _imported(place) if isinstance(place, str) else place
    if not tables.variables or not all(isinstance(one, Rows) for one in tables.variables.values()):
        raise Misfit(
            "give `Tables` the `Rows` of one or more variables, as in "
            'Tables(stock=Rows(Product, key="sku", value="in_stock"))'
        )
    models = [rows.model for rows in tables.variables.values()]
    library: Library
    if all(map(is_of_django, models)):
        require_supported("django", Misfit)
        library = Django(tables.database, models)
    elif "sqlalchemy" in sys.modules and not any(map(is_of_django, models)):
        require_supported("sqlalchemy", Misfit)
        library = SQLAlchemy(tables.database)
    else:
        raise Misfit(
            "the first argument of each `Rows` must be a model of Django, or else each a table or "
            "declarative class of SQLAlchemy"
        )
    if scheme(library.url) not in ("sqlite", "postgresql", "postgres"):
        raise Misfit("its tables must be in PostgreSQL or SQLite; for any other, write an adapter")
    if scheme(library.url) != "sqlite" and find_spec("psycopg") is None:
        raise Misfit(
            "it needs the package psycopg, also beside another driver; install Accordant with its "
            "extra `postgresql`"
        )
    return tables, library


def _imported(url: str) -> Tables:
    named = re.fullmatch(rf"{SCHEME}:(\w[\w.]*):(\w[\w.]*)", url)
    if named is None:
        raise Misfit(f"the URL of a `Tables` is {SCHEME}:package.module:name")
    try:
        _set_up_django()
        home: Any = import_user_module(named[1])
    except ModuleNotFoundError as error:
        raise Misfit(missing_module(error, named[1])) from None
    except Exception as error:
        lacks_settings = "django" in sys.modules and not os.environ.get("DJANGO_SETTINGS_MODULE")
        advice = ". With Django, set DJANGO_SETTINGS_MODULE" if lacks_settings else ""
        raise Misfit(
            f"importing {named[1]} raised {located(error, named[1])}; its text is not shown, since "
            f"it may have a password. Import the module yourself to see it{advice}"
        ) from None
    found = reduce(lambda owner, name: getattr(owner, name, None), named[2].split("."), home)
    if not isinstance(found, Tables):
        raise Misfit(f"{named[1]} has no `Tables` called `{named[2]}`")
    return found


def _set_up_django() -> None:
    """Do what `manage.py` does for a command, since models cannot be imported before."""
    settings = os.environ.get("DJANGO_SETTINGS_MODULE")
    if settings and not import_module("django.apps").apps.apps_ready:
        import_user_module(settings)
        import_module("django").setup()


def _require_file(url: str, directory: Path) -> None:
    path = sqlite_file(url, directory)
    if not os.path.exists(path):
        raise Misfit(
            f"{path} does not exist; run the application's migrations, or correct the database"
        )


def _url(tables: Tables, library: Library) -> str:
    """Return a URL whose connections the library opens, if it can."""
    if not library.connects:
        return library.url
    if scheme(library.url) == "sqlite":
        return sqlite_sessions.url_through(library)
    return ApplicationURL(library.url, sessions_of(tables, library))


def sessions_of(tables: Tables, library: Library) -> Sessions:
    """Return a library's connections to PostgreSQL."""

    def find_schema(run: Run, path: Sequence[str], own_table: str) -> str | None:
        return earlier_schema(run, path, own_table, _models(tables, library))

    return Sessions(library, find_schema)


def _models(tables: Tables, library: Library) -> dict[str, Model]:
    models = {}
    for name, rows in tables.variables.items():
        with suppress(Misfit):  # fitting.py reports it, with its variable
            models[name] = library.describe(rows.model)
    return models


@contextmanager
def snapshot_of(
    reading: Reading, tables: Tables, library: Library
) -> Iterator[tuple[Snapshot, Dialect]]:
    """Yield a transaction that only reads. Raises `Misfit` and `ServiceError`."""
    url = _url(tables, library)
    if scheme(url) == "sqlite":
        _require_file(url, reading.directory)
        with sqlite_engine.snapshot(reading, url) as found:
            yield found, sqlite.SQLite(found.run)
        return

    def dialect(server: Server) -> Dialect:
        return PostgreSQL(server, opener_of(url), library.adapters)

    def mapped_tables(server: Server) -> Iterator[str]:
        for model in _models(tables, library).values():
            with suppress(Misfit):  # fitting.py reports it, if the table is needed
                yield dialect(server).describe(model).sql

    with snapshot(reading, url, SETTINGS, mapped_tables) as (found, server):
        server.run([(server.sql["changing"], ())])  # which lifts the limits on time
        yield found, dialect(server)


def _initial_code(declaration: Declaration) -> Role:
    try:
        return declaration.code()
    except AttributeError:
        raise Misfit(
            "its initial values depend on parameters or constants, which no node has recorded "
            'yet; start a node once with `tables.waive("audit")`, and audit then'
        ) from None


def _with_values(code: Role, values: dict[str, Any]) -> Role:
    for name, value in values.items():
        setattr(code, code.VARIABLES[name], value)
    return code
