"""The compiler refuses each wrong spec of `benchmarks/soundness`, and its mutant proves it."""

import ast
from pathlib import Path

import pytest
from accordant.diagnostics import Source
from accordant.interpreter import Machine, Spec, Upgrade, search
from msgspec.structs import replace

from benchmarks.soundness.__main__ import Mutant, edited, main, mutants, outcome, verdict_of
from tests.command.running import run

MUTANTS = mutants()
each_mutant = pytest.mark.parametrize("mutant", MUTANTS.values(), ids=list(map("-".join, MUTANTS)))


def run_in_process(arguments: list[str], directory: Path) -> tuple[int, str, str]:
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(directory)
        patch.setenv("ACCORDANT_CACHE", str(directory / "cache"))
        result = run(*arguments)
    return result.code, result.out, result.err


@pytest.mark.regression
@pytest.mark.ci
@each_mutant
def test_a_wrong_spec_has_its_verdict(mutant: Mutant, tmp_path: Path) -> None:
    found = verdict_of(mutant, tmp_path, run_in_process)
    assert found == mutant.verdict
    assert found.exit_code != 0


@pytest.mark.slow
@each_mutant
def test_a_mutant_proves_its_wrong_spec(mutant: Mutant) -> None:
    """If not, the spec no longer tests for the bug: change the spec, or extend the edits."""
    assert outcome(mutant, mutate=True, check=False) == ("proved", "")


@pytest.mark.slow
def test_a_spec_that_fails_for_another_reason_fails_the_benchmark(monkeypatch, capsys) -> None:
    key = "reverts", "loop_reads_own_write"
    broken = {key: replace(MUTANTS[key], spec="protocol")}
    monkeypatch.setattr("benchmarks.soundness.__main__.mutants", lambda: broken)
    monkeypatch.setattr("sys.argv", ["soundness", "--unmutated"])
    assert main() == 1
    assert "reverts, wrong verdict: 1" in capsys.readouterr().out


@pytest.mark.ci
def test_every_edit_applies_and_gives_python() -> None:
    texts = {name: edited(mutant) for (_, name), mutant in MUTANTS.items()}
    assert [name for name, files in texts.items() if not files] == []
    for files in filter(None, texts.values()):
        for text in files.values():
            ast.parse(text)


def test_an_edit_that_does_not_apply_is_stale() -> None:
    mutant = MUTANTS["typecheck", "index_from_end"]
    for edit in ("typecheck/values/lists.py", "no such text", ""), ("typecheck/gone.py", "x", ""):
        assert outcome(replace(mutant, edits=(edit,)), mutate=True, check=True)[0] == "stale"


def spec_of(text: str) -> Spec:
    return Spec(Source("spec.accord", text))


@pytest.mark.ci
@pytest.mark.parametrize(
    ("file", "name", "claim"),
    [
        ("upgrade", "stop_loses_reliable", "positive"),
        ("upgrade", "rollback_keeps_new_member", "durable status"),
        ("reverts", "history_reads_migrated", "s"),
        ("reverts", "shared_claim_reads_migrated", "s"),
        ("reverts", "order_of_loop_over_set", "a_first"),
        ("reverts", "index_in_initial_value", "PORTS[2]"),
    ],
)
def test_the_interpreter_finds_the_violation(file: str, name: str, claim: str) -> None:
    mutant = MUTANTS[file, name]
    machine = Machine(spec_of(mutant.spec))
    for old, mode in zip(mutant.previous, mutant.options, strict=True):
        machine = Upgrade(spec_of(old), machine.spec, mode.removeprefix("--mode="))
    violation = search(machine).violation
    assert violation is not None
    assert violation.claim.lstrip("`").startswith(claim)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "mode", "old", "new"),
    [
        ("stop_loses_reliable", "stop", " reliable", ""),
        ("rollback_keeps_new_member", "rollback", "status := Paused", "status := Waiting"),
    ],
)
def test_a_repaired_upgrade_has_no_violation(name: str, mode: str, old: str, new: str) -> None:
    mutant = MUTANTS["upgrade", name]
    before, after = (spec_of(text.replace(old, new)) for text in (*mutant.previous, mutant.spec))
    found = search(Upgrade(before, after, mode))
    assert (found.violation, found.undecided) == (None, {})


@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "name", "expected"),
    [
        ("typecheck", "pattern_inside_some", "caught by the interpreter"),
        ("prove", "fact_key_without_thresholds", "rejected by the checker"),
    ],
)
def test_a_mutant_is_caught(file: str, name: str, expected: str) -> None:
    assert outcome(MUTANTS[file, name], mutate=True, check=True)[0] == expected
    assert outcome(MUTANTS[file, name], mutate=False, check=False) == ("fails", "refuted")
