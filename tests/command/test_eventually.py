"""What the commands say of an execution that goes on for ever."""

import json
import re
from pathlib import Path

import pytest

from tests.command.running import ROOT, run
from tests.command.test_report import check, part
from tests.modelcheck.test_stable import ONCE
from tests.modelcheck.test_stable import RETRY as GROWING

SPEC = ROOT / "specs/flawed/two_phase_commit_blocking.accord"
RETRY = ROOT / "tests/modelcheck/liveness/retry_good.accord"
ENDING = "the premise holds for p = p1, t = t0 after step 2, and step 4 repeats forever"


@pytest.mark.slow
def test_it_is_told_with_what_repeats() -> None:
    told = run("verify", str(SPEC), "--only", "ended", "--report", "report.html")
    assert told.code == 1
    assert "ended is violated by this fair execution (72 reachable states" in told.out
    # A message that was sent before is told again: it is what happens in the loop.
    last = told.out.split("  4. p1: on timeout inquire(t0)  (line ")[1].splitlines()[1:]
    assert [line.strip() for line in last[:2]] == ["sent Inquire(t0) to c1", ENDING]
    (execution,) = part()["executions"]
    check(execution)
    assert execution["title"] == "ended is violated by a fair execution"


@pytest.mark.ci
def test_it_is_there_as_data() -> None:
    (report,) = json.loads(run("verify", str(SPEC), "--only", "ended", "--json").out)
    (result,) = report["eventualities"]
    assert (result["status"], result["without"]) == ("refuted", ["Coordinator"])
    assert result["lasso"] == {
        "since": 2,
        "again": 3,
        "values": {"p": "p1", "t": "t0"},
        "raised": [],
        "text": ENDING,
        "stable": False,
        "reason": None,
    }
    assert result["execution"]["text"].endswith(ENDING)


@pytest.mark.regression
@pytest.mark.ci
def test_skipped_instances_are_in_the_last_line_json_and_junit():
    text = (ROOT / "specs/two_phase_commit.accord").read_text()
    Path("commit.accord").write_text(re.sub(r"    proof:\n(?:     .*\n)+", "", text))
    line = ("verify", "commit.accord", "--only=ended", "--liveness-states=1100")
    told = run(*line, "--junit=j.xml")
    assert told.code == 0
    assert "; 4 instances skipped (" in told.out.splitlines()[-1]
    first = "1 Coordinator, 1 Participant, 2 Transaction"
    assert f"skipped {first}: more than" in Path("j.xml").read_text()
    (report,) = json.loads(run(*line, "--json").out)
    assert report["eventualities"][0]["skipped"][0]["sizes"] == first


@pytest.mark.parametrize(
    ("only", "verdict"),
    [
        (("--only", "arrives"), "as expected: only arrives in Retry"),
        ((), "proved: Retry"),
    ],
)
def test_the_last_line_says_where_a_liveness_property_holds(only, verdict):
    result = run("verify", str(RETRY), *only)
    assert result.code == 0
    last = result.out.splitlines()[-1]
    assert last.startswith(f"{verdict}; ")
    assert " is not proved, only model checked (largest complete instance: " in last


@pytest.mark.ci
def test_a_stable_network_is_marked_in_a_lasso_and_listed_as_an_assumption():
    Path("retry.accord").write_text(f"protocol Retry{GROWING}")
    holds = run("verify", "retry.accord", "--size=Round=2", "--junit=j.xml")
    assert holds.code == 0
    assert "answered when stable" in holds.out
    for text in (holds.out, Path("j.xml").read_text()):
        assert "assumes a stable network" in text
        assert "hides livelocks in which two timers always fire together" in text
    Path("once.accord").write_text(f"protocol Once{GROWING.replace(*ONCE)}")
    stalls = run("verify", "once.accord", "--size=Round=2", "--json", "--report=report.html")
    assert stalls.code == 1
    (result,) = json.loads(stalls.out)[0]["eventualities"]
    assert (result["provisos"], result["lasso"]["stable"]) == ("when stable", True)
    assert "nothing resends `Ping`" in result["lasso"]["reason"]
    assert "-- the network is stable from here on" in result["execution"]["text"]
    check(*part()["executions"])


@pytest.mark.ci
def test_a_livelock_says_what_grows():
    told = run("verify", ROOT / "tests/modelcheck/liveness/livelock.accord", "--save-executions=.")
    assert told.code == 1
    assert "forever, each time with a greater Round" in told.out
