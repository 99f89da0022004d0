"""`accordant build`: what is written, when, and what is not."""

import json
import re
from pathlib import Path

import pytest
from accordant.deadline import OutOfTime

from tests.command.running import ONCE, run


@pytest.mark.slow
def test_a_proved_spec_is_built(work: Path) -> None:
    result = run("build", "once.accord")
    note = "note: the proof file once.accord.proof was written; commit it with its spec\n"
    assert (result.code, result.err) == (0, note)
    assert result.out.startswith("generated/once.py: written\n  proof checker: ")
    assert "\n  validated (" in result.out
    text = (work / "generated/once.py").read_text()
    assert "PROVED: Final = True" in text


@pytest.mark.slow
def test_a_spec_that_lacks_invariants_is_proved_with_those_that_are_found(work: Path) -> None:
    assert run("build", "weak.accord").out.startswith("generated/weak.py: written\n")
    assert "PROVED: Final = True" in (work / "generated/weak.py").read_text()


@pytest.mark.ci
def test_an_unproved_spec_is_refused(work: Path) -> None:
    result = run("build", "forgetful.accord")
    assert (result.code, result.out) == (2, "")
    assert "error[E503]: `Once` is not proved" in result.err
    assert "time limit" not in result.err
    assert not (work / "generated").exists()


@pytest.mark.ci
def test_a_refusal_says_that_the_time_limit_was_its_cause(work: Path, monkeypatch) -> None:
    def late(*_):
        raise OutOfTime

    monkeypatch.setattr("accordant.pipeline.proof.lemmas.claims._Verification.report", late)
    result = run("build", "once.accord")
    assert result.code == 2
    assert "`Once` is not proved, so it is not built: the time limit was reached" in result.err
    assert ("--timeout" in result.err, "--unproved" in result.err) == (True, False)


DARK = """
scenario nothing_is_told:
    with n: ROLE
    expect false
"""
STUCK = """
possible all_is_well: false
"""


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("claim", [DARK, STUCK])
def test_a_spec_with_a_refuted_claim_about_instances_is_refused(work: Path, claim: str) -> None:
    role = re.search(r"^role (\w+)", ONCE, re.MULTILINE)
    assert role is not None
    (work / "claims.accord").write_text(ONCE + claim.replace("ROLE", role[1]))
    assert run("verify", "claims.accord").code == 1
    result = run("build", "claims.accord")
    assert (result.code, result.out) == (2, "")
    assert "is not proved, so it is not built" in result.err
    assert not (work / "generated").exists()


def test_unproved_is_said_in_the_module(work: Path) -> None:
    result = run("build", "--unproved", "forgetful.accord")
    assert (result.code, result.out) == (0, "generated/forgetful.py: written, not proved\n")
    text = (work / "generated/forgetful.py").read_text()
    assert "PROVED: Final = False" in text
    assert "Proved: NO (built with --unproved)" in text


@pytest.mark.slow
def test_one_refusal_keeps_all_modules_back(work: Path) -> None:
    (work / "generated").mkdir()
    (work / "generated/forgetful.py").write_text("old")
    result = run("build", "forgetful.accord", "once.accord")
    assert (result.code, re.findall(r"(?m)^\S.*", result.out)) == (
        2,
        ["generated/once.py: not written, since the build does not pass"],
    )
    assert not (work / "generated/once.py").exists()
    assert result.err.count("is not proved") == 1
    assert (work / "generated/forgetful.py").read_text() == "old"
    (work / "generated/once.py").write_text("other")
    result = run("build", "--dry-run", "forgetful.accord", "once.accord")
    assert (result.code, "generated/once.py: out of date" in result.out) == (2, True)


@pytest.mark.slow
def test_one_file_that_cannot_be_written_leaves_all_as_they_were(work: Path) -> None:
    (work / "copy.accord").write_text(ONCE)
    (work / "generated/once.py").mkdir(parents=True)
    result = run("build", "copy.accord", "once.accord")
    assert (result.code, result.out) == (2, "")
    assert "error[E504]" in result.err
    assert "generated/once.py" in result.err
    assert [path.name for path in (work / "generated").iterdir()] == ["once.py"]


@pytest.mark.slow
@pytest.mark.parametrize("output", ["file", "file/below"])
def test_an_output_that_is_no_directory(work: Path, output: str) -> None:
    (work / "file").write_text("kept")
    result = run("build", "once.accord", "--output", output)
    assert (result.code, result.out) == (2, "")
    assert "error[E504]: the generated module can't be written" in result.err
    assert (work / "file").read_text() == "kept"


def test_two_specs_of_one_module_name(work: Path) -> None:
    (work / "other").mkdir()
    (work / "other/once.accord").write_text(ONCE)
    result = run("build", "once.accord", "other/once.accord")
    assert result.code == 2
    assert "once.accord and other/once.accord would both be built into generated/once.py" in (
        result.err
    )
    assert not (work / "generated").exists()


@pytest.mark.slow
def test_building_twice_and_from_elsewhere_gives_the_same_bytes(
    work: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    run("build", "once.accord")
    first = (work / "generated/once.py").read_bytes()
    run("build", "once.accord")
    assert (work / "generated/once.py").read_bytes() == first
    (work / "elsewhere").mkdir()
    monkeypatch.chdir(work / "elsewhere")
    run("build", work / "once.accord", "--output", work / "generated")
    assert (work / "generated/once.py").read_bytes() == first
    run("build", "../once.accord", "--output", "../generated")
    assert (work / "generated/once.py").read_bytes() == first


@pytest.mark.slow
def test_check_compares_and_writes_nothing(work: Path) -> None:
    missing = run("build", "--dry-run", "once.accord")
    assert missing.code == 1
    assert not (work / "generated").exists()
    run("build", "once.accord")
    same = run("build", "--dry-run", "once.accord")
    assert (same.code, same.out, same.err) == (0, "", "")
    path = work / "generated/once.py"
    path.write_text(path.read_text() + "\n")
    different = run("build", "--dry-run", "once.accord")
    assert different.code == 1
    assert different.out == (
        "generated/once.py: out of date: differs from the output of `accordant build`\n"
    )


@pytest.mark.ci
def test_check_tells_a_module_that_was_not_proved_from_one_that_was(work: Path) -> None:
    run("build", "--unproved", "once.accord")
    assert run("build", "--dry-run", "once.accord").code == 1
    assert run("build", "--dry-run", "--unproved", "once.accord").code == 0


@pytest.mark.slow
def test_json_lists_the_modules_and_their_notes(work: Path) -> None:
    result = run("build", "paxos", "pn_counter", "--unproved", "--json")
    paxos, counter = json.loads(result.out)
    assert (result.code, paxos["status"], paxos["module"]) == (0, "written", "generated/paxos.py")
    assert [(note["role"], note["variable"]) for note in paxos["notes"]] == [("Learner", "votes")]
    assert counter["notes"] == []
