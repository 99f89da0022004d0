"""What a place stores beside a service's state; identity.py has the rules for it."""

from __future__ import annotations

import msgspec


class Identity(msgspec.Struct, frozen=True):
    """What is stored beside a service's state.

    `versions` are the hashes of all versions that it has had, the newest last. `admitted` has the
    `Declaration.settings` of those that may use it now. `variables` are those of the newest one,
    and `removed` those that only earlier ones had. `founding` has that of all its callers,
    and the record of the services that it belongs with.
    """

    format: int
    protocol: str
    service: str
    instance: str
    versions: tuple[str, ...]
    admitted: dict[str, str]
    variables: tuple[str, ...]
    removed: tuple[str, ...] = ()
    founding: dict[str, str] = {}

    @property
    def text(self) -> str:
        """The identity as JSON."""
        return msgspec.json.encode(self).decode()
