"""What the user writes to put variables into the application's tables. fitting.py checks it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from accordant_runtime.load import ModuleLike

SCHEME: Final = "tables"
"""The URL `tables:MODULE:NAME` stands for the `Tables` of that name."""


@dataclass(frozen=True)
class Converted:
    """A column whose values are converted in a way that its type does not determine."""

    column: object
    """The name of the column, or the model's attribute."""
    _: KW_ONLY
    places: int | None = None
    """The `int` is a decimal column's value with so many places: with 2, it counts cents."""
    members: Mapping[str, object] | None = None
    """The column's value for each member of an enum, by its name in the spec."""
    truncate: bool = False
    """A timestamp with a fraction of a millisecond is read without it, instead of being refused."""
    read: Callable[[Any], Any] | None = None
    """Returns the spec's value for the model's. It must undo `write`, or the call is refused."""
    write: Callable[[Any], Any] | None = None
    """Returns the model's value for the spec's. It must undo `read`, or the call is refused."""


@dataclass(frozen=True)
class Rows:
    """The rows that hold one variable. A column is its name, its attribute, or a `Converted`."""

    model: object
    """A model of Django, or a `Table` or a declarative class of SQLAlchemy."""
    _: KW_ONLY
    key: object = None
    """The column of the key or element, or a tuple of columns. The default is the primary key."""
    value: object = None
    """The column of the value.

    For a record, it is a dict with the columns of those fields whose names differ from the model's.
    """
    skip_null_keys: bool = False
    """Rows with NULL in their key are meant to be no part of the variable."""


class Tables:
    """A service's place in the application's database: the `Rows` of some variables, by name.

    For SQLAlchemy, `database` is the engine or its URL. For Django it is an alias, and by default
    the one that the routers choose. Other variables get tables of their own in that database.
    """

    def __init__(self, database: object = None, /, **variables: Rows) -> None:
        self.database = database
        self.variables = variables
        self._migrated: set[str] = set()

    def add_models(self, module: ModuleLike, service: str, owner: Any) -> None:
        """Give the other variables of a service models, whose tables your migrations then create.

        `owner` is the label of a Django app, or SQLAlchemy's `MetaData`. Call it where your own
        models are defined.
        """
        from accordant_runtime.load import load
        from accordant_runtime.services.mapping.own_models import declare
        from accordant_runtime.services.snapshots import Reading

        loaded: Any = load(module, prefer_imported=True)
        if service not in loaded.SERVICES:
            known = ", ".join(loaded.SERVICES) or "none"
            raise ValueError(f"{loaded.PROTOCOL} has no service {service!r}; it has {known}")
        if not isinstance(owner, str) and not hasattr(owner, "create_all"):
            raise TypeError("give `add_models` the label of a Django app, or a `MetaData`")
        declaration = Reading(loaded, service).provisional
        others = [name for name in declaration.variables if name not in self.variables]
        self._migrated |= declare(declaration, others, owner)

    def __repr__(self) -> str:
        return f"Tables({', '.join(self.variables)})"  # the database's URL may have a password


def migrated_tables(tables: Tables) -> set[str]:
    """Return the names of the service's own tables that have models."""
    return tables._migrated


def is_mapped(place: object) -> bool:
    """Whether a place is a `Tables`, or the URL of one."""
    return isinstance(place, Tables) or (isinstance(place, str) and place.startswith(f"{SCHEME}:"))
