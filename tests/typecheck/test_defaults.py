"""Defaults of fields and of shared constants, from the spec to a cluster."""

from typing import Any

import pytest
from accordant.diagnostics import SpecError
from accordant.emit import emit
from accordant.emit.identity import spec_hash
from accordant_runtime.host.config import shared_values
from accordant_runtime.membership import make_cluster
from accordant_runtime.roster import nodes

from tests.compiling import compile_text
from tests.emit.building import loaded_text

SPEC = """\
protocol P
enum Speed: Slow, Fast
record Note(speed: Speed = Slow, tags: set int = {1})
union Job: Run(times: int = 2), Idle
const founders: set Node default Node
const spare: set Node default Node - founders
const batch: int default 2 * 4
request Go(x: int, note: Note = Note(Fast), job: Job = Run)
message Ship(x: int, urgent: bool = false, weight: int = 3)
output Got(weight: int, urgent: bool = true)
role Node:
    on request Go(x) when self in founders - spare:
        broadcast Ship(x) to Node
        broadcast Ship(x, weight=batch) to Node
    on Ship(_, _, weight):
        output Got(weight)
safety s: forall x: int: sent Ship(x) implies requested Go(x)
"""


@pytest.fixture(scope="module")
def module() -> Any:
    protocol = compile_text(SPEC).protocol
    return loaded_text(emit(protocol, spec_path="p.accord", proved=False), "defaults")


def test_a_cluster_gets_the_defaults_of_shared_constants(module: Any) -> None:
    cluster = module.Cluster(node=("a", "b"))
    assert (cluster.founders, cluster.spare, cluster.batch) == ({"a", "b"}, set(), 8)
    assert module.Cluster(node=("a", "b"), founders={"a"}).spare == {"b"}
    made = make_cluster(module)
    assert (made.founders, made.spare, made.batch) == (set(made.node), set(), 8)
    assert shared_values(module, nodes(module, cluster), {}) == {}


def test_classes_have_the_defaults_of_fields(module: Any) -> None:
    assert module.Go(1) == module.Go(1, module.Note(module.Speed.FAST, {1}), module.Run(2))
    assert module.Ship(1) == module.Ship(1, False, 3)


def test_a_default_means_the_same_as_the_value_written_out() -> None:
    written = SPEC.replace("broadcast Ship(x) to", "broadcast Ship(x, false, 3) to")
    written = written.replace("Got(weight)", "Got(weight, true)").replace(
        "Go(x) w", "Go(x, _, _) w"
    )
    written = written.replace("sent Ship(x)", "sent Ship(x, _, _)")
    one, other = compile_text(SPEC), compile_text(written.replace("default 2 * 4", ""))
    assert spec_hash(one.protocol) == spec_hash(other.protocol)
    assert one.protocol.properties == other.protocol.properties


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("message M(x: int = true)", "should be of type int"),
        ("message M(x: set Node = Node)", "not a literal value"),
        ("record R(x: bool = R().x)", "refers to itself"),
        ("function f(x: int = 1): int = x", "can't have a default"),
        ("const a: int default b\nconst b: int default 1", "not known yet"),
        ("const f(x: int): int default 1", "shared function can't have a default"),
    ],
)
def test_bad_defaults(line: str, message: str) -> None:
    with pytest.raises(SpecError) as error:
        compile_text(f"protocol P\nrole Node\n{line}\n")
    (found,) = error.value.diagnostics
    assert message in found.message
