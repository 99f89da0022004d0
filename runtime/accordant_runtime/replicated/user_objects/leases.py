"""The replicated table behind locks and elections. It lives beside every replicated object.

Its methods are replayed from stored logs, so their behaviour must never change.
"""

from typing import Final

from accordant_runtime.replicated.classes import read
from accordant_runtime.replicated.determinism import now

_PURGE: Final = 256
"""Expired leases are dropped once in so many grants."""


class Leases:
    """Leases by name. An owner is unique to one attempt, so each method can be repeated."""

    def __init__(self) -> None:
        self.token = 0
        self.held: dict[str, tuple[str, int, float, object]] = {}  # owner, token, expiry, value

    def acquire(self, name: str, owner: str, ttl: float, value: object) -> int | None:
        """Return the lease's fencing token; None if somebody else holds it."""
        time, lease = now(), self.held.get(name)
        if lease is not None and lease[2] > time:
            return lease[1] if self.renew(name, owner, ttl) else None
        self.token += 1
        if self.token % _PURGE == 0:
            self.held = {key: one for key, one in self.held.items() if one[2] > time}
        self.held[name] = owner, self.token, time + ttl, value
        return self.token

    def renew(self, name: str, owner: str, ttl: float) -> bool:
        """Extend a lease, unless it has expired."""
        time, lease = now(), self.held.get(name)
        if lease is None or lease[0] != owner or lease[2] <= time:
            return False
        self.held[name] = owner, lease[1], max(lease[2], time + ttl), lease[3]
        return True

    def release(self, name: str, owner: str) -> None:
        """End a lease, if it is the owner's."""
        if name in self.held and self.held[name][0] == owner:
            del self.held[name]

    @read
    def holder(self, name: str) -> object:
        """Return the value of a lease; None if it is free."""
        lease = self.held.get(name)
        return lease[3] if lease is not None and lease[2] > now() else None
