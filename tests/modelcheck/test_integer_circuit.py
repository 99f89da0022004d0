"""The life cycle of a circuit's Z3 context."""

import gc
import time

import pytest
from accordant.modelcheck.bmc.smt import IntegerCircuit


@pytest.mark.ci
def test_a_deep_circuit_is_freed_in_linear_time() -> None:
    circuit = IntegerCircuit()
    node = one = circuit.unknown()
    for _ in range(20_000):
        node = circuit.operation("-", node, one)
    gc.collect()
    begun = time.process_time()
    del circuit
    gc.collect()
    assert time.process_time() - begun < 2.0
