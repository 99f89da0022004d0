"""Specs compiled for the tests of all rooms: each text once."""

from functools import cache
from pathlib import Path
from textwrap import dedent

from accordant.diagnostics import Source
from accordant.frontend import Compiled, compile_source
from accordant.model.system import Model

ROOT = Path(__file__).parents[1]


@cache
def compile_text(text: str, path: str = "test.accord") -> Compiled:
    """Return what a text is compiled to, as if it stood in `path`; `SpecError` if it is wrong."""
    return compile_source(Source(path, dedent(text)))


def compile_spec(path: str) -> Compiled:
    """Return what a file of the checkout is compiled to."""
    return compile_text((ROOT / path).read_text(encoding="utf-8"), path)


def model_of(text: str) -> Model:
    """Return the model of a text."""
    return compile_text(text).model


def runs_on_nodes(name: str) -> bool:
    """Whether a bundled protocol has no service. Logs and played roles need that."""
    return "\nservice " not in (ROOT / f"specs/{name}.accord").read_text("utf-8")
