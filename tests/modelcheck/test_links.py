"""Links in finite instances: their capacity, their order, and fairness."""

from pathlib import Path

import accordant
import pytest
from accordant.errors import UsageError
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.explore.breadth_first import EvaluatedVisit, NativeVisit
from accordant.modelcheck.explore.exhaustive import begin
from accordant.modelcheck.explore.interactive import Path as Execution
from accordant.modelcheck.explore.interactive import small_scope
from accordant.modelcheck.liveness import eventually, possible
from accordant.modelcheck.scenarios import check as scenarios
from accordant.native.engine import Stop
from accordant.verdict import Impossible, Possible, Reachable, Unknown

from tests.compiling import model_of

ORDERS = ["", "at most once", "fifo"]

TWO = """protocol Two
network NETWORK
request Go
message First
message Second
role Sender single never crashes:
    gone: bool = false
    on request Go when not gone:
        gone := true
        send First to Receiver
        send Second to Receiver
role Receiver single never crashes:
    first: bool = false
    second: bool = false
    on First: first := true
    on Second GUARD: second := true
"""

RETRY = """protocol Retry
network NETWORK
request Go
message Ping
message Pong
role Sender single never crashes:
    gone: bool = false
    done: bool = false
    timer again
    on request Go when not gone:
        gone := true
        arm again
    on timeout again when not done:
        send Ping to Receiver
        arm again
    on Pong: done := true
role Receiver single FAULTS:
    on Ping: reply Pong
"""


def two(network: str, claim: str, guard: str = "") -> str:
    text = TWO.replace("NETWORK", network).replace("GUARD", guard).replace("network \n", "")
    return f"{text}{claim}\n"


def retry(network: str, faults: str = "never crashes", without: str = "") -> str:
    claim = f"eventually answered {without}: Sender.gone leads to Sender.done\n"
    return RETRY.replace("NETWORK", network).replace("FAULTS", faults) + claim


def leads_to(text: str) -> Possible | Reachable | Unknown:
    model = model_of(text)
    return eventually.decide_eventually(model, model.eventualities[0], 120).verdict


def handlers(verdict: object) -> list[str]:
    assert isinstance(verdict, Reachable), verdict
    return [step.action.handler for step in verdict.trace.steps]


ARRIVES = "eventually arrives: Sender.gone leads to Receiver.second"
IN_ORDER = "safety in_order: Receiver.second implies Receiver.first"


@pytest.mark.parametrize("order", ORDERS)
def test_a_single_send_arrives_only_on_a_reliable_link(order: str) -> None:
    holds = leads_to(two(f"reliable {order}", ARRIVES))
    assert isinstance(holds, Possible)
    assert not any(instance.lacks for instance in holds.instances)
    assert handlers(leads_to(two(order, ARRIVES))) == ["on_request_go"]


@pytest.mark.parametrize("order", ["", "at most once"])
def test_a_reliable_message_can_arrive_too_early_and_be_ignored(order: str) -> None:
    taken = handlers(leads_to(two(f"reliable {order}", ARRIVES, "when first")))
    assert taken[0] == "on_request_go"
    assert taken[1].startswith(("skip_", "ignore_"))
    assert taken[2:] == ["on_first"]


def test_on_a_fifo_link_it_cannot() -> None:
    assert isinstance(leads_to(two("reliable fifo", ARRIVES, "when first")), Possible)


def test_a_reliable_message_takes_along_those_ahead_of_it() -> None:
    claim = "eventually arrives: Sender.gone leads to Receiver.WHICH"
    first, second = (two("fifo", claim.replace("WHICH", which)) for which in ("first", "second"))
    assert isinstance(
        leads_to(first.replace("message Second", "message Second reliable")), Possible
    )
    stalls = leads_to(second.replace("message First", "message First reliable"))
    assert handlers(stalls) == ["on_request_go", "on_first"]


@pytest.mark.ci
@pytest.mark.slow(but=[""])
@pytest.mark.parametrize("order", ORDERS)
def test_reliability_needs_both_ends(order: str) -> None:
    text = two(f"reliable {order}", ARRIVES)
    for role in ("Sender", "Receiver"):
        stops = text.replace(f"{role} single never crashes", f"{role} single stops")
        assert "crash" in handlers(leads_to(stops))
        assert handlers(leads_to(text.replace("arrives:", f"arrives without {role}:"))) == [
            "on_request_go"
        ]


@pytest.mark.parametrize("order", ORDERS)
def test_a_reliable_message_waits_for_a_node_that_is_down(order: str) -> None:
    text = two(f"reliable {order}", "    on recover: first := false\n" + ARRIVES)
    text = text.replace("Receiver single never crashes", "Receiver single")
    assert isinstance(leads_to(text.replace("    second:", "    durable second:")), Possible)


@pytest.mark.slow
@pytest.mark.parametrize("order", ORDERS)
def test_a_handler_that_asks_does_not_ignore_a_message(order: str) -> None:
    text = two(f"reliable {order}", ARRIVES).replace("request Go\n", "request Go\nask fine: bool\n")
    asking = "on Second:\n        let answer = ask fine\n        BODY"
    always = asking.replace("BODY", "first := answer\n        second := true")
    assert isinstance(leads_to(text.replace("on Second : second := true", always)), Possible)
    sometimes = asking.replace("BODY", "require answer\n        second := true")
    assert isinstance(leads_to(text.replace("on Second : second := true", sometimes)), Reachable)


@pytest.mark.ci
@pytest.mark.slow(only=["fifo"])
@pytest.mark.parametrize("network", ["at most once", "fifo", "reliable", "reliable fifo"])
def test_retransmission_gets_through(network: str) -> None:
    verdict = leads_to(retry(network))
    assert isinstance(verdict, Possible)
    lacks = {lack for instance in verdict.instances for lack in instance.lacks}
    assert lacks == ({"place on a full link"} if "fifo" in network else set())


@pytest.mark.ci
@pytest.mark.parametrize("network", ["at most once", "fifo", "reliable fifo"])
@pytest.mark.parametrize(
    ("faults", "without"), [("stops", ""), ("never crashes", "without Receiver")]
)
def test_a_backlog_does_not_hide_endless_retransmission(
    network: str, faults: str, without: str
) -> None:
    verdict = leads_to(retry(network, faults, without))
    assert isinstance(verdict, Reachable)
    assert verdict.endless is not None
    assert handlers(verdict)[verdict.endless.again :] == ["on_timeout_again"]


def test_a_step_with_many_sends_gets_a_longer_link() -> None:
    many = "        send First to Receiver\n"
    verdict = leads_to(two("reliable fifo", ARRIVES).replace(many, many * 5))
    assert isinstance(verdict, Possible)
    assert "link capacity 6" in verdict.instances[0].sizes


def stays_possible(text: str) -> Possible | Reachable | Unknown:
    model = model_of(text)
    return possible.decide_possible(model, model.possibilities[0], 120).verdict


def test_a_consumed_message_leaves_a_stuck_state() -> None:
    claim = "possible arrives: Receiver.second"
    assert isinstance(stays_possible(two("fifo", claim, "when first")), Possible)
    assert len(handlers(stays_possible(two("at most once", claim, "when first")))) == 2


@pytest.mark.ci
def test_a_full_link_leaves_no_stuck_state() -> None:
    many = "        send First to Receiver\n"
    text = two("fifo", "possible arrives: Receiver.second").replace(many, many * 3)
    assert isinstance(stays_possible(text), Possible)


@pytest.mark.ci
@pytest.mark.parametrize("order", ["at most once", "fifo"])
def test_a_state_is_stuck_in_spite_of_retransmission(order: str) -> None:
    text = retry(order, "stops") + "possible done: Sender.done\n"
    assert handlers(stays_possible(text)) == ["crash"]


@pytest.mark.slow
def test_explore_grows_the_capacity_and_states_it(tmp_path: Path) -> None:
    spec = tmp_path / "two.accord"
    spec.write_text(two("fifo", IN_ORDER))
    result = accordant.explore(spec, size="link=2")
    assert [(dict(i.sizes), i.states) for i in result.instances] == [
        ({"Sender": 1, "Receiver": 1, "link": 2}, 4)
    ]
    assert "link capacity 2" in result.text
    assert accordant.explore(spec, size="link=1").instances[0].states == 1
    with pytest.raises(UsageError, match="link is at least 1"):
        accordant.explore(spec, size="link=0")
    spec.write_text(two("at most once", IN_ORDER))
    assert accordant.explore(spec).violated == "in_order"


@pytest.mark.ci
@pytest.mark.parametrize("order", ["at most once", "fifo"])
def test_the_native_engine_counts_as_the_evaluator_does(order: str) -> None:
    model = model_of(retry(order, "stops"))
    (start,), _ = begin(model, small_scope(model, {str(model.positions): 3}))
    visits = NativeVisit(model, start), EvaluatedVisit(model, start)
    assert [visit.run(60)[0] for visit in visits] == [Stop.DONE] * 2
    assert visits[0].progress.all_states == visits[1].progress.all_states > 50


def test_random_executions_are_shortened_across_positions() -> None:
    model = model_of(retry("fifo") + "safety never: not Sender.done\n")
    found = NoveltySearch(model).violation("never", 30)
    assert handlers(found)[-3:] == ["on_timeout_again", "on_ping", "on_pong"]


def test_stepping_offers_only_the_head_of_a_link() -> None:
    model = model_of(two("fifo", IN_ORDER))
    path, offered = Execution(model, small_scope(model, {})), []
    while path.offers:
        offered.append([offer.step.action.handler for offer in path.offers])
        path.take(path.offers[0])
    assert offered == [["on_request_go"], ["on_first"], ["on_second"]]


def test_a_scenario_cannot_overtake_on_a_fifo_link() -> None:
    claim = "scenario s:\n    Sender: request Go\n    Receiver: Second\n    expect Receiver.second"
    verdicts = [
        scenarios.decide(model, model.scenarios[0], 60).verdict
        for model in (model_of(two(order, claim)) for order in ("at most once", "fifo"))
    ]
    assert handlers(verdicts[0]) == ["on_request_go", "on_second"]
    assert isinstance(verdicts[1], Impossible)
    assert "next on its link" in verdicts[1].reason


@pytest.mark.slow
def test_a_link_that_is_never_empty_keeps_its_capacity(tmp_path: Path) -> None:
    spec = tmp_path / "stream.accord"
    spec.write_text("""protocol Stream
network fifo
message Token
role Node single never crashes:
    turns: int = 0
    on start:
        send Token to self
        send Token to self
    on Token:
        turns := turns + 1
        send Token to self
safety few: Node.turns < 4
""")
    result = accordant.explore(spec, size="link=3,int=2")
    assert result.violated == "few"
    assert len(result.data["execution"]["steps"]) == 5


@pytest.mark.slow
@pytest.mark.parametrize("network", ["at most once", "reliable", "reliable fifo"])
def test_a_livelock_is_found_on_links(network: str) -> None:
    verdict = leads_to(f"""protocol Rounds
network {network}
ordered Round
message Try(round: Round)
role Node single never crashes:
    round: Round
    done: bool = false
    timer again
    on start: arm again
    on timeout again:
        pick fresh in Round where fresh > round
        round := fresh
        send Try(fresh) to self
        arm again
    on Try(tried) when tried = round: done := true
eventually ends: true leads to Node.done
""")
    assert isinstance(verdict, Reachable)
    assert verdict.endless is not None
    assert verdict.endless.raised == ("Round",)
