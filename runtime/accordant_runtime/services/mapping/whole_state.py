"""Reads all rows of the mapped variables. Only their decoded values stay in memory."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.mapping import queries
from accordant_runtime.services.mapping.layout import Variable
from accordant_runtime.services.sql.tables import Keys
from accordant_runtime.services.sql.transaction import Violation


def read_variables(declaration: Declaration, variables: Mapping[str, Variable]) -> dict[str, Any]:
    """Return the variables as the generated code holds them, in an open transaction.

    Raises `ServiceError`, which names a row that does not fit.
    """
    values = {name: _empty(variable, 0) for name, variable in variables.items()}
    for variable, keys, value in entries(declaration, variables.values()):
        _add(variable, values[variable.name], keys, value)
    return values


def entries(
    declaration: Declaration, variables: Iterable[Variable]
) -> Iterator[tuple[Variable, Keys, Any]]:
    """Yield the entries that have rows, a page at a time. Raises like `read_variables`."""
    wanted = [*variables]
    try:
        for table in dict.fromkeys(variable.table for variable in wanted):
            own = [variable for variable in wanted if variable.table is table]
            for row in (row for page in queries.pages(table, {}) for row in page):
                row_id = table.row_id(row)
                for variable in own:
                    yield variable, variable.keys_of(row_id), variable.read(row)
    except Violation as error:
        raise ServiceError(f"{declaration.name}: {error} ({error.detail})") from None


def _empty(variable: Variable, keys: int) -> Any:
    """Return a new collection for the part of a variable below so many keys."""
    return set() if variable.value is None and keys == len(variable.keys) - 1 else {}


def _add(variable: Variable, collection: Any, keys: Keys, value: object) -> None:
    for depth, key in enumerate(keys[:-1], 1):
        if key not in collection:
            collection[key] = _empty(variable, depth)
        collection = collection[key]
    if variable.value is None:
        collection.add(keys[-1])
    else:
        collection[keys[-1]] = value
