"""Models for the tables of a mapped service, which only the application's migrations create.

They describe the tables of sql/tables.py as they are, so they serve for a variable of any type, and
for a database that has those tables already. The identity is in one of them, so a dump records its
version, and a flush takes the service back to before its first start.
"""

from __future__ import annotations

from collections.abc import Collection
from importlib import import_module
from itertools import chain
from typing import Any, Final

from accordant_runtime.contract import Role
from accordant_runtime.services import stored_values
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.snapshots import UNREADABLE, Reading, Select
from accordant_runtime.services.sql.table_names import table_names
from accordant_runtime.services.sql.tables import tables_of
from accordant_runtime.services.sql.transaction import Database, pages
from accordant_runtime.services.stored_identity import MAPPED_FORMAT, Identity
from accordant_runtime.types import TupleShape

MARK: Final = "accordant"
"""The key in the `info` of such a table of SQLAlchemy."""

_PAGE: Final = 10_000


def declare(declaration: Declaration, mapped: Collection[str], owner: Any) -> set[str]:
    """Add models to Django's app of a label, or tables to a `MetaData`. Return their names."""
    names = table_names(declaration, prefixed=True, mapped=mapped)
    suffixes = {table: f"_{variable}" for variable, table in names.variables.items()}
    for table, suffix in {names.own: "Metadata", names.outputs: "Outputs", **suffixes}.items():
        if isinstance(owner, str):
            _django_model(f"{declaration.module.PROTOCOL}{declaration.name}{suffix}", table, owner)
        else:
            _sqlalchemy_table(table, owner)
    return {*names.basic}


def _django_model(name: str, table: str, app_label: str) -> None:
    from accordant_runtime.django_fields import RowId

    models = import_module("django.db.models")
    options = {"app_label": app_label, "db_table": table, "default_permissions": ()}
    fields = {"id": RowId(primary_key=True), "key": models.TextField(), "value": models.TextField()}
    members = {**fields, "Meta": type("Meta", (), options), "__module__": __name__}
    type(name, (models.Model,), members)


def _sqlalchemy_table(name: str, metadata: Any) -> None:
    sql = import_module("sqlalchemy")
    bytewise = sql.Text().with_variant(sql.Text(collation="C"), "postgresql")
    sql.Table(
        name,
        metadata,
        sql.Column("id", bytewise, primary_key=True),
        sql.Column("key", sql.Text, nullable=False),
        sql.Column("value", sql.Text, nullable=False),
        schema=sql.schema.BLANK_SCHEMA,  # the search path decides, as for the identity
        info={MARK: True},
        keep_existing=True,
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
