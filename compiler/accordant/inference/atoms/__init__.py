"""Atoms: the predicates that lemmas are built from."""

# mypy: implicit-reexport

lazy from accordant.inference.atoms.all_atoms import vocabulary
lazy from accordant.inference.atoms.entailment import entails
lazy from accordant.inference.atoms.members import Members
lazy from accordant.inference.atoms.quorums import of_all_nodes, some_quorum
