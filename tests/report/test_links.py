"""The notes on which link declaration would exclude a counterexample."""

import accordant
import pytest

SPEC = """\
protocol Notes
request Go
message One(tag: option bool, who: set Sender)
message Two
role Sender single never crashes:
    done: bool
    on request Go when not done:
        done := true
        send One(some true, {{self}}) to Receiver
        send Two to Receiver
role Receiver single never crashes:
    one: bool
    bad: bool
    on One(_, _){one}
    on Two: {two}
{claim}
"""
SAFE = "safety fine: not Receiver.bad"
LIVE = "eventually arrives: Sender.done leads to Receiver.one"


@pytest.mark.parametrize(
    ("one", "two", "claim", "expected"),
    [
        (":\n        bad := one\n        one := true", "pass", SAFE, [("at most once", 3)]),
        (": one := true", "bad := not one", SAFE, [("fifo", 2)]),
        (": one := true", "bad := one", SAFE, []),
        (": one := false", "bad := true", SAFE, []),  # skips a message that does nothing
        (": one := true", "pass", LIVE, [("reliable", 1)]),
    ],
    ids=["duplicate", "reordering", "in order", "harmless gap", "loss"],
)
def test_a_counterexample_names_the_declaration_that_excludes_it(
    tmp_path, one, two, claim, expected
):
    path = tmp_path / "notes.accord"
    path.write_text(SPEC.format(one=one, two=two, claim=claim))
    result = accordant.verify(path)
    (found,) = result.data["properties"] + result.data["eventualities"]
    assert found["status"] == "refuted"
    assert [(one["declaration"], one["step"]) for one in found["excluded_by"]] == expected
    assert result.text.count("would exclude this execution") == len(expected)
