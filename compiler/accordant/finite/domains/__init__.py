"""Which values does an instance have, and which of them can a variable take?

Read `structure` first, and then `rigid`.
"""

# mypy: implicit-reexport

lazy from accordant.finite.domains import operations
lazy from accordant.finite.domains.bounds import (
    Span,
    contributes,
    interval,
    is_determined,
    prefixed,
    spans,
)
lazy from accordant.finite.domains.clock_taint import has_ticks, timed_parameters, timed_symbols
lazy from accordant.finite.domains.collections import (
    LENGTH,
    Lists,
    Maps,
    Range,
    ShapeRows,
    collection_sorts,
    column_sorts,
    computed_sorts,
    each_row,
    first_value,
    renewed,
    shape_rows,
    shape_size,
    size_of,
    sorts_inside,
    values_inside,
    with_ranges,
)
lazy from accordant.finite.domains.counted_quorums import (
    Met,
    count_text,
    is_counted,
    is_met,
    succeeds,
)
lazy from accordant.finite.domains.growth import extended, grown_rows, member_rows
lazy from accordant.finite.domains.integer_classes import (
    IntegerClasses,
    Place,
    Slot,
    alternatives,
    guarding,
    leaves,
    result_of,
)
lazy from accordant.finite.domains.integers import (
    OTHER,
    RADIUS,
    Sources,
    canonical,
    counter_literals,
    has_computed_values,
    has_integers,
    inputs,
    integer_range,
    intervals,
    is_keyed,
    lookup,
    needs_range,
    repeats_default,
    setting_inputs,
    setting_values,
    sources,
    stored_integers,
    thresholds,
    with_integers,
    with_own_integers,
)
lazy from accordant.finite.domains.links import (
    blocked,
    burst,
    compacted,
    new_positions,
    observed,
    pending_symbols,
    placement,
    unblocked,
    without_sent_checks,
)
lazy from accordant.finite.domains.listed_quorums import listed
lazy from accordant.finite.domains.magnitude import is_huge
lazy from accordant.finite.domains.normal_form import (
    Normalizer,
    as_count,
    assume,
    equations,
    same_row,
    support,
    supported,
)
lazy from accordant.finite.domains.operations import (
    at,
    get,
    is_prefix,
    join,
    members,
    plus,
    prefixes,
    rank,
    sliced,
)
lazy from accordant.finite.domains.order import Order, OrderTable
lazy from accordant.finite.domains.probes import is_key_probe
lazy from accordant.finite.domains.quorums import (
    COMPARE,
    COMPUTE,
    evaluate_condition,
    evaluate_linear,
    quorum_number,
    quorum_sets,
)
lazy from accordant.finite.domains.rigid import all_sets, constants, rigid_structure, sized_carriers
lazy from accordant.finite.domains.set_quorums import Pair, PairRows, Pairs
lazy from accordant.finite.domains.structure import Row, Structure, Value
lazy from accordant.finite.domains.substructures import without_elements
