"""Shared constants: their defaults, their JSON, and random ones that meet the assumptions."""

from __future__ import annotations

from random import Random

import pytest
from accordant_runtime.codec import CodecError
from accordant_runtime.constants import broken_assumptions, draw_cluster
from accordant_runtime.membership import ClusterError, make_cluster
from accordant_runtime.shared import decode_shared, encode_shared
from accordant_runtime.simulation.simulator import simulate

from tests.compiling import ROOT
from tests.runtime.building import module_of

M = module_of(ROOT / "tests/emit/specs/systems.accord")


def test_the_defaults_meet_the_assumptions():
    assert not broken_assumptions(M, make_cluster(M), {})
    cluster = make_cluster(M, shared={"patience": 5})
    assert (cluster.founders, cluster.leader, cluster.patience) == ({"n1", "n2", "n3"}, (), 5)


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


def test_unknown_nodes_and_broken_assumptions_are_refused():
    for shared in {"founders": {"x"}}, {"leader": ["x"]}, {"peers": {("x", M.Shard.LEFT): []}}:
        with pytest.raises(ClusterError, match="names 'x', which is not a node of Node"):
            make_cluster(M, shared=shared)
    with pytest.raises(ClusterError, match="`patient` does not hold"):
        simulate(M, make_cluster(M, shared={"patience": 0}), 0)
