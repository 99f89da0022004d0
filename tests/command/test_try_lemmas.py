"""`accordant try-lemmas`: its verdicts are those of `verify`, and its errors have places."""

import json
from pathlib import Path

import pytest

from tests.command.running import run

PAIRS = """protocol Pairs
request Go
role Node single:
    a: int
    b: int
    on request Go:
        a += 2
        b += 2
safety together: Node.a = 4 implies Node.b = 4
"""
VOTES = """protocol Votes
quorum Majority of Node: 2 * size > total
message Vote
output Won
request Choose(n: Node)
role Node:
    durable choice: option Node
    votes: set Node
    on request Choose(n) when choice = none:
        choice := some n
        send Vote to n
    on Vote from voter:
        votes += voter
        if votes includes Majority: output Won
safety one: forall a, b: Node: output Won at a and output Won at b implies a = b
"""


def tried(*arguments: str, spec: str = PAIRS) -> tuple[int, dict[str, dict]]:
    Path("s.accord").write_text(spec)
    result = run("try-lemmas", "s.accord", *arguments, "--json", "--jobs", "1")
    assert Path("s.accord").read_text() == spec
    document = json.loads(result.out)
    return result.code, {one["name"]: one for one in (*document["lemmas"], *document["claims"])}


@pytest.mark.ci
def test_a_lemma_that_closes_the_claim_passes() -> None:
    code, found = tried("Node.a = Node.b")
    assert (code, found["lemma_1"]["status"]) == (0, "proved")
    assert found["together"] == {"name": "together", "status": "proved", "needs": ["lemma_1"]}


@pytest.mark.slow
def test_a_false_lemma_has_its_run_and_proves_nothing() -> None:
    code, found = tried("small: Node.a = 0", "weak: Node.a = 8 implies Node.b = 8")
    assert code == 1
    assert len(found["small"]["execution"]["steps"]) == 1
    assert found["weak"]["status"] == found["together"]["status"] == "not inductive"
    assert found["weak"]["step"]["step"]["action"] == "Node.on_request_go"


@pytest.mark.ci
def test_a_claim_that_rests_on_an_unproved_lemma_is_not_proved() -> None:
    code, found = tried("hope: Node.a = Node.b and Node.a != 1000001")
    assert (code, found["hope"]["status"]) == (1, "not inductive")
    assert (found["together"]["status"], found["together"]["waits_for"]) == ("unknown", ["hope"])


@pytest.mark.ci
@pytest.mark.slow(only=["*role Other*"])
@pytest.mark.parametrize(
    "addition",
    [
        "assume never: false",
        "safety wrong: Node.b != 2",
        "safety empty: Node.a = Node.a",
        "request Stop\nrole Other:\n    on request Stop when 1 = 2: pass",
    ],
)
def test_what_verify_rejects_does_not_pass(addition: str) -> None:
    assert tried("Node.a = Node.b", spec=f"{PAIRS}{addition}\n")[0] == 1
    Path("s.accord").write_text(f"{PAIRS}{addition}\ninvariant same: Node.a = Node.b\n")
    assert run("verify", "s.accord", "--quick", "--jobs", "1").code == 1


@pytest.mark.slow
def test_a_file_has_invariants_and_facts() -> None:
    Path("lemmas").write_text(
        "# why\ninvariant had:\n    forall n: Node:\n\n        output Won at n implies\n"
        "            exists q: Majority: forall m in q: m.choice = some n\n"
    )
    code, found = tried("--file", "lemmas", spec=VOTES)
    assert (code, found["had"]["status"]) == (1, "proved")
    assert "add a `fact`" in found["one"]["text"][-1]
    meet = "fact meet: forall p, q: Majority: exists n: Node: n in p and n in q"
    assert tried("--file", "lemmas", meet, spec=VOTES)[0] == 0
    whole = "fact whole: forall q: Majority, n: Node: n in q"
    code, found = tried("--file", "lemmas", whole, spec=VOTES)
    assert (code, found["whole"]["status"]) == (1, "refuted")
    assert found["one"]["status"] != "proved"


@pytest.mark.ci
def test_a_file_may_have_definitions() -> None:
    Path("lemmas").write_text("definition same(x: int, y: int):\n    x = y\nboth: same(1, 1)\n")
    _, found = tried("--file", "lemmas", spec=PAIRS)
    assert found["both"]["status"] == "proved"
    assert "same" not in found


@pytest.mark.parametrize(
    ("lemma", "code", "place"),
    [
        ("x:  Node.c = 1", "E107", "1:10"),
        ("invariant x:\n  true and\n  Node.c = 1", "E107", "3:8"),
        ("Node.a <", "E001", "1:9"),
        ("together: true", "E102", "1:1"),
        ("true\nassume all: false", "E001", "2:1"),
    ],
)
def test_an_error_has_its_place_in_the_argument(lemma: str, code: str, place: str) -> None:
    Path("s.accord").write_text(PAIRS)
    result = run("try-lemmas", "s.accord", "true", lemma, "--json")
    assert result.code == 2
    assert json.loads(result.out)["diagnostics"][0]["code"] == code
    assert f"<lemma 2>:{place}\n" in result.err


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("a: true\n\n# next\ninvariant b:\n    Node.c = 1\n", "lemmas:5:10"),
        ("a: true\nassume all: false\n", "lemmas:2:1"),
        ("\n  a: true\n", "lemmas:2:1"),
        ("# nothing\n", "there is no lemma to try"),
    ],
)
def test_an_error_has_its_place_in_the_file(text: str, message: str) -> None:
    Path("s.accord").write_text(PAIRS)
    Path("lemmas").write_text(text)
    result = run("try-lemmas", "s.accord", "--file", "lemmas")
    assert (result.code, result.out) == (2, "")
    assert message in result.err
