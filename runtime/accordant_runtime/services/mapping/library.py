"""What the mapping needs of the user's library."""

from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from typing import Any, Protocol

from accordant_runtime.services.mapping.models import Model
from accordant_runtime.services.mapping.statements import Builder


@dataclass
class Session:
    """A new connection of the application's, with the `driver`'s object for it.

    `ask` returns the value of a query, which runs as the application's own would. `settings` are
    those that its configuration states. If it `is_kept`, the library gives it up instead of closing
    it.
    """

    driver: Any
    ask: Callable[[str], str]
    settings: Mapping[str, str] = field(default_factory=dict)
    is_kept: bool = False


class Library(Protocol):
    """Django or SQLAlchemy. It `connects`, unless it has only been given the `url`.

    Options and events may lead its connections elsewhere than that URL says.
    """

    url: str
    connects: bool

    def describe(self, model: Any) -> Model:
        """Return what a model says about its table. Raises `Misfit`."""

    def builder(self, schema: str | None, table: str, columns: Iterable[str]) -> Builder:
        """Return what builds the statements on a table, given its names in the catalog."""

    def field_name(self, model: Any, attribute: object) -> str | None:
        """Return the name of an attribute such as `Product.sku`; None if it is not the model's."""

    def session(self, options: Mapping[str, Any]) -> AbstractContextManager[Session]:
        """Connect outside any pool, with some further options of libpq if that is possible.

        It blocks, needs a thread without an event loop, and may raise anything.
        """

    def adapters(self) -> Any:
        """Return psycopg's adapters for a connection that the library has not opened."""


def connection_problem(error: BaseException) -> str:
    """Explain why `session` has failed. Only a driver's own text is known to have no password."""
    for cause in error, error.__cause__:
        package = type(cause).__module__.partition(".")[0]
        is_drivers = package in ("psycopg", "psycopg2", "sqlite3")
        classes = {one.__name__ for one in type(cause).__mro__}
        if is_drivers and ("OperationalError" in classes or package == "sqlite3"):
            return f"the application's connection has failed: {' '.join(str(cause).split())}"
    return (
        f"the application's connection has raised {type(error).__name__}, whose text is not shown "
        "since it may have a password; connect with the application to see it"
    )
