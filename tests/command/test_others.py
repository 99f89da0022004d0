"""`verify --counterexamples`: each execution is another way to break a property."""

import json
from pathlib import Path

import pytest

from tests.command.running import run
from tests.modelcheck.test_kinds import LEAKY

QUICK = ("--no-infer", "--search", "10", "--counterexamples", "3")


@pytest.mark.ci
def test_all_ways_are_told(work: Path) -> None:
    (work / "leaky.accord").write_text(LEAKY)
    result = run("verify", "leaky.accord", *QUICK, "--save-executions", "saved")
    assert result.code == 1
    assert "another counterexample to dry, without " in result.out
    assert "note: only 2 kinds of counterexample to dry found" in result.out
    saved = sorted(path.name for path in (work / "saved").iterdir())
    assert saved == ["leaky_dry.json", "leaky_dry_2.json"]
    (report,) = json.loads(run("verify", "leaky.accord", *QUICK, "--json").out)
    (dry,) = report["properties"]
    (other,) = dry["others"]
    assert {step["action"] for step in other["steps"]}.isdisjoint(
        step["action"] for step in dry["execution"]["steps"]
    )
