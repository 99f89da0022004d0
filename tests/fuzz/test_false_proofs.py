"""The engines agree on tiny random specs, and the comparison notices when one is wrong."""

from dataclasses import replace
from unittest.mock import patch

import pytest
from accordant.prove.obligations.theory import Finding
from accordant.prove.solving.replay import Replayed

from tests.fuzz.cases import compiled
from tests.fuzz.opinions import Comparison, Outcome, examine
from tests.fuzz.run import main, totals

pytestmark = pytest.mark.ci


@pytest.mark.slow
@pytest.mark.parametrize(("first", "count"), [(0, 15), (5800, 75), (6175, 10), (6185, 65)])
def test_the_engines_agree(first, count):
    outcomes = [examine(seed) for seed in range(first, first + count)]
    for outcome in outcomes:
        assert not outcome.findings, "\n".join([outcome.text, *outcome.findings])
    counts = totals(outcomes)
    for name in ("claims proved by induction", "claims violated", "steps compared", "wrong hints"):
        assert counts[name] >= count // 10, name
    assert counts["abstractions"] or first == 0


def test_a_run_resumes(tmp_path, capsys):
    results = tmp_path / "results"
    for count in ("1", "2"):
        assert main(["1", count, "--results", str(results)]) == 0
    assert len(results.read_text().splitlines()) == 2
    assert " 2 specs\n" in capsys.readouterr().out


COUNTING = """protocol Fuzz
request R(p: int)
role N:
    durable u: int
    on request R(p): u += {}
safety p0: forall a: N: a.u >= 0
"""

TAGS = """protocol Fuzz
enum Color: Red, Green{}
record Pair(first: set Color, second: bool)
request R(p: Pair)
role N single:
    durable u: list Pair
    on request R(p): u += p
safety p0: forall x in N.u: size(x.first) <= 2
"""


def findings(compare):
    outcome = Outcome(0)
    compare(Comparison(outcome))
    return "\n".join(outcome.findings)


@pytest.mark.slow
def test_a_wrong_prover_is_noticed():
    spec = compiled(COUNTING.format("p"))
    assert not findings(lambda comparison: comparison.spec(spec))
    unsat = Finding("unsat", frozenset(), "", 0.0)
    with (
        patch("accordant.prove.solvers.prover.Prover.prove", return_value=unsat),
        patch("accordant.prove.light.attempt.Light.prove", return_value=None),
        patch(
            "accordant.prove.obligations.counterexample.CounterexampleFinder.failing",
            return_value=(),
        ),
    ):
        found = findings(lambda comparison: comparison.spec(spec))
    assert "false proof: the evaluator violates" in found
    assert "false proof: the interpreter violates" in found


def test_a_wrong_light_encoding_is_noticed():
    spec = compiled(COUNTING.format("p"))
    with (
        patch("accordant.prove.light.attempt.Light.prove", return_value=frozenset()),
        patch(
            "accordant.prove.obligations.counterexample.CounterexampleFinder.failing",
            return_value=(),
        ),
    ):
        found = findings(lambda comparison: comparison.spec(spec))
    assert "false proof: the evaluator violates" in found


def test_a_wrong_replay_is_noticed():
    spec = compiled(COUNTING.format("p"))
    with patch("accordant.prove.solving.replay.Replays.replay", return_value=Replayed(frozenset())):
        assert "false proof: with a hint" in findings(lambda comparison: comparison.spec(spec))


@pytest.mark.slow
def test_a_wrong_model_is_noticed():
    spec, other = compiled(COUNTING.format("p")), compiled(COUNTING.format("abs(p)"))
    found = findings(lambda comparison: comparison.spec(replace(spec, model=other.model)))
    assert "disagreement" in found
    assert "false proof: the interpreter violates" in found


@pytest.mark.slow
def test_a_wrong_abstraction_is_noticed():
    text = COUNTING.replace("+=", ":=").replace(">= 0", "= 0")
    spec, other = compiled(text.format("p")), compiled(text.format("0"))
    found = findings(lambda comparison: comparison.spec(replace(spec, protocol=other.protocol)))
    assert "false proof: the evaluator violates" in found


@pytest.mark.slow
def test_a_stale_cache_is_noticed():
    specs = compiled(TAGS.format("")), compiled(TAGS.format(", Blue"))
    assert not findings(lambda comparison: comparison.edit(*specs))
    with patch("accordant.prove.obligations.cache_keys.Seals._seal", return_value=""):
        assert "stale cache" in findings(lambda comparison: comparison.edit(*specs))
