"""The README's first command shows the README's example."""

import re
from pathlib import Path

import pytest

from examples.payment import FIX
from tests.manual import block, blocks, read, shell_in


def test_the_readme_has_the_same_spec_and_fix() -> None:
    flawed = block("README.md", "accord", "protocol Payment")
    assert read("examples/payment.accord").replace(FIX, "") == flawed
    assert FIX in blocks("README.md", "accord")


@pytest.mark.slow
def test_it_refutes_proves_builds_and_runs(tmp_path: Path) -> None:
    with shell_in(tmp_path) as shell:
        printed = shell.run("accordant example payment")
    verdicts = re.findall(r"(?m)^(?:refuted|proved|\S+: written|no violation)", printed)
    assert verdicts == ["refuted", "proved", "generated/payment.py: written", "no violation"]
    assert not (tmp_path / "payment.accord").exists()
    assert not (tmp_path / "generated/payment.py").exists()
