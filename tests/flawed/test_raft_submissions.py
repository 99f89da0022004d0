"""Each of Raft's claims about submissions is violated after a small change to its code."""

import pytest
from accordant.modelcheck.scenarios.check import decide
from accordant.verdict import Reachable

from tests.compiling import ROOT, compile_text

ELECT = ["timeout stand", "RequestVote", "Vote"]
APPLY = ["timeout write", "Appended", "timeout apply", "timeout apply"]
ONE = [*ELECT, "request Submit(c)", *APPLY]

MUTANTS = {
    "appends_twice": (
        "propose(some command)\n",
        "propose(some command)\n            propose(some command)\n",
        [*ONE, "timeout apply"],
        ["applied_was_submitted", "submitted_once_is_applied_once"],
    ),
    "refuses_what_it_appends": (
        "if idle:\n",
        "if idle:\n                output Refused(command)\n",
        ONE,
        ["submitted_once_is_applied_once"],
    ),
    "overwrites_after_a_crash": (
        "tip := last\n",
        "tip := committed\n",
        [*ONE, "crash", "recover", *ELECT, "request Submit(d)", *APPLY],
        ["submitted_later_is_applied_later"],
    ),
}
"""The right text, the wrong text, a single server's steps, and the claims that they violate."""


@pytest.mark.slow
@pytest.mark.parametrize("name", MUTANTS)
def test_a_mutant_violates_the_claim(name):
    right, wrong, steps, claims = MUTANTS[name]
    text = (ROOT / "specs/raft.accord").read_text("utf-8")
    assert text.count(right) == 1, "the spec has changed: adapt the mutant"
    text = text.replace(right, wrong)
    for claim in claims:
        text += f"\nscenario violates_{claim}:\n    with s1: Server\n"
        text += "".join(f"    s1: {step}\n" for step in steps)
        text += f"    expect violation of {claim}\n"
    model = compile_text(text, "specs/raft.accord").model
    scenarios = {scenario.name: scenario for scenario in model.scenarios}
    for claim in claims:
        verdict = decide(model, scenarios[f"violates_{claim}"], 120).verdict
        assert isinstance(verdict, Reachable), (claim, verdict)
