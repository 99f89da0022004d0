"""Symmetry reduction inside maps, against all renamings of all states."""

from itertools import permutations

import pytest
from accordant.finite.domains.collections import Range
from accordant.finite.domains.structure import Structure
from accordant.model.term import Sort
from accordant.modelcheck.explore.breadth_first import NativeVisit
from accordant.native.engine import Limits, Stop

from benchmarks.sample_instance import instance
from tests.compiling import model_of

SPEC = """protocol Maps
request Put(a: Node, b: Node)
request Send
message Table(table: TYPE)
role Node never crashes:
    unused: bool
role Keeper single never crashes:
    table: TYPE
    done: bool
    on request Put(a, b) when not done: PUT
    on request Send when not done:
        done := true
        send Table(table) to self
    on Table(other) when false: table := other
"""

KINDS = {
    "vector clock": ("map Node to int", "table[a] := min(table[a] + 1, 2)"),
    "graph": ("map Node to set Node", "table[a] += b"),
    "matrix": ("map Node to map Node to bool", "table[a][b] := a != b"),
}


def renamed(state: Structure, names: dict) -> Structure:
    def of(sort, value):
        values = state.carriers.get(sort)
        return values.mapped(value, of) if isinstance(values, Range) else names.get(value, value)

    def row(symbol, values):
        return tuple(map(of, symbol.arguments, values))

    relations = {s: frozenset(row(s, r) for r in rows) for s, rows in state.relations.items()}
    functions = {
        s: {row(s, r): of(s.result, value) for r, value in table.items()}
        for s, table in state.functions.items()
    }
    return Structure(state.carriers, relations, functions)


@pytest.mark.ci
@pytest.mark.parametrize("kind", KINDS)
def test_there_is_one_state_for_each_class_of_renamings(kind: str) -> None:
    model = model_of(SPEC.replace("TYPE", KINDS[kind][0]).replace("PUT", KINDS[kind][1]))
    start = instance(model, {"Node": 3})
    visit = NativeVisit(model, start, limits=Limits(threads=1))
    assert visit.run(100)[0] is Stop.DONE
    layout, nodes = visit.program.layout, start.carriers[Sort("Node")]
    waiting = [layout.pack(start)]
    reached = set(waiting)
    for bits in waiting:
        new = {after for _, after in visit.engine.successors(bits)} - reached
        waiting += new
        reached |= new
    ways = [dict(zip(nodes, order, strict=True)) for order in permutations(nodes)]
    classes = {min(layout.pack(renamed(layout.unpack(b), way)) for way in ways) for b in reached}
    assert (visit.progress.all_states, visit.progress.states) == (len(reached), len(classes))
    assert len(classes) < len(reached) / 2
    visit.close()
