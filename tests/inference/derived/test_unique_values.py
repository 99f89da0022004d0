"""Specs whose proofs rest on values that are handed out once, and their false twins."""

import accordant
import pytest
from accordant.deadline import Deadline
from accordant.inference.derived.derivation import further

from tests.compiling import compile_text
from tests.inference.derived.specs import GUARD
from tests.inference.derived.test_derived import HERE, derived, is_proved
from tests.upgrade.verified import edited


def spec(name, *edits):
    return edited((HERE / f"{name}.accord").read_text(), *edits)


NUMBERS = spec("counter_values_are_unique")
LAUNCHING = spec("task_launched_once")
LAUNCHED_BY_NAME = spec(
    "task_launched_once",
    ("counter Attempt\nrequest Schedule", "opaque Attempt\nrequest Schedule(attempt: Attempt)"),
    ("next: Attempt", "launched: set Attempt"),
    ("on request Schedule:", "on request Schedule(attempt) when attempt not in launched:"),
    ("Launch(next)", "Launch(attempt)"),
    ("next += 1", "launched += attempt"),
)
INTEGERS = NUMBERS.replace("counter Number\n", "").replace(": Number", ": int")

SMALL = {
    "a counter": (NUMBERS, ("await Db.insert(number)", "await Db.insert(number) until answered")),
    "a numbered message": (LAUNCHING, (" at most once", "")),
    "a message with a new key": (LAUNCHED_BY_NAME, (" when attempt not in launched", "")),
    "an outbox": (
        spec("outbox"),
        (
            "await Db.place(id, item) until answered",
            "await Db.place(id, item)\n"
            "        let b = ask substitute()\n"
            "        await Db.place(id, b)",
        ),
    ),
}
LARGE = {
    "an integer counter": (INTEGERS, ("last += 1", "last += 0")),
    "a numbered message in a queue": (
        edited(LAUNCHING, ("at most once", "fifo")),
        ("next += 1", "pass"),
    ),
    "a row lock": (spec("stock_outline"), ("on_hand - level.allocated <", "on_hand <")),
    "files under fresh names": (spec("mapreduce"), ("if not won: await", "await")),
    "stamped objects": (spec("live_objects"), ("last += 1", "pass")),
}
CASES = SMALL | LARGE


@pytest.mark.parametrize(
    "name", [*SMALL, *(pytest.param(name, marks=pytest.mark.slow) for name in LARGE)]
)
def test_it_is_proved_with_derived_lemmas(name):
    assert is_proved(derived(CASES[name][0]))


@pytest.mark.slow
@pytest.mark.parametrize("name", CASES)
def test_it_is_refuted_without_its_guard(name, tmp_path):
    path = tmp_path / "p.accord"
    path.write_text(edited(*CASES[name]))
    assert accordant.verify(path, jobs=1, infer=False, cache=False).status == "refuted"


def test_code_that_hands_out_no_values_gets_no_further_candidates():
    assert not further(compile_text(GUARD).model, Deadline(None), [])
