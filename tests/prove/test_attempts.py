"""The prover follows its tables of attempts, and the benchmark counts what each row proves."""

from dataclasses import replace
from pathlib import Path

import pytest
from accordant.deadline import Deadline
from accordant.prove.assumed import work_of
from accordant.prove.attempts import TABLES
from accordant.prove.engines import Engines, Outcome
from accordant.prove.prover import Prover, Theory

from benchmarks.prover import main
from tests.compiling import compile_spec

SPECS = {
    "first-order": "specs/two_phase_commit.accord",
    "integers": "specs/money_transfer.accord",
    "lists": "tests/prove/lists/store.accord",
}


def made(monkeypatch, table, effort, answer="unknown", hinted=False):
    """Return the finding and the attempts on one obligation, if each has this answer."""
    work, found = work_of(compile_spec(SPECS[table]).model, ()), []
    task = next(task for task in work.tasks if task.inductive)
    hints = tuple((h.name, frozenset()) for h in work.properties if hinted)
    prover = Prover(replace(Theory.of(work), hints=hints), 0)

    def run(engines, task, hypotheses, row, seconds):
        found.append((row, len(hypotheses)))
        return Outcome(answer)

    monkeypatch.setattr(Engines, "run", run)
    assert prover.table(task) == table
    return prover.prove(task, effort, (), Deadline(600)), found


@pytest.mark.parametrize("table", SPECS)
def test_attempts_are_rows_of_the_table_in_its_order(monkeypatch, table):
    finding, found = made(monkeypatch, table, "short")
    rows = list(dict.fromkeys(row for row, _ in found))
    assert finding.status == "unknown"
    assert len(rows) > 5
    assert rows == sorted(rows, key=TABLES[table].index)


@pytest.mark.parametrize("table", SPECS)
def test_a_continued_effort_repeats_nothing(monkeypatch, table):
    efforts = ("quick", "short only", "long only")
    first, short, long = ({*made(monkeypatch, table, effort)[1]} for effort in efforts)
    assert all((first, short, long))
    assert len(first | short | long) == len(first) + len(short) + len(long)


def test_a_state_of_the_hinted_hypotheses_does_not_end_the_attempts(monkeypatch):
    finding, found = made(monkeypatch, "first-order", "quick", "sat", hinted=True)
    _, unhinted = made(monkeypatch, "first-order", "quick", "sat")
    assert finding.status == "sat"
    assert found[0][0].when == "hinted"
    assert found[-len(unhinted) :] == unhinted


@pytest.mark.slow
def test_the_benchmark_names_the_rows_that_prove_a_spec(capsys):
    assert main(["--attempts", str(Path(__file__).parents[2] / SPECS["integers"])]) == 0
    _, verdict, *rows = capsys.readouterr().out.splitlines()
    assert verdict.endswith(": proved")
    assert any(int(row.split()[1]) > 0 and "integers: " in row for row in rows)
