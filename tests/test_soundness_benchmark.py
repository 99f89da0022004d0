"""The mutants of the compiler in `benchmarks/soundness` keep up with its source."""

from __future__ import annotations

import ast

from msgspec.structs import replace

from benchmarks.soundness.__main__ import edited, mutants, outcome

MUTANTS = mutants()


def test_every_edit_applies_and_gives_python() -> None:
    texts = {name: edited(mutant) for (_, name), mutant in MUTANTS.items()}
    assert [name for name, files in texts.items() if not files] == []
    for files in filter(None, texts.values()):
        for text in files.values():
            ast.parse(text)


def test_an_edit_that_does_not_apply_is_stale() -> None:
    mutant = MUTANTS["check", "index_from_end"]
    for edit in ("check/lists.py", "no such text", ""), ("check/gone.py", "x", ""):
        assert outcome(replace(mutant, edits=(edit,)), mutate=True, check=True)[0] == "stale"
