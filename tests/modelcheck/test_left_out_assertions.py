"""`--only` on a liveness claim does not pass over code that raises on the way to its goal."""

import accordant
import pytest

pytestmark = pytest.mark.ci

BELL = """protocol Ring
network reliable
request Press
role Bell single never crashes:
    pressed: bool
    rung: bool
    timer ring
    on request Press:
        pressed := true
        arm ring if idle
    on timeout ring when pressed:
        assert {}
        rung := true
eventually rings: Bell.pressed leads to Bell.rung
possible may_ring: Bell.rung
"""


def verified(tmp_path, asserted, claim="rings", **options):
    spec = tmp_path / "bell.accord"
    spec.write_text(BELL.format(asserted), "utf-8")
    return accordant.verify(spec, only=[claim], cache=False, jobs=1, **options)


def notes(result):
    return [one for one in result.data["findings"] if one["kind"] == "assumed_assertion"]


@pytest.mark.parametrize("claim", ["rings", "may_ring"])
def test_a_failing_assertion_fails_the_run(tmp_path, claim):
    result = verified(tmp_path, "rung", claim)
    (assertion,) = result.data["properties"]
    assert (assertion["status"], result.exit_code) == ("refuted", 1)


@pytest.mark.parametrize("claim", ["rings", "may_ring"])
def test_a_failing_assertion_is_reported_beside_an_undecided_claim(tmp_path, claim):
    result = verified(tmp_path, "rung", claim, liveness_states=1)
    (undecided,) = (*result.data["eventualities"], *result.data["possibilities"])
    (assertion,) = result.data["properties"]
    assert undecided["status"] == "unknown"
    assert (assertion["status"], result.exit_code) == ("refuted", 1)


def test_an_assertion_that_holds_leaves_a_claim_undecided(tmp_path):
    result = verified(tmp_path, "pressed", liveness_states=1)
    assert (result.exit_code, result.data["properties"], notes(result)) == (3, [], [])


def test_an_assertion_that_needs_no_invariant_is_not_mentioned(tmp_path):
    result = verified(tmp_path, "pressed")
    assert (result.exit_code, result.data["properties"], notes(result)) == (0, [], [])


@pytest.mark.parametrize("invariant", ["", "invariant heard: Bell.rung implies Bell.pressed\n"])
def test_an_assertion_that_needs_an_invariant_counts_only_with_it(tmp_path, invariant):
    spec = tmp_path / "bell.accord"
    text = BELL.format("pressed").replace("ring when pressed:", "ring when pressed or rung:")
    spec.write_text(text + invariant, "utf-8")
    result = accordant.verify(spec, only=["rings"], cache=False, jobs=1)
    assert (result.exit_code, len(notes(result))) == ((0, 0) if invariant else (3, 1))
    assert all(note["message"] in result.text for note in notes(result))
