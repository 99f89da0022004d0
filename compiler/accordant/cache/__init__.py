"""What was proved before, kept on disk.

A proof is filed under a short label of its obligation, with its unsat core and a *seal*. Label and
core only say where to look, and are hints otherwise. The proof counts only if its seal is that of
the present question: a digest of all the data that the prover was given, and of the program.
`keys.key_of` goes through whole structures, so nothing has to list what an answer depends on.

`prove/obligations/cache_keys.py` says what a seal leaves out, and why. Only proofs are stored.
"""

import json
from collections.abc import Callable, Iterable, Set
from pathlib import Path
from typing import Any
lazy import importlib.metadata

lazy import msgspec

from accordant.cache.keys import key_of, program_key
from accordant.cache.store import Store, default_directory

__all__ = ["ENCODER", "Cache", "RunCache", "default_directory", "key_of", "solver_version"]

ENCODER = "4"
"""The version of the format of entries."""

_PROOFS = 8  # of one label that are kept, the latest first
_HINTS = 4


type Seal = Callable[[frozenset[str]], str]
"""Gives the key of everything that a proof from a core depends on."""


def _same(core: frozenset[str]) -> str:
    return ""


def solver_version() -> str:
    """Return the solver's version, without loading it; empty if it is not installed."""
    try:
        return importlib.metadata.version("z3-solver")
    except importlib.metadata.PackageNotFoundError:
        return ""


class Cache:
    """Proofs in a directory, which is made when the first is stored."""

    def __init__(self, directory: Path, version: str | None = None) -> None:
        """`version`: identifies the program whose results count; this one if None."""
        self._store = Store(directory)
        self._version = program_key() if version is None else version

    @property
    def confirmed(self) -> Path | None:
        """The file in which the proof checker remembers its answers."""
        return self._store.confirmed

    def find(self, digest: str, hypotheses: Set[str], seal: Seal = _same) -> frozenset[str] | None:
        """Return a stored core of `digest` that lies within `hypotheses` and has its seal, or None.

        Without a `seal`, `digest` itself must be a key of everything that the answer depends on.
        """
        fitting = [
            core
            for core, sealed in self._read(digest)
            if core <= hypotheses and sealed == f"{self._version} {seal(core)}"
        ]
        return min(fitting, key=lambda core: (len(core), sorted(core)), default=None)

    def near(self, digest: str) -> tuple[frozenset[str], ...]:
        """Return cores that any version stored for `digest`: hints, never a verdict."""
        cores = list(dict.fromkeys(core for core, _ in self._read(digest)))
        needed = (c for n, c in enumerate(cores) if not any(later <= c for later in cores[:n]))
        return tuple(needed)[:_HINTS]

    def store(self, digest: str, core: Iterable[str], seal: Seal = _same) -> None:
        """Store that the formulas of `digest` contradict the hypotheses of `core`.

        Where the directory cannot be written nothing is stored: the next run proves again.
        """
        new = frozenset(core)
        kept = dict.fromkeys([(new, f"{self._version} {seal(new)}"), *self._read(digest)])
        entry = [(sorted(core), sealed) for core, sealed in list(kept)[:_PROOFS]]
        self._store.write("proofs", f"{ENCODER} {digest}", json.dumps(entry).encode())

    def is_new(self, digest: str) -> bool:
        """Whether a proof is known to have been made in this run; see `RunCache`."""
        return False

    def failures(self, digest: str) -> dict[Any, Any]:
        """Return where the prover notes its failed attempts at a task; see `RunCache`."""
        return {}

    def get[Value](self, key: str, kind: type[Value]) -> Value | None:
        """Return the result that this program has `put` under a key, or None."""
        content = self._store.read("proofs", f"{self._version} {key}")
        return None if content is None else msgspec.json.decode(content, type=kind)

    def put(self, key: str, result: object) -> None:
        """Store a result that depends on nothing but its key, and so not on the time available."""
        self._store.write("proofs", f"{self._version} {key}", msgspec.json.encode(result))

    def _read(self, digest: str) -> list[tuple[frozenset[str], str]]:
        content = self._store.read("proofs", f"{ENCODER} {digest}")
        return [(frozenset(core), sealed) for core, sealed in json.loads(content or "[]")]


class RunCache(Cache):
    """The proofs of one run, in memory, in front of the `lasting` cache if there is one."""

    def __init__(self, lasting: Cache | None) -> None:
        self._lasting = lasting
        self._proofs: dict[str, list[tuple[frozenset[str], str]]] = {}
        self._failures: dict[str, dict[Any, Any]] = {}

    @property
    def confirmed(self) -> Path | None:
        """See `Cache`."""
        return self._lasting.confirmed if self._lasting else None

    def find(self, digest: str, hypotheses: Set[str], seal: Seal = _same) -> frozenset[str] | None:
        """See `Cache`."""
        for core, sealed in self._proofs.get(digest, ()):
            if core <= hypotheses and sealed == seal(core):
                return core
        return self._lasting.find(digest, hypotheses, seal) if self._lasting else None

    def near(self, digest: str) -> tuple[frozenset[str], ...]:
        """See `Cache`."""
        return self._lasting.near(digest) if self._lasting else ()

    def store(self, digest: str, core: Iterable[str], seal: Seal = _same) -> None:
        """See `Cache`."""
        new = frozenset(core)
        sealed = seal(new)
        self._proofs.setdefault(digest, []).insert(0, (new, sealed))
        if self._lasting:
            self._lasting.store(digest, new, lambda _: sealed)

    def is_new(self, digest: str) -> bool:
        """See `Cache`."""
        return digest in self._proofs or (
            self._lasting is not None and self._lasting.is_new(digest)
        )

    def failures(self, digest: str) -> dict[Any, Any]:
        """Keep these for the run, so that a later stage repeats no attempt that has failed."""
        if isinstance(self._lasting, RunCache):
            return self._lasting.failures(digest)
        return self._failures.setdefault(digest, {})

    def get[Value](self, key: str, kind: type[Value]) -> Value | None:
        """See `Cache`."""
        return self._lasting.get(key, kind) if self._lasting else None

    def put(self, key: str, result: object) -> None:
        """See `Cache`."""
        if self._lasting:
            self._lasting.put(key, result)
