"""Specs whose proofs rest on values that are handed out once, and their false twins."""

import accordant
import pytest
from accordant.deadline import Deadline
from accordant.inference.derived.analysis.flow import Flow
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
PER_KEY = spec("counter_per_key")
PER_NODE = spec("counter_per_node")
NAMES_PER_NODE = edited(
    PER_NODE,
    ("counter Attempt\nrequest Schedule", "opaque Attempt\nrequest Schedule(attempt: Attempt)"),
    ("next: Attempt", "launched: set Attempt"),
    ("on request Schedule:", "on request Schedule(attempt) when attempt not in launched:"),
    ("Launch(next)", "Launch(attempt)"),
    ("next += 1", "launched += attempt"),
)
PER_NODE_AND_KEY = edited(
    PER_NODE,
    ("next: Attempt", "next: map Executor to Attempt"),
    ("Launch(next)", "Launch(next[executor])"),
    ("next += 1", "next[executor] += 1"),
    ("d: Driver, a", "e: Executor, d: Driver, a"),
    ("true) and output Ended(d, a, false)", "true) at e and output Ended(d, a, false) at e"),
)
PER_COMPUTED_KEY = edited(
    PER_KEY,
    ("request Save(tenant: Tenant)", "opaque User\nrequest Save(user: User)"),
    ("service Db:", "const employer(user: User): Tenant\nservice Db:"),
    ("Save(tenant):", "Save(user):"),
    ("Db.next(tenant)", "Db.next(employer(user))"),
    ("Db.insert(tenant,", "Db.insert(employer(user),"),
)
PER_TASK_KEY = edited(PER_KEY, ("Save(tenant):", "Save(tenant) by tenant:"))
PER_INTEGER = PER_KEY.replace("opaque Tenant\ncounter Number\n", "")
PER_INTEGER = PER_INTEGER.replace("Tenant", "int").replace("Number", "int")
AT_THE_CALLER = edited(
    PER_KEY,
    ("opaque Tenant\n", ""),
    ("Save(tenant: Tenant)", "Save"),
    ("    async on request Save(tenant):", "    durable own: Number\n    async on request Save:"),
    ("let number = await Db.next(tenant)", "own += 1\n        let number = own"),
    ("Db.insert(tenant,", "Db.insert(self,"),
).replace("Tenant", "Server")
ACROSS_KEYS = ("Used(t, n)", "Used(_, n)")

PER_GROUP = edited(
    PER_KEY,
    ("service Db:\n    last: map Tenant to Number", "service Db by Tenant:\n    last: Number"),
    ("next(tenant: Tenant)", "next()"),
    ("last[tenant] += 1\n        return last[tenant]", "last += 1\n        return last"),
    ("tenant: Tenant, number: Number): output Used(tenant,", "number: Number): output Used(self,"),
    ("Db.next(tenant)", "Db[tenant].next()"),
    ("Db.insert(tenant, ", "Db[tenant].insert("),
)

SMALL = {
    "reads of one generation": (spec("generations"), ("generation += 1", "pass")),
    "a counter per key": (PER_KEY, ACROSS_KEYS),
    "a counter per node": (PER_NODE, ("durable next", "next")),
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
    "a counter per group": (PER_GROUP, ACROSS_KEYS),
    "new keys per node": (NAMES_PER_NODE, ("Ended(d, a, false)", "Ended(_, a, false)")),
    "a counter per node and key": (PER_NODE_AND_KEY, ("false) at e", "false)")),
    "a counter per computed key": (PER_COMPUTED_KEY, ACROSS_KEYS),
    "a counter per key of a task": (PER_TASK_KEY, ("last[tenant] += 1", "pass")),
    "an integer per integer key": (PER_INTEGER, ("Db.insert(tenant,", "Db.insert(0,")),
    "a counter per caller": (AT_THE_CALLER, ("durable own", "own")),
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


@pytest.mark.ci
@pytest.mark.slow(but=["a counter per key", "a message with a new key"])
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
    flow = Flow(compile_text(GUARD).model, Deadline(None))
    assert not further(flow, Deadline(None))
