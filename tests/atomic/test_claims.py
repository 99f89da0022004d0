"""Coverage finds no edit of `prepared_commit` that leaves all its claims proved."""

import accordant
import pytest

from tests.compiling import ROOT


@pytest.mark.slow
def test_the_spec_passes_strict_coverage(proofs):
    spec = ROOT / "specs" / "prepared_commit.accord"
    result = accordant.coverage(spec, strict=True, jobs=1, timeout=2000, cache=proofs)
    assert result.ok, result.text
