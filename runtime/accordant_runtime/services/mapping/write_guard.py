"""Keeps the application's ORM from changing or deleting the rows of mapped variables.

The proof covers only operations, and an object that was loaded before a call would undo that call.
django_guard.py and sqlalchemy_guard.py intercept the statements. Rows can still be created.
"""

from collections.abc import Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass
from importlib import import_module
from typing import Literal, Protocol

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.mapping.fitting import given_columns
from accordant_runtime.services.mapping.models import Misfit
from accordant_runtime.services.mapping.rows import Rows, is_of_django


class Place(Protocol):
    """What a guard reads of a `Tables`."""

    database: object
    variables: dict[str, Rows]


@dataclass(frozen=True)
class Guard:
    """Protects a `variable` of a `service`, which is in some `columns` of one table.

    `waived` is the set of the safeguards that are off, to which the user may still add.
    """

    service: str
    variable: str
    tables: Place
    columns: Collection[str]
    waived: Collection[str]

    @property
    def is_on(self) -> bool:
        """Whether the user has not waived it."""
        return "guard" not in self.waived

    def forbids(self, write: Literal["update", "delete"]) -> bool:
        """Whether other code must not make such a write."""
        return write not in self.tables.variables[self.variable].others_may

    def update_error(self, table: str, column: str) -> ServiceError:
        """Return the error for a change of a column."""
        return ServiceError(
            f"{table}.{column} holds `{self.variable}` of {self.service}, so only operations may "
            "change it. Call one, and make the field read-only in forms; if the spec declares this "
            'write, give its `Rows` others_may=["update"]'
        )

    def delete_error(self, table: str) -> ServiceError:
        """Return the error for a deletion."""
        return ServiceError(
            f"{table} holds `{self.variable}` of {self.service}, so only operations may delete its "
            "rows. Call one; if the spec declares this deletion, give its `Rows` "
            'others_may=["delete"]'
        )

    def revival_error(self, table: str) -> ServiceError:
        """Return the error for writing back an object whose row is gone."""
        return ServiceError(
            f"this object's row of {table} has been deleted, and storing it again would change "
            f"`{self.variable}` of {self.service}. Discard the object, or create a new one"
        )


def protect(declaration: Declaration, tables: Place, waived: Collection[str]) -> None:
    """Guard the mapped variables in this process, in place of an earlier mapping of theirs."""
    for name, rows in tables.variables.items():
        library = "django" if is_of_django(rows.model) else "sqlalchemy"
        with suppress(Misfit, ModuleNotFoundError):  # the start reports what is wrong
            guards = import_module(f"{__package__}.{library}_guard")
            given = given_columns(declaration, name, rows)
            columns = guards.column_names(rows.model, given)
            guards.add(rows.model, Guard(declaration.name, name, tables, columns, waived))


def check_update(guards: Iterable[Guard], table: str, columns: Collection[str]) -> None:
    """Raise `ServiceError` if one of some columns must not be changed."""
    for guard in guards:
        for column in guard.columns if guard.forbids("update") else ():
            if column in columns:
                raise guard.update_error(table, column)
