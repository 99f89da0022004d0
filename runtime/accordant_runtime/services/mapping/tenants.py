"""Ties a service's own tables to one set of mapped tables, so that tenants never share them.

The identity records the table of each mapped variable, in `founding`. A node that maps another one
is another tenant, if the recorded table has the same columns. Otherwise a migration has renamed the
table, or moved the variable. The record omits the schema of the service's own tables, so a schema
can be renamed or cloned as a whole.
"""

import json
from collections.abc import Mapping
from typing import Final

import msgspec

from accordant_runtime.services.mapping.dialect import Dialect, TableName
from accordant_runtime.services.mapping.layout import Variable, columns_of
from accordant_runtime.services.mapping.models import Misfit
from accordant_runtime.services.stored_identity import Identity

_TABLE_OF: Final = "table of "


def recorded(identity: Identity, own_schema: str | None) -> dict[str, TableName]:
    """Return the tables of the variables, given the schema that has the identity."""
    entries = ((key, one) for key, one in identity.founding.items() if key.startswith(_TABLE_OF))
    found = {key.removeprefix(_TABLE_OF): json.loads(text) for key, text in entries}
    return {name: TableName(schema or own_schema, table) for name, (schema, table) in found.items()}


def with_tables(
    identity: Identity, variables: Mapping[str, Variable], dialect: Dialect
) -> Identity:
    """Return an identity that records the tables of the variables."""
    founding = dict(identity.founding)
    for name, variable in variables.items():
        schema, table = variable.table.stored.location
        is_beside = schema == dialect.own_schema()
        founding[_TABLE_OF + name] = json.dumps([None if is_beside else schema, table])
    return msgspec.structs.replace(identity, founding=founding)


def is_other_tenant(
    identity: Identity, variables: Mapping[str, Variable], dialect: Dialect
) -> bool:
    """Whether an identity is that of other tables. Raises `Misfit` if it has variables to share."""
    for name, theirs in recorded(identity, dialect.own_schema()).items():
        variable = variables.get(name)
        if variable is None or variable.table.stored.location == theirs:
            continue
        columns = [*variable.table.key, *(columns_of(variable.value) if variable.value else ())]
        names = {one.lower() for one in dialect.column_names(theirs)}
        if any(column.stored.name.lower() not in names for column in columns):
            continue
        for unmapped in (one for one in identity.variables if one not in identity.mapped_variables):
            raise Misfit(
                f"`{name}` is mapped to {variable.table.stored.location}, but the stored "
                f"`{unmapped}` belongs with {theirs}. Give each tenant its own SQLite file, or its "
                "own search path, as in ?options=-csearch_path%3Dtenant. If the data has moved, "
                f"drop or rename {theirs}, or its column {columns[-1].stored.name}"
            )
        return True
    return False
