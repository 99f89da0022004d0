"""Sparse states: the same states as dense ones, and instances that are too large to be dense."""

import random
import tempfile
from dataclasses import replace

import pytest
from accordant.finite.steps.priority import HandlerPriority
from accordant.modelcheck.explore.breadth_first import NativeVisit
from accordant.modelcheck.sizes.scope import sized_sorts
from accordant.native.build import TooLarge
from accordant.native.engine import Engine, Limits, Stop
from accordant.native.source import write
from accordant.native.symmetry import symmetric_sorts

from benchmarks.sample_instance import instance
from tests.native import test_integers
from tests.native.instances import model_of, taken
from tests.native.test_states import ONE, ROWS, sizes_of

pytestmark = pytest.mark.ci

CHOSEN = [row for row in ROWS if row[0] in ("chain_replication", "fast_paxos", "all_constructs")]


@pytest.mark.slow(only=["*-2146", "fast_paxos---13424-1505"])
@pytest.mark.parametrize(("name", "sizes", "states", "distinct"), CHOSEN)
def test_the_state_counts_are_those_of_dense_states(
    name: str, sizes: str, states: str, distinct: str
) -> None:
    model = model_of(name)
    start = instance(model, sizes_of(sizes))
    program = write(model, start, claims=(), symmetric=symmetric_sorts(model, start), sparse=True)
    with Engine(program, Limits(unoptimized=True)) as engine:
        assert engine.run(60) is Stop.DONE
        assert (engine.progress.all_states, engine.progress.states) == (int(states), int(distinct))


def test_states_larger_than_a_block_survive_the_disk_and_a_checkpoint() -> None:
    model = model_of("fast_paxos")
    program = write(model, instance(model), sparse=True)
    assert "8192" in program.files[0]
    program = replace(program, files=tuple(text.replace("8192", "4") for text in program.files))
    limits = replace(ONE, memory=1 << 10)
    with tempfile.TemporaryFile(buffering=0) as file:
        with Engine(program, replace(limits, states=5000)) as engine:
            assert engine.run(60) is Stop.LIMIT
            assert engine.progress.disk > 0
            assert engine.save(file)
        file.seek(0)
        with Engine(program, limits) as engine:
            engine.restore(file)
            assert engine.run(60) is Stop.DONE
            assert engine.progress.states == 13424


@pytest.mark.slow
def test_raft_with_six_values_of_each_type() -> None:
    model = model_of("raft_1")
    state = start = instance(model, dict.fromkeys(sized_sorts(model), 6))
    with pytest.raises(TooLarge):
        write(model, start, sparse=False)
    program = write(model, start, claims=())
    layout, rivals, rng = program.layout, HandlerPriority(model), random.Random(0)
    with Engine(program, replace(ONE, states=2000)) as engine:
        for _ in range(4):
            after = taken(model, state, rivals)
            expected = {(number, layout.pack(one)) for number, one in after}
            assert set(engine.successors(layout.pack(state))) == expected
            state = rng.choice(after)[1]
        assert engine.run(60) is Stop.LIMIT
        assert engine.progress.memory < 8 << 20 < 2000 * layout.bits // 8 // 100


@pytest.mark.slow
def test_a_counterexample_is_found_among_sparse_states() -> None:
    model = test_integers.model_of("limiter")
    start = instance(model, {"Front": 1, "Call": 2, "limit": 1, "int value": 5000})
    visit = NativeVisit(model, start, limits=ONE)
    assert "#define SPARSE 1" in visit.program.files[0]
    stop, ((claim, trace),) = visit.run(60)
    assert (stop, claim, len(trace.steps)) == (Stop.BROKEN, "within_limit", 10)
