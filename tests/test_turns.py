"""Searches take turns by their work, whatever the clock says."""

import time
from contextlib import closing
from itertools import count
from types import FunctionType

import pytest
from accordant.deadline import Deadline, OutOfTime, limited, meter, spend
from accordant.inference.find import Options, find
from accordant.turns import Share, in_turns, interleave

from tests.inference.specimens import REGISTRATION, registration


class Counting:
    is_wanted, has_wound_up = True, False

    def __init__(self, needs=None, credit=0.0):
        self.needs, self.credit, self.work = needs, credit, 0.0

    def run(self):
        try:
            for _ in count() if self.needs is None else range(self.needs):
                spend(1.0)
        finally:
            self.has_wound_up = True


def winner(*searches):
    with closing(in_turns(searches)) as ended:
        return next(ended)


def test_a_share_that_the_policy_keeps_continues_in_a_later_call():
    share = Share(spend(2.0) or number for number in range(3))
    for expected in range(3):
        with closing(interleave((), lambda _: share)) as turns:
            assert next(turns) == expected
    assert [*interleave([share])] == [None]
    assert (share.work, share.ended) == (6.0, True)


def test_a_quick_search_runs_alone():
    first, second = Counting(7), Counting(1)
    assert winner(first, second) is first
    assert second.work == 0


def test_an_endless_search_starves_no_other():
    first, second, third = Counting(), Counting(), Counting(100)
    before = meter().done
    assert winner(first, second, third) is third
    assert first.work == pytest.approx(9 * third.work, rel=0.1)
    assert second.work == pytest.approx(3 * third.work, rel=0.1)
    assert meter().done - before == pytest.approx(first.work + second.work + third.work)
    assert first.has_wound_up


def test_credit_puts_the_others_off():
    first, second = Counting(60, credit=60), Counting(1)
    assert winner(first, second) is first


def test_a_search_that_is_not_wanted_gets_no_turn():
    first, second = Counting(1), Counting(1)
    first.is_wanted = False
    assert [*in_turns([first, second])] == [second]


def test_a_limit_of_work_counts_only_the_own():
    class Limited(Counting):
        def run(self):
            deadline = Deadline(None).after_work(50).within(1000)
            while deadline.remaining > 0:
                spend(1.0)

    own = Limited()
    assert winner(Counting(), own) is own
    assert own.work == 50


def test_the_time_limit_interrupts_a_search_that_spends_nothing(monkeypatch):
    def hang():
        end = monotonic() + 60
        while monotonic() < end:
            pass

    monotonic, hanging = time.monotonic, Counting()  # only the package's own code is interrupted
    hanging.run = FunctionType(hang.__code__, {"__name__": "accordant"}, closure=hang.__closure__)

    monkeypatch.setattr("accordant.deadline.GRACE", 0.0)
    with pytest.raises(OutOfTime):
        limited(0.1, lambda: winner(hanging))


@pytest.mark.slow
def test_the_speed_of_the_clock_changes_nothing(monkeypatch):
    def search():
        return find(registration(REGISTRATION), Options(seconds=1e6, states=500))

    usual, monotonic = search(), time.monotonic
    start = monotonic()
    monkeypatch.setattr(time, "monotonic", lambda: start + 1000 * (monotonic() - start))
    slow = search()
    assert usual.complete
    assert (slow, slow.work) == (usual, pytest.approx(usual.work))
