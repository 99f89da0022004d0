"""What the user writes to put variables into the application's tables. fitting.py checks it."""

from __future__ import annotations

import sys
from collections.abc import Callable, Collection, Mapping
from dataclasses import KW_ONLY, dataclass
from typing import TYPE_CHECKING, Any, Final, Literal, Self, TypeAlias, get_args

if TYPE_CHECKING:
    from accordant_runtime.load import ModuleLike

SCHEME: Final = "tables"
"""The URL `tables:MODULE:NAME` stands for the `Tables` of that name."""

Rule: TypeAlias = Literal["audit", "guard", "models"]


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
    accept: Collection[str] = ()
    """The names of the model's code that operations may skip, and of triggers that they may fire.

    The error that asks for a name shows how to write it.
    """
    others_may: Collection[Literal["update", "delete"]] = ()
    """What other code may do to these rows through the ORM. The spec must declare those writes."""
    guarded_by: object = None
    """A mapped foreign key. Your own code locks the row it leads to, and so do operations."""


class Tables:
    """A service's place in the application's database: the `Rows` of some variables, by name.

    For SQLAlchemy, `database` is the engine or its URL. For Django it is an alias, and by default
    the one that the routers choose. Other variables get tables of their own in that database.
    """

    def __init__(self, database: object = None, /, **variables: Rows) -> None:
        self.database = database
        self.variables = variables
        self._migrated: set[str] = set()
        self._waived: set[Rule] = set()
        self._committed: dict[object, Any] = {}  # see locking/restores.py

    def add_models(self, module: ModuleLike, service: str, owner: Any) -> None:
        """Add the service's own tables to your schema, and guard the mapped columns from the ORM.

        `owner` is the label of a Django app, or SQLAlchemy's `MetaData`. Call it where your own
        models are defined. Your migrations then create those tables.
        """
        from accordant_runtime.load import load
        from accordant_runtime.services.mapping.own_models import declare
        from accordant_runtime.services.mapping.write_guard import protect
        from accordant_runtime.services.snapshots import Reading

        loaded: Any = load(module, prefer_imported=True)
        if service not in loaded.SERVICES:
            known = ", ".join(loaded.SERVICES) or "none"
            raise ValueError(f"{loaded.PROTOCOL} has no service {service!r}; it has {known}")
        if not isinstance(owner, str) and not hasattr(owner, "create_all"):
            raise TypeError("give `add_models` the label of a Django app, or a `MetaData`")
        declaration = Reading(loaded, service).provisional
        self._migrated |= declare(declaration, self.variables, owner)
        protect(declaration, self)

    def waive(self, *rules: Rule) -> Self:
        """Turn some safeguards off in this process, as for tests, and return this object.

        With `"audit"`, the service begins with whatever rows there are, also after a restore that
        precedes this call. With `"guard"`, the ORM may change and delete mapped rows. With
        `"models"`, Accordant creates its own tables, outside your schema.
        """
        if not rules or not set(rules) <= set(get_args(Rule)):
            raise ValueError(f"give `waive` some of {', '.join(map(repr, get_args(Rule)))}")
        self._waived.update(rules)
        if "audit" in rules:
            self._committed.clear()
        return self

    def __repr__(self) -> str:
        return f"Tables({', '.join(self.variables)})"  # the database's URL may have a password


def migrated_tables(tables: Tables) -> set[str]:
    """Return the names of the service's own tables that have models."""
    return tables._migrated


def is_waived(tables: Tables, rule: Rule) -> bool:
    """Whether the user has turned a safeguard off."""
    return rule in tables._waived


def committed_calls(tables: Tables) -> dict[object, Any]:
    """Return where `operations` remembers what it has committed."""
    return tables._committed


def is_of_django(model: object) -> bool:
    """Whether a model is Django's."""
    base = getattr(sys.modules.get("django.db.models"), "Model", None)
    return base is not None and isinstance(model, type) and issubclass(model, base)


def is_mapped(place: object) -> bool:
    """Whether a place is a `Tables`, or the URL of one."""
    return isinstance(place, Tables) or (isinstance(place, str) and place.startswith(f"{SCHEME}:"))
