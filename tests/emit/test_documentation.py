"""The examples in docs/reference/runtime/generated-code.md run, and do what the page says."""

from __future__ import annotations

import subprocess
import sys

from tests.compiling import ROOT
from tests.manual import block, blocks

PAGE = "docs/reference/runtime/generated-code.md"
(DRIVER,) = blocks(PAGE, "python")


def test_the_example_prints_what_the_page_says() -> None:
    done = subprocess.run(
        [sys.executable, "-c", DRIVER],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stdout == block(PAGE, "text", "Decided")
