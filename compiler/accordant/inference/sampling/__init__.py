"""Samples of reachable states, against which candidate lemmas are tested first."""

# mypy: implicit-reexport

lazy from accordant.inference.sampling import sizes
lazy from accordant.inference.sampling.evidence import Evidence, is_finite
lazy from accordant.inference.sampling.program import LITERALS, VARIABLES
lazy from accordant.inference.sampling.query import Query
lazy from accordant.inference.sampling.samples import Column, Places, Sample, sample_of
lazy from accordant.inference.sampling.store import Store
lazy from accordant.inference.sampling.table import (
    ALIKE,
    HOLDS,
    CompiledTable,
    PlainTable,
    Table,
    library,
    packed,
)
lazy from accordant.inference.sampling.walks import Walks
