"""The diagnostics of upgrades, each from `errors/previous.accord`.

`ACCORDANT_UPDATE_GOLDENS=1 pytest tests/upgrade` writes the `.err` files again.
"""

import os
from pathlib import Path

import pytest
from accordant.diagnostics import SpecError
from accordant.diagnostics.render import render
from accordant.upgrade import compose

from tests.compiling import compile_text

ERRORS = Path(__file__).parent / "errors"
PREVIOUS = ERRORS / "previous.accord"


@pytest.mark.parametrize(
    "path", sorted({*ERRORS.glob("*.accord")} - {PREVIOUS}), ids=lambda p: p.stem
)
def test_golden(path: Path) -> None:
    old, new = (compile_text(one.read_text("utf-8"), one.name) for one in (PREVIOUS, path))
    try:
        found = compose([old], new, "rolling").warnings
    except SpecError as error:
        found = error.diagnostics
    text, golden = render(found, color=False), path.with_suffix(".err")
    if os.environ.get("ACCORDANT_UPDATE_GOLDENS"):
        golden.write_text(text, encoding="utf-8")
    assert text == golden.read_text(encoding="utf-8")
