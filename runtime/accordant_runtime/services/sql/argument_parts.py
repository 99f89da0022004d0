"""Where a call's arguments have the keys of the rows that it reads, so as to read them in advance.

A key can be an argument, a field of a record in one, or a tuple of these. A wrong guess only reads
a row in vain.
"""

from typing import Any

from accordant_runtime.calls import Values
from accordant_runtime.services.sql.tables import Keys


class ArgumentParts:
    """The `arguments` of one call, and after them the fields of their records."""

    def __init__(self, arguments: Values) -> None:
        self._arguments = arguments
        self._parts = list(arguments)
        self._positions: dict[int, int] = {}  # by identity, since comparing records is slow
        for position, part in enumerate(self._parts):  # the list grows meanwhile
            self._positions.setdefault(id(part), position)
            for name in getattr(part, "__dataclass_fields__", ()):
                self._parts.append(getattr(part, name))

    def positions(self, keys: Keys) -> Keys | None:
        """Return where the keys are, if all of them are here."""
        found: list[Any] = []
        for key in keys:
            if id(key) in self._positions:
                found.append(self._positions[id(key)])
            elif key in self._arguments:
                found.append(self._arguments.index(key))
            elif type(key) is tuple and (inner := self.positions(key)) is not None:
                found.append(inner)
            else:
                return None
        return tuple(found)

    def keys(self, positions: Keys) -> Keys:
        """Return what is at the `positions` of another call. Raises `IndexError` if it had more."""
        return tuple([self.keys(at) if type(at) is tuple else self._parts[at] for at in positions])
