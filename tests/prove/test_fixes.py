"""Repaired public bugs that depend on a lease, a count or an election are proved as written."""

from pathlib import Path

import pytest
from accordant.frontend import compile_file
from accordant.pipeline.claims import VerifyOptions, verify

FIXES = Path(__file__).parent / "fixes"


@pytest.mark.slow
@pytest.mark.parametrize("path", sorted(FIXES.glob("*.accord")), ids=lambda path: path.stem)
def test_the_written_invariants_prove_the_fix(path):
    report = verify(compile_file(path).model, VerifyOptions(search=False))
    assert report.status == "proved"
