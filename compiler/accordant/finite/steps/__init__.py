"""The initial state, the steps that a state enables, and the state after each.

Read `successors` first.
"""

# mypy: implicit-reexport

lazy from accordant.finite.steps.collection_inputs import stored_collections
lazy from accordant.finite.steps.determined_inputs import stored_inputs
lazy from accordant.finite.steps.effects import Query, plan_query
lazy from accordant.finite.steps.inputs import variant_fields
lazy from accordant.finite.steps.obstacles import false_conjuncts
lazy from accordant.finite.steps.priority import (
    HandlerPriority,
    after_questions,
    asks,
    enabling,
    event_fields,
    event_inputs,
    event_key,
    refused,
    same_event,
    with_earlier_answers,
)
lazy from accordant.finite.steps.programs import SharedPrograms
lazy from accordant.finite.steps.stepping import (
    Change,
    Guard,
    UpdatePlan,
    Updates,
    changed,
    plan_guard,
)
lazy from accordant.finite.steps.successors import (
    Machine,
    apply,
    enabled,
    extend,
    initial_structure,
    machine,
    rigid_structure,
)
lazy from accordant.finite.steps.ticks import Comparison, Node, comparisons, durations
