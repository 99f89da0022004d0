"""The first attempt at every obligation, on the model's formulas almost unchanged.

Encoding an easy obligation in full would take longer than solving it, so Z3 first gets a few
milliseconds with this encoding. It guesses the terms for quantified variables by E-matching, which
can miss them under nested quantifiers; `breakage` states a goal in a form that needs no such guess.

Read `attempt` first.
"""

# mypy: implicit-reexport

lazy from accordant.prove.light.allocator import keep_memory
lazy from accordant.prove.light.attempt import Light, Tactic
lazy from accordant.prove.light.columns import Columns
lazy from accordant.prove.light.light_encoding import Formula, LightEncoding, digest
lazy from accordant.prove.light.light_solver import LightSolver
