"""`accordant fmt`: specs in the one layout."""

import argparse
import sys
from pathlib import Path

from accordant_common.files import rewrite

from accordant.diagnostics import Diagnostics, Source
from accordant.errors import UsageError
from accordant.syntax import load
from accordant.syntax.format import formatted

DIFFERENT = 1


def run(options: argparse.Namespace) -> int:
    """Format files in place, or standard input to standard output.

    With `--dry-run` nothing is written, and the exit code is 1 if a file would be. A file with
    mistakes stays as it is, and so do those after it.
    """
    if Path("-") in options.files:
        if len(options.files) > 1:
            raise UsageError("`-` (standard input) cannot be combined with other paths")
        return _stream(check=options.check)
    different = 0
    for path in (spec for file in options.files for spec in _specs(file)):
        source = load(path)
        text = _format(source)
        if text == source.text:
            continue
        different += 1
        if not options.check:
            _write(path, text)
        print(f"{path}: {'would be formatted' if options.check else 'formatted'}")
    return DIFFERENT if options.check and different else 0


def _specs(path: Path) -> list[Path]:
    """Return the specs that a path stands for: of a folder all in it, but for hidden folders."""
    if not path.is_dir():
        return [path]
    found = [
        spec
        for spec in sorted(path.rglob("*.accord"))
        if not any(part.startswith(".") for part in spec.relative_to(path).parts)
    ]
    if not found:
        raise UsageError(f"there is no spec in {path}: no file name ends in .accord")
    return found


def _stream(*, check: bool) -> int:
    text = sys.stdin.buffer.read().decode("utf-8-sig", "surrogateescape")
    source = Source("<standard input>", text.replace("\r\n", "\n"))
    result = _format(source)
    if not check:
        sys.stdout.write(result)
    return DIFFERENT if check and result != source.text else 0


def _format(source: Source) -> str:
    diagnostics = Diagnostics()
    text = formatted(source, diagnostics)
    diagnostics.raise_errors()
    assert text is not None
    return text


def _write(path: Path, text: str) -> None:
    """Replace a file, whole or not at all; it keeps its line ends and its mode."""
    try:
        if b"\r\n" in path.read_bytes():
            text = text.replace("\n", "\r\n")
        rewrite(path, text.encode())
    except OSError as error:
        raise UsageError(f"cannot write {path}: {error.strerror}") from None
