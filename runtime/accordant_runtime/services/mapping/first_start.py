"""A service begins only in a state that its proof covers: the initial one, or one that was audited.

An audit that passes before the first start stores a digest of the rows that it has read, in the
service's own table. The first start compares that with the rows as they are then.
A further tenant that shares this table has a row of its own there, which also records its start.
"""

import json
from collections.abc import Collection, Iterable, Iterator, Mapping
from hashlib import sha256
from typing import Any, Final

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.mapping.layout import Variable
from accordant_runtime.services.mapping.whole_state import entries, read_variables
from accordant_runtime.services.sql.tables import table_name
from accordant_runtime.services.sql.transaction import Database, pages, statement

AUDIT: Final = "audit"
"""The id of the row with the digest. Its key has the parameters and constants that were given."""
STARTED: Final = "true"
"""The value in a further tenant's row, once that has started."""

_PAGE: Final = 10_000


def state_digest(
    declaration: Declaration, values: Mapping[str, Any], initial: Mapping[str, object]
) -> str:
    """Return the digest of a version of the spec with some values, whatever their order.

    An entry that has its map's `initial` value is as good as none.
    """

    def hashed(name: str, value: object, path: str) -> int:
        if isinstance(value, dict):
            return sum(hashed(name, inner, f"{path} {key!r}") for key, inner in value.items())
        if isinstance(value, set):
            return sum(_hash(f"{path} {element!r}") for element in value)
        return 0 if name in initial and value == initial[name] else _hash(f"{path} {value!r}")

    total = sum(hashed(name, value, name) for name, value in values.items())
    return f'"{total + _hash(declaration.module.SPEC_SHA256):x}"'


def _hash(text: str) -> int:
    return int.from_bytes(sha256(text.encode()).digest())


def check_audited(
    declaration: Declaration,
    database: Database,
    variables: Mapping[str, Variable],
    own_tables: Collection[str],
    audit: str = AUDIT,
) -> None:
    """Raise `ServiceError` unless the mapped `variables` and some existing tables may be used."""
    name, own = declaration.name, table_name(declaration)

    def rows(table: str) -> Iterator[tuple[str, ...]]:
        return (row for page in pages(database, table, _PAGE) for row in page)

    others = sorted(set(own_tables) - {own})
    used = next(_with_rows(declaration, variables.values()), None)
    used = used or next((table for table in others if any(rows(table))), None)
    if used is None:
        return
    found = own in own_tables and database.run([statement(database, "get", own, [audit])])[0]
    problem = f"{used} has rows that the proof may not cover"
    if found:
        database.run([statement(database, "changing", own)])  # which lifts the limits on time
        values = read_variables(declaration, variables)
        values |= {table: {row[0]: row[2] for row in rows(table)} for table in others}
        initial = {name: variable.initial for name, variable in variables.items()}
        assumed, settings = json.loads(found[0][0]), json.loads(declaration.settings)
        problem = "the rows or the spec have changed since the audit"
        if different := [key for key in assumed if assumed[key] != settings.get(key)]:
            problem = f"the audit has assumed another value of `{different[0]}`"
        elif found[0][1] == state_digest(declaration, values, initial):
            return
    raise ServiceError(
        f"{name} has no record of a start in this database, and {problem}. Stop other writers and "
        f"run `accordant audit SPEC {name} tables:MODULE:NAME`; in tests, call "
        '`tables.waive("audit")`'
    )


def tenant_row(variables: Mapping[str, Variable]) -> str:
    """Return the id of a further tenant's row."""
    tables = sorted({str(variable.table.stored.location) for variable in variables.values()})
    return f"{AUDIT} {_hash(repr(tables)):x}"


def start_tenant(
    declaration: Declaration, database: Database, variables: Mapping[str, Variable], *, audits: bool
) -> bool:
    """Record the start of a further tenant, and return whether it is the first one.

    Raises `ServiceError`, as `check_audited` does.
    """
    own, row = table_name(declaration), tenant_row(variables)
    [found] = database.run([statement(database, "get", own, [row])])
    if found and found[0][1] == STARTED:
        return False
    if audits:
        check_audited(declaration, database, variables, [own], row)
    database.run([statement(database, "put", own, [row], ["null"], [STARTED])])
    return True


def check_added(declaration: Declaration, variables: Iterable[Variable]) -> None:
    """Raise `ServiceError` unless the variables that an upgrade adds have their initial values."""
    for variable in variables:
        for table in _with_rows(declaration, [variable]):
            raise ServiceError(
                f"{declaration.name}: this version maps {table}, which has rows with entries of "
                f"the new `{variable.name}`, and the proof of the upgrade assumes its initial "
                'value. Start once with `tables.waive("audit")`, and then run `accordant audit`'
            )


def _with_rows(declaration: Declaration, variables: Iterable[Variable]) -> Iterator[str]:
    """Yield a table's name for each entry that differs from its initial value."""
    for variable, _, value in entries(declaration, variables):
        if variable.is_owner or value != variable.initial:
            yield variable.table.stored.name
