"""The manual's commands for the examples succeed, on smaller workloads."""

import re
from pathlib import Path

import pytest

from tests.manual import blocks, session, shell_in

SMALLER = {
    r"--transfers \d+": "--transfers 20",
    r"--kills \d+": "--kills 1",
}


@pytest.mark.slow
@pytest.mark.parametrize(
    "text",
    blocks("docs/protocols/embedding.md#examples", "console"),
    ids=lambda text: text.split()[3],
)
def test_the_commands_succeed(text: str, tmp_path: Path) -> None:
    with shell_in(tmp_path) as shell:
        for command, _ in session(text):
            smaller = command
            for pattern, replacement in SMALLER.items():
                smaller = re.sub(pattern, replacement, smaller)
            assert shell.run(
                smaller
            )  # each example checks its own result, and exits with 1 if wrong
