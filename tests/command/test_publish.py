"""Reports for other tools: all commands that give verdicts write them, and they say the same."""

import re
from pathlib import Path

import pytest
from accordant.inference.find import Found
from accordant.testing.torture import Result as Tortured
from accordant_runtime.history.check import Linearizable, Unknown

from tests.command.running import ONCE, Result, run
from tests.report.reading import annotated, junit_cases, sarif_results

FORMATS = ("--junit", "out/junit.xml", "--sarif", "out/log.sarif", "--annotations")

CASES = {
    "proved": (0, "verify", "once.accord"),
    "refuted": (1, "verify", "forgetful.accord"),
    "not inductive": (1, "verify", "--no-infer", "--search", "0.2", "weak.accord"),
    "an action": (0, "verify", "once.accord", "--only", "Store.on_request_put"),
    "no time": (3, "verify", "--no-cache", "--timeout", "0.001", "weak.accord"),
    "nothing claimed": (4, "verify", "silent.accord"),
    "a mistake": (2, "verify", "broken.accord"),
    "no file": (2, "verify", "none.accord"),
    "an option": (2, "verify", "--only", "nothing", "once.accord"),
    "visited": (0, "explore", "--size", "Store=1,Value=2", "once.accord"),
    "too small": (3, "explore", "--size", "Store=1,Value=1", "once.accord"),
    "broken on a visit": (1, "explore", "forgetful.accord"),
    "built": (0, "build", "once.accord"),
    "other than built": (1, "build", "--dry-run", "--unproved", "once.accord"),
    "refused": (2, "build", "--no-cache", "--timeout", "0.001", "weak.accord"),
}


@pytest.fixture(autouse=True)
def specs(work: Path) -> None:
    (work / "silent.accord").write_text("protocol Silent\nrole Node:\n    went: bool\n")
    (work / "broken.accord").write_text(ONCE.replace("some value", "some valeu"))


def reported(code: int) -> tuple[list[str], int]:
    """Return what became of all cases, after the reports were compared with each other."""
    cases = list(junit_cases(Path("out/junit.xml").read_text("utf-8")).values())
    results = sarif_results(Path("out/log.sarif").read_text("utf-8"))
    errors = [result for result in results if result["level"] == "error"]
    assert len(errors) == cases.count("failure") + cases.count("error")
    assert bool(errors) == (code != 0)
    return cases, len(errors)


@pytest.mark.slow(only=["not inductive", "visited"])
@pytest.mark.parametrize("case", CASES)
def test_what_is_not_well_is_reported(case: str) -> None:
    code, *arguments = CASES[case]
    result = run(*map(str, arguments), *FORMATS)
    assert result.code == code, result.err
    cases, errors = reported(code)
    assert cases
    assert (code == 1) == ("failure" in cases)
    assert len([a for a in annotated(result.err) if a[0] == "error"]) == errors


@pytest.mark.ci
def test_what_is_known_is_reported_like_what_is_found(work: Path) -> None:
    text = ONCE.replace("durable kept", "kept") + "\n# reported twice\n"
    (work / "twice.accord").write_text(text)
    first = run("verify", "twice.accord", *FORMATS)
    reports = [Path(name).read_bytes() for name in (FORMATS[1], FORMATS[3])]
    again = run("verify", "twice.accord", *FORMATS)
    assert again.err == first.err
    assert reports == [Path(name).read_bytes() for name in (FORMATS[1], FORMATS[3])]


@pytest.mark.slow
def test_simulations_and_traces(work: Path) -> None:
    run("build", "--unproved", "forgetful.accord", "once.accord")
    few = ("--jobs", "1", "--seeds", "8")
    found = run("simulate", "generated/forgetful.py", *few, "--save", "found.json", *FORMATS)
    assert (found.code, "failure" in reported(1)[0]) == (1, True)
    off = ("--evaluate", "off")
    replay = run("simulate", "generated/forgetful.py", "--replay", "found.json", *FORMATS)
    assert (replay.code, "failure" in reported(1)[0]) == (1, True)
    found = run("simulate", "generated/forgetful.py", "--replay", "found.json", *FORMATS, *off)
    assert (found.code, reported(0)) == (0, (["passed"], 0))


@pytest.mark.parametrize("complete", [True, False])
def test_invariants_that_are_found_or_not(monkeypatch: pytest.MonkeyPatch, complete: bool) -> None:
    def find(*_: object) -> Found:
        return Found((), complete, "" if complete else "out of time")

    monkeypatch.setattr("accordant.pipeline.proof.stages.of_infer.find_in_parallel", find)
    code = 0 if complete else 3
    assert run("infer", "once.accord", *FORMATS).code == code
    assert reported(code)[0] == ["passed" if complete else "error"]


def test_a_job_of_github_has_annotations(monkeypatch: pytest.MonkeyPatch, work: Path) -> None:
    def annotations(*arguments: str) -> list[str]:
        err = run("verify", "../broken.accord", *arguments).err
        return [properties["file"] for _, properties, _ in annotated(err)]

    (work / "below").mkdir()
    monkeypatch.chdir(work / "below")
    assert annotations() == []
    monkeypatch.setenv("GITHUB_ACTIONS", "true")
    monkeypatch.setenv("GITHUB_WORKSPACE", str(work))
    assert annotations() == ["broken.accord"]
    assert annotations("--no-annotations") == []


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (("--junit", "."), "--junit: cannot write ."),
        (("--sarif", "once.accord/x"), "--sarif: cannot write once.accord/x"),
        (("--junit", "once.accord"), "--junit: refusing to overwrite once.accord"),
        (("--junit", "other.accord"), "--junit: refusing to overwrite other.accord"),
        (("--report", "x", "--sarif", "x"), "--sarif: x is also the output of --report"),
        (("--junit", "x", "--sarif", "x"), "--sarif: x is also the output of --junit"),
    ],
)
def test_files_that_cannot_be_written(arguments: tuple[str, ...], message: str) -> None:
    result = run("verify", "once.accord", *arguments)
    assert (result.code, result.out) == (2, "")
    assert message in result.err
    assert Path("once.accord").read_text("utf-8") == ONCE


def test_what_was_killed_is_reported_as_unfinished(monkeypatch: pytest.MonkeyPatch) -> None:
    """A report of an earlier run must not be taken for that of one that has no end."""
    assert run("verify", "once.accord", *FORMATS).code == 0
    seen: list[tuple[list[str], int]] = []

    def verify(*_: object) -> int:
        seen.append(reported(130))
        raise KeyboardInterrupt

    monkeypatch.setattr("accordant.api.result_cache.ResultCache.find", verify)
    interrupted: Result = run("verify", "once.accord", *FORMATS)
    assert interrupted.code == 130
    assert seen == [(["error"], 1)]
    assert reported(130) == (["error"], 1)
    assert re.search("interrupted", Path("out/junit.xml").read_text("utf-8"))


@pytest.mark.ci
def test_what_was_known_at_an_interrupt_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    def with_delays(*_: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("accordant.pipeline.proof.finishing.with_delays", with_delays)
    assert run("verify", "--no-cache", "once.accord", *FORMATS).code == 130
    assert reported(130) == (["passed", "passed", "error"], 1)


LINEARIZABLE = Linearizable({}, 0)
TORTURED = {
    "right": (0, {"acknowledged": 3, "history": LINEARIZABLE}),
    "lost": (1, {"acknowledged": 3, "history": LINEARIZABLE, "wrong": {"k": "nothing"}}),
    "dead": (1, {"acknowledged": 3, "history": LINEARIZABLE, "deaths": ("kv1: exit code 3",)}),
    "stuck": (1, {"acknowledged": 3, "history": LINEARIZABLE, "stuck": "no answer"}),
    "idle": (3, {"history": LINEARIZABLE}),
    "undecided": (3, {"acknowledged": 3, "history": Unknown((), "steps", 9)}),
}


@pytest.mark.parametrize("case", TORTURED)
def test_what_torture_finds(monkeypatch: pytest.MonkeyPatch, case: str) -> None:
    code, given = TORTURED[case]
    result = Tortured(**given)  # type: ignore[arg-type]
    monkeypatch.setattr("accordant.command.operating.torture._torture", lambda *_: result)
    assert run("torture", "raft", "--no-trace", *FORMATS).code == code
    cases, _ = reported(code)
    assert len(cases) == 4
    assert ("failure" in cases, "error" in cases) == (code == 1, code == 3)
