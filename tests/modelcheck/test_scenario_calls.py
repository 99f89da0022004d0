"""A scenario's step about a call matches each `await` of its operation."""

import pytest
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.scenarios.check import decide
from accordant.verdict import Impossible, Reachable

from tests.compiling import model_of

SPEC = """protocol Calls
opaque Key
opaque Shard
request Twice
request Keyed(k: Key)
request Inlined
request Looped
request Grouped(g: Shard)
output Done
service Db:
    last: int
    operation store(n: int): last := n
service Part by Shard:
    marked: bool
    operation mark(): marked := true
role Other:
    async on request Twice:
        await Db.store(7)
        await Db.store(8)
        output Done
role Client:
    async procedure put(n: int): await Db.store(n)
    async on request Twice:
        await Db.store(1)
        await Db.store(2)
        output Done
    async on request Keyed(k) by k:
        await Db.store(3)
        output Done
    async on request Inlined:
        await put(4)
        await put(5)
        output Done
    async on request Looped:
        while true: await Db.store(6)
    async on request Grouped(g):
        await Part[g].mark()
        await Part[g].mark()
        output Done
scenario run:
    with c: Client, o: Other
"""


def verdict(steps: list[str], expectation: str) -> object:
    lines = (*steps, f"expect {expectation}")
    model = model_of(SPEC + "".join(f"    {line}\n" for line in lines))
    return confirmed(model, decide(model, model.scenarios[0], 60).verdict)


def whole(*calls: str) -> list[str]:
    return [f"{call} {event}" for call in calls for event in ("runs", "answered")]


DONE = "output Done"
HAPPEN = {
    "second": (["c: request Twice", *whole("c: Db.store", "c: Db.store")], DONE),
    "numbered": (["c: request Twice", *whole("c: Db.store", "c: Db.store_2")], DONE),
    "keyed": (["c: request Keyed(k)", *whole("c: Db.store(n)")], f"{DONE} and n = 3"),
    "inlined": (["c: request Inlined", *whole("c: Db.store(4)", "c: Db.store(5)")], DONE),
    "loop": (["c: request Looped", *whole("c: Db.store", "c: Db.store")], "Db.last = 6"),
    "role": (["o: request Twice", *whole("o: Db.store", "o: Db.store")], DONE),
    "group": (["c: request Grouped(g)", *whole("c: Part[g].mark", "c: Part[g].mark")], DONE),
    "late": (
        ["c: request Keyed(k)", *(f"c: Db.store(3) {e}" for e in ("delayed", "unknown", "lands"))],
        "Db.last = 3",
    ),
    "either": (["c: request Twice", "c: request Keyed(k)", "c: Db.store runs"], "Db.last = 3"),
}


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(("steps", "expectation"), HAPPEN.values(), ids=HAPPEN.keys())
def test_a_call_matches_any_await(steps: list[str], expectation: str) -> None:
    assert isinstance(verdict(steps, expectation), Reachable)


@pytest.mark.ci
@pytest.mark.parametrize("call", ["c: Db.store_2(1)", "c: Db.store(2)", "o: Db.store(1)"])
def test_a_number_the_arguments_and_the_caller_still_select(call: str) -> None:
    assert isinstance(verdict(["c: request Twice", f"{call} runs"], "true"), Impossible)
