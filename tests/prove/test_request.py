"""`solve` takes a request in three parts, and each of their fields as a keyword too."""

from math import inf
from types import SimpleNamespace

import pytest
from accordant.prove import solve as solving
from accordant.prove.effort.policy import FULL
from accordant.prove.request import Resources, Stopping, Strategy

RELEASED_DEFAULTS = {
    "seed": 0,
    "timeout": 300.0,
    "jobs": 1,
    "cache": None,
    "effort": "high",
    "first_failure": False,
    "fails_once": False,
    "pool": None,
    "most": inf,
    "spare": 0.0,
    "patience": inf,
    "first": (),
    "light": True,
    "suspects": False,
    "policy": FULL,
}


@pytest.fixture
def parts_of(monkeypatch):
    """Return a function that gives the parts with which some keywords start a run."""

    def parts_of(**keywords):
        parts = []

        def run(work, *request):
            parts.extend(request)
            return SimpleNamespace(answers=lambda goals, light: (goal for goal in goals))

        monkeypatch.setattr(solving, "_Run", run)
        assert solving.solve(SimpleNamespace(goals=()), **keywords) == []
        return parts

    return parts_of


def values(parts, name):
    return [getattr(part, name) for part in parts if hasattr(part, name)]


def test_the_defaults_are_the_released_ones(parts_of):
    parts = parts_of()
    for name, default in RELEASED_DEFAULTS.items():
        assert values(parts, name) == [default]
    (is_ended,) = values(parts, "is_ended")
    assert not is_ended()


def test_each_released_keyword_sets_one_field(parts_of):
    keywords = {name: object() for name in (*RELEASED_DEFAULTS, "is_ended")}
    parts = parts_of(**keywords, on_result=print)
    for name, value in keywords.items():
        assert values(parts, name) == [value]


def test_a_keyword_keeps_the_other_fields_of_its_part(parts_of):
    parts = parts_of(strategy=Strategy(effort="low"), light=False, jobs=2)
    assert parts == [Resources(jobs=2), Strategy(effort="low", light=False), Stopping()]


def test_an_unknown_keyword_is_refused(parts_of):
    with pytest.raises(TypeError, match="unexpected keyword argument 'time'"):
        parts_of(time=1)
