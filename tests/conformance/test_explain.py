"""What the report says about a line that is not explained, and whether its advice works."""

from pathlib import Path

import accordant
import pytest

QUOTA = """\
protocol Quota
opaque Payment
request Pay(id: Payment, amount: int)
output Paid(id: Payment)
output Declined(id: Payment)
message Debit(id: Payment, amount: int)
message Result(id: Payment, ok: bool, left: int)
role Bank single never crashes:
    balance: int = 10
    results: map Payment to option bool
    on Debit(id, amount):
        if results[id] is none:
            results[id] := some (amount <= balance)
            if amount <= balance:
                balance -= amount
        reply Result(id, results[id] = some true, balance)
role Shop never crashes:
    seen: set Payment
    open: map Payment to int
    on request Pay(id, amount) when amount > 0 and id not in seen:
        seen += id
        open[id] := amount
        send Debit(id, amount) to Bank
    on Result(id, ok, left) when open[id] > 0:
        if ok:
            output Paid(id)
        else:
            output Declined(id)
        open[id] := 0
"""

SHAPES = """\
protocol Shapes
opaque Key
record Entry(size: int, fresh: bool)
union Op: Put(key: Key), Noop
request Set(key: Key, n: int)
output Stored(n: int)
role Store single never crashes:
    entry: Entry
    op: Op = Noop
    flags: map Key to bool
    nested: map int to map Key to int
    on request Set(key, n):
        entry := Entry(n, true)
        op := Put(key)
        flags[key] := true
        nested[n][key] := n
        output Stored(n)
"""


@pytest.fixture
def check(tmp_path: Path):
    def run(events, text=QUOTA, **options):
        (spec := tmp_path / "spec.accord").write_text(text)
        return accordant.check_log(events, spec=spec, **options)

    return run


def pay(id, amount, node="web"):
    return {"node": node, "event": "Pay", "id": id, "amount": amount}


def result(id, ok, left):
    return {"node": "web", "event": "Result", "from": "bank", "id": id, "ok": ok, "left": left}


def output(name, id):
    return {"node": "web", "event": name, "id": id}


DEBIT = {"node": "bank", "event": "Debit", "from": "web", "id": "a", "amount": 2}
REPLY = {"node": "bank", "event": "Result", "to": "web", "id": "a", "ok": True, "left": 8}


@pytest.mark.ci
@pytest.mark.parametrize(
    ("change", "difference"),
    [
        ({"left": 7}, "`left` is 7, but the spec allows 8"),
        (
            {"ok": False, "left": 10},
            "`ok` is false, but the spec allows true; `left` is 10, but the spec allows 8",
        ),
        ({"to": "other"}, "the receiver is other, but the spec allows web"),
    ],
)
def test_the_fields_that_differ_are_named(check, change: dict, difference: str) -> None:
    found = check([pay("a", 2), DEBIT, REPLY | change])
    assert found.status == "deviates"
    assert found.detail.endswith(f"<events>:2 has this effect with other values: {difference}")


@pytest.mark.ci
def test_a_missing_effect_is_still_called_missing(check) -> None:
    found = check([pay("a", 2), DEBIT, DEBIT, REPLY])
    assert found.detail.endswith("has effects that bank must log first")


@pytest.mark.slow
def test_the_state_has_the_maps_that_the_handler_reads(check) -> None:
    log = [pay("a", 20), result("a", False, 10), output("Declined", "a"), pay("b", 1)]
    log += [pay("c", 30), result("c", False, 10), output("Paid", "c")]
    found = check(log)
    assert list(found.data["variables"].items()) == [
        ("open", "{'c': 0, 'b': 1}"),
        ("seen", "{'a', 'b', 'c'}"),
    ]
    assert found.data["before"] == {"open": "{'c': 30, 'b': 1}"}


def test_the_state_has_variables_of_every_shape(check) -> None:
    log = [{"node": "s", "event": "Set", "key": "k", "n": 3}]
    found = check([*log, {"node": "s", "event": "Stored", "n": 4}], SHAPES)
    assert found.data["variables"] == {
        "entry": "Entry(3, true)",
        "op": "Put('k')",
        "flags": "{'k': true}",
        "nested": "{4: {}, 3: {'k': 3}}",
    }
    assert found.data["advice"] == []


@pytest.mark.slow
def test_a_rejection_advises_on_guessed_sizes(check) -> None:
    log = [pay("a", 1), result("a", True, 4)]
    found = check(log, search=2000)
    advice = found.data["advice"][0]
    assert found.status == "deviates"
    assert advice.endswith("--nodes Shop=2")
    assert check(log, nodes=advice.split()[-1]).status == "conforms"
    assert not any("--nodes" in text for text in check(log, nodes="Shop=1").data["advice"])


@pytest.mark.slow
def test_an_unknown_names_the_events_that_decide_it(check) -> None:
    log = [pay("a", 20), output("Declined", "a"), pay("b", 30), output("Paid", "b")]
    found = check(log, nodes="Shop=2", search=100)
    assert found.status == "unknown"
    assert found.detail.endswith("also log `receive Result` at Shop; or else raise --search")
    log.insert(3, result("b", False, 10))
    log.insert(1, result("a", False, 10))
    assert check(log, nodes="Shop=2", search=100).status == "deviates"
