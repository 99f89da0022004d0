"""Timers that played code loses, leaves to a private timer, or sets to other delays."""

from functools import partial
from pathlib import Path

import accordant
import pytest
from accordant.testing.model_based import directed

from tests.testing.wrapped import Wrapped

pytestmark = [pytest.mark.ci, pytest.mark.usefixtures("no_scenarios")]


@pytest.fixture(autouse=True)
def few_directed_schedules(monkeypatch):
    monkeypatch.setattr(directed, "_CANDIDATES", 2)


@pytest.fixture(scope="module")
def play(tmp_path_factory):
    directory = tmp_path_factory.mktemp("reminders")
    assert accordant.build(Path(__file__).with_name("reminders.accord"), output=directory).ok

    def run(code, **options):
        module = directory / "reminders.py"
        return accordant.simulate(module, play={"Clerk": code}, seeds=4, steps=100, **options)

    return run


class Clerk:
    """It cancels the timers of a closed job, which the spec leaves running."""

    def __init__(self, node):
        self.node, self.open = node, set()

    def handle(self, src, body):
        if body["type"] == "Open":
            self.open.add(body["job"])
            self.send("Opened", body["job"])
            self.start(body["job"])
        elif body["type"] == "Close":
            self.open.discard(body["job"])
            self.stop(body["job"])
        else:
            self.timeout(body["timer"])

    def send(self, name, job):
        self.node.send(self.node.roles["Board"][0], name, job=job)

    def start(self, job):
        self.node.set_timer("remind", 100, job=job)
        self.node.set_timer("once", 100, job=job)

    def stop(self, job):
        self.node.cancel_timer("remind", job=job)
        self.node.cancel_timer("once", job=job)

    def timeout(self, timer):
        self.send("Opened" if timer["type"] == "once" else "Remind", timer["job"])
        if timer["type"] == "remind":
            self.node.set_timer("remind", 100, job=timer["job"])


class CancelsAll(Clerk):
    def stop(self, job):
        for other in (job, *self.open):
            super().stop(other)


class Polls(Clerk):
    """One private timer performs all first timeouts of `once`."""

    fresh = frozenset()

    def start(self, job):
        self.fresh |= {job}
        self.node.set_timer("remind", 100, job=job)
        self.node.set_timer("poll", 100)

    def timeout(self, timer):
        if timer["type"] != "poll":
            super().timeout(timer)
            return
        for job in sorted(self.fresh & self.open):
            self.send("Opened", job)
        self.fresh = frozenset()


class StopsPolling(Polls):
    def stop(self, job):
        super().stop(job)
        self.node.cancel_timer("poll")


class OnlyMetrics(Clerk):
    def start(self, job):
        self.node.set_timer("metrics", 100)

    def timeout(self, timer):
        self.node.set_timer("metrics", 100)


@pytest.mark.slow
@pytest.mark.parametrize("code", [Clerk, Polls])
def test_correct_timers_pass(play, code):
    result = play(code)
    assert result.status == "no violation", result.text
    assert result.data["unobserved_timeouts"] == {}


@pytest.mark.regression
@pytest.mark.parametrize("code", [CancelsAll, StopsPolling])
def test_a_timer_of_an_earlier_step_must_keep_running(play, code):
    result = play(code)
    assert "the spec's timer is still running" in result.violation.detail, result.text
    assert len(result.schedule.steps) == 3
    assert play(Clerk, replay=result.schedule).ok
    assert play(code, allow_omissions=True).ok


@pytest.mark.regression
def test_an_unrelated_private_timer_is_no_pass(play):
    result = play(OnlyMetrics)
    assert (result.status, result.exit_code) == ("unknown", 3)
    assert list(result.data["unobserved_timeouts"]) == ["Clerk.once", "Clerk.remind"]
    assert "not seen  timeout Clerk.remind" in result.text
    assert "a timeout was never observed" in result.junit()
    assert play(OnlyMetrics, allow_omissions=True).ok


@pytest.mark.slow
def test_a_private_timer_that_has_not_fired_yet_is_mentioned(play):
    schedule = play(CancelsAll).schedule
    result = play(OnlyMetrics, replay=schedule)
    assert result.ok
    assert "no violation, but the timeout of Clerk.once, Clerk.remind was never" in result.text


def lease(role, delay, **options):
    """Play a role with generated code whose delays are changed."""

    def code(module, node):
        set_timer = node.set_timer
        node.set_timer = lambda name, after: set_timer(name, delay(after))
        return Wrapped(module, node)

    play = {role: partial(code, accordant.load("timed_lease"))}
    return accordant.simulate(
        "timed_lease", play=play, seeds=2, steps=80, safety_only=True, **options
    )


@pytest.mark.regression
def test_with_clocks_a_delay_may_be_longer_but_not_shorter():
    assert lease("Server", lambda _: 2000).ok
    assert lease("Server", lambda _: 5000).ok
    for omissions in (False, True):
        result = lease("Server", lambda _: 1999, allow_omissions=omissions)
        assert "`arm expiry` fires 1 ms earlier" in result.violation.detail, result.text


@pytest.mark.regression
def test_with_clocks_a_lost_timer_is_found_before_its_deadline():
    class CancelsOnGrant(Wrapped):
        def handle(self, src, body):
            super().handle(src, body)
            if body["type"] in ("Acquire", "Release"):
                self.wanted = body["type"] == "Acquire"
            if body["type"] == "Grant" and getattr(self, "wanted", False):
                self.node.cancel_timer("renewal")

    play = {"Client": partial(CancelsOnGrant, accordant.load("timed_lease"))}
    result = accordant.simulate("timed_lease", play=play, seeds=2, steps=80)
    assert "missing `arm renewal`: the spec's timer" in result.violation.detail, result.text
    assert result.violation.name == "Client.Grant"
