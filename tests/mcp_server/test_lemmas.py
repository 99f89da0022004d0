"""The tools that help with a failed proof: `infer` and `try_lemmas`."""

from pathlib import Path

import pytest

from tests.mcp_server.test_server import answer, call

pytestmark = pytest.mark.ci

PAIRS = """protocol Pairs
request Go
role Node single never crashes:
    a: int
    b: int
    on request Go:
        a += 2
        b += 2
safety together: Node.a = 4 implies Node.b = 4
"""


def tried(spec=PAIRS, **lemmas):
    Path("pairs.accord").write_text(spec)
    found = answer("try_lemmas", spec="pairs.accord", lemmas=lemmas, timeout=600)
    assert Path("pairs.accord").read_text() == spec
    assert [*found] == ["status", "reach", "report"]
    verdicts = dict(line.split(": ") for line in found["report"].splitlines() if line[0] != " ")
    return found, verdicts


@pytest.mark.slow
def test_each_lemma_gets_its_own_verdict():
    found, verdicts = tried(
        same="Node.a\n  = Node.b",
        small="Node.a <= 2",
        leans_on_small="Node.b <= 4",
        wrong="Node.c = 0",
    )
    assert verdicts == {
        "same": "proved",
        "small": "refuted",
        "leans_on_small": "refuted",
        "wrong": "does not compile",
    }
    assert found["status"] == "error"
    assert "never crashes" in found["reach"]


@pytest.mark.slow
def test_a_true_lemma_that_is_too_weak_comes_with_its_step():
    found, verdicts = tried(weak="Node.a = 8 implies Node.b = 8", untrue="Node.a != 6")
    assert verdicts == {"weak": "not inductive", "untrue": "refuted"}
    assert "n1.a = 6" in found["report"].partition("untrue: refuted")[0]


@pytest.mark.slow
def test_a_lemma_is_not_proved_from_an_unproved_claim_or_a_false_assumption():
    spec = PAIRS + "invariant hope: Node.a != 1000000 and Node.a = Node.b\n"
    assert tried(spec, far="Node.b != 1000002")[1]["far"] in ("unknown", "refuted")
    assert tried(PAIRS + "assume never: false\n", any_="Node.a = 7")[0]["status"] != "proved"


def test_a_formula_cannot_add_a_declaration():
    assert tried(sly="true\nassume all: false")[1] == {"sly": "does not compile"}


def test_lemmas_are_required_and_need_names():
    assert "at least one" in call("try_lemmas", spec="once.accord").content[0].text
    found = answer("try_lemmas", spec="once.accord", lemmas={"a: true\nsafety b": "true"})
    assert "is no name for a lemma" in found["report"]


@pytest.mark.slow
def test_the_text_of_infer_completes_the_proof():
    before = Path("weak.accord").read_text()
    found = answer("infer", spec="weak.accord", timeout=600)
    assert [*found] == ["status", "reach", "report"]
    assert found["status"] == "proved"
    assert "invariant " in found["report"]
    assert Path("weak.accord").read_text() == before
    Path("weak.accord").write_text(f"{before}\n{found['report']}")
    assert answer("verify", spec="weak.accord", infer=False, timeout=600)["status"] == "proved"
