"""Lists, nested values and unions in generated code."""

import copy
import os
import pickle
import subprocess
import sys
from random import Random
from typing import Any

import pytest
from accordant.emit import emit
from accordant_runtime.node import Store, keep
from accordant_runtime.random_values import Pool, drawer
from accordant_runtime.types import Types, freeze

from tests.emit.building import compiled_text, loaded, loaded_text

DATA, NESTING = "tests/emit/specs/data.accord", "tests/emit/specs/nesting.accord"


@pytest.fixture(scope="module")
def m() -> Any:
    return loaded(DATA)


def node_of(m: Any, durable: Any = ()) -> Any:
    return m.Node("a", m.Cluster(("a", "b")), durable, seeds=[9])


def entries(m: Any, *terms: int) -> list[Any]:
    return [m.Entry(term, set(), None) for term in terms]


def writes(effects: Any, variable: str) -> list[tuple[Any, ...]]:
    found = [write for effect in effects for write in getattr(effect, "writes", ())]
    return [(w.keys, w.value, w.initial) for w in found if w.variable == variable]


def module_for(text: str) -> Any:
    return loaded_text(emit(compiled_text(text), spec_path="x.accord", proved=False), "data_test")


@pytest.mark.slow
def test_python_collections_are_copied_and_equal_values_are_equal(m: Any) -> None:
    members, row, line = {1}, {2: True, 3: False}, [4]
    request = m.Load({"k": members, "none": set()}, {"k": row, "none": {5: False}}, {"k": line})
    members.add(0), row.clear(), line.clear()
    same = m.Load({"k": frozenset({1})}, {"k": {2: True}}, {"k": (4,), "none": ()})
    assert request == same
    assert len({request, same, copy.deepcopy(same), pickle.loads(pickle.dumps(same))}) == 1
    with pytest.raises(TypeError, match="cannot be changed"):
        request.grid["k"][7] = True


@pytest.mark.ci
@pytest.mark.parametrize("wrong", ["text", None, 3])
def test_other_values_are_no_collections(m: Any, wrong: object) -> None:
    for make in m.Batch, m.Merge, lambda tags: m.Entry(1, tags, None):
        with pytest.raises(TypeError, match="expected a"):
            make(wrong)


def test_a_sent_or_received_value_does_not_change_with_the_node(m: Any) -> None:
    node, load = node_of(m), m.Load({"k": {5}}, {"k": {1: True}}, {})
    node.request(load)
    node.request(m.Merge({"b": 2}))
    (sent,) = node.request(m.Share("b"))
    node.request(m.Apply(m.Batch(["k"])))
    node.request(m.Merge({}))
    node.request(m.Append(entries(m, 1)))
    assert (node.groups, node.clock) == ({"k": {1, 5}}, {"a": 2, "b": 2})
    assert sent.message == m.State([], {"a": 1, "b": 2}, {"k": {5}}, None)
    assert load.groups == {"k": {5}}


def test_a_variable_with_a_default_entry_equals_a_map_without(m: Any) -> None:
    node = node_of(m, [m.Write("clock", ("b",), 0)])
    (told,) = node.deliver(m.State(entries(m, 1), {}, {}, m.Noop()), "b")
    assert told.output == m.Learned(1, same=True, extends=True)
    node.request(m.Stock("k", 3)), node.request(m.Stock("k", -3))
    assert node.shelf == m.Shelf({}, [3, -3])


def test_match_and_comprehensions(m: Any) -> None:
    node = node_of(m)
    for op in m.Put("k", 1), m.Put("j", 5), m.Drop("j"), m.Noop():
        node.request(m.Apply(op))
    assert (node.store, node.current, len(node.ops)) == ({"k": 3}, m.Noop(), 3)
    node.request(m.Append(entries(m, 4, 0, 4, 7)))
    (told,) = node.request(m.Survey(0, 3))
    assert told.output == m.Numbers([4, 4, 9], 17, 9, {1: 2, 2: 4})


def test_a_list_writes_only_its_changes(m: Any) -> None:
    node, (one, two, three) = node_of(m), entries(m, 1, 2, 3)
    node.request(m.Append(entries(m, *range(10, 1010))))
    assert writes(node.request(m.Append([one])), "log") == [((1000,), (one,), False)]
    assert writes(node.request(m.Truncate(-1)), "log") == [((1000,), (), True)]
    assert writes(node.request(m.Shift(2)), "log") == [((0,), (), True), ((1,), (), True)]
    assert [keys for keys, *_ in writes(node.request(m.Rotate()), "log")] == [(2,), (1000,)]
    assert [keys for keys, *_ in writes(node.request(m.Retag(500, "k")), "log")] == [(503,)]
    assert len(writes(node.request(m.Truncate(0)), "log")) == 998
    assert [keys for keys, *_ in writes(node.request(m.Append([two, three])), "log")] == [
        (0,),
        (1,),
    ]


@pytest.mark.ci
@pytest.mark.slow(but=["True-tests/emit/specs/data.accord"])
@pytest.mark.parametrize("spec", [DATA, NESTING])
@pytest.mark.parametrize("deletes", [True, False])
def test_a_node_is_restored_from_its_writes_in_any_order(spec: str, deletes: bool) -> None:
    module, random, members = loaded(spec), Random(1), {"Node": ["a", "b"]}
    types, cluster = Types(module), module.Cluster(("a", "b"))

    def draw(shape: Any) -> Any:
        return drawer(shape, members, Pool())(random)

    constants = {name: draw(shape) for name, shape in types.constants(module.Node).items()}
    shapes = types.variables(module.Node)
    for volatile in "store", "seen", "colours", "ss":
        shapes.pop(volatile, None)
    store: Store = {}
    changed: set[str] = set()
    node, requests = module.Node("a", cluster, **constants), list(module.REQUESTS.values())
    for _ in range(600):
        request = draw(types.of_class(random.choice(requests)))
        if abs(getattr(request, "n", 0)) > 9:  # the length of a range
            continue
        try:
            effects = node.request(request, {q: draw(s) for q, s in types.answers().items()})
        except IndexError:  # these specs are not proved
            node = module.Node("a", cluster, store.values(), **constants)
            continue
        written = [write for effect in effects or () for write in getattr(effect, "writes", ())]
        changed |= {write.variable for write in written}
        if deletes:
            keep(store, written)
        else:
            store |= {(write.variable, write.keys): write for write in written}
        rows = random.sample(list(store.values()), len(store))
        restored = module.Node("a", cluster, rows, **constants)
        for name, shape in shapes.items():
            pair = [getattr(one, name) for one in (node, restored)]
            if name == "init":  # it has an initial value
                pair = [{k: v for k, v in each.items() if v != (1,)} for each in pair]
            assert freeze(shape, pair[0]) == freeze(shape, pair[1]), (name, request)
        node = random.choice([node, node, restored])
    assert changed == shapes.keys()


@pytest.mark.parametrize("statement", ["output Got(xs[i])", "xs[i] := 0"])
def test_a_computed_index_does_not_count_from_the_end(statement: str) -> None:
    m = module_for(
        "protocol P\nrequest Go(i: int)\noutput Got(x: int)\n"
        f"role Node:\n    xs: list int = [1, 2]\n    on request Go(i): {statement}\n"
    )
    node = m.Node("a", m.Cluster(("a",)))
    for index in -1, 2, 2**70:
        with pytest.raises(IndexError):
            node.request(m.Go(index))
    assert node.request(m.Go(1)) is not None


def test_an_assumption_with_an_index_out_of_range(m: Any) -> None:
    def broken(seeds: list[int]) -> bool:
        return bool(m.broken_assumptions({"a": m.Node("a", m.Cluster(("a",)), seeds=seeds)}))

    assert [broken([]), broken([1]), broken([-1])] == [False, False, True]


def test_an_assumption_reads_a_content_only_where_there_is_one() -> None:
    m = module_for(
        "protocol P\nassume known: forall n: Node: n.limit is some x and x > 0\n"
        "role Node:\n    const limit: option int\n"
    )
    nodes = [m.Node("a", m.Cluster(("a",)), limit=limit) for limit in (None, 0, 1)]
    assert [bool(m.broken_assumptions({"a": node})) for node in nodes] == [True, True, False]


def test_an_entry_is_written_at_the_key_from_before_its_assignment() -> None:
    m = module_for(
        "protocol P\nrequest Go\nrole Node:\n    durable next_of: map int to int\n"
        "    on request Go: next_of[next_of[0]] := 5\n"
    )
    assert writes(m.Node("a", m.Cluster(("a",))).request(m.Go()), "next_of") == [((0,), 5, False)]


def test_names_of_the_spec_hide_no_helper() -> None:
    m = module_for(
        "protocol P\nopaque TypeVar\nunion Op: Send(range: list TypeVar), Tell\n"
        "request Go(op: Op)\noutput Got(n: int)\nrole Node:\n    durable log: list Op\n"
        "    on request Go(range):\n        log := [range] + log[1:]\n"
        "        output Got(len(log))\n"
    )
    assert m.Node("a", m.Cluster(("a",))).request(m.Go(m.OpSend(["x"])))[1] == m.Tell(m.Got(1))


@pytest.mark.slow
def test_pick_is_the_same_for_every_hash_seed() -> None:
    text = (
        "protocol P\nopaque Key\nunion Op: Put(keys: set Key), Get(keys: set Key)\n"
        "request Go(ops: set Op)\noutput Got(op: Op)\nrole Node:\n"
        "    on request Go(ops):\n        for op in ops: output Got(op)\n"
    )
    program = emit(compiled_text(text), spec_path="x.accord", proved=False) + (
        "ops = {case(set(keys)) for case in (Put, Get) for keys in ('az', 'by', 'abc')}\n"
        "for effect in Node('a', Cluster(('a',))).request(Go(ops)):\n"
        "    print(type(effect.output.op).__name__, ''.join(sorted(effect.output.op.keys)))\n"
    )
    expected = [f"{case} {keys}" for case in ("Get", "Put") for keys in ("abc", "az", "by")]
    for seed in "1", "2", "3":
        environment = {**os.environ, "PYTHONHASHSEED": seed}
        printed = subprocess.check_output([sys.executable, "-c", program], env=environment)
        assert printed.decode().splitlines() == expected
