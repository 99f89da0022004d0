"""Writing generated modules to their files: whole or not at all."""

from collections.abc import Mapping
from contextlib import ExitStack
from pathlib import Path

from accordant_common.files import drafting

from accordant.diagnostics import Code, Diagnostic, Source, Span, SpecError


def write_module(text: str, path: str | Path) -> None:
    """Write one module; see `write_modules`."""
    write_modules({Path(path): text})


def write_modules(texts: Mapping[Path, str]) -> None:
    """Write each text to its path in UTF-8, and its directory if there is none.

    Each file is written beside its place under another name, and when that has gone well for
    all they are renamed, so that whoever reads a path finds the old module or the new one, and
    a module that can't be written leaves the others as they were. Raises `SpecError`
    (CANNOT_WRITE).
    """
    with ExitStack() as stack:
        drafts = {}
        try:
            for path, text in texts.items():
                path.parent.mkdir(parents=True, exist_ok=True)
                if path.is_dir():
                    raise IsADirectoryError(None, "it is a directory")
                drafts[path] = stack.enter_context(drafting(path))
                drafts[path].write(text.encode(), durable=True)
            for path in drafts:
                drafts[path].commit()
        except OSError as error:
            raise _cannot_write(path, error) from error


def _cannot_write(path: Path, error: OSError) -> SpecError:
    reason = error.strerror or str(error)
    message = f"the generated module can't be written: {reason[:1].lower()}{reason[1:]}"
    span = Span(Source(str(path), ""), 1, 1, 1, 1)
    return SpecError((Diagnostic(Code.CANNOT_WRITE, message, span),))
