"""The file that says where a store's directory runs, and that has this machine's passwords.

The directory has the list of groups. The one here is a copy, which counts only for a store of the
spec's first version, and only once.
"""

import json
from pathlib import Path
from typing import Annotated, Final

import msgspec
from accordant_common.files import write_atomically
from accordant_common.text_files import TextError, read_text

import accordant_runtime
from accordant_runtime.sharded.layout import MOST_SLOTS
from accordant_runtime.sharded.placement import SLOTS

FILE: Final = "layout.json"


class Layout(msgspec.Struct, forbid_unknown_fields=True):
    """The URLs of the `directory` and the `groups`. Relative paths start from the file's folder.

    The groups that are `leaving` stay listed until they have no slots. The store `is_ready` once
    each slot has a group.
    """

    directory: str
    slots: Annotated[int, msgspec.Meta(ge=1, le=MOST_SLOTS)]
    groups: dict[str, str] = {}
    leaving: set[str] = set()
    is_ready: bool = False


def new_layout(directory: str | None = None, slots: int | None = None) -> Layout:
    """Return the layout of a store that has no groups yet."""
    return Layout(directory or "sqlite:///directory.db", slots or SLOTS)


def read_layout(folder: Path) -> Layout | None:
    """Return the layout in a folder, if it has one. Raises `ConfigError`."""
    try:
        return msgspec.convert(json.loads(read_text(folder / FILE)), Layout)
    except FileNotFoundError:
        return None
    except (OSError, TextError, ValueError, RecursionError, msgspec.MsgspecError) as error:
        raise accordant_runtime.ConfigError(f"cannot read {folder / FILE}: {error}") from None


def write_layout(folder: Path, layout: Layout) -> None:
    """Replace the file. Only its owner may read it, since URLs can have passwords."""
    text = msgspec.json.format(msgspec.json.encode(layout)) + b"\n"
    write_atomically(folder / FILE, text, mode=0o600, durable=True)
