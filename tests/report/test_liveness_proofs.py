"""What the report says of a step of a liveness proof that fails."""

import pytest
from accordant.deadline import Deadline
from accordant.describe.proofs.liveness_proof import liveness_proof
from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.pipeline.proof.liveness.liveness_proof import Tools, prove
from accordant.prove.obligations.request import Strategy
from accordant.prove.solving.scheduling import solve

SPEC = """\
protocol Drain
network fifo, reliable
request Go
message Stop
role Boss single never crashes:
    asked: bool
    on request Go when not asked:
        asked := true
        broadcast Stop to Agent
role Agent never crashes:
    stopped: bool
    timer flush
    on Stop: arm flush
    on timeout flush: stopped := true
eventually ends:
    Boss.asked leads to forall a: Agent: a.stopped
    proof:
        choose a: Agent where not a.stopped
"""


def failed(*steps):
    text = SPEC + "".join(f"        {step}\n" for step in steps)
    model = compile_source(Source("drain.accord", text)).model
    (claim,) = model.eventualities
    tools = Tools(
        lambda work, e: solve(work, strategy=Strategy(effort=e)), lambda: Deadline(60), None, 0
    )
    proof = prove(model, claim, (), tools)
    return liveness_proof(model, claim, proof)


def test_a_chosen_value_is_shown_under_its_name():
    assert "\n  a = a1\n" in failed("never pending Stop to a").counterexample


@pytest.mark.ci
@pytest.mark.parametrize(
    ("steps", "restarts", "copy"),
    [
        (["never pending Stop to a"], False, False),
        (["never armed(a.flush)"], True, False),
        (["shrinks pending Stop to a", "never pending Stop to a"], False, True),
    ],
    ids=["message", "timer", "second copy"],
)
def test_only_the_causes_that_fit_an_event_are_named(steps, restarts, copy):
    words = failed(*steps).failure
    assert "has an event that Agent.on_stop" in words
    assert ("restarts" in words, "a second copy" in words) == (restarts, copy)
