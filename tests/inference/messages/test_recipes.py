"""The recipes are proved without inference, and not without a guard."""

import pytest
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.proof.stages.of_spec import prove_without_inference

from tests.compiling import compile_text
from tests.manual import blocks
from tests.upgrade.verified import edited

PROOF_ONLY = VerifyOptions(timeout=3000, search=False, instances=False, vacuity=False)
RECIPES = {text.split()[1]: text for text in blocks("docs/protocols/proof-recipes.md", "accord")}
RECIPES["Highest"] = """\
protocol Highest

request Start
message Hello(id: int)

assume unique: forall a, b: Node: a.id = b.id implies a = b

role Node never crashes:
    const id: int
    heard: set Node
    beaten: bool
    leader: bool

    on request Start:
        send Hello(id) to Node - self

    on Hello(other) from peer:
        heard += peer
        if other > id:
            beaten := true
        if size(heard) = size(Node) - 1 and not beaten:
            leader := true

safety one_leader: forall a, b: Node: a.leader and b.leader implies a = b

invariant knows_higher: forall a, b: Node: b in a.heard and b.id > a.id implies a.beaten
invariant leader_is_highest: forall a, b: Node: a.leader implies b.id <= a.id
"""
GUARDS = {
    "Ring": ("candidate > id", "candidate != id"),
    "Highest": (" and not beaten", ""),
    "Mutex": ("clock := max(clock, time)", "pass"),
    "Lease": ("started + 14000", "now + 14000"),
}


def is_proved(text):
    report = prove_without_inference(compile_text(text), PROOF_ONLY)
    return all(result.status == "proved" for result in report.properties)


@pytest.mark.ci
@pytest.mark.slow(only=["Lease", "Mutex"])
@pytest.mark.parametrize("name", RECIPES)
def test_a_recipe_is_proved(name):
    assert is_proved(RECIPES[name])


@pytest.mark.slow
@pytest.mark.parametrize("name", GUARDS)
def test_it_is_not_proved_without_a_guard(name):
    assert not is_proved(edited(RECIPES[name], GUARDS[name]))
