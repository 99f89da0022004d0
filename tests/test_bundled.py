"""cvc5 confirms the obligations of the bundled specs and of their upgrades."""

import accordant
import pytest

from tests.compiling import ROOT

SPECS = sorted((ROOT / "specs").glob("*.accord"))
LARGE = {"logless_reconfiguration", "multi_paxos", "primary_backup", "raft"}
LARGE |= {"three_phase_commit", "viewstamped_replication"}
"""These take minutes, so `.ci/run` runs them beside its last checks."""


def case(spec):
    mark = pytest.mark.slow if spec.stem in LARGE else pytest.mark.ci
    return pytest.param(spec, id=spec.stem, marks=mark)


@pytest.mark.parametrize("spec", [*map(case, SPECS)])
def test_every_obligation_is_confirmed(spec, proofs, tmp_path):
    built = accordant.build(spec, output=tmp_path, timeout=1800, jobs=1, cache=proofs)
    checker = built.data["check"]["checker"]
    assert (checker["solver"], checker["undecided"]) == ("cvc5", [])
    assert checker["confirmed"] == checker["obligations"] > 0


def test_the_committed_modules_say_so():
    texts = {s.stem: (ROOT / "generated" / f"{s.stem}.py").read_text("utf-8") for s in SPECS}
    assert [name for name, text in texts.items() if "\nProof checked: yes." not in text] == []
