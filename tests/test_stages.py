"""Every test belongs to a stage of `.ci/run`, and the stages behave as that script says."""

import os
import shutil
import subprocess
from types import SimpleNamespace

import pytest

from tests import stages
from tests.compiling import ROOT


def ci(*arguments, root=ROOT):
    command = ["bash", root / ".ci/run", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def test_every_test_belongs_to_a_stage(request):
    listed = set(ci("--list").stdout.split())
    assert set(stages.STAGES) <= listed
    collected = request.config.stash[stages.COLLECTED]
    running = {(i.path, i.originalname) for i, stage in collected.items() if stage in listed}
    for item in (item for item, stage in collected.items() if stage not in listed):
        soak = item.get_closest_marker("soak")
        assert soak, f"{item.nodeid} belongs to no stage"
        assert (item.path, *soak.args) in running, f"{item.nodeid} repeats no test that runs"
    # The stage `build` collects one file, and `tests` selects by the markers in pyproject.toml.
    built = {item.path for item, stage in collected.items() if stage == "build"}
    assert built <= {ROOT / "tests/test_bundled.py"}
    assert "not (build or ci or slow or soak)" in request.config.getini("addopts")


def test_no_test_lies_where_pytest_does_not_look():
    search = ["git", "grep", "-lE", "^(async )?def test_", "--", "tests/*.py"]
    files = subprocess.run(search, cwd=ROOT, capture_output=True, text=True, check=True).stdout
    assert [name for name in files.split() if not os.path.basename(name).startswith("test_")] == []


def test_the_shards_take_equally_long():
    seconds = {f"slow{number}": 1.0 + number**2 % 97 for number in range(60)}
    markers = {test: {"slow", "ci"} for test in [*seconds, "new"]}
    markers |= {"plain": set(), "guard": {"ci"}, "spec": {"build"}}
    assigned = stages.assign(markers, seconds)
    assert [assigned[test] for test in ("plain", "guard", "spec")] == ["tests", "guards", "build"]
    assert assigned["new"] in stages.SHARDS
    sums = [sum(s for t, s in seconds.items() if assigned[t] == one) for one in stages.SHARDS]
    assert sum(sums) == sum(seconds.values())
    assert max(sums) < 1.02 * min(sums)


@pytest.mark.parametrize(("count", "workers"), [(0, 3), (2, 3), (5, 3), (40, 3), (40, 2)])
def test_starting_long_tests_early_loses_none(count, workers):
    items = [SimpleNamespace(nodeid=number) for number in range(count)]
    seconds = {number: 100.0 + number for number in range(count)[-4:]}
    ordered = [item.nodeid for item in stages.long_first(items, seconds, workers)]
    assert sorted(ordered) == list(range(count))
    assert ordered[:1] == sorted(seconds)[-1:]


def test_recording_keeps_the_tests_that_did_not_run(tmp_path):
    kept, run = (f"tests/test_stages.py::test_the_shards_take_equally_long[{n}]" for n in "ab")
    table = tmp_path / "durations.tsv"
    table.write_text(f"{stages.HEADER}5\t{kept}\n7\t{run}\n9\ttests/test_gone.py::test_it\n")
    recorder = stages.Recorder(table)
    for seconds in (1.0, 2.0):  # setup and call
        recorder.pytest_runtest_logreport(SimpleNamespace(nodeid=run, duration=seconds))
    recorder.pytest_sessionfinish()
    assert stages.durations(table) == {kept: 5, run: 3}


def checkout(root, **scripts):
    """Make a checkout whose environment has these shell scripts as its programs."""
    shutil.copytree(ROOT / ".ci", root / ".ci")
    shutil.copy(ROOT / "README.md", root)
    (programs := root / ".venv/bin").mkdir(parents=True)
    for name, script in scripts.items():
        (programs / name).write_text(f"#!/bin/sh\necho {name} ran\n{script}\n")
        (programs / name).chmod(0o755)


def summary(done):
    rows = (line.split() for line in done.stdout.rpartition("\n\n")[2].splitlines())
    return [f"{row[0]} {row[-1]}" for row in rows]


@pytest.mark.parametrize(
    ("released", "build", "code", "rows"),
    [
        ("exit 0", "exit 0", 0, ["released passed", "build passed", "lint passed"]),
        ("exit 0", "exit 5", 5, ["released passed", "build FAILED"]),
        ("exit 7", "sleep 600; echo survived", 7, ["released FAILED"]),
    ],
    ids=["neither", "build", "released"],
)
def test_either_of_two_concurrent_stages_can_end_the_run(tmp_path, released, build, code, rows):
    checkout(root := tmp_path / "checkout", ruff="", pytest=f"touch building; {build}")
    (script := tmp_path / "shared/released/try").parent.mkdir(parents=True)
    script.write_text(f"until [ -e building ]; do sleep 0.01; done; {released}")
    done = ci("released", "build", "lint", root=root)
    assert (done.returncode, summary(done)) == (code, [*rows, "total s"])
    assert "survived" not in done.stdout


def test_a_failed_stage_ends_the_run(tmp_path):
    checkout(tmp_path, ruff="", mypy="exit 7", pytest="")
    done = ci("lint", "types", "guards", root=tmp_path)
    assert (done.returncode, "pytest ran" in done.stdout) == (7, False)
    assert summary(done) == ["lint passed", "types FAILED", "total s"]
    unknown = ci("lint", "typos", root=tmp_path)
    assert (unknown.returncode, unknown.stdout) == (2, "")
    assert "there is no stage typos" in unknown.stderr
