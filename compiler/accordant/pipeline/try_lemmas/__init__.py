"""`try-lemmas`: candidate lemmas are verified with a spec, whose file is not changed."""

# mypy: implicit-reexport

lazy from accordant.pipeline.try_lemmas.candidates import of_argument, of_file, with_candidates
lazy from accordant.pipeline.try_lemmas.trial import try_lemmas
