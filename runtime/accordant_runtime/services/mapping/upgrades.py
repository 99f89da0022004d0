"""Whether two versions of a spec can run together on the application's tables.

The proof of a rolling upgrade assumes that a version leaves alone what it does not know. But a row
that it creates or deletes has all columns, and a deletion may cascade.

An added field is harmless if a new row gets its default. The proof shows that the old version never
reads, changes or deletes a row with another value there.
"""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, Final

from accordant_runtime.plain_json import PlainCodec
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.dialect import Dialect, Wire
from accordant_runtime.services.mapping.layout import Group, Part, Variable, spread
from accordant_runtime.services.stored_identity import Identity
from accordant_runtime.services.stored_values import by_class, field_names
from accordant_runtime.types import ClassShape

_CONSTANT: Final = re.compile(r"\(?(-?[\w.]+|'([^']|'')*')\)?(::[\w .\"]+)?")


def obstacle(
    declaration: Declaration, variables: Mapping[str, Variable], before: Identity, after: Identity
) -> str | None:
    """Return what makes a rolling upgrade unsound, if this is one."""
    if before.versions == after.versions or len(after.admitted) == 1:
        return None
    if before.takes_locks != after.takes_locks:
        return "only one of the versions offers operations, and so takes locks"
    shared = _shared_with_older(declaration, variables, before, after)
    return shared and f"the versions would change `{shared}` for each other through its rows"


def _shared_with_older(
    declaration: Declaration, variables: Mapping[str, Variable], before: Identity, after: Identity
) -> str | None:
    """The columns of a variable that is gone are unknown, so it may be anywhere."""
    old = [name for name in before.variables if name in before.mapped_variables]
    for name in old:
        if name not in variables:
            return name
        variable = variables[name]
        for column, default in _added_columns(declaration, variable, before, after):
            if column in variable.table.key or not _gets(column, default, variable.table.dialect):
                return name
    tables = {variables[name].table for name in old}
    may_cascade = any(table.no_delete for table in tables)
    for name, variable in variables.items():
        if name not in old and (may_cascade or variable.table in tables):
            return name
    return None


def _added_columns(
    declaration: Declaration, variable: Variable, before: Identity, after: Identity
) -> Iterator[tuple[Column, Any]]:
    """Yield the columns of the fields that an upgrade adds, each with its default in the spec."""
    shape = declaration.variables[variable.name]
    known, grown = (by_class(shape, one.records_of(variable.name)) for one in (before, after))
    plain = PlainCodec(declaration.module)
    parts: list[Part | None] = [*variable.keys, variable.value]
    for group in (part for part in parts if isinstance(part, Group)):
        parts += group.parts
        record = group.shape
        if not isinstance(record, ClassShape) or record.make not in grown:
            continue
        added = grown[record.make].added
        earlier = known[record.make].added if record.make in known else {}
        for name, type_, part in zip(field_names(record), record.parts, group.parts, strict=True):
            if name in added and name not in earlier:
                yield from spread(part, plain.decode(type_, added[name]))


def _gets(column: Column, value: Any, dialect: Dialect) -> bool:
    """Whether a row that is created without a column has a value there, unless it is refused.

    The old version's model may have the column, or leave it to the database.
    """
    stored, field = column.stored, column.field
    if field.has_sql_default or field.uses_sql or field.on_update or field.has_sql_update:
        return False
    forms: list[Wire] = []
    if stored.default_sql is None or stored.default_sql.upper().startswith("NULL"):
        forms += [None] if stored.is_nullable else []
    elif _CONSTANT.fullmatch(stored.default_sql):
        query = f"SELECT CAST({stored.default_sql} AS {stored.type or 'blob'})"
        forms += dialect.run([(query, ())])[0][0]
    else:
        return False
    with suppress(Exception):  # the application's code may raise anything
        if field.default is not None:
            default = field.default()
            forms.append(None if default is None else dialect.wire(default))
        return all(column.decode(form) == value for form in forms)
    return False
