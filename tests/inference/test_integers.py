"""Inference for specs with integers: what it proves, and that what it prints can be read back."""

import re
from dataclasses import replace
from random import Random

import pytest
from accordant.deadline import Deadline
from accordant.diagnostics import Source
from accordant.finite.domains.structure import Structure
from accordant.finite.steps.successors import machine
from accordant.frontend import compile_source
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.find import Options, find
from accordant.inference.numeric.abstraction import Abstraction
from accordant.inference.numeric.candidate import GUARDED, PLAIN, Candidate
from accordant.inference.numeric.frames import Dataset, Samples, frames
from accordant.inference.numeric.linear import comparison, merged
from accordant.inference.numeric.mining import Miner
from accordant.inference.numeric.table import Table
from accordant.inference.numeric.templates import Templates
from accordant.inference.printing.declare import declarations
from accordant.inference.printing.grouping import meanings
from accordant.inference.sampling.walks import Walks
from accordant.model.term import INT, Apply, Arithmetic, Sort, Sum, Symbol, Var, conjunction
from accordant.model.validate import validate
from accordant.pipeline.proof.lemmas.declarations import extended

from tests.compiling import ROOT
from tests.deciding import decide_claims
from tests.end_to_end.declarations import WITH_INTEGERS
from tests.end_to_end.specs import specs
from tests.inference.patiently import CHECK, infer
from tests.inference.specimens import random_lemmas, smallest

FOLDER = ROOT / "tests/inference/integers"
NAMES = [path.stem for path in sorted(FOLDER.glob("*.accord"))]


def text_of(name):
    return (FOLDER / f"{name}.accord").read_text()


def compiled(text):
    return compile_source(Source("integers.accord", text))


def statuses(one, found, only=()):
    options = replace(CHECK, only=only)
    report = decide_claims(extended(one, found.invariants).model, options)
    return {result.status for result in report.properties}


# --- proofs -------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in NAMES if name != "window"])
def test_it_is_proved_from_safety_alone(name):
    """`window` also needs lemmas that no template has."""
    one = compiled(text_of(name))
    found = infer(one.model)
    assert found.complete, found.reason
    assert found.invariants
    assert statuses(one, found) == {"proved"}


@pytest.mark.slow
def test_an_integer_beside_paxos_does_not_keep_it_from_being_proved():
    text = (ROOT / "specs/paxos.accord").read_text()
    text = re.sub(r"(?m)^(invariant|fact|scenario) .*\n(?:(?: .*)?\n)*", "", text)
    one = compiled(
        f"""{text}
request Ping
role Meter single:
    durable pings: int
    on request Ping: pings += 1
safety counted: Meter.pings >= 0
"""
    )
    found = infer(one.model)
    assert found.complete, found.reason
    assert statuses(one, found) == {"proved"}


@pytest.mark.slow
def test_the_bank_gets_the_two_lemmas_that_it_needs():
    found = find(compiled(text_of("bank")).model)
    assert sorted(d.text.splitlines()[-1].strip() for d in found.invariants) == [
        "b.received[c] <= c.paid[b]",
        "sent Total(i) from b to c implies i <= b.paid[c]",
    ]


@pytest.mark.slow
def test_a_false_property_is_named_and_the_others_are_proved():
    flawed = text_of("bank") + "safety nobody_is_rich: forall b: Branch: b.balance < 5\n"
    one = compiled(flawed)
    found = find(one.model)
    assert (found.complete, found.reason) == (False, "a random execution violates nobody_is_rich")
    assert found.proved == ("never_overdrawn", "nothing_is_made", "conserved")
    assert statuses(one, found, found.proved) == {"proved"}


LONG = """protocol Long
request Tick
role Clock single:
    durable ticks: int
    durable rounds: int
    on request Tick when ticks < 100000:
        ticks += 1
        if ticks > 50000: rounds += 1
safety {}
"""


@pytest.mark.slow
def test_what_holds_only_in_the_samples_is_not_proved():
    found = find(compiled(LONG.format("no_round: Clock.rounds = 0")).model)
    assert (found.complete, found.proved) == (False, ())
    assert found.broken == "no_round"
    assert found.open.step.action.name == "Clock.on_request_tick"


@pytest.mark.slow
def test_proofs_that_assumed_an_open_assertion_do_not_count():
    text = LONG.format("no_round: Clock.rounds = 0").replace(
        "        if ticks", "        assert ticks <= 50000\n        if ticks"
    )
    found = find(compiled(text).model)
    assert (found.complete, found.proved) == (False, ())


@pytest.mark.slow
def test_a_bound_that_no_sample_attains():
    text = """protocol Far
request Tick
message Count(value: int)
role Clock single:
    durable ticks: int
    durable seen: int
    on request Tick when ticks < 100000:
        ticks += 1
        send Count(ticks) to Clock
    on Count(value): seen := 2 * value
safety bounded: Clock.seen <= 200000
"""
    one = compiled(text)
    found = find(one.model)
    assert found.complete, found.reason
    assert statuses(one, found) == {"proved"}


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
def test_random_specs_get_invariants_that_the_verifier_accepts(seed):
    one = compiled(next(specs(WITH_INTEGERS + seed, asserts=bool(seed % 2)))[1])
    found = find(one.model, Options(seconds=20.0))
    assert found.complete or found.reason
    names = tuple(d.name for d in found.invariants if not d.text.startswith("fact"))
    if names or found.proved:
        assert statuses(one, found, (*names, *found.proved)) == {"proved"}


# --- printing -----------------------------------------------------------------------------------


def scrambled(model, states, random, count):
    """Return states whose symbols come from different executions, so that lemmas can fail."""
    found = []
    for state in random.choices(states, k=count):
        alike = [other for other in states if other.carriers == state.carriers]
        relations, functions = dict(state.relations), dict(state.functions)
        for symbol in model.symbols:
            if symbol.mutable and symbol in relations:
                relations[symbol] = random.choice(alike).relations[symbol]
            elif symbol.mutable:
                functions[symbol] = random.choice(alike).functions[symbol]
        found.append(Structure(state.carriers, relations, functions))
    return found


def printable(templates, states, random, count):
    """Return mined lemmas, lemmas about each column of each frame, and translated ones."""
    samples = Samples(templates, states, 0)
    miner = Miner(samples, Deadline(None))
    miner.mine(PLAIN)
    miner.mine(GUARDED)
    columns = []
    for dataset in (Dataset(frame, samples) for frame in frames(templates)):
        terms = [column.term for column in dataset.conditions]
        for column in dataset.quantities:
            form = {column.term: random.choice((1, -1, 2, -3))}
            terms.append(comparison(form, random.randint(-2, 2), exact=random.random() < 0.3))
        columns += [Candidate(dataset.given, term, PLAIN) for term in terms]
    lemmas = [
        candidate.lemma
        for some in (miner.candidates, columns)
        for candidate in random.sample(some, min(count, len(some)))
    ]
    abstraction = Abstraction(templates.model)
    abstract = abstraction.model()
    assert validate(abstract) == []
    assert all(INT not in (*symbol.arguments, symbol.result) for symbol in abstract.symbols)
    atoms = vocabulary(abstract)
    if sum(not atom.rigid for atom in atoms) > 1:
        translated = filter(None, map(abstraction.concrete, random_lemmas(atoms, count)))
        lemmas += filter(templates.can_state, translated)
    return lemmas


def round_trip(text, count=40):
    one, random = compiled(text), Random(0)
    templates = Templates(one.model)
    states = Walks(one.model, smallest(one.model), templates.literals, 0).states(20, Deadline(None))
    return printed_truths(
        one, printable(templates, states, random, count), states, random, scrambled
    )


def printed_truths(one, candidates, states, random, scrambled):
    """Check that printed lemmas compile and mean the same; return the values they took."""
    groups = [meaning.lemmas for meaning in meanings(candidates)]
    printed, taken = [], {property_.name for property_ in one.model.properties}
    for lemmas in groups:
        printed += declarations(one.model, lemmas, taken)
        taken.add(printed[-1].name)
    formulas = {p.name: p.formula for p in extended(one, printed).model.properties}
    truths = set()
    states = scrambled(one.model, states, random, 12)
    for lemmas, declaration in zip(groups, printed, strict=True):
        meant = machine(one.model).compile(conjunction(lemma.formula for lemma in lemmas))
        read = machine(one.model).compile(formulas[declaration.name])
        for state in states:
            assert read(state) == meant(state), declaration.text
            truths.add(meant(state))
    return truths


@pytest.mark.slow
@pytest.mark.parametrize("name", ["bank", "pn_counter", "semaphore", "stock", "window"])
def test_printed_invariants_compile_and_mean_the_same(name):
    assert round_trip(text_of(name)) == {True, False}


@pytest.mark.slow
def test_round_trip_with_integers_in_every_position():
    assert round_trip((ROOT / "tests/emit/specs/integers.accord").read_text()) == {True, False}


@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, 1, 13, 100_006, 200_008])
def test_round_trip_of_random_specs(seed):
    assert round_trip(next(specs(WITH_INTEGERS + seed))[1], 20)


@pytest.mark.slow
def test_round_trip_with_faulty_nodes_and_shadowed_functions():
    text = """protocol Odd
parameter f
byzantine at most f of Node
record size(amount: int)
request Add(amount: int)
message Note(amount: int, extra: option int)
ghost everything: set Name
opaque Name
role Node:
    durable stock: int
    durable seen: set int
    durable best: option int
    durable by_number: map int to int
    on request Add(amount) when amount % 3 != 1:
        stock := min(stock + 2 * amount, 40) - (amount + 1) // 2
        best := some (stock + 1)
        everything := {n: Name where true}
        broadcast Note(amount, best) to Node
    on Note(amount, _) when best != some (amount - 1):
        seen += amount
        by_number[amount + 1] += 1
safety few: sum(n.stock for n: Node where n is correct) <= 40 * total Node
"""
    assert round_trip(text, 150) == {True, False}


def test_merged_sums_cancel_an_equal_sum_of_the_spec():
    key = Var("k", Sort("Key"))
    up, down = (Apply(Symbol(name, (key.sort,), INT, True), (key,)) for name in ("up", "down"))
    net = Sum((key,), Arithmetic("-", up, down))
    apart = {Sum((key,), up): -1, Sum((key,), down): 1}
    assert merged(apart) == {net: -1}
    assert merged({net: 1, **apart}) == {}


# --- the table ----------------------------------------------------------------------------------


@pytest.mark.parametrize("size", [3, 10**6, 10**30])
def test_packed_inequalities_agree_with_the_rows(size):
    random = Random(size)
    columns = [[random.randint(-size, size) for _ in range(50)] for _ in range(3)]
    table = Table(columns, 50)
    for _ in range(200):
        most = random.choice((1, 3, 1300, 10**5))
        form = tuple((column, random.randint(-most, most) or 1) for column in range(3))
        values = [table.value(form, row) for row in range(50)]
        bound = random.choice((*values, 10**40, -(10**40))) + random.randint(-1, 1)
        assert table.above(form, bound) == table.where([value > bound for value in values])


def test_equalities_are_a_basis_of_the_null_space():
    random = Random(0)
    a, b, c = ([random.randint(-9, 9) for _ in range(40)] for _ in range(3))
    d = [2 * x - 3 * y + 1 for x, y in zip(a, b, strict=True)]
    e = [x if x > 0 else z for x, z in zip(a, c, strict=True)]
    table = Table([a, b, [7] * 40, d, e], 40)
    everywhere = [(((2, 1),), 7), (((0, -2), (1, 3), (3, 1)), 1)]
    assert table.equalities(range(5), table.everywhere) == everywhere
    positive = table.above(((0, 1),), 0)
    assert table.equalities(range(5), positive) == [*everywhere, (((0, -1), (4, 1)), 0)]
