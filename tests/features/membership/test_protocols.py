"""Protocols with changing membership or shared constants: proved, refuted, inferred and run."""

from pathlib import Path
from typing import Any

import pytest
from accordant import infer
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.printing.formulas import FormulaPrinter, name_variables
from accordant.inference.quorum_facts import missing_facts
from accordant.model.formulas.forms import numbered, rename
from accordant.model.term import forall
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pytest_plugin.fixtures import Runner
from accordant.verdict import Reachable
from accordant_runtime.cluster import Driver

from tests.compiling import ROOT, model_of
from tests.deciding import decide_claims

pytestmark = pytest.mark.ci

SPECS = Path(__file__).parent / "specs"
JOINT = (SPECS / "joint_election.accord").read_text()
SINGLE = (SPECS / "single_change.accord").read_text()


@pytest.mark.slow
def test_joint_consensus_is_proved() -> None:
    assert decide_claims(model_of(JOINT), VerifyOptions()).status == "proved"


@pytest.mark.slow
@pytest.mark.parametrize(("sign", "status"), [(">", "proved"), (">=", "refuted")])
def test_a_fact_about_the_size_of_a_set_applies_to_a_variable(sign: str, status: str) -> None:
    text = (SPECS / "large_enough.accord").read_text()
    text = text.replace("size(founders) >", f"size(founders) {sign}")
    assert decide_claims(model_of(text), VerifyOptions()).status == status


@pytest.mark.slow
def test_an_initial_value_can_name_the_node() -> None:
    text = (SPECS / "first_holder.accord").read_text()
    assert decide_claims(model_of(text), VerifyOptions()).status == "proved"
    wrong = text.replace("{self, first}", "{first}")
    assert decide_claims(model_of(wrong), VerifyOptions()).status == "refuted"


@pytest.mark.slow
def test_switching_at_once_is_refuted_by_an_execution() -> None:
    joint = "before and (not joint or votes includes Majority of after)"
    assert joint in JOINT
    text = JOINT[: JOINT.index("invariant")].replace(joint, "(after if joint else before)")
    (result,) = decide_claims(model_of(text), VerifyOptions()).properties
    assert isinstance(result.execution, Reachable)


@pytest.mark.slow(but=["2 [*] size > total-names0"])
@pytest.mark.parametrize(
    ("threshold", "names"),
    [
        ("2 * size > total", {"of_one_set", "one_apart"}),
        ("2 * size >= total", set()),
        ("size >= total and size > 0", {"of_one_set", "one_apart", "is_the_whole_set"}),
    ],
)
def test_the_true_intersection_facts_are_proposed(threshold: str, names: set[str]) -> None:
    text = SINGLE.replace("2 * size > total", threshold)
    proposed = [
        found
        for found in missing_facts(model_of(text), None)
        if "set Node" in found.declaration.text
    ]
    prefixes = ("majority_meets_majority_", "majority_")
    assert {
        f.fact.name.removeprefix(prefixes[0]).removeprefix(prefixes[1]) for f in proposed
    } == names
    written = model_of(text + "".join(found.declaration.text for found in proposed))
    for found, fact in zip(proposed, written.facts, strict=True):
        assert found.fact.formula is not None
        assert fact.formula is not None
        assert rename(fact.formula, numbered("x"), {}) == rename(
            found.fact.formula, numbered("x"), {}
        )


def test_the_atoms_are_printed_as_the_spec_declares_them() -> None:
    text = """protocol Printed
counter View
enum Side: Left, Right
const home(view: View, side: Side): Node
const table: map View to set Node
const members(view: View): set Node
quorum Majority of Node: 2 * size > total
message Config(nodes: set Node)
role Node:
    view: View
    votes: set Node
    on Config(nodes) when votes includes Majority of nodes + members(view):
        reply Config(table[view])
"""
    model = model_of(text)
    phrases, said = FormulaPrinter(model), []
    for word in vocabulary(model):
        names = name_variables(word.formals, phrases.reserved)
        binders = f"forall {phrases.declared(word.formals, names)}: " * bool(
            forall(word.formals, word.term) != word.term
        )
        said.append(binders + phrases.render(word.term, names))
    for part in ("home(v, Left)", "table[v]", "Majority of members(n.view)", "Majority of {"):
        assert any(part in one for one in said), part
    claims = "".join(f"invariant atom{number}: {one}\n" for number, one in enumerate(said))
    assert len(model_of(text + claims).properties) == len(said)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["single_change", "view_leader", "joint_election"])
def test_it_is_proved_from_its_safety_property_alone(name: str, tmp_path: Path) -> None:
    text = (SPECS / f"{name}.accord").read_text().split("\ninvariant")[0]
    if "\nfact" in text:
        text = text[: text.index("\nfact")] + text[text.index("\nrequest") :]
    (tmp_path / "spec.accord").write_text(text)
    assert infer(tmp_path / "spec.accord", jobs=1, cache=False).status == "proved"


@pytest.mark.slow
def test_added_nodes_take_over_from_the_only_founder(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module
        founder, *others = cluster.members

        def committed(nodes: list[str], members: list[str]) -> list[str]:
            """Return those of some nodes that have committed a configuration."""
            found = (one for one in cluster.outputs if isinstance(one.output, module.Committed))
            return [
                one.node for one in found if one.node in nodes and one.output.members == {*members}
            ]

        async def change(request: Any, nodes: list[str], members: list[str]) -> None:
            while not committed(nodes, members):
                for node in nodes:
                    await cluster.request(node, request)
                await cluster.sleep(0.1)

        everybody = [founder, *others]
        await change(module.Add(others[0]), everybody, everybody[:2])
        await change(module.Add(others[1]), everybody, everybody)
        await cluster.kill(founder)
        await change(module.Remove(founder), others, others)

    path = ROOT / "generated/logless_reconfiguration.py"
    accordant(path, body, nodes=3, shared={"founders": ["n1"]})
