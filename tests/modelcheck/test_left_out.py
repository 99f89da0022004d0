"""`explore` says what its instances leave out, looks there too, and does not pass unfinished."""

from itertools import islice
from pathlib import Path

import accordant
import pytest
from accordant.modelcheck.explore import exhaustive
from accordant.modelcheck.instances.enumeration import growing_scopes

from tests.compiling import model_of

STAMPS = """protocol Stamps
clocks drift 0
request Go
output Id(stamp: int)
role Node never crashes:
    used: option int
    on request Go when used is none:
        used := some now
        output Id(now)
safety unique: CLAIM
"""
COUNTED = """protocol Counted
request Add(x: int)
role Node single never crashes:
    seen: set int
    last: int = -100
    count: int
    on request Add(x) when GUARD:
        UPDATE
        count += 1
safety bounded: Node.count < 10
"""
DISTINCT = COUNTED.replace("GUARD", "x not in seen").replace("UPDATE", "seen += x")
ASCENDING = COUNTED.replace("GUARD", "count = 0 or x > last").replace("UPDATE", "last := x")
EQUAL = {
    "outputs": "forall a, b: Node, t: int: output Id(t) at a and output Id(t) at b implies a = b",
    "options": "forall a, b: Node: a.used != none and a.used = b.used implies a = b",
    "readings": "forall a, b: Node: a.used != none and a.now = b.now implies a = b",
    "zero": "not output Id(0)",
}


def explored(tmp_path: Path, text: str, **options: object) -> accordant.ExploreResult:
    (path := tmp_path / "spec.accord").write_text(text)
    return accordant.explore(path, **options)


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("claim", EQUAL.values(), ids=EQUAL.keys())
def test_equal_readings_are_named_and_searched(tmp_path: Path, claim: str) -> None:
    result = explored(tmp_path, STAMPS.replace("CLAIM", claim), size="Node=2,tick=2")
    assert result.violated == "unique"
    assert all(one["missing"] for one in result.data["instances"] if one["complete"])


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("text", [DISTINCT, ASCENDING], ids=["distinct", "ascending"])
def test_a_spec_that_counts_its_inputs_gets_the_whole_range(tmp_path: Path, text: str) -> None:
    assert explored(tmp_path, text.replace(" = -100", ""), size="int=6").violated == "bounded"


@pytest.mark.regression
@pytest.mark.ci
def test_an_instance_with_few_values_is_not_all_states(tmp_path: Path) -> None:
    text = DISTINCT.replace(" = -100", "").replace("< 10", ">= 0").replace("count += 1", "pass")
    result = explored(tmp_path, text, size="int=2")
    assert (result.status, result.data["instances"][0]["missing"]) == ("holds", "other values of x")
    assert "  all " not in result.text
    assert "1 with values left out" in result.text.splitlines()[-1]


@pytest.mark.slow
def test_a_claim_can_fail_with_integers_of_radius_zero(tmp_path: Path) -> None:
    result = explored(tmp_path, DISTINCT, size="int=0")
    assert [one["complete"] for one in result.data["instances"]] == [True]
    assert "needs at least" not in result.text
    assert result.status == "refuted"  # the search before a pass has all integers


@pytest.mark.parametrize("ending", ["time", "memory"])
def test_a_search_that_ends_at_a_limit_is_unknown(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, ending: exhaustive.Ending
) -> None:
    def take(turn: exhaustive.Turn, *arguments: object) -> exhaustive.Seen:
        done = turn.scope.size("Node") == 1
        visited = exhaustive.Visited(turn.scope, 1, 1, 1, done)
        return exhaustive.Seen(visited, "done" if done else ending)

    monkeypatch.setattr(exhaustive.Turn, "take", take)
    text = "protocol P\nrole Node:\n    bad: bool\nsafety s: forall n: Node: not n.bad\n"
    result = explored(tmp_path, text)
    assert (result.ending, result.exit_code) == (ending, 3)
    assert result.text.splitlines()[-1].startswith("unknown: nothing violated in 1 fully")


def test_a_role_that_starts_larger_grows_as_soon_as_the_other_sizes() -> None:
    model = model_of("protocol P\ncounter Term\nrole Node:\n    term: Term\n")
    sizes = [
        (s.size("Node"), s.size("Term")) for s in islice(growing_scopes(model, {}, {"Node": 2}), 3)
    ]
    assert sizes == [(2, 2), (2, 3), (3, 2)]
