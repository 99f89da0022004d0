"""`read_state` of an adapter, in `check-adapter` and in `accordant state`; and the check's plan."""

import asyncio
import json
import re
from collections import Counter
from functools import cache
from itertools import cycle
from random import Random
from types import SimpleNamespace

import accordant
import pytest
from accordant.conformance.sequential import cloned
from accordant.pipeline.files.modules import emitted, module_of
from accordant.testing.adapters.arguments import Names, Supply
from accordant.testing.adapters.history import Unexplained, check_calls
from accordant.testing.adapters.judges import Basis, Finding, SharedJudge
from accordant.testing.adapters.plan import Plan
from accordant.testing.adapters.snapshots import Comparison
from accordant.testing.adapters.trials import Look, Made, Trial
from accordant.testing.adapters.verdicts import why_unknown
from accordant_runtime.history.operation import Operation
from accordant_runtime.membership import make_cluster
from accordant_runtime.services.declaration import Declaration

from tests.command.running import run
from tests.compiling import compile_text
from tests.services.checked import HERE

HEAD = """protocol Kinds
opaque Key
request Go(key: Key)
"""

SEPARATE = """
service S:
    credit: map Key to int = 5
    pairs: map Key to map int to int = 7
    tags: map Key to set bool = {true}
    lists: map Key to list Key
    seen: set Key
    operation spend(key: Key, seat: int): int:
        credit[key] -= 1
        pairs[key][seat] += 1
        tags[key] += false
        lists[key] += [key]
        seen += key
        return credit[key]
    operation refill(key: Key, amount: int): credit[key] := amount + 3
role R:
    async on request Go(key):
        await S.spend(key, 1)
        await S.refill(key, 2)
"""

SHARED = """clocks drift 1 percent
service S:
    log: list Key
    due: map Key to int
    owner: option Key
    operation take(key: Key): bool:
        if owner is some: return false
        owner := some key
        due[key] := now + 100
        return true
    operation give(key: Key):
        let receipt = fresh Key
        if owner = some key:
            owner := none
            log += [receipt]
role R:
    async on request Go(key):
        await S.take(key)
        await S.give(key)
"""

QUEUE = """
service S:
    open: set Key
    rank: map Key to int
    operation add(key: Key, priority: int):
        open += key
        rank[key] := priority
    operation peek(): option Key = first key in open by rank[key]
role R:
    async on request Go(key):
        await S.add(key, 1)
        await S.peek()
"""


@cache
def declared(text):
    module = module_of(compile_text(text if text.startswith("protocol") else HEAD + text).protocol)
    [name] = module.SERVICES
    return Declaration(module, name, make_cluster(module))


class InMemory:
    """Runs the generated code. `shown` makes the result of `read_state` from the variables."""

    def __init__(self, declaration, shown=lambda variables: variables):
        self.declaration, self.shown = declaration, shown
        self.code, self.now, self.random = declaration.code(), 1000, Random(0)

    def __getattr__(self, name):
        if name not in self.declaration.operations:
            raise AttributeError(name)

        async def method(*arguments):
            await asyncio.sleep(0)
            self.now += self.random.choice((0, 1, 400))
            self.code = cloned(self.code)
            return self.declaration.run(self.code, name, arguments, now=self.now).result

        return method

    async def read_state(self):
        return self.shown({name: getattr(self.code, name) for name in self.code.VARIABLES})


def check(text, adapter, **options):
    return accordant.check_adapter(declared(text).module, "S", adapter, rounds=4, **options)


@pytest.mark.ci
@pytest.mark.slow(only=["shared"])
@pytest.mark.parametrize("text", [SEPARATE, SHARED], ids=["separate", "shared"])
def test_the_check_begins_from_existing_rows(text):
    adapter = InMemory(declared(text))
    for seed in range(2):
        result = check(text, adapter, seed=seed)
        assert result.ok, result.text
        assert (result.data["start_read"], result.data["unseen"]) == (True, [])
        assert result.data["compared"] == [*declared(text).variables]


@pytest.mark.ci
def test_an_entry_with_its_initial_value_may_be_left_out_or_listed():
    def shown(variables):
        credit = {key: value for key, value in variables["credit"].items() if value != 5}
        return variables | {"credit": credit | {f"other{len(credit)}": 5}}

    assert check(SEPARATE, InMemory(declared(SEPARATE), shown)).ok


@pytest.mark.ci
@pytest.mark.parametrize(
    ("text", "variable", "value"),
    [(SEPARATE, "pairs", {}), (SEPARATE, "seen", set()), (SHARED, "log", [])],
    ids=["map", "set", "list"],
)
def test_a_write_that_no_result_shows_is_missed_only_without_its_variable(text, variable, value):
    wrong = InMemory(declared(text), lambda variables: variables | {variable: value})
    result = check(text, wrong)
    assert (result.status, variable in result.data["steps"][-1]) == ("violation", True)
    hiding = InMemory(declared(text), lambda all: {n: all[n] for n in all if n != variable})
    result = check(text, hiding)
    assert result.ok, result.text
    assert f"comparing {variable} (return it from read_state)" in result.text.splitlines()[-1]


@pytest.mark.ci
def test_values_that_come_again_are_no_violation():
    values = {"Key": cycle("abcd").__next__}
    result = check(SEPARATE, InMemory(declared(SEPARATE)), values=values)
    assert result.ok, result.text


@pytest.mark.ci
@pytest.mark.parametrize(
    ("state", "message"),
    [
        ([], "must return a dict whose keys are some of the variables: credit, "),
        ({"credits": {}}, "must return a dict"),
        ({"credit": {"a": "hunter2"}}, "a value for `credit` that is not of the declared type"),
        ({"seen": "hunter2"}, "a value for `seen`"),
        ({"pairs": {"a": 1}}, "a value for `pairs`"),
    ],
)
def test_a_state_of_the_wrong_type_is_refused(state, message):
    with pytest.raises(accordant.UsageError, match=message) as refusal:
        check(SEPARATE, InMemory(declared(SEPARATE), lambda _: state))
    assert "hunter2" not in str(refusal.value)


@pytest.mark.ci
def test_a_state_that_can_no_longer_be_read_is_no_pass():
    def shown(variables):
        if variables["seen"]:
            raise OSError
        return variables

    assert check(SEPARATE, InMemory(declared(SEPARATE), shown)).data["reason"] == "unread"


@pytest.mark.parametrize(("answer", "is_legal"), [("a", True), ("b", True), ("c", False)])
def test_first_may_choose_any_of_the_least(answer, is_legal):
    arguments = [("a", 1), ("b", 1), ("c", 2)]
    calls = [Operation("c", "add", one, 2 * n, 2 * n + 1) for n, one in enumerate(arguments)]
    calls.append(Operation("c", "peek", (), 10, 11, answer))
    assert (check_calls(declared(QUEUE), calls) is None) == is_legal


@pytest.mark.ci
@pytest.mark.parametrize(
    ("best", "ranks"),
    [("max", (2, 2, 1)), ("min", (1, 1, 2))],
    ids=["max", "min"],
)
def test_min_and_max_may_choose_any_of_the_best(best, ranks):
    peek = f"peek(other: Key): Key = {best}(open, key=lambda key: rank[key], default=other)"
    text = QUEUE.replace("peek(): option Key = first key in open by rank[key]", peek)
    declaration = declared(text.replace("S.peek()", "S.peek(key)"))
    calls = [Operation("c", "peek", ("d",), 0, 1, "d")]
    for n, one in enumerate(zip("abc", ranks, strict=True), 1):
        calls.append(Operation("c", "add", one, 2 * n, 2 * n + 1))
    for answer in "abc":
        last = Operation("c", "peek", ("d",), 10, 11, answer)
        assert (check_calls(declaration, [*calls, last]) is None) == (answer != "c")


@pytest.mark.parametrize("is_settled", [False, True])
def test_cut_calls_may_all_land_late_unless_their_connections_have_ended(is_settled):
    declaration = declared((HERE / "tickets.accord").read_text())
    comparison = Comparison(declaration, ("issued", "tickets"), {})
    judge = SharedJudge(Basis(comparison, {("issued",): 0}, False, 100_000))

    def begin(*cut):
        return Trial("fault1", Names(declaration, Supply({})), cut={*cut}, is_settled=is_settled)

    for time, customer in ((10, "a"), (20, "b")):
        trial = begin(time)
        unchanged = Look(trial, "c", time + 1, time + 2, {}, Counter(), True)
        cut = Made(trial, Operation("c", "issue", (customer,), time))
        assert judge.take([cut, unchanged]) is None
    finding = judge.take([Made(begin(), Operation("c", "issue", ("c",), 30, 31, 3))])
    assert (finding is not None) == is_settled


@pytest.mark.ci
def test_bytes_in_place_of_text_are_named():
    def shown(variables):
        return variables | {"seen": {key.encode() for key in variables["seen"]}}

    result = check(SEPARATE, InMemory(declared(SEPARATE), shown))
    assert re.search(r"read_state has returned b'key-\w+' \(bytes\), .* \(str\)", result.text)
    assert "outputs" not in result.text


@pytest.mark.ci
def test_a_schedule_that_depends_on_chance_says_so():
    class Racy(InMemory):
        async def refill(self, key, amount):
            before = self.code
            await asyncio.sleep(0)
            self.code = cloned(before)
            self.declaration.run(self.code, "refill", (key, amount))

    result = check(SEPARATE, Racy(declared(SEPARATE)))
    assert "depends on chance" in result.text.splitlines()[-2]
    again = check(SEPARATE, InMemory(declared(SEPARATE)), schedule=result.data["schedule"])
    assert "that chance did not bring" in again.text
    assert "outputs" not in again.text


def test_what_a_failed_opening_has_left_is_no_violation():
    finding = Finding(None, Unexplained((), ()))
    declaration = declared((HERE / "tickets.accord").read_text())
    session = SimpleNamespace(variables=(), declaration=declaration, is_separate=False)
    ran = SimpleNamespace(finding=finding, session=session, has_opened=True)
    for has_leftovers, reason in ((False, None), (True, "leftovers")):
        assert (
            why_unknown(SimpleNamespace(run=ran, makers={}, has_leftovers=has_leftovers)) == reason
        )


@pytest.mark.ci
def test_the_declaration_chooses_races_of_calls_that_share_a_row():
    plan = Plan(declared((HERE / "stock.accord").read_text()), 0)
    assert plan.is_separate
    racing = [case.calls for case in plan.races if all(case.effects)]
    pairs = {(first.operation, second.operation) for first, second in racing}
    assert {("confirm", "release"), ("release", "confirm"), ("restock", "release")} <= pairs
    assert ("confirm", "restock") not in pairs
    orders = [
        (a.arguments, b.arguments) for a, b in racing if a.operation == b.operation == "reserve"
    ]
    assert any(a[0] == b[0] and a[1] != b[1] for a, b in orders)


class Rows:
    state = {"open": ["b", "a"], "rank": {"a": 2}}

    def __init__(self, node):
        self.add = self.peek = lambda *_: None

    def read_state(self):
        return self.state


class Partial(Rows):
    state = {"open": []}


class Blind(Rows):
    read_state = None


def test_the_command_state_reads_through_an_adapter():
    with emitted(compile_text(HEAD + QUEUE).protocol) as module:
        whole, partial, blind = (
            run("state", module, "S", f"python:{__name__}:{one.__name__}")
            for one in (Rows, Partial, Blind)
        )
    assert [[*json.loads(line).values()] for line in whole.out.splitlines()] == [
        ["open", ["a"], True],
        ["open", ["b"], True],
        ["rank", ["a"], 2],
    ]
    assert (partial.code, partial.out, "leaves out rank" in partial.err) == (2, "", True)
    assert (blind.code, "give it a method `read_state()`" in blind.err) == (2, True)
