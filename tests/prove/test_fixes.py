"""Repaired public bugs that depend on a lease, a count or quorums are proved as written."""

from pathlib import Path

import accordant
import pytest
from accordant.frontend import compile_file
from accordant.pipeline.proof.lemmas.claims import VerifyOptions

from tests.deciding import decide_claims

FIXES = Path(__file__).parent / "fixes"


@pytest.mark.slow
@pytest.mark.parametrize("path", sorted(FIXES.glob("*.accord")), ids=lambda path: path.stem)
def test_the_written_invariants_prove_the_fix(path):
    report = decide_claims(compile_file(path).model, VerifyOptions(search=False))
    assert report.status == "proved"


@pytest.mark.slow
def test_pruning_the_promise_is_refuted(tmp_path):
    text = (FIXES / "paxos_pruning.accord").read_text("utf-8").partition("\ninvariant ")[0]
    head = "    on Prune(b):\n"
    spec = tmp_path / "broken.accord"
    spec.write_text(text.replace(head, f"{head}        if promised <= b: promised := zero\n"))
    assert accordant.explore(spec, time=300).status == "refuted"
