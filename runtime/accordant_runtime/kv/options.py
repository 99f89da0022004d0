"""How the service runs."""

from dataclasses import dataclass

from accordant_runtime.replicated.tuning import Tuning


@dataclass(frozen=True)
class _Access:
    password: str | None = None
    most_clients: int = 10_000


@dataclass(frozen=True)
class Options(Tuning, _Access):
    """The fields of `Tuning`, after `password`, which clients must give, and `most_clients`."""


def settings(options: Options) -> dict[bytes, bytes]:
    """Return what CONFIG GET may tell, by the names that Redis has for it."""
    return {
        b"appendfsync": b"always",
        b"appendonly": b"yes",
        b"databases": b"16",
        b"maxclients": b"%d" % options.most_clients,
        b"maxmemory": b"0",
        b"proto-max-bulk-len": b"1048576",
        b"save": b"",
        b"timeout": b"0",
    }
