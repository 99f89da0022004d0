"""Rows with NULL in their key, which no operation sees and no claim covers.

That may be meant, as for a set of the codes that some users have. But a sum over a ledger whose old
rows have no key is simply wrong. Only the user knows which it is, and says so by `skip_null_keys`.
"""

from functools import reduce

from accordant_runtime.services.mapping.layout import MappedTable, Variable
from accordant_runtime.services.mapping.models import Misfit
from accordant_runtime.services.mapping.queries import Where, is_null
from accordant_runtime.services.mapping.statements import Infix


def check_searched(variable: Variable) -> None:
    """Raise `Misfit` if a search could leave out rows, now or later, without saying so."""
    table = variable.table
    if _columns(table) and not variable.skips_null_keys:
        raise Misfit(
            f"an operation searches `{variable.name}`, and would leave out the rows of "
            f"{table.stored.name} that have NULL in {_columns(table)}; make that NOT NULL, or if "
            f"such rows are no part of `{variable.name}`, give its `Rows` skip_null_keys=True"
        )


def unintended(variable: Variable) -> str | None:
    """Return a message with advice, if the variable leaves out rows without saying so."""
    table = variable.table
    if variable.skips_null_keys or not (count := _count(table)):
        return None
    return (
        f"`{variable.name}` leaves out {count:,} of the rows of {table.stored.name}, which have "
        f"NULL in {_columns(table)}; give each a key, or if they are no part of "
        f"`{variable.name}`, give its `Rows` skip_null_keys=True"
    )


def assumption(variable: Variable) -> str:
    """Return what the user states by `skip_null_keys`."""
    table = variable.table
    return (
        f"the rows of {table.stored.name} with NULL in {_columns(table) or 'their key'} are no "
        f"part of `{variable.name}`"
    )


def _count(table: MappedTable) -> int:
    tests = [is_null(column, holds=True) for column in table.key if column.stored.is_nullable]
    if not tests:
        return 0
    where = Where(table)
    where.conditions = [reduce(lambda left, right: Infix(left, "OR", right), tests)]
    return int(table.dialect.run([where.count()])[0][0][0])


def _columns(table: MappedTable) -> str:
    return " or ".join(column.stored.name for column in table.key if column.stored.is_nullable)
