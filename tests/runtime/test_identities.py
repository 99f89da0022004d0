"""What is drawn for a node of one role is never a node of another."""

from pathlib import Path

import pytest
from accordant.conformance import Monitor
from accordant_runtime.membership import make_cluster
from accordant_runtime.simulation.simulator import simulate
from accordant_runtime.types import NodeShape, Types

from tests.runtime.building import ALL_CONSTRUCTS, RELIABLE_BROADCAST, model_of, module_of

SPEC = """\
protocol Friends
ask best: Peer
request Greet(peer: Peer)
output Greeted(peer: Peer)
message Hello(peer: Peer)

role Peer:
    on Hello(peer):
        output Greeted(peer)

role Base:
    const friend: Peer
    const others: set Peer
    last: option Peer

    on request Greet(peer):
        let chosen = ask best()
        last := some chosen
        send Hello(peer) to friend
"""


@pytest.mark.regression
@pytest.mark.ci
def test_constants_answers_and_requests_have_nodes_of_their_role(tmp_path: Path) -> None:
    path = tmp_path / "friends.accord"
    path.write_text(SPEC)
    module, monitor = module_of(path), Monitor(model_of(path))
    for seed in range(10):
        run = simulate(module, make_cluster(module), seed, steps=100, observer=monitor)
        assert monitor.violations == []
        assert run.outputs


def test_a_type_says_of_which_role_a_node_is() -> None:
    module = module_of(ALL_CONSTRUCTS)
    assert Types(module).of("ServerId") == NodeShape(("Server",))
    assert Types(module).of("NodeId") == NodeShape(tuple(module.ROLES))
    alone = module_of(RELIABLE_BROADCAST)
    assert Types(alone).of("NodeId") == NodeShape(("Node",))
