"""What the mapping needs of the user's library."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Protocol

from accordant_runtime.services.mapping.models import Model
from accordant_runtime.services.mapping.statements import Builder


class Library(Protocol):
    """Django or SQLAlchemy, for the database at `url`."""

    url: str

    def describe(self, model: Any) -> Model:
        """Return what a model says about its table. Raises `Misfit`."""

    def builder(self, schema: str | None, table: str, columns: Iterable[str]) -> Builder:
        """Return what builds the statements on a table, given its names in the catalog."""

    def field_name(self, model: Any, attribute: object) -> str | None:
        """Return the name of an attribute such as `Product.sku`; None if it is not the model's."""

    def ask(self, query: str) -> str | None:
        """Return the value of a query in a new session of the application's; None without any.

        It blocks, and may raise anything.
        """
