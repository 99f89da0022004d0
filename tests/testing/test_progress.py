"""Progress of the bundled protocols: each states it, and the simulator checks it."""

import accordant
import pytest
from accordant.frontend import compile_file

from tests.compiling import ROOT

NAMES = sorted(path.stem for path in (ROOT / "specs").glob("*.accord"))
WITHOUT = ["bucket_log", "fast_paxos", "reliable_broadcast", "table_commit"]
"""Their headers say why they claim no progress."""

OPTIONS = {
    "flexible_paxos": {"nodes": "q1=2,q2=2"},
    "map_reduce": {"seeds": 40, "steps": 1000},  # for its slowest timer
}


def simulate(folder, module, **more):
    saved = folder / "violation.json"
    return accordant.simulate(module, on_demand=True, jobs=1, check="end", save=saved, **more)


def claims(name):
    protocol = compile_file(ROOT / f"specs/{name}.accord").protocol
    return [one for one in protocol.properties if one.kind == "eventually"]


def test_every_protocol_states_its_progress():
    texts = {name: (ROOT / f"specs/{name}.accord").read_text("utf-8") for name in NAMES}
    assert [name for name in NAMES if "\neventually " not in texts[name]] == WITHOUT


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted({*NAMES} - {*WITHOUT, "raft"}))
def test_it_recovers_on_a_stable_network(tmp_path, name):
    result = simulate(tmp_path, name, **{"seeds": 12} | OPTIONS.get(name, {}))
    assert result.exit_code == 0, result.text


@pytest.mark.slow
@pytest.mark.parametrize("servers", [3, 5, 7])
def test_raft_elects_a_leader_and_commits(tmp_path, servers):
    result = simulate(tmp_path, "raft", seeds=4, nodes={"Server": servers})
    assert result.exit_code == 0, result.text


@pytest.mark.slow
@pytest.mark.parametrize("name", ["consistent_hashing", "map_reduce"])
def test_it_holds_in_small_instances(name):
    (claim,) = claims(name)
    assert accordant.verify(name, only=claim.name, jobs=1).claim(claim.name).status == "holds"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "start", "end", "claim"),
    [
        ("lineage", "# Progress.", "\0", "collects"),
        ("three_phase_commit", "eventually ended:", "    proof:", "ended"),
    ],
)
def test_the_previous_version_could_stall(tmp_path, name, start, end, claim):
    new, old = ROOT / f"specs/{name}.accord", ROOT / f"specs/previous/{name}_1.accord"
    text = new.read_text("utf-8")
    added = start + text.partition(start)[2].partition(end)[0]
    knows = "".join(text.partition("\ndefinition knows")[1:]).partition("\n\n")[0]
    (spec := tmp_path / "old.accord").write_text(f"{old.read_text('utf-8')}\n{added}{knows}\n")
    accordant.build(old, output=tmp_path, unproved=True)
    result = simulate(tmp_path, tmp_path / f"{name}_1.py", spec=spec, seeds=100)
    assert result.exit_code == 1
    assert f"`{claim}`" in result.text
