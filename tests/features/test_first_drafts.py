"""Forms that the checker rewrites: assigned locals, picks in procedures, and counters' literals."""

import accordant
import pytest
from accordant.diagnostics import SpecError

from tests.compiling import compile_text

DRAFT = """protocol Drafts
counter Seq
request Go(amount: int)
request Put(s: Seq)
request Flip
output Served(s: Seq, total: int)
output Flipped(ok: bool)
role Node:
    durable seq: Seq
    total: int
    seen: set Seq
    procedure advance():
        pick s in Seq where s > seq
        seq := s
    procedure flip():
        pick ok in bool
        let shown = ok
        if total > 5: shown := true
        output Flipped(shown)
    on request Go(amount):
        let x = amount
        if x < 0: x := 0
        if x > 10:
            x := 10
        x += 1
        total := x
        seq += 1
        seen += seq
        output Served(seq, x)
    on request Put(s) when s > seq:
        advance()
        advance()
    on request Flip: flip()
safety bounded: forall n: Node: n.total <= 11 and n.total >= 0
safety first: forall n: Node: output Served(2, _) at n implies n.seq >= 2
safety kept: forall n: Node: output Served(2, _) at n or output Served(1, _) at n implies n.seq >= 1
scenario served:
    with a: Node
    a: request Go(3)
    a: request Go(30)
    expect output Served(1, 4) and output Served(2, 11) and 2 in a.seen
scenario stepped:
    with a: Node
    a: request Put(2)
    a: request Flip
    expect output Flipped(false)
"""


def written(tmp_path, text):
    (path := tmp_path / "draft.accord").write_text(text)
    return path


@pytest.mark.ci
def test_the_forms_are_proved_rechecked_and_validated(tmp_path):
    result = accordant.verify(written(tmp_path, DRAFT), jobs=1, check=True)
    assert result.status == "proved"
    assert "2 executions of the report replayed" in str(result)
    assert "validated" in str(accordant.build(tmp_path / "draft.accord", output=tmp_path, jobs=1))


@pytest.mark.ci
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("n.total <= 11", "n.total <= 10"),
        ("implies n.seq >= 2", "implies n.seq >= 3"),
        ("implies n.seq >= 1", "implies n.seq >= 2"),
        ("expect output Served(1, 4)", "expect output Served(3, 4)"),
        ("expect output Flipped(false)", "expect requested Put(1)"),
    ],
)
def test_a_false_claim_about_them_fails(tmp_path, old, new):
    result = accordant.verify(written(tmp_path, DRAFT.replace(old, new)), jobs=1, timeout=30)
    assert result.status == ("unknown" if "expect" in old else "refuted")


def error_of(text):
    with pytest.raises(SpecError) as error:
        compile_text(text)
    return error.value.diagnostics[0]


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("Flip: flip()", "Flip:\n        for s in seen: flip()", "a `for` without `await`"),
        ("        x += 1", "        for s in seen: x += 1", "a `for` without `await`"),
        (
            "pick ok in bool",
            "pick ok in bool where total > 0\n        pick z in {ok} where z",
            "pick",
        ),
    ],
)
def test_where_they_have_no_meaning_they_are_refused(old, new, message):
    assert message in error_of(DRAFT.replace(old, new)).message


def test_a_local_of_an_object_stays_immutable():
    text = (
        "protocol P\nrequest R\nobject O:\n    on request R:\n        let x = 1\n        x += 1\n"
    )
    assert "immutable" in error_of(text + "role Node:\n    on request R: pass\n").message


def test_an_unbound_name_in_an_expectation_is_advised_exists():
    assert "`exists t: " in error_of(DRAFT.replace("Flipped(false)", "Served(_, t)")).help


def test_a_literal_that_an_instance_may_lack_is_refused_outside_events():
    text = DRAFT + "definition has(n: Node): 2 not in n.seen\n"
    assert "one side of a comparison" in error_of(text).message
