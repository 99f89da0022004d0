"""Writing generated modules to their files: whole or not at all."""

from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path

from accordant_common.files import drafting

from accordant.diagnostics import Code, Diagnostic, Source, Span, SpecError


def write_module(text: str, path: str | Path) -> None:
    """Write one module; see `writing_modules`."""
    with writing_modules({Path(path): text}):
        pass


@contextmanager
def writing_modules(texts: Mapping[Path, str]) -> Iterator[None]:
    """Write each text to its path in UTF-8, and its directory if there is none.

    Before the body, each file is written beside its place under another name. They are renamed
    only if the body ends without an error. So whoever reads a path finds the old module or the new
    one, and a module that can't be written leaves the others as they were. Raises `SpecError`
    (CANNOT_WRITE).
    """
    with ExitStack() as stack:
        drafts = {}
        for path, text in texts.items():
            with _reported(path):
                path.parent.mkdir(parents=True, exist_ok=True)
                if path.is_dir():
                    raise IsADirectoryError(None, "it is a directory")
                drafts[path] = stack.enter_context(drafting(path))
                drafts[path].write(text.encode(), durable=True)
        yield
        for path, draft in drafts.items():
            with _reported(path):
                draft.commit()


@contextmanager
def _reported(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        reason = error.strerror or str(error)
        message = f"the generated module can't be written: {reason[:1].lower()}{reason[1:]}"
        span = Span(Source(str(path), ""), 1, 1, 1, 1)
        raise SpecError((Diagnostic(Code.CANNOT_WRITE, message, span),)) from error
