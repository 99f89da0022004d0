"""The life cycle of a circuit's Z3 context."""

import z3
from accordant.modelcheck.bmc.smt import IntegerCircuit


def test_a_circuit_holds_its_terms_only_through_a_vector(monkeypatch) -> None:
    """A reference that is never released makes Z3 delete the context in quadratic time."""
    circuit, references = IntegerCircuit(), []
    node = one = circuit.unknown()
    before = len(circuit._kept)
    with monkeypatch.context() as patch:
        patch.setattr(z3, "Z3_inc_ref", lambda *arguments: references.append(arguments))
        for _ in range(20):
            node = circuit.operation("-", node, one)
    assert references == []
    assert len(circuit._kept) >= before + 20
