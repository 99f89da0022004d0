"""Payloads are proved and checked as opaque types, and no verdict depends on that."""

import json
import re
import time

import accordant
import pytest
from accordant.cache import Cache
from accordant.certify.writing import certify
from accordant.finite.steps.successors import machine
from accordant.frontend import abstracted
from accordant.lower.payloads import abstract
from accordant.model.term import INT
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.pipeline.proof.lemmas.claims import VerifyOptions, try_claims
from accordant.pipeline.proof.stages.of_spec import prove_without_inference
from accordant.proofcheck.certificate import Refused, parse
from accordant.proofcheck.check import Options
from accordant.proofcheck.whole import check_certificate
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.obligations.observer import NOBODY
from accordant.prove.solvers.engines import Engines
from accordant.prove.vacuity import remembered, vacuity_of_part
from msgspec.structs import replace

from tests.compiling import compile_text
from tests.deciding import decide_claims

HEAD = """protocol P
opaque Key
counter Slot
union Command: Noop, Stop, Put(key: Key, slot: Slot, n: int)
union Bit: Low, High
record Pair(a: bool, b: bool)
record Batch(commands: list Command, keys: set Key)
"""
RELAY = """request Give(v: {0})
message Carry(v: {0})
role N:
    durable got: option {0}
    {1}
    on request Give(v): broadcast Carry(v) to N
    on Carry(v):
        got := some v
        {2}
safety valid: forall n: N, v: {0}: n.got = some v implies requested Give(v){3}
invariant carried: forall v: {0}: sent Carry(v) implies requested Give(v)
"""


def relay(type_, declared="", code="pass", otherwise=""):
    return HEAD + RELAY.format(type_, declared, code, otherwise)


def stored(type_, variables, code, claim):
    lines = "".join(f"    durable {line}\n" for line in variables.split("; "))
    role = f"role N single:\n{lines}    on request Give(v): {code}\n"
    return f"{HEAD}request Give(v: {type_})\n{role}safety p: {claim}\n"


def verified(text, **options):
    one = compile_text(text)
    opaque = abstracted(one.protocol, one.model)
    assert opaque is not None
    return one, try_claims(one.model, VerifyOptions(**options), NOBODY, None, None, abstract=opaque)


def proof_of(text):
    return verified(text, search=False, vacuity=False, counterexample_seconds=0.2)


def checking():
    return Options(time.monotonic() + 600)


@pytest.mark.slow
@pytest.mark.parametrize("type_", ["Command", "Pair", "Batch", "list int", "int", "(Slot, int)"])
def test_a_payload_has_one_column_and_no_theory(type_):
    one, report = proof_of(relay(type_))
    model = abstracted(one.protocol, one.model)
    assert INT not in {declared.sort for declared in model.sorts}
    (history,) = model.messages[0].histories
    assert len(history.symbol.arguments) == 2 + type_.startswith("(")
    assert (report.status, report.abstracted) == ("proved", True)


def test_one_use_of_int_is_a_payload_beside_another():
    protocol = abstract(compile_text(relay("int", "count: int", "count += 1")).protocol)
    assert [str(v.type) for v in protocol.roles[0].variables] == ["option int payload 1", "int"]


@pytest.mark.parametrize(
    "claim", ["N.x >= 0", "N.x = N.y + 1", "forall k: int: k in N.s implies k < 5"]
)
def test_what_a_claim_takes_apart_is_no_payload(claim):
    code = "\n        x := v\n        s += v"
    text = stored("int", "x: int; y: int; s: set int", code, claim)
    assert abstract(compile_text(text).protocol) is None


APPLIED = relay(
    "Command",
    "durable store: map Key to int",
    """match v:
            case Put(key, _, n): store[key] := n
            case Stop: got := some Noop
            case Noop: pass""",
    " or v is Noop",
)


@pytest.mark.slow
def test_code_may_build_a_payload_and_take_it_apart():
    one, report = proof_of(APPLIED)
    assert (report.status, report.abstracted) == ("proved", True)
    certificate, checked = certify(one, report, checking())
    assert (checked.status, certificate.abstracted) == ("confirmed", ("spec",))
    assert check_certificate(parse(certificate.text()), one, checking()).status == "confirmed"


TWO = "x: option {0}; y: option {0}", "\n        y := x\n        x := some v"
WRONG = {
    "two values differ": stored("Bit", TWO[0].format("Bit"), TWO[1], "N.y is none or N.x = N.y"),
    "a type is infinite": stored("Bit", "s: set Bit", "s += v", "exists b: Bit: b not in N.s"),
    "a set is small": stored("Pair", "s: set Pair", "s += v", "size(N.s) <= 3"),
    "an unused value": stored(
        "Bit", "s: set Bit", "s += v", "size({b: Bit where b not in N.s}) > 0"
    ),
    "the default is unused": stored("int", "x: int; y: int = 1", "y := v", "N.x != N.y"),
    "literals are equal": stored("Command", "x: Command = Stop", "pass", "N.x = Noop"),
    "a field is lost": stored(
        "Pair",
        "x: Pair; y: Pair",
        "\n        x := v\n        y := Pair(v.a, false)",
        "forall p: Pair: N.x = p implies N.y = p",
    ),
    "a list is built": stored(
        "list int", "x: list int", "x := [len(v), 2]", "forall k: list int: N.x = k implies k = []"
    ),
    "a case is missed": stored(
        "Command",
        "x: Command = Noop",
        "\n        if v is Put: pass\n        else: x := v",
        "forall c: Command: N.x = c implies c = Noop",
    ),
    "a pick is the last": stored(
        "int",
        "x: int; s: set int",
        "\n        pick w in s + v\n        s += v\n        x := w\n        assert x = v",
        "true",
    ),
}


@pytest.mark.ci
@pytest.mark.slow(but=["a case is missed", "two values differ"])
@pytest.mark.parametrize("name", WRONG)
def test_a_bug_that_depends_on_the_payload_is_refuted_with_its_values(name):
    one = compile_text(WRONG[name])
    assert abstracted(one.protocol, one.model) is not None
    report = prove_without_inference(one, VerifyOptions(vacuity=False, stops_at_bugs=False))
    assert (report.status, report.abstracted) == ("refuted", False)
    sorts = {sort for found in report.executions for sort in found.trace.states[0].carriers}
    assert set() < sorts <= {declared.sort for declared in one.model.sorts}


@pytest.mark.slow
@pytest.mark.parametrize(
    "text",
    [
        stored("Bit", "x: Bit = Low", "x := v", "N.x = Low or N.x = High"),
        stored("Command", "x: Command = Stop", "pass", "N.x != Noop"),
    ],
    ids=["finite", "distinct"],
)
def test_a_proof_that_needs_the_payload_falls_back_and_cannot_be_certified_without_it(text):
    one, report = proof_of(text)
    assert (report.status, report.abstracted) == ("proved", False)
    certificate, checked = certify(one, report, checking())
    assert (checked.status, certificate.abstracted) == ("confirmed", ())
    claimed = replace(certificate, abstracted=("spec",))
    assert check_certificate(claimed, one, checking()).status != "confirmed"


@pytest.mark.ci
def test_a_certificate_cannot_make_up_a_payload():
    one = compile_text(relay("Key"))
    report = decide_claims(one.model, VerifyOptions(search=False, vacuity=False))
    certificate, _ = certify(one, report, checking())
    assert "abstracted" not in certificate.text()
    with pytest.raises(Refused, match="the spec has none"):
        check_certificate(replace(certificate, abstracted=("spec",)), one, checking())


def test_what_is_built_from_a_collection_is_no_payload():
    text = relay("Batch", "durable last: Batch", "last := Batch([], {})")
    assert "Batch" in map(str, abstract(compile_text(text).protocol).records)


def test_a_default_is_its_literal():
    text = stored("int", "x: int", "x := v", "N.x = 0 or requested Give(N.x)")
    assert proof_of(text)[1].abstracted


@pytest.mark.slow
def test_a_proof_from_the_abstraction_depends_on_what_it_used():
    text = relay("Bit").replace("broadcast Carry(v)", "broadcast Carry(Low)")
    _, report = proof_of(text)
    assert [result.status for result in report.properties] == ["unknown", "unknown"]


@pytest.mark.regression(only=["never sent"])
@pytest.mark.slow(but=["never sent"])
@pytest.mark.ci
@pytest.mark.parametrize(
    ("added", "status"),
    [
        ("    on request Both(v) when v = Low and v = High: pass\n", "unreachable handler"),
        (
            "    on request Both(v):\n        if v != Low and v != High: broadcast Odd(v) to N\n"
            "    on Odd(_): pass\nmessage Odd(v: Bit)\n"
            "invariant odd: forall v: Bit: sent Odd(v) implies v != Low and v != High\n",
            "unreachable handler",
        ),
        ("    on request Both(v) when v = Low: pass\n", "proved"),
        (
            "    on request Both(v): pass\nconst a: Bit\nconst b: Bit\nconst c: Bit\n"
            "assume three: a != b and b != c and a != c\n",
            "vacuous",
        ),
    ],
    ids=["dead", "never sent", "alive", "no state"],
)
def test_vacuity_is_decided_with_the_real_payload(added, status):
    text = relay("Bit").replace("safety", f"{added}request Both(v: Bit)\nsafety")
    _, report = verified(text)
    assert (report.status, report.abstracted) == (status, True)


@pytest.mark.slow
def test_a_handler_that_only_the_abstraction_runs_is_a_note():
    # No invariant says that `odd` stays false, so there is no proof that the handler is dead.
    text = relay("Bit", "odd: bool", "odd := v != Low and v != High")
    added = "    on request Both(v) when odd: pass\nrequest Both(v: Bit)\nsafety"
    _, report = verified(text.replace("safety", added))
    assert (report.status, report.abstracted) == ("proved", True)
    assert [one.message for one in report.findings] == [
        "N.on_request_both was never enabled (searched random executions with the real payloads)"
    ]


def test_the_findings_on_vacuity_are_remembered(tmp_path):
    cache = Cache(tmp_path)
    one, report = verified(relay("Bit"), cache=cache)
    assert report.abstracted
    assert remembered(one.model, cache) == report.findings


LIVE = """protocol P
union Bit: Low, High
request Give(v: Bit)
message Carry(v: Bit) reliable
role N single never crashes:
    got: set Bit
    on request Give(v): send Carry(v) to self
    on Carry(v): got += v
safety valid: forall v: Bit: v in N.got implies sent Carry(v)
eventually arrives:
    forall v: Bit: sent Carry(v) leads to {}
    proof:
        inductive sent Carry(v) implies v in N.got or pending Carry(v)
        never pending Carry(v)
"""


@pytest.mark.ci
@pytest.mark.slow(but=["Low in N.got-None"])
@pytest.mark.parametrize(
    ("goal", "parts"),
    [
        ("v in N.got", ("spec", "eventually arrives")),
        ("Low in N.got or High in N.got", ("spec",)),
        ("Low in N.got", None),
    ],
)
def test_a_liveness_proof_falls_back_too(goal, parts):
    one, report = verified(LIVE.format(goal), vacuity=False)
    assert report.eventualities[0].status == ("proved" if parts else "refuted")
    if parts:
        certificate, _ = certify(one, report, checking())
        assert certificate.abstracted == parts
        assert check_certificate(certificate, one, checking()).status == "confirmed"


@pytest.mark.ci
@pytest.mark.slow(but=["unsafe"])
@pytest.mark.parametrize(
    ("old", "new", "parts"),
    [
        (relay("Bit"), relay("Bit", "count: int", "count += 1"), ["spec", "rolling"]),
        (
            stored("Bit", "x: Bit = Low", "x := v", "true"),
            stored("Bit", "x: Bit = Low", "x := v", "N.x != Mid")
            .replace("High", "High, Mid")
            .replace("Give(v):", "Give(v) when v != Mid:"),
            [],
        ),
        (
            stored("Bit", "x: Bit = Low", "x := v", "true"),
            stored("Bit", "x: Bit = Low", "pass", "N.x = Low"),
            None,
        ),
    ],
    ids=["same", "extended", "unsafe"],
)
def test_an_upgrade_is_proved_in_the_same_way(tmp_path, old, new, parts):
    before, after, file = (tmp_path / name for name in ("old.accord", "new.accord", "proof.json"))
    before.write_text(old)
    after.write_text(new)
    options = {"previous": [before], "mode": "rolling", "jobs": 1}
    result = accordant.verify(after, certificate=file, **options)
    assert result.exit_code == (parts is None)
    if parts is not None:
        assert json.loads(file.read_text()).get("abstracted", []) == parts
        assert accordant.check_proof(file, spec=after, **options).exit_code == 0


WIDE = """protocol P
opaque Key
counter Slot
union Wide: Put(key: Key, n: int), Move(source: Key, target: Key, n: int)
request Give(slot: Slot, v: Wide, now: bool, again: bool)
output Next(v: Wide)
role N single:
    log: map Slot to option Wide
    first: Slot = zero
    on request Give(slot, v, now, again):
        if log[slot] is none:
            if now: log[slot] := some v
        if log[first] is some w: output Next(w)
"""


def test_the_evaluator_reads_a_payload_after_conditional_assignments_without_enumerating_it():
    model = compile_text(WIDE).model
    (action,) = (a for a in model.actions if a.name == "N.on_request_give")
    (content,) = (c for c in action.contents if len(c.variables) > 1)
    source = machine(model).guard(action, {*action.parameters} - {*content.variables}).source
    assert not re.search(r"for v\d+ in (c\d+|sorted)", source)


@pytest.mark.slow
def test_dead_handlers_are_sought_with_the_real_payload_by_z3_alone(monkeypatch):
    attempts, run = [], Engines.run

    def recorded(self, task, hypotheses, attempt, seconds):
        attempts.append(attempt)
        return run(self, task, hypotheses, attempt, seconds)

    # No execution runs this handler, and no proof excludes it.
    added = "    on request Both(v) when seen: pass\nrequest Both(v: Bit)\nsafety"
    one = compile_text(relay("Bit", "seen: bool", "seen := seen").replace("safety", added))
    monkeypatch.setattr(Engines, "run", recorded)
    work, names = work_of(one.model, ()), {"valid", "carried"}
    assert vacuity_of_part(work, ViolationSearch(one.model), names, 600, effort="z3 only") == ()
    assert attempts
    assert not any(attempt.is_model_based for attempt in attempts)


@pytest.mark.slow
def test_a_dead_handler_is_an_error_when_one_property_is_selected():
    added = "    on request Both(v) when v = Low and v = High: pass\nrequest Both(v: Bit)\nsafety"
    _, report = verified(relay("Bit").replace("safety", added), only=("carried",))
    assert (report.status, report.abstracted) == ("unreachable handler", True)


@pytest.mark.ci
def test_a_random_execution_shows_that_a_liveness_claim_is_not_vacuous(monkeypatch):
    monkeypatch.setattr(ViolationSearch, "find_violation", None)
    _, report = verified(LIVE.format("v in N.got"), vacuity=False)
    assert report.eventualities[0].status == "proved"
