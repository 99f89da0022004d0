"""A fifo link that is not reliable can stall with more messages than an instance has room for."""

import pytest
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from accordant.verdict import Possible, Reachable

from tests.compiling import model_of

STREAM = """\
protocol Stream
network {network}
enum Stage: a, b, c, d, e, f
request Go
message Beat
role Sender single never crashes:
    timer t
    at: Stage = a
    gone: bool
    got: bool
    on request Go when not gone:
        gone := true
        arm t
    on timeout t:
        {send}
        if {again}: arm t
        at := b if at = a else c if at = b else d if at = c else e if at = d else f
    {own}
{other}
eventually arrives: Sender.gone leads to {receiver}.got
"""
RECEIVER = "role Receiver single never crashes:\n    got: bool\n    on Beat: got := true"


@pytest.mark.regression
@pytest.mark.parametrize(
    ("send", "own", "other", "receiver"),
    [
        ("send Beat to Receiver", "", RECEIVER, "Receiver"),
        ("broadcast Beat to Receiver", "", RECEIVER, "Receiver"),
        ("send Beat to self", "on Beat: got := true", "", "Sender"),
    ],
    ids=["send", "broadcast", "self"],
)
@pytest.mark.parametrize(
    ("network", "again", "verdict"),
    [
        ("fifo", "at != f", Reachable),
        ("fifo", "true", Possible),
        ("fifo reliable", "at != f", Possible),
    ],
)
def test_a_stall_lasts_unless_the_link_is_reliable_or_used_for_ever(
    send: str, own: str, other: str, receiver: str, network: str, again: str, verdict: type
) -> None:
    parts = {"send": send, "own": own, "other": other, "receiver": receiver}
    model = model_of(STREAM.format(network=network, again=again, **parts))
    assert isinstance(decide(model, model.eventualities[0], 120).verdict, verdict)
