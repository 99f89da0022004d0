"""`check-adapter`: right and wrong adapters, and histories whose verdicts are known."""

import asyncio
import json
import time
from collections import Counter
from functools import cache, partial
from itertools import count
from random import Random
from types import SimpleNamespace

import accordant
import pytest
from accordant.conformance.sequential import cloned
from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.pipeline.files.modules import module_of
from accordant.testing.adapters.history import OUTPUTS, check_calls
from accordant_runtime.history.operation import Operation
from accordant_runtime.membership import make_cluster
from accordant_runtime.services.declaration import Declaration

from examples.jobs.stand_in import payment_server
from generated import bucket_log, job_queue, table_commit
from generated.job_queue import Charged, Outcome
from tests.command.running import run
from tests.job_queue.versions import first_queue
from tests.manual import ROOT, blocks


class Store:
    """A bucket in memory. With `atomic` off, a put tests and then writes."""

    def __init__(self, objects, atomic, node):
        self.objects, self.atomic = objects, atomic

    async def get(self, key):
        await asyncio.sleep(0)
        return self.objects.get(key)

    async def put_if_absent(self, key, value):
        is_absent = key not in self.objects
        await asyncio.sleep(0)
        if key not in self.objects if self.atomic else is_absent:
            self.objects[key] = value
            return True
        return False

    async def delete(self, key):
        await asyncio.sleep(0)
        self.objects.pop(key, None)


class Bank:
    """Pays each idempotency key once. It loses some requests and answers, and delays others."""

    def __init__(self, ledger, key, faults, node):
        self.ledger, self.key, self.faults, self.node = ledger, key, faults, node
        self.random = Random(node)

    async def charge(self, job):
        await asyncio.sleep(0)
        pay = partial(self.ledger.setdefault, self.key.format(job=job, node=self.node), job)
        if self.random.random() < self.faults:
            loop = asyncio.get_running_loop()
            self.random.choice([pay, lambda: None, lambda: loop.call_later(0.003, pay)])()
            raise ConnectionError
        pay()
        return Outcome.PAID

    async def recorded_outputs(self):
        return [Charged(job) for job in self.ledger.values()]


class Queue:
    """The first job queue, on a clock that jumps. Unless `atomic`, a claim reads, then writes."""

    def __init__(self, atomic):
        self.open, self.done, self.attempts = {}, {}, Counter()
        self.atomic, self.now, self.random = atomic, 0, Random(0)

    async def enqueue(self, job):
        await asyncio.sleep(0)
        if job not in self.done:
            self.open.setdefault(job, 0)

    async def claim(self):
        await asyncio.sleep(0)
        self.now += self.random.choice((0, 10, 200))
        if not (free := [job for job, until in self.open.items() if until <= self.now]):
            return None
        attempt = self.attempts[job := self.random.choice(free)] + 1
        if not self.atomic:
            await asyncio.sleep(0)
        self.attempts[job], self.open[job] = attempt, self.now + 500
        return job, attempt

    async def record(self, job, attempt, outcome):
        await asyncio.sleep(0)
        if job in self.open and attempt == self.attempts[job]:
            del self.open[job]
            self.done[job] = outcome

    async def lookup(self, job):
        await asyncio.sleep(0)
        return self.done.get(job)


class Table:
    """A table with plain methods, whose swap is not atomic."""

    version = 0

    def current(self):
        return self.version

    def put(self, file):
        pass

    delete = put

    def swap(self, expected, file):
        if expected != self.version:
            return False
        time.sleep(0.02)
        self.version = expected + 1
        return True


@pytest.mark.ci
@pytest.mark.slow(but=["0"])
@pytest.mark.parametrize("seed", range(5))
def test_a_put_that_tests_and_then_writes_is_caught(seed, accordant_adapter) -> None:
    accordant_adapter(bucket_log, "Log", partial(Store, {}, True), seed=seed, rounds=12)
    result = accordant.check_adapter(bucket_log, "Log", partial(Store, {}, False), seed=seed)
    assert result.status == "violation"
    shown = result.data["history"]
    assert len(shown) <= 14
    assert any("put_if_absent(" in one["text"] and "-> true" in one["text"] for one in shown)


@pytest.mark.ci
@pytest.mark.slow(but=["1-0"])
@pytest.mark.parametrize("faults", [0, 0.15])
@pytest.mark.parametrize("seed", range(3))
def test_a_key_with_the_workers_name_is_caught(seed, faults, accordant_adapter) -> None:
    check = partial(accordant_adapter, job_queue, "Payments", seed=seed, rounds=12)
    assert check(partial(Bank, {"old": "old"}, "{job}", faults)).outputs_compared
    with pytest.raises(pytest.fail.Exception, match=r"(?s)violation: .*new outputs: Charged\(job-"):
        check(partial(Bank, {}, "{node}/{job}", faults))


@pytest.mark.slow
def test_a_service_with_picks_and_a_clock(accordant_adapter) -> None:
    assert "durations" in accordant_adapter(first_queue(), "Database", Queue(True), rounds=8).text
    assert accordant.check_adapter(first_queue(), "Database", Queue(False)).status == "violation"


@pytest.mark.slow
def test_versions_are_fed_back() -> None:
    assert accordant.check_adapter(table_commit, "Table", Table(), rounds=9).status == "violation"


def reason(*arguments, **options):
    result = accordant.check_adapter(*arguments, rounds=3, **options)
    assert result.exit_code == 3
    return result.data["reason"]


@pytest.mark.regression
@pytest.mark.ci
def test_a_run_that_shows_too_little_does_not_pass() -> None:
    class Blocking:
        async def charge(self, job):
            return Outcome.PAID

    class Hanging:
        async def charge(self, job):
            await asyncio.Event().wait()

    class NeverDeletes(Store):
        async def delete(self, key):
            raise NotImplementedError

    class BlockingPut(Store):
        async def put_if_absent(self, key, value):  # between processes, this is a race
            if is_absent := key not in self.objects:
                self.objects[key] = value
            return is_absent

    assert reason(job_queue, "Payments", Blocking()) == "sequential"
    assert reason(bucket_log, "Log", partial(BlockingPut, {}, False)) == "sequential"
    assert reason(job_queue, "Payments", Hanging(), call_timeout=0.001) == "unanswered"
    assert reason(job_queue, "Payments", Hanging(), timeout=0.01) == "time"
    assert reason(bucket_log, "Log", partial(NeverDeletes, {}, True)) == "unanswered"
    assert reason(bucket_log, "Log", partial(Store, {}, True), search=2) == "search"


@pytest.mark.ci
def test_data_of_an_earlier_run_is_no_violation() -> None:
    bucket, table = partial(Store, {}, True), Table()
    for _ in range(2):
        assert accordant.check_adapter(bucket_log, "Log", bucket, rounds=3).ok
    table.version = 7
    assert reason(table_commit, "Table", table) == "start"


NOTES = """protocol Notes
opaque Key
request Go(key: Key)

service Board:
    keys: set Key
    marks: set Key
    operation put(key: Key): keys += key
    operation mark(key: Key): marks += key
    operation has(key: Key): bool = key in keys

role Client:
    async on request Go(key) by key:
        await Board.put(key)
        await Board.mark(key)
"""


class Idle:
    """An adapter that does nothing."""

    def __init__(self, node):
        pass

    async def put(self, key):
        await asyncio.sleep(0)

    mark = put

    def recorded_outputs(self):
        return []


@pytest.mark.regression
@pytest.mark.ci
def test_an_effect_that_nothing_shows_is_not_passed_silently() -> None:
    silent, reading = (
        module_of(compile_source(Source("notes.accord", text)).protocol)
        for text in (NOTES, f"{NOTES}        await Board.has(key)\n")
    )
    assert reason(silent, "Board", Idle) == "silent"
    result = accordant.check_adapter(reading, "Board", faithful(reading, "Board", 0), rounds=6)
    assert (result.ok, result.data["unseen"]) == (True, ["mark"])
    assert "the effect of mark" in result.text


def test_the_user_can_make_the_opaque_values(accordant_adapter) -> None:
    ledger, numbers = {}, count()
    bank, values = partial(Bank, ledger, "{job[id]}", 0), {"Job": lambda: {"id": next(numbers)}}
    accordant_adapter(job_queue, "Payments", bank, rounds=2, values=values)
    assert {"id": 0} in ledger.values()
    with pytest.raises(accordant.UsageError, match="'Job'"):
        accordant_adapter(job_queue, "Payments", bank, values={"Jobs": str})


right, wrong = partial(Bank, {}, "{job}", 0), partial(Bank, {}, "{node}{job}", 0)


@pytest.mark.slow
def test_the_command() -> None:
    command = partial(run, "check-adapter", job_queue.__file__, "--rounds", "3")
    passed = command("Payments", f"python:{__name__}:right")
    assert (passed.code, "not a proof" in passed.out) == (0, True)
    assert "separate processes (the adapter keeps its state in memory" in passed.out
    failed = command("Payments", f"python:{__name__}:wrong", "--json")
    assert (failed.code, json.loads(failed.out)["status"]) == (1, "violation")
    for service, place in [("Payments", "mysql://a:hunter2@b"), ("x://a:hunter2@b", "Payments")]:
        refused = command(service, place)
        assert (refused.code, "hunter2" in refused.out + refused.err) == (2, False)


SPEC = """protocol Mixed
clocks drift 1 percent
opaque Id
request Go
output Tossed(heads: bool)

service S:
    ids: set Id
    coin: bool
    until: int

    operation mint():
        let id = fresh Id
        ids += id
    operation ids_(): set Id = ids
    operation add(id: Id): ids += id
    operation toss():
        pick side in {true, false}
        coin := side
        output Tossed(side)
    operation look(): bool = coin
    operation lease(): until := now + 100
    operation held(): bool = now < until
    operation must(): assert coin
    operation time(): int = now
    operation second(): int = now // 1000

role Client:
    async on request Go:
        await S.mint()
        let ids = await S.ids_()
        for id in ids: await S.add(id)
        await S.toss()
        await S.look()
        await S.lease()
        await S.held()
        await S.must()
        await S.time()
        await S.second()
"""


@cache
def mixed():
    module = module_of(compile_source(Source("mixed.accord", SPEC)).protocol)
    return Declaration(module, "S", make_cluster(module))


@pytest.mark.ci
@pytest.mark.slow(
    only=[
        "mint; ids_={'a'}; mint; ids_={'a'}-illegal",
        "mint; mint; look=False; ids_={'a','b'}-legal",
    ]
)
@pytest.mark.parametrize(
    ("history", "verdict"),
    [
        ("mint; mint; look=False; ids_={'a','b'}", "legal"),
        ("mint; ids_={'a'}; mint; ids_={'a'}", "illegal"),
        ("mint; ids_={'a','b'}", "illegal"),
        ("add:'a'; mint; ids_={'a'}", "illegal"),
        ("toss; look=True; look=True; toss; look=False", "legal"),
        ("toss; look=True; look=False", "illegal"),
        ("toss?; look=False; held=False; look=False; look=True", "legal"),
        ("toss?; look=True; toss; look=False; look=True", "illegal"),
        ("look=True; toss?", "illegal"),
        ("toss; toss; outputs=[False,True]; look=True; outputs=[]", "legal"),
        ("toss; outputs=[False]; look=True", "illegal"),
        ("toss; outputs=[]", "illegal"),
        ("toss?; outputs=[]; outputs=[True]", "legal"),
        ("lease; held=True; held=False; lease; held=True", "legal"),
        ("lease; held=False", "legal"),
        ("lease; held=False; held=True", "illegal"),
        ("held=True", "illegal"),
        ("time=5; time=5; time=900", "legal"),
        ("time=5; time=4", "illegal"),
        ("toss; must; look=True", "legal"),
        ("must", "assert"),
        ("second=1", "clock"),
    ],
)
def test_choices_clocks_and_unknown_outcomes(history, verdict) -> None:
    declaration, calls = mixed(), []
    for index, text in enumerate(history.split("; ")):
        call, _, written = text.rstrip("?").partition("=")
        name, _, argument = call.partition(":")
        result = eval(written or "None")
        if name == "outputs":
            name, result = OUTPUTS, tuple(map(declaration.module.Tossed, result))
        result = frozenset(result) if isinstance(result, set) else result
        end, arguments = (
            None if "?" in text else 2 * index + 1,
            (eval(argument),) if argument else (),
        )
        calls.append(Operation("c", name, arguments, 2 * index, end, result))
    found = check_calls(declaration, calls)
    assert ("legal" if found is None else found.reason or "illegal") == verdict


PROVIDER = """
import os
from types import SimpleNamespace
from examples.jobs.payments import HttpPayments

def connect_to_provider(retries):
    async def charge(order, idempotency_key):
        return await HttpPayments(os.environ["PROVIDER"]).charge(idempotency_key) is Outcome.PAID

    return SimpleNamespace(charge=charge)
"""


@pytest.mark.slow
def test_the_manuals_adapter(accordant_adapter, monkeypatch, tmp_path) -> None:
    adapter, test = blocks("docs/backend/adapters.md", "python")
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop/payments.py").write_text(adapter + PROVIDER)
    names, results = {}, []
    exec(test, names)
    monkeypatch.chdir(ROOT)
    monkeypatch.syspath_prepend(tmp_path)

    def check(*arguments, **options):
        results.append(accordant_adapter(*arguments, **options, rounds=2, stall=0.01))

    with payment_server(tmp_path / "bank.db") as url:
        monkeypatch.setenv("PROVIDER", url)
        names["test_payments"](check, url)
    assert (results[0].data["processes"], results[0].data["cut"] > 0) == (2, True)


def faithful(module, service, seed):
    """Return an adapter that runs the generated code, with random choices, times and faults."""
    declaration, random = Declaration(module, service, make_cluster(module)), Random(seed)
    state = SimpleNamespace(code=declaration.code(), now=0, outputs=[])

    def apply(name, arguments):
        code, state.now = cloned(state.code), state.now + random.choice((0, 1, 400))
        ran = declaration.run(code, name, arguments, now=state.now, pick=random.choice)
        state.code, state.outputs = code, [*state.outputs, *ran.outputs]
        return ran.result

    async def method(name, *arguments):
        await asyncio.sleep(0)
        if random.random() < 0.04:
            asyncio.get_running_loop().call_later(0.002, apply, name, arguments)
            raise ConnectionError
        result = apply(name, arguments)
        await asyncio.sleep(0)
        return result

    methods = {name: partial(method, name) for name in declaration.operations}
    return SimpleNamespace(**methods, recorded_outputs=lambda: state.outputs)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("module", "service"), [(table_commit, "Table"), (job_queue, "Payments"), (bucket_log, "Log")]
)
def test_the_declaration_itself_passes_with_late_calls(module, service, accordant_adapter) -> None:
    accordant_adapter(module, service, faithful(module, service, 0), rounds=10)
