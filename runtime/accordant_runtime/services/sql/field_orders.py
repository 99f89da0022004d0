"""The order of a record's fields in SQL rows, where the identity alone may not determine it.

A row's id has the fields of its key in the order in which they were first stored. The identity has
that order for the records that differ from it in the newest version (stored_values.py). Suppose
that v1 has `Seat(row, number)`, v2 swaps the fields, and v3 swaps them back. Then v3 needs no
entry, but v2 can still run, and without one it would look for each seat under the wrong id.

So from the third version on, once any type has changed, every record has an entry. Accordant 0.2.0
did not keep that rule, and its databases are recognized by the missing entries. The newest version
adds them, after checking that no row has a wrong id. Until then the previous one is refused.
"""

from collections.abc import Iterator
from itertools import chain
from typing import Final

import msgspec

from accordant_runtime.codec import CodecError
from accordant_runtime.services import stored_values
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import stored_variables
from accordant_runtime.services.sql.tables import Table, tables_of
from accordant_runtime.services.sql.transaction import Database, pages
from accordant_runtime.services.stored_identity import Fields, Identity
from accordant_runtime.types import TupleShape
from accordant_runtime.versions import upgrade_from

_PAGE: Final = 10_000
"""The number of rows that are checked at a time."""


def with_all_orders(declaration: Declaration, identity: Identity) -> Identity:
    """Return the identity with the entries that it lacks. Raises `ServiceError`.

    Only the newest version knows them: a record without an entry is stored in its order.
    """
    missing = dict(_missing(declaration, identity))
    if not missing:
        return identity
    if identity.versions[-1] != declaration.module.SPEC_SHA256:
        if _has_first_orders(declaration, identity, *missing):
            return identity
        raise ServiceError(
            f"{declaration.name}: an earlier Accordant has not recorded the order of the fields in "
            f"`{min(missing)}`, and only the newest version of the spec knows it. Start a node of "
            f"version {identity.versions[-1][:12]} with this Accordant once, and then this node"
        )
    records = {name: identity.records_of(name) | paths for name, paths in missing.items()}
    return msgspec.structs.replace(identity, records={**(identity.records or {}), **records})


def check_ids(
    database: Database, declaration: Declaration, before: Identity, after: Identity
) -> None:
    """Raise `ServiceError` if a row was written with a wrong order while `before` lacked it."""
    if after.versions[-1] != declaration.module.SPEC_SHA256:
        return
    tables = tables_of(declaration, after)
    for variable, _ in _missing(declaration, before):
        table = tables.get(variable)  # a mapped variable has none
        if table and stored_values.unrecorded(TupleShape(table.keys), {}):
            _check_table(database, declaration, table)


def _missing(
    declaration: Declaration, identity: Identity
) -> Iterator[tuple[str, dict[str, Fields]]]:
    """Yield the variables of the newest version that lack entries, with this module's orders."""
    if len(identity.versions) < 3 or identity.records is msgspec.UNSET:
        return
    for variable in stored_variables(declaration):
        shape = declaration.variables[variable]
        paths = stored_values.unrecorded(shape, identity.records_of(variable))
        if paths and variable in identity.variables:
            yield variable, paths


def _has_first_orders(declaration: Declaration, identity: Identity, *variables: str) -> bool:
    """Whether this module is the second of three versions, and never needed a missing entry."""
    upgrade = upgrade_from(declaration.module, identity.versions[0])
    if upgrade is None or len(identity.versions) != 3:
        return False
    for variable in set(variables).intersection(upgrade.kept(declaration.name)):
        role = upgrade.old.ROLES[declaration.name]
        first = upgrade.up.source.variables(role)[role.VARIABLES[variable]]
        own = declaration.variables[variable]
        needed = stored_values.grown(declaration.module, first, own, {})
        if needed.keys() - identity.records_of(variable).keys():
            return False
    return True


def _check_table(database: Database, declaration: Declaration, table: Table) -> None:
    for stored, key, _ in chain.from_iterable(pages(database, table.name, _PAGE)):
        try:
            right = table.id(table.decode_keys(key))
        except CodecError, ValueError:
            continue  # the call that reads this row reports it
        if right != stored:
            raise ServiceError(
                f"{declaration.name}: an earlier Accordant has stored the key {key} in the table "
                f"{table.name} under the id '{stored}', where other versions of the spec do not "
                f"find it. Stop all nodes, and change that id to '{right}'. If a row has that id "
                "already, the key was stored twice: keep one of the rows"
            )
