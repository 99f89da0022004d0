"""A loop marks all waiting reads in one step, which is what ABD needs."""

import accordant
import pytest
from accordant.diagnostics import SpecError
from accordant.finite.steps import successors
from accordant.interpreter import Machine
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.pipeline.checks.interpreted import replay, spec_of
from accordant.verdict import Reachable

from tests.compiling import compile_text
from tests.features.linearizability.test_verdicts import SPECS, saved, verified
from tests.fuzz.liveness import holds_inductively
from tests.fuzz.walks import walks
from tests.inference.derived.test_derived import derived
from tests.upgrade.verified import edited

OBJECT = """protocol Marks
request Write(value: bool)
request Read
output Written
output Found(value: bool)
object Register:
    held: bool
    on request Write(new):
        held := new
        output Written
    on request Read: output Found(held)
linearizable atomic: Register
"""
LOOP = "for reader in Reader: linearize reader"
FETCH = f"""{OBJECT}role Store single never crashes:
    held: bool
    on request Write(new):
        held := new
        linearize
        {LOOP}
        output Written
    on Query: reply Answer(held)
message Query
message Answer(value: bool)
role Reader never crashes:
    asked: bool
    answered: bool
    on request Read when not asked:
        asked := true
        linearize
        send Query to Store
    on Answer(value) when not answered:
        answered := true
        output Found(value)
invariant same: Store.held = Register.held and not invoked Write(_)
invariant in_order:
    forall n: Reader: sent Query from n or sent Answer(_) to n or n.answered implies n.asked
invariant waiting:
    forall n: Reader, v: bool: n.asked and not n.answered implies invoked Read at n
        and (v = Store.held or sent Answer(v) to n implies linearized Found(v) at n)
"""
ABD = (SPECS / "abd_single_writer.accord").read_text("utf-8")


def is_proved(text):
    return holds_inductively(compile_text(text).model.with_marks)


@pytest.mark.slow
def test_one_step_marks_all_waiting_reads():
    assert is_proved(FETCH)


@pytest.mark.slow
@pytest.mark.parametrize(
    "edit",
    [
        (LOOP, "pass"),
        (f"linearize\n        {LOOP}", f"{LOOP}\n        linearize"),
        ("output Found(value)", "output Found(not value)"),
    ],
    ids=["no loop", "the loop before the write", "a wrong answer"],
)
def test_wrong_marks_and_wrong_answers_are_not_proved(edit):
    assert not is_proved(edited(FETCH, edit))


BOTH = f"""{OBJECT}request Sweep
role Node never crashes:
    procedure mark(node: Node): linearize node
    on request Write(_): pass
    on request Read: pass
    on request Sweep: SWEEP
    on request Answer: output Written
request Answer
safety unwritten: not Register.held
safety unread: not linearized Found(_)
"""


@pytest.mark.ci
@pytest.mark.parametrize(
    "loop",
    [
        "for n in Node: linearize n",
        "for n in Node: mark(n)",
        "for n in [self, self]: linearize n",
        "for n in Node:\n            for m in Node + n: linearize m",
    ],
)
def test_a_loop_marks_reads_and_no_update_in_the_model_and_in_the_interpreter(loop):
    spec = compile_text(edited(BOTH, (" SWEEP", f"\n        {loop}")))
    machine = Machine(spec_of(spec))
    properties = successors.machine(spec.model).properties
    read_in_a_loop = False
    for trace in walks(spec.model, 1, 10, steps=6):
        broken = {
            name for name in ("unwritten", "unread") if not properties[name](trace.states[-1])
        }
        assert "unwritten" not in broken
        read_in_a_loop |= "unread" in broken
        for name in ("unwritten", "unread"):
            answer = replay(machine, spec.model, Reachable(name, trace), violates=True)
            assert (answer.status == "confirmed") == (name in broken), answer
    assert read_in_a_loop


@pytest.mark.parametrize(
    ("loop", "said"),
    [
        ("for store in Store: linearize store", "a loop can mark only reads"),
        (
            "for reader in Reader:\n            if not linearized Found(_): linearize reader",
            "the marks of this loop change what is `linearized`",
        ),
        (
            "for reader in Reader:\n            linearize reader\n            output Written",
            "ends an operation that another iteration may mark",
        ),
    ],
)
def test_what_depends_on_an_order_is_an_error(loop, said):
    with pytest.raises(SpecError, match=said):
        compile_text(edited(FETCH, (LOOP, loop)))


@pytest.mark.slow
def test_abd_is_proved_for_any_size_and_rechecked(tmp_path, proofs):
    spec = saved(tmp_path, ABD)
    result, entry = verified(
        spec, proofs, infer=False, timeout=1500, certificate=tmp_path / "abd.cert"
    )
    assert (result.status, entry["method"]) == ("proved", "linearization points")
    assert accordant.check_proof(tmp_path / "abd.cert", spec=spec, jobs=1).exit_code == 0


@pytest.mark.slow
def test_abd_without_its_write_back_is_refuted_in_spite_of_its_marks(tmp_path, proofs):
    text = edited(
        ABD.partition("definition written")[0],
        ("broadcast Store(best_stamp, best_value) to Replica", "send Skip to self"),
        ("on Stored(s) from r when step = WritingBack and s = best_stamp:", "on Skip:"),
        (
            "heard += r\n        if heard includes Majority:\n            step := Idle",
            "if step = WritingBack:\n            step := Idle",
        ),
        ("message Stored", "message Skip at most once\nmessage Stored"),
    )
    result, entry = verified(saved(tmp_path, text), proofs, infer=False, timeout=1500)
    assert (result.status, entry["status"]) == ("refuted", "refuted")


@pytest.mark.slow
def test_abd_is_not_proved_if_a_reader_marks_only_itself(tmp_path, proofs):
    text = edited(
        ABD,
        (
            f"linearize Writer\n                {LOOP}",
            "linearize Writer\n                linearize",
        ),
    )
    result, entry = verified(saved(tmp_path, text), proofs, infer=False, timeout=1500)
    assert "proved" not in (result.status, entry["status"])


ABANDONING = (SPECS / "abd_abandoned_writes.accord").read_text("utf-8")


@pytest.mark.slow
def test_abd_whose_writer_forgets_a_write_is_ordered_by_its_stamps():
    assert derived(ABANDONING).status == "proved"


@pytest.mark.ci
def test_that_order_is_refuted_if_a_read_ignores_newer_answers():
    text = edited(
        ABANDONING.partition("invariant the_writer")[0],
        ("s > best_stamp", "s < best_stamp"),
    )
    model = compile_text(text).model
    (claim,) = (one.name for a in model.actions if a.role == "Reader" for one in a.assertions)
    assert isinstance(ViolationSearch(model).find_violation(claim, 20), Reachable)


FORGETFUL = f"""{OBJECT}message Put(value: bool) at most once
role Writer single never crashes:
    on request Write(new): send Put(new) to Store
role Store single never crashes:
    held: bool
    on Put(new):
        held := new
        linearize Writer
    on request Read:
        linearize
        output Found(held)
"""


@pytest.mark.slow
@pytest.mark.parametrize("mark", ["linearize Writer", "pass"])
def test_the_report_says_when_no_mark_can_cover_an_update(tmp_path, proofs, mark):
    text = edited(FORGETFUL, ("linearize Writer", mark))
    result, entry = verified(saved(tmp_path, text), proofs, infer=False)
    assert entry["method"] == "model checking"
    assert ("abandons a Write" in result.text) == (mark != "pass")
