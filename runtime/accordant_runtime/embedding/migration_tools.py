"""Keeps the tools that migrate an application's own tables away from those of a protocol."""

from collections.abc import Callable, Sequence
from typing import Any, Final

from accordant_runtime.load import ModuleLike, load
from accordant_runtime.services.mapping.own_models import MARK
from accordant_runtime.services.sql.tables import owned_table_name

_KEPT: Final = 45
"""So many characters of a name are kept if it gets a hash."""


def alembic_filter(
    module: ModuleLike, *others: ModuleLike, metadata: Any = None
) -> Callable[..., bool]:
    """Return an `include_name` function that keeps Alembic from dropping these protocols' tables.

    It also protects the tables of their earlier versions. Alembic still sees every table that is in
    `metadata`, which is one `MetaData` or a sequence of them, like Alembic's `target_metadata`.
    """
    protocols = [load(one, prefer_imported=True).PROTOCOL for one in (module, *others)]
    prefixes = tuple(prefix for protocol in protocols for prefix in _prefixes(protocol))
    if not isinstance(metadata, Sequence):
        metadata = () if metadata is None else (metadata,)

    # `include_object` would come after the reflection, which warns of the views' indexes.
    def include_name(name: str | None, kind: str, parents: Any) -> bool:
        if kind == "index":  # the service makes these itself, also where its table has a model
            tables = (one.tables.get(parents["table_name"]) for one in metadata)
            return not any(table is not None and MARK in table.info for table in tables)
        if kind != "table" or not (name or "").startswith(prefixes):
            return True
        return any(table.name == name for one in metadata for table in one.tables.values())

    return include_name


def _prefixes(protocol: str) -> tuple[str, str]:
    """Return how the names of a protocol's tables begin. Some with a hash begin with `_`."""
    stem = owned_table_name(protocol, "", "").removeprefix("_").rpartition("$")[0]
    prefix = f"{stem}__"[:_KEPT]
    return prefix, f"_{prefix}"
