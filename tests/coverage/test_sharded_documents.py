"""Scenarios catch those edits of `sharded_documents` that the prover leaves undecided.

Trying all its edits takes over an hour, and its proof many minutes. Scenarios are checked before
any obligation, so these edits are judged without a proof.
"""

import pytest
from accordant.diagnostics import Diagnostics
from accordant.mutation.edits import units
from accordant.mutation.marks import marks_of
from accordant.pipeline.coverage import mutants
from accordant.syntax import parse

from tests.compiling import compile_spec

LINES = {
    "if is_open and agrees:",
    "elif is_open:",
    "if row(key).version = version and row(key).lock is some lock:",
    "floor[slot] := page",
    "pages[slot] -= page",
}


@pytest.mark.slow
def test_scenarios_catch_the_edits_that_lose_money_or_stop_a_move(tmp_path, monkeypatch):
    one = compile_spec("specs/sharded_documents.accord")
    parts = units(parse(one.source, Diagnostics()), one.protocol, frozenset())
    every = (edit for unit in parts for edit in unit.edits)
    edits = [edit for edit in every if one.source.line(edit.span.line).strip() in LINES]
    assert len({edit.span.line for edit in edits}) == len(LINES)
    marks = marks_of(one.source)
    assert not any(mark.accepts(*edit.spans) for mark in marks for edit in edits)

    monkeypatch.setattr(mutants._Mutant, "_is_easily_proved", lambda _: True)
    monkeypatch.setattr(mutants._Mutant, "_safety", lambda *_: pytest.fail("no scenario breaks"))
    judge = mutants.begin(
        mutants.Proof(
            source=one.source,
            imports=one.protocol.imports,
            lemmas=(),
            proved=frozenset(claim.name for claim in one.model.properties),
            corollaries=frozenset(),
            additions={},
            uses={},
            is_abstracted=False,
            abstracted_liveness=frozenset(),
            unclaimed_outputs=frozenset(),
            cache=tmp_path,
            search=0.0,
        )
    )
    results = {(edit.span.line, edit.words): judge(edit) for edit in edits}
    void = [words for (_, words), result in results.items() if result.outcome != "caught"]
    assert void == ["treat `row(key).lock is some lock` as true"]  # it does not compile
