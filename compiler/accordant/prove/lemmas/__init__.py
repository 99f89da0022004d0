"""Selects, among candidate lemmas, those that are inductive and that a proof needs.

Read `fixpoint` first. The candidates come from `inference` and `upgrade`.
"""

# mypy: implicit-reexport

lazy from accordant.prove.lemmas.declaration import Declaration, claims, text_of
lazy from accordant.prove.lemmas.fixpoint import Fixpoint, reached, self_supporting
lazy from accordant.prove.lemmas.houdini import Filtered, Houdini
lazy from accordant.prove.lemmas.houdini_on_demand import OnDemand, on_demand
lazy from accordant.prove.lemmas.in_instance import InInstance
lazy from accordant.prove.lemmas.spec_names import declared_names, spec_words
