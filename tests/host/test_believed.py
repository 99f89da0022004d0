"""What a node believes of others: no more than the proof lets them say. On real processes."""

import shutil
from contextlib import AbstractContextManager
from dataclasses import replace
from pathlib import Path

import pytest
from accordant_runtime import create_data
from accordant_runtime.host.config import Address, ClusterConfig, NodeConfig, read_config
from accordant_runtime.host.membership.identity import describe
from accordant_runtime.host.security.certificates import make_authority, make_node
from accordant_runtime.storage.store import Identity, SqliteStore

from benchmarks.ports import free_ports
from tests.host.clusters import configure
from tests.host.modules import GENERATED, generated
from tests.host.nodes import Process, connected, nodes
from tests.runtime.building import module_of, module_path

pytestmark = pytest.mark.ci

JUDGED = Path(__file__).parent / "judged.accord"
FLEXIBLE = generated("flexible_paxos")
HEIRS_SPEC = Path(__file__).parent / "heirs.accord"
HEIRS = module_of(HEIRS_SPEC)
RING_SPEC = Path(__file__).parents[1] / "specs" / "ring.accord"
HONEST = "broadcast(self.cluster.judge, Reached(fresh, self.id))"
"""What a node does on the request Report."""


def judged(directory: Path, lie: str) -> AbstractContextManager[dict[str, Process]]:
    """Run a judge and two nodes, over TLS, of which n1 does something else on the request."""
    files = make_authority(directory / "certs")
    for id in ("j1", "n1", "n2"):
        make_node(directory / "certs", id)
    config, sockets = configure(module_of(JUDGED), {"Judge": 1, "Node": 2, "f": 1}, files)
    for socket in sockets.values():
        socket.close()
    modules = dict.fromkeys(config.nodes, module_path(JUDGED))
    modules["n1"] = module_path(JUDGED, [(HONEST, lie)])
    return nodes(directory, modules, dict.fromkeys(config.nodes, config))


@pytest.mark.regression
def test_a_faulty_node_cannot_speak_as_another_role(tmp_path: Path) -> None:
    with judged(tmp_path, "broadcast(self.cluster.node, Verdict(Round(7)))") as found:
        connected(found)
        assert found["n1"].request("Report")
        told = found["n2"].logged("refused", peer="n1", kind="role")
        assert told["reason"] == "the message Verdict: no Node sends it to any Node"
        # The connection is there again, and the node is heard in what its role can say.
        assert found["n2"].request("Report")
        assert found["n2"].until(lambda: [x for x in found["n2"].heard if "Closed" in x]) == [
            {"Closed": [[1]]}
        ]


# --- the same cluster ----------------------------------------------------------------------------


@pytest.mark.regression
def test_two_that_differ_in_a_parameter_do_not_talk_and_both_say_so(tmp_path: Path) -> None:
    """The learner's file says other quorums than that of the acceptor; each is valid by itself."""
    config, sockets = configure(
        FLEXIBLE, {"Proposer": 1, "Acceptor": 3, "Learner": 1, "q1": 1, "q2": 3}
    )
    for socket in sockets.values():
        socket.close()
    other = replace(config, parameters={"q1": 3, "q2": 1})
    modules = dict.fromkeys(("a1", "l1"), GENERATED / "flexible_paxos.py")
    with nodes(tmp_path, modules, {"a1": config, "l1": other}) as found:
        told = found["l1"].logged("refused", kind="cluster")["reason"]
        assert told == (
            "it belongs to another cluster: its parameter q1: 1, this node's: 3; "
            "its parameter q2: 3, this node's: 1"
        )
        assert found["a1"].logged("refused by peer", peer="l1")["reason"] == told


@pytest.mark.regression
def test_two_that_differ_in_the_members_do_not_talk(tmp_path: Path) -> None:
    config, sockets = configure(
        FLEXIBLE, {"Proposer": 1, "Acceptor": 3, "Learner": 1, "q1": 2, "q2": 2}
    )
    for socket in sockets.values():
        socket.close()
    fewer = replace(config, nodes={id: node for id, node in config.nodes.items() if id != "a3"})
    modules = dict.fromkeys(("a1", "a2"), GENERATED / "flexible_paxos.py")
    for id, own in (("a1", config), ("a2", fewer)):  # apart, so that neither can ask the other
        create_data(FLEXIBLE, id, own, tmp_path / id / "data")
    with nodes(tmp_path, modules, {"a1": config, "a2": fewer}) as found:
        told = found["a2"].logged("refused", kind="cluster")["reason"]
        assert "its nodes of the role Acceptor: a1 a2 a3, this node's: a1 a2" in told


@pytest.mark.regression
def test_two_that_differ_in_constants_of_which_something_is_assumed_do_not_talk(
    tmp_path: Path,
) -> None:
    """Each file has a ring; of both together a node may send round what is not its own."""
    addresses = [Address("127.0.0.1", port) for port in free_ports(2)]

    def ring(first: int, second: int) -> ClusterConfig:
        constants = (
            {"id": [first], "place": [1], "next": "n2"},
            {"id": [second], "place": [2], "next": "n1"},
        )
        names = ("n1", "n2")
        members = zip(names, addresses, constants, strict=True)
        configs = {id: NodeConfig(id, "Node", at, constants=c) for id, at, c in members}
        return ClusterConfig("Ring", configs)

    modules = dict.fromkeys(("n1", "n2"), module_path(RING_SPEC))
    with nodes(tmp_path, modules, {"n1": ring(1, 2), "n2": ring(2, 1)}) as found:
        told = found["n2"].logged("refused", kind="cluster")["reason"]
        assert 'its constants of n1: {"id": [1], ' in told


# --- who owns `zero` -----------------------------------------------------------------------------


def leader(process: Process) -> object:
    """Ask a node who leads, and return what it tells."""
    before = len(process.heard)
    assert process.request("Ask")
    return process.until(
        lambda: [line["Leads"] for line in process.heard[before:] if "Leads" in line]
    )[0][0]


def reordered(config: ClusterConfig) -> ClusterConfig:
    return replace(config, nodes=dict(reversed(list(config.nodes.items()))))


@pytest.mark.regression
def test_the_order_of_lines_in_the_cluster_file_means_nothing(tmp_path: Path) -> None:
    config, sockets = configure(HEIRS, {"Server": 2})
    for socket in sockets.values():
        socket.close()
    modules = dict.fromkeys(config.nodes, module_path(HEIRS_SPEC))
    with nodes(tmp_path, modules, {"s1": config, "s2": reordered(config)}) as found:
        connected(found)
        assert [leader(process) for process in found.values()] == ["s1", "s1"]
        assert found["s1"].stop() == 0
        with nodes(tmp_path, {"s1": modules["s1"]}, {"s1": reordered(config)}) as again:
            assert leader(again["s1"]) == "s1"


@pytest.mark.regression
def test_data_from_before_that_rule_keeps_its_meaning(tmp_path: Path) -> None:
    """Such data does not say who owns `zero`: it was the first node of the cluster file."""
    config, sockets = configure(HEIRS, {"Server": 2})
    for socket in sockets.values():
        socket.close()
    cluster = config.cluster(HEIRS)
    identity = Identity("Heirs", HEIRS.SPEC_SHA256, "s2", "Server", describe(HEIRS, cluster, {}))
    store = SqliteStore(tmp_path / "s2" / "data", HEIRS, identity)
    store.commit([], 1)
    store.close()
    modules = {"s2": module_path(HEIRS_SPEC)}
    for each in (reordered(config), config):  # the second is as if the lines had been sorted
        with nodes(tmp_path, modules, {"s2": each}) as found:
            assert leader(found["s2"]) == "s2"
            assert found["s2"].stop() == 0
    modules["s1"] = modules["s2"]
    with nodes(tmp_path, modules, dict.fromkeys(modules, config)) as found:
        # A node that begins anew beside it has to be told.
        told = found["s2"].logged("refused", kind="cluster")["reason"]
        assert "its owner of `zero` for Server: s1, this node's: s2" in told
        found["s1"].stop()
        shutil.rmtree(tmp_path / "s1")
        with nodes(
            tmp_path, {"s1": modules["s1"]}, {"s1": replace(config, zero={"Server": "s2"})}
        ) as again:
            again["s1"].logged("connected", peer="s2")
            assert leader(again["s1"]) == "s2"


# --- numbers -------------------------------------------------------------------------------------


@pytest.mark.slow
def test_a_faulty_node_cannot_take_all_numbers(tmp_path: Path) -> None:
    """It says that it has begun the last round that 63 bits hold; honest nodes go on from there."""
    last = 2**63 - 1
    with judged(
        tmp_path, f"broadcast(self.cluster.judge, Reached(Round({last}), self.id))"
    ) as found:
        connected(found)
        for number in (last, last + 1, last + 2):
            assert found["n1" if number == last else "n2"].request("Report")
            found["n2"].until(lambda: {"Closed": [[number]]} in found["n2"].heard)  # noqa: B023
        assert found["n2"].stop() == 0
        config = read_config(tmp_path / "n2" / "cluster.toml")
        with nodes(tmp_path, {"n2": module_path(JUDGED)}, {"n2": config}) as again:
            again["n2"].logged("connected", peer="j1")
            assert again["n2"].request("Report")  # what it has stored is that high as well
            again["n2"].until(lambda: {"Closed": [[last + 3]]} in again["n2"].heard)
