"""A generated module read as text, without importing it, and the spec that it was built from."""

import ast
import warnings
from dataclasses import dataclass
from importlib.util import decode_source
from pathlib import Path
from typing import Final

from accordant_common.text_files import TextError, decode

from accordant.emit.identity import spec_hash
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_within
from accordant.syntax import digest

MOST_MEGABYTES: Final = 16
"""The size limit of a module. The largest bundled one has a tenth of a megabyte."""


class NotGenerated(UsageError):
    """A file is Python, but not a generated module."""


@dataclass(frozen=True, slots=True)
class ModuleSource:
    """A module's text and syntax tree, with its `SPEC` and `SPEC_SHA256`."""

    path: Path
    text: str
    tree: ast.Module
    spec: str
    spec_hash: str


def read_module(path: Path) -> ModuleSource:
    """Read and parse a generated module. Raises `UsageError`."""
    if path.suffix == ".accord":
        raise UsageError(f"{path} is a spec; give the module that `accordant build` makes of it")
    text = _text(path)
    tree = _parsed(path, text)
    spec, hash_ = (_constant(tree, name) for name in ("SPEC", "SPEC_SHA256"))
    if spec is None or hash_ is None:
        raise NotGenerated(
            f"{path} is not a generated module: it has no string "
            f"`{'SPEC' if spec is None else 'SPEC_SHA256'}`; `accordant build` makes one of a spec"
        )
    return ModuleSource(path, text, tree, spec, hash_)


def spec_of(module: ModuleSource, spec: Path | None, seconds: float, option: str) -> Compiled:
    """Compile the spec of a module: `spec`, which `option` gives, or else the one that it names."""
    place = spec or module.path.resolve().parent / module.spec
    if spec is None:
        beside = module.path.parent / module.spec
        place = beside if _is_file(beside) or not _is_file(place) else place
        if not _is_file(place):
            raise UsageError(
                f"the spec of {module.path} is not at {place}, where the module says; "
                f"name it with {option}"
            )
    one = compile_within(place, seconds)
    if module.spec_hash not in (spec_hash(one.protocol), digest(one.source)):
        raise UsageError(
            f"{place} is not the spec that {module.path} was built from, or has changed since; "
            f"build the module again, or name a copy of its spec with {option}"
        )
    return one


def assigned(tree: ast.Module, name: str) -> ast.expr | None:
    """Return the value of the last top-level assignment to a name."""
    for statement in reversed(tree.body):
        match statement:
            case ast.AnnAssign(target=ast.Name(id=id_)) | ast.Assign(targets=[ast.Name(id=id_)]):
                if id_ == name:
                    return statement.value
    return None


def _constant(tree: ast.Module, name: str) -> str | None:
    value = assigned(tree, name)
    return value.value if isinstance(value, ast.Constant) and isinstance(value.value, str) else None


def _is_file(path: Path) -> bool:
    try:
        return path.is_file()
    except OSError, ValueError:
        return False


def _text(path: Path) -> str:
    """Return the text as Python decodes it."""
    try:
        with path.open("rb") as file:
            data = file.read((MOST_MEGABYTES << 20) + 1)
    except OSError as error:
        raise UsageError(f"cannot read {path}: {error.strerror}") from None
    if len(data) > MOST_MEGABYTES << 20:
        raise UsageError(f"cannot read {path}: it is larger than {MOST_MEGABYTES} MB")
    try:
        decode(data)  # for the place of an invalid byte
        return decode_source(data)  # honours a `coding:` line, as an import does
    except (TextError, SyntaxError, UnicodeError, LookupError) as error:
        raise UsageError(f"cannot read {path}: {error}") from None


def _parsed(path: Path, text: str) -> ast.Module:
    try:
        with warnings.catch_warnings(action="ignore"):
            tree = ast.parse(text, str(path))
            compile(tree, str(path), "exec", dont_inherit=True)  # finds more errors; runs nothing
    except SyntaxError as error:
        place = "".join(f":{number}" for number in (error.lineno, error.offset) if number)
        raise UsageError(
            f"{path}{place}: invalid Python: {error.msg}; correct it, or build the module again"
        ) from None
    except ValueError as error:
        raise UsageError(f"{path}: invalid Python: {error}") from None
    except RecursionError, MemoryError:
        raise UsageError(f"{path}: invalid Python: it is nested too deeply") from None
    return tree
