"""Every report counts the claims `on demand` that it has not checked."""

import json
import shlex
from pathlib import Path
from xml.etree import ElementTree

import accordant
import pytest

from tests.command.running import run

pytestmark = pytest.mark.ci

pytest_plugins = ["pytester"]

SAFETY = "safety asked: forall n: Node: n.done implies requested Go at n\n"
SPEC = f"""\
protocol OnDemand
request Go
role Node never crashes:
    done: bool
    on request Go: done := true
{SAFETY}
eventually ends on demand: forall n: Node: true leads to n.done
"""
COUNT = "1 liveness claim not checked (on demand)"


@pytest.fixture(autouse=True)
def spec(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    (path := Path("a spec.accord")).write_text(SPEC)
    return path


def published(*arguments: object) -> str:
    """Run a command, check that its files name the claim, and return what it prints."""
    files = "--junit", "out.xml", "--sarif", "out.sarif", "--annotations"
    result = run(*arguments, *files, "--jobs", "1")
    assert result.code == 0
    junit = ElementTree.parse("out.xml").getroot()
    skipped = [c.get("name") for c in junit.iter("testcase") if c.find("skipped") is not None]
    assert (skipped, junit.get("skipped")) == (["ends"], "1")
    (found,) = json.loads(Path("out.sarif").read_text())["runs"][0]["results"]
    assert (found["ruleId"], found["level"]) == ("on_demand", "note")
    assert "::notice title=accordant%3A ends" in result.out + result.err
    return "\n".join(line for line in result.out.splitlines() if not line.startswith("::"))


@pytest.mark.regression
def test_verify_counts_it_in_the_last_line_and_names_a_command_that_decides_it(spec: Path) -> None:
    text = published("verify", spec, "--report", "out.html")
    assert text.splitlines()[-1].startswith(
        f"proved: OnDemand, for any number of Node nodes; {COUNT}"
    )
    assert '"not checked"' in Path("out.html").read_text()
    command = shlex.split(text.partition("run `accordant ")[2].partition("`")[0])
    assert run(*command, "--jobs", "1").code == 1


@pytest.mark.regression
def test_build_counts_it_in_its_output_and_in_the_header(spec: Path) -> None:
    assert f"written; {COUNT}" in published("build", spec, "--output", "out")
    (module,) = Path("out").glob("a*.py")
    header = "Proved: yes, except for 1 liveness claim.\nNot checked: `ends` is `on demand`.\n"
    assert header in module.read_text()
    assert run("validate", module).code == 0


@pytest.mark.regression
def test_simulate_counts_it_unless_it_checks_it(spec: Path) -> None:
    accordant.build(spec, output="out", unproved=True)
    (module,) = Path("out").glob("a*.py")
    text = published("simulate", module, "--seeds", "2", "--report", "out.html")
    assert text.endswith(f"no violation; {COUNT}")
    assert '"not checked"' in Path("out.html").read_text()
    assert "on_demand" not in accordant.simulate(module, seeds=2, jobs=1, on_demand=True).data


@pytest.mark.regression
def test_a_spec_with_no_other_claim_does_not_pass(spec: Path) -> None:
    spec.write_text(SPEC.replace(SAFETY, ""))
    result = accordant.verify(spec, jobs=1)
    assert (result.exit_code, COUNT in result.text) == (4, True)
    assert accordant.explore(spec, size="Node=1").status == "unknown"


@pytest.mark.regression
def test_the_last_line_of_an_upgrade_keeps_the_limits_of_the_spec(spec: Path) -> None:
    text = SPEC.replace(
        "done := true", "\n        assume forall n: Node: not n.done\n        done := true"
    ).replace(SAFETY, "safety one: forall a, b: Node: a.done and b.done implies a = b\n")
    Path("old.accord").write_text(text)
    spec.write_text(text.replace("request Go\n", 'upgrades from "old.accord"\nrequest Go\n', 1))
    last = accordant.verify(spec, jobs=1).text.splitlines()[-1]
    assert last.startswith("proved: OnDemand, from old.accord, under the assumption in line 7")
    assert COUNT in last


@pytest.mark.slow
def test_the_pytest_plugin_skips_it(pytester: pytest.Pytester) -> None:
    pytester.makefile(".accord", spec=SPEC)
    pytester.runpytest_subprocess("--accordant", "spec.accord").assert_outcomes(passed=2, skipped=1)
