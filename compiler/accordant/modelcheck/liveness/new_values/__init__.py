"""Executions of an `eventually` that use ever new values, which no instance has.

Requests, answers and `fresh` can bring in any number of values. In an instance they use up its few
values and then stop, which hides starvation: each new job may overtake an old one.

So some instances are searched again with *renewals*. These are edges that retire a value, by
dropping all that the state records of it, and hand it out as a new one. A cycle of that graph is an
execution that repeats up to the renaming of values. `families` says which values can be renewed,
`renewals` builds the edges, `replay` confirms a cycle with real new values, and `lasso_search` runs
it.
"""

# mypy: implicit-reexport

lazy from accordant.modelcheck.liveness.new_values import lasso_search
lazy from accordant.modelcheck.liveness.new_values.confirm_fairness import (
    omitted_integers,
    unfairness,
)
lazy from accordant.modelcheck.liveness.new_values.renewals import Retirement
lazy from accordant.modelcheck.liveness.new_values.replay import Cycle, Execution
