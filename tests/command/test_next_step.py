"""Following the advice of a failed proof leads to a proof."""

from pathlib import Path

import pytest
from accordant.inference import portfolio
from accordant.inference.find import Found
from accordant.pipeline.proof.lemmas import extended_proof
from accordant.pipeline.proof.stages import inference
from accordant.prove.lemmas.declaration import Declaration

from tests.command.running import run
from tests.command.test_json import printed

SELF_REMOVAL = Path(__file__).parent / "self_removal.accord"
pytestmark = [pytest.mark.ci, pytest.mark.usefixtures("without_derived_lemmas")]

QUICK = ("--jobs", "1", "--search", "0.2", "--infer-time", "0.2")

RELAY = """\
protocol Relay
request Go
message First
message Second

role Node never crashes:
    done: bool
    on request Go: broadcast First to Node
    on First: broadcast Second to Node
    on Second: done := true

safety caused: forall n: Node: n.done implies requested Go
"""
SECOND = Declaration("second", "invariant second:\n    sent Second implies requested Go\n")


def pasted(output: str) -> str:
    """Return the declarations between the advice and the verdict."""
    return output.partition("draws the proof's graph.\n")[2].rpartition("not proved")[0]


@pytest.mark.slow
def test_the_missing_quorum_fact_is_printed_and_completes_the_proof(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(extended_proof, "_FACT_SECONDS", 300.0)
    facts = pasted(run("verify", SELF_REMOVAL, "--no-infer", *QUICK).out)
    assert "exists q: Majority of (Node - n): true" in facts
    (spec := tmp_path / "spec.accord").write_text(SELF_REMOVAL.read_text() + facts)
    assert run("verify", spec, "--no-infer", *QUICK).code == 0


@pytest.mark.slow
def test_inference_adds_the_missing_quorum_fact() -> None:
    assert run("verify", SELF_REMOVAL, "--jobs", "1").code == 0


@pytest.mark.slow
def test_nearly_inductive_lemmas_can_be_pasted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (spec := tmp_path / "spec.accord").write_text(RELAY)
    failed = Found((), False, "the search made no progress", nearly=(SECOND,), exhausted=True)
    with monkeypatch.context() as patch:
        patch.setattr(inference, "find", lambda *arguments: failed)
        output = run("verify", spec, *QUICK, "--infer-time", "5").out
        _, (document,) = printed("verify", str(spec), *QUICK, "--infer-time", "5")
    assert document["failure"]["additions"] == [{"name": "second", "text": SECOND.text}]
    assert document["failure"]["exhausted"]
    spec.write_text(RELAY + pasted(output))
    assert "does not preserve second" in run("verify", spec, "--no-infer", *QUICK).out
    assert run("verify", spec, "--jobs", "1").code == 0


def test_a_refuted_claim_does_not_make_another_lack_an_invariant(tmp_path: Path) -> None:
    spec = tmp_path / "spec.accord"
    spec.write_text(RELAY + "safety idle: not requested Go\n")
    output = run("verify", spec, "--jobs", "1").out
    assert "idle is violated by this execution" in output
    assert "use `--only caused`" in output
    assert "needs another invariant" not in output
    assert "does not preserve caused" not in output


@pytest.mark.slow(but=["no spec can state it-infer"])
@pytest.mark.parametrize("command", ["verify", "infer"])
@pytest.mark.parametrize(
    "lemma",
    [SECOND, Declaration("unguarded", "invariant unguarded: forall i: int: i >= 0\n")],
    ids=["too weak", "no spec can state it"],
)
def test_lemmas_that_do_not_carry_over_give_the_original_a_turn(
    command, lemma, tmp_path, monkeypatch
):
    (spec := tmp_path / "spec.accord").write_text(RELAY)

    def find(model, options, *rest):
        if options.simplify:
            return Found((lemma,), True, simplified=True)
        return real(model, options, *rest)

    real = portfolio.find
    monkeypatch.setattr(portfolio, "find", find)
    assert run(command, spec, "--jobs", "1", "--no-cache").code == 0
