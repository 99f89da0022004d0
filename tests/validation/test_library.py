"""The library routines of generated modules, against the contracts by which they are validated."""

import ast
import random
from collections import defaultdict
from dataclasses import dataclass
from functools import cache

import pytest
from accordant.emit.data import durable_lists as lists
from accordant.emit.data import durable_sets as sets
from accordant.emit.data import opaque, values
from accordant.emit.interface import shared_constants as shared
from accordant.validation.python.source import LIBRARY, fingerprint

from tests.emit.building import emitted, loaded_text
from tests.thorough import examples
from tests.validation.test_against_cpython import INPUTS, compare, with_body

TEXTS = [
    sets.HELPER,
    opaque.HELPER,
    values.HELPERS["_FrozenMap"],
    sets.ORDER_HELPER,
    sets.NESTED_ORDER_HELPER,
    *lists.HELPERS.values(),
    *shared.HELPERS.values(),
]
TYPE_VARIABLES = 'from typing import TypeVar\n_K = TypeVar("_K")\n_V = TypeVar("_V")\n'
PLACES = [("x", ()), ("y", ("a",)), ("y", ("b",))]


@cache
def routines():
    """Return a generated module that has all the routines."""
    text = emitted("specs/paxos.accord") + TYPE_VARIABLES + "".join(TEXTS)
    return loaded_text(text, "module_with_library_routines")


def test_the_fingerprints_are_those_of_the_emitters_texts():
    found = defaultdict(set)
    for text in (*TEXTS, *(text.replace("key=repr", "key=_order") for text in TEXTS)):
        (routine,) = ast.parse(text).body
        found[routine.name].add(fingerprint(routine))
    assert found == {name: set(prints) for name, prints in LIBRARY.items()}


def test_a_fingerprint_ignores_only_what_is_not_executed():
    def of(text):
        return fingerprint(ast.parse(text).body[0])

    plain = of("def f(a): return a + 0")
    assert of('def f(a: int) -> int:\n    "Text."\n    return (a + 0)  # more') == plain
    others = ["def f(a): return a + False", "def f(a=0): return a + 0", "def f(a): return 0 + a"]
    assert plain not in map(of, others)


class Store:
    """Keeps the last write of each place. It may drop initial ones, and returns any order."""

    def __init__(self, chance):
        self.chance, self.rows = chance, {}

    def commit(self, writes):
        for place, write in writes.items():
            self.rows[place] = write
            if write.initial and self.chance.random() < 0.5:
                del self.rows[place]

    def restored(self, encoder, initial):
        other = routines().Write("other", (1,), 2)
        rows = [*self.rows.values(), other]
        self.chance.shuffle(rows)
        writes = list(encoder.restore(iter(rows)))
        found = {(write.variable, write.keys): write.value for write in writes}
        assert len(found) == len(writes), "a place is restored twice"
        assert found.pop(("other", (1,))) == 2
        return {place: initial[place[0]] for place in PLACES} | found


def check_encoder(class_, initial, edit, chance):
    """After any edits and restarts, the store must restore the present values."""
    encoder, store = class_(initial), Store(chance)
    state = {place: initial[place[0]] for place in PLACES}
    for _ in range(12):
        writes = {}
        for place in chance.choices(PLACES, k=chance.randint(0, 4)):
            state[place] = edit(encoder, writes, place, state[place])
        store.commit(writes)
        restarted = class_(initial)
        found = store.restored(restarted, initial)
        assert found == state
        assert all(type(found[place]) is type(state[place]) for place in PLACES)
        encoder = chance.choice((encoder, encoder, restarted))


@pytest.mark.ci
def test_durable_sets_restore_what_was_written():
    chance = random.Random(0)

    def some():
        return frozenset(chance.sample(range(5), chance.randint(0, 3)))

    def edit(encoder, writes, place, old):
        elements, adds = some(), chance.random() < 0.5
        (encoder.added if adds else encoder.removed)(writes, *place, elements)
        for element in elements:  # the contract's write
            write = writes[place[0], (*place[1], element)]
            assert write.value is adds
            assert write.initial is ((element in encoder.initial[place[0]]) == adds)
        return old | elements if adds else old - elements

    for _ in range(examples(60)):
        check_encoder(routines()._DurableSets, {"x": some(), "y": some()}, edit, chance)


@pytest.mark.ci
def test_durable_lists_restore_what_was_written():
    chance = random.Random(0)

    def some():
        return tuple(chance.choices(range(3), k=chance.choice((0, 1, 1, 2, 2, 3, 4, 5, 270))))

    def edit(encoder, writes, place, old):
        more, cut = some(), chance.randint(0, len(old))
        if chance.random() < 0.3:
            encoder.appended(writes, *place, len(old), more)
            return old + more
        new = chance.choice((more, old[cut:], old[:cut], old[cut:] + more, more + old[cut:]))
        assert encoder.replaced(writes, *place, old, new) is new
        return new

    for _ in range(examples(60)):
        check_encoder(routines()._DurableLists, {"x": some(), "y": some()}, edit, chance)


@pytest.mark.parametrize(
    "body",
    [
        "for keys, old, new in _changes((7,), self.d, {**self.d, n: m, 1: 0}, 1, 0):\n"
        "    out.append((keys, old, new))",
        "for keys, old, new in _changes((), {n: dict(self.d)}, {m: {k: n}, 2: {}}, 2, 0):\n"
        "    out.append((keys, old, new))",
        "for keys, old, new in _changes((), self.groups, {n: set(frozen)}, 1, frozenset()):\n"
        "    out.append((keys, frozenset(old), frozenset(new)))",
        "copy = _FrozenMap(self.d)\nself.d[n] = 7\nout += [copy, copy == self.d, copy.get(n)]",
        "_check_opaque((n, None, frozen), 'here')",
    ],
)
def test_contracts_predict_the_routines(body):
    assert compare(with_routines(body)) == {"agree": INPUTS}


@pytest.mark.parametrize(
    "body",
    [
        "_check_opaque(None, 'here')",
        "_check_opaque((n, own), 'here')",
        "_check_opaque(out, 'here')",
        "_FrozenMap(self.d)[n] = m",
    ],
)
def test_contracts_predict_the_errors(body):
    assert compare(with_routines(body)) == {"both raise": INPUTS}


def with_routines(body):
    imports = "from collections.abc import Hashable, Mapping\nfrom typing import cast\n"
    texts = (opaque.HELPER, values.HELPERS["_FrozenMap"], lists.HELPERS["_changes"])
    return with_body(body) + imports + TYPE_VARIABLES + "".join(texts)


@dataclass(frozen=True)
class Key:
    parts: object


@pytest.mark.parametrize("table", [{"a": 10, "b": 20, "c": 30}, (10, 20, 30), (), {}])
def test_a_shared_function_depends_on_its_key_alone(table):
    module, default = routines(), () if table else (10, 20, 30)
    backwards = dict(reversed(table.items())) if isinstance(table, dict) else table
    equal_keys = [
        ("a", "a"),
        (1, True),
        (frozenset([0, 8, 16]), frozenset([16, 8, 0])),
        (module.Ballot(1, "p"), (1, "p")),
        (Key(module._FrozenMap({1: 2, 3: 4})), Key(module._FrozenMap({3: 4, 1: 2}))),
    ]
    for one, other in equal_keys:
        found = module._apply(table, one, None, default)
        assert found in (10, 20, 30)
        assert found == module._apply(backwards, other, None, default)
    assert module._apply(table, 4, 4, default) == module._apply(backwards, 4, 4, default)
