"""What a node logs about mapped tables when it starts."""

from collections.abc import Mapping
from typing import Any, Final

from accordant_runtime.services.mapping.layout import MappedTable, Variable, columns_of
from accordant_runtime.services.mapping.searching.search_queries import Translator
from accordant_runtime.services.mapping.usage import Scan, Usage

_OF_ALL_ROWS: Final = {
    "size": "it counts all rows; keep the count in a variable",
    "sum": "it adds up all rows; keep the total in a variable",
}


def log_notices(
    logger: Any,
    service: str,
    variables: Mapping[str, Variable],
    translators: Mapping[int, Translator],
    usage: Usage,
) -> None:
    """Warn once of each operation that reads a whole table."""
    whole: dict[tuple[str, MappedTable], str] = {}
    for scan in usage.scans:
        variable = variables.get(scan.variable)
        if variable is not None and (advice := _advice(scan, variable, translators)):
            whole.setdefault((scan.operation, variable.table), advice)
    for (operation, table), advice in whole.items():
        logger.warning(
            "operation reads a whole table",
            operation=f"{service}.{operation}",
            table=table.stored.name,
            advice=advice,
        )


def _advice(scan: Scan, variable: Variable, translators: Mapping[int, Translator]) -> str | None:
    """Return how to avoid reading the whole table; None if an index of the database does."""
    table = variable.table
    columns = [column for part in variable.keys[: scan.keys] for column in columns_of(part)]
    search = scan.search
    is_query = search is not None and translators.keys() >= set(search.indexes)
    for one in map(translators.__getitem__, search.indexes if search and is_query else ()):
        if any(own is not table for own, _ in one.selected_by):
            stored = ((own.stored, column.stored) for own, column in one.selected_by)
            lacking = (column for own, column in stored if column.name not in own.indexed)
            return next((f"add an index on {column.label}" for column in lacking), None)
        selecting = one.columns if one.is_exact or one.selected_by else ()
        columns += [column for column in selecting if column in table.positions]
        is_query &= one.is_exact
    names = [*dict.fromkeys(column.stored.name for column in columns)]
    if names:
        is_served = not table.stored.indexed.isdisjoint(names)
        return None if is_served else f"add an index on ({', '.join(names)})"
    if search is None:
        return "select its rows by an equality; `accordant check` shows the line"
    if not is_query:
        return (
            "its search cannot become a query; let it compare a plain column with a value, for "
            "equality"
        )
    return _OF_ALL_ROWS.get(search.kind)
