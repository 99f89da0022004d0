"""What a spec assumes of constants: drawn so, refused otherwise, and proved with."""

from collections.abc import Mapping
from pathlib import Path
from random import Random
from typing import Any

import pytest
from accordant.conformance import Monitor
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant_runtime.constants import broken_assumptions, draw_constants
from accordant_runtime.host.config import ConfigError, read_config
from accordant_runtime.membership import ClusterError, make_cluster
from accordant_runtime.simulation.simulator import simulate

from tests.compiling import ROOT
from tests.deciding import decide_claims
from tests.runtime.building import model_of, module_of

SPEC = ROOT / "tests/specs/ring.accord"

SHOPS = """\
protocol Shops

ordered Rank
enum Size: Small, Large
message Order

definition above(a: Shop, b: Shop): a.rank > b.rank

assume suppliers: forall s: Shop: exists d: Depot: d in s.depots
assume near: forall s: Shop: forall d in s.depots: d.rank > s.rank
assume sizes: exists z: Size: forall s: Shop: s.size = z
assume order: forall a, b: Shop: a.first and not b.first implies above(a, b)

role Shop:
    const rank: Rank
    const size: Size
    const first: bool
    const depots: set Depot

    on start:
        for d in depots: send Order to d

role Depot:
    const rank: Rank
    durable asked: bool

    on Order: asked := true
"""


def links(ids: str, places: str, to: str) -> dict[str, dict[str, Any]]:
    """Return the constants of nodes by their numbers, places and next nodes."""
    module = module_of(SPEC)
    make_id, make_place = (type(module.ORDEREDS[name]) for name in ("Id", "Place"))
    return {
        f"n{i}": {"id_": make_id(int(a)), "place": make_place(int(b)), "next": f"n{c}"}
        for i, (a, b, c) in enumerate(zip(ids, places, to, strict=True), 1)
    }


@pytest.mark.parametrize(
    ("constants", "broken"),
    [
        (links("213", "123", "231"), {}),
        (links("213", "132", "312"), {}),
        (links("223", "123", "231"), {"identities": {("n1", "n2"), ("n2", "n1")}}),
        (links("213", "123", "321"), {"ring": set[tuple[str, ...]]()}),
        (links("1", "1", "1"), {}),
    ],
)
def test_who_breaks_it_is_told(
    constants: dict[str, dict[str, Any]], broken: Mapping[str, set[tuple[str, ...]]]
) -> None:
    module = module_of(SPEC)
    cluster = make_cluster(module, {"Node": len(constants)})
    found = broken_assumptions(module, cluster, constants)
    assert {name for name, _ in found} == set(broken)
    for name, who in broken.items():
        assert who <= {members for known, members in found if known == name}


def test_a_formula_goes_through_nodes_of_any_role_members_of_enums_and_sets(tmp_path: Path) -> None:
    spec = tmp_path / "shops.accord"
    spec.write_text(SHOPS, "utf-8")
    module = module_of(spec)
    cluster = make_cluster(module, {"Shop": 2, "Depot": 2})
    rank, (small, large) = type(module.ORDEREDS["Rank"]), module.ENUMS["Size"]
    first = {"rank": rank(2), "size": small, "first": True, "depots": frozenset({"d1", "d2"})}
    second = {"rank": rank(1), "size": small, "first": False, "depots": frozenset({"d1"})}
    depots = {"d1": {"rank": rank(3)}, "d2": {"rank": rank(4)}}

    def broken(**changed: object) -> list[tuple[str, tuple[str, ...]]]:
        constants = {"s1": first, "s2": {**second, **changed}, **depots}
        return list(broken_assumptions(module, cluster, constants))

    assert broken() == []
    assert broken(depots=frozenset()) == [("suppliers", ("s2",))]
    assert broken(size=large) == [("sizes", ())]
    assert broken(rank=rank(2)) == [("order", ("s1", "s2"))]
    assert broken(rank=rank(3), first=True) == [("near", ("s2",))]


@pytest.mark.parametrize("size", [1, 2, 3, 6])
def test_constants_are_drawn_that_meet_it(size: int) -> None:
    module = module_of(SPEC)
    cluster = make_cluster(module, {"Node": size})
    drawn = [draw_constants(module, cluster, {}, Random(seed)) for seed in range(5)]
    assert all(broken_assumptions(module, cluster, constants) == [] for constants in drawn)


def test_a_run_elects_one_leader() -> None:
    module, monitor = module_of(SPEC), Monitor(model_of(SPEC))
    cluster = make_cluster(module)
    outputs = 0
    for seed in range(5):
        outputs += len(simulate(module, cluster, seed, steps=100, observer=monitor).outputs)
        assert monitor.violations == []
    assert outputs


def test_a_cluster_that_breaks_it_is_refused(tmp_path: Path) -> None:
    module = module_of(SPEC)
    wrong = links("223", "123", "231")
    told = "`identities` does not hold of n1 and n2"
    with pytest.raises(ClusterError, match=told):
        simulate(module, make_cluster(module), 0, constants=wrong)
    tables = "".join(
        f'[nodes.n{i}]\nrole = "Node"\naddress = "127.0.0.1:{7100 + i}"\n'
        f'constants = {{ id = [{a}], place = [{i}], next = "n{i % 3 + 1}" }}\n'
        for i, a in enumerate("223", 1)
    )
    path = tmp_path / "cluster.toml"
    path.write_text(f'protocol = "Ring"\n{tables}', "utf-8")
    with pytest.raises(ConfigError, match=told):
        read_config(path).cluster(module)
    path.write_text(path.read_text("utf-8").replace("id = [2]", "id = [1]", 1), "utf-8")
    assert read_config(path).cluster(module).node == ("n1", "n2", "n3")


@pytest.mark.slow
def test_it_is_proved_with() -> None:
    report = decide_claims(model_of(SPEC), VerifyOptions(timeout=300.0))
    assert report.status == "proved"
    assert {span.text.split(":")[0] for span in report.model.assumed} == {
        "assume identities",
        "assume ring",
    }
    (possibility,) = report.possibilities
    assert possibility.status == "holds"
