"""Sums over tables of records, and over the lists in their rows."""

import pytest
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.light.columns import Columns
from accordant.prove.obligations.counterexample import Context, CounterexampleFinder
from accordant.verdict import Obligation, Proved

from tests.compiling import compile_text
from tests.prove.both import solve_both
from tests.upgrade.verified import edited

STOCK = """\
protocol Stock
opaque Id
opaque Owner
record Order(owner: Owner, amounts: list int, open: bool, note: int)
request Place(id: Id, owner: Owner, amounts: list int)
request Close(id: Id)
request Drop(id: Id)
role Shop single:
    durable held: int
    durable orders: map Id to option Order
    on request Place(id, owner, amounts) when id not in orders:
        orders[id] := some Order(owner, amounts, true, 0)
        held += sum(amount for amount in amounts)
    on request Close(id) when id in orders and orders[id].open:
        held -= sum(amount for amount in orders[id].amounts)
        orders[id].open := false
    on request Drop(id) when id in orders and not orders[id].open: orders[id] := none
safety counted:
    Shop.held = sum(
        amount for id in Shop.orders, amount in Shop.orders[id].amounts where Shop.orders[id].open)
"""


def open_steps(text):
    answers = solve_both(work_of(compile_text(text).model, ()), effort="normal")
    actions = (one.obligation.action for one in answers if not isinstance(one.outcome, Proved))
    return {action.name if action else "initially" for action in actions}


@pytest.mark.slow
def test_a_sum_over_the_lists_in_a_table_is_proved():
    assert open_steps(STOCK) == set()


@pytest.mark.ci
@pytest.mark.slow(but=["overwritten"])
@pytest.mark.parametrize(
    ("edit", "step"),
    [
        (("amounts, true", "amounts, false"), "Shop.on_request_place"),
        ((" when id not in orders", ""), "Shop.on_request_place"),
        (("open := false", "note := 1"), "Shop.on_request_close"),
        ((" and not orders[id].open", ""), "Shop.on_request_drop"),
        (("held: int", "held: int = 1"), "initially"),
    ],
    ids=["column", "overwritten", "other column", "deleted", "initial"],
)
def test_a_step_that_breaks_the_sum_is_not_proved(edit, step):
    assert open_steps(edited(STOCK, edit)) == {step}


def test_a_table_that_no_sum_ranges_over_stays_a_relation():
    model = compile_text(STOCK.partition("safety")[0]).model
    assert Columns(model).model is model


PLANS = """\
protocol Plans
opaque Id
enum Phase: Trial, Active, Closed
record Plan(phase: Phase, paid: bool, credits: int, used: int, note: option int)
request Join(id: Id)
request Buy(id: Id, amount: int)
role Shop single:
    durable plans: map Id to option Plan
    on request Join(id) when id not in plans: plans[id] := some Plan(Trial, false, 10, 0, none)
    on request Buy(id, amount) when id in plans and amount > 0:
        plans[id].credits += amount
        plans[id].paid := true
        plans[id].phase := Active
safety covered: forall id in Shop.plans: Shop.plans[id].used <= Shop.plans[id].credits
safety paying: forall id in Shop.plans: Shop.plans[id].phase = Active implies Shop.plans[id].paid
"""


@pytest.mark.ci
def test_a_table_with_many_cases_is_proved():
    assert [table.name for table in Columns(compile_text(PLANS).model).tables] == ["Shop.plans"]
    assert open_steps(PLANS) == set()


@pytest.mark.ci
@pytest.mark.parametrize(
    ("edit", "claim"),
    [((" and amount > 0", ""), "covered"), (("paid := true", "paid := false"), "paying")],
)
def test_a_step_that_breaks_a_wide_table_is_shown_with_little_work(edit, claim):
    text = edited(PLANS, edit)
    assert open_steps(text) == {"Shop.on_request_buy"}
    model = compile_text(text).model
    (buy,) = (action for action in model.actions if action.name == "Shop.on_request_buy")
    finder = CounterexampleFinder(Context(model, model.properties))
    assert finder.find(Obligation("preserved", claim, buy), 0.5) is not None
