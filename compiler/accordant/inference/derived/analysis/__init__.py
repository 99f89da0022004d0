"""What does each step know, and what stays true afterwards? Read `flow` first."""

# mypy: implicit-reexport

lazy from accordant.inference.derived.analysis import places
lazy from accordant.inference.derived.analysis.bounds import Bound, Gaps, Orders, closed
lazy from accordant.inference.derived.analysis.candidate import Candidate, Kind, rule
lazy from accordant.inference.derived.analysis.clause_form import Clause, clauses
lazy from accordant.inference.derived.analysis.critical_sections import (
    Point,
    continues,
    sections,
    variable_for,
)
lazy from accordant.inference.derived.analysis.entries import entries_in, packed_set, without_values
lazy from accordant.inference.derived.analysis.flow import Flow
lazy from accordant.inference.derived.analysis.holders import Holder, Rows, TaskState, columns
lazy from accordant.inference.derived.analysis.literals import (
    applications,
    canonical,
    cases,
    is_bound,
    is_contradictory,
    is_instance,
    is_set,
    isolated,
    literals_of,
    matched,
    rank,
    same_contents,
    simplified,
    solved,
    substituted,
    table_of,
)
lazy from accordant.inference.derived.analysis.paths import Path, with_singles
lazy from accordant.inference.derived.analysis.places import (
    Copy,
    Place,
    Supply,
    has_row,
    is_constant,
    of_fresh,
    row_of,
    sources_of,
)
lazy from accordant.inference.derived.analysis.shared import Shared
lazy from accordant.inference.derived.analysis.stability import threats
lazy from accordant.inference.derived.analysis.transfer import Facts
