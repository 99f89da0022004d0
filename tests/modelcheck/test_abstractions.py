"""Specs on which budgets and the abstraction of leases could give a wrong liveness verdict."""

from pathlib import Path

import pytest
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.liveness.eventually import decide
from accordant.modelcheck.scope import DUPLICATES
from accordant.verdict import Possible, Reachable, Unknown

from tests.compiling import model_of


@pytest.mark.ci
@pytest.mark.parametrize(
    ("name", "sizes", "expected"),
    [
        ("half_linear", {}, Unknown),  # false: one branch of the lease's length is not linear
        ("rtt_outlast", {}, Reachable),  # a late reply lengthens the lease
        ("rival_guess", {}, Unknown),  # true: an earlier handler accepts in the end
        ("zeno", {}, Unknown),  # true, like the next two: no time passes in the only cycle
        ("zeno2", {}, Unknown),
        ("zeno3", {}, Unknown),
        ("budget_question", {}, Possible),  # a spent budget is no answer to a fair question
        ("crowded_question", {DUPLICATES: 1}, Possible),  # nor is a crowded link
    ],
)
def test_verdict(name, sizes, expected):
    model = model_of((Path(__file__).with_name("abstractions") / f"{name}.accord").read_text())
    assert model.eventualities
    for claim in model.eventualities:
        assert isinstance(
            confirmed(model, decide(model, claim, 120, sizes=sizes).verdict), expected
        )
