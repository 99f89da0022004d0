"""The notes on which link declaration would exclude a counterexample."""

from unittest.mock import patch

import accordant
import pytest
from accordant.modelcheck.bugs import search as novelty

pytestmark = pytest.mark.ci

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
        (": bad := true", "one := one and bad", LIVE, []),  # stalls with both delivered too
    ],
    ids=["duplicate", "reordering", "in order", "harmless gap", "loss", "harmless loss"],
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


RELAYED = """\
protocol Relayed
network at most once
request Go
message Note
message Ask
message Answer
role Node single never crashes:
    began: bool
    noted: bool
    asked: bool
    done: bool
    timer later
    on request Go when not began:
        began := true
        send Note to self
        send Ask to self
    on Note: noted := true
    on Ask:
        asked := true
        arm later
    on timeout later: send Answer to self
    on Answer: done := true
eventually ends: Node.began leads to Node.done
"""


@pytest.mark.slow
def test_the_note_names_the_loss_that_keeps_the_goal_from_being_reached(tmp_path):
    (path := tmp_path / "relayed.accord").write_text(RELAYED)
    (found,) = accordant.verify(path, jobs=1).data["eventualities"]
    assert [one["text"].split(";")[0] for one in found["excluded_by"]] == [
        "the Ask that was sent in step 1 is lost"
    ]


INCIDENTAL = """\
protocol Incidental
request Go
message Note(flag: bool)
role Sender single never crashes:
    done: bool
    on request Go when not done:
        done := true
        SENDS
role Receiver single never crashes:
    seen: set bool
    bad: bool
    on Note(flag):
        if flag and false not in seen: bad := true
        seen += flag
OTHER
safety fine: not Receiver.bad
"""
IN_ORDER = "send Note(false) to Receiver\n        send Note(true) to Receiver"
SLOW_BUG = """\
    count: int
    on request Go:
        count += 1
        if count = 3: bad := true"""


@pytest.mark.slow(only=["helps", "helps beside reliable"])
@pytest.mark.parametrize(
    ("sends", "other", "network", "expected"),
    [
        (IN_ORDER, "", "", ["fifo"]),
        (IN_ORDER, "", "network at most once, reliable  # a comment", ["fifo"]),
        (IN_ORDER, SLOW_BUG, "", []),
        ("for flag in {false, true}: send Note(flag) to Receiver", "", "", []),
    ],
    ids=["helps", "helps beside reliable", "a longer bug remains", "a loop has no order"],
)
def test_fifo_is_suggested_only_if_a_search_under_it_finds_nothing(
    tmp_path, sends, other, network, expected
):
    path = tmp_path / "incidental.accord"
    path.write_text(INCIDENTAL.replace("SENDS", sends).replace("OTHER", other) + network)
    with patch.object(novelty, "_length", lambda found: len(found.point.path()) + novelty._SHORT):
        runs = (accordant.verify(path, jobs=1, seed=seed) for seed in range(20))
        claims = (one.data["properties"][0] for one in runs)
        found = next(one for one in claims if len(one["execution"]["steps"]) == 2)
    assert [one["declaration"] for one in found["excluded_by"]] == expected


FORGETFUL = """\
protocol Forgetful
request Go
message One
message Two
ghost asked: bool
ghost steps: int
ghost grants: int
role Sender single never crashes:
    done: bool
    on request Go when not done:
        done := true
        steps := 1
        send One to Receiver
        send Two to Receiver
role Receiver single:
    voted: bool
    durable late: bool
    on Two when not voted and not late:
        voted := true
        late := true
        asked := true
    on One when late and not voted:
        if asked: grants := 2
safety once: grants < 2
"""


def test_a_lost_variable_is_blamed_and_not_the_order_of_messages(tmp_path):
    (path := tmp_path / "forgetful.accord").write_text(FORGETFUL)
    result = accordant.verify(path, jobs=1)
    (found,) = result.data["properties"]
    assert [(one["declaration"], one["step"]) for one in found["excluded_by"]] == [("durable", 3)]
    assert "the crash in step 3 resets `voted`; `durable` would exclude" in result.text


def test_a_counterexample_shows_only_the_ghosts_that_its_claim_depends_on(tmp_path):
    (path := tmp_path / "forgetful.accord").write_text(FORGETFUL)
    short, long = (accordant.verify(path, jobs=1, details=one).text for one in (False, True))
    assert "asked = true" in short
    assert "grants = 2" in short
    assert "steps = 1" not in short
    assert "steps = 1" in long
