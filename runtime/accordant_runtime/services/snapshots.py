"""Reading the state of a service as it was at one moment, without changing its place.

Unlike a node, a reader creates, upgrades and records nothing, and needs only the right to read.
Each kind of place has a function `read`, which gets a `Reading`.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Final, NamedTuple

from accordant_runtime.codec import CodecError
from accordant_runtime.contract import Module, NodeId, Role, Write
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.declaration import Declaration, declared_with
from accordant_runtime.services.identity import (
    NODES_OF,
    Identity,
    check_group,
    check_unmapped,
    parse_identity,
)
from accordant_runtime.services.sql.tables import Keys, Table, table_name, tables_of
from accordant_runtime.services.sql.transaction import Result, Statement

UNREADABLE: Final = (CodecError, ValueError, TypeError)
"""What decoding a damaged row raises."""

type Select = Callable[[str, str, str], Result]
"""Returns the rows for a table, some columns and a condition. Its calls share a transaction."""


class Snapshot(NamedTuple):
    """A transaction that only reads. `is_used` is whether it finds the service's own table."""

    run: Callable[[Sequence[Statement]], list[Result]]
    select: Select
    is_used: bool


class Reading:
    """The service `name` of a module, whose parameters and constants only its place knows.

    `provisional` serves for names and types until `declared` has returned the real declaration.
    Relative paths start from `directory`.

    A reader adds to `problems` why the state that it returns may not be the one that matters, with
    advice. No audit passes then. It adds to `assumptions` what the user has declared instead.
    If the service's first start waits for an audit, `record_audit` stores that this state has
    passed one, with some parameters and constants as JSON. It raises `ServiceError`.
    """

    def __init__(self, module: Module, name: str, directory: Path = Path()) -> None:
        self.directory = directory
        self.problems: list[str] = []
        self.assumptions: list[str] = []
        self.record_audit: Callable[[Mapping[str, object]], None] | None = None
        nodes = {module.CLUSTER_FIELDS[role]: (role,) for role in module.ROLES}
        self.provisional = Declaration(module, name, SimpleNamespace(**nodes))

    def declared(
        self, stored: str | bytes | None, nodes: Mapping[str, Sequence[NodeId]] | None = None
    ) -> tuple[Declaration, Identity]:
        """Return the service with the `stored` identity's values. Raises `ServiceError`."""
        module = self.provisional.module
        name = self.provisional.name
        if stored is None:
            raise ServiceError(
                f"{name}: its URL leads to no state of {module.PROTOCOL}.{name}; give the URL that "
                "its nodes have used"
            )
        identity = parse_identity(name, stored)
        if (identity.protocol, identity.service) != (module.PROTOCOL, name):
            raise ServiceError(
                f"{name}: its URL leads to the state of {identity.protocol}.{identity.service}; "
                "give that module and service, or another URL"
            )
        check_group(self.provisional, identity)
        if (version := identity.versions[-1]) != module.SPEC_SHA256:
            raise ServiceError(
                f"{name}: its state belongs to version {version[:12]} of the spec, and this is "
                f"{module.SPEC_SHA256[:12]}; give the newest module that a node has run on it"
            )
        founders = {r: identity.founding.get(NODES_OF + r, r).split() for r in module.ROLES}
        try:
            return declared_with(
                module, name, identity.admitted[version], nodes or founders
            ), identity
        except (*UNREADABLE, KeyError) as error:
            raise ServiceError(f"{name}: its recorded constants do not fit: {error}") from None

    def of_tables(self, select: Select, *, is_used: bool) -> Role:
        """Return the state in a database, which `is_used` if it has the service's own table."""
        declaration, identity = self.declared(self.stored_identity(select) if is_used else None)
        check_unmapped(identity)
        return self.of_variables(select, declaration, identity)

    def stored_identity(self, select: Select) -> str | None:
        """Return the text of the identity in the service's own table."""
        rows = select(table_name(self.provisional), "value", "id = 'identity'")
        return rows[0][0] if rows else None

    def of_variables(self, select: Select, declaration: Declaration, identity: Identity) -> Role:
        """Return the state in the tables of the variables."""
        # Decoding comes last, since a server ends a transaction that is idle for long.
        tables = tables_of(declaration, identity).values()
        stored = {table: self.fetched(select, table) for table in tables}
        writes: list[Write] = []
        for table in tables:
            try:
                decoded = self.decoded(table, stored.pop(table))
                writes += (declaration.module.Write(table.variable, *row) for row in decoded)
            except UNREADABLE as error:
                raise ServiceError(
                    f"{declaration.name}: a row of {table.name} is damaged ({error}); restore it"
                ) from None
        return declaration.code(writes)

    def fetched(self, select: Select, table: Table) -> Result:
        """Return the rows of a variable's table, for `decoded`."""
        return select(table.name, "key, value", "1 = 1")

    def decoded(self, table: Table, rows: Result) -> Iterator[tuple[Keys, Any]]:
        """Yield the keys and the value of each row. Raises one of `UNREADABLE`."""
        return (table.decode(*row) for row in rows)
