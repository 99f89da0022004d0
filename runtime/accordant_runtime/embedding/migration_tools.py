"""Keeps the tools that migrate an application's own tables away from those of a protocol."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from accordant_runtime.load import ModuleLike, load
from accordant_runtime.services.tables import owned_table_name

_KEPT: Final = 45
"""So many characters of a name are kept if it gets a hash."""


def alembic_filter(module: ModuleLike, *others: ModuleLike) -> Callable[..., bool]:
    """Return an `include_object` for Alembic, with which it drops no table of these protocols.

    That covers the tables of their earlier versions. It never hides a table that your models have.
    """
    protocols = [load(one, prefer_imported=True).PROTOCOL for one in (module, *others)]
    prefixes = tuple(prefix for protocol in protocols for prefix in _prefixes(protocol))

    def include_object(
        item: object, name: str | None, kind: str, reflected: bool, compare_to: object
    ) -> bool:
        would_be_dropped = kind == "table" and reflected and compare_to is None
        return not (would_be_dropped and (name or "").startswith(prefixes))

    return include_object


def _prefixes(protocol: str) -> tuple[str, str]:
    """Return how the names of a protocol's tables begin. Some with a hash begin with `_`."""
    stem = owned_table_name(protocol, "", "").removeprefix("_").rpartition("$")[0]
    prefix = f"{stem}__"[:_KEPT]
    return prefix, f"_{prefix}"
