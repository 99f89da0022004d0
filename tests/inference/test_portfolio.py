"""The portfolio: further searches with other seeds run in parallel."""

from collections.abc import Callable

import pytest
from accordant.deadline import Deadline
from accordant.inference import portfolio
from accordant.inference.find import Found, Options
from accordant.inference.portfolio import find_in_parallel
from accordant.model.system import Model

from tests.inference.specimens import registration


def wandering(
    model: Model, options: Options, progress: Callable[[str], None] = lambda text: None
) -> Found:
    """Search without end."""
    deadline = Deadline(options.seconds)
    while deadline.remaining > 0:
        progress("wandering")
    return Found((), False, "time ran out", out_of_time=True)


def giving_up(
    model: Model, options: Options, progress: Callable[[str], None] = lambda text: None
) -> Found:
    """Find nothing."""
    progress("giving up")
    return Found((), False, "nothing is left")


@pytest.mark.slow
@pytest.mark.parametrize("alone", [wandering, giving_up])
def test_another_search_succeeds_where_the_first_does_not(
    monkeypatch: pytest.MonkeyPatch, alone: Callable[..., Found]
) -> None:
    monkeypatch.setattr(portfolio, "_DELAY", 0.0)
    monkeypatch.setattr(portfolio, "find", alone)
    found = find_in_parallel(registration(), Options(seconds=120.0), 1)
    assert found.complete
    assert found.invariants


@pytest.mark.slow
def test_a_short_search_starts_no_others(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(portfolio, "Aside", None)
    assert find_in_parallel(registration(), Options(), 3).complete
