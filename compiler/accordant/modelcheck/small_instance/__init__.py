"""A small instance of a model as a circuit without quantifiers. A solution is a real state.

Nodes and values are few, and integers are unbounded. A table has a few symbolic rows, and a
quantifier or sum ranges over the rows that its formula names. Begin at `instance`.
"""

# mypy: implicit-reexport

lazy from accordant.modelcheck.small_instance.bounded_search import BeyondLimits, SymbolicSearch
lazy from accordant.modelcheck.small_instance.constants import initial_states
lazy from accordant.modelcheck.small_instance.instance import Instance
lazy from accordant.modelcheck.small_instance.real_times import with_real_times
lazy from accordant.modelcheck.small_instance.step_queries import Outcome, Query, StepQueries
lazy from accordant.modelcheck.small_instance.unrolling import Layer, moves_of, with_free_parameters
