"""A field that the application's migrations import, so its path and its column never change."""

from importlib import import_module
from typing import Any, Final

_models: Final[Any] = import_module("django.db.models")


class RowId(_models.TextField):  # type: ignore[misc]  # Django has no types here
    """A text that sorts by its bytes in every database, which `db_collation` cannot say."""

    def db_type(self, connection: Any) -> str:
        """Return the column's type. For a plain `text`, Django would add a second index."""
        return 'pg_catalog.text COLLATE "C"' if connection.vendor == "postgresql" else "text"
