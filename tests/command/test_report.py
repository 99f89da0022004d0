"""`--report`: the page of a run is there from the beginning, and says no more than is known."""

import json
import re
from pathlib import Path
from typing import Any

import pytest
from accordant.describe.runs.torture import torture as torture_of
from accordant.pipeline import verify as proof
from accordant.prove.obligations.observer import Observer
from accordant.report.html.document import ABSENT
from accordant.report.html.torture import torture_part
from accordant.testing import torture
from accordant.verdict import Result
from accordant_runtime.history.check import Linearizable

from tests.command.running import ROOT, run
from tests.command.test_check_trace import FORGOTTEN, WEAKER, traces
from tests.runtime.building import PAXOS


def read(path: str | Path = "report.html") -> dict[str, Any]:
    """Return the data of a page."""
    page = re.search(r'<script type="application/json"[^>]*>(.*?)</script>', text(path), re.S)
    assert page is not None
    data: dict[str, Any] = json.loads(page[1])
    return data


def text(path: str | Path) -> str:
    return Path(path).read_text("utf-8")


def part(path: str | Path = "report.html") -> dict[str, Any]:
    """Return the only part of a page of a run that has ended."""
    data = read(path)
    assert data["unfinished"] == ""
    (page,) = data["parts"]
    return dict(page)


def check(execution: dict[str, Any]) -> None:
    """Check that each change begins where the last has ended, and messages come from before."""
    state = dict(execution["initial"])
    steps = execution["steps"]
    for index, step in enumerate(steps):
        for change in step["changes"]:
            assert state.get(change["place"], ABSENT) == change["before"] != change["after"]
            state[change["place"]] = change["after"]
        if step["sent"] is not None:
            assert step["sent"] < index
            assert steps[step["sent"]]["node"] == step["sender"]


def test_a_refutation_comes_with_its_execution() -> None:
    told = run("verify", "forgetful.accord", "--report", "report.html")
    assert told.code == 1
    page = part()
    assert (page["title"], page["verdict"], page["tone"]) == ("Once", "refuted", "bad")
    assert page["text"] == told.out
    claim = next(c for c in page["claims"] if c["name"] == "one_value")
    execution = page["executions"][claim["execution"]]
    assert execution["ending"] == "one_value is false here"
    assert "crash" in [step["kind"] for step in execution["steps"]]
    check(execution)


@pytest.mark.ci
def test_each_message_knows_the_step_that_sent_it() -> None:
    run("verify", ROOT / "specs/paxos.accord", "--report", "report.html")
    page = part()
    steps = [step for execution in page["executions"] for step in execution["steps"]]
    assert {step["sender"] is None for step in steps} == {True, False}
    assert all((step["sent"] is None) == (step["sender"] is None) for step in steps)
    lines = page["spec"]["text"].splitlines()
    for step in steps:
        assert (
            f"on {step['kind']} {step['name']}".replace("message ", "")
            in (lines[step["lines"][0] - 1])
        )


@pytest.mark.slow
def test_lines_know_what_leans_on_them() -> None:
    run("verify", "once.accord", "weak.accord", "--no-infer", "--report", "report.html")
    proved, weak = read()["parts"]
    assert (proved["verdict"], weak["verdict"]) == ("proved", "not inductive")
    claims = {claim["name"]: claim for claim in proved["claims"]}
    regions = {region["name"]: region for region in proved["spec"]["regions"]}
    used = [name for name, claim in claims.items() for other in claim["leans_on"]]
    assert used
    for name, claim in claims.items():
        assert all(name in regions[other]["leaning"] for other in claim["leans_on"])
    broken = {r["name"]: r["broken"] for r in weak["spec"]["regions"] if r["broken"]}
    assert list(broken.values()) == [["one_value"]]
    (step,) = weak["executions"]
    assert step["title"] == f"{next(iter(broken))} does not preserve one_value"
    assert any(record.startswith("output Done(") for record in step["past"])


@pytest.mark.ci
def test_a_verdict_that_is_recalled_writes_the_same_page(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("ACCORDANT_CACHE", str(tmp_path / "empty"))
    run("verify", "once.accord", "--report", "first.html")
    monkeypatch.setattr(
        "accordant.pipeline.verify.verify_specs", None
    )  # nothing is verified any more
    run("verify", "once.accord", "--report", "second.html")
    first, second = part("first.html"), part("second.html")
    assert {k for k in first if first[k] != second[k]} <= {"text", "figures", "summary"}


@pytest.mark.parametrize("place", ["once.accord/report.html", "."])
def test_a_place_that_cannot_be_written_is_told_before_the_work(
    place: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("accordant.pipeline.verify.compile_within", None)
    told = run("verify", "--no-cache", "once.accord", "--report", place)
    assert told.code == 2
    assert told.err.startswith(f"accordant: --report: cannot write {place}: ")


def test_what_is_no_page_is_not_written_over() -> None:
    before = text("once.accord")
    told = run("verify", "weak.accord", "--report", "once.accord")
    assert told.code == 2
    assert "refusing to overwrite once.accord" in told.err
    assert text("once.accord") == before


def test_mistakes_of_a_spec_are_on_the_page() -> None:
    Path("wrong.accord").write_text("protocol Wrong\nrole R:\n    x: Strange\n")
    assert run("verify", "wrong.accord", "--report", "new/report.html").code == 2
    assert "wrong.accord:3:8" in read("new/report.html")["unfinished"]


def test_a_run_that_is_interrupted_says_so(monkeypatch: pytest.MonkeyPatch) -> None:
    real = proof.run_stages
    told: list[Result] = []

    def until_the_first_property(one, options, observer, seconds):
        def counted(result: Result) -> None:
            observer.verdict(result)
            told.append(result)
            assert read()["unfinished"].startswith("The run was still in progress")
            raise KeyboardInterrupt

        return real(one, options, Observer(observer.progress, counted), seconds)

    monkeypatch.setattr(proof, "run_stages", until_the_first_property)
    assert run("verify", "--no-cache", "once.accord", "--report", "report.html").code == 130
    data = read()
    assert data["unfinished"].startswith("The run was interrupted")
    (page,) = data["parts"]
    assert page["verdict"] == "not finished"
    assert len(page["claims"]) == len(told) == 1


# --- the other commands ----------------------------------------------------------------------


@pytest.mark.slow
def test_explore_shows_the_execution_that_it_found() -> None:
    assert run("explore", "forgetful.accord", "--report", "report.html").code == 1
    page = part()
    (execution,) = page["executions"]
    assert page["verdict"] == "refuted"
    assert execution["title"].endswith(" is violated")
    check(execution)
    assert run("explore", "once.accord", "--size", "Store=1", "--report", "report.html").code == 0
    page = part()
    assert (page["verdict"], page["executions"]) == ("nothing violated", [])
    assert {claim["verdict"] for claim in page["claims"] if claim["group"] == "Safety"} == {
        "not violated"
    }


@pytest.mark.ci
def test_simulate_shows_the_violation_and_so_does_its_replay() -> None:
    run("build", "--unproved", "forgetful.accord")
    options = ("simulate", "generated/forgetful.py", "--jobs", "1", "--report", "report.html")
    assert run(*options, "--save", "found.json").code == 1
    page = part()
    (execution,) = page["executions"]
    assert execution["tone"] == "bad"
    assert "crash" in [step["kind"] for step in execution["steps"]]
    check(execution)
    assert page["next"]["command"].endswith("generated/forgetful.py --replay found.json")
    assert run(*options, "--replay", "found.json").code == 1
    (again,) = part()["executions"]
    assert again["steps"] == execution["steps"]


@pytest.mark.ci
def test_a_quick_run_says_what_it_searched_and_left_out() -> None:
    run("verify", "weak.accord", "--quick", "--no-infer", "--jobs", "1", "--report", "report.html")
    assert part()["summary"].endswith("; --quick left out the long search for a counterexample.")
    assert part()["next"]["lines"]["search for a violation"][0].startswith("none was found: ")


@pytest.mark.slow
def test_a_simulation_without_violation_shows_its_first_seed() -> None:
    run("build", "--unproved", "once.accord")
    options = ("--seeds", "1", "--steps", "60", "--jobs", "1", "--report", "report.html")
    assert run("simulate", "generated/once.py", *options).code == 0
    (execution,) = part()["executions"]
    assert execution["title"] == "Seed 0"
    assert part()["figures"]["seed"] == "1"
    assert len(execution["steps"]) >= 60
    assert any(step["lines"] for step in execution["steps"])
    check(execution)


@pytest.mark.ci
@pytest.mark.parametrize(
    ("change", "ending"),
    [(WEAKER, "false: Acceptor.promised(self) < ballot"), (FORGOTTEN, "promised")],
)
def test_check_trace_shows_what_led_to_a_step_that_is_not_the_models(
    change: tuple[str, str], ending: str, tmp_path: Path
) -> None:
    (tmp_path / "traces").mkdir()
    options = ("check-trace", traces(tmp_path / "traces", change), "--spec", PAXOS)
    assert run(*options, "--report", "report.html").code == 1
    page = part()
    (execution,) = page["executions"]
    assert ending in execution["ending"]
    assert page["verdict"] == "deviates"
    check(execution)


def test_torture_shows_its_verdicts(tmp_path: Path) -> None:
    (tmp_path / "happenings.log").write_text("12:00:00 s1 is killed\n")
    picture = tmp_path / "history.svg"
    picture.write_text("<svg/>")
    result = torture.Result(acknowledged=3, wrong={"k": "nothing"}, history=Linearizable({}, 0))
    result.picture = picture
    result.history, result.deaths = Linearizable({"k": ()}, 0), ("s2 died",)
    page = torture_part(torture_of(result, Path("raft.py"), "Raft", 1, tmp_path, None))
    assert [(claim.tone, claim.remarks[0]) for claim in page.claims] == [
        ("bad", "k: found nothing"),
        ("good", "linearizable (1 key)"),
        ("bad", "s2 died"),
    ]
    assert page.logs == {"Checks": "12:00:00 s1 is killed\n"}
    assert page.pictures[0].svg == "<svg/>"


STUCK = """protocol Stuck
request Go
role Node single:
    durable asked: bool
    durable done: bool
    timer finish
    on request Go when not asked:
        asked := true
        arm finish
    on timeout finish: done := true
"""
"""A crash disarms the timer for ever."""


def test_a_scenario_that_does_not_happen_is_explained_at_the_top() -> None:
    scenario = (
        "scenario twice:\n    Node: request Go\n    Node: request Go\n    expect Node.asked\n"
    )
    Path("stuck.accord").write_text(STUCK + scenario, "utf-8")
    assert run("verify", "stuck.accord", "--jobs", "1", "--report", "report.html").code == 1
    blocked = "It fails at line 13, `Node: request Go`"
    assert part()["summary"].startswith(f"Scenario twice does not happen. {blocked}; `not asked`")
    assert part()["claims"][-1]["remarks"][0] == blocked


@pytest.mark.ci
@pytest.mark.usefixtures("without_derived_lemmas")
def test_the_page_has_the_warnings_and_says_why_a_claim_is_left_open() -> None:
    claims = (
        "safety in_order: old(Node.done) implies Node.asked\n"
        "eventually ends: Node.asked leads to Node.done\n"
    )
    spec = STUCK.replace("finish: done", "finish when asked: done") + claims
    Path("stuck.accord").write_text(spec, "utf-8")
    assert run("verify", "stuck.accord", "--jobs", "1", "--report", "report.html").code == 1
    (warning,) = (one for one in part()["remarks"] if not one.startswith("Assumed"))
    assert warning.startswith("Warning W104 in line 6: a crash disarms timer `finish`")
    assert part()["figures"]["not checked"] == "1"


@pytest.mark.slow
def test_a_simulation_names_faults_and_counts_steps_as_the_terminal_does() -> None:
    claim = "eventually ends: Node.asked leads to Node.done\n"
    Path("stuck.accord").write_text(STUCK + claim, "utf-8")
    told = run("simulate", "stuck.accord", "--jobs", "1", "--report", "report.html")
    shrunk = re.search(r"shrunk to \d+ steps", told.out)
    assert shrunk is not None
    assert part()["summary"].endswith(f"{shrunk[0]} before the network becomes stable.")
    assert "crashes within a step" in part()["remarks"][1]


@pytest.mark.ci
def test_a_refuted_spec_counts_claims_and_blames_no_true_one() -> None:
    fixed = (ROOT / "examples" / "payment.accord").read_text()
    Path("payment.accord").write_text(fixed.replace("        if order in charged: return\n", ""))
    run("verify", "payment.accord", "--jobs", "1", "--report", "report.html")
    (part,) = read()["parts"]
    assert part["figures"] == {"claims": "2", "refuted": "1", "not checked": "1"}
    (shown,) = part["executions"]
    assert "twice: in step 2, and again in step 3" in shown["because"][-1]
    assert "timed out, although it ran" in shown["steps"][1]["event"]
    assert not any(one["broken"] for one in part["spec"]["regions"])
