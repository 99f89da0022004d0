"""The life cycle of a circuit's Z3 context."""

import pytest
import z3
from accordant.deadline import Deadline, OutOfTime, budget
from accordant.modelcheck.circuits.smt import IntegerCircuit


def test_a_circuit_holds_its_terms_only_through_a_vector(monkeypatch) -> None:
    """A reference that is never released makes Z3 delete the context in quadratic time."""
    circuit, references = IntegerCircuit(), []
    node = one = circuit.unknown()
    circuit._term(one)
    before = len(circuit._kept)
    with monkeypatch.context() as patch:
        patch.setattr(z3, "Z3_inc_ref", lambda *arguments: references.append(arguments))
        for _ in range(20):
            node = circuit.operation("-", node, one)
        circuit._term(node)
    assert references == []
    assert len(circuit._kept) >= before + 20


@pytest.mark.ci
def test_the_time_limit_interrupts_z3_while_it_reads_a_clause() -> None:
    """Z3 flattens each of the nested conjunctions, which takes quadratic time."""
    circuit = IntegerCircuit()
    cases = [circuit.variable()]
    for _ in range(10_000):
        cases.append(circuit.conjunction((cases[-1], circuit.variable())))
    with budget(0), pytest.raises(OutOfTime):
        circuit.require([cases])
    with pytest.raises(OutOfTime):  # the clause may be missing
        circuit.solve([], Deadline(None))
