"""Generated code for links, clocks, quorums of a set and shared constants."""

import os
import subprocess
import sys

import pytest
from accordant.emit import emit
from accordant.emit.identity import spec_hash
from accordant_runtime.contract import Link, clock_drift, links
from accordant_runtime.shared import shared_value

from tests.compiling import ROOT
from tests.emit.building import compiled_text, loaded, loaded_text

PATH = "tests/emit/specs/systems.accord"
TEXT = (ROOT / PATH).read_text()
M = loaded(PATH)


def cluster(**shared):
    given = {"founders": {"a", "b", "c"}, "patience": 50, "shard": [M.Shard.LEFT], "peers": {}}
    return M.Cluster(("d", "b", "a", "c"), **given | shared)


def test_the_module_says_what_its_driver_must_provide():
    assert links(M) == {
        M.Put: Link("fifo"),
        M.Vote: Link("at most once"),
        M.Note: Link("any", True),
    }
    assert clock_drift(M) == (1, 5000)
    assert all(word in M.__doc__ for word in ("Links for Put", "1/5000", "`founders`"))
    plain = loaded("specs/paxos.accord")
    assert not {"LINKS", "CLOCK_DRIFT", "SHARED_CONSTANTS"} & vars(plain).keys()


def test_now_is_required_and_reaches_functions_and_procedures():
    node = M.Node("a", cluster())
    with pytest.raises(TypeError, match="now"):
        node.start()
    node.request(M.Route("k"), now=1000)
    assert node.step(M.TimedOut(M.RetryTimer()), now=1050) == []
    assert node.timeout(M.RetryTimer(), now=1051) == [M.Tell(M.Late(51))]


def test_only_the_votes_of_members_count_in_each_half_of_a_joint_quorum():
    node = M.Node("a", cluster())
    node.request(M.Change(frozenset("d")), now=0)
    assert [node.deliver(M.Vote(), voter, now=0) for voter in "da"] == [[], []]
    assert node.deliver(M.Vote(), "b", now=0) == [M.Tell(M.Joint())]


def test_a_function_is_round_robin_a_cycle_or_a_mapping():
    def leaders(**shared):
        return "".join(map(cluster(**shared).leader_of, range(6)))

    assert leaders() == "abcdab"
    assert leaders(leader=["c", "a"]) == "cacaca"
    assert leaders(leader={1: "d"}) == "adcdab"
    assert cluster().keeper_of(M.Epoch(2)) == "c"
    peers = cluster(peers={("a", M.Shard.LEFT): ["b"]})
    assert shared_value(M, peers, "peers", "a", M.Shard.LEFT) == {"b"}
    assert peers.peers_of(("b", M.Shard.LEFT)) == frozenset()
    assert cluster(shard={"k": M.Shard.RIGHT}).shard_of("other") is M.Shard.RIGHT
    with pytest.raises(ValueError, match="`shard` needs at least one value"):
        cluster(shard=[])


@pytest.mark.slow
def test_other_arguments_are_spread_alike_in_every_process():
    keys = [f"k{number}" for number in range(40)] + [frozenset("xyz"), 1]
    homes = "".join(map(cluster().home_of, keys))
    assert homes == "cbacbadcadacbadcadcbbadcadcbacdcbdcbadbacc"  # data on disks depends on it
    assert set(homes) == set("abcd")
    assert cluster().home_of(1.0) == cluster().home_of(True) == homes[-1]
    program = (
        "from tests.emit.test_systems import cluster; print(cluster().home_of(frozenset('xyz')))"
    )
    env = {**os.environ, "PYTHONHASHSEED": "7"}
    found = subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, env=env, text=True)
    assert found.strip() == homes[-2]


def hashed(old, new):
    assert old in TEXT
    return spec_hash(compiled_text(TEXT.replace(old, new)))


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("int) fifo", "int) at most once"),
        ("Note reliable", "Note"),
        ("200 ppm", "201 ppm"),
        ("after 100", "after 99"),
        ("arm retry if idle", "arm retry"),
        ("Majority of config", "Majority"),
        ("const patience: int", "const patience: int\nconst more: bool"),
    ],
)
def test_what_a_proof_relies_on_counts_in_the_hash(old, new):
    assert hashed(old, new) != M.SPEC_SHA256


@pytest.mark.ci
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("to 200", "to 300"),
        ("200 ppm", "0.02 percent"),
        ("message Beat", "message Beat unreliable"),
    ],
)
def test_spelling_and_the_longest_delay_do_not_count(old, new):
    assert hashed(old, new) == M.SPEC_SHA256


def test_the_new_names_of_a_module_stay_free_for_specs():
    text = """protocol Names
network fifo
clocks drift 0
const node: Node
const leader_of: bool
const leader(flag: bool): Node
message LINKS
message CLOCK_DRIFT
message KW_ONLY(now: int)
role Node:
    on start:
        send LINKS to node
        send CLOCK_DRIFT to leader(leader_of)
        send KW_ONLY(now) to self
    on KW_ONLY(now): send KW_ONLY(now + 1) to self
    on LINKS: send LINKS to self
    on CLOCK_DRIFT: send LINKS to self
"""
    module = loaded_text(emit(compiled_text(text), spec_path="x", proved=False), "emitted_names")
    assert links(module)[module.LINKS] == Link("fifo")
    assert clock_drift(module) == (0, 1)
    node = module.Node("a", module.Cluster(("a",), node_="a", leader_of=True))
    assert [effect.receiver for effect in node.start(now=0)] == ["a"] * 3
    stamp = module.MESSAGES["KW_ONLY"]
    assert node.deliver(stamp(5), "a", now=70) == [module.Send("a", stamp(6))]
