"""Every test belongs to a stage of `.ci/run`, and the stages behave as that script says."""

import os
import re
import shutil
import subprocess
import sys
import tomllib

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests import stages
from tests.compiling import ROOT
from tests.faults.seeding import faults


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
    named = " ".join(re.findall(r"(?m)- stages: ([a-z ]+)$", path.read_text())).split()
    shards = re.search(r"shard: \[(.*)\]", path.read_text())[1].split(", ")
    named += [f"shard-{number}" for number in shards]
    assert set(named) == {*ci("--list").stdout.split(), "shard"} - {"programs", "install"}
    if shutil.which("actionlint") is None:
        pytest.skip("actionlint is not on PATH; see .ci/programs")
    done = subprocess.run(["actionlint", path], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout


@pytest.mark.ci
def test_no_test_lies_where_pytest_does_not_look():
    search = ["git", "grep", "-lE", "^(async )?def test_", "--", "tests/*.py"]
    files = subprocess.run(search, cwd=ROOT, capture_output=True, text=True, check=True).stdout
    unseen = [name for name in files.split() if not os.path.basename(name).startswith("test_")]
    assert unseen == ["tests/examples/billing_cases.py"]  # test_readme.py runs it after a build


def test_a_slow_test_has_the_same_shard_in_every_process_and_all_shards_are_used():
    assert stages.stage_of("tests/test_it.py::test_it", {"slow"}) == "shard-27"
    assert {stages.stage_of(f"test[{n}]", {"slow"}) for n in range(1000)} == set(stages.SHARDS)


def selected(folder, markers, *arguments):
    """Collect a test with these markers and three cases; return the selected ones, or the error."""
    (folder / "test_it.py").write_text(
        "import pytest\n"
        + "".join(f"@pytest.mark.{marker}\n" for marker in markers)
        + "@pytest.mark.parametrize('case', ['a', 'b1', 'b2'])\ndef test_it(case): pass\n"
    )
    options = ["-p", "tests.stages", "-c", ROOT / "pyproject.toml", "--rootdir", folder]
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *options, "--collect-only", *arguments, folder],
        env=os.environ | {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
    )
    return done.stderr or re.findall(r"::test_it\[(.*)\]", done.stdout)


@pytest.mark.ci
def test_a_marker_can_be_limited_to_some_cases(tmp_path):
    markers = ["ci(only=['b*'])", "slow(but=['a', 'b1'])"]
    assert selected(tmp_path, markers) == ["a"]
    assert selected(tmp_path, markers, "--stage", "ci") == ["b1"]
    assert selected(tmp_path, markers, "-m", "slow") == ["b2"]
    assert "match no case" in selected(tmp_path, ["slow(but=['a', 'c'])"])
    assert "takes only=[...] or but=[...]" in selected(tmp_path, ["slow('a')"])


def collects_all(config):
    is_partial = config.getoption("changed") or config.getoption("lf", False)
    return config.args == config.getini("testpaths") and not is_partial


def test_every_known_fault_is_tested_in_every_run(request):
    catching = {fault.caught_by for fault in faults().values()}
    found, rare = set(), []
    for item, stage in request.config.stash[stages.COLLECTED].items():
        names = {item.nodeid, item.nodeid.partition("[")[0]} & catching
        found |= names
        if stage not in ("tests", "ci") and (names or item.get_closest_marker("regression")):
            rare.append(item.nodeid)
    assert rare == [], "these catch known faults; see Known faults in CONTRIBUTING.md"
    if collects_all(request.config):
        assert catching - found == set(), "correct these `caught_by` in tests/faults"


def test_the_quick_tests_leave_out_no_folder(request):
    collected = request.config.stash[stages.COLLECTED]
    quick = [item for item, stage in collected.items() if stage == "tests"]
    if collects_all(request.config):
        assert {item.nodeid.split("/")[1] for item in quick} >= {
            folder.name for folder in (ROOT / "tests").iterdir() if any(folder.rglob("test_*.py"))
        }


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


@pytest.mark.ci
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


@pytest.mark.ci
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


def test_ci_tests_and_shards_share_one_run_of_pytest(tmp_path):
    checkout(tmp_path, pytest='echo with "$@"')
    done = ci("ci", "shard-2", "shard-11", root=tmp_path)
    assert "--stage ci --stage shard-2 --stage shard-11\n" in done.stdout
    assert summary(done) == ["ci+shard-2+shard-11 passed"]


@pytest.mark.ci
def test_consecutive_runs_on_a_machine_take_turns(tmp_path):
    checkout(tmp_path, pytest='echo turn "$ACCORDANT_TURN" with "$@"', ruff="")
    script(tmp_path / "bin/git", "", prints="0000020123")
    path = f"{tmp_path / 'bin'}{os.pathsep}{os.environ['PATH']}"

    def runs(*names, **variables):
        done = ci(*names, root=tmp_path, PATH=path, **variables)
        return re.findall(r"turn (\w+) with .*--stage (\S+)", done.stdout)

    assert runs("build", "shard") == [("33", "build"), ("33", "shard-2")]
    assert runs("lint") == []
    assert runs("shard", ACCORDANT_TURN="7") == [("7", "shard-8")]
    assert runs("build", "shard", ACCORDANT_TURN="all") == [("all", "build")]
    assert runs("shard") == [("34", "shard-3")]
    (tmp_path / "kept/turn").write_text("damaged")
    assert runs("shard") == [("33", "shard-2")]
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


@pytest.mark.ci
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
    done = ci("lint", "types", "ci", root=tmp_path)
    assert (done.returncode, "pytest ran" in done.stdout) == (7, False)
    assert summary(done) == ["lint passed", "types FAILED"]
    unknown = ci("lint", "typos", root=tmp_path)
    assert (unknown.returncode, unknown.stdout) == (2, "")
    assert "there is no stage typos" in unknown.stderr
