"""Backward reachability with approximations, as in Cubicle: lemmas from pre-images."""

# mypy: implicit-reexport

lazy from accordant.inference.backward.argument import has_universal_premise
lazy from accordant.inference.backward.policies import CompiledSamples, FewSamples, Policy
lazy from accordant.inference.backward.reachability import BackwardSearch
lazy from accordant.inference.backward.walks import DeepWalks
