"""The native engine and the evaluator: the same steps, the same states, as many of them."""

import os
import random
import resource
from collections.abc import Iterator
from itertools import permutations, product
from pathlib import Path

import pytest
from accordant.finite.domains.clock_taint import has_ticks
from accordant.finite.domains.structure import Structure, Value
from accordant.finite.steps.priority import HandlerPriority
from accordant.finite.steps.successors import machine
from accordant.model.system import Model
from accordant.model.term import Sort
from accordant.native.build import TooLarge
from accordant.native.engine import Engine, Limits, Stop
from accordant.native.layout import Layout
from accordant.native.source import write
from accordant.native.symmetry import symmetric_sorts

from benchmarks.sample_instance import instance
from tests.native.instances import SPECS, model_of, taken

pytestmark = pytest.mark.ci

TABLE = Path(__file__).parent / "states.txt"
ROWS = [line.split() for line in TABLE.read_text("utf-8").splitlines() if line[:1] not in ("#", "")]
FEW = 400
"""States that the evaluator can visit in a test."""

MANY = 100_000
"""States for which it pays to have the compiler optimize."""

SMALLER = {
    "sharded_store": "Router=1,Mover=1,Slot=1,Page=1,Name=1,Id=1,Call=1,int=1",
    "sharded_documents": "Router=1,Mover=1,Slot=1,Page=1,Name=1,Id=1,Document=1,Call=1,int=1",
}
"""Sizes for a spec whose default instance is too large for C."""

ONE = Limits(threads=1, unoptimized=True)

Names = dict[tuple[Sort, Value], Value]


def sizes_of(text: str) -> dict[str, int]:
    pairs = (part.split("=") for part in text.split(",") if part != "-")
    return {name: int(size) for name, size in pairs}


@pytest.mark.slow(
    but=[
        "*-two_phase_commit",
        "True-all_constructs",
        "True-paxos",
        "True-table_commit",
        "True-vector_clocks",
    ]
)
@pytest.mark.parametrize("name", [path.stem for path in SPECS])
@pytest.mark.parametrize("priority", [True, False])
def test_every_step_of_random_states_is_the_same(name: str, priority: bool) -> None:
    model = model_of(name)
    start = instance(model, sizes_of(SMALLER.get(name, "-")))
    if has_ticks(model):
        with pytest.raises(TooLarge, match="has no clocks"):
            write(model, start, priority=priority)
        return
    program = write(model, start, priority=priority)
    layout, later, rng = program.layout, HandlerPriority(model), random.Random(0)
    with Engine(program, ONE) as engine:
        state = start
        for _ in range(12):
            if priority:
                expected = {
                    (number, layout.pack(s))
                    for number, s in taken(model, state, later)
                    if layout.fits(s)
                }
            else:
                expected = {
                    (model.actions.index(action), layout.pack(after))
                    for action, _, after in machine(model).successors(state)
                    if layout.fits(after)
                }
            assert set(engine.successors(layout.pack(state))) == expected
            others = sorted(bits for _, bits in expected if bits != layout.pack(state))
            state = layout.unpack(rng.choice(others)) if others else start


@pytest.mark.slow(but=["*-29727"])
@pytest.mark.parametrize(("name", "sizes", "states"), [row[:3] for row in ROWS])
def test_instances_have_so_many_states(name: str, sizes: str, states: str) -> None:
    model = model_of(name)
    start = instance(model, sizes_of(sizes))
    found = []
    for sorts in ((), symmetric_sorts(model, start)):
        program = write(model, start, claims=(), symmetric=sorts)
        with Engine(program, Limits(unoptimized=int(states) < MANY)) as engine:
            assert engine.run(60) is Stop.DONE
            found.append(engine.progress.states)
    if os.environ.get("ACCORDANT_UPDATE_GOLDENS"):
        new = f"{name:23}{sizes:45}{found[0]:>9}{found[1]:>13}"
        lines = TABLE.read_text("utf-8").splitlines()
        lines = [new if line.split()[:2] == [name, sizes] else line for line in lines]
        TABLE.write_text("\n".join(lines) + "\n", "utf-8")
        return
    assert [[name, sizes, *map(str, found)]] == [row for row in ROWS if row[:2] == [name, sizes]]
    if found[0] <= FEW:
        layout = Layout(model, start)
        reached = [layout.unpack(bits) for bits in reachable(model, start)]
        assert len(reached) == found[0]
        ways = list(renamings(start, symmetric_sorts(model, start)))
        classes, known = 0, set[int]()
        for state in reached:
            if layout.pack(state) not in known:
                classes += 1
                known |= {layout.pack(renamed(state, names)) for names in ways}
        assert classes == found[1]


def reachable(model: Model, start: Structure) -> set[int]:
    """Return the states that the evaluator reaches, packed."""
    layout, priority = Layout(model, start), HandlerPriority(model)
    seen, waiting = {layout.pack(start)}, [start]
    while waiting:
        for _, after in taken(model, waiting.pop(), priority):
            bits = layout.pack(after)
            if bits not in seen:
                seen.add(bits)
                waiting.append(after)
    return seen


def renamed(state: Structure, names: Names) -> Structure:
    def of(sort: Sort, value: Value) -> Value:
        return names.get((sort, value), value)

    return Structure(
        state.carriers,
        {
            symbol: frozenset(tuple(map(of, symbol.arguments, row)) for row in rows)
            for symbol, rows in state.relations.items()
        },
        {
            symbol: {
                tuple(map(of, symbol.arguments, row)): of(symbol.result, value)
                for row, value in rows.items()
            }
            for symbol, rows in state.functions.items()
        },
    )


def renamings(
    start: Structure, sorts: tuple[Sort, ...]
) -> Iterator[dict[tuple[Sort, Value], Value]]:
    """Yield all ways to exchange names within sorts."""
    for images in product(*(permutations(start.carriers[sort]) for sort in sorts)):
        yield {
            (sort, old): new
            for sort, image in zip(sorts, images, strict=True)
            for old, new in zip(start.carriers[sort], image, strict=True)
        }


def test_a_full_disk_ends_a_visit_that_needs_it() -> None:
    model = model_of("paxos")
    start = instance(model, {"Acceptor": 3, "Learner": 1, "Ballot": 3})
    limit, most = resource.getrlimit(resource.RLIMIT_FSIZE)
    with Engine(write(model, start), Limits(memory=8 << 20, threads=1, unoptimized=True)) as engine:
        resource.setrlimit(resource.RLIMIT_FSIZE, (1 << 16, most))
        try:
            assert engine.run(60) is Stop.DISK
        finally:
            resource.setrlimit(resource.RLIMIT_FSIZE, (limit, most))
        assert 0 < engine.progress.states < 1_015_089


def test_the_published_number_of_states_of_two_phase_commit() -> None:
    """Of the TLA+ model of Lamport and Gray (Consensus on Transaction Commit), as TLC counts."""
    from accordant.frontend import compile_file

    model = compile_file(Path(__file__).parent / "two_phase_tla.accord").model
    start = instance(model, {"RM": 8})
    with Engine(write(model, start)) as engine:
        assert engine.run(600) is Stop.DONE
        assert engine.progress.states == 1_745_408
