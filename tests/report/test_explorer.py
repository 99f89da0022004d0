"""`step --web`: the explorer in a browser, what it saves, and whom it answers."""

import io
import json
import re
import shutil
import signal
import socket
import subprocess
import sys
from contextlib import contextmanager
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from accordant.command.step_web import Explorer, Request
from accordant.pipeline.context.calls import Call
from accordant.pipeline.stepping import Stepper

from tests.command.running import ROOT, run
from tests.report.browser import browser_tab, needs_browser
from tests.report.causes import CRASH, LASSO, LOST


@pytest.fixture(autouse=True)
def in_temporary_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def spec(text):
    Path("spec.accord").write_text(text)
    return Path("spec.accord")


@contextmanager
def served(*arguments):
    command = [sys.executable, "-m", "accordant", "step", "--web", *map(str, arguments)]
    with subprocess.Popen(
        command,
        stdout=subprocess.PIPE,
        text=True,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
    ) as server:
        try:
            yield re.search(r"http://\S+", server.stdout.readline())[0]
            server.send_signal(signal.SIGINT)
            assert server.wait(120) == 0
        finally:
            server.kill()


def assert_accepted(file, name, replayed):
    """Check that `simulate --replay` and `verify` accept what was saved under a name."""
    result = run("simulate", str(file), "--replay", f"{name}.json")
    assert result.out.splitlines()[-1].startswith(replayed), result
    result = run("verify", str(file), "--only", name, "--jobs", "1", "--json")
    assert '"happens"' in result.out, result


@pytest.mark.slow
@needs_browser
def test_a_counterexample_is_varied_and_saved_in_the_browser(tmp_path):
    with served(spec(CRASH), "--counterexample") as address, browser_tab(tmp_path) as tab:
        tab.open(address)
        tab.wait("document.querySelector('.offer')")
        assert tab.texts(".here .claim") == ["✗exclusiveviolated"]
        tab.click(".save button", "scenario")
        assert "expect violation of exclusive" in tab.texts(".answer")[0]
        tab.click(".save button", "schedule")
        assert tab.texts(".answer")[0].startswith("explored.json: written")

        # Going back keeps the later steps, until another step is taken.
        tab.click(".row", "Acquire")
        assert tab.texts(".here .claim") == ["✓exclusivetrue here"]
        assert len(tab.texts(".row")) == 8
        assert "s1: crash" in tab.texts(".offer")
        tab.value("document.querySelector('.choose input').focus()")
        tab.call("Input.insertText", text="granted ON")
        assert len(tab.texts(".offer")) == 1
        tab.click(".offer")
        assert re.fullmatch(r"c\d Granted from s1", tab.texts(".row .event")[-1])
        assert not tab.texts(".row.crash") + tab.texts(".ending")

        tab.value("document.querySelector('.save input').value = '../<b>'")
        tab.click(".save button", "schedule")
        assert "a lower-case letter, and then" in tab.texts(".answer")[0]
        tab.click(".save button", "Reset")
        assert tab.texts(".ending p")[0] == "exclusive is false here"
    assert_accepted("spec.accord", "explored", "violation: property `exclusive`")


@pytest.mark.ci
@pytest.mark.slow(but=["table_commit-wanted1"])
@pytest.mark.parametrize(
    ("name", "wanted"),
    [
        ("timed_lease", ["request", "ms pass", " from "]),
        ("table_commit", ["request", "runs", "await"]),
        ("linearizable_register", ["request Write"]),
    ],
)
def test_paths_with_clocks_services_and_objects_are_saved(name, wanted):
    file = Path(shutil.copy(ROOT / "specs" / f"{name}.accord", "spec.accord"))
    explorer = Explorer(Stepper(file, "", None, Call()))
    here = explorer.answer(Request("open"))
    for words in wanted:
        offer = next(n for n, text in enumerate(here.offers) if words in text)
        here = explorer.answer(Request("take", here.revision, here.at, offer))
        assert len(here.execution.steps) == here.at
    for kind in ("schedule", "scenario"):
        saved = explorer.answer(Request(kind, here.revision, here.at, name="mine"))
        assert ": written" in saved.message
    assert_accepted(file, "mine", "no violation")


@pytest.mark.slow
def test_a_history_that_is_not_linearizable_is_saved():
    flawed = ROOT / "specs" / "flawed" / "linearizable_register_dirty_read.accord"
    explorer = Explorer(Stepper(spec(flawed.read_text()), "", "atomic", Call()))
    here = explorer.answer(Request("open"))
    assert here.execution.ending.startswith("atomic is violated")
    saved = explorer.answer(Request("scenario", 0, here.at, name="mine")).message
    assert saved.endswith("expect violation of atomic\nspec.accord: written")
    explorer.answer(Request("schedule", 0, here.at, name="mine"))
    assert_accepted("spec.accord", "mine", "violation: property `atomic`")


def test_a_path_has_its_starts_and_liveness_claims_wait_for_their_goal():
    explorer = Explorer(Stepper(spec(LOST), "", None, Call()))
    here = explorer.answer(Request("open"))
    assert [step.event for step in here.execution.steps] == ["start"]
    assert [claim.verdict for claim in here.claims] == ["waiting for the goal"]
    assert explorer.answer(Request("look", 0, 0)).offers == ("c1: on start",)
    assert explorer.answer(Request("take", 0, 1, 99)).message == "there is no such step"
    here = explorer.answer(Request("take", 0, 1, 0))
    assert [claim.verdict for claim in here.claims] == ["nothing is due"]
    stale = explorer.answer(Request("take", 0, 1, 0))
    assert (stale.at, stale.message) == (2, "The path was changed in another window.")


def test_a_lasso_keeps_its_loop_until_it_is_changed():
    explorer = Explorer(Stepper(spec(LASSO), "", "finishes", Call()))
    assert explorer.answer(Request("open")).execution.loop is not None
    assert explorer.answer(Request("take", 0, 1, 0)).execution.loop is None
    assert explorer.answer(Request("reset")).execution.loop is not None


@pytest.mark.ci
def test_the_terminal_saves_a_schedule_and_reopens_a_scenario(monkeypatch):
    monkeypatch.setattr("sys.stdin", io.StringIO("hello\nsave mine\nschedule mine\n"))
    assert run("step", str(spec(LOST))).code == 0
    assert_accepted("spec.accord", "mine", "no violation")
    assert "Server.greeted = true" in run("step", "spec.accord", "--counterexample", "mine").out


@pytest.mark.regression
@pytest.mark.ci
def test_a_lasso_is_never_presented_as_a_pass(monkeypatch):
    monkeypatch.setattr("sys.stdin", io.StringIO("schedule mine\nsave mine\n"))
    out = run("step", str(spec(LASSO)), "--counterexample").out
    assert re.search(r"\n   violated: finishes \(the premise holds .* repeat forever\)\n", out)
    assert "holds:" not in out
    assert out.count("cannot show that finishes is violated") == 2
    *_, note, last = run("simulate", "spec.accord", "--replay", "mine.json").out.splitlines()
    assert re.fullmatch(r"  note +not checked, .*: finishes", note)
    assert last == "no violation"


def test_a_goal_that_has_to_stay_true_remains_due():
    text = LOST.replace("leads to", "leads to always")
    explorer = Explorer(Stepper(spec(text), "", None, Call()))
    (claim,) = explorer.answer(Request("take", 0, 1, 0)).claims
    assert (claim.tone, claim.verdict) == ("open", "the goal holds here, and has to stay true")


def test_a_saved_schedule_is_not_replaced_by_another():
    explorer = Explorer(Stepper(spec(LOST), "", None, Call()))
    explorer.answer(Request("take", 0, 1, 0))
    saved = [explorer.answer(Request("schedule", 1, at, name="mine")).message for at in (2, 1, 2)]
    assert [one.partition(":")[0] for one in saved] == ["mine.json", "mine.2.json", "mine.json"]


def test_bad_options_are_usage_errors():
    file = str(spec(LOST.partition("eventually")[0] + "safety trivial: true\n"))
    with socket.create_server(("127.0.0.1", 0)) as taken:
        for options, message in {
            ("--web", "--port", str(taken.getsockname()[1])): "cannot listen",
            ("--web", "--port", "70000"): "cannot listen",
            ("--port", "1"): "--port needs --web",
            ("--counterexample", "nothing"): "has no claim or scenario `nothing`",
            ("--counterexample", "trivial"): "none was found",
        }.items():
            result = run("step", file, *options)
            assert (result.code, message in result.err) == (2, True), result


@pytest.mark.slow
def test_only_the_page_itself_is_answered():
    with served(spec(LOST)) as address:
        url = urlsplit(address)
        assert url.hostname == "127.0.0.1"

        def status(body, headers, path=url.path):
            connection = HTTPConnection(url.netloc)
            try:
                connection.request("GET" if body is None else "POST", path, body, headers)
                return connection.getresponse().status
            finally:
                connection.close()

        save = json.dumps({"do": "scenario", "at": 1, "name": "saved"})
        for body in (None, save):
            for headers in (
                {"Host": f"other.example:{url.port}"},
                {"Host": "other.example", "Origin": "http://other.example"},
                {"Origin": "http://other.example"},
                {"Origin": "http://127.0.0.1"},
                {"Origin": "null"},
                {"Sec-Fetch-Site": "cross-site"},
            ):
                assert status(body, headers) == 403, headers
            assert status(body, {}, "/") == 403
        for body in ("", "{", '{"do": "fly"}', '{"do": "look", "at": "1"}'):
            assert status(body, {}) == 400, body
        assert Path("spec.accord").read_text() == LOST
        assert status(None, {}) == 200
        assert status(save, {"Origin": f"http://{url.netloc}"}) == 200
        assert "scenario saved:" in Path("spec.accord").read_text()


LOST_UPDATE = """protocol LostUpdate
request Go
output Done
service Db:
    n: int
    operation get(): int: return n
    operation put(value: int): n := value
role Worker never crashes:
    async on request Go:
        let seen = await Db.get()
        await Db.put(seen + 1)
        output Done
safety counted:
    forall a, b: Worker: a != b and output Done at a and output Done at b implies Db.n >= 2
"""


@pytest.mark.slow
def test_calls_have_the_numbers_of_the_report(monkeypatch):
    file = spec(LOST_UPDATE)
    result = run("verify", file, "--only", "counted", "--no-infer", "--jobs", "1", "--json")
    reported = json.loads(result.out)[0]["properties"][0]["execution"]["steps"]
    stepper = Stepper(file, "", "counted", Call())
    assert len(stepper.found.trace.steps) > len(reported)

    explorer = Explorer(stepper)
    here = explorer.answer(Request("open"))
    assert here.at == len(reported)
    assert [step.node for step in here.execution.steps] == [step["node"] for step in reported]
    for at in range(len(reported)):
        assert explorer.answer(Request("look", 0, at)).at == at

    monkeypatch.setattr("sys.stdin", io.StringIO("back 2\n"))
    out = run("step", file, "--counterexample", "counted").out
    assert f"2 steps back, {len(reported) - 2} steps left" in out


def test_the_state_after_a_call_lacks_the_steps_that_came_before_its_answer():
    stepper = Stepper(spec(LOST_UPDATE), "", None, Call())
    explorer = Explorer(stepper)
    steps = ("w1: .*Go", "w1.*get.*runs", "w2: .*Go", "w1.*get.*(->|→|answer)", "w2.*get.*runs")
    here = taken(explorer, *steps)
    assert here.at == len(here.execution.steps) == 4
    offers = explorer.answer(Request("look", here.revision, 2)).offers
    assert any(re.match("w1.*put", text) for text in offers)
    assert not any(re.match("w2.*get", text) for text in offers)


def taken(explorer, *patterns):
    """Take the first step that matches each pattern, and return the last answer."""
    here = explorer.answer(Request("open"))
    for pattern in patterns:
        offer = next(n for n, text in enumerate(here.offers) if re.search(pattern, text))
        here = explorer.answer(Request("take", here.revision, here.at, offer))
    return here


@pytest.mark.regression
def test_a_violation_stays_on_the_path_when_an_answer_ends_it():
    text = (ROOT / "examples" / "payment.accord").read_text()
    text += "safety at_once: forall o: Order: output Charged(o) implies output Paid(o)\n"
    explorer = Explorer(Stepper(spec(text), "", None, Call()))
    path = taken(explorer, "request Pay", "runs").execution
    assert (path.ending, path.marks) == ("at_once is false here", ())
    for pattern in ("answer", "crash"):
        path = taken(explorer, pattern).execution
        assert (path.ending, path.marks) == ("", ((2, "✗ violated during this call: at_once"),))
