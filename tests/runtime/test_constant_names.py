"""Constants are called what the spec calls them, whatever these names mean to Python."""

from pathlib import Path

import pytest
from accordant.pipeline.simulation.schedules import schedule_of
from accordant.verdict import Reachable
from accordant_runtime.codec import Codec, CodecError
from accordant_runtime.host.config import ConfigError, constants_by_node, decode_constants
from accordant_runtime.membership import make_cluster, nodes
from accordant_runtime.schedule import dumps, loads
from accordant_runtime.simulation.replay import replay
from accordant_runtime.simulation.simulator import simulate

from tests.deciding import decide_claims
from tests.runtime.building import model_of, module_of

SPEC = """protocol Ring
ordered Id
request Elect
message Candidate(id: Id)
role Node:
    const id: Id
    const next: Node
    durable leader: bool
    on request Elect: send Candidate(id) to next
    on Candidate(other) when other > id: send Candidate(other) to next
    on Candidate(other) when other = id: leader := true
safety one_leader:
    forall a, b: Node: a.leader and b.leader implies a = b
"""


@pytest.fixture
def spec(tmp_path: Path) -> Path:
    path = tmp_path / "ring.accord"
    path.write_text(SPEC, "utf-8")
    return path


@pytest.mark.ci
def test_an_execution_of_the_model_runs_on_the_code(spec: Path) -> None:
    model, module = model_of(spec), module_of(spec)
    (found,) = (result.execution for result in decide_claims(model).properties)
    assert isinstance(found, Reachable)
    schedule = schedule_of(model, found.trace, module)
    assert schedule is not None
    text = dumps(module, schedule)
    assert '"id"' in text
    assert replay(module, loads(module, text)).ignored == ()


def test_files_have_the_names_of_the_spec_and_may_have_those_of_the_module(spec: Path) -> None:
    module = module_of(spec)
    roles = nodes(module, make_cluster(module, {"Node": 2}))
    given = {"n1": {"id": [1], "next": "n2"}, "n2": {"id_": [2], "next": "n1"}}
    found = constants_by_node(module, roles, given)
    assert [list(found[node]) for node in ("n1", "n2")] == [["id", "next"], ["id", "next"]]
    assert decode_constants(module, roles, "n2", given["n2"]).keys() == {"id_", "next"}
    with pytest.raises(ConfigError, match="n1: the constant `id` of Node needs a value"):
        decode_constants(module, roles, "n1", {"next": "n1"})
    with pytest.raises(CodecError, match="no constant `ident`; there are: id, next"):
        Codec(module).decode_constants("Node", {"ident": [1]})
    with pytest.raises(CodecError, match="`id` is there twice"):
        Codec(module).decode_constants("Node", {"id": [1], "id_": [1]})


@pytest.mark.parametrize("name", ["id", "id_"])
def test_programs_may_use_either(spec: Path, name: str) -> None:
    module = module_of(spec)
    cluster = make_cluster(module, {"Node": 1})
    given = {"n1": {name: module.ORDEREDS["Id"], "next": "n1"}}
    run = simulate(module, cluster, 0, steps=50, constants=given, record=True)
    assert run.schedule is not None
    assert '"constants": {"n1": {"id": [0], "next": "n1"}}' in dumps(module, run.schedule)
