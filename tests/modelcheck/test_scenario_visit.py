"""Scenarios by the native engine: it answers as the evaluator does, and where that takes long."""

import pytest
from accordant.deadline import Deadline, OutOfTime
from accordant.finite.domains.structure import Structure
from accordant.model.term import FALSE
from accordant.modelcheck.instances.initial_states import starts
from accordant.modelcheck.scenarios import check as scenarios
from accordant.modelcheck.scenarios import native as scenario_visit
from accordant.modelcheck.scenarios.check import decide
from accordant.modelcheck.scenarios.model import ScenarioModel
from accordant.modelcheck.scenarios.native import seek
from accordant.modelcheck.scenarios.stages import ScenarioVisit
from accordant.modelcheck.sizes.cutoff import SpareValues, Used
from accordant.modelcheck.sizes.scenario_carriers import instance
from accordant.native.build import NoCompiler
from accordant.native.engine import Stop
from accordant.verdict import Impossible, Reachable, ScenarioResult, Unknown

from tests.compiling import ROOT, model_of

AUCTION = """protocol Auction
opaque Person
enum Mood: Glad, Sad
message Bid(by: option Person, mood: Mood)
message Won
request Offer(person: Person)
role Buyer:
    name: option Person = none
    won: bool
    timer again
    on request Offer(person) when name = none:
        name := some person
        broadcast Bid(some person, Glad) to Seller
    on timeout again: broadcast Bid(none, Sad) to Seller
    on Won: won := true
role Seller single:
    best: option Person = none
    ignored: bool
    on Bid(by, _) from buyer when best = none and by is some:
        best := by
        reply Won
    on Bid(_, mood) from buyer when mood = Sad or best is some: ignored := true
"""
"""Two handlers of one event, a field that is an option, and nothing that has an order."""

TICKETS = """protocol Tickets
ordered Number
request Draw
message Drawn(low: Number, high: Number)
role Node:
    last: Number
    seen: set Number
    on request Draw:
        pick low in Number where low > last
        pick high in Number where high > low
        last := low
        broadcast Drawn(low, high) to Node
    on Drawn(low, high): seen += low
"""
"""Values that get their names on the way."""

CASES = [
    (AUCTION, "with b, c: Buyer; ... by c; ... by Seller, b; expect Seller.ignored"),
    (AUCTION, "with b, c: Buyer; ... by c; ... by Seller, b; expect c.won"),
    (AUCTION, "with b: Buyer; ...; Seller: Bid(none, Glad); expect true"),
    (
        AUCTION,
        "with b, c: Buyer; ...; Seller: Bid(some p, _) from c; ...; b: request Offer(q); ...; "
        "Seller: Bid(some q, _) from b; expect Seller.ignored and not b.won",
    ),
    (
        TICKETS,
        "with m, n: Node; ...; m: Drawn(a, b) from n; ...; m: Drawn(b, c) from n; "
        "expect a in m.seen and b in m.seen",
    ),
    (
        TICKETS,
        "with m, n: Node; n: request Draw; m: Drawn(a, b) from n; ...; m: Drawn(c, d) from n; "
        "expect c < b and a != c",
    ),
]

LAMPS = """protocol Lamps
request Switch
role Lamp:
    lit: bool
    on request Switch when not lit: lit := true
"""

FOURTEEN_LAMPS = f"""{LAMPS}scenario all_lit:
    with {", ".join(f"l{number}" for number in range(14))}: Lamp
    ...
    expect forall l: Lamp: l.lit
"""


@pytest.fixture(autouse=True)
def at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """Ask the engine at once."""
    monkeypatch.setattr(scenarios, "_ALONE", 0.0)
    monkeypatch.setattr(scenarios._ScenarioSearch, "_early", lambda *given: None)


def result_of(spec: str, given: str, seconds: float = 60.0) -> ScenarioResult:
    lines = "".join(f"    {line.strip()}\n" for line in given.split(";"))
    model = model_of(f"{spec}scenario sample:\n{lines}")
    return decide(model, model.scenarios[0], seconds)


def told(result: ScenarioResult) -> tuple[object, ...]:
    """Return what has to be the same whoever has found it: of executions their length."""
    match result.verdict:
        case Reachable(trace=trace, bound=bound):
            return len(trace.steps), bound
        case Impossible(span=span, reason=reason, bound=bound):
            return span and span.text, reason, bound
        case Unknown(reason=reason):
            return (reason,)


@pytest.mark.ci
@pytest.mark.parametrize(("spec", "given"), CASES)
def test_the_engine_answers_as_the_evaluator_does(
    spec: str, given: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(scenarios, "compiler", lambda: None)
    expected = told(result_of(spec, given))
    monkeypatch.setattr(scenarios, "compiler", lambda: ("cc",))
    monkeypatch.setattr(scenarios._ScenarioSearch, "_evaluated", _late)
    assert told(result_of(spec, given)) == expected


def _late(*_: object) -> None:
    raise OutOfTime


@pytest.mark.slow
def test_what_takes_the_evaluator_long_is_found() -> None:
    """These lamps can be lit in 2^14 ways, which differ in no more than names."""
    model = model_of(FOURTEEN_LAMPS)
    assert told(decide(model, model.scenarios[0], 60.0))[0] == 14
    all_but_one = ", ".join(f"l{number}" for number in range(1, 14))
    model = model_of(FOURTEEN_LAMPS.replace("...", f"... by {all_but_one}"))
    assert decide(model, model.scenarios[0], 60.0).status == "does not happen"


@pytest.mark.slow
def test_another_proposer_finishes_after_a_crash() -> None:
    """All of these steps are open but two; the evaluator comes to eight of them in a minute."""
    given = """with p, q: Proposer, a, b, c: Acceptor, l: Learner; p: request Propose(v); ...;
        a: crash; ...; expect l.decided = some v and sent Accept(_, v) from q"""
    paxos = (ROOT / "specs/paxos.accord").read_text("utf-8").partition("\nscenario ")[0]
    steps, bound = told(result_of(f"{paxos}\n", given))
    assert steps == 11
    assert str(bound).endswith("no execution that matches sample is shorter")


@pytest.mark.slow
def test_an_instance_with_enough_spare_values_decides(monkeypatch: pytest.MonkeyPatch) -> None:
    """Four lamps use four values. With one more there are too many states for the evaluator."""
    spec = (
        LAMPS.replace("request", "ordered Number\nrequest", 1)
        .replace(
            "lit := true",
            "\n        pick fresh in Number where fresh > mark\n"
            "        mark := fresh\n        lit := true",
        )
        .replace("    lit: bool\n", "    lit: bool\n    mark: Number\n")
    )
    given = "with a, b, c, d: Lamp; ...; expect exists l: Lamp: l.lit and l.mark = zero"
    monkeypatch.setattr(scenarios, "_ALONE", 60.0)
    monkeypatch.setattr(scenarios, "_AGAIN", 0.02)
    assert result_of(spec, given).status == "does not happen"
    monkeypatch.setattr(scenarios, "compiler", lambda: None)
    assert result_of(spec, given).status == "unknown"


@pytest.mark.ci
@pytest.mark.slow(only=["*-ok-*", "-true-*"])
@pytest.mark.parametrize(
    ("constant", "guard", "steps", "said"),
    [
        ("", "true", "...", "no execution that matches sample is shorter"),
        ("", "now > 5", "...", "a shorter execution may match sample"),
        ("", "now > 5", "n: request Go", "a shorter execution may match sample"),
        ("", "now >= 0", "n: request Go", "no execution that matches sample is shorter"),
        ("const ok: bool", "ok", "...", "the same initial state that matches sample is shorter"),
    ],
)
def test_only_what_was_searched_is_said_to_be_no_shorter(
    constant: str, guard: str, steps: str, said: str
) -> None:
    spec = f"""protocol Late
clocks drift 0
request Go
role Node:
    {constant}
    done: bool
    on request Go when {guard}: done := true
"""
    assert str(told(result_of(spec, f"with n: Node; {steps}; expect n.done"))[1]).endswith(said)


@pytest.mark.ci
def test_the_engine_notes_which_values_are_used(monkeypatch: pytest.MonkeyPatch) -> None:
    spec = TICKETS.replace("on request Draw:", "on request Draw when last = zero:")
    model = model_of(f"{spec}scenario s:\n    with m, n: Node\n    ...\n    expect false\n")
    scenario = model.scenarios[0]
    (start,) = starts(model, instance(model, scenario, 1), {})
    derived, spare = ScenarioModel(model, scenario, FALSE), SpareValues(model, model.actions, FALSE)
    visit = ScenarioVisit(derived, start, spare)
    assert visit.run(60.0)[0] is Stop.DONE
    asked: list[Used] = []

    def suffice(used: Used, _: Structure) -> bool:
        asked.append(used)
        return True

    monkeypatch.setattr(spare, "suffice", suffice)
    assert seek(derived, visit.nodes[0], Deadline(60.0), spare).enough_values
    assert len(asked) == len(set(asked))
    assert set(asked) == {node.used for node in visit.nodes}


@pytest.mark.slow
def test_what_may_be_due_to_the_end_of_an_instance_is_left_to_the_evaluator() -> None:
    spec = TICKETS.replace("on request Draw:", "on request Draw when last = zero:")
    verdict = result_of(spec, "with m: Node; ...; expect forall a: Number: a <= m.last").verdict
    assert isinstance(verdict, Unknown)
    assert "none with 1 Node" in verdict.reason


@pytest.mark.ci
def test_narrow_visits_take_turns_with_the_whole_one(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(scenario_visit, "_ALONE", -1.0)
    monkeypatch.setattr(scenario_visit, "_WIDTHS", (64, 128))
    spec, given = CASES[3]
    assert told(result_of(spec, given))[0] == 4


def test_without_a_compiler_that_works_the_evaluator_goes_on(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def broken(*_: object) -> None:
        raise NoCompiler

    monkeypatch.setattr(scenarios, "seek", broken)
    assert told(result_of(*CASES[0]))[0] == 2
