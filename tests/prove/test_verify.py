"""Verification as a whole: verdicts, their dependencies, and the handling of failures."""

from dataclasses import replace
from pathlib import Path

import pytest
from accordant.cache import Cache
from accordant.deadline import OutOfTime
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.prove.obligations.generation import Obligations
from accordant.prove.solving.scheduling import Answer
from accordant.prove.solving.scheduling import solve as solve_
from accordant.verdict import (
    FactProved,
    FactRefuted,
    NotReached,
    Proved,
    Reachable,
    Refuted,
    Report,
    Unknown,
)

from tests.compiling import model_of
from tests.deciding import decide_claims

HEAD = """protocol Example

opaque Value
request Add(value: Value)
request Drop(value: Value)

role Node:
    durable kept: set Value
    on request Add(value): kept += value
    on request Drop(value): kept -= value
"""


def report_on(text: str, **options: object) -> Report:
    return decide_claims(model_of(text), VerifyOptions(**options))  # type: ignore[arg-type]


def statuses(report: Report) -> dict[str, str]:
    return {result.property.name: result.status for result in report.properties}


@pytest.mark.ci
def test_every_property_has_one_verdict_and_a_proof_depends_only_on_proofs() -> None:
    report = report_on(
        HEAD
        + """
safety requested:
    forall n: Node, v: Value: v in n.kept implies requested Add(v) at n
safety kept_by_all:
    forall m, n: Node, v: Value: v in m.kept implies v in n.kept
safety depends_on_what_is_false:
    forall m, n: Node, v: Value: v in m.kept and m != n implies v in n.kept
"""
    )
    assert statuses(report) == {
        "requested": "proved",
        "kept_by_all": "refuted",
        "depends_on_what_is_false": "refuted",
    }
    assert report.status == "refuted"


def test_what_depends_on_an_invariant_that_fails_is_not_proved() -> None:
    """`few` would follow from `none`, which is false, and is itself true of every state."""
    report = report_on(
        HEAD
        + """
ghost seen: bool
safety consequence: forall n: Node, v: Value: v not in n.kept or not seen
invariant nothing: forall n: Node, v: Value: v not in n.kept
""".replace("ghost seen: bool\n", "").replace(" or not seen", " or n != n")
    )
    assert statuses(report)["nothing"] == "refuted"
    assert statuses(report)["consequence"] == "refuted"


@pytest.mark.ci
def test_what_has_no_need_of_an_invariant_that_fails_is_proved() -> None:
    """The solver may use what is false for a proof that can do without it."""
    report = report_on(
        """protocol Steps
counter Index
opaque Value
request Add(value: Value)
role Node:
    durable last: Index
    durable before: map (Index, Value) to option Index
    on request Add(value):
        before[last, value] := some last.previous
        last := last.next
safety wrong: forall n: Node, v: Value, x, y: Index: n.before[x, v] = some y implies x = y.next
safety right: forall n: Node, v: Value, x, y: Index: n.before[x, v] = some y implies y = x.previous
"""
    )
    assert statuses(report) == {"wrong": "refuted", "right": "proved"}


@pytest.mark.parametrize(("needed", "status"), [(False, "proved"), (True, "unknown")])
def test_a_proof_that_names_what_is_not_proved_counts_only_if_there_is_another(
    monkeypatch: pytest.MonkeyPatch, needed: bool, status: str
) -> None:
    """`one` may need `two`, which needs `three`, which fails: of `d` nothing is said."""
    report = _with_cores_of_everything(
        monkeypatch,
        f"""protocol Chain
request Go
role Node:
    durable a: bool
    durable b: bool
    durable c: bool
    durable d: bool
    on request Go:
        a := {"b" if needed else "a and b"}
        b := c and d
        c := true
invariant one: forall n: Node: not n.a
invariant two: forall n: Node: not n.b
invariant three: forall n: Node: not n.c
""",
    )
    assert statuses(report) == {"one": status, "two": "unknown", "three": "refuted"}


def _with_cores_of_everything(monkeypatch: pytest.MonkeyPatch, text: str) -> Report:
    """Verify with a solver that says of each proof by induction that it used all it was given."""

    def solve(work: Obligations, **options: object) -> list[Answer]:
        names = tuple(hypothesis.name for hypothesis in work.properties)
        return [
            replace(answer, core=names)
            if answer.goal.inductive and isinstance(answer.outcome, Proved)
            else answer
            for answer in solve_(work, **options)  # type: ignore[arg-type]  # as they come
        ]

    monkeypatch.setattr("accordant.pipeline.proof.obligations.induction.solve", solve)
    return report_on(text)


@pytest.mark.slow
def test_an_assertion_is_a_lemma_for_what_its_handler_keeps_if_it_is_proved() -> None:
    """`ordered` is kept only by what the assertion says, which holds or not by the guard."""
    text = """
protocol Counted
ordered Number
request Next(number: Number)
role Node:
    durable low: Number = zero
    durable high: Number = zero
    on request Next(number) when number {relation} high:
        assert number > low
        high := number
safety ordered: forall n: Node: n.low <= n.high
"""
    held = report_on(text.replace("{relation}", ">"))
    assert statuses(held) == {"ordered": "proved", "assert at line 9": "proved"}
    for seconds in (2.0, 120.0):  # the search for a violation of `ordered` uses all its time
        broken = report_on(text.replace("{relation}", "!="), search_seconds=seconds)
        if statuses(broken)["assert at line 9"] == "refuted":
            break
    assert statuses(broken)["assert at line 9"] == "refuted"
    ordered = next(result for result in broken.properties if result.property.name == "ordered")
    (step,) = (
        result.verdict
        for result in broken.obligations
        if (result.obligation.kind, result.obligation.name) == ("preserved", "ordered")
    )
    assert (ordered.status, type(step)) == ("unknown", Refuted)  # true, but not inductive


@pytest.mark.ci
def test_a_failure_that_needs_more_than_three_elements_is_still_shown() -> None:
    report = report_on(
        HEAD
        + """
invariant few:
    forall n: Node, a, b, c, d: Value:
        a in n.kept and b in n.kept and c in n.kept and d in n.kept
            implies a = b or a = c or a = d or b = c or b = d or c = d
""",
        search=False,
    )
    failed = [r for r in report.obligations if isinstance(r.verdict, Refuted)]
    assert [r.obligation.action.name for r in failed if r.obligation.action] == [
        "Node.on_request_add"
    ]
    assert isinstance(failed[0].verdict, Refuted)
    before = failed[0].verdict.counterexample.before
    assert max(len(carrier) for carrier in before.carriers.values()) == 4


@pytest.mark.slow
def test_an_invariant_that_is_true_but_not_inductive_is_told_apart_from_a_false_one() -> None:
    """A state that cannot be reached: the induction needs another invariant."""
    report = report_on(
        """protocol Chain

request Go

role Node:
    durable first: bool
    durable second: bool
    durable third: bool
    on request Go:
        third := second
        second := first

safety never: forall n: Node: not n.third
""",
    )
    (result,) = report.properties
    assert result.status == "unknown"
    assert isinstance(result.execution, NotReached)
    assert report.status == "not inductive"


@pytest.mark.slow
@pytest.mark.parametrize("seconds", [0.01, 0.3])
def test_running_out_of_time_is_never_a_proof(seconds: float) -> None:
    text = (Path(__file__).parents[2] / "specs" / "paxos.accord").read_text()
    report = report_on(text, timeout=seconds)
    assert report.status == "unknown"
    assert any(isinstance(result.verdict, Unknown) for result in report.obligations)
    assert not any(isinstance(result.execution, Reachable) for result in report.properties)


def test_only_selects_and_says_so(tmp_path: Path) -> None:
    text = HEAD + "safety s: forall n: Node, v: Value: v in n.kept implies requested Add(v) at n\n"
    report = report_on(text, only=("Node.on_request_add",), cache=Cache(tmp_path))
    assert report.selected == ("Node.on_request_add",)
    assert {r.obligation.name for r in report.obligations} == {"s"}
    assert (report.status, report.given) == ("kept", ("s",))


@pytest.mark.slow
def test_an_action_that_can_never_happen_is_an_error() -> None:
    report = report_on(
        HEAD
        + """    on timeout never when self is Off: kept := {}
    timer never
    state On (initial)
    state Off
invariant always_on: forall n: Node: n is On
"""
    )
    assert [f.kind for f in report.findings if f.severity == "error"] == ["dead_action"]
    assert report.status == "unreachable handler"


@pytest.mark.slow
def test_an_assumption_that_never_holds_is_not_called_a_guard() -> None:
    report = report_on(HEAD + "    timer never\n    on timeout never:\n        assume false\n")
    (finding,) = [f for f in report.findings if f.severity == "error"]
    assert "the properties exclude its assumption;" in finding.message


def test_an_invariant_that_follows_from_the_others_is_noted() -> None:
    report = report_on(
        HEAD
        + """
invariant a: forall n: Node, v: Value: v in n.kept implies requested Add(v) at n
invariant b: forall n: Node, v: Value: v in n.kept implies requested Add(v)
"""
    )
    assert report.status == "proved"
    assert [(f.kind, f.name) for f in report.findings] == [("redundant", "b")]


@pytest.mark.slow
def test_a_second_run_is_answered_from_the_cache(tmp_path: Path) -> None:
    text = (Path(__file__).parents[2] / "specs" / "two_phase_commit.accord").read_text()
    first = report_on(text, cache=Cache(tmp_path))
    second = report_on("# A comment changes nothing.\n" + text, cache=Cache(tmp_path))
    assert first.status == second.status == "proved"
    assert {r.verdict.by for r in second.obligations} == {"cache", "untouched"}  # type: ignore[union-attr]


HALVES = """protocol Halves
quorum Half of Node: 2 * size >= total
fact Half: forall p, q: Half: exists n: Node: n in p and n in q
role Node
safety halves_meet: forall p, q: Half: exists n: Node: n in p and n in q
"""


@pytest.mark.regression
@pytest.mark.ci
def test_a_refuted_fact_with_the_name_of_a_quorum_is_not_used() -> None:
    """What is claimed of the quorum, that there is one, is proved under the same name."""
    for only in ((), ("halves_meet",)):
        report = report_on(HALVES, only=only)
        assert statuses(report)["halves_meet"] == "refuted"
        assert report.status == "refuted"


def test_no_proof_is_told_without_what_it_takes_of_the_quorums() -> None:
    """That no sort is empty is a rule of logic, and false of a quorum that can't be met."""
    text = """protocol Unmet
quorum Three of Node: size >= 3
role Node
safety there_is_one: exists q: Three: q = q
"""
    report = report_on(text, only=("there_is_one",))
    assert report.status == "refuted"
    assert statuses(report)["there_is_one"] == "unknown"


BIG = """protocol Big
quorum Big of Node: size >= 3
fact two: forall q: Big: exists a, b: Node: a != b
role Node
safety two_nodes: exists a, b: Node: a != b
"""


@pytest.mark.regression
@pytest.mark.ci
def test_a_fact_holds_where_there_is_no_quorum_and_says_nothing_there() -> None:
    """Three nodes are two at least, also where the fact names none of them."""
    report = report_on(BIG)
    verdicts = {(fact.kind, fact.name): fact.verdict for fact in report.facts}
    assert verdicts["fact", "two"] == FactProved()
    assert isinstance(verdicts["available", "Big"], FactRefuted)
    assert statuses(report)["two_nodes"] == "unknown"  # no cluster of one node has a quorum
    assert report.status == "refuted"
    few = report_on(BIG.replace("size >= 3", "size >= 1"))
    assert isinstance(few.facts[0].verdict, FactRefuted)
    assert (
        few.facts[0].verdict.explanation
        == "with 1 node of Node, {1 node} is a Big, but two does not hold"
    )


@pytest.mark.ci
def test_a_refuted_fact_tells_all_numbers_that_it_depends_on() -> None:
    report = report_on(
        """protocol Few
quorum Few of Node: size > 3 * total - total Other
fact inhabited: forall q: Few: exists n: Node: n in q
role Node
role Other
role Third
"""
    )
    verdict = report.facts[0].verdict
    assert isinstance(verdict, FactRefuted)
    assert verdict.quantities == {"Node": 1, "Other": 4}
    assert verdict.explanation.startswith("with 1 node of Node and 4 nodes of Other, {0 nodes} is")


@pytest.mark.regression
@pytest.mark.parametrize("only", [(), ("nothing",)])
@pytest.mark.parametrize("quorum", ["", "quorum Most of Node: 2 * size > total\n"])
def test_assumptions_that_contradict_each_other_prove_nothing(
    only: tuple[str, ...], quorum: str
) -> None:
    text = f"""protocol Nobody
parameter f: f > 2 and f < 2
{quorum}role Node
invariant nothing: true
"""
    report = report_on(text, only=only)
    assert report.status == "vacuous"
    assert [finding.kind for finding in report.findings] == ["inconsistent"]
    met = report_on(text.replace("f > 2 and f < 2", "f > 20 and f < 22"), only=only)
    assert met.status == "proved"


def test_a_field_may_be_called_like_the_node_of_a_single_role() -> None:
    report = report_on(
        """protocol Named
ordered Ballot
record Pair(the: bool, other: bool)
request Put(value: Ballot)
ghost the: bool
role Node:
    pair: Pair = Pair(false, false)
    last: map bool to Ballot
    on request Put(value) when value > last[pair.the]:
        pair := Pair(true, pair.other)
        last[pair.the] := value
        the := true
safety same: forall n: Node: n.last[true] = n.last[false]
"""
    )
    assert statuses(report) == {"same": "refuted"}


def test_a_phase_that_overruns_the_limit_loses_no_answered_obligation(monkeypatch) -> None:
    def overrun(*_):
        raise OutOfTime

    monkeypatch.setattr("accordant.pipeline.proof.obligations.induction.Induction._derive", overrun)
    report = report_on(
        (Path(__file__).parents[1] / "features/clocks/specs/lease.accord").read_text()
    )
    assert report.status == "unknown"
    assert {type(result.verdict) for result in report.obligations} == {Proved, Unknown}


@pytest.mark.ci
def test_a_nested_set_is_refuted_in_a_spec_without_integers() -> None:
    text = """\
protocol Nest
opaque V
request Add(s: set V)
role N:
    all: set (bool, set V)
    on request Add(s): all += (true, s)
safety empty: forall n: N: n.all = {}
"""
    assert report_on(text).status == "refuted"
