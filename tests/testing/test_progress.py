"""Progress of bundled protocols, with claims that are appended to copies of their specs."""

import accordant
import pytest

from tests.compiling import ROOT

DECIDES = """
eventually decides:
    forall c: Coordinator, t: Transaction: t in c.open leads to c.decision[t] != Undecided
    proof:
        inductive c is up and t in c.open implies armed(c.give_up(t))
        never armed(c.give_up(t))
"""

COLLECTS = """
definition is_source(p: Partition): p in Driver.closed and Driver.parents[p] = {}

eventually collects when stable:
    forall p: Partition:
        p in Driver.wanted and p in Driver.closed and (forall q in Driver.parents[p]: is_source(q))
            leads to p not in Driver.wanted
"""

RAFT = """
eventually elects when stable:
    founders != {}
        leads to always exists s: Server: s is Leader and s.entry_term[s.committed] = s.term

eventually commits_everywhere when stable with fair Submit:
    forall s, r: Server, i: Index:
        s is Leader and s.tip = i and s.unwritten[i] is some
            leads to not s is Leader or r.applied >= i
"""


def claiming(folder, name, claims):
    (folder / "previous").symlink_to(ROOT / "specs/previous")
    path = folder / "claiming.accord"
    path.write_text((ROOT / f"specs/{name}.accord").read_text("utf-8") + claims, "utf-8")
    return path


def simulate(module, spec, **more):
    saved = spec.with_suffix(".json")
    return accordant.simulate(module, spec=spec, jobs=1, check="end", save=saved, **more)


@pytest.mark.ci
def test_a_repeated_begin_does_not_put_off_the_decision(tmp_path):
    result = accordant.verify(claiming(tmp_path, "two_phase_commit", DECIDES), jobs=1, timeout=1800)
    assert result.status == "proved"


@pytest.mark.ci
def test_a_wanted_partition_is_collected(tmp_path):
    spec = claiming(tmp_path, "lineage", COLLECTS)
    result = simulate(ROOT / "generated/lineage.py", spec, seeds=100)
    assert result.exit_code == 0, result.text


@pytest.mark.ci
def test_the_previous_lineage_could_lose_a_collect(tmp_path):
    spec = claiming(tmp_path, "previous/lineage_1", COLLECTS)
    accordant.build(ROOT / "specs/previous/lineage_1.accord", output=tmp_path, jobs=1, timeout=1800)
    result = simulate(tmp_path / "lineage_1.py", spec, seeds=100)
    assert result.exit_code == 1
    assert "collects" in result.text


@pytest.mark.ci
@pytest.mark.parametrize("servers", [3, 5, 7])
def test_raft_elects_a_leader_and_commits(tmp_path, servers):
    spec = claiming(tmp_path, "raft", RAFT)
    result = simulate(ROOT / "generated/raft.py", spec, seeds=10, nodes={"Server": servers})
    assert result.exit_code == 0, result.text
