"""What all members of a quorum have in common, said of one node."""

import pytest
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.atoms.members import Members
from accordant.inference.language.lemma import Lemma, Part
from accordant.model.formulas.substitute import bound_variables
from accordant.model.term import Quantified

from tests.compiling import compile_spec


@pytest.mark.slow
def test_a_node_stands_for_a_quorum() -> None:
    """What is said of each member becomes a part of its own, and speaks of the same values."""
    model = compile_spec("specs/fast_paxos.accord").model
    atoms = vocabulary(model)
    members = Members(model, atoms)
    count = 0
    for atom in atoms:
        lemma = Lemma(
            tuple(formal.sort for formal in atom.formals),
            (Part(atom, tuple(range(len(atom.formals))), True),),
        )
        for single in members.of_one(lemma):
            count += 1
            assert isinstance(atom.term, Quantified)
            spoken_of = {v.sort for part in single.parts for v in bound_variables(part.atom.term)}
            assert spoken_of.isdisjoint(quorum.sort for quorum in model.quorums)
            assert "Acceptor" in {sort.name for sort in single.sorts}
            denied = Lemma(lemma.sorts, (Part(atom, lemma.parts[0].row, False),))
            assert not list(members.of_one(denied))
    assert count > 20
