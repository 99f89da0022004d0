"""Cache keys: digests of whole data structures, and of the program that computes with them.

A key that omits something on which a proof depends would return `proved` for another problem. So no
caller picks the fields that matter. A value's digest is made of its class's name and the digests of
all its parts, and `program_key` covers the code that reads them.

Only source locations are left out, also from a name such as `assert at line 12`. Adding a comment
above `on Vote` moves the handler, but keeps the key of its action. Changing its guard from `>` to
`>=` changes the key.
"""

import os
import platform
import sys
from collections.abc import Iterable
from functools import cache
from hashlib import sha256
from importlib.util import find_spec
from pathlib import Path

from accordant_common import PACKAGES

lazy from accordant.diagnostics.span import Span, without_lines

_SOURCES = (".py", ".lark", ".c", ".h")
_SOLVERS = {"z3": "z3_solver", "pysat": "python_sat"}

_NAMES = ("name", "waiting")
"""The fields that may have the name of an assertion or outline, and never a user's text."""


def key_of(*parts: object) -> str:
    """Return a digest of everything in `parts` except source locations.

    Fields are enumerated from their classes, so a new field is part of the key without an edit
    here. A value of an unknown type raises `TypeError` instead of being left out.
    """
    return Keys().of(*parts)


class Keys:
    """Computes `key_of` for many immutable structures that share parts.

    It also finds the values of the class `noted` in them, wherever they stand.
    """

    def __init__(self, noted: type | None = None) -> None:
        self._span, self._noted = Span, noted
        self._bits: dict[object, int] = {}  # for each noted value
        # By identity: terms share subterms, and `==` skips some fields. Each value is kept alive.
        self._known: dict[int, tuple[bytes, int, object]] = {}

    def of(self, *parts: object) -> str:
        """Return the key."""
        return self._visit(parts)[0].hex()

    def noted_in(self, *parts: object) -> set[object]:
        """Return the noted values that are anywhere in `parts`."""
        bits = self._visit(parts)[1]
        return {value for value, bit in self._bits.items() if bits & bit}

    def _visit(self, value: object) -> tuple[bytes, int, object]:
        if known := self._known.get(id(value)):
            return known
        kind, bits = type(value), 0
        fields = getattr(kind, "__struct_fields__", getattr(kind, "__dataclass_fields__", None))
        inner: Iterable[object] = ()
        digests = [f"{kind.__name__} ".encode()]
        if kind is self._span:
            pass
        elif fields is not None:
            parts = {name: getattr(value, name) for name in fields}
            for name in _NAMES if "span" in parts else ():
                if isinstance(parts.get(name), str):
                    parts[name] = without_lines(parts[name])
            inner = parts.values()
        elif isinstance(value, (tuple, list)):
            inner = value
        elif value is None or isinstance(value, (str, bytes, int, float)):
            digests.append((hex(value) if isinstance(value, int) else ascii(value)).encode())
        elif isinstance(value, (set, frozenset)):
            inner = sorted(value, key=lambda item: self._visit(item)[0])
        elif isinstance(value, dict | frozendict):
            inner = value.items()
        else:
            raise TypeError(f"a cache key cannot contain a {kind.__name__}")
        for part in inner:
            digest, own, _ = self._visit(part)
            digests.append(digest)
            bits |= own
        if kind is self._noted:
            bits |= self._bits.setdefault(value, 1 << len(self._bits))
        known = self._known[id(value)] = sha256(b"".join(digests)).digest(), bits, value
        return known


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
