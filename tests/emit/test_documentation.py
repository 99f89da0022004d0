"""A small driver, to which accordant_runtime/contract.py points as an example."""

from accordant_runtime import load_module

from tests.compiling import ROOT


def test_a_driver_without_faults_timers_or_storage() -> None:
    paxos = load_module(ROOT / "generated/paxos.py")
    cluster = paxos.Cluster(proposer=("p1",), acceptor=("a1", "a2", "a3"), learner=("l1",))
    nodes = {name: paxos.Acceptor(name, cluster) for name in cluster.acceptor}
    nodes |= {"p1": paxos.Proposer("p1", cluster), "l1": paxos.Learner("l1", cluster)}
    events = [("p1", paxos.Requested(paxos.Propose("tea")))]
    outputs = []
    while events:
        name, event = events.pop(0)
        for effect in nodes[name].step(event) or []:
            if isinstance(effect, paxos.Send):
                events.append((effect.receiver, paxos.Delivered(effect.message, name)))
            elif isinstance(effect, paxos.Tell):
                outputs.append((name, effect.output))
    # The second vote completes a quorum, and the third repeats the decision.
    assert outputs == [("l1", paxos.Decided("tea"))] * 2
