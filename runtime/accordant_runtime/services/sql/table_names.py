"""The names of all tables of a service, and whether they share a prefix.

Before the format 4, every name with a hash began with `_`, so a dump by the service's prefix
left those tables out. A service that has such a table keeps its names, which queries and grants
use, and therefore the format 3.

See docs/reference/runtime/databases.md.
"""

from collections.abc import Collection
from typing import NamedTuple

import msgspec

from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import stored_variables
from accordant_runtime.services.sql.tables import table_name, variable_table
from accordant_runtime.services.sql_views.views import view_name
from accordant_runtime.services.stored_identity import UNPREFIXED_FORMAT, Identity


class TableNames(NamedTuple):
    """The tables of a module's service. `indexes` and `commits` exist only once it is indexed."""

    own: str
    outputs: str
    variables: dict[str, str]
    indexes: str
    commits: str

    @property
    def basic(self) -> list[str]:
        """The tables that always exist, the service's own first."""
        return [self.own, self.outputs, *self.variables.values()]


def table_names(
    declaration: Declaration, *, prefixed: bool, mapped: Collection[str] = ()
) -> TableNames:
    """Return the names in a place that is `prefixed` or not. `mapped` variables have no table."""
    return TableNames(
        table_name(declaration),
        table_name(declaration, "_outputs", prefixed=prefixed),
        {
            variable: variable_table(declaration, variable, prefixed=prefixed)
            for variable in stored_variables(declaration)
            if variable not in mapped
        },
        table_name(declaration, "indexes$", prefixed=prefixed),
        table_name(declaration, "commits$", prefixed=prefixed),
    )


def with_format(declaration: Declaration, before: Identity | None, after: Identity) -> Identity:
    """Return the identity `after` in the newest format under which no existing name changes."""
    if before is not None and not before.is_prefixed and _depends_on_prefix(declaration, before):
        return msgspec.structs.replace(after, format=UNPREFIXED_FORMAT)
    return after.migrated()


def _depends_on_prefix(declaration: Declaration, identity: Identity) -> bool:
    def names(*, prefixed: bool) -> list[str]:
        tables = table_names(declaration, prefixed=prefixed)
        found = [tables.outputs, tables.indexes] if identity.is_indexed else [tables.outputs]
        for variable in (*identity.variables, *identity.removed):
            found.append(variable_table(declaration, variable, prefixed=prefixed))
            found.append(view_name(declaration, identity, variable, prefixed=prefixed))
        return found

    return names(prefixed=True) != names(prefixed=False)
