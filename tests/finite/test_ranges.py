"""The ranges of lists and maps, and evaluation that does not go through them."""

import pickle
import sys
from itertools import product

import pytest
from accordant.finite.domains.collections import size_of, with_ranges
from accordant.finite.domains.integers import OTHER, with_own_integers
from accordant.finite.domains.structure import Structure
from accordant.finite.domains.substructures import without_elements
from accordant.finite.fast.compiled import compile_formula, known_sizes
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.reference.naming import Naming
from accordant.model import term as t
from accordant.model.formulas import operations as o
from accordant.model.term import INT, ZERO, Apply, Equal, Not, Number, Var

from tests.finite.collection_vocabulary import CLOCK, KEYS, LOG, MODEL, PATH, PATHS, SENT, STORED
from tests.finite.integer_vocabulary import STOCK
from tests.finite.vocabulary import MODE, MODES, NODE, TIME, VALUE

CARRIERS = {NODE: ("a", "b"), TIME: (0,), VALUE: ("v",), MODE: MODES, INT: (-1, 0, 1)}
RANGES = with_ranges(MODEL, CARRIERS)
N, J, X = Var("n", NODE), Var("i", INT), Var("x", INT)


def test_a_range_of_lists_has_the_padded_elements_only() -> None:
    rows = [("v", False, 0), ("v", True, -1), ("v", True, 0), ("v", True, 1)]
    expected = [values for length in range(3) for values in product(rows, repeat=length)]
    assert list(RANGES[LOG.sort]) == expected
    for outside in ((("v", False, 1),), (("v", True, 2),), (rows[0],) * 3):
        assert outside not in RANGES[LOG.sort]


def test_a_range_of_maps_has_no_entry_for_the_default() -> None:
    expected = {
        frozenset(((node,), (count,)) for node, count in zip("ab", counts, strict=True) if count)
        for counts in product((-1, 0, 1), repeat=2)
    }
    assert set(RANGES[CLOCK.sort]) == expected
    assert frozenset({(("a",), (0,))}) not in RANGES[CLOCK.sort]


@pytest.mark.parametrize("declared", [LOG, PATHS, CLOCK, KEYS], ids=lambda d: d.sort.name)
def test_places_and_values_correspond(declared) -> None:
    values = RANGES[declared.sort]
    assert not values[0]
    assert [values.index(value) for value in values] == list(range(len(values)))
    assert pickle.loads(pickle.dumps(values)) == values


def test_a_range_may_be_larger_than_memory() -> None:
    lists = with_ranges(MODEL, CARRIERS, {LOG.sort.name: 100})[LOG.sort]
    assert size_of(lists) == (4**101 - 1) // 3
    assert lists[-1] == (("v", True, 1),) * 100


def test_a_state_widens_the_ranges_to_what_it_stores() -> None:
    log = (("v", True, 40),) * 3
    state = with_own_integers(Structure(RANGES, {}, {STORED[LOG.sort]: {("a",): log}}))
    assert state.carriers[INT] == (-1, 0, 1, 40)
    assert log in state.carriers[LOG.sort]


def test_an_element_is_removed_from_lists_too() -> None:
    with_b, without = (("a",), ("b",)), (("a",),)
    sent = {SENT[PATH.sort]: frozenset({("a", with_b), ("a", without)})}
    state = Structure(RANGES, sent, {STORED[PATH.sort]: {("a",): with_b}})
    smaller = without_elements(state, NODE, {"b"})
    assert smaller.relations[SENT[PATH.sort]] == {("a", without)}
    assert smaller.functions[STORED[PATH.sort]] == {("a",): ()}
    assert with_b not in smaller.carriers[PATH.sort]


def test_values_are_named_by_what_they_hold() -> None:
    naming = Naming.of(MODEL, Structure(RANGES, {}, {}), named=True)
    assert naming(LOG.sort, (("v", False, 0), ("v", True, 7))) == "[(v, none), (v, some 7)]"
    assert naming(PATHS.sort, (((("b",),),), ((),))) == "[[b], []]"
    assert naming(CLOCK.sort, frozenset({(("b",), (2,)), (("a",), (1,))})) == "{a: 1, b: 2}"
    assert naming(KEYS.sort, frozenset({(("Idle", 3), ())})) == "{(Idle, 3)}"


def test_long_lists_drive_the_search() -> None:
    """Each formula is linear in the list. Trying a carrier for each element would be quadratic."""
    count, v = 500, Var("v", VALUE)
    values = tuple(f"v{i}" for i in range(count))
    carriers = with_ranges(MODEL, {**CARRIERS, VALUE: values})
    rows = tuple((value, True, i) for i, value in enumerate(values))
    state = Structure(carriers, {}, {STORED[LOG.sort]: {("a",): rows}})
    log = Apply(STORED[LOG.sort], (N,))
    inside = t.And((t.AtMost(ZERO, J), Not(t.AtMost(o.length(log), J))))
    read = t.And((Equal(v, o.at(log, J, 0, VALUE)), Equal(X, o.at(log, J, 2, INT)), inside))
    formulas = (
        t.Sum((v, X), t.Ite(o.contains(log, (v, t.TRUE, X)), X, ZERO)),
        t.Sum((v, X, J), t.Ite(read, X, ZERO)),
    )
    lines = []

    def trace(frame, event, argument):
        lines.append(event)
        return trace

    for formula in formulas:
        evaluate, before = compile_formula(formula, (N,), sizes=known_sizes(MODEL)), sys.gettrace()
        sys.settrace(trace)
        try:
            total = evaluate(state, "a")
        finally:
            sys.settrace(before)
        assert total == sum(range(count))
    assert count < len(lines) < count * count  # fewer than one per pair of a value and an integer


@pytest.mark.parametrize(("other", "width", "expected"), [(0, 10**30, 1), (5, 10, 10)])
def test_bounds_are_searched_only_if_no_map_guards(other: int, width: int, expected: int) -> None:
    state = Structure(RANGES, {}, {STOCK: {("a", OTHER): 0, ("a", 3): 5}})
    differs = Not(Equal(Apply(STOCK, (N, J)), Number(other)))
    holds = t.And((t.AtMost(ZERO, J), t.AtMost(J, Number(width)), differs))
    total = t.Sum((J,), t.Ite(holds, t.ONE, ZERO))
    assert evaluate(total, state, {N: "a"}) == expected
    assert compile_formula(total, (N,))(state, "a") == expected
