"""Models for the tables of a mapped service, which only the application's migrations create.

They describe the tables of sql/tables.py as they are, so they serve for a variable of any type, and
for a database that has those tables already. The identity is in one of them, so a dump records its
version, and a flush takes the service back to before its first start.
"""

from collections.abc import Collection, Mapping
from functools import partial
from importlib import import_module
from itertools import chain
from typing import Any, Final

from accordant_runtime.calls import Calls
from accordant_runtime.contract import Role
from accordant_runtime.services import stored_values
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.snapshots import UNREADABLE, Reading, Select
from accordant_runtime.services.sql.submission_format import takes_requests
from accordant_runtime.services.sql.submission_table import due_index, table_of_role
from accordant_runtime.services.sql.table_names import table_names
from accordant_runtime.services.sql.tables import tables_of
from accordant_runtime.services.sql.transaction import Database, pages
from accordant_runtime.services.stored_identity import MAPPED_FORMAT, Identity
from accordant_runtime.types import TupleShape
lazy from accordant_runtime.django_fields import RowId

MARK: Final = "accordant"
"""The key in the `info` of such a table of SQLAlchemy."""

_PAGE: Final = 10_000


def declare(declaration: Declaration, mapped: Collection[str], owner: Any) -> dict[str, Any]:
    """Add models to Django's app of a label, or tables to a `MetaData`. Return them by table.

    The roles that call the service get models for their submitted requests, which are not returned.
    """
    module = declaration.module
    callers = {one.role for one in Calls(module).sites.values() if one.service == declaration.name}
    for role in sorted(role for role in callers if takes_requests(module, role)):
        if isinstance(owner, str):
            _django_requests(f"{module.PROTOCOL}{role}Requests", table_of_role(module, role), owner)
        else:
            _sqlalchemy_requests(table_of_role(module, role), owner)
    names = table_names(declaration, prefixed=True, mapped=mapped)
    suffixes = {table: f"_{variable}" for variable, table in names.variables.items()}
    models = {}
    for table, suffix in {names.own: "Metadata", names.outputs: "Outputs", **suffixes}.items():
        if isinstance(owner, str):
            name = f"{module.PROTOCOL}{declaration.name}{suffix}"
            models[table] = _django_entries(name, table, owner)
        else:
            models[table] = _sqlalchemy_table(table, owner)
    return models


def _django_entries(name: str, table: str, app_label: str) -> type:
    models = import_module("django.db.models")
    fields = {"id": RowId(primary_key=True), "key": models.TextField(), "value": models.TextField()}
    return _django_model(name, table, app_label, fields)


def _django_requests(name: str, table: str, app_label: str) -> None:
    """It has no field for the table's instance, so a dump can be loaded into another database."""
    apps = import_module("django.apps").apps.all_models.values()
    if any(model._meta.db_table == table for app in apps for model in app.values()):
        return  # the role calls another mapped service too
    models = import_module("django.db.models")
    fields = {
        "id": models.BigAutoField(primary_key=True),
        "request": models.TextField(),
        "fields": models.TextField(),
        "submitted": models.BigIntegerField(),
        "due": models.BigIntegerField(),
        "attempts": models.IntegerField(),
        "claim": models.TextField(null=True),
        "set_aside": models.BooleanField(),
        "error": models.TextField(null=True),
    }
    _django_model(name, table, app_label, fields)


def _django_model(name: str, table: str, app_label: str, fields: Mapping[str, object]) -> type:
    models = import_module("django.db.models")
    options = {"app_label": app_label, "db_table": table, "default_permissions": ()}
    members = {**fields, "Meta": type("Meta", (), options), "__module__": __name__}
    return type(name, (models.Model,), members)


def _sqlalchemy_table(name: str, metadata: Any) -> Any:
    sql = import_module("sqlalchemy")
    bytewise = sql.Text().with_variant(sql.Text(collation="C"), "postgresql")
    return sql.Table(
        name,
        metadata,
        sql.Column("id", bytewise, primary_key=True),
        sql.Column("key", sql.Text, nullable=False),
        sql.Column("value", sql.Text, nullable=False),
        schema=sql.schema.BLANK_SCHEMA,  # the search path decides, as for the identity
        info={MARK: True},
        keep_existing=True,
    )


def _sqlalchemy_requests(name: str, metadata: Any) -> None:
    if name in metadata.tables:
        return
    sql = import_module("sqlalchemy")
    number = sql.BigInteger().with_variant(sql.Integer(), "sqlite")
    filled = partial(sql.Column, nullable=False, server_default=sql.FetchedValue())
    is_open = sql.text("NOT set_aside")
    sql.Table(
        name,
        metadata,
        sql.Column("id", number, sql.Identity(), primary_key=True),
        sql.Column("request", sql.Text, nullable=False),
        filled("fields", sql.Text),
        filled("submitted", sql.BigInteger),
        filled("due", sql.BigInteger),
        filled("attempts", sql.Integer),
        sql.Column("claim", sql.Text),
        filled("set_aside", sql.Boolean),
        sql.Column("error", sql.Text),
        filled("instance", sql.Text),
        sql.Index(due_index(name), "due", sqlite_where=is_open, postgresql_where=is_open),
        schema=sql.schema.BLANK_SCHEMA,
    )


def loaded(reading: Reading, select: Select, mapped: Collection[str]) -> Role:
    """Return the state in the models' tables, in a database that has no identity yet."""
    declaration = reading.provisional
    owners = declaration.module.PROTOCOL, declaration.name
    variables = tuple(declaration.variables)
    identity = Identity(MAPPED_FORMAT, *owners, "", (), {}, variables, mapped=tuple(mapped))
    return reading.of_variables(select, declaration, identity)


def check_ids(
    database: Database, declaration: Declaration, identity: Identity, names: Collection[str]
) -> None:
    """Raise `ServiceError` unless lookups would find the rows of some tables that are new to us.

    An id has the fields of a record in the order that the first database has recorded.
    """
    for table in (one for one in tables_of(declaration, identity).values() if one.name in names):
        has_records = stored_values.unrecorded(TupleShape(table.keys), {})
        rows = chain.from_iterable(pages(database, table.name, _PAGE)) if has_records else ()
        for stored, key, _ in rows:
            try:
                is_found = table.id(table.decode_keys(key)) == stored
            except UNREADABLE:
                is_found = False
            if not is_found:
                raise ServiceError(
                    f"{declaration.name}: the rows of {table.name} come from a database where the "
                    "records in their keys had other fields, or another order; restore that "
                    "database as a whole, as with pg_dump"
                )
