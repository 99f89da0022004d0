"""There always is a `fresh` value, and a refusal names what really can make a handler wait."""

import json

import accordant
import pytest
from accordant.diagnostics import SpecError

from tests.compiling import model_of

from .steps import failures
from .test_assumptions import WATCHDOG
from .test_rule import edited

WRITES = """protocol Writes
opaque Id
service Store:
    seen: set Id
    operation put(id: Id): seen += id
role Writer single never crashes:
    done: bool
    every 10:
        let id = fresh Id
        await Store.put(id) until answered
        done := true
eventually writes: true leads to Writer.done
    proof:
        inductive not Writer is new and Writer.every.awaits = none implies armed(Writer.every)
        never Writer.every.awaits = Store.put
        never armed(Writer.every)
"""
STABLE = edited(WRITES, "writes:", "writes when stable:")

DRAWS = """protocol Draws
opaque Id
message Go reliable
role Node never crashes:
    last: option Id
    open: bool
    done: bool
    timer tick after 10 to 10
    on start: arm tick
    on timeout tick: send Go to self
    on Go:
        let id = fresh Id
        last := some id
        done := true
eventually ends:
    forall n: Node: true leads to n.done
    proof:
        inductive n is new or n.done or armed(n.tick) or pending Go from n to n
        never pending Go from n to n
        never armed(n.tick)
"""
DRAW = "let id = fresh Id\n"

REQUESTED = """protocol Requested
opaque Id
request Put(key: Id)
role Node never crashes:
    last: option Id
    on request Put(key):
        let id = fresh Id
        last := some id
eventually stores with fair Put:
    forall n: Node, key: Id: true leads to n.last != none
    proof:
        never owed(n.Put(key))
"""


def after_the_draw(text, *lines):
    return edited(text, DRAW, DRAW + "".join(f"        {line}\n" for line in lines))


def is_proved(text):
    model = model_of(text)
    (claim,) = model.eventualities
    return not any(failures(model, claim, number) for number in range(len(claim.proof) + 1))


PROVED = {
    "a task": WRITES,
    "a stable network": STABLE,
    "a message": DRAWS,
    "a message on a stable network": edited(DRAWS, "ends:", "ends when stable:"),
    "a fifo link": edited(DRAWS, "Go reliable", "Go fifo, reliable"),
    "clocks": edited(DRAWS, "opaque", "clocks drift 1 percent\nopaque"),
    "a start": edited(
        DRAWS, "on start: arm", "on start:\n        let first = fresh Id\n        arm"
    ),
    "two values": after_the_draw(DRAWS, "let other = fresh Id", "last := some other"),
    "a branch": after_the_draw(
        DRAWS, "if open:", "    let more = fresh Id", "    last := some more"
    ),
    "a true assume": after_the_draw(DRAWS, "assume not done"),
    "a fair request": REQUESTED,
    "a needless every": edited(
        DRAWS, "ends:", "ends when stable:", "proof:\n", "proof:\n        every Go shrinks false\n"
    ),
}


@pytest.mark.ci
@pytest.mark.slow(but=["a branch", "a fair request", "a message on a stable network"])
@pytest.mark.parametrize("case", PROVED)
def test_a_fresh_value_holds_no_event_up(case):
    assert is_proved(PROVED[case])


NOT_PROVED = {
    "another assume": after_the_draw(DRAWS, "assume open"),
    "an assume that only a used value meets": after_the_draw(DRAWS, "assume last = some id"),
    "a false goal": edited(DRAWS, "        done := true\n", ""),
}


@pytest.mark.parametrize("case", NOT_PROVED)
def test_nothing_else_is_taken_for_granted(case):
    assert not is_proved(NOT_PROVED[case])


SLEEPS = edited(STABLE, "await Store.put(id) until answered", "while not done: await sleep(0)")
REFUSED = {
    "the handler in line 8 has an `assume`, so the proof cannot rely on the delay": after_the_draw(
        STABLE, "assume not done"
    ),
    "a condition of the handler in line 11 depends on the value of `fresh Id`": after_the_draw(
        DRAWS, "require last != some id"
    ),
    "the call in line 10 can be repeated without a delay": edited(
        STABLE, "await Store.put(id) until answered", "while not done: await Store.put(id)"
    ),
    "the task in line 8 can repeat a `sleep` without a delay": edited(
        SLEEPS, "        never Writer.every.awaits = Store.put\n", ""
    ),
    "infinitely many values of `pair`": edited(
        DRAWS, "proof:\n", "proof:\n        shrinks pair: (Node, Id) where not n.done\n"
    ),
}


@pytest.mark.parametrize("words", REFUSED)
def test_a_refusal_names_its_cause(words):
    with pytest.raises(SpecError) as error:
        model_of(REFUSED[words])
    found = error.value.diagnostics[0]
    assert words in f"{found.message} {found.help}"


def test_the_order_of_timers_allows_for_drift_even_if_no_handler_reads_a_clock():
    close = edited(WATCHDOG, "20 to 40", "20 to 140")
    model_of(close)
    model_of(edited(close, "message", "clocks drift 1 percent\nmessage"))
    with pytest.raises(SpecError, match="nothing is known about `due_before"):
        model_of(edited(close, "message", "clocks drift 5 percent\nmessage"))


@pytest.mark.slow
def test_the_proof_checker_agrees(tmp_path):
    spec = tmp_path / "spec.accord"
    spec.write_text(STABLE)
    accordant.verify(spec, certificate=tmp_path / "proof.json", jobs=1)
    assert "writes" in (tmp_path / "proof.json").read_text()
    assert accordant.check_proof(tmp_path / "proof.json", spec=spec, jobs=1).status == "confirmed"


def test_a_spec_cannot_bound_the_type_of_its_fresh_values():
    with pytest.raises(SpecError, match="E402"):
        model_of(edited(DRAWS, "message", "assume alike: forall a, b: Id: a = b\nmessage"))


@pytest.mark.ci
def test_hints_that_were_found_for_an_earlier_rule_are_renewed(tmp_path):
    spec = tmp_path / "spec.accord"
    file = tmp_path / "proof.json"
    spec.write_text(DRAWS)
    accordant.verify(spec, certificate=file, jobs=1)
    data = json.loads(file.read_text())
    data["eventualities"]["ends"].popitem()
    file.write_text(json.dumps(data))
    assert accordant.check_proof(file, spec=spec, jobs=1).status == "confirmed"
