"""Shared constants: their defaults, their JSON, and random ones that meet the assumptions."""

from random import Random

import accordant
import pytest
from accordant.conformance import Monitor
from accordant.modelcheck.explore.exhaustive import ExploreOptions, explore
from accordant.pipeline.simulation.schedules import schedule_of
from accordant_runtime.codec import CodecError
from accordant_runtime.constants import broken_assumptions, draw_cluster
from accordant_runtime.membership import ClusterError, make_cluster
from accordant_runtime.shared import decode_shared, encode_shared
from accordant_runtime.simulation.replay import replay
from accordant_runtime.simulation.simulator import simulate

from tests.compiling import ROOT
from tests.runtime.building import model_of, module_of, module_path

M = module_of(ROOT / "tests/emit/specs/systems.accord")


def test_the_defaults_meet_the_assumptions():
    assert not broken_assumptions(M, make_cluster(M), {})
    cluster = make_cluster(M, shared={"patience": 5})
    assert (cluster.founders, cluster.leader, cluster.patience) == ({"n1", "n2", "n3"}, (), 5)


@pytest.mark.ci
def test_drawn_constants_vary_within_the_assumptions_and_survive_json():
    clusters = [
        draw_cluster(M, make_cluster(M), {}, Random(seed), M.SHARED_CONSTANTS)[0]
        for seed in range(40)
    ]
    assert all(cluster.founders and cluster.patience > 0 for cluster in clusters)
    assert len({cluster.founders for cluster in clusters}) > 4
    assert len({cluster.leader for cluster in clusters}) > 4
    for cluster in clusters:
        assert make_cluster(M, shared=decode_shared(M, encode_shared(M, cluster))) == cluster


def test_a_function_may_be_a_table_with_text_keys():
    data = {"leader": {"2": "n1"}, "keeper": {"3": "n2"}, "shard": {"k": "Right"}}
    assert decode_shared(M, data, complete=False) == {
        "leader": {2: "n1"},
        "keeper": {M.Epoch(3): "n2"},
        "shard": {"k": M.Shard.RIGHT},
    }


@pytest.mark.parametrize(
    ("data", "message"),
    [
        ({}, "`founders` needs a value"),
        ({"founder": []}, "no shared constant `founder`; there are: founders"),
        ({"leader": "n1"}, "the shared constant `leader`: 'n1' should be a list"),
        ({"leader": {"x": "n1"}}, "should be a whole number"),
        ([], "should be a table"),
    ],
)
def test_malformed_constants_are_refused(data, message):
    with pytest.raises(CodecError, match=message):
        decode_shared(M, data)


ELSEWHERE = """protocol Elsewhere
network fifo
counter View
const founders: set Node
const leader(view: View): Node
const history: list int
request Go
message Lead
role Node:
    view: View
    led: bool
    on request Go:
        assume self in founders
        view += 1
        send Lead to leader(view)
    on Lead: led := true
safety founders_lead: forall n: Node: n.led implies n in founders
"""


@pytest.mark.slow
def test_seeds_and_model_checking_find_the_constants_that_break_a_property(tmp_path):
    spec = tmp_path / "elsewhere.accord"
    spec.write_text(ELSEWHERE)
    module, model = module_of(spec), model_of(spec)
    run = accordant.simulate(module_path(spec), spec=spec, seeds=8, steps=30, jobs=1)
    found = explore(model, ExploreOptions(sizes={"Node": 2}, seconds=60)).found
    for schedule in run.schedule, schedule_of(model, found.trace, module):
        monitor = Monitor(model)
        replay(module, schedule, monitor)
        assert [violation.name for violation in monitor.violations] == ["founders_lead"]


@pytest.mark.ci
def test_unknown_nodes_and_broken_assumptions_are_refused():
    for shared in {"founders": {"x"}}, {"leader": ["x"]}, {"peers": {("x", M.Shard.LEFT): []}}:
        with pytest.raises(ClusterError, match="names 'x', which is not a node of Node"):
            make_cluster(M, shared=shared)
    with pytest.raises(ClusterError, match="`patient` does not hold"):
        simulate(M, make_cluster(M, shared={"patience": 0}), 0)
