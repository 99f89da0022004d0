"""Candidate lemmas that are read off a model by dataflow, with no search. None is trusted.

A *holder* is something that carries a fact over time: a task at an `await`, a message, a late call
or a row. The step that makes a holder knows its own guard, and the facts of the holders in that
guard. The new holder keeps those facts that no later step can make false. A sum or product of
values that are not negative gets a lower bound.

`analysis` finds the values that are handed out once, and the columns to which steps copy them.
From that graph, `fresh.py` tells where a task's value cannot be yet, `agreement.py` guesses that
rows with the same value agree, and `consumed.py` that a value which is still in one place has not
reached the next. `locks.py` guesses that what a task has read under a lock is current. Except for
the absences of `fresh` values, these candidates are only made after a proof has failed without
them.
"""

# mypy: implicit-reexport

lazy from accordant.inference.derived import scopes
lazy from accordant.inference.derived.carried import parts
lazy from accordant.inference.derived.derivation import (
    candidates,
    first_candidates,
    further,
    supporting,
)
lazy from accordant.inference.derived.late_calls import of_late_calls, of_outputs, outlines_of_call
lazy from accordant.inference.derived.stating import (
    Statements,
    Writer,
    declarations,
    is_guarded,
    rewritten,
)
lazy from accordant.inference.derived.timers import awaits_symbol, timer_facts
