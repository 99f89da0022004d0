"""An old operation that uses the rows of a grown type in a loop."""

from pathlib import Path
from textwrap import indent

import pytest
from accordant.model.claims import assertions_of
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.upgrade import Composed
from accordant.verdict import Reachable

from tests.command.running import run
from tests.upgrade.test_composition import is_proved
from tests.upgrade.verified import edited
from tests.upgrade.versions import composed

pytestmark = pytest.mark.ci

TABLE = """\
protocol Table
enum Doc: Plain, Marked
record Row(n: int)
request Go
request Mark

service S:
    docs: map Doc to option Row
    seen: set Doc
    procedure drop(d: Doc): docs[d] := none
    operation wipe():
BODY

role R:
    async on request Go: await S.wipe()
    on request Mark: pass
"""

# Each uses the row of `KEY` and no other.
SPELLINGS = {
    "loop": "for d in {KEY}: docs[d] := none",
    "read": "for d in {KEY}:\n    if docs[d] is some row and row.n = 0: seen += d",
    "else": "for d in {Plain, Marked}:\n    if d != KEY: seen += d\n    else: docs[d] := none",
    "match": (
        "for d in {Plain, Marked}:\n    match d:\n"
        "        case KEY: docs[d] := none\n        case _: seen += d"
    ),
    "nested": (
        "for d in {Plain, Marked}:\n    for e in {KEY}:\n        let row = docs[e]\n"
        "        if row != none: seen += d"
    ),
    "procedure": "for d in {KEY}: drop(d)",
}


def tables(spelling: str, key: str) -> tuple[str, str]:
    """Return two versions. The second stores a value that the first lacks, only in `Marked`."""
    body = indent(SPELLINGS[spelling].replace("KEY", key), " " * 8)
    old = edited(TABLE, ("BODY", body))
    new = edited(
        old,
        ("n: int)", "n: int, marked: bool = false)"),
        ("\nrole", "    operation mark(): docs[Marked] := some Row(0, true)\n\nrole"),
        ("on request Mark: pass", "async on request Mark: await S.mark()"),
    )
    return old, new + "safety plain: Plain in S.docs implies not S.docs[Plain].marked\n"


def grouped(text: str) -> str:
    text = edited(text, ("service S:", "enum Shard: East, West\nservice S by Shard:"))
    return text.replace("await S.", "await S[East].").replace("S.docs", "S[East].docs")


def check_both_directions(safe: Composed, unsafe: Composed) -> None:
    assert safe.row_uses
    assert is_proved(safe)
    assert not is_proved(unsafe)


@pytest.mark.slow(but=["read"])
@pytest.mark.parametrize("spelling", SPELLINGS)
def test_a_loop_is_proved_only_if_it_meets_no_newer_row(spelling: str) -> None:
    safe = composed("rolling", *tables(spelling, "Plain"))
    unsafe = composed("rolling", *tables(spelling, "Marked"))
    check_both_directions(safe, unsafe)


@pytest.mark.slow
def test_a_loop_in_a_service_with_groups() -> None:
    safe = composed("rolling", *map(grouped, tables("else", "Plain")))
    unsafe = composed("rolling", *map(grouped, tables("else", "Marked")))
    check_both_directions(safe, unsafe)


@pytest.mark.slow
def test_an_execution_shows_the_loop_that_meets_a_newer_row() -> None:
    system = composed("rolling", *tables("loop", "Marked"))
    uses = {claim.name for claim in assertions_of(system.model) if claim.span in system.row_uses}
    found = ViolationSearch(system.model).find_violation(None, 120)
    assert isinstance(found, Reachable)
    assert found.name in uses


WIPING = """\
protocol Wiping
opaque Doc
enum Row: A, B
request Go
service S:
    docs: map Doc to option Row
    operation wipe():
        for d in docs: docs[d] := none
role R:
    async on request Go: await S.wipe()
safety empty: forall d: Doc: d not in S.docs
"""
WIDENED = edited(WIPING, ("A, B", "A, B, C"))


@pytest.mark.slow
def test_an_upgrade_with_such_a_loop_is_built(tmp_path: Path) -> None:
    old, new = tmp_path / "old.accord", tmp_path / "new.accord"
    for path, text in zip((old, new), (WIPING, WIDENED), strict=True):
        path.write_text(text)
    result = run("build", str(new), "--from", str(old), "--jobs", "1", "--output", str(tmp_path))
    assert result.code == 0, result.out + result.err
    assert "proved to roll" in result.out
    assert "obligations confirmed" in result.out
    assert "validated" in result.out
