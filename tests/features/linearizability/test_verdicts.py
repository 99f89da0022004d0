"""What `verify`, `build` and `explore` say of a `linearizable` property."""

import re
from pathlib import Path
from typing import Any

import accordant
import pytest
from accordant import VerifyResult
from accordant.emit import emit
from accordant.frontend import compile_file
from accordant.model.assumptions import statements
from accordant.modelcheck.instances.enumeration import operation_scopes
from accordant.modelcheck.linearizability.check import decide
from accordant.verdict import Reachable, Unknown

from tests.compiling import model_of

SPECS = Path(__file__).parent / "specs"

LOCAL = """protocol Local
opaque Value
request Write(value: Value)
request Read
output Written
output Found(value: option Value)

object Register:
    value: option Value
    on request Write(new):
        value := some new
        output Written
    on request Read: output Found(value)

linearizable atomic: Register

role Node single:
    durable value: option Value
    on request Write(new):
        value := some new
        output Written
    on request Read:
        output Found(value)
"""
WRITE, READ = "        output Written\n    on request Read:\n", "        output Found(value)\n"
MARKED = LOCAL.replace(WRITE, f"        linearize\n{WRITE}").replace(
    READ, f"        linearize\n{READ}"
)


def saved(folder: Path, text: str) -> Path:
    path = folder / "spec.accord"
    path.write_text(text, "utf-8")
    return path


def verified(spec: Path, proofs: Path, **options: Any) -> tuple[VerifyResult, Any]:
    result = accordant.verify(spec, jobs=1, cache=proofs, **options)
    (entry,) = result.data["linearizabilities"]
    assert result.claim("atomic").status == entry["status"]
    return result, entry


def changed(name: str, old: str, new: str) -> str:
    text = (SPECS / f"{name}.accord").read_text("utf-8")
    assert old in text
    return text.replace(old, new).partition("\ninvariant")[0]


@pytest.mark.slow
def test_without_marks_it_holds_in_named_instances(tmp_path: Path, proofs: Path) -> None:
    result, entry = verified(saved(tmp_path, LOCAL), proofs)
    assert (result.status, entry["status"]) == ("as expected", "holds")
    assert entry["method"] == "model checking"
    assert [one["sizes"] for one in entry["instances"]] == [
        "1 Node, 2 Value, 2 operations",
        "1 Node, 2 Value, 3 operations",
    ]
    assert "is not proved, only model checked" in result.text.splitlines()[-1]
    assert accordant.build(tmp_path / "spec.accord", output=tmp_path, cache=proofs).proved


@pytest.mark.ci
def test_marks_prove_it_with_inferred_invariants(tmp_path: Path, proofs: Path) -> None:
    result, entry = verified(saved(tmp_path, MARKED), proofs)
    assert (result.status, entry["status"]) == ("proved", "proved")
    assert entry["method"] == "linearization points"
    assert result.data["inferred"]
    assert "proved by its linearization points" in result.text
    assert "linearization points" in result.html()


@pytest.mark.slow
def test_marks_without_their_invariant_do_not_pass(tmp_path: Path, proofs: Path) -> None:
    result, entry = verified(saved(tmp_path, MARKED), proofs, infer=False, search=20)
    assert (result.status, entry["status"]) == ("not inductive", "holds")
    assert "Node.on_request_read does not preserve atomic" in result.text
    assert "<failure" in result.junit()


@pytest.mark.slow
def test_a_missing_mark_falls_back_on_model_checking(tmp_path: Path, proofs: Path) -> None:
    spec = saved(tmp_path, LOCAL.replace(READ, f"        linearize\n{READ}"))
    result, entry = verified(spec, proofs)
    assert (result.status, entry["status"]) == ("as expected", "holds")
    assert entry["marks"]["status"] == "refuted"
    assert "a mark is misplaced or missing" in result.text
    assert "misplaced" in result.html()
    assert result.counterexample is None
    assert accordant.build(spec, output=tmp_path, cache=proofs).status == "written"


SECOND_OBJECT = """    durable count: int
    on request Count: count += 1
    on request Ask:
        if CONDITION: linearize
        output Said
request Count
request Ask
output Said
object Echo:
    on request Ask: output Said
linearizable echoes: Echo
"""


@pytest.mark.regression(only=["count < 14-refuted"])
@pytest.mark.slow(only=["count >= 0-proved"])
@pytest.mark.ci
@pytest.mark.parametrize(
    ("condition", "marks"), [("count < 14", "refuted"), ("count >= 0", "proved")]
)
def test_a_misplaced_mark_leaves_the_marks_of_another_object_their_verdict(
    condition: str, marks: str, tmp_path: Path, proofs: Path
) -> None:
    text = LOCAL.replace(READ, f"        linearize\n{READ}")
    spec = saved(tmp_path, text + SECOND_OBJECT.replace("CONDITION", condition))
    result = accordant.verify(spec, jobs=1, cache=proofs)
    assert result.exit_code == 0
    found = [entry["marks"]["status"] for entry in result.data["linearizabilities"]]
    assert found == ["refuted", marks]


@pytest.mark.ci
@pytest.mark.slow(only=["marked"])
@pytest.mark.parametrize("text", [LOCAL, MARKED], ids=["unmarked", "marked"])
def test_a_write_that_a_crash_loses_refutes_it(text: str, tmp_path: Path, proofs: Path) -> None:
    spec = saved(tmp_path, text.replace("durable value", "value"))
    result, entry = verified(spec, proofs)
    assert (result.status, entry["status"]) == ("refuted", "refuted")
    assert [(one["output"], one["answered"]) for one in entry["history"]] == [
        ("Written", 1),
        ("Found(none)", 3),
    ]
    assert "n1: Read -> Found(none) in step 3" in result.text
    assert "Not linearizable" in result.html()
    with pytest.raises(accordant.SpecError):
        accordant.build(spec, output=tmp_path, cache=proofs)


def test_the_check_of_all_histories_finds_the_lost_write_by_itself() -> None:
    """In `verify` the random search comes first, but a pass rests on this check."""
    model = model_of(LOCAL.replace("durable value", "value"))
    assert isinstance(decide(model, model.linearizabilities[0], 60.0, 100_000), Reachable)


@pytest.mark.ci
def test_a_scenario_can_lead_to_the_violation(tmp_path: Path, proofs: Path) -> None:
    steps = ["request Write(v)", "request Read", "request Read", "crash", "request Read"]
    scenario = "".join(f"    Node: {step}\n" for step in steps)
    text = f"{LOCAL.replace('durable value', 'value')}scenario lost:\n{scenario}"
    result, entry = verified(saved(tmp_path, f"{text}    expect violation of atomic\n"), proofs)
    assert (result.status, result.claim("lost").status) == ("refuted", "happens")
    assert len(entry["history"]) == 4


@pytest.mark.slow
def test_a_protocol_that_never_answers_does_not_pass(tmp_path: Path, proofs: Path) -> None:
    silent = LOCAL.partition("    durable")[0] + "    on request Write(_): pass\n"
    silent += "    ready: bool\n    on request Read:\n        if ready: output Written\n"
    result, entry = verified(saved(tmp_path, silent), proofs)
    assert (result.status, entry["status"]) == ("unknown", "unknown")
    assert "no operation is answered" in entry["reason"]


@pytest.mark.regression
@pytest.mark.ci
def test_an_answer_in_an_incomplete_instance_does_not_count() -> None:
    text = f"""{LOCAL.partition("role Node")[0]}
request Note(a: Node, b: Node, value: Value)
role Node:
    noted: set (Node, Node, Value)
    on request Note(a, b, value) when a != b: noted += (a, b, value)
    on request Write(_):
        if noted != {{}}: output Written
    on request Read: pass
"""
    model = model_of(text)
    (claim,) = model.linearizabilities
    for seconds in (2.0, 10.0, 300.0):  # it searches the large instances for a share of the time
        verdict = decide(model, claim, seconds, 100)
        assert isinstance(verdict, Unknown)
        if "more than" in verdict.reason:
            break
    assert verdict.reason.startswith("more than")  # and not that only `Read` lacks an answer


TRUSTING = f"""{LOCAL.partition("role Node")[0]}
parameter f: 3 * f < total Server
byzantine at most f of Server
message Got(value: option Value)
role Server:
    on start: send Got(none) to Client
role Client single:
    durable reading: bool
    on request Write(_): reading := false
    on request Read: reading := true
    on Got(value) when reading:
        reading := false
        output Found(value)
"""


@pytest.mark.parametrize(
    ("old", "new", "servers"),
    [
        ("", "", [1, 2, 3, 4]),
        ("3 * f <", "2 * f <", [1, 2, 3]),
        ("3 * f <", "f > 0 and 5 * f <", [6]),
        ("byzantine at most f of Server\n", "", [1, 2, 3, 4]),
        ("at most f of", "at most (total Server - 1) // 4 of", [1, 2, 3, 4, 5]),
    ],
)
def test_some_instance_has_each_fault(old: str, new: str, servers: list[int]) -> None:
    model = model_of(TRUSTING.replace(old, new))
    planned = operation_scopes(model, model.linearizabilities[0])
    assert sorted({scope.size("Server") for scope, _ in planned}) == servers


@pytest.mark.regression
@pytest.mark.ci
def test_trusting_one_byzantine_node_is_refuted(tmp_path: Path, proofs: Path) -> None:
    _, entry = verified(saved(tmp_path, TRUSTING), proofs)
    assert entry["status"] == "refuted"
    assert len(entry["execution"]["elements"]["Server"]) == 4


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("text", "said"),
    [
        (LOCAL, "Proved: nothing.\nThe linearizability of `atomic` is model checked in small"),
        (f"{LOCAL}invariant trivial: true\n", "Proved: yes, except for linearizability.\n"),
        (MARKED, "Proved: yes.\n"),
    ],
    ids=["holds", "holds beside a proof", "proved"],
)
def test_a_module_says_what_is_proved(text: str, said: str, tmp_path: Path, proofs: Path) -> None:
    built = accordant.build(saved(tmp_path, text), output=tmp_path, cache=proofs, jobs=1)
    assert said in built.source
    assert f"PROVED: Final = {text != LOCAL}" in built.source


@pytest.mark.ci
def test_a_module_lists_the_assumption_about_identifiers() -> None:
    one = compile_file(SPECS / "key_value.accord")
    (claim,) = one.protocol.linearizables
    module = emit(one.protocol, spec_path="kv.accord", proved=True, assumed=statements(one.model))
    assert f"key_value.accord:{claim.span.line}: clients do not use one" in module


@pytest.mark.slow
def test_a_violation_with_optional_fields_is_replayed(tmp_path: Path, proofs: Path) -> None:
    """Each option is a case for the evaluator, which must not compile every combination."""
    text = """protocol Swapping
opaque Value
request Swap(expected: option Value, new: option Value)
output Swapped(done: bool, before: (bool, option Value))
object Register:
    value: option Value
    on request Swap(expected, new):
        output Swapped(value = expected, (value is none, value))
        if value = expected: value := new
linearizable atomic: Register
role Node single:
    durable value: option Value
    on request Swap(expected, new):
        output Swapped(value = expected, (value is none, value))
        if value = expected and new is not none: value := new
"""
    _, entry = verified(saved(tmp_path, text), proofs)
    assert (entry["status"], len(entry["history"])) == ("refuted", 3)


@pytest.mark.slow
def test_explore_limits_the_operations(tmp_path: Path) -> None:
    spec = saved(tmp_path, LOCAL.replace("durable value", "value"))
    one = accordant.explore(spec, size={"Value": 1, "operations": 1})
    assert (one.status, one.data["operations"]) == ("holds", 1)
    assert "at most 1 operation on Register" in one.text
    two = accordant.explore(spec, size={"Value": 1})
    assert two.violated == "atomic"
    assert "operations on Register" in two.text
    with pytest.raises(accordant.UsageError, match="operations is between 1 and 5"):
        accordant.explore(spec, size={"operations": 6})


@pytest.mark.slow
@pytest.mark.parametrize("name", ["key_value", "queue"])
def test_other_objects_are_proved(name: str, proofs: Path) -> None:
    result, entry = verified(SPECS / f"{name}.accord", proofs, infer=False)
    assert (result.status, entry["status"]) == ("proved", "proved")
    assert ("clients do not use one `id`" in result.text) == (entry["by"] == "id")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["abd", "counter", "tickets"])
def test_it_holds_without_hints(name: str, proofs: Path) -> None:
    result, entry = verified(SPECS / f"{name}.accord", proofs)
    assert (result.status, entry["status"]) == ("as expected", "holds")


@pytest.mark.slow
def test_abd_needs_its_write_back(proofs: Path) -> None:
    result, entry = verified(SPECS / "abd_without_write_back.accord", proofs)
    assert result.status == "refuted"
    assert len(entry["execution"]["elements"]["Replica"]) == 3
    assert [one["output"] for one in entry["history"]] == [None, "Found(some v0)", "Found(none)"]


@pytest.mark.ci
@pytest.mark.slow(but=["retry applied twice"])
@pytest.mark.parametrize(
    ("name", "old", "new", "said"),
    [
        ("key_value", "durable done", "done", r"different answer|some v0\) -> Old\(i0, some v0"),
        ("counter", "Increase(amount: int) at most once", "Increase(amount: int)", r"Count\("),
        ("queue", "output Dequeued(items[0])\n        items := items[1:]\n\n    on",
         "output Dequeued(items[-1])\n        items := items[:-1]\n\n    on", "Dequeue ->"),
        ("tickets", "        if id not in holders:\n", "        if true:\n", r"Seen\("),
    ],
    ids=["forgotten retry", "duplicate", "stack", "retry applied twice"],
)  # fmt: skip
def test_flawed_variants_are_refuted(
    name: str, old: str, new: str, said: str, tmp_path: Path, proofs: Path
) -> None:
    result, entry = verified(saved(tmp_path, changed(name, old, new)), proofs)
    assert (result.status, entry["status"]) == ("refuted", "refuted")
    assert re.search(said, result.text.partition("operations on")[2])
