"""What the user writes to put a service into the application's database."""

from collections.abc import Callable
from importlib import import_module
from typing import Any, Final, Literal, Self, get_args
from weakref import WeakSet

from accordant_runtime.libraries import require_supported
from accordant_runtime.services.connection import ServiceError
lazy from accordant_runtime.load import ModuleLike, load
lazy from accordant_runtime.services.declaration import Declaration
lazy from accordant_runtime.services.mapping.own_models import declare
lazy from accordant_runtime.services.mapping.rows import Rows, is_of_django
lazy from accordant_runtime.services.mapping.triggers import django_saves
lazy from accordant_runtime.services.snapshots import Reading
lazy from accordant_runtime.services.sql.tables import table_name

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
        self._guarded: set[str] = set()  # the own tables of services that may have triggers
        self._committed: dict[object, Any] = {}  # see locking/restores.py

    def add_models(self, module: ModuleLike, service: str, owner: Any) -> None:
        """Add the service's own tables to your schema, and the triggers of the mapped ones.

        `owner` is the label of a Django app, or SQLAlchemy's `MetaData`. Call it where your own
        models are defined. Your migrations then create those tables. Django's `migrate` and
        SQLAlchemy's `create_all` create the triggers too.
        """
        declaration = _declaration(module, service)
        if not isinstance(owner, str) and not hasattr(owner, "create_all"):
            raise TypeError("give `add_models` the label of a Django app, or a `MetaData`")
        require_supported("django" if isinstance(owner, str) else "sqlalchemy", ServiceError)
        models = declare(declaration, self.variables, owner)
        self._migrated.update(models)
        _hooks(is_django=isinstance(owner, str)).add(
            declaration, self, models[table_name(declaration)]
        )
        guard_writes(declaration, self)
        note_triggers(declaration, self)

    def create_triggers(self, module: ModuleLike, service: str, database: object = None) -> None:
        """Create or update the triggers that keep other code from changing the mapped values.

        Have Alembic call it after each revision. `database` is an `Engine` or a `Connection` of
        SQLAlchemy, or an alias of Django, and by default this object's. A variable that does not
        fit the database yet is left out. Raises `ServiceError`.
        """
        self._hooks.create(_declaration(module, service), self, database)

    def drop_triggers(self, module: ModuleLike, service: str, database: object = None) -> None:
        """Drop what `create_triggers` has created, when you stop using the service."""
        self._hooks.drop(_declaration(module, service), self, database)

    def waive(self, *rules: Rule) -> Self:
        """Turn some safeguards off in this process, as for tests, and return this object.

        With `"audit"`, the service begins with whatever rows there are, also after a restore that
        precedes this call. With `"guard"`, your library's connections may write mapped rows, and
        the service needs no triggers. With `"models"`, its first start creates its own tables and
        its triggers, outside your schema.
        """
        if not rules or not set(rules) <= set(get_args(Rule)):
            raise ValueError(f"give `waive` some of {', '.join(map(repr, get_args(Rule)))}")
        self._waived.update(rules)
        if "audit" in rules:
            self._committed.clear()
        self._lift_triggers()
        return self

    def _lift_triggers(self) -> None:
        if self._guarded and "guard" in self._waived:
            _unguarded.add(self)
            self._hooks.waive()

    @property
    def _hooks(self) -> Any:
        return _hooks(is_django=any(is_of_django(rows.model) for rows in self.variables.values()))

    def __repr__(self) -> str:
        return f"Tables({', '.join(self.variables)})"  # the database's URL may have a password


_unguarded: Final = WeakSet[Tables]()


def _hooks(*, is_django: bool) -> Any:
    """Return the module that ties the triggers to a library, which it imports."""
    return import_module(f"{__package__}.triggers.{'django' if is_django else 'sqlalchemy'}_hooks")


def _declaration(module: ModuleLike, service: str) -> Declaration:
    loaded: Any = load(module, prefer_imported=True)
    if service not in loaded.SERVICES:
        known = ", ".join(loaded.SERVICES) or "none"
        raise ValueError(f"{loaded.PROTOCOL} has no service {service!r}; it has {known}")
    return Reading(loaded, service).provisional


def migrated_tables(tables: Tables) -> set[str]:
    """Return the names of the service's own tables that have models."""
    return tables._migrated


def guard_writes(declaration: Declaration, tables: Tables) -> None:
    """Have Django's `save` leave out the mapped columns that the application has not changed."""
    for name, rows in tables.variables.items():
        if is_of_django(rows.model):
            django_saves.watch(declaration, name, rows)


def note_triggers(declaration: Declaration, tables: Tables) -> None:
    """Note that a service may have triggers, which a waiver must lift."""
    tables._guarded.add(table_name(declaration))
    tables._lift_triggers()


def waived_services(is_here: Callable[[object], bool]) -> set[str]:
    """Return the own tables of those whose triggers are waived, and whose database `is_here`."""
    return {own for tables in _unguarded if is_here(tables.database) for own in tables._guarded}


def is_waived(tables: Tables, rule: Rule) -> bool:
    """Whether the user has turned a safeguard off."""
    return rule in tables._waived


def committed_calls(tables: Tables) -> dict[object, Any]:
    """Return where `operations` remembers what it has committed."""
    return tables._committed


def is_mapped(place: object) -> bool:
    """Whether a place is a `Tables`, or the URL of one."""
    return isinstance(place, Tables) or (isinstance(place, str) and place.startswith(f"{SCHEME}:"))
