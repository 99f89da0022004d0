"""All runs within a budget: each bug lies in the least budget that has it, with and without
reductions, and a report states the bounds."""

import pytest
from accordant.describe.common import deep
from accordant.modelcheck.bugs import all_runs
from accordant.modelcheck.bugs.all_runs import AllRuns
from accordant.modelcheck.bugs.private_steps import private_moves
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.explore.exhaustive import ExploreOptions, Turn
from accordant.modelcheck.instances.needs import claim_needs
from accordant.modelcheck.sizes.scope import Scope
from accordant.native.build import compiler
from accordant.report.text.instances import runs_text
from accordant.verdict import DeepBound

from tests.command.running import ROOT, run
from tests.compiling import compile_spec, model_of

pytestmark = [pytest.mark.ci, pytest.mark.skipif(compiler() is None, reason="needs a C compiler")]

SHOP = """protocol Shop
opaque Item
request Buy(item: Item, amount: int)
service Db:
    spent: int
    operation read(): int = spent
    operation charge(amount: int): spent += amount
role Web:
    async on request Buy(item, amount) by item when 700 <= amount <= 1000:
        let before = await Db.read()
        if before + amount <= 1000: await Db.charge(amount) until answered
"""
ALONE = SHOP.replace("role Web:", "role Web single:").replace(" by item", "")
LIMIT = "safety limit: Db.spent <= 1000\n"

LINK = """protocol Link
request Send
message Number(n: int) KIND
role Sender single never crashes:
    next: int
    on request Send:
        next += 1
        send Number(next) to Receiver
role Receiver single never crashes:
    last: int
    got: int
    on Number(n):
        assert CLAIM
        last := n
        got += 1
"""

LEASE = """protocol Lease
clocks drift 0 percent
request Take
role Holder single never crashes:
    renewals: int
    until: int
    timer renew after 400
    on request Take when until = 0:
        until := now + 700
        arm renew
    on timeout renew:
        renewals += 1
        assert now < until
        arm renew
"""

LOG = """protocol Log
request Add(flag: bool)
request Check
role Node single never crashes:
    log: list bool
    on request Add(flag) when size(log) < 2: log += flag
    on request Check: assert log != [false, false]
"""

BUSY = """protocol Busy
request Go
request Look
message Job(n: int) fifo
service Db:
    done: bool
    operation finish(): done := true
    operation read(): bool = done
role Boss single never crashes:
    begun: bool
    on request Go when not begun:
        begun := true
        send Job(1) to Worker
    async on request Look:
        if await Db.read():
            send Job(2) to Worker
            send Job(3) to Worker
role Worker single never crashes:
    last: int
    async on Job(n):
        assert n != 3 or last = 2
        last := n
        if n = 1: await Db.finish()
"""

PICKS = """protocol Picks
opaque Id
ordered Ballot
request Raise
request Go
role Node single never crashes:
    seen: map bool to Ballot
    last: option Id
    on request Raise:
        pick b in Ballot where b > seen[true]
        seen[true] := b
    on request Go:
        let id = fresh Id
        pick key in {false, true}
        pick b in Ballot where b > seen[key]
        last := some id
        assert seen[key] = zero
"""


def link(kind, claim):
    return LINK.replace("KIND", kind).replace("CLAIM", claim)


def enumerated(model, monkeypatch, largest=4, **options):
    """Return the enumerations with and without the reductions, each with what it has found."""
    monkeypatch.setattr(all_runs, "_LARGEST", largest)
    monkeypatch.setattr(all_runs, "_SEARCHED", 0)
    search = NoveltySearch(model)
    while search.compiled is None or search.steps < 20_000:
        search.actions(frozenset({"none"}), 0.5)
    both = (AllRuns(search, claim_needs(model), is_reduced=on, **options) for on in (True, False))
    return [(runs, confirmed(model, runs.violation(600))) for runs in both]


CASES = {
    "two tasks race": (SHOP + LIMIT, (1, 0)),
    "a call is repeated": (ALONE + LIMIT, (2, 0)),
    "a claim reads where a task waits": (
        SHOP.replace(" by item", "") + "safety apart: forall a, b: Web: "
        "not (a.Buy.awaits = Db.read and b.Buy.awaits = Db.charge)\n",
        (1, 0),
    ),
    "a duplicate": (link("", "got < 4"), (3, 1)),
    "a message overtakes": (link("at most once", "n > last"), (1, 0)),
    "a timer is due after a deadline": (LEASE, (2, 0)),
    "a list of two false": (LOG, (2, 0)),
    "a busy task ignores a message": (BUSY, (1, 0)),
    "a pick depends on an earlier choice": (PICKS, (1, 0)),
}


@pytest.mark.regression(
    only=[
        "a busy task ignores a message",
        "a list of two false",
        "a pick depends on an earlier choice",
    ]
)
@pytest.mark.slow(
    but=[
        "a busy task ignores a message",
        "a list of two false",
        "a pick depends on an earlier choice",
    ]
)
@pytest.mark.parametrize(("text", "last_safe"), CASES.values(), ids=CASES)
def test_a_bug_lies_in_the_least_budget_that_has_it(text, last_safe, monkeypatch):
    for runs, found in enumerated(model_of(text), monkeypatch):
        assert found is not None
        assert (runs.bound.requests, runs.bound.faults) == last_safe


@pytest.mark.regression
def test_the_runs_of_explore_check_the_invariants_too(monkeypatch):
    monkeypatch.setattr(all_runs, "_LARGEST", 3)
    monkeypatch.setattr(all_runs, "_SEARCHED", 0)
    model = model_of(link("fifo", "n > 0") + "invariant few: Receiver.got < 2\n")
    seen = Turn(0, Scope(()), 600, deep=1.2, all_runs=True).take(model, ExploreOptions())
    assert (seen.found.name, seen.deep.runs.requests) == ("few", 1)


WIDE = """protocol Wide
clocks drift 1 percent
ordered Ballot
setting lease: 1 to 9 default 5
request Go(flags: list bool, numbers: set int)
role Node single never crashes:
    const base: int
    ballot: Ballot
    until: int
    on request Go(flags, numbers) when now >= until and base in numbers and flags != []:
        pick b in Ballot where b > ballot
        ballot := b
        until := now + lease
safety positive: Node.until >= 0
"""
FLAGS = """protocol Flags
request Go
role Node never crashes:
    const flags: (bool, bool, bool)
    done: bool
    on request Go: done := true
safety some_differ: exists n: Node: not n.done or n.flags != (true, true, true)
"""
LEFT_OUT = {
    "too many constants": (FLAGS, "some values of constants"),
    "all kinds": (
        WIDE,
        "some values of constants, other settings than the defaults, inputs with lists or maps of "
        "several elements, some sets in inputs and messages, picks above the least value, other "
        "amounts of time or clock offsets, clock drift",
    ),
}


@pytest.mark.regression
@pytest.mark.parametrize(("text", "words"), LEFT_OUT.values(), ids=LEFT_OUT)
def test_the_line_says_what_the_runs_lack(text, words, monkeypatch):
    model = model_of(text)
    (runs, _), _ = enumerated(model, monkeypatch, largest=1)
    line = runs_text(deep(model, DeepBound((), 0, 0, runs=runs.bound)).runs)
    assert line.partition("; not tried: ")[2] == words


def test_a_fifo_link_keeps_its_order(monkeypatch):
    for runs, found in enumerated(model_of(link("fifo", "n = last + 1")), monkeypatch):
        assert (found, runs.bound.requests, runs.bound.states) == (None, 4, 15)
        assert not runs.bound.without


def test_the_reductions_visit_fewer_states(monkeypatch):
    model = model_of(SHOP + "safety positive: Db.spent >= 0\n")
    (reduced, first), (whole, second) = enumerated(model, monkeypatch, largest=3)
    assert (first, second) == (None, None)
    assert (reduced.bound.requests, reduced.bound.faults) == (whole.bound.requests, 1) == (3, 1)
    assert reduced.bound.sizes.startswith("2 Web")
    assert any(700 <= amount <= 1000 for amount in reduced.bound.amounts)
    assert reduced.bound.states * 2 < whole.bound.states  # symmetry alone gives less than half


def test_a_step_that_other_code_can_notice_is_not_private():
    def private(text):
        return {move.origin.name for move in private_moves(NoveltySearch(model_of(text)).stepper)}

    assert len(private(SHOP + LIMIT)) == 2
    counted = SHOP.replace("role Web:", "role Web:\n    done: int") + "        done += 1\n"
    assert not private(counted + "safety few: forall w: Web: w.done < 9\n")
    watched = ALONE + "    on request Peek: assert self.Buy.awaits != Db.charge\nrequest Peek\n"
    assert not private(watched)


def test_a_budget_with_an_overflow_or_too_many_states_does_not_count(monkeypatch):
    growing = link("fifo", "n != 0").replace("next += 1", "next := (next + 2000) * (next + 2000)")
    for runs, found in enumerated(model_of(growing), monkeypatch):
        assert (found, runs.has_ended, runs.bound.requests) == (None, True, 2)
    monkeypatch.setattr(all_runs, "_SLOTS", 16)
    model = model_of(SHOP + "safety positive: Db.spent >= 0\n")
    for runs, found in enumerated(model, monkeypatch, memory=2000):
        assert (found, runs.has_ended, runs.bound.states < 200) == (None, True, True)


@pytest.mark.slow
def test_two_refunds_that_do_not_race_have_four_requests_and_two_faults(monkeypatch):
    model = compile_spec(ROOT / "benchmarks/unproved/eventyay_fix.accord").model
    monkeypatch.setattr(all_runs, "_LARGEST", 4)
    search = NoveltySearch(model)
    assert search.violation(None, 3) is None
    runs = AllRuns(search, claim_needs(model))
    assert runs.violation(600) is None
    assert (runs.bound.requests, runs.bound.faults) == (4, 2)


@pytest.mark.slow
def test_an_unproved_claim_gets_its_line_and_does_not_pass():
    told = run("explore", ROOT / "benchmarks/unproved/eventyay_fix.accord", "--timeout", "90")
    assert told.code == 3
    assert "no violation in any run with up to" in told.out


@pytest.mark.regression
@pytest.mark.parametrize("step", [1, 4])
def test_a_run_that_uses_up_a_counter_does_not_count(step, monkeypatch):
    model = model_of(
        "protocol P\ncounter Seq\nrequest Go\nrole N single never crashes:\n    last: Seq\n"
        f"    on request Go: last += {step}\nsafety fits: N.last <= 11\n"
    )
    for runs, found in enumerated(model, monkeypatch, largest=12):
        assert (runs.bound.requests, len(found.trace.steps)) == (11 // step, 11 // step + 1)
    for runs, found in enumerated(model, monkeypatch, largest=12, sizes={"Seq": 7}):
        assert (runs.bound.requests, found) == (6 // step, None)
