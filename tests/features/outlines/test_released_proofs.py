"""Proofs that were written with `answered` and `get_2_answer_2`, before outlines, still count."""

import accordant
import pytest
from accordant.emit.identity import spec_hash

from tests.compiling import ROOT, compile_spec

RELEASED = "tests/released/c13b8567/specs"
SPELLINGS = {"bank_transfer": "t.Transfer.debit_answer[i]", "bucket_log": "w.Append.get_2_answer_2"}
OUTLINED = {"bank_transfer": "bank_transfer", "bucket_log": "previous/bucket_log_1"}


@pytest.mark.slow
@pytest.mark.parametrize("name", SPELLINGS)
def test_an_old_proof_compiles_and_is_of_the_same_program_as_the_outline(name):
    old = compile_spec(f"{RELEASED}/{name}.accord")
    new = compile_spec(f"specs/{OUTLINED[name]}.accord")
    assert SPELLINGS[name] in old.source.text
    assert new.model.outlines
    assert spec_hash(old.protocol) == spec_hash(new.protocol)


@pytest.mark.slow
@pytest.mark.parametrize("name", SPELLINGS)
def test_an_old_proof_is_accepted(name):
    path = ROOT / RELEASED / f"{name}.accord"
    assert accordant.verify(path, jobs=1, infer=False, timeout=1800).status == "proved"
