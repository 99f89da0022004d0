"""Does some execution violate a claim? Novelty search on real values, and then the solver.

Read `bug_search` first, and then `search`.

An exhaustive check must bound integers, lists and time, and a bound hides the bugs beyond it. A
search whose executions are replayed need not be exhaustive, so this one runs on states that hold
only what exists. It runs the model and not the generated module, because ghosts, Byzantine nodes
and the derived models of scenarios exist only there. Python takes again each path that the search
in C reports, and a sample of the others. Its own plain walks serve shallow bugs, and machines
without a C compiler.
"""

# mypy: implicit-reexport

lazy from accordant.modelcheck.bugs.all_runs import AllRuns
lazy from accordant.modelcheck.bugs.alternatives import kind, other_kinds
lazy from accordant.modelcheck.bugs.background import BugSearch, Question
lazy from accordant.modelcheck.bugs.budgets import deep_work, has_wide_states
lazy from accordant.modelcheck.bugs.bug_search import (
    EARLY_STEPS,
    SearchOptions,
    ViolationSearch,
    claim_names,
    steps_for,
    work_of_steps,
)
lazy from accordant.modelcheck.bugs.description import Goal
lazy from accordant.modelcheck.bugs.detours import violation_near
lazy from accordant.modelcheck.bugs.executions import replayed, step_to
lazy from accordant.modelcheck.bugs.instances import Instance, initial_states, with_drawn_constants
lazy from accordant.modelcheck.bugs.search import NoveltySearch, Script
lazy from accordant.modelcheck.bugs.sparse import delayed_calls
lazy from accordant.modelcheck.bugs.stalls import TAIL, Candidate, Stalls
lazy from accordant.modelcheck.bugs.stepper import Point, Stepper
lazy from accordant.modelcheck.bugs.values import stored_integers
lazy from accordant.modelcheck.bugs.walks import FAULTS, walk
