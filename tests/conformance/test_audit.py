"""The audit's evaluation of formulas on sparse rows, compared with the reference evaluator."""

from dataclasses import replace
from random import Random

import pytest
from accordant.conformance.abstraction import Abstraction
from accordant.conformance.audit.constants import Constants
from accordant.conformance.audit.tables import Tables
from accordant.conformance.audit.verdicts import Judge, Start, worst
from accordant.diagnostics import Source
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.steps.stepping import Change
from accordant.finite.steps.successors import Machine
from accordant.frontend import compile_source
from accordant.model.term import BOOL, Sort
from accordant.pipeline.files.modules import module_of
from accordant_runtime.membership import make_cluster

SPEC = """protocol Rows
opaque Key
opaque Name
counter Version
ordered Rank
enum Shade: Light, Dark
record Entry(name: Name, size: int, shade: Shade, parent: option Key)
const limit: int
const colour(v: Version): Shade
request Go()

service Db:
    count: map Key to int
    five: map Key to int = 5
    grid: map Key to map Name to int
    numbered: map int to int
    entries: map Key to option Entry
    flags: map Key to bool = true
    shades: map Key to set Shade = {Dark}
    names: set Name
    version: map Key to Version
    used: set Version
    last: Version
    log: list Key
    total: int
    owner: map Key to option Web
    ranks: set Rank

    operation get(): int = total

role Web:
    async on request Go():
        await Db.get()
"""

CLAIMS = """
forall k: Key: Db.count[k] >= 0
forall k: Key: Db.five[k] > Db.count[k]
forall k: Key: Db.five[k] != 5 implies Db.flags[k]
forall k: Key: Dark in Db.shades[k] and (Db.flags[k] or Light not in Db.shades[k])
forall k: Key, n: Name: Db.grid[k][n] <= Db.count[k] or n in Db.names
forall i: int: Db.numbered[i] != 0 implies Db.numbered[i] >= i
Db.total >= sum(Db.count[k] for k: Key)
Db.total <= sum(Db.count[k] - Db.grid[k][n] for k: Key, n: Name if Db.grid[k][n] > 0)
forall n: Name: sum(Db.grid[k][n] for k: Key) <= limit
forall n: Name: sum(Db.entries[k].size for k: Key if k in Db.entries and Db.entries[k].name = n) < 2
forall k: Key: Db.count[k] >= (Db.entries[k].size if k in Db.entries else 0)
forall k: Key: k in Db.entries implies (Db.entries[k].parent is some p implies p in Db.entries)
forall k: Key: k in Db.entries iff Db.count[k] > 0
forall k: Key: k in Db.entries implies Db.entries[k].shade in Db.shades[k]
forall n: Name: n in Db.names implies exists k: Key: Db.grid[k][n] > 0
exists k: Key: Db.count[k] = 0 and Db.five[k] = 5 and Db.total > 0
forall j: Key, k: Key: j != k and Db.flags[j] and Db.flags[k] implies Db.count[j] + Db.total >= 0
forall j: Key, k: Key: j in Db.entries and Db.version[j] = Db.version[k] implies j = k
forall k: Key: Db.version[k] <= Db.last
forall v: Version: v in Db.used implies v > 1 or exists w: Version: w = v + 1 and w in Db.used
forall k: Key: Db.version[k] <= Db.last + 1
forall k: Key: Db.version[k] + 2 != Db.last
forall v: Version: v < Db.last implies v in Db.used
forall v: Version, w: Version: Db.last < v and v < w implies Db.total > 0
forall v: Version: v in Db.used implies colour(v) = Light
forall i: int: 0 <= i and i < len(Db.log) implies Db.count[Db.log[i]] >= 0
forall k: Key: k in Db.log implies Db.flags[k]
forall k: Key, w: Web: Db.owner[k] = some w implies Db.count[k] >= 0
""".strip().splitlines()


def compiled(claims):
    text = SPEC + "".join(f"safety claim_{n}: {claim}\n" for n, claim in enumerate(claims))
    one = compile_source(Source("rows.accord", text))
    module = module_of(one.protocol)
    shared = {"limit": 1, "colour": list(module.Shade)}
    service = {module.CLUSTER_FIELDS["Db"]: ("Db",)}
    return one.model, module, replace(make_cluster(module, {}, shared), **service)


def verdicts(model, module, code):
    tables = Tables(model, module, set(model.symbols), {})
    tables.add_node(code, code.VARIABLES)
    judge = Judge(Start(tables, Constants.of_cluster(module, code.cluster), ()))
    return [worst(judge.verdicts(claim.formula)) for claim in written(model)]


def written(model):
    return [claim for claim in model.properties if claim.kind == "safety"]


def random_rows(module, cluster, random):
    def some(values):
        return random.sample(list(values), random.choice([0, 0, 1, 1, 2]))

    def number():
        return random.randint(-1, 3)

    def entry():
        parent = random.choice([None, *"abc"])
        return module.Entry(random.choice("xy"), number(), random.choice([*module.Shade]), parent)

    code = module.Db("Db", cluster)
    code.count = {key: number() for key in some("abc")}
    code.five = {key: number() for key in some("abc")}
    code.grid = {key: {name: number() for name in some("xy")} for key in some("abc")}
    code.numbered = {key: number() for key in some(range(4))}
    code.entries = {key: random.choice([None, entry(), entry()]) for key in some("abc")}
    code.flags = {key: random.random() < 0.3 for key in some("abc")}
    code.shades = {key: set(some(module.Shade)) for key in some("abc")}
    code.names = set(some("xy"))
    code.version = {key: random.randrange(4) for key in some("abc")}
    code.used = set(some(range(4)))
    code.last = random.randrange(4)
    code.log = tuple(some("abc"))
    code.total = number()
    code.owner = dict.fromkeys(some("abc"), "w1")
    return code


def reference(machine, module, code):
    """Return the whole state, with a few values of each type that are in no row."""
    abstraction = Abstraction(machine, module, code.cluster, {})
    for value in ("a", "b", "c", "other", "another"):
        abstraction.element(Sort("Key"), value)
    for value in ("x", "y", "other"):
        abstraction.element(Sort("Name"), value)
    abstraction.element(Sort("Version"), 6)
    for symbol, rows in abstraction.rows(code).items():
        change = Change(put=rows)
        if symbol.result == BOOL:
            now = abstraction.state.structure.relations[symbol]
            change = Change(rows.keys() - now, now - rows.keys())
        abstraction.state.move({symbol: change})
    return abstraction.state.structure


@pytest.mark.ci
def test_random_rows_get_the_verdicts_of_the_reference_evaluator():
    model, module, cluster = compiled(CLAIMS)
    machine = Machine(model)
    seen = set()
    for seed in range(30):
        code = random_rows(module, cluster, Random(seed))
        structure = reference(machine, module, code)
        found = verdicts(model, module, code)
        for text, claim, verdict in zip(CLAIMS, written(model), found, strict=True):
            expected = "holds" if evaluate(claim.formula, structure, {}) else "broken"
            assert verdict.status == expected, (seed, text, verdict)
            seen.add((text, expected))
    assert seen == {(text, status) for text in CLAIMS for status in ("holds", "broken")}


def test_values_that_no_search_can_list_make_a_claim_unknown():
    claims = {
        "forall v: Version: exists w: Version: v < w and w not in Db.used": "Version that",
        "forall r: Rank: r in Db.ranks": "Rank that are in no row; state it about stored values",
        "forall k: Key: k in Db.owner implies exists w: Web: Db.owner[k] != some w": "Web that are",
        "forall k: Key, w: Web: k in Db.owner implies Db.owner[k] = some w": "no further nodes",
        "forall v: Version: colour(v) = Light or Db.total = 0": "Version that",
    }
    model, module, cluster = compiled(claims)
    code = module.Db("Db", cluster)
    code.ranks = {module.ORDEREDS["Rank"]}
    code.owner = {"a": "w1"}
    for reason, verdict in zip(claims.values(), verdicts(model, module, code), strict=True):
        assert (verdict.status, reason in verdict.reason) == ("unknown", True), verdict


@pytest.mark.ci
def test_a_large_counter_and_a_wide_map_cost_only_their_rows():
    """Either would take hours if all values, or all pairs of keys, were tried."""
    model, module, cluster = compiled([CLAIMS[4], "forall v: Version: v > Db.last or v in Db.used"])
    code = module.Db("Db", cluster)
    code.grid = {f"k{n}": {f"n{n}": -1} for n in range(30_000)}
    code.grid["k7"]["n8"] = 1
    code.last = 10**15
    wide, large = verdicts(model, module, code)
    rows = [("Db.grid", ("k7", "n8")), ("Db.count", ("k7",)), ("Db.names", ("n8",))]
    assert [list(offence.rows) for offence in wide.offences] == [rows]
    assert large.status == "broken"
