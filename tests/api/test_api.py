"""`import accordant`: results, progress, exceptions, and agreement with the command line."""

import json
import os
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from html import unescape
from pathlib import Path
from xml.etree import ElementTree

import accordant
import pytest

from tests.command.running import LOCKSTEP, hear_interrupts, run
from tests.command.test_check_trace import WEAKER, traces
from tests.processes import started


@pytest.fixture(autouse=True)
def silent(capfd):
    yield
    assert capfd.readouterr() == ("", "")


def renders(result):
    """Check every format of a result."""
    page = result.html()
    assert page.startswith("<!doctype html>")
    assert result.protocol in page
    assert unescape(result._repr_html_().partition('srcdoc="')[2]).startswith(page)
    assert ElementTree.fromstring(result.junit()).tag == "testsuites"
    assert json.loads(result.sarif())["version"] == "2.1.0"
    assert str(result) == result.text
    assert json.dumps(result.data)
    assert bool(result) == result.ok == (result.exit_code == 0)


@pytest.mark.slow
def test_a_bundled_spec_is_proved(proofs):
    result = accordant.verify("paxos", cache=proofs)
    assert (result.status, result.protocol, result.counterexample) == ("proved", "Paxos", None)
    assert (result.claim("agreement").kind, result.claim("agreement").status) == (
        "safety",
        "proved",
    )
    assert result.claim("a_value_is_decided").execution.steps
    renders(result)


@pytest.mark.ci
@pytest.mark.slow(only=["weak.accord"])
@pytest.mark.parametrize("spec", ["once.accord", "forgetful.accord", "weak.accord"])
def test_the_command_line_reports_the_same(spec):
    first = accordant.verify(Path(spec))
    again = accordant.verify(spec)  # from the cache
    assert (again.status, again.claims) == (first.status, first.claims)
    command = run("verify", spec)
    assert (command.code, command.out) == (again.exit_code, again.text)
    assert json.loads(run("verify", "--json", spec).out) == [again.data]
    renders(first)
    renders(again)


@pytest.mark.ci
def test_a_refuted_spec_is_false_and_has_a_counterexample():
    result = accordant.verify("forgetful.accord", cache=False)
    assert not result
    assert result.status == "refuted"
    assert "crash" in result.counterexample.text


@pytest.mark.slow
def test_a_report_names_the_option_that_kept_a_spec_from_being_proved():
    assert "the time limit was reached" in accordant.verify("paxos", timeout=0.01, cache=False).text
    Path("lockstep.accord").write_text(f"{LOCKSTEP}safety grows: Node.a >= 0\n")
    result = accordant.verify("lockstep.accord", only="in_step", search=0.1)
    assert "not inferred with --only" in result.text


def test_progress_ends_with_the_result_and_never_passes_before():
    events = []
    result = accordant.verify("once.accord", cache=False, progress=events.append)
    *partial, last = [event.result for event in events if event.result is not None]
    assert last is result
    assert partial
    for early in partial:
        assert (early.ok, early.status, early.data["status"]) == (False, "unfinished", "unfinished")
        assert result.text.startswith(early.text)


def test_a_callback_cancels_with_its_own_exception():
    def cancel(event):
        raise LookupError("enough")

    with pytest.raises(LookupError, match="enough"):
        accordant.verify("once.accord", cache=False, progress=cancel)


def test_a_cache_directory_is_used_for_that_call_only(work):
    before = os.environ["ACCORDANT_CACHE"]
    assert accordant.verify("once.accord", cache=work / "mine")
    assert os.environ["ACCORDANT_CACHE"] == before
    assert list((work / "mine" / "reports").iterdir())


@pytest.mark.ci
def test_threads_may_call_at_once():
    specs = ["once.accord", "forgetful.accord"] * 2
    with ThreadPoolExecutor(4) as threads:
        results = threads.map(lambda spec: accordant.verify(spec, cache=False), specs)
    assert [result.status for result in results] == ["proved", "refuted"] * 2


@pytest.mark.ci
def test_infer_writes_invariants():
    result = accordant.infer("weak.accord", write=True)
    assert result.status == "proved"
    assert result.invariants
    assert all(text in Path("weak.accord").read_text() for text in result.invariants.values())
    assert accordant.verify("weak.accord", infer=False)
    renders(result)


@pytest.mark.ci
def test_explore():
    size = {"Store": 1, "Value": 2}
    result = accordant.explore("once.accord", size=size)
    assert result.status == "holds"
    assert [(one.sizes, one.complete) for one in result.instances] == [(size, True)]
    broken = accordant.explore("forgetful.accord", size=size)
    assert (broken.status, broken.violated) == ("refuted", broken.data["violated"])
    assert broken.counterexample.steps
    renders(result)
    renders(broken)


@pytest.mark.regression
@pytest.mark.ci
def test_an_exploration_says_that_it_lacks_sets_of_larger_integers():
    Path("sets.accord").write_text(
        "protocol P\nrequest Go\nmessage M(s: set int)\nrole S single:\n    n: int = 1\n"
        "    bad: bool\n    on request Go: send M({n + n + n}) to S\n    on M(_): bad := true\n"
        "safety good: not S.bad\n"
    )
    assert "without messages with sets" in accordant.explore("sets.accord", size="int=1").text


@pytest.mark.regression
@pytest.mark.ci
def test_an_exploration_that_is_cut_short_is_unknown():
    result = accordant.explore("paxos", size={"Acceptor": 5, "Ballot": 5}, time=1)
    assert (result.status, result.ok) == ("unknown", False)


@pytest.mark.slow
def test_build_load_and_simulate():
    built = accordant.build("once.accord", output="out")
    assert (built.status, built.path.read_text()) == ("written", built.source)
    assert accordant.load(built).PROVED
    assert accordant.build("once.accord", output="out", check=True).status == "current"
    assert accordant.build("once.accord", output="none", check=True).status == "stale"
    result = accordant.simulate(built, nodes={"Store": 2}, seeds=3)
    assert (result.status, result.violation) == ("no violation", None)
    renders(built)
    renders(result)


@pytest.mark.regression
@pytest.mark.ci
def test_a_time_limit_during_shrinking_keeps_the_violation(monkeypatch):
    from accordant.deadline import OutOfTime

    def too_slow(*arguments):
        raise OutOfTime

    built = accordant.build("forgetful.accord", unproved=True)
    monkeypatch.setattr("accordant.pipeline.simulation.command.reproduce", too_slow)
    result = accordant.simulate(built, jobs=1)
    assert (result.status, result.schedule) == ("violation", None)
    renders(result)


@pytest.mark.slow
def test_a_violation_is_saved_only_on_request(work):
    with pytest.raises(accordant.SpecError, match="not proved"):
        accordant.build("forgetful.accord")
    built = accordant.build("forgetful.accord", unproved=True)
    result = accordant.simulate(built, jobs=1)
    assert (result.status, list(work.glob("*.json"))) == ("violation", [])
    assert result.schedule.steps
    accordant.simulate(built, jobs=1, save="found.json")
    replayed = accordant.simulate(built, replay="found.json")
    assert replayed.status == "violation"
    loaded = accordant.simulate(accordant.load(built), replay=result.schedule)
    assert loaded.violation == replayed.violation
    renders(result)
    renders(replayed)


@pytest.mark.slow
def test_check_trace(work):
    (work / "good").mkdir()
    (work / "bad").mkdir()
    good = accordant.check_trace(traces(work / "good"), spec="paxos", properties="end")
    bad = accordant.check_trace(traces(work / "bad", WEAKER), spec="paxos")
    assert (good.status, bad.status) == ("conforms", "deviates")
    assert good.steps > 0
    assert bad.detail
    renders(good)
    renders(bad)


@pytest.mark.regression
@pytest.mark.parametrize(
    ("function", "argument", "options", "message"),
    [
        ("verify", "nowhere.accord", {}, "there is no such file"),
        ("verify", None, {}, "None is not a path"),
        ("verify", "protocol P\nrole R:\n", {}, "not a file's text"),
        ("verify", "once.accord", {"timeout": 0}, "timeout: 0 is not a number above 0"),
        ("verify", "once.accord", {"timeout": None}, "timeout: None"),
        ("verify", "once.accord", {"jobs": 0}, "jobs: must be at least 1"),
        ("verify", "once.accord", {"only": "nonsense"}, "`nonsense`"),
        ("verify", "once.accord", {"only": 3}, "not a name"),
        ("verify", "once.accord", {"workers": "here", "cache": False}, "dask://HOST:PORT"),
        ("verify", "once.accord", {"progress": True}, "not a function"),
        ("verify", "once.accord", {"infer": "no"}, "not True or False"),
        ("explore", "two_phase_commit", {"size": {"Coordinator": 2}}, "is a `single` role"),
        ("infer", "paxos", {"write": True}, "is bundled"),
        ("explore", "once.accord", {"size": {"Stoer": 1}}, "did you mean `Store`"),
        ("explore", "once.accord", {"size": {"Store": -1}}, "NAME=NUMBER"),
        ("simulate", "paxos", {"nodes": 3}, "does not map names to numbers"),
        ("simulate", "paxos", {"check": "sometimes"}, "not one of every, end, off"),
        ("simulate", "once.accord", {"spec": "once.accord"}, "is a spec"),
        ("check_trace", "nowhere", {"spec": "paxos"}, "nowhere"),
        ("load", "once.accord", {}, "is a spec"),
    ],
)
def test_bad_input_raises_an_accordant_error(function, argument, options, message):
    with pytest.raises(accordant.AccordantError, match=message) as raised:
        getattr(accordant, function)(argument, **options)
    assert not isinstance(raised.value, accordant.InternalError)


def test_a_bug_is_an_internal_error(monkeypatch):
    monkeypatch.setattr("accordant.frontend.lower", lambda protocol: 1 / 0)
    with pytest.raises(accordant.InternalError, match="ZeroDivisionError"):
        accordant.verify("once.accord", cache=False)


@pytest.mark.slow
def test_a_script_needs_no_main_guard():
    Path("script.py").write_text(
        "import sys, accordant\n"
        "assert not {'z3', 'lark', 'msgspec', 'accordant_runtime'} & set(sys.modules)\n"
        "print('begins')\n"
        "print(accordant.verify('paxos', only='agreement', jobs=2, cache=False).status)\n"
        "print(accordant.simulate('paxos', seeds=4, jobs=2).status)\n"
    )
    done = subprocess.run([sys.executable, "script.py"], capture_output=True, text=True)
    assert (done.stdout, done.stderr) == ("begins\nproved\nno violation\n", "")


@pytest.mark.slow
def test_an_interrupt_leaves_the_process_usable():
    program = """
import accordant
try:
    accordant.verify("raft", cache=False, jobs=1, progress=lambda event: print("on", flush=True))
except KeyboardInterrupt:
    print(accordant.verify("once.accord", cache=False).status)
"""
    command = [sys.executable, "-c", program]
    with started(command, stdout=subprocess.PIPE, text=True, preexec_fn=hear_interrupts) as process:
        assert process.stdout.readline() == "on\n"
        process.send_signal(signal.SIGINT)
        assert process.stdout.read().endswith("proved\n")
