"""Specs that a command adds to: the file is replaced as a whole, or stays as it is."""

import codecs
import io
from difflib import SequenceMatcher
from pathlib import Path

from accordant_common.files import rewrite
from accordant_common.text_files import TextError, decode

from accordant.diagnostics import Source
from accordant.errors import UsageError
from accordant.syntax.parser import source_of


def replace_text(source: Source, after: str) -> None:
    """Give the file of a spec another text; it keeps its mode, byte order mark and unchanged lines.

    Raises `UsageError` if that is not possible, or the file is no more what was read.
    """
    path = Path(source.path)
    changed = f"{path} changed during the run; nothing was written"
    try:
        before = path.read_bytes()
        if source_of(source.path, decode(before)).text != source.text:
            raise UsageError(changed)
        encoding = "utf-8-sig" if before.startswith(codecs.BOM_UTF8) else "utf-8"
        rewrite(path, _merged(before.decode(encoding), source.text, after).encode(encoding))
    except TextError:
        raise UsageError(changed) from None
    except OSError as error:
        raise UsageError(f"cannot write {path}: {error.strerror}") from None


def _merged(raw: str, before: str, after: str) -> str:
    """Apply to `raw` the edit from `before`, which is its normalized text, to `after`."""
    end = next((end for end in ("\r\n", "\n", "\r") if end in raw), "\n")
    if not before.endswith("\n"):
        raw, before = raw + end, before + "\n"
    kept, old, new = (io.StringIO(text, newline="").readlines() for text in (raw, before, after))
    lines = [line.replace("\n", end) for line in new]
    for i, j, size in SequenceMatcher(None, old, new, autojunk=False).get_matching_blocks():
        lines[j : j + size] = kept[i : i + size]
    return "".join(lines)
