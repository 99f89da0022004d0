"""Inference for lists, maps and unions: what it proves, and that its output can be read back."""

import re
from random import Random

import pytest
from accordant.deadline import Deadline, limited
from accordant.finite.domains.structure import Structure
from accordant.inference.find import find
from accordant.inference.numeric.candidate import GUARDED, PLAIN
from accordant.inference.numeric.frames import Samples
from accordant.inference.numeric.mining import Miner
from accordant.inference.numeric.templates import Templates
from accordant.inference.printing.declare import declarations
from accordant.inference.sampling.walks import Walks

from tests.compiling import ROOT
from tests.inference.patiently import infer
from tests.inference.specimens import smallest
from tests.inference.test_integers import compiled, printed_truths, statuses

pytestmark = pytest.mark.ci

SLOW = [
    "acknowledged",
    "chain",
    "clocks",
    "entries",
    "epochs",
    "operations",
    "partitions",
    "pods",
    "queue",
    "relay",
    "retries",
    "shelves",
    "snapshots",
]
PATHS = {
    path.stem: path
    for folder in ("lists", "unions")
    for path in sorted((ROOT / "tests/inference" / folder).glob("*.accord"))
}


def bodies(found):
    return [" ".join(d.text.split(":", 1)[1].split()) for d in found.invariants]


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=[pytest.mark.slow] * (name in SLOW)) for name in PATHS]
)
def test_it_is_proved_from_safety_alone(name):
    one = compiled(PATHS[name].read_text())
    found = infer(one.model)
    assert found.complete, found.reason
    assert found.invariants
    assert statuses(one, found) == {"proved"}
    if name == "mirror":
        assert bodies(found) == [
            "forall i: int, l: list Command: "
            "sent Batch(i, l) implies i >= 0 and l = Primary.log[i:i + len(l)]"
        ]


@pytest.mark.slow
def test_a_follower_that_takes_any_batch_is_not_proved():
    flawed = PATHS["mirror"].read_text().replace("offset = len(log) and ", "")
    found = find(compiled(flawed).model)
    assert (found.complete, found.reason) == (False, "a random execution violates prefix")


def mined(text):
    model = compiled(text).model
    templates = Templates(model)
    states = Walks(model, smallest(model), templates.literals, 0).states(20, Deadline(None))
    miner = Miner(Samples(templates, states, 0), Deadline(None))
    miner.mine(PLAIN)
    miner.mine(GUARDED)
    return [
        " ".join(declarations(model, [candidate.lemma], set())[-1].text.split())
        for candidate in miner.candidates
    ]


QUEUE = """protocol Queue
record Job(id: int)
request Submit
request Rotate
request Run
role Server single:
    durable next: int
    durable queue: list Job
    durable running: option Job
    on request Submit:
        queue.append(Job(next))
        next += 1
    on request Rotate when queue != []: queue := queue[1:] + [queue[0]]
    on request Run when queue != []:
        running := some queue[0]
        queue := queue[1:]
"""


def test_distinct_integers_of_elements_and_rows_are_candidates():
    distinct = [text for text in mined(QUEUE) if re.search(r"implies \w != \w$", text)]
    assert any(text.count("Server.queue[") == 2 for text in distinct)
    assert any("Server.running = some" in text and "in Server.queue" in text for text in distinct)


@pytest.mark.slow
def test_a_value_taken_from_a_list_keeps_its_provenance():
    text = """protocol Queue
opaque Job
record Item(job: Job, urgent: bool)
request One(job: Job)
request Many(items: list Item)
request Run
role Server single:
    durable ones: list Job
    durable many: list Item
    durable first: option Job
    durable second: option Job
    on request One(job): ones.append(job)
    on request Many(items): many += items
    on request Run when ones != [] and many != []:
        first := some ones[0]
        second := some many[0].job
safety real: forall j: Job:
    (Server.first = some j or j in Server.ones) implies requested One(j)
invariant also: forall items: list Item: requested Many(items) implies len(items) >= 0
"""
    found = mined(text)
    assert any("Server.first = some j implies requested One(j)" in one for one in found)
    assert any(re.search(r"second = some j implies .*Many\(l\) and Item\(j, ", x) for x in found)


@pytest.mark.slow
def test_a_case_without_fields_is_an_element_too():
    text = """protocol Stack
request Push(n: int)
union Op: Pop, Dup, Add(n: int)
request Do(op: Op)
role Machine single:
    durable log: list Op
    durable stack: list int
    on request Push(n): stack.append(n)
    on request Do(op): log.append(op)
safety real: forall op: Op: op in Machine.log implies requested Do(op)
"""
    assert any("Pop in Machine.log implies requested Do(Pop)" in one for one in mined(text))


def test_a_record_with_many_integers_is_mined_in_time():
    fields = ", ".join(f"{name}: int" for name in "abcdefghijkl")
    text = f"""protocol Wide
record Row({fields})
request Add
role Table single:
    durable x: int
    durable y: int
    durable z: int
    durable w: int
    durable v: int
    durable rows: list Row
    on request Add: rows.append(Row({", ".join("x" * 12)}))
"""
    model = compiled(text).model
    templates = Templates(model)
    states = Walks(model, smallest(model), templates.literals, 0).states(1, Deadline(None))
    miner = Miner(Samples(templates, states, 0), Deadline(None))
    limited(20.0, lambda: miner.mine(PLAIN))
    assert miner.candidates


@pytest.mark.slow(but=["len"])
@pytest.mark.parametrize("name", ["len", "is_prefix"])
def test_lemmas_avoid_a_function_that_the_spec_redefines(name):
    text = f"""protocol Copy
opaque Command
function {name}(n: int): int = n
request Add(c: Command)
request Save
role Server single:
    durable log: list Command
    durable saved: list Command
    on request Add(c): log.append(c)
    on request Save: saved := log
"""
    found = mined(text)
    assert not any(f"{name}(" in one for one in found)
    expected = {"len": "is_prefix(Server.saved, Server.log)", "is_prefix": "[:len(Server.saved)]"}
    assert any(expected[name] in one for one in found)
    assert True in round_trip(text)


# --- printing -----------------------------------------------------------------------------------


def scrambled(model, states, random, count):
    """Return states whose variables come from different executions, so that lemmas can fail."""
    found = []
    for state in random.choices(states, k=count):
        alike = [other for other in states if other.carriers == state.carriers]
        relations, functions, donors = dict(state.relations), dict(state.functions), {}
        for symbol in (symbol for symbol in model.symbols if symbol.mutable):
            donor = donors.setdefault((symbol.holder, symbol.declared), random.choice(alike))
            if symbol in relations:
                relations[symbol] = donor.relations[symbol]
            else:
                functions[symbol] = donor.functions[symbol]
        found.append(Structure(state.carriers, relations, functions))
    return found


def printable(templates, states, random, count):
    """Return some mined lemmas."""
    miner = Miner(Samples(templates, states, 0), Deadline(None))
    miner.mine(PLAIN)
    miner.mine(GUARDED)
    return [one.lemma for one in random.sample(miner.candidates, min(count, len(miner.candidates)))]


def round_trip(text, count=30):
    one, random = compiled(text), Random(0)
    templates = Templates(one.model)
    states = Walks(one.model, smallest(one.model), templates.literals, 0).states(8, Deadline(None))
    return printed_truths(
        one, printable(templates, states, random, count), states, random, scrambled
    )


@pytest.mark.slow(but=["locks"])
@pytest.mark.parametrize("name", ["clocks", "entries", "locks", "operations", "shelves"])
def test_printed_invariants_compile_and_mean_the_same(name):
    assert round_trip(PATHS[name].read_text()) == {True, False}


@pytest.mark.slow
def test_round_trip_with_every_kind_of_data():
    assert round_trip((ROOT / "tests/specs/all_data.accord").read_text(), 200) == {True, False}
