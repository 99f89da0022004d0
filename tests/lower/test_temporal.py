"""Step properties, and the order and repetition of events, in each engine."""

from pathlib import Path

import accordant
import pytest

SHOP = Path(__file__).parent / "temporal" / "shop.accord"

EVENTS = """\
protocol Events
enum Kind: A, B
request Go(kind: Kind)
output First(kind: option Kind)
output Second(kinds: list Kind)
message Note(n: int)
definition busy(n: Node): n is Busy
definition small(n: int): not n > 1
role Node single never crashes:
    on Note(_): pass
    state Idle (initial):
        on request Go(kind):
            become Busy
            {first}
    state Busy:
        on request Go(kind):
            become Done
            {second}
    state Done
safety claim: {claim}
"""
ONE, TWO, NONE = "output First(some kind)", "output Second([kind])", "output First(none)"
ORDER = "output Second(_) implies output First(_) before output Second(_)"
NEXT = "\n            "


def written(folder: Path, text: str) -> Path:
    (folder / "spec.accord").write_text(text, encoding="utf-8")
    return folder / "spec.accord"


@pytest.mark.regression(only=["*Node is Idle*"])
@pytest.mark.slow(but=["*-not repeated(output First(none))-False", "*Node is Idle*"])
@pytest.mark.ci
@pytest.mark.parametrize(
    ("first", "second", "claim", "holds"),
    [
        (ONE, TWO, ORDER, True),
        (TWO, ONE, ORDER, False),
        (ONE + NEXT + TWO, "pass", ORDER, False),  # one step has no order
        (TWO + NEXT + ONE, TWO, ORDER, False),  # the first `Second` counts
        (ONE, TWO, "not (output First(some A) before output Second([B]))", False),
        (ONE, TWO, "not (output First(none) before output Second(_))", True),
        (ONE, TWO, "not repeated(output First(_))", True),
        (ONE, NONE, "not repeated(output First(_))", False),
        (ONE, NONE, "forall k: option Kind: not repeated(output First(k))", True),
        (NONE + NEXT + NONE, "pass", "not repeated(output First(none))", False),
        (ONE + NEXT + NONE, "pass", "not repeated(output First(none))", True),
        ("for k in Kind: output First(some k)", "pass", "not repeated(output First(_))", False),
        ("for k in Kind: output First(some k)", "pass", "not repeated(output First(some A))", True),
        ("for k in [A, A]: output First(some k)", TWO, "not repeated(output First(some A))", False),
        (ONE, TWO, "not repeated(requested Go(A))", False),
        ("pass", "broadcast Note(2) to Node", "not repeated(sent Note(2) to Node)", True),
        (
            "send Note(1) to self",
            "broadcast Note(1) to Node",
            "forall i: int: not repeated(sent Note(i) to Node)",
            False,
        ),
        (ONE, TWO, "old(Node is Done) implies Node is Done", True),
        (ONE, TWO, "old(busy(Node)) implies busy(Node)", False),
        (ONE, TWO, "old(small([1][0 if Node is Idle else 1])) implies old(Node is Idle)", True),
        (ONE, TWO, "output Second(_) implies old(output First(_))", True),
        (ONE, TWO, "output Second(_) implies old(output Second(_))", False),
        (ONE, ONE, "repeated(output First(_)) implies old(repeated(output First(_)))", False),
    ],
)
def test_the_meaning_of_a_claim(
    first: str, second: str, claim: str, holds: bool, tmp_path: Path
) -> None:
    text = EVENTS.format(first=first, second=second, claim=claim)
    if "Note" not in first + second:
        text = text.replace("    on Note(_): pass\n", "")
    spec = written(tmp_path, text)
    # A claim that is true of any step is proved too, but does not pass.
    assert accordant.verify(spec, jobs=1).status in (
        ("proved", "vacuous") if holds else ("refuted",)
    )


@pytest.mark.ci
def test_only_the_first_occurrences_decide_the_order(tmp_path: Path) -> None:
    claim = f"Node is Done and {ORDER}"
    text = EVENTS.format(first=TWO + NEXT + ONE, second=TWO, claim=claim)
    spec = written(tmp_path, text.replace("    on Note(_): pass\n", ""))
    assert accordant.verify(spec, jobs=1).status == "refuted"


@pytest.mark.slow
def test_the_shop_is_proved_from_safety_alone() -> None:
    assert accordant.verify(SHOP, jobs=1).status == "proved"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("variable", "claim"),
    [("done", "shipped_once"), ("takings", "takings_grow"), ("ledger", "ledger_grows")],
)
def test_a_lost_variable_is_found_by_model_checking_and_in_a_run(
    variable: str, claim: str, tmp_path: Path
) -> None:
    text = SHOP.read_text("utf-8").replace(f"durable {variable}", variable)
    spec = written(tmp_path, text)
    assert accordant.explore(spec).violated == claim
    built = accordant.build(spec, output=tmp_path, unproved=True)
    assert claim in str(accordant.simulate(built.path, seeds=50, jobs=1).violation)


@pytest.mark.ci
def test_a_repeated_output_is_shown_each_time(tmp_path: Path) -> None:
    spec = written(tmp_path, SHOP.read_text("utf-8").replace("durable done", "done"))
    assert str(accordant.explore(spec)).count("output Shipped(o0) at d1") == 2


@pytest.mark.ci
def test_the_properties_do_not_change_the_protocol(tmp_path: Path) -> None:
    bare = written(tmp_path, SHOP.read_text("utf-8").partition("safety")[0])
    built = (accordant.build(spec, output=tmp_path, unproved=True) for spec in (bare, SHOP))
    assert len({accordant.load(one.path).SPEC_SHA256 for one in built}) == 1


@pytest.mark.slow
def test_the_new_words_are_still_names(tmp_path: Path) -> None:
    text = """\
protocol Names
request Set(before: int)
function repeated(n: int): int = 2 * n
role Node:
    old: int
    on request Set(before) when before > old: old := repeated(before)
safety positive: forall n: Node: n.old >= 0 and old(n.old) * 0 = 0
"""
    assert accordant.verify(written(tmp_path, text), jobs=1).status == "proved"


def test_a_role_cannot_ask_for_the_order_of_events(tmp_path: Path) -> None:
    text = EVENTS.format(first=ONE, second="assert not repeated(output First(_))", claim="true")
    with pytest.raises(accordant.SpecError, match="a role can't use"):
        accordant.verify(written(tmp_path, text.replace("    on Note(_): pass\n", "")))


@pytest.mark.regression
@pytest.mark.ci
def test_a_step_property_is_not_refuted_by_the_end_of_an_instance(tmp_path: Path) -> None:
    text = """\
protocol Rising
ordered Round
request Go
role Node single:
    durable round: Round
    on request Go:
        pick higher in Round where higher > round
        round := higher
safety room: exists r: Round: r > Node.round and r > old(Node.round)
"""
    result = accordant.explore(written(tmp_path, text), size="Round=3")
    assert (result.violated, result.data["ending"]) == (None, "done")


@pytest.mark.regression
@pytest.mark.ci
def test_a_check_at_the_end_of_a_run_sees_an_earlier_step(tmp_path: Path) -> None:
    text = """\
protocol Once
request Go
role Node single never crashes:
    count: int
    timer tick after 1 to 2
    on start: arm tick
    on timeout tick:
        count += 1
        if count < 3: arm tick
    on request Go: pass
safety never_leaves_zero: old(Node.count) = 0 implies Node.count = 0
"""
    built = accordant.build(written(tmp_path, text), output=tmp_path, unproved=True)
    found = accordant.simulate(built.path, seeds=2, jobs=1, check="end")
    assert "never_leaves_zero" in str(found.violation)
