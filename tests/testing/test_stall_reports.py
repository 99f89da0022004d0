"""What the report on a stuck run says: its cause, its steps, and its time."""

import re
from types import SimpleNamespace

import pytest
from accordant.deadline import OutOfTime
from accordant.pipeline.simulation import command as pipeline
from accordant.pipeline.simulation import play as play_pipeline
from accordant.testing.liveness.stalls import explained
from accordant.testing.model_based import directed

from tests.testing.test_liveness import simulate
from tests.testing.test_stable_time import first_stuck

pytestmark = pytest.mark.ci

LEASED = """
protocol Leased
clocks drift 0
service Db:
    until: int
    done: bool
    operation claim(): until := now + 500
    operation finish():
        if now < until: done := true
service Job:
    operation prepare(): pass
    operation work(): pass
    operation check(): pass
role Worker single:
    every 50:
        await Job.prepare()
        await Db.claim()
        await Job.work()
        await Job.check()
        await Db.finish()
eventually ends when stable: true leads to Db.done
"""
DRAWS = """
protocol Draws
opaque Token
service Db:
    done: bool
    operation put(token: Token): pass
role Worker single:
    timer wake after 10 to 10
    on start: arm wake
    async on timeout wake:
        let token = fresh Token
        await Db.put(token)
eventually ends when stable: true leads to Db.done
"""
ASKS = """
protocol Asks
ask ready: bool
message Go
role Sender single never crashes:
    on start: send Go to Receiver
role Receiver single never crashes:
    done: bool
    seen: bool
    on Go:
        if ask ready: seen := true
eventually ends when stable: true leads to Receiver.done
"""


def stuck(text, **options):
    return simulate(text, seeds=1, first_seed=1, steps=2, faults="none", **options)


def out_of_time(*_):
    raise OutOfTime


class Sender:
    def __init__(self, node):
        node.send(node.roles["Receiver"][0], "Go")

    def handle(self, src, body):
        pass


@pytest.fixture
def played(monkeypatch):
    monkeypatch.setattr(play_pipeline.ModelBasedTest, "_executions", lambda *_: iter(()))
    monkeypatch.setattr(directed, "_CANDIDATES", 0)
    return {"Sender": Sender}


@pytest.mark.parametrize(
    ("times", "cause"),
    [
        (
            {"Db.claim": 20, "Job.prepare": 900, "Job.work": 700, "Job.check": 20},
            "`Job.work` takes 700 ms, and it recovers if that call takes no time",
        ),
        (
            {"Db.claim": 20, "Job.work": 600, "Job.check": 700},
            "`Job.check` takes 700 ms and `Job.work` takes 600 ms, and it recovers if these calls",
        ),
    ],
)
def test_only_the_calls_that_matter_are_blamed(times, cause):
    run = first_stuck(LEASED, 4, call_times=times)
    assert f"slow calls are the cause: {cause}" in explained(run).detail


def test_only_a_step_that_draws_shows_a_fresh_value():
    result = stuck(DRAWS)
    lines = result.text.splitlines()
    assert any("Db: start" in line for line in lines)
    drawing = [line for line in lines if "fresh Token" in line]
    assert len(drawing) == 1
    assert "on timeout wake" in drawing[0]
    assert result.html().count("fresh Token = token#") == 1


@pytest.mark.parametrize("play", [False, True])
def test_only_a_step_that_asks_shows_an_answer(play, played):
    result = stuck(ASKS, play=played if play else None)
    steps = re.findall(r"^ +\d+\. (.*)", result.text, re.MULTILINE)
    assert len(steps) > 1
    assert all(('"ready"' in step) == ('"deliver"' in step) for step in steps)
    assert len(re.findall("ready = (true|false)", result.html())) == result.text.count('"ready"')
    counts = re.search(r"shrunk to (\d+) steps? before .* the next (\d+):", result.text)
    assert int(counts[1]) + int(counts[2]) == len(steps)


@pytest.mark.slow
def test_the_report_says_that_time_ran_out(monkeypatch):
    assert "time ran out" not in stuck(ASKS).text
    monkeypatch.setattr(pipeline, "reproduce", out_of_time)
    result = stuck(ASKS)
    assert result.status == "violation"
    assert result.data["out_of_time"]
    assert "time ran out during the search for a schedule and the cause" in result.text
    assert "larger --timeout or none, and with --first-seed 1 --seeds 1" in result.text
    assert "time ran out" in result.html()


def test_a_test_of_played_code_says_so_too(monkeypatch, played):
    monkeypatch.setattr(play_pipeline, "shrunk", out_of_time)
    assert "time ran out before the failure was shrunk" in stuck(ASKS, play=played).text


@pytest.mark.slow
def test_the_time_includes_shrinking(monkeypatch):
    clock = SimpleNamespace(now=0)

    def reproduce(*_):
        clock.now += 1000

    monkeypatch.setattr(pipeline, "time", SimpleNamespace(perf_counter=lambda: clock.now))
    monkeypatch.setattr(pipeline, "reproduce", reproduce)
    assert stuck(ASKS).data["seconds"] == 1000
