"""Novelty search has real amounts, times, lists and links."""

import os
import subprocess
import sys
from random import Random

import pytest
from accordant.deadline import Deadline
from accordant.describe.common import deep
from accordant.inference.sampling.random_walks import Walker
from accordant.model.system import Model
from accordant.model.term import conjunction, conjuncts
from accordant.modelcheck.bugs import sparse
from accordant.modelcheck.bugs.instances import initial_states
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.executions.replaying import ReplayError, respects_priority
from accordant.modelcheck.instances.drawn import Draws
from accordant.modelcheck.scenarios.check import decide
from accordant.report.text.instances import deep_lines
from accordant.verdict import Reachable
from msgspec.structs import replace

from tests.compiling import compile_spec, model_of


def violation(model: Model, name: str) -> Reachable:
    found = NoveltySearch(model).violation(name, work=60)
    assert isinstance(found, Reachable)
    return found


WALLET = """protocol Wallet
request Deposit(amount: int)
request Withdraw(amount: int)
request Close
output Closed
role Bank single never crashes:
    balance: int
    on request Deposit(amount) when amount >= 2500: balance += amount - amount // 100
    on request Withdraw(amount) when 1000 < amount <= balance: balance -= amount + 30
    on request Close when balance < -30: output Closed
safety covered: Bank.balance >= 0
safety fee_only: Bank.balance >= -30
"""

STREAM = """protocol Stream
network fifo
request Write
message Line(number: int)
role Writer single never crashes:
    written: list int
    on request Write:
        written += 7 * len(written)
        send Line(len(written)) to Reader
role Reader single never crashes:
    last: int
    on Line(number):
        assert number = last + 1
        last := number
safety keeps_up: Reader.last = 0 or len(Writer.written) < Reader.last + 7
"""

LEASE = """protocol Lease
clocks drift 1 percent
record Grant(holder: Client, ends: int)
request Acquire
service Locks:
    grants: list Grant
    operation acquire(c: Client): int:
        if grants != [] and now < grants[-1].ends: return 0
        grants += Grant(c, now + 30000)
        return 30000
role Client:
    until: int
    async on request Acquire:
        let asked = now
        let left = await Locks.acquire(self)
        until := asked + left - left // MARGIN
safety alone: forall a, b: Client: a.now < a.until and b.now < b.until implies a = b
"""


def test_an_amount_is_drawn_from_the_state() -> None:
    model = model_of(WALLET)
    trace = confirmed(model, violation(model, "covered")).trace
    assert [step.action.handler for step in trace.steps][-1] == "on_request_withdraw"


def test_it_says_what_it_never_reached() -> None:
    some = NoveltySearch(model_of(WALLET))
    assert some.violation("fee_only", work=0.1) is None
    assert (some.bound.unreached, some.bound.outputs) == (("Bank.on_request_close",), ("Closed",))


@pytest.mark.ci
def test_lists_and_links_have_no_bounds_and_keep_their_order() -> None:
    model = model_of(STREAM)
    found = {one.name: one for one in NoveltySearch(model).violations(None, 0.5)}
    assert [*found] == ["keeps_up"]
    assert len(confirmed(model, found["keeps_up"]).trace.steps) == 9


@pytest.mark.ci
def test_clocks_drift_as_far_as_the_spec_allows_and_no_further() -> None:
    model = model_of(LEASE.replace("MARGIN", "100"))
    trace = confirmed(model, violation(model, "alone")).trace
    assert "tick" in {step.action.handler for step in trace.steps}
    assert NoveltySearch(model_of(LEASE.replace("MARGIN", "40"))).violation("alone", 1) is None


def test_a_step_that_the_model_lacks_is_not_believed(monkeypatch: pytest.MonkeyPatch) -> None:
    def unguarded(model, action):
        return replace(action, guard=conjunction(conjuncts(action.guard)[:-2]))

    monkeypatch.setattr(sparse, "with_arming", unguarded)
    with pytest.raises(ReplayError):
        violation(model_of(WALLET), "fee_only")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "claim"),
    [
        ("checkpoint_lease_granted_twice", "one_at_a_time"),
        ("late_call_frees_locker", "one_parcel_per_door"),
        ("lease_judged_by_own_duration", "one_leader"),
        ("rescuer_retries_completed_job", "finished_once"),
        ("scheduled_message_posted_twice", "posted_once"),
        ("syncobj_commits_older_term", "commits_only_its_own_term"),
        ("wraft_term_falls", "term_never_falls"),
    ],
)
def test_bugs_with_times_and_logs(name: str, claim: str) -> None:
    model = compile_spec(f"benchmarks/broken/{name}.accord").model
    found = NoveltySearch(model).violation(claim, work=120)
    assert confirmed(model, found).name == claim


@pytest.mark.slow
def test_no_process_has_other_results() -> None:
    code = (
        "from accordant.modelcheck.bugs.search import NoveltySearch\n"
        "from tests.compiling import compile_spec\n"
        "for name in ('etcd_bug', 'checkpoint_lease_granted_twice'):\n"
        "    some = NoveltySearch(compile_spec(f'benchmarks/broken/{name}.accord').model)\n"
        "    print(some.violation(None, 0.7) is None, some.bound, some.work)"
    )
    outputs = {
        subprocess.check_output(
            [sys.executable, "-c", code], env=os.environ | {"PYTHONHASHSEED": s}
        )
        for s in "12"
    }
    assert len(outputs) == 1


@pytest.mark.ci
def test_a_scenario_may_need_an_amount_that_no_instance_has() -> None:
    text = WALLET + "scenario large:\n    with b: Bank\n    b: request Deposit(_)\n"
    model = model_of(text + "    b: request Deposit(_)\n    expect b.balance = 4950 + 2475\n")
    verdict = confirmed(model, decide(model, model.scenarios[0], 5).verdict)
    assert isinstance(verdict, Reachable)
    assert verdict.bound.endswith("a shorter execution may match large")


def test_a_report_says_what_was_never_reached() -> None:
    model = model_of(WALLET)
    some = NoveltySearch(model)
    some.violation("fee_only", work=0.02)
    _, *unseen = deep_lines(deep(model, some.bound))
    assert unseen == ["never ran Bank.on_request_close", "never output Closed"]


def test_a_search_without_a_step_names_its_instance() -> None:
    model = model_of("""protocol Idle
request Try(x: int)
role N single:
    found: bool
    on request Try(x) when x > x: found := true
safety never: not N.found
""")
    some = NoveltySearch(model)
    assert some.violation("never", work=0.02) is None
    assert (
        next(deep_lines(deep(model, some.bound)))
        == "0 steps in executions of up to 0 steps, with 1 N"
    )


@pytest.mark.ci
def test_a_drawn_constant_leaves_the_fields_of_other_cases_blank() -> None:
    model = model_of("""protocol Modes
union Mode: Off, Limit(most: int)
request Go
output Ran(mode: Mode)
role Node single never crashes:
    const mode: Mode
    runs: int
    on request Go:
        runs += 1
        output Ran(mode)
safety told: Node.runs > 2 and Node.mode is Off implies output Ran(Off)
""")
    assert not any(NoveltySearch(model, seed=seed).violation("told", 0.1) for seed in range(4))


@pytest.mark.parametrize(
    ("declarations", "first", "condition", "sizes"),
    [
        ("assume two: exists a, b: Node: a != b", "", "true", "2 Node, 1 Other"),
        ("", "nodes: int = size(Node)", "true", "2 Node, 1 Other"),
        ("", "on request Add(_) when forall n in Node: n = self: pass", "true", "2 Node, 1 Other"),
        ("quorum Q of Node: size >= total Other", "", "not {self} includes Q", "2 Node, 2 Other"),
    ],
    ids=["assumption", "initial", "priority", "threshold"],
)
def test_a_node_without_a_step_stays_if_the_execution_needs_it(
    declarations: str, first: str, condition: str, sizes: str
) -> None:
    model = model_of(f"""protocol Sums
{declarations}
request Add(amount: int)
role Node never crashes:
    stock: int
    {first}
    on request Add(amount) when {condition}: stock += amount
role Other never crashes:
    idle: bool
safety small: forall n: Node: n.stock < 5000
""")
    found = confirmed(model, NoveltySearch(model, sizes={"Node": 2}).violation("small", 5))
    assert found.bound.startswith(f"with {sizes},")
    assert respects_priority(model, found.trace)


@pytest.mark.parametrize(
    ("variable", "grown", "claim"),
    [
        ("int = 2", "x * x", "Node.x > 0"),
        ("list int = [1]", "x + x", "len(Node.x) < 999"),
    ],
    ids=["integer", "list"],
)
def test_a_value_that_explodes_is_not_followed(variable: str, grown: str, claim: str) -> None:
    model = model_of(f"""protocol Growth
request Grow
role Node single never crashes:
    x: {variable}
    on request Grow: x := {grown}
safety small: {claim}
""")
    assert NoveltySearch(model).violation("small", 0.05) is None
    (start,) = initial_states(model, next(Draws(model, (), {}).small()), Deadline(None))
    walker = Walker(model, Random(0))
    assert max(len([*walker.walk(start, [model.actions * 99] * 20)]) for _ in range(3)) in (7, 8)


def test_a_list_may_be_the_key_of_a_map() -> None:
    model = model_of("""protocol Visits
request Visit(path: list int)
role Node single never crashes:
    visits: map list int to int
    on request Visit(path): visits[path] += 1
safety rare: Node.visits[[1, 1]] < 3
""")
    assert len(confirmed(model, violation(model, "rare")).trace.steps) == 3


@pytest.mark.regression
def test_several_nodes_may_have_a_constant_union_with_an_integer() -> None:
    model = model_of("""protocol Modes
union Mode: Off, Limit(most: int)
request Go
role Node never crashes:
    const mode: Mode
    runs: int
    on request Go: runs += 1
safety alone: forall a, b: Node: a.runs > 7 and b.runs > 7 implies a = b
""")
    assert len(confirmed(model, NoveltySearch(model).violation("alone", 5)).trace.steps) == 16
