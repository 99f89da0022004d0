"""The prover follows its tables of attempts, and the benchmark counts what each row proves."""

from dataclasses import replace
from pathlib import Path

import accordant
import pytest
from accordant.deadline import Deadline
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.solvers.attempts import TABLES
from accordant.prove.solvers.engines import Engines, Outcome
from accordant.prove.solvers.prover import Prover, Theory

from benchmarks.prover import main
from tests.compiling import compile_spec

pytestmark = pytest.mark.ci

SPECS = {
    "first-order": "specs/two_phase_commit.accord",
    "integers": "specs/money_transfer.accord",
    "lists": "tests/prove/lists/store.accord",
}

OWNED_BALLOTS = """protocol Own
opaque Key
ordered Ballot owned by Node
request Offer(k: Key, n: int)
request Book(b: Ballot, k: Key, n: int)
message Pay(b: Ballot, k: Key, n: int)
role Node never crashes:
    last: map Key to Ballot
    x: int
    y: int
    on request Offer(k, n) when n >= 0:
        pick b in Ballot where b > last[k] and b.owner = self
        last[k] := b
        x += 2 * n
        y += n
        send Pay(b, k, x - y) to Bank
role Bank single never crashes:
    got: map Key to int
    held: set (Ballot, Key, int)
    on Pay(b, k, n):
        held += (b, k, n)
    on request Book(b, k, n) when (b, k, n) in held:
        got[k] += n
invariant used: forall b: Ballot, k: Key, n: int: sent Pay(b, k, n) implies b <= b.owner.last[k]
invariant pay: forall b: Ballot, k: Key, n: int:
    sent Pay(b, k, n) and b <= b.owner.last[k] implies n >= 0
safety pos: sum(Bank.got[k] for k: Key) >= 0
invariant more: forall p: Node: p.x >= p.y
invariant was_sent: forall b: Ballot, k: Key, n: int:
    (b, k, n) in Bank.held implies sent Pay(b, k, n)
"""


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
    finding, found = made(monkeypatch, table, "high")
    rows = list(dict.fromkeys(row for row, _ in found))
    assert finding.status == "unknown"
    assert len(rows) > 5
    assert rows == sorted(rows, key=TABLES[table].index)


@pytest.mark.parametrize("table", SPECS)
def test_a_continued_effort_repeats_nothing(monkeypatch, table):
    efforts = ("normal", "high only", "highest only")
    first, short, long = ({*made(monkeypatch, table, effort)[1]} for effort in efforts)
    assert all((first, short, long))
    assert len(first | short | long) == len(first) + len(short) + len(long)


def test_a_state_of_the_hinted_hypotheses_does_not_end_the_attempts(monkeypatch):
    finding, found = made(monkeypatch, "first-order", "normal", "sat", hinted=True)
    _, unhinted = made(monkeypatch, "first-order", "normal", "sat")
    assert finding.status == "sat"
    assert found[0][0].when == "hinted"
    assert found[-len(unhinted) :] == unhinted


@pytest.mark.slow
def test_a_proof_may_read_a_table_at_the_owner_of_a_ballot(tmp_path):
    (path := tmp_path / "spec.accord").write_text(OWNED_BALLOTS)
    result = accordant.verify(path, jobs=1, cache=False, infer=False, search=1e-9)
    assert result.claim("pos").status == "proved"


@pytest.mark.slow
def test_the_benchmark_names_the_rows_that_prove_a_spec(capsys):
    assert main(["--attempts", str(Path(__file__).parents[2] / SPECS["integers"])]) == 0
    _, verdict, *rows = capsys.readouterr().out.splitlines()
    assert verdict.endswith(": proved")
    assert any(int(row.split()[1]) > 0 and "integers: " in row for row in rows)
