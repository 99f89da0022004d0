"""The instances of the tables that a node uses and that belong to no service's state.

These are the table of submitted requests, and the versions of services behind adapters. As with a
service, a node that has used one refuses a database that lacks it. A new table would hide the loss
of its rows, and would be in the way of the restore that brings them back.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final, NamedTuple

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.deployment import how_to_rebind
from accordant_runtime.services.identity import OtherState

SUBMISSIONS: Final = "submissions"
VERSIONS: Final = "versions"

_NOTE: Final = "table "


def names_table(name: object) -> bool:
    """Whether a name in the option `rebind` is that of a table."""
    return isinstance(name, str) and (name == SUBMISSIONS or name.startswith(f"{VERSIONS}."))


class TableKey(NamedTuple):
    """A table, by its `name` in the option `rebind`.

    One that follows a service is `beside` that service's instance. So it starts anew when the
    service is rebound.
    """

    name: str
    beside: str | None = None

    @property
    def note(self) -> str:
        """The key of its instance in the node's notes."""
        return _NOTE + self.name + ("" if self.beside is None else f" beside {self.beside}")


class KnownTables:
    """The instances that a node has used, in this run or as its `notes` say."""

    def __init__(self, notes: Mapping[Any, Any], rebind: Mapping[str, str], logger: Any) -> None:
        self._instances: dict[str, str] = {
            key: one for key, one in notes.items() if isinstance(key, str) and key.startswith(_NOTE)
        }
        self._rebind = rebind
        self._logger = logger
        self._news: dict[str, str] = {}
        self._note: Callable[[Mapping[str, str]], None] = self._news.update

    def expected(self, table: TableKey) -> str | None:
        """Return the instance that a table must have. With None it may be created."""
        used = self._instances.get(table.note)
        return None if used == self._rebind.get(table.name) else used

    def use(self, table: TableKey, instance: str) -> None:
        """Remember the instance of a table that has been opened."""
        old = self._instances.get(table.note)
        if old == instance:
            return
        if old is not None:
            self._logger.warning("table rebound", table=table.name, old=old, new=instance)
        self._instances[table.note] = instance
        self._note({table.note: instance})

    def note_with(self, note: Callable[[Mapping[str, str]], None]) -> None:
        """Have the instances stored in the node's data, also those that are found later."""
        note(self._news)
        self._note = note

    def refusal(self, table: TableKey, error: OtherState) -> ServiceError:
        """Return the error for a table that does not have the expected instance, with advice."""
        advice = how_to_rebind(table.name, self._instances[table.note])
        return ServiceError(f"{error}. Correct the URL, or restore the database. {advice}")
