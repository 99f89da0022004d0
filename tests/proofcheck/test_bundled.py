"""cvc5 confirms every obligation of every bundled spec and of its upgrade."""

import accordant
import pytest

from tests.compiling import ROOT


@pytest.mark.ci
@pytest.mark.parametrize("spec", sorted((ROOT / "specs").glob("*.accord")), ids=lambda p: p.stem)
def test_every_obligation_is_confirmed(spec, proofs, tmp_path):
    built = accordant.build(spec, output=tmp_path, timeout=1800, jobs=1, cache=proofs)
    checker = built.data["check"]["checker"]
    assert (checker["solver"], checker["undecided"]) == ("cvc5", [])
    assert checker["confirmed"] == checker["obligations"] > 0
