"""Cache keys: digests of whole data structures, and of the program that computes with them."""

from __future__ import annotations

import os
import platform
import sys
from functools import cache
from hashlib import sha256
from importlib.util import find_spec
from pathlib import Path

from accordant_common import PACKAGES

_SOURCES = (".py", ".lark", ".c", ".h")
_SOLVERS = {"z3": "z3_solver", "pysat": "python_sat"}


def key_of(*parts: object) -> str:
    """Return a digest of everything in `parts` except source locations.

    Fields are enumerated from their classes, so a new field is part of the key without an edit
    here. A value of an unknown type raises `TypeError` instead of being left out.
    """
    return Keys().of(*parts)


class Keys:
    """Computes `key_of` for many immutable structures that share parts."""

    def __init__(self) -> None:
        from accordant.diagnostics import Span

        self._span = Span
        # By identity: terms share subterms, and `==` skips some fields. Each value is kept alive.
        self._known: dict[int, tuple[bytes, object]] = {}

    def of(self, *parts: object) -> str:
        """Return the key."""
        return self._digest(parts).hex()

    def _digest(self, value: object) -> bytes:
        if known := self._known.get(id(value)):
            return known[0]
        kind, digest = type(value), self._digest
        fields = getattr(kind, "__struct_fields__", getattr(kind, "__dataclass_fields__", None))
        if kind is self._span:
            content = b""
        elif fields is not None:
            content = b"".join([digest(getattr(value, name)) for name in fields])
        elif isinstance(value, (tuple, list)):
            content = b"".join([digest(item) for item in value])
        elif value is None or isinstance(value, (str, bytes, int, float)):
            content = (hex(value) if isinstance(value, int) else ascii(value)).encode()
        elif isinstance(value, (set, frozenset)):
            content = b"".join(sorted(map(digest, value)))
        elif isinstance(value, dict):
            content = b"".join([digest(k) + digest(v) for k, v in value.items()])
        else:
            raise TypeError(f"a cache key cannot contain a {kind.__name__}")
        found = sha256(f"{kind.__name__} ".encode() + content).digest()
        self._known[id(value)] = found, value
        return found


def platform_name() -> str:
    """Return the operating system and processor architecture."""
    return f"{sys.platform} {platform.machine()} {sys.maxsize.bit_length() + 1}"


@cache
def program_key() -> str:
    """Return a digest of Accordant's sources, the solvers' versions, Python and the platform."""
    digest = sha256(f"{sys.version} {platform_name()}".encode())
    for root in (folder for package in PACKAGES for folder in _folders(package)):
        for folder, below, names in os.walk(root):
            below[:] = sorted(set(below) - {"__pycache__"})
            for name in sorted(name for name in names if name.endswith(_SOURCES)):
                with open(os.path.join(folder, name), "rb", buffering=0) as file:
                    digest.update(b"%s\0%s\0" % (os.fsencode(name), file.readall()))
    for package, distribution in _SOLVERS.items():
        for root in _folders(package):  # faster than loading the solver or importlib.metadata
            versions = [path.name for path in root.parent.glob(f"{distribution}-*")]
            sizes = [path.stat().st_size for path in root.glob("lib/*")]
            digest.update(ascii((sorted(versions), sorted(sizes))).encode())
    return digest.hexdigest()


def _folders(package: str) -> list[Path]:
    found = find_spec(package)
    return [Path(folder) for folder in (found and found.submodule_search_locations) or ()]
