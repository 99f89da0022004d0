"""What one obligation is, before and after its encoding.

Read `goal` first.
"""

# mypy: implicit-reexport

lazy from accordant.prove.goals.goal import Goal, Hypothesis, Premise, Question, Task
lazy from accordant.prove.goals.size_axioms import as_formula, axioms_about_totals, with_known_bases
