"""The model of links allows the deliveries that the declaration promises, and no others."""

from collections.abc import Iterator
from pathlib import Path

import accordant
import pytest
from accordant.finite.domains.structure import Structure
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.steps.successors import machine
from accordant.model.system import Model, Received
from accordant.modelcheck.instances.initial_states import starts
from accordant.modelcheck.sizes.scope import Scope, carriers, sized_sorts

from tests.compiling import model_of

SPECS = Path(__file__).parent / "specs"

SENDS = """\
protocol Sends
network {network}
enum Key: x, y
request Go
message A(key: Key)
message B(key: Key)
role Sender single never crashes:
    gone: bool
    procedure both(key: Key):
        send A(key) to Receiver
        send B(key) to Receiver
    on request Go when not gone:
        gone := true
        if not gone: both(x)
        {body}
role Receiver single never crashes:
    on A(_): pass
    on B(key) when key = x: pass
{claim}
"""


def sends(network: str, body: str, claim: str = "") -> str:
    return SENDS.format(network=network, body=body.replace("\n", "\n        "), claim=claim)


def deliveries(model: Model, state: Structure) -> Iterator[str]:
    """Yield the messages that each maximal execution delivers; `!` marks those not accepted."""
    steps, ended = machine(model), True
    for action in model.actions:
        for arguments in steps.enabled(action, state, {}):
            ended, text = False, ""
            if isinstance(trigger := action.trigger, Received):
                key = arguments[trigger.fields[0].variables[0]]
                text = f"{trigger.message}{key}{'!' * action.skips} "
            yield from (
                text + rest for rest in deliveries(model, steps.apply(action, state, arguments))
            )
    if ended:
        yield ""


def start(model: Model) -> Structure:
    sizes = tuple((name, 4 if name == "link position" else 1) for name in sized_sorts(model))
    return next(iter(starts(model, carriers(model, Scope(sizes, ())), {})))


A_X, A_KEY = "send A(x) to Receiver", "send A(key) to Receiver"


@pytest.mark.parametrize(
    ("network", "body", "orders"),
    [
        ("fifo", "both(y)\nboth(x)", "Ay By! Ax Bx"),
        ("fifo", f"{A_X}\n{A_X}\nbroadcast B(x) to Receiver", "Ax Ax Bx"),
        ("fifo", f"if gone: {A_X}\nelse: both(y)\nsend B(x) to Receiver", "Ax Bx"),
        ("fifo", f"for key in [y, x, y]: {A_KEY}", "Ay Ax Ay"),
        ("fifo", f"{A_X}\nfor key in [y, x]: both(key)\n{A_X}", "Ax Ay By! Ax Bx Ax"),
        ("fifo", "for i in range(2): send A(y if i = 0 else x) to Receiver", "Ay Ax"),
        ("fifo", f"for key in Key: {A_KEY}\nsend B(x) to Receiver", "Ax Ay Bx, Ay Ax Bx"),
        ("fifo", f"for key in Key: {A_X}", "Ax Ax"),
        ("fifo", "for r in Receiver:\n    send B(x) to r\n    send A(x) to r", "Bx Ax"),
        (
            "fifo",
            f"for i in range(2):\n    for key in Key:\n        if i = 0 or key = x: {A_KEY}",
            "Ax Ay Ax, Ay Ax Ax",
        ),
        (  # the model lets the iterations of a loop over a set interleave
            "fifo",
            "for key in Key: both(key)",
            "Ax Bx Ay By!, Ay By! Ax Bx, Ax Ay Bx By!, Ax Ay By! Bx, Ay Ax Bx By!, Ay Ax By! Bx",
        ),
        ("at most once", "both(y)", "Ay By!, By! Ay"),
        ("at most once", f"{A_X}\n{A_X}\nsend B(x) to Receiver", "Ax Ax Bx, Ax Bx Ax, Bx Ax Ax"),
        ("at most once", f"for key in [y, x, y]: {A_KEY}", "Ax Ay Ay, Ay Ax Ay, Ay Ay Ax"),
        ("at most once", f"{A_X}\nfor key in Key: {A_X}", "Ax Ax Ax"),
    ],
)
def test_the_orders_of_delivery(network: str, body: str, orders: str) -> None:
    model = model_of(sends(network, body))
    assert {text.strip() for text in deliveries(model, start(model))} == set(orders.split(", "))


@pytest.mark.parametrize(
    ("body", "claim", "holds"),
    [
        ("both(x)", "not pending B(_) before pending A(_)", True),
        ("both(x)", "not pending A(_) before pending B(_)", False),
        ("both(x)", "pending A(x) implies pending B(x)", True),
        ("both(x)\nboth(y)", "not repeated(pending A(x))", True),
        ("both(x)\nboth(y)", "not repeated(pending A(_))", False),
        (f"for key in Key: {A_X}", "not repeated(pending A(x))", False),
        (f"for key in [y, x]: {A_KEY}", "not pending A(x) before pending A(y)", True),
        (f"for key in [y, x]: {A_KEY}", "not pending A(y) before pending A(x)", False),
        ("both(x)\nboth(y)", "size(pending A(_)) <= 2", True),
        ("both(x)\nboth(y)", "size(pending A(_)) <= 1", False),
        ("both(x)", "old(pending A(x)) implies pending B(x)", True),
        ("both(x)", "old(pending A(x)) implies pending A(x)", False),
        ("assert not pending A(y)\nboth(y)\nassert pending A(y)", "true", True),
        ("both(y)\nassert not pending A(y)", "true", False),
    ],
)
def test_the_meaning_of_a_claim(body: str, claim: str, holds: bool) -> None:
    model = model_of(sends("fifo", body, f"safety claim: {claim}"))
    steps, states, verdicts = machine(model), [start(model)], []
    for state in states:
        verdicts.append(evaluate(model.properties[0].formula, state, {}))
        for action in model.actions:
            for arguments in steps.enabled(action, state, {}):
                verdicts += (evaluate(a.formula, state, arguments) for a in action.assertions)
                states.append(steps.apply(action, state, arguments))
    assert all(verdicts) == holds


def test_reliable_links_alone_add_no_state() -> None:
    text = sends("reliable", A_X)
    plain, reliable = model_of(text.replace("network reliable", "")), model_of(text)
    assert (reliable.symbols, reliable.actions) == (plain.symbols, plain.actions)
    assert [(link.order, link.reliable) for link in reliable.links] == [("any", True)] * 2


@pytest.mark.slow
def test_runs_with_every_kind_of_field_and_send_conform(tmp_path: Path) -> None:
    built = accordant.build(SPECS / "shapes.accord", output=tmp_path, unproved=True)
    assert accordant.simulate(built.path, seeds=5, jobs=1).violation is None


FORGED = """\
protocol Forged
network fifo
parameter f: f < total Node
byzantine at most f of Node
enum Key: x, y
request Go
message Say(key: option Key, keys: set Key)
role Node:
    heard: set Node
    on request Go: broadcast Say(none, {{}}) to Node
    on Say(_, _) from peer: heard += peer
safety claim: forall a, b: Node: {claim}
"""


@pytest.mark.ci
@pytest.mark.slow(but=["*-proved", "claim2-refuted"])
@pytest.mark.parametrize(
    ("claim", "status"),
    [
        ("a is correct implies not pending Say(some x, _) from a to b", "proved"),
        ("not pending Say(some x, {y}) from a to b", "refuted"),
        # A faulty node can send to one node what correct nodes only broadcast.
        (
            "pending Say(some x, _) from a to b and not old(sent Say(some x, _) from a) "
            "implies pending Say(some x, _) from a to a",
            "refuted",
        ),
    ],
)
def test_forged_messages_use_the_links(claim: str, status: str, tmp_path: Path) -> None:
    (tmp_path / "spec.accord").write_text(FORGED.format(claim=claim), encoding="utf-8")
    assert accordant.verify(tmp_path / "spec.accord", jobs=1).status == status


RAISES = """\
protocol Raises
network {network}
request Go
message Fill
message Read
role Sender single never crashes:
    gone: bool
    on request Go when not gone:
        gone := true
        send Fill to Receiver
        send Read to Receiver
role Receiver single never crashes:
    items: list bool
    on Fill: items := [true]
    on Read when items[0]: pass
"""
FILLED = """\
invariant filled:
    Sender.gone and len(Receiver.items) = 0
        implies pending Fill and not pending Read before pending Fill
invariant read_is_sent_by_go: pending Read implies Sender.gone
"""


@pytest.mark.slow
@pytest.mark.parametrize(("network", "status"), [("fifo", "proved"), ("at most once", "refuted")])
def test_a_guard_is_evaluated_only_for_the_first_message(
    network: str, status: str, tmp_path: Path
) -> None:
    text = RAISES.format(network=network) + (FILLED if network == "fifo" else "")
    (tmp_path / "spec.accord").write_text(text, encoding="utf-8")
    assert accordant.verify(tmp_path / "spec.accord", jobs=1).status == status


CONSERVED = """
invariant positive: forall i: int: sent Pay(i, _, _, _) implies i > 0
invariant conserved: sum(i for pending Pay(i, _, _, _)) + sum(b.balance for b: Branch) = funds
"""


@pytest.mark.ci
@pytest.mark.parametrize(
    ("forwarded", "status"),
    [("amount", "proved"), pytest.param("amount + 1", "refuted", marks=pytest.mark.slow)],
)
def test_a_sum_over_wide_rows_follows_each_step(
    forwarded: str, status: str, tmp_path: Path
) -> None:
    text = (SPECS / "payments.accord").read_text("utf-8") + CONSERVED
    text = text.replace("Pay(amount, note, false", f"Pay({forwarded}, note, false")
    (tmp_path / "spec.accord").write_text(text, encoding="utf-8")
    assert accordant.verify(tmp_path / "spec.accord", jobs=1).status == status


SETS = """\
protocol Sets
network at most once
opaque Item
request Go(item: Item)
message Batch(items: set Item)
role Node single never crashes:
    items: set Item
    gone: bool
    arrived: int
    on request Go(item) when not gone:
        gone := true
        send Batch(items + item) to self
    on Batch(_): arrived += 1
safety few: Node.arrived < {bound}
invariant counted: Node.arrived + size(pending Batch(_)) <= (1 if Node.gone else 0)
"""


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(("bound", "status"), [(1, "refuted"), (2, "proved")])
def test_a_computed_set_is_one_copy(bound: int, status: str, tmp_path: Path) -> None:
    text = SETS.format(bound=bound)
    (tmp_path / "spec.accord").write_text(text, encoding="utf-8")
    assert accordant.verify(tmp_path / "spec.accord", jobs=1).status == status


@pytest.mark.ci
def test_an_execution_with_a_stored_set_in_a_message_is_found(tmp_path: Path) -> None:
    text = SETS.format(bound=2).partition("invariant")[0].replace("at most once", "fifo")
    text = text.replace(" when not gone", "").replace("items + item", "items")
    (tmp_path / "spec.accord").write_text(text, encoding="utf-8")
    assert accordant.verify(tmp_path / "spec.accord", jobs=1).status == "refuted"
