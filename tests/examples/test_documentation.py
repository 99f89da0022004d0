"""The commands in docs/examples.md succeed, on smaller workloads."""

from __future__ import annotations

import importlib.util
import re
from pathlib import Path

import pytest

from tests.manual import ROOT, blocks, session, shell_in

SMALLER = {
    r"--transfers \d+": "--transfers 20",
    r"--kills \d+": "--kills 1",
    r"--seconds \d+": "--seconds 1",
    r"--splits \d+": "--splits 2",
    r"--workers \d+": "--workers 2",
    r"import test; print\(\*test\.": "import json; print(*json.",
}


@pytest.mark.parametrize(
    "text", blocks("docs/examples.md", "console"), ids=lambda text: text.split()[3]
)
def test_the_commands_succeed(text: str, tmp_path: Path) -> None:
    (tmp_path / "docs").symlink_to(ROOT / "docs")
    with shell_in(tmp_path) as shell:
        for command, _ in session(text):
            smaller = command
            for pattern, replacement in SMALLER.items():
                smaller = re.sub(pattern, replacement, smaller)
            if importlib.util.find_spec("matplotlib") is None:  # `.ci/manual` installs it
                smaller = re.sub(r"--plot \S+", "", smaller)
            assert shell.run(
                smaller
            )  # each example checks its own result, and exits with 1 if wrong
