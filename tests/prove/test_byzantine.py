"""Byzantine faults: quorum facts for all sizes, and the limit on faulty nodes in instances."""

from pathlib import Path

import accordant
import pytest
from accordant.deadline import Deadline
from accordant.describe.counterexamples.executions import trace_text
from accordant.frontend import compile_file
from accordant.model.system import Model
from accordant.modelcheck.bugs.bug_search import SearchOptions, ViolationSearch
from accordant.modelcheck.scenarios.check import decide
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.prove.quorums.facts import prove_facts
from accordant.verdict import FactProved, FactRefuted, Impossible, Reachable

from tests.deciding import decide_claims

pytestmark = pytest.mark.ci

RUMOURS = """\
protocol Rumours
opaque Value
parameter f: ASSUMED
byzantine at most f of Node
quorum Enough of Node: THRESHOLD
fact one_is_correct: forall q: Enough: exists n: Node: n in q and n is correct
request See(value: Value)
message Claim(value: Value)
role Node:
    durable seen: set Value
    claims: map Value to set Node
    durable believed: set Value
    on request See(value):
        seen += value
        broadcast Claim(value) to Node
    on Claim(value) from n:
        claims[value] += n
        if claims[value] includes Enough:
            believed += value
safety somebody_saw_it:
    forall n: Node, v: Value: n is correct and v in n.believed implies requested See(v)
invariant claims_were_made:
    forall n, m: Node, v: Value:
        n is correct and m in n.claims[v] implies sent Claim(v) from m
invariant correct_nodes_saw_it:
    forall n: Node, v: Value: n is correct and sent Claim(v) from n implies requested See(v)
scenario convinced:
    with a, b, c: Node, f = LIARS
    a: forge Claim(v)
    b: forge Claim(v)
    c: Claim(v) from a
    c: Claim(v) from b
    expect v in c.believed
"""


def model(
    directory: Path, threshold: str, assumed: str = "2 * f < total Node", liars: int = 1
) -> Model:
    path = directory / "rumours.accord"
    text = RUMOURS.replace("THRESHOLD", threshold).replace("ASSUMED", assumed)
    path.write_text(text.replace("LIARS", str(liars)))
    return compile_file(path).model


@pytest.mark.slow
def test_whoever_is_faulty(tmp_path: Path) -> None:
    report = decide_claims(model(tmp_path, "size > f").without_scenarios, VerifyOptions())
    assert report.status == "proved"
    assert report.findings == ()


@pytest.mark.slow
def test_a_byzantine_node_is_found_without_a_scenario(tmp_path: Path) -> None:
    wrong = model(tmp_path, "size >= f").without_scenarios
    found = ViolationSearch(wrong, SearchOptions(seconds=600, layers=6)).find_violation(
        "somebody_saw_it"
    )
    assert isinstance(found, Reachable)
    (faulty,) = (byzantine.faulty for byzantine in wrong.byzantine)
    start = found.trace.states[0]
    assert len(start.relations[faulty]) == dict(found.trace.parameters)["f"] == 1
    (liar,) = (node for (node,) in start.relations[faulty])
    story = trace_text(wrong, found.trace)
    assert f"({liar} is faulty)" in story
    assert f"{liar}: forge Claim(" in story


@pytest.mark.slow
def test_a_search_has_no_more_faulty_nodes_than_allowed(tmp_path: Path) -> None:
    right = model(tmp_path, "size > f").without_scenarios
    search = ViolationSearch(right, SearchOptions(layers=6))
    assert search.violation(["somebody_saw_it"], 1.0) is None
    assert search._bounded.violation("somebody_saw_it", Deadline(None)) is None


@pytest.mark.parametrize(
    ("threshold", "assumed", "sizes"),
    [
        ("size > f", "f < total Node", None),
        ("size >= f", "f < total Node", {"Node": 1, "f": 0}),
        ("size >= f and size > 0", "f < total Node", {"Node": 2, "f": 1}),
        ("size >= total - f", "2 * f < total Node", None),
        ("size >= total - f", "2 * f <= total Node", {"Node": 2, "f": 1}),
    ],
)
def test_facts_count_the_faulty(
    threshold: str, assumed: str, sizes: dict[str, int] | None, tmp_path: Path
) -> None:
    results = prove_facts(model(tmp_path, threshold, assumed))
    verdict = next(result.verdict for result in results if result.name == "one_is_correct")
    if sizes is None:
        assert verdict == FactProved()
    else:
        assert isinstance(verdict, FactRefuted)
        assert verdict.quantities == sizes


def test_a_scenario_has_no_more_faulty_nodes_than_allowed(tmp_path: Path) -> None:
    built = model(tmp_path, "size > f", "f < total Node", liars=1)
    (scenario,) = built.scenarios
    verdict = decide(built, scenario, 20.0).verdict
    assert isinstance(verdict, Impossible)
    assert verdict.reason == "2 of Node forge messages, more than may be faulty"
    built = model(tmp_path, "size >= f", "f < total Node", liars=2)
    assert isinstance(decide(built, built.scenarios[0], 20.0).verdict, Reachable)


BROADCAST = """\
protocol Broadcast
byzantine at most 1 of N
request Go
message M{link}
function reached(a: N, b: N): bool = sent M from a to b
role N:
    on request Go: broadcast M to N
safety of_all: forall a, b, c: N: reached(a, b) implies reached(a, c)
safety of_correct: forall a, b, c: N: a is correct and reached(a, b) implies reached(a, c)
"""


@pytest.mark.regression
@pytest.mark.parametrize("link", ["", " fifo"])
def test_a_faulty_node_sends_a_broadcast_message_to_one_node(link: str, tmp_path: Path) -> None:
    path = tmp_path / "broadcast.accord"
    path.write_text(BROADCAST.format(link=link))
    result = accordant.verify(path, jobs=1)
    assert result.claim("of_all").status == "refuted"
    assert accordant.verify(path, jobs=1, only="of_correct").status == "proved"
