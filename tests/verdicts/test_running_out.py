"""An instance that runs out of values gives no counterexample, and hides none."""

import accordant
import pytest

ORDERS = """protocol Orders
opaque Order
service Shop:
    open: set Order
    shipped: set Order
    operation place(o: Order):
        if o not in shipped: open += o
    operation ship(o: Order):
        if o in open:
            open -= o
            shipped += o
"""

STAGES = """protocol Stages
opaque Order
enum Stage: First, Second, Third
service Shop:
    used: set Order
    stage: Stage = First
    operation advance(a: Order, b: Order):
        if a != b and a not in used and b not in used:
            used += a
            used += b
            stage := Second if stage = First else Third
possible p: Shop.stage = Third
"""

TOKENS = """protocol Tokens
opaque Order
service Shop:
    used: set Order
    tokens: set Order
    operation mint(a: Order, b: Order):
        if a != b and a not in used and b not in used:
            used += a
            used += b
            tokens += a
possible p:
    exists a in Shop.tokens, b in Shop.tokens, c in Shop.tokens: a != b and b != c and a != c
"""

KINDS = """protocol Kinds
opaque Order
service Shop:
    paid: set Order
    sent_out: set Order
    operation enter(o: Order, pays: bool, sends: bool):
        if o not in paid and o not in sent_out:
            if pays: paid += o
            if sends: sent_out += o
possible p:
    (exists o in Shop.paid: o in Shop.sent_out)
    and (exists o in Shop.paid: o not in Shop.sent_out)
    and (exists o in Shop.sent_out: o not in Shop.paid)
"""

TICKETS = """protocol Tickets
opaque Order
counter Ticket
service Shop:
    used: set Order
    last: Ticket
    n: int
    operation take(o: Order):
        if o not in used:
            used += o
            last += 1
            if n < 6: n += 1
possible p: Shop.n = 6
"""

FAIR = """protocol Fair
opaque Order
request Place(o: Order)
request Ship(o: Order)
role Shop single never crashes:
    open: set Order
    shipped: set Order
    on request Place(o) when o not in shipped: open += o
    on request Ship(o) when o in open:
        open -= o
        shipped += o
eventually p with fair Place: Shop.open = {} leads to Shop.open != {}
"""

SWEPT = """protocol Swept
opaque Order
service Shop:
    ghost unseen: set Order
    is_open: bool
    operation open():
        if not is_open: unseen := {o: Order where true}
        is_open := true
    operation see(o: Order): unseen -= o
"""

SWEPT_FAIR = """protocol Swept
opaque Order
request See(o: Order)
request Forget
role Shop single never crashes:
    ghost unseen: set Order
    ghost is_new: bool
    on start: unseen := {o: Order where true}
    on request See(o):
        if o in unseen: is_new := true
        unseen -= o
    on request Forget: is_new := false
eventually p with fair See: not Shop.is_new leads to Shop.is_new
"""

KNOWN = "const known: set Order\nassume some_known: known != {}\n"
TAKES = "possible p: Shop.open != {}\n"

TRUE = {
    "a new order": ORDERS + TAKES,
    "an assumption about orders": ORDERS + KNOWN + TAKES,
    "an unused order in the goal": ORDERS + "possible p: exists o: Order: o not in Shop.shipped\n",
    "a safety claim": ORDERS + "safety p: exists o: Order: o not in Shop.shipped\n",
    "many orders": ORDERS + "possible p: size(Shop.open) >= 5\n",
    "more orders than are tried": ORDERS + "possible p: size(Shop.open) >= 40\n",
    "a computed number of orders": ORDERS + "possible p: size(Shop.open) // 4 >= 4\n",
    "an order in a ghost of all orders": SWEPT + "possible p: Shop.unseen != {}\n",
    "a safety claim about that ghost": SWEPT + "safety p: Shop.is_open implies Shop.unseen != {}\n",
    "a fair request that the ghost notices": SWEPT_FAIR,
    "a set of orders": ORDERS + "safety p: exists s: set Order: not (s <= Shop.shipped)\n",
    "two orders for each stage": STAGES,
    "two orders for each witness": TOKENS,
    "three kinds of orders": KINDS,
    "a ticket for each order": TICKETS,
    "a fair request": FAIR,
    "a fair request with a set": FAIR.replace("Place(o: Order)", "Place(all: set Order)").replace(
        "Place(o) when o not in shipped: open += o",
        "Place(all):\n        for o in all:\n            if o not in shipped: open += o",
    ),
}

ROWS = """protocol Rows
opaque Id
service S:
    rows: set Id
    operation add():
        let i = fresh Id
        rows += i
    operation drop(i: Id):
        if size(rows) <= 4: rows -= i
possible p: S.rows = {}
"""


def verified(text, tmp_path, search=2):
    (path := tmp_path / "spec.accord").write_text(text)
    return accordant.verify(path, jobs=1, cache=False, search=search)


@pytest.mark.regression
@pytest.mark.ci(only=["a ticket for each order", "many orders", "three kinds of orders"])
@pytest.mark.parametrize("name", TRUE)
def test_a_claim_that_needs_another_value_is_not_refuted(name, tmp_path):
    result = verified(TRUE[name], tmp_path)
    assert result.status != "refuted", result.text


@pytest.mark.regression
@pytest.mark.parametrize("kind", ["possible p:", "eventually p: true leads to"])
def test_a_goal_that_holds_only_when_all_values_are_used_does_not_pass(kind, tmp_path):
    text = f"""protocol Issued
opaque Order
role Shop single never crashes:
    issued: set Order
    every 10:
        let o = fresh Order
        issued += o
{kind} forall o: Order: o in Shop.issued
"""
    result = verified(text, tmp_path)
    assert result.status == "unknown"
    assert "may not hold for a further Order" in result.text


def test_a_goal_that_also_holds_for_unused_values_passes(tmp_path):
    text = ORDERS.replace("    shipped: set", "    left: map Order to int\n    shipped: set")
    text = text.replace("open += o", "left[o] := 1").replace("open -= o", "left[o] := 0")
    text = text.replace("o in open", "left[o] > 0")
    assert verified(text + "possible p: forall o: Order: Shop.left[o] <= 0\n", tmp_path).ok


@pytest.mark.regression
@pytest.mark.ci
def test_a_new_order_lets_the_claim_hold(tmp_path):
    assert verified(ORDERS + TAKES, tmp_path).ok


@pytest.mark.ci
@pytest.mark.parametrize("assumed", ["", KNOWN], ids=["plain", "assumed"])
def test_a_state_that_no_new_order_helps_is_stuck(assumed, tmp_path):
    result = verified(ORDERS + assumed + "possible p: Shop.shipped = {}\n", tmp_path)
    assert result.status == "refuted"
    assert "further values of Order do not help" in result.text


def test_a_new_order_without_an_effect_on_the_claim_leaves_its_counterexample(tmp_path):
    text = FAIR.replace("    shipped: set Order\n", "    shipped: set Order\n    done: bool\n")
    text = text.replace("Shop.open = {} leads to Shop.open != {}", "true leads to Shop.done")
    assert verified(text, tmp_path).status == "refuted"


@pytest.mark.regression
@pytest.mark.ci
def test_a_state_that_is_stuck_only_in_a_large_instance_prevents_a_pass(tmp_path, monkeypatch):
    # The rule on conditions would lead to that instance too.
    monkeypatch.setattr(
        "accordant.pipeline.proof.liveness.exercised.exercised", lambda _, held, *a, **k: held
    )
    result = verified(ROWS, tmp_path, search=20)
    assert not result.ok
    assert "with 5 Id" in result.text
