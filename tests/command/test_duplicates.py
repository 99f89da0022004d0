"""Counterexamples mark the second delivery of a message."""

import json
import re
from pathlib import Path

import pytest

from tests.command.running import run

pytestmark = pytest.mark.ci

SPEC = Path(__file__).parent / "specs" / "duplicate.accord"


def test_in_text():
    assert "from c1 (duplicate of step 2)  (line " in run("verify", SPEC).out
    out = run("verify", SPEC, "--details").out
    assert "  2. s1: on Take from c1\n" in out
    assert "  3. s1: on Take from c1 (duplicate of step 2)\n" in out
    assert out.count("Take (duplicate)") == 1


def test_in_json_and_html():
    (report,) = json.loads(run("verify", SPEC, "--json", "--report", "page.html").out)
    steps = report["properties"][0]["execution"]["steps"]
    assert [step["duplicate_of"] for step in steps] == [None, None, 2, None]
    marks = re.findall(r'"duplicate":(\w+)', Path("page.html").read_text("utf-8"))
    assert marks[:4] == ["false", "false", "true", "false"]


@pytest.mark.slow
def test_in_a_simulated_run():
    run("build", "--unproved", SPEC)
    out = run("simulate", "generated/duplicate.py", "--jobs", "1", "--report", "page.html").out
    assert out.count("(duplicate of step 2)") == 1
    assert Path("page.html").read_text("utf-8").count('"duplicate":true') == 1
