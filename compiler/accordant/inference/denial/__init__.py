"""The search for lemmas in a bounded language: denial constraints over at most two records."""

# mypy: implicit-reexport

lazy from accordant.inference.denial.acknowledgements import comparisons, tallies, terms_of
lazy from accordant.inference.denial.clauses import clause
lazy from accordant.inference.denial.language import Language
lazy from accordant.inference.denial.records import WHOLE, Slice
lazy from accordant.inference.denial.tiers import Tiers
