"""The faults in this folder's TOML files, and how they are put into a copy of the checkout."""

import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from importlib.util import cache_from_source
from pathlib import Path

import msgspec


class Fault(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """`edits` are a path, a text that the file has once, and its replacement.

    `caught_by` is the id of a test that fails with the edits.
    """

    bug: str
    edits: tuple[tuple[str, str, str], ...]
    caught_by: str = ""


class Stale(Exception):
    """The source has changed, so that an edit no longer applies."""


def faults(folder: Path = Path(__file__).parent) -> dict[str, Fault]:
    """Return the faults by their names, each of which begins with its file's stem and a slash."""
    found = {}
    for path in sorted(folder.glob("*.toml")):
        place = path.name
        try:
            for name, table in tomllib.loads(path.read_text("utf-8-sig")).items():
                place = f"{path.name}, [{name}]"
                found[f"{path.stem}/{name}"] = msgspec.convert(table, Fault)
        except (ValueError, msgspec.ValidationError) as error:
            raise ValueError(f"{place}: {error}; see Known faults in CONTRIBUTING.md") from None
    return found


def edited(fault: Fault, root: Path) -> dict[Path, str]:
    """Return the new text of each file that a fault changes."""
    texts = {}
    for name, old, new in fault.edits:
        path = root / name
        if not path.exists():
            raise Stale(f"there is no file {name}")
        text = texts.get(path) or path.read_text("utf-8")
        if text.count(old) != 1:
            raise Stale(f"{name} has {old!r} {text.count(old)} times")
        texts[path] = text.replace(old, new)
    return texts


@contextmanager
def seeded(fault: Fault, copy: Path) -> Iterator[None]:
    texts = edited(fault, copy)
    originals = {path: path.read_text("utf-8") for path in texts}
    _write(texts)
    try:
        yield
    finally:
        _write(originals)


def _write(texts: dict[Path, str]) -> None:
    for path, text in texts.items():
        path.write_text(text, "utf-8")
        # Python would not notice an edit of the same length within the same second.
        Path(cache_from_source(str(path))).unlink(missing_ok=True)
