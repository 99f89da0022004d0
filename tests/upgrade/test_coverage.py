"""Changes in which deployed code could differ from what the proof of an upgrade covers."""

from pathlib import Path

import accordant
import pytest
from accordant.upgrade import Incompatible, Mode
from accordant.upgrade.deployment import limits

from tests.upgrade.verified import ELECTION, edited
from tests.upgrade.versions import composed

DOOR = """\
protocol Door
request Go
message Open

role Admin:
    durable allowed: bool
    on request Go: allowed := true

role Guest:
    on request Go: broadcast Open to Gate

role Gate:
    durable open: bool
    on Open: open := false
"""
GUARDED = (
    edited(
        DOOR,
        ("on request Go: broadcast Open to Gate", "on request Go: output Knocked"),
        ("Go: allowed := true", "Go:\n        allowed := true\n        broadcast Open to Gate"),
        ("open := false", "open := true"),
    )
    + "output Knocked\nsafety asked: forall g: Gate: g.open implies exists a: Admin: a.allowed\n"
)


@pytest.mark.parametrize(("old", "new"), [(DOOR, GUARDED), (GUARDED, DOOR)])
def test_a_handler_would_take_a_message_from_a_role_that_it_does_not_expect(
    old: str, new: str
) -> None:
    with pytest.raises(Incompatible, match="can't tell a `Open` from"):
        composed("rolling", old, new)
    composed("stop", old, new)
    old, new = (edited(text, ("message Open", "message Open fifo")) for text in (old, new))
    with pytest.raises(Incompatible, match="can't tell a `Open` from"):
        composed("stop", old, new)


def test_an_added_sender_is_unexpected_for_the_old_version() -> None:
    both = edited(
        GUARDED,
        ("output Knocked\n\n", "broadcast Open to Gate\n\n"),
        ("on Open:", "on Open from a: Admin:"),
    )
    with pytest.raises(Incompatible, match="sends from Guest"):
        composed("rolling", GUARDED, both)
    composed("rolling", both, edited(both, ("open := true", "open := false")))


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("mode", ["stop", "rolling"])
def test_joining_is_not_covered_if_the_old_code_counted_all_nodes(mode: Mode) -> None:
    new = edited(ELECTION, ("if votes includes Enough: output Elected", "if false: output Elected"))
    (note,) = limits(composed(mode, ELECTION, new))
    assert "does not cover nodes of Voter that join" in note
    assert not list(limits(composed(mode, ELECTION, ELECTION)))
    assert not list(limits(composed(mode, new, new)))


def test_a_new_property_does_not_see_what_the_migration_overwrites() -> None:
    new = edited(GUARDED, ("    on Open:", "    on upgrade: open := false\n    on Open:"))
    assert not composed("rolling", GUARDED, new).notes
    (note,) = composed("rolling", GUARDED.partition("safety")[0], new).notes
    assert "`asked` reads `open` as `on upgrade` assigns it" in note


@pytest.mark.ci
def test_build_says_that_a_cluster_cannot_gain_a_role(tmp_path: Path) -> None:
    old, new = tmp_path / "old.accord", tmp_path / "new.accord"
    old.write_text(GUARDED)
    new.write_text(GUARDED + "role Audit:\n    on request Go: output Knocked\n")
    built = accordant.build(new, previous=old, output=tmp_path, mode="rolling", jobs=1, cache=False)
    assert "note: only one version has the role Audit" in built.text


PING = """\
protocol Ping
request Go
message Ping(fresh: bool)

role Node:
    durable odd: bool
    on request Go: broadcast Ping(false) to Node
    on Ping(fresh): odd := fresh
"""


@pytest.mark.regression
@pytest.mark.ci
def test_a_stop_follows_earlier_upgrades_that_were_rolled(tmp_path: Path) -> None:
    """Only a mix of the first two versions sets `odd`, which only the third forbids."""
    second = edited(PING, ("Ping(false)", "Ping(true)"), (":= fresh", ":= not fresh"))
    third = second + "safety even: forall n: Node: not n.odd\n"
    paths = [tmp_path / f"v{number}.accord" for number in (1, 2, 3)]

    def verdict(*texts: str) -> accordant.VerifyResult:
        for path, text in zip(paths, texts, strict=True):
            path.write_text(text)
        return accordant.verify(paths[2], previous=paths[:2], mode="stop", jobs=1, cache=False)

    assert verdict(PING, second, third).status == "refuted"
    result = verdict(PING, third, third)  # now the first upgrade cannot have been rolled
    assert result.status == "safe after a full stop"
    assert "v2.accord counts as a full stop" in result.text
