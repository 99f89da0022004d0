"""Mistakes that random specs have found, each as the smallest spec that showed it."""

from pathlib import Path

import accordant
import pytest
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.verdict import Report

from tests.deciding import decide_claims
from tests.end_to_end.compiling import Built, build


def built(text: str) -> Built:
    result = build(text)
    assert result is not None, text
    return result


def report_on(text: str) -> Report:
    options = VerifyOptions(timeout=600.0, search_seconds=120.0, counterexample_seconds=60.0)
    return decide_claims(built(text).model, options)


def status(report: Report, name: str) -> str:
    (found,) = (p.status for p in report.properties if p.property.name == name)
    return found


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    "body",
    ["on start when x is some y: x := none", "on start:\n        pick y in s\n        s -= y"],
)
def test_a_start_that_no_handler_takes_does_not_stop_the_node(body: str) -> None:
    """The code goes on, so a model in which the node stands still would prove anything."""
    text = f"""\
protocol P
request R
output O
role A:
    x: option A = none
    s: set A
    {body}
    on request R: output O
safety never:
    forall a: A: not (output O at a)
"""
    assert status(report_on(text), "never") == "refuted"


@pytest.mark.regression
@pytest.mark.ci
def test_a_recovery_in_another_state_does_not_stop_the_node() -> None:
    text = """\
protocol P
request R
request Go
output O
role A:
    crashed: bool
    durable before: bool
    durable state
    state Low (initial):
        on request Go:
            before := true
            become High
    state High:
        on request R when before and not crashed: output O
    state Top:
        on recover: crashed := true
safety never:
    forall a: A: not (output O at a)
"""
    model = built(text).model
    assert "A.skip_recover" in {action.name for action in model.actions}
    assert status(report_on(text), "never") == "refuted"


def test_a_start_that_is_always_taken_has_no_skip() -> None:
    text = """\
protocol P
role A:
    x: bool
    on start: x := true
    on recover: x := true
safety s:
    forall a: A: not a.x or a.x
"""
    assert not [action for action in built(text).model.actions if action.skips]


@pytest.mark.regression
@pytest.mark.ci
def test_an_assertion_sees_what_its_handler_has_written() -> None:
    """Also where it reads a variable of any node, and asks for what was sent."""
    text = """\
protocol P
message M
request R
role A:
    x: bool
    state S (initial):
        on request R:
            x := true
            broadcast M to A
            become T
            assert forall a: A: not a.x
            assert not (sent M)
            assert forall a: A: not (a is T)
            x := false
    state T
    on M: x := false
safety s:
    forall a: A: not a.x
"""
    report = report_on(text)
    assert status(report, "s") == "proved"
    for line in (11, 12, 13):
        assert status(report, f"assert at line {line}") == "refuted"


def test_a_definition_in_its_own_argument() -> None:
    text = """\
protocol P
request R
role A:
    p: bool
    q: bool
    on request R: q := true
definition both(x: bool, y: bool): x and y
safety s:
    forall a: A: not both(a.q, both(a.p, true))
invariant i:
    forall a: A: not a.p
"""
    assert report_on(text).status == "proved"


def test_a_constant_option_has_one_content() -> None:
    text = """\
protocol P
enum Color: Red, Green
request R
output O
role A:
    const c: option Color
    on request R:
        if c is some x and x = Red and c = some Green: output O
safety never:
    forall a: A: not (output O at a)
invariant one:
    forall a: A: not (a.c = some Red and a.c = some Green)
"""
    assert report_on(text).status == "proved"


def test_an_option_that_is_known_to_be_none() -> None:
    text = """\
protocol P
request R
role A:
    x: option A
    y: bool
    on request R:
        x := none
        if x is some a: y := true
safety s:
    forall a: A: not a.y
"""
    assert report_on(text).status == "proved"


def test_a_branch_of_which_nothing_becomes_code() -> None:
    text = """\
protocol P
ordered Num
request R
role A:
    n: Num
    done: bool
    on request R:
        if done:
            pick fresh in Num where fresh > n
        else:
            done := true
safety s:
    forall a: A: a.n = zero
"""
    assert built(text).module().PROTOCOL == "P"


def test_the_padding_of_a_nested_option_is_no_claim() -> None:
    text = """\
protocol P
record Pod(node: option R)
message M(pod: Pod)
role R:
    on start: send M(Pod(none)) to self
    on M(p): reply M(p)
"""
    assert report_on(text).status == "nothing claimed"


@pytest.mark.regression
@pytest.mark.ci
def test_a_run_may_count_on_from_a_picked_value(tmp_path: Path) -> None:
    spec = tmp_path / "picks.accord"
    spec.write_text(
        """\
protocol Picks
counter Num
request Go
output Told(n: Num)
role R:
    on request Go:
        pick p in Num where p > zero
        let far = p + 2
        if far > p: output Told(zero)
""",
        encoding="utf-8",
    )
    module = accordant.build(spec, output=tmp_path, unproved=True)
    assert accordant.simulate(module, seeds=2, steps=10, jobs=1).violation is None


@pytest.mark.slow
def test_a_counted_quorum_may_depend_on_a_quantified_integer(tmp_path: Path) -> None:
    spec = tmp_path / "counted.accord"
    spec.write_text(
        """\
protocol Counted
opaque Item
quorum Some of Item: size >= 1
request Add(item: Item)
role R:
    flags: list bool
    on request Add(_): flags += [true]
safety all_set:
    forall r: R, i: int: 0 <= i < len(r.flags) implies (forall q: Some: exists m in q: r.flags[i])
""",
        encoding="utf-8",
    )
    module = accordant.build(spec, output=tmp_path, unproved=True)
    assert accordant.simulate(module, seeds=2, steps=10, jobs=1).violation is None


@pytest.mark.slow
def test_the_key_of_a_clear_may_be_the_bound_of_a_slice(tmp_path: Path) -> None:
    spec = tmp_path / "slices.accord"
    spec.write_text(
        """\
protocol Slices
request Add(n: int)
role R:
    log: list int
    seen: map int to int
    on request Add(n):
        log += [n]
        seen[n] := 1
        clear seen[k] where is_prefix(log, log[:k])
""",
        encoding="utf-8",
    )
    module = accordant.build(spec, output=tmp_path, unproved=True)
    assert accordant.simulate(module, seeds=2, steps=10, jobs=1).violation is None


def test_a_difference_of_sets_takes_its_type_from_the_set_that_it_is_added_to() -> None:
    text = """\
protocol P
role R:
    logs: set list int
invariant s: forall r: R: r.logs + ({[] for n in R} - r.logs) != {}
"""
    assert report_on(text).status == "proved"


@pytest.mark.regression
@pytest.mark.ci
def test_an_index_in_the_argument_of_a_question_is_an_obligation() -> None:
    text = """\
protocol P
request Look(index: int)
output Seen
ask approve(item: int): bool
role Node single:
    items: list int = []
    on request Look(index):
        if ask approve(items[index]): output Seen
"""
    assert report_on(text).status == "refuted"


@pytest.mark.regression
@pytest.mark.ci(but=["guarded", "unbounded"])
@pytest.mark.parametrize(
    ("condition", "verdict"),
    [
        pytest.param("items[k] != 5", "refuted", id="unbounded"),
        pytest.param("k >= 0 and items[k] != 5", "refuted", id="lower"),
        pytest.param("k < 1 and items[k] != 5", "refuted", id="upper"),
        pytest.param("k >= -7 and items[k + 7] != 5", "refuted", id="offset"),
        pytest.param("k > 40 and items[1] != 5", "refuted", id="far"),
        pytest.param("2 <= k <= len(items) and items[k - 1] != 5", "proved", id="guarded"),
    ],
)
def test_an_index_in_a_clear_must_be_in_range_for_all_keys(condition: str, verdict: str) -> None:
    """The evaluator tried no key for which it is not, so a counterexample did not replay."""
    text = f"""\
protocol P
request Drop
role Node single:
    seen: map int to int
    items: list int = [0]
    on request Drop: clear seen[k] where {condition}
"""
    assert report_on(text).status == verdict
