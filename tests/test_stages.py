"""Every test belongs to a stage of `.ci/run`, and the stages behave as that script says."""

import os
import re
import shutil
import subprocess
import sys
import tomllib
from types import SimpleNamespace

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests import stages
from tests.compiling import ROOT
from tests.selection import lists


def ci(*arguments, root=ROOT, **variables):
    command = ["bash", root / ".ci/run", *arguments]
    own = {"ACCORDANT_PROGRAMS": str(root / "kept"), "ACCORDANT_TURN": ""}
    environment = os.environ | own | variables
    return subprocess.run(command, capture_output=True, text=True, check=False, env=environment)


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


def test_the_readme_has_the_test_command_that_ci_runs():
    script = (ROOT / ".ci/run").read_text()
    bodies = re.findall(r"(?ms)^(?:make_environment|quick_tests)\(\) \{\n(.*?)^\}", script)
    command = " && ".join(line.strip() for body in bodies for line in body.splitlines())
    assert f"<!-- tests -->\n```sh\n{command}\n```" in (ROOT / "README.md").read_text("utf-8")


def test_the_workflow_is_valid_and_runs_every_stage():
    path = ROOT / ".github/workflows/ci.yml"
    named = " ".join(
        re.findall(r"(?m)- stages: ([a-z ]+)$", path.read_text())
    ).split()
    shards = re.search(r"shard: \[(.*)\]", path.read_text())[1].split(", ")
    named += [f"shard-{number}" for number in shards]
    assert set(named) == {*ci("--list").stdout.split(), "shard"} - {"programs", "install"}
    if shutil.which("actionlint") is None:
        pytest.skip("actionlint is not on PATH; see .ci/programs")
    done = subprocess.run(["actionlint", path], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout


def test_no_test_lies_where_pytest_does_not_look():
    search = ["git", "grep", "-lE", "^(async )?def test_", "--", "tests/*.py"]
    files = subprocess.run(search, cwd=ROOT, capture_output=True, text=True, check=True).stdout
    unseen = [name for name in files.split() if not os.path.basename(name).startswith("test_")]
    assert unseen == ["tests/examples/billing_cases.py"]  # test_readme.py runs it after a build


def test_the_shards_take_equally_long():
    seconds = {f"slow{number}": 1.0 + number**2 % 97 for number in range(30 * stages.SHARD_COUNT)}
    markers = {test: {"slow", "ci"} for test in [*seconds, "new"]}
    markers |= {"plain": set(), "guard": {"ci"}, "spec": {"build"}}
    assigned = stages.assign(markers, seconds)
    assert [assigned[test] for test in ("plain", "guard", "spec")] == ["tests", "guards", "build"]
    assert assigned["new"] in stages.SHARDS
    sums = [sum(s for t, s in seconds.items() if assigned[t] == one) for one in stages.SHARDS]
    assert sum(sums) == sum(seconds.values())
    assert max(sums) < 1.02 * min(sums)


def test_a_slow_test_runs_for_every_commit_once_it_is_known_to_be_cheap():
    markers = {test: {"slow"} for test in ("cheap", "costly", "new")}
    assigned = stages.assign(markers, {"cheap": 0.9, "costly": 1.1})
    assert [test for test in markers if assigned[test] == "guards"] == ["cheap"]


def test_moved_tests_go_to_the_shards_and_short_ones_stay_with_their_file():
    seconds = {"a::cheap": 0.5, "a::short": 3, "a::long": 50, "a::kept": 3, "b::short": 3}
    markers = {test: {"ci"} for test in seconds} | {"a::cheap": {"slow"}}
    assert stages.assign(markers, seconds, seconds.keys() - {"a::kept"}) == {
        "a::kept": "guards",
        "a::long": "shard-1",
        "a::cheap": "shard-2",
        "a::short": "shard-2",
        "b::short": "shard-3",
    }


def collects_all(config):
    is_partial = config.getoption("changed") or config.getoption("lf", False)
    return config.args == config.getini("testpaths") and not is_partial


@pytest.fixture
def stage_of(request):
    return {item.nodeid: stage for item, stage in request.config.stash[stages.COLLECTED].items()}


@pytest.mark.quick
def test_the_guards_of_each_folder_keep_to_its_budget(stage_of):
    seconds = stages.durations()
    guards = [test for test, stage in stage_of.items() if stage == "guards"]
    unlisted = [test for test in guards if test not in seconds]
    assert unlisted == [], "run their files with ACCORDANT_RECORD_DURATIONS=new"
    spent = {test: seconds[test] for test in guards}
    over = lists.over_budget(spent, lists.budgets(), lists.required())
    assert over == {}, "see Budgets in CONTRIBUTING.md"
    assert sum(lists.budgets().values()) <= 3800


@pytest.mark.quick
def test_every_known_fault_is_tested_in_every_run(request, stage_of):
    required = lists.required()
    rare = [test for test, stage in stage_of.items() if stage not in ("tests", "guards")]
    assert [test for test in rare if lists.names_of(test) & required] == []
    if collects_all(request.config):
        names = {name for test in stage_of for name in lists.names_of(test)}
        assert required - names == set(), "correct these names in kept.toml or tests/faults"
        assert lists.moved() - names == set(), "correct these names in moved.txt"


def test_the_quick_tests_are_light_and_leave_out_no_folder(request):
    seconds = stages.durations()
    collected = request.config.stash[stages.COLLECTED]
    quick = [item for item, stage in collected.items() if stage == "tests"]
    heavy = [item for item in quick if seconds.get(item.nodeid, 0) >= stages.HEAVY]
    assert all(item.get_closest_marker("quick") for item in heavy)
    if collects_all(request.config):
        assert {item.nodeid.split("/")[1] for item in quick} >= {
            folder.name for folder in (ROOT / "tests").iterdir() if any(folder.rglob("test_*.py"))
        }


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
    for seconds in (0.01, 0.02):  # setup and call
        recorder.pytest_runtest_logreport(SimpleNamespace(nodeid=run, duration=seconds))
    recorder.pytest_sessionfinish()
    assert stages.durations(table) == {kept: 5, run: 0.03}


@pytest.mark.parametrize(("only_new", "shrunk"), [(True, 8), (False, 1)])
def test_a_faster_machine_records_on_the_scale_of_the_table(tmp_path, only_new, shrunk):
    tests = [f"tests/test_stages.py::test_the_shards_take_equally_long[{n}]" for n in range(7)]
    table = tmp_path / "durations.tsv"
    table.write_text(stages.HEADER + "".join(f"8\t{test}\n" for test in tests[:-1]))
    recorder = stages.Recorder(table, only_new=only_new)
    for test, seconds in zip(tests, [2, 2, 2, 2, 2, 0.25, 3], strict=True):
        recorder.pytest_runtest_logreport(SimpleNamespace(nodeid=test, duration=seconds))
    recorder.pytest_sessionfinish()
    assert [*stages.durations(table).values()] == [8, 8, 8, 8, 8, shrunk, 12]


def script(path, text, prints=None):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\necho {prints or f'{path.name} ran'}\n{text}\n")
    path.chmod(0o755)


def checkout(root, **scripts):
    """Make a checkout whose environment has these shell scripts as its programs."""
    shutil.copytree(ROOT / ".ci", root / ".ci")
    (root / "tests").mkdir()
    for name in ("pyproject.toml", "tests/stages.py"):
        shutil.copy(ROOT / name, root / name)
    for name, text in scripts.items():
        script(root / ".venv/bin" / name, text)


def summary(done):
    rows = (line.split() for line in done.stdout.rpartition("\n\n")[2].splitlines())
    return sorted(f"{row[0]} {row[-1]}" for row in rows if row[0] != "total")


@pytest.mark.parametrize(
    ("types", "released", "code", "rows"),
    [
        ("exit 0", "exit 0", 0, ["lint passed", "released passed", "types passed"]),
        ("exit 0", "exit 5", 5, ["released FAILED", "types passed"]),
        ("exit 7", "sleep 600; echo survived", 7, ["types FAILED"]),
    ],
    ids=["neither", "released", "types"],
)
def test_either_of_two_concurrent_stages_can_end_the_run(tmp_path, types, released, code, rows):
    checkout(tmp_path, ruff="", mypy=f"until [ -e trying ]; do sleep 0.01; done; {types}")
    script(tmp_path / "tests/released/try", f"touch trying; {released}")
    done = ci("types", "released", "lint", root=tmp_path)
    assert (done.returncode, summary(done)) == (code, rows)
    assert "survived" not in done.stdout


def test_a_new_clone_gets_the_cache_of_the_last_mypy_that_passed(tmp_path):
    def found_by(clone, code):
        mypy = f"mkdir -p .mypy_cache; ls .mypy_cache > found; touch .mypy_cache/{clone}"
        checkout(tmp_path / clone, mypy=f"{mypy}; exit {code}")
        done = ci("types", root=tmp_path / clone, ACCORDANT_PROGRAMS=str(tmp_path))
        assert done.returncode == code
        return (tmp_path / clone / "found").read_text().split()

    assert found_by("first", 0) == []
    assert found_by("failing", 1) == ["first"]
    assert found_by("third", 0) == ["first"]
    (tmp_path / "mypy.tar").write_text("damaged")
    assert found_by("fourth", 0) == []


def test_guards_and_shards_share_one_run_of_pytest(tmp_path):
    checkout(tmp_path, pytest='echo with "$@"')
    done = ci("guards", "shard-2", "shard-11", root=tmp_path)
    assert "--stage guards --stage shard-2 --stage shard-11\n" in done.stdout
    assert summary(done) == ["guards+shard-2+shard-11 passed"]


def test_consecutive_runs_on_a_machine_take_turns(tmp_path):
    checkout(tmp_path, pytest='echo turn "$ACCORDANT_TURN" with "$@"', ruff="")
    script(tmp_path / "bin/git", "", prints="0000020123")
    path = f"{tmp_path / 'bin'}{os.pathsep}{os.environ['PATH']}"

    def runs(*names, **variables):
        done = ci(*names, root=tmp_path, PATH=path, **variables)
        return re.findall(r"turn (\w+) with .*--stage (\S+)", done.stdout)

    assert runs("build", "shard") == [("33", "build"), ("33", "shard-1")]
    assert runs("lint") == []
    assert runs("shard", ACCORDANT_TURN="7") == [("7", "shard-8")]
    assert runs("build", "shard", ACCORDANT_TURN="all") == [("all", "build")]
    assert runs("shard") == [("34", "shard-2")]
    (tmp_path / "kept/turn").write_text("damaged")
    assert runs("shard") == [("33", "shard-1")]
    assert ci("shard", root=tmp_path, ACCORDANT_TURN="next").returncode == 2


CI_PYTHON = (ROOT / ".python-version").read_text().strip()


def requirements():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    extras = project["optional-dependencies"]
    return [Requirement(one) for one in (*project["dependencies"], *extras["test"], *extras["ci"])]


def test_every_requirement_is_pinned_to_a_version_that_it_allows():
    lines = (ROOT / ".ci/constraints.txt").read_text().splitlines()
    pins = [re.fullmatch(r"([\w.-]+)==([\w.]+)", line) for line in lines if line[0] != "#"]
    assert all(pins), "a line may have only a name and a version"
    versions = {canonicalize_name(pin[1]): pin[2] for pin in pins}
    for one in requirements():
        if one.marker and not one.marker.evaluate({"python_version": CI_PYTHON}):
            continue
        assert one.specifier.contains(versions[canonicalize_name(one.name)], prereleases=True)


@pytest.mark.skipif(sys.platform != "linux", reason=".ci/programs needs Linux")
def test_an_installation_is_reused_until_its_definition_changes(tmp_path):
    checkout(root := tmp_path / "checkout")
    script(tmp_path / "python3", f"[ $2 != venv ] || install -D {tmp_path}/pip .venv/bin/pip")
    script(tmp_path / "pip", f"test ! -e {tmp_path}/offline")
    script(tmp_path / "bin/micromamba", f'mkdir -p "$8/bin"; cp {tmp_path}/python3 "$8/bin"')
    path = f"{tmp_path / 'bin'}{os.pathsep}{os.environ['PATH']}"

    def install():
        done = ci("install", root=root, PATH=path, ACCORDANT_PROGRAMS=str(tmp_path / "kept"))
        printed = done.stdout + done.stderr
        return done.returncode, [name for name in ("micromamba", "pip") if f"{name} ran" in printed]

    def change(name):
        with (root / name).open("a") as file:
            file.write("# changed\n")

    assert install() == (0, ["micromamba", "pip"])
    assert install() == (0, [])
    change("pyproject.toml")
    (tmp_path / "offline").touch()
    assert install() == (1, ["pip"])
    (tmp_path / "offline").unlink()
    assert install() == (0, ["pip"])
    change(".ci/programs")
    assert install() == (0, ["micromamba", "pip"])


def test_a_failed_stage_ends_the_run(tmp_path):
    checkout(tmp_path, ruff="", mypy="exit 7", pytest="")
    done = ci("lint", "types", "guards", root=tmp_path)
    assert (done.returncode, "pytest ran" in done.stdout) == (7, False)
    assert summary(done) == ["lint passed", "types FAILED"]
    unknown = ci("lint", "typos", root=tmp_path)
    assert (unknown.returncode, unknown.stdout) == (2, "")
    assert "there is no stage typos" in unknown.stderr
