"""Notices a thread that waits for a node while it has a transaction on the node's mapped tables.

The node has a connection of its own. So it waits for that transaction's locks, does not see its
rows, and keeps what it has written when the transaction rolls back.
"""

from __future__ import annotations

import sys
import threading
import warnings
from collections.abc import Iterable
from typing import Any, Final
from weakref import WeakSet

from accordant_runtime.services.mapping.declared import Tables

_ADVICE: Final = (
    "a node is called inside the application's transaction, which it can neither see nor roll back "
    "with. Make the operation `public`, and call it with `accordant_runtime.operations`; or call "
    "the node after the commit"
)


class _Begun(threading.local):
    """The connections of SQLAlchemy on which a thread has begun a transaction."""

    def __init__(self) -> None:
        self.connections = WeakSet[Any]()


_begun: Final = _Begun()


def _note(connection: object) -> None:
    _begun.connections.add(connection)


class OpenTransactions:
    """Those on the databases of the `Tables` among some `places` of services."""

    def __init__(self, places: Iterable[object]) -> None:
        self._engines: list[Any] = []
        self._of_django: list[tuple[object, object]] = []
        for tables in (one for one in places if isinstance(one, Tables)):
            models = (getattr(rows, "model", None) for rows in tables.variables.values())
            self._of_django += [(tables.database, one) for one in models if hasattr(one, "_meta")]
            engine: Any = getattr(tables.database, "engine", None)
            if hasattr(engine, "dispatch"):
                self._engines.append(engine)
                if not sys.modules["sqlalchemy"].event.contains(engine, "begin", _note):
                    sys.modules["sqlalchemy"].event.listen(engine, "begin", _note)

    def warn(self) -> None:
        """Warn the caller of our caller, if this thread has one."""
        ours = (one for one in _begun.connections if one.engine in self._engines)
        if any(one.in_transaction() for one in ours) or self._has_atomic_block():
            warnings.warn(_ADVICE, RuntimeWarning, stacklevel=3)

    def _has_atomic_block(self) -> bool:
        if not self._of_django:
            return False
        db = sys.modules["django.db"]
        aliases = {alias or db.router.db_for_write(model) for alias, model in self._of_django}
        used = db.connections.all(initialized_only=True)
        return any(one.in_atomic_block and one.alias in aliases for one in used)
