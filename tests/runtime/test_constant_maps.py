"""Constants that are maps: drawn, given, written down, and held to the model."""

import json
from pathlib import Path
from typing import Any

import pytest
from accordant.conformance import Monitor
from accordant.pipeline.simulation.schedules import schedule_of
from accordant.verdict import Reachable
from accordant_runtime.codec import Codec, CodecError
from accordant_runtime.membership import ClusterError, make_cluster
from accordant_runtime.schedule import dumps, loads
from accordant_runtime.simulation.replay import replay
from accordant_runtime.simulation.simulator import simulate

from tests.deciding import decide_claims
from tests.runtime.building import model_of, module_of

SPEC = Path(__file__).parent / "constant_maps.accord"
GIVEN = {
    "allowed": [["tea", True]],
    "terms": [["tea", [[True, [1, "n1"]]]]],
    "groups": [["milk", ["milk", "tea"]]],
    "friends": [[["milk", False], "n2"], [["tea", False], None]],
    "kinds": [[["n1", "Slow"], "Fast"]],
}


@pytest.mark.slow
def test_a_run_is_the_model_s_whatever_they_are() -> None:
    module, monitor = module_of(SPEC), Monitor(model_of(SPEC))
    cluster = make_cluster(module, {"Node": 2})
    said = 0
    for seed in range(10):
        run = simulate(module, cluster, seed, steps=150, observer=monitor, record=True)
        assert not monitor.violations
        said += sum(type(told.output) is module.OUTPUTS["Said"] for told in run.outputs)
        schedule = loads(module, dumps(module, run.schedule))
        assert schedule.constants == run.schedule.constants
        replay(module, schedule, monitor)
        assert not monitor.violations
    assert said


def test_code_that_reads_another_entry_is_found() -> None:
    module = module_of(SPEC, [("self.terms.get(item, {}).get(True,", "{}.get(True,")])
    monitor = Monitor(model_of(SPEC))
    simulate(module, make_cluster(module), 0, steps=300, observer=monitor)
    assert [violation.name for violation in monitor.violations] == ["Node.request"]


def test_an_execution_of_the_model_runs_on_the_code(tmp_path: Path) -> None:
    spec = tmp_path / "adds.accord"
    spec.write_text(
        "protocol Adds\nopaque Item\nrequest Add(item: Item)\n"
        "role Node:\n    const allowed: map (Item, bool) to bool\n    durable items: set Item\n"
        "    on request Add(item) when allowed[item, true]:\n        items += item\n"
        "safety none_yet: forall n: Node, i: Item: i not in n.items\n"
    )
    model, module = model_of(spec), module_of(spec)
    (found,) = (result.execution for result in decide_claims(model).properties)
    assert isinstance(found, Reachable)
    schedule = schedule_of(model, found.trace, module)
    assert schedule is not None
    monitor = Monitor(model)
    replay(module, loads(module, dumps(module, schedule)), monitor)
    assert [violation.name for violation in monitor.violations] == ["none_yet"]


def test_they_are_lists_of_pairs() -> None:
    codec = Codec(module_of(SPEC))
    constants = codec.decode_constants("Node", GIVEN)
    assert constants["allowed"] == {"tea": True}
    assert constants["friends"] == {("milk", False): "n2", ("tea", False): None}
    assert {name: codec.encode(value) for name, value in constants.items()} == GIVEN
    assert json.dumps(codec.encode({"b": 1, "a": 2})) == '[["a", 2], ["b", 1]]'


@pytest.mark.parametrize(
    ("value", "problem"),
    [
        ({"tea": True}, "should be a list of pairs of a key and a value"),
        ([["tea"]], "['tea'] should be a pair of a key and a value"),
        ([["tea", True], ["tea", False]], "the key 'tea' is there twice"),
        ([["tea", 1]], "1 should be true or false"),
    ],
)
def test_what_is_no_map(value: Any, problem: str) -> None:
    with pytest.raises(CodecError) as caught:
        Codec(module_of(SPEC)).decode_constants("Node", {"allowed": value})
    assert problem in str(caught.value)


def test_a_map_that_cannot_be_drawn(tmp_path: Path) -> None:
    """Its keys have no end, and an entry that is missing has no value."""
    spec = tmp_path / "homes.accord"
    spec.write_text(
        "protocol Homes\nopaque Key\nrequest Ask(key: Key)\noutput Home(node: Node)\n"
        "role Node:\n    const homes: map Key to Node\n"
        "    on request Ask(key):\n        output Home(homes[key])\n"
        "safety all: forall n: Node: n = n\n"
    )
    module = module_of(spec)
    with pytest.raises(ClusterError, match="the constant `homes` of Node cannot be drawn"):
        simulate(module, make_cluster(module), 0)
    given = {node: {"homes": {"k": "n1"}} for node in ("n1", "n2", "n3")}
    simulate(module, make_cluster(module), 0, steps=0, constants=given)
