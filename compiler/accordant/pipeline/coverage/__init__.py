"""The command `coverage`: what becomes of a spec's proof after each small edit.

It edits the text and not the model, so each finding is about a spec that the user could write. Only
the obligations of changed actions are proved again. If one fails, `other_lemmas` drops the broken
lemmas and proves the claims again, since a lemma is no requirement. Read `command` first.
"""

# mypy: implicit-reexport

lazy from accordant.pipeline.coverage.command import coverage
