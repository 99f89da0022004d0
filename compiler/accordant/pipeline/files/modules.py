"""`accordant.load`: generated modules, from a file or straight from a compiled spec."""

import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import ModuleType
from typing import Any

from accordant_runtime.contract import Module
from accordant_runtime.load import load as load_file

from accordant import library
from accordant.errors import UsageError
from accordant.model.system import Model
from accordant.options.kinds import PathLike, path_of
lazy from accordant.emit import emit
lazy from accordant.typecheck.tree import checked


def load(module: PathLike | ModuleType) -> Any:
    """Import a generated module by its path or bundled name. Raises `LoadError`.

    A type checker cannot see the classes of a module that is loaded this way. If you want them
    checked, use an `import` statement.
    """
    if isinstance(module, ModuleType):
        return load_file(module)
    return load_file(path_of("module", module, library.module))


def module_of(protocol: checked.Protocol) -> Module:
    """Emit the protocol and load it; nothing is left on disk."""
    with emitted(protocol) as path:
        return load_file(path)


@contextmanager
def emitted(protocol: checked.Protocol) -> Iterator[Path]:
    """Yield a temporary file with the protocol's module, which is marked as not proved."""
    text = emit(protocol, spec_path=Path(protocol.source.path).name, proved=False)
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory:
        path = Path(directory) / "module.py"
        path.write_text(text, "utf-8")
        yield path


def refuse_services(model: Model, command: str, fresh: bool = False) -> None:
    """Raise `UsageError` if a spec has a service, or with `fresh`, if it draws fresh values."""
    if model.services or (fresh and model.draws):
        what = "a service" if model.services else "`fresh`"
        raise UsageError(f"{model.name} uses {what}, which {command} does not support yet")
