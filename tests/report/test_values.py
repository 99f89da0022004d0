"""A counterexample shows values as the spec writes them, and both events of a repetition."""

import accordant
import pytest

from tests.report.test_advice import written

VOTES = """protocol Votes
opaque Value
record Ballot(value: option Value, final: bool)
request Cast(value: option Value, other: Value)
output Chose(value: option Value)
role Node:
    votes: map (bool, option Value) to set Node
    open: set Ballot
    on request Cast(v, w):
        BODY
safety never_blank:
    forall CLAIM and requested Cast(_, a) and requested Cast(_, b) implies a = b
"""
CHOSEN = "x: option Value, a, b: Value: output Chose(x)"


def refuted(directory, text, **options):
    result = accordant.verify(written(directory, text), jobs=1, **options)
    assert result.status == "refuted"
    return result


@pytest.mark.ci
@pytest.mark.slow(but=["key"])
@pytest.mark.parametrize(
    ("body", "claim", "shown"),
    [
        (
            "votes[true, v] += self\nif self in votes[true, none]: output Chose(none)",
            CHOSEN,
            [".votes[true, none] = {n", "false for x = none,"],
        ),
        (
            "if v is none: output Chose(v)",
            "x: Ballot, a, b: Value: x.final and output Chose(x.value)",
            ["false for x = Ballot(none, true)"],
        ),
        (
            "if v is some _: output Chose(v)",
            "x: (bool, Value), a, b: Value: x = (false, a) and output Chose(some a)",
            ["false for x = (false, v"],
        ),
        ("pick p in {v}\nif p is none: output Chose(p)", CHOSEN, ["pick p = none"]),
        (
            "open += Ballot(v, true)\nif (first o in open by 0) is some c: output Chose(c.value)",
            CHOSEN,
            ["chooses Ballot("],
        ),
    ],
    ids=["key", "record", "tuple", "pick", "first"],
)
def test_an_option_is_shown_in_one_way(tmp_path, body, claim, shown):
    text = VOTES.replace("BODY", body.replace("\n", "\n        ")).replace("CLAIM", claim)
    report = " ".join(refuted(tmp_path, text).text.split())
    assert [one for one in shown if one not in report] == [], report


CHARGES = """protocol Charges
opaque Order
request Pay(order: Order)
output Charged(order: Order, again: bool)
role Shop:
    seen: bool
    on request Pay(order):
        BODY
safety once: forall o: Order: not repeated(EVENT)
"""


@pytest.mark.ci
@pytest.mark.slow(but=["equal"])
@pytest.mark.parametrize(
    ("body", "event", "phrase"),
    [
        (
            "output Charged(order, false)",
            "output Charged(o, false)",
            "output Charged(o0, false) at s1 twice: in step 1, and again in step 2",
        ),
        (
            "output Charged(order, seen)\nseen := true",
            "output Charged(o, _)",
            "twice: output Charged(o0, false) at s1 in step 1, and output Charged(o0, true) at s1 "
            "in step 2",
        ),
        (
            "output Charged(order, seen)\nseen := true",
            "output Charged(o, true)",
            "output Charged(o0, true) at s1 twice: in step 2, and again in step 3",
        ),
        (
            "output Charged(order, true)\noutput Charged(order, true)",
            "output Charged(o, true)",
            "output Charged(o0, true) at s1 twice in step 1",
        ),
        (
            "seen := true",
            "requested Pay(o)",
            "requested Pay(o0) at s1 twice: in step 1, and again in step 2",
        ),
    ],
    ids=["equal", "different", "others between", "one step", "request"],
)
def test_a_repetition_shows_both_events(tmp_path, body, event, phrase):
    text = CHARGES.replace("BODY", body.replace("\n", "\n        ")).replace("EVENT", event)
    result = refuted(tmp_path, text.replace("role Shop", "role Shop single"))
    assert result.data["properties"][0]["witness"]["repeated"] == [phrase]
    assert f"at the end {phrase}" in " ".join(result.text.split())
