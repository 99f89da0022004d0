"""The application's connections in a transaction, and what they have in common."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from typing import Protocol

from accordant_runtime.atomic.branches import Driver, OpenBranch
from accordant_runtime.atomic.signals import Signals
from accordant_runtime.atomic.sites import Login, Sites


class Enlisted(Protocol):
    """The transaction, as its participants see it."""

    id: str
    sites: Sites
    signals: Signals

    def enlist(self, login: Login, driver: Driver) -> OpenBranch:
        """Make a connection's open transaction a branch. Raises `UsageError`."""


class Participant(ABC):
    """A connection or session. Creating one checks it, and leaves no transaction open.

    `site` is the name of its database, if that is known before the block. Its `callbacks` are run
    after a commit, when all participants are released.
    """

    site = ""
    callbacks: Sequence[Callable[[], object]] = ()

    @abstractmethod
    def begin(self) -> None:
        """Open its transaction. `release` follows even if this fails."""

    @abstractmethod
    def flush(self) -> bool:
        """Send all pending writes; return whether there were any."""

    def wants_rollback(self) -> bool:
        """Whether the application has asked for a rollback without an exception."""
        return False

    @abstractmethod
    def release(self, *, committed: bool) -> None:
        """Leave it ready for another transaction, rolling back whatever is not prepared."""
