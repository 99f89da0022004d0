"""cvc5 confirms the obligations of the bundled specs and of their upgrades."""

import accordant
import pytest

from tests.compiling import ROOT

LARGE = {"logless_reconfiguration", "multi_paxos", "viewstamped_replication"}
"""Each of these takes minutes."""

UNDECIDED = pytest.mark.xfail(
    raises=AssertionError,
    strict=True,
    reason="an obligation is undecided; see docs/certificates.md",
)


def case(spec):
    if spec.stem in ("primary_backup", "raft"):
        return pytest.param(spec, id=spec.stem, marks=[pytest.mark.slow, UNDECIDED])
    mark = pytest.mark.slow if spec.stem in LARGE else pytest.mark.ci
    return pytest.param(spec, id=spec.stem, marks=mark)


@pytest.mark.parametrize("spec", [*map(case, sorted((ROOT / "specs").glob("*.accord")))])
def test_every_obligation_is_confirmed(spec, proofs, tmp_path):
    built = accordant.build(spec, output=tmp_path, timeout=1800, jobs=1, cache=proofs)
    checker = built.data["check"]["checker"]
    assert (checker["solver"], checker["undecided"]) == ("cvc5", [])
    assert checker["confirmed"] == checker["obligations"] > 0
