"""The application's connections in a transaction, and what they have in common."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, Protocol, TypeAlias

from accordant_runtime.atomic.sites import Login, Sites
from accordant_runtime.services.engines.postgresql_session import identifier

Execute: TypeAlias = Callable[[str], object]
"""Runs the SQL that prepares, in the open transaction of an application's connection."""

REOPEN: Final = "; BEGIN"
"""For a driver that will send COMMIT anyway, which outside a transaction logs a warning."""


class Enlisted(Protocol):
    """The transaction, as its participants see it."""

    id: str
    sites: Sites

    def enlist(self, login: Login, execute: Execute) -> None:
        """Make a connection's open transaction a branch. Raises `UsageError`."""


class Participant(Protocol):
    """A connection or session. Creating one checks it, and opens its transaction."""

    def flush(self) -> bool:
        """Send all pending writes; return whether there were any."""

    def release(self, *, committed: bool) -> None:
        """Leave it ready for another transaction, rolling back whatever is not prepared."""


def preparing(name: str, role: str) -> str:
    """Return the SQL that prepares a branch.

    If the transaction has failed or ended, PREPARE alone would roll back without an error. The
    savepoint raises one. Only the branch's owner may finish it, so SET ROLE is undone, after the
    deferred triggers have run under it.
    """
    return (
        f"SAVEPOINT accordant; SET CONSTRAINTS ALL IMMEDIATE; SET LOCAL ROLE {identifier(role)}; "
        f"PREPARE TRANSACTION '{name}'"
    )
