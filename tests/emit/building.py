"""Compiling specs and loading what the emitter makes of them, in memory."""

import sys
from functools import cache
from pathlib import Path
from types import ModuleType
from typing import Any

from accordant.emit import emit
from accordant.report.text.validation import statement
from accordant.typecheck.tree import checked

from tests.compiling import ROOT, compile_spec, compile_text

OWN = sorted(path.relative_to(ROOT).as_posix() for path in (ROOT / "tests/emit/specs").iterdir())
SPECS = [
    *sorted(path.relative_to(ROOT).as_posix() for path in (ROOT / "specs").rglob("*.accord")),
    "tests/specs/all_constructs.accord",
    "tests/specs/all_data.accord",
    "tests/specs/all_systems.accord",
    *OWN,
]
"""Every spec of the house that compiles, relative to its root."""


def compiled_text(text: str, path: str = "test.accord") -> checked.Protocol:
    """Return a spec, checked."""
    return compile_text(text, path).protocol


def compiled(path: str) -> checked.Protocol:
    """Return the spec in a file of the house, checked."""
    return compile_spec(path).protocol


@cache
def emitted(path: str) -> str:
    """Return the module for a spec of the house."""
    return emit(compiled(path), spec_path=f"../{path}", proved=True, validation=statement(()))


def loaded_text(text: str, name: str) -> Any:
    """Return a generated module, executed."""
    module = ModuleType(name)
    sys.modules[name] = module
    exec(compile(text, f"{name}.py", "exec"), vars(module))
    return module


@cache
def loaded(path: str) -> Any:
    """Return the module for a spec of the house, executed."""
    return loaded_text(emitted(path), f"emitted_{Path(path).stem}")
