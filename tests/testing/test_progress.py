"""Progress of the bundled protocols: each states it, and the simulator checks it."""

import re

import accordant
import pytest

from tests.compiling import ROOT
from tests.upgrade.verified import edited

NAMES = sorted(path.stem for path in (ROOT / "specs").glob("*.accord"))
WITHOUT = ["bucket_log", "fast_paxos", "reliable_broadcast", "table_commit"]
"""Their headers say why they claim no progress."""

OPTIONS = {
    "flexible_paxos": {"nodes": "q1=2,q2=2"},
    "map_reduce": {"seeds": 40, "steps": 1000, "faults": "all"},  # for its slowest timer
    "three_phase_commit": {"steps": 200, "faults": "all"},  # calm runs never need the backup
}


def simulate(folder, module, **more):
    saved = folder / "violation.json"
    return accordant.simulate(module, on_demand=True, jobs=1, check="end", save=saved, **more)


def test_every_protocol_states_its_progress():
    texts = {name: (ROOT / f"specs/{name}.accord").read_text("utf-8") for name in NAMES}
    assert [name for name in NAMES if "\neventually " not in texts[name]] == WITHOUT


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", sorted({*NAMES} - {*WITHOUT, "job_queue", "raft", "sharded_documents"})
)
def test_it_recovers_on_a_stable_network(tmp_path, name):
    result = simulate(tmp_path, name, **{"seeds": 12} | OPTIONS.get(name, {}))
    assert result.exit_code == 0, result.text


@pytest.mark.slow
def test_the_moves_of_sharded_documents_end(tmp_path):
    result = simulate(tmp_path, "sharded_documents", seeds=4)
    # The verdict itself is `unknown`, since so few random requests reach no assertion on transfers.
    assert result.violation is None, result.text
    assert re.search(r"[1-4] recovered, 0 undecided", result.text), result.text


@pytest.mark.slow
def test_the_job_queue_recovers_if_its_leases_are_short(tmp_path):
    """Workers would poll for more steps than a stable phase has, until a lease of an hour ends."""
    spec = tmp_path / "job_queue.accord"
    spec.write_text(
        edited(
            (ROOT / "specs/job_queue.accord").read_text("utf-8"),
            ("100 to 3600000 default 5000", "100 to 1000 default 500"),
            ('upgrades from "previous/job_queue_1.accord" by stop', ""),
            ('upgrades from "previous/job_queue_2.accord" by rolling', ""),
        )
    )
    result = simulate(tmp_path, spec, seeds=12)
    # The verdict itself is `unknown`, since no job gets old enough for the second `purge_one`.
    assert result.violation is None, result.text
    assert re.search(r"held in 12: 1\d recovered, 0 undecided", result.text), result.text


@pytest.mark.slow
@pytest.mark.parametrize("servers", [3, 7])
def test_raft_elects_a_leader_and_commits(tmp_path, servers):
    result = simulate(tmp_path, "raft", seeds=4, nodes={"Server": servers})
    assert result.exit_code == 0, result.text


STALLED = {
    "lineage": """
eventually progress when stable:
    forall p: Partition:
        p in Driver.wanted and p in Driver.closed
            and (forall q in Driver.parents[p]: q in Driver.closed and Driver.parents[q] = {})
            leads to p not in Driver.wanted
""",
    "three_phase_commit": """
eventually progress:
    forall c: Coordinator, b, p: Participant, t: Transaction:
        p.status[t] in {Prepared, PreCommitted} and knows(c, b, t)
            leads to p is down or not knows(c, b, t) or p.status[t] in {Committed, Aborted}

definition knows(c: Coordinator, b: Participant, t: Transaction):
    (c is up and c.decision[t] != Undecided)
        or (b is up and b.leads[t] is some and b.status[t] in {Committed, Aborted})
""",
}


@pytest.mark.slow
@pytest.mark.parametrize("name", STALLED)
def test_the_previous_version_could_stall(tmp_path, name):
    old = ROOT / f"specs/previous/{name}_1.accord"
    (spec := tmp_path / "old.accord").write_text(old.read_text("utf-8") + STALLED[name])
    accordant.build(old, output=tmp_path, unproved=True)
    result = simulate(tmp_path, tmp_path / f"{name}_1.py", spec=spec, seeds=100)
    assert result.exit_code == 1
    assert "`progress`" in result.text
