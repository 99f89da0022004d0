"""Liveness within bounds on crashes, requests and duplicates, where no instance fits without."""

import accordant
import pytest
from accordant.errors import UsageError
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from accordant.modelcheck.sizes.scope import CRASHES, DUPLICATES, REQUESTS
from accordant.verdict import Possible, Reachable, Unknown

from tests.compiling import model_of

ONE_CALL = """
protocol OneCall
network at most once, reliable
message Write
message Written
role Db single never crashes:
    on Write: reply Written
role Client single:
    durable done: bool
    on start: send Write to Db
    on recover: send Write to Db
    on Written: done := true
eventually finishes: true leads to Client.done
"""

ONCE_ONLY = ONE_CALL.replace("role Db", "message Hello\nrole Db").replace(
    "    on Write: reply Written",
    "    greeted: bool\n    confused: bool\n    on start: send Hello to self\n"
    "    on Hello when greeted: confused := true\n    on Hello: greeted := true\n"
    "    on Write when not confused: reply Written",
)

TWO_CALLS = """
protocol TwoCalls
network fifo, reliable
message Prepare
message Ready
message Commit
message Done
role Db single never crashes:
    on Prepare: reply Ready
    on Commit: reply Done
role Client single:
    durable ready: bool
    durable done: bool
    timer retry
    procedure call():
        if ready: send Commit to Db
        else: send Prepare to Db
        arm retry
    on start: call()
    on recover: call()
    on timeout retry when not done: call()
    on Ready:
        ready := true
        call()
    on Done: done := true
eventually finishes: true leads to Client.done
"""

ACCOUNT = """
protocol Account
request Deposit(amount: int)
request Flush
role Node single never crashes:
    due: int
    timer flush
    on request Deposit(amount) when amount > 0:
        due += amount
        arm flush if idle
    on timeout flush: due := 0
eventually flushes: Node.due > 0 leads to Node.due = 0
"""

TALLY = """
protocol Tally
message Vote reliable
role Voter single never crashes:
    on start: send Vote to Counter
role Counter single never crashes:
    votes: int
    timer close
    on Vote when votes >= 0:
        votes += 1
        arm close if idle
    on timeout close: votes := -1
eventually closes: Counter.votes > 0 leads to Counter.votes < 0
"""


def verdict(text, sizes=()):
    model = model_of(text)
    return confirmed(model, decide(model, model.eventualities[0], 600, sizes=dict(sizes)).verdict)


def decided(text, sizes=()):
    found = verdict(text, sizes)
    assert isinstance(found, Possible), found
    return [one.sizes for one in found.instances if one.decides]


@pytest.mark.slow
def test_equal_messages_are_collapsed_if_they_fill_every_link():
    assert decided(ONE_CALL) == ["1 Db, 1 Client, any link capacity"]


@pytest.mark.slow
def test_crashes_are_bounded_if_the_number_of_copies_matters():
    assert decided(ONCE_ONLY) == ["1 Db, 1 Client, link capacity 4, up to 2 crashes"]


@pytest.mark.slow
@pytest.mark.parametrize("order", ["at most once", "fifo"])
def test_collapsing_hides_no_stall_that_needs_many_copies(order):
    text = ONE_CALL.replace("at most once", order)
    text = text.replace(
        "on Write: reply Written",
        "seen: int\n    on Write:\n        seen := min(5, seen + 1)\n        reply Written",
    )
    found = verdict(text.replace("Client.done", "always Db.seen < 5"))
    assert isinstance(found, Reachable)


def test_no_bound_is_added_where_none_is_needed():
    assert decided(ONE_CALL.replace("at most once, ", "")) == ["1 Db, 1 Client"]


def test_the_range_of_integers_follows_from_the_requests():
    assert decided(ACCOUNT) == ["1 Node, integers -6..6 (-2..2 in requests), up to 3 requests"]
    (sizes,) = decided(ACCOUNT.replace("amount > 0", "amount > 19"))
    assert sizes == "1 Node, integers -63..82 (-2..2 and 17..21 in requests), up to 3 requests"


@pytest.mark.ci
def test_duplicates_are_bounded_if_they_are_counted():
    assert decided(TALLY) == ["1 Voter, 1 Counter, integers -8..8, up to 1 duplicate"]


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("clause", ["", " when stable"])
def test_resends_wait_so_that_replies_have_room(clause):
    text = TWO_CALLS.replace("finishes:", f"finishes{clause}:")
    budget = verdict(text, {CRASHES: 2}).budget
    assert budget.startswith("up to 2 crashes and 1 duplicate, and timers that wait for crowded")


def test_a_resend_that_waits_is_still_due():
    text = """
protocol Crowded
message Ask fifo
role Node single never crashes:
    done: bool
    timer retry
    on start: arm retry
    on timeout retry:
        send Ask to self
        arm retry
    on Ask: done := true
eventually ends: true leads to Node.done
"""
    assert decided(text, {DUPLICATES: 0})


@pytest.mark.slow
@pytest.mark.parametrize("clause", ["", " when stable"])
def test_a_stall_is_found_exactly_if_the_budget_allows_it(clause):
    def needs(text, name, count):
        text = text.replace(": true leads", f"{clause}: true leads")
        assert isinstance(verdict(text, {name: count}), Reachable)
        assert isinstance(verdict(text, {name: count - 1}), Possible)

    body = """
protocol Twice
request Poke
message Ping reliable
role Node single:
    durable count: int
    durable done: bool
    timer finish
    on start: arm finish
    on recover: arm finish
    on timeout finish when count < 2: done := true
eventually ends: true leads to Node.done
"""
    counting = "        count := min(2, count + 1)\n"
    needs(body.replace("on recover: arm", f"on recover:\n{counting}        arm"), CRASHES, 2)
    needs(
        body.replace("    on start", f"    on request Poke:\n{counting}    on start"), REQUESTS, 2
    )
    sending = f"    on Ping:\n{counting}    on start:\n        send Ping to self\n        arm"
    needs(body.replace("    on start: arm", sending), DUPLICATES, 1)


def test_a_fair_request_is_not_bounded():
    text = ACCOUNT.replace("on timeout flush", "on timeout flush: pass\n    on request Flush")
    assert decided(text.replace("flushes:", "flushes with fair Flush:"))


def test_a_premise_beyond_the_budget_is_not_a_pass():
    found = verdict(ACCOUNT.replace("Node.due > 0", "Node.due > 4"), {REQUESTS: 0})
    assert isinstance(found, Unknown)
    assert "the premise never holds" in found.reason
    assert "requests=1" in found.options[1]


@pytest.mark.slow
def test_only_liveness_takes_a_budget(tmp_path):
    (spec := tmp_path / "call.accord").write_text(ONE_CALL)
    result = accordant.verify(spec, size="crashes=1", jobs=1)
    assert result.claim("finishes").status == "holds"
    assert "up to 1 crash\n" in str(result)
    assert "holds in these instances with up to 1 crash;" in str(result)
    assert result.data["eventualities"][0]["budget"] == "up to 1 crash"
    built = accordant.build(spec, output=tmp_path, size="crashes=1", jobs=1)
    assert "`finishes` is model checked with up to 1 crash" in built.source
    with pytest.raises(UsageError, match="has no `crashes`"):
        accordant.explore(spec, size="crashes=1")


@pytest.mark.slow
def test_an_instance_that_is_too_large_gets_a_smaller_budget():
    model = model_of(ACCOUNT.replace("due += amount", "due := min(due + 1, 8)"))
    found = decide(model, model.eventualities[0], 600, states=6, sizes={"int value": 8}).verdict
    assert [one.sizes.rpartition(", ")[2] for one in found.instances] == ["up to 2 requests"]
