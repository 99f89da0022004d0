"""The SQL indexes by which a query on a view finds a key (docs/reference/runtime/databases.md).

The database keeps them right, whoever writes, and no node reads one. A name has the digest of its
index's definition. Building one holds up all writes, so a node leaves large tables to a person.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.engines.postgresql_session import identifier
from accordant_runtime.services.sql.tables import digest, tables_of, variable_table
from accordant_runtime.services.sql_views.view_dialects import Dialect, Run
from accordant_runtime.services.sql_views.view_queries import index_columns
from accordant_runtime.services.stored_identity import Identity

MOST_ROWS = 50_000
"""One start builds the indexes of so many rows."""

_PREFIX: Final = "view$"


class IndexPlan(NamedTuple):
    """The statement of each index to create or drop, by its name, and those for large tables."""

    changes: dict[str, str]
    postponed: list[str]


def plan_indexes(
    run: Run, dialect: Dialect, declaration: Declaration, identity: Identity
) -> IndexPlan:
    """Compare the indexes with those that the views need, in an open transaction."""
    own = {
        variable_table(declaration, variable, prefixed=identity.is_prefixed)
        for variable in (*identity.variables, *identity.removed)
    }
    found = {
        name for name, table in dialect.indexes(run) if name.startswith(_PREFIX) and table in own
    }
    plan = IndexPlan({}, [])
    wanted = set[str]()
    rows_left = MOST_ROWS
    for variable, table in tables_of(declaration, identity).items():
        columns = index_columns(declaration, table, identity.records_of(variable), dialect)
        creations = _creations(dialect, table.name, columns) if columns else {}
        wanted.update(creations)
        missing = {name: text for name, text in creations.items() if name not in found}
        if not missing:
            continue
        first_rows = f"SELECT 1 FROM {dialect.name(table.name)} LIMIT {rows_left + 1}"
        [[(rows,)]] = run([(f"SELECT count(*) FROM ({first_rows}) AS r", ())])
        if int(rows) > rows_left:
            plan.postponed.extend(map(dialect.by_hand, missing.values()))
        else:
            rows_left -= int(rows)
            plan.changes.update(missing)
    plan.changes.update({name: f"DROP INDEX {dialect.name(name)}" for name in found - wanted})
    return plan


def _creations(dialect: Dialect, table: str, columns: Sequence[str]) -> dict[str, str]:
    """Return the statements that create a table's indexes, by their names."""
    creations = {}
    for definition in dialect.index_definitions(columns):
        name = _PREFIX + digest(f"{table} {definition}")[:32]
        creations[name] = f"CREATE INDEX {identifier(name)} ON {dialect.name(table)} {definition}"
    return creations
