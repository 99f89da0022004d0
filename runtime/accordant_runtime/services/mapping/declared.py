"""What the user writes to put a service into the application's database."""

from typing import Any, Final, Literal, Self, get_args

from accordant_runtime.libraries import require_supported
from accordant_runtime.services.connection import ServiceError
lazy from accordant_runtime.load import ModuleLike, load
lazy from accordant_runtime.services.declaration import Declaration
lazy from accordant_runtime.services.mapping.own_models import declare
lazy from accordant_runtime.services.mapping.rows import Rows
lazy from accordant_runtime.services.mapping.write_guard import protect
lazy from accordant_runtime.services.snapshots import Reading

SCHEME: Final = "tables"
"""The URL `tables:MODULE:NAME` stands for the `Tables` of that name."""

Rule = Literal["audit", "guard", "models"]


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
        loaded: Any = load(module, prefer_imported=True)
        if service not in loaded.SERVICES:
            known = ", ".join(loaded.SERVICES) or "none"
            raise ValueError(f"{loaded.PROTOCOL} has no service {service!r}; it has {known}")
        if not isinstance(owner, str) and not hasattr(owner, "create_all"):
            raise TypeError("give `add_models` the label of a Django app, or a `MetaData`")
        require_supported("django" if isinstance(owner, str) else "sqlalchemy", ServiceError)
        declaration = Reading(loaded, service).provisional
        self._migrated |= declare(declaration, self.variables, owner)
        guard_writes(declaration, self)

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


def guard_writes(declaration: Declaration, tables: Tables) -> None:
    """Keep the ORM of this process from changing the mapped columns."""
    protect(declaration, tables, tables._waived)


def is_waived(tables: Tables, rule: Rule) -> bool:
    """Whether the user has turned a safeguard off."""
    return rule in tables._waived


def committed_calls(tables: Tables) -> dict[object, Any]:
    """Return where `operations` remembers what it has committed."""
    return tables._committed


def is_mapped(place: object) -> bool:
    """Whether a place is a `Tables`, or the URL of one."""
    return isinstance(place, Tables) or (isinstance(place, str) and place.startswith(f"{SCHEME}:"))
