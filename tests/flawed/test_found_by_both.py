"""Whatever `simulate` finds with its defaults, `verify` finds too, without a scenario's help."""

import accordant
import pytest

from benchmarks.refute import FOLDER, without_scenarios
from tests.flawed.cases import SPECS

NEED_PARAMETERS = {
    "flexible_paxos_touching_quorums",
    "reliable_broadcast_minority",
    "textbook_paxos",
}
BROKEN = (
    "dequeued_workflow_dropped",
    "scheduled_message_posted_twice",
    "wraft_term_falls",
)
PATHS = [
    *(path for path in sorted(SPECS.glob("flawed/*.accord")) if path.stem not in NEED_PARAMETERS),
    *(FOLDER / "broken" / f"{name}.accord" for name in BROKEN),
]
BEYOND_THE_SIMULATOR = {
    "logless_reconfiguration_uncommitted",
    "paxos_half_quorum",
    "raft_counts_older_terms",
    "raft_install_cuts",
}


@pytest.mark.slow
@pytest.mark.parametrize(
    "path", [path for path in PATHS if path.stem not in BEYOND_THE_SIMULATOR], ids=lambda p: p.stem
)
def test_verify_finds_what_simulate_finds(path, tmp_path):
    spec = tmp_path / path.name
    spec.write_text(without_scenarios(path.read_text("utf-8")), "utf-8")
    assert accordant.simulate(spec, jobs=1).status == "violation"
    assert accordant.verify(spec, jobs=1, cache=False, timeout=3600).status == "refuted"
