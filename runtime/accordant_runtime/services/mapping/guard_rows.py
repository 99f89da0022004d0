"""Finds the table whose rows guard the groups of a mapped one. locking/row_locks.py locks them."""

from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.mapping.dialect import quoted
from accordant_runtime.services.mapping.layout import Guard, MappedTable
from accordant_runtime.services.mapping.library import Library
from accordant_runtime.services.mapping.models import Misfit
from accordant_runtime.services.mapping.rows import Rows


def add_guard(declaration: Declaration, table: MappedTable, rows: Rows, library: Library) -> None:
    """Give a table the guard that some of its `rows` name. Raises `Misfit`."""
    if not getattr(declaration.module.ROLES[declaration.name], "PUBLIC", ()):
        raise Misfit("only a service with a `public operation` takes locks; take it out")
    stored, dialect = table.stored, table.dialect
    given = rows.guarded_by
    name = given if isinstance(given, str) else library.field_name(rows.model, given)
    field = library.describe(rows.model).fields.get(name or "")
    columns = {column.stored.name: column for column in table.positions}
    if field is None or field.column not in columns:
        raise Misfit(f"name a foreign key among the mapped columns: {', '.join(columns)}")
    column = columns[field.column]
    own = dialect.partitions(stored.location)
    references = [
        one
        for one in dialect.references([stored.schema])
        if one.table in own and [c.lower() for c in one.columns] == [field.column.lower()]
    ]
    if not references or column.field.uses_sql:
        raise Misfit(
            f"the database has no foreign key on {column.stored.label} alone, so no row is known "
            "to guard its values; add that constraint"
        )
    if table.guard is not None and table.guard.column is not column:
        raise Misfit(f"{table.guard.column.stored.label} guards its rows already; name only one")
    # A partitioned target has a further reference for each partition.
    reference = max(references, key=lambda one: (len(dialect.partitions(one.target)), one.target))
    target = ".".join(map(quoted, filter(None, reference.target)))
    table.guard = Guard(stored.sql, column, target, reference.referenced[0])
