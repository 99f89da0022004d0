"""The work for one obligation does not grow with the number of independent operations."""

import accordant
import pytest
from accordant.deadline import Deadline
from accordant.prove.hypotheses.parts import Parts
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.obligations.theory import Theory
from accordant.prove.solvers.engines import Engines
from accordant.prove.solvers.prover import Prover

from benchmarks.operations import variables
from tests.command.running import run as command
from tests.compiling import model_of

pytestmark = pytest.mark.ci


def each(text):
    return "".join(text.replace("#", str(number)) for number in range(24))


MANY_SUMS = (
    "protocol Quotas\n"
    + each("request Grant#(n: int)\nrequest Use#(n: int)\nghost granted#: int = 0\n")
    + "role Server:\n"
    + each("""    durable quota#: int
    durable used#: int
    on request Grant#(n) when n > 0:
        quota# += n
        granted# += n
    on request Use#(n) when n <= quota#: used# := n
""")
    + each("""safety adds_up#: granted# = sum(s.quota# for s: Server)
safety within#: forall s: Server: s.used# <= s.quota#
safety bounded#: sum(s.used# for s: Server) <= granted#
""")
)


def prepared(text):
    work = work_of(model_of(text), ())
    tasks = {(t.obligation.name, t.obligation.action.name): t for t in work.tasks if t.inductive}
    return Theory.of(work), tasks


def status(theory, task):
    return Prover(theory, 0).prove(task, "normal", (), Deadline(None)).status


def test_an_obligation_gets_only_its_own_hypotheses_and_symbols(monkeypatch):
    theory, tasks = prepared(variables(70))
    given = []
    real = Engines.run

    def run(self, task, hypotheses, *more):
        given.append(([one.name for one in hypotheses], len(self._theory.symbols)))
        return real(self, task, hypotheses, *more)

    monkeypatch.setattr(Engines, "run", run)
    assert status(theory, tasks["stored5", "Node.on_request_r5"]) == "unsat"
    assert [names for names, _ in given] == [["stored5"]]
    assert given[0][1] < 10


@pytest.mark.slow
def test_a_false_obligation_is_not_proved_from_its_part():
    theory, tasks = prepared(variables(70).replace("        seen5 += key\n", ""))
    assert status(theory, tasks["stored5", "Node.on_request_r5"]) == "sat"


@pytest.mark.slow
def test_a_proof_that_needs_another_part_is_found_in_the_whole_theory():
    text = variables(70).replace("        seen5 += key\n", "")
    text += "invariant absurd: exists k: Key, n: Node: k in n.seen6 and k not in n.seen6\n"
    theory, tasks = prepared(text)
    task = tasks["stored5", "Node.on_request_r5"]
    assert "absurd" not in {h.name for h in Parts(theory).theory_for(task, False).properties}
    assert status(theory, task) == "unsat"


@pytest.mark.slow
def test_the_sums_of_other_operations_do_not_cost_a_proof(tmp_path):
    (path := tmp_path / "quotas.accord").write_text(MANY_SUMS)
    assert accordant.verify(path, quick=True, jobs=1, cache=False).status == "proved"


def guarded(count, unguarded=None):
    """Return a spec whose steps all have the same update, which is safe only under their guard."""
    requests = "".join(f"request R{n}\n" for n in range(count))
    handlers = "".join(
        f"    on request R{n} when {'true' if n == unguarded else 'ready'}: done := true\n"
        for n in range(count)
    )
    return (
        f"protocol Guarded\nrequest Start\n{requests}role Node never crashes:\n"
        f"    ready: bool\n    done: bool\n    on request Start: ready := true\n{handlers}"
        "safety in_order: forall n: Node: n.done implies n.ready\n"
    )


def test_a_proof_that_needs_its_guard_is_not_shared():
    theory, tasks = prepared(guarded(9, unguarded=8))
    prover = Prover(theory, 0)
    own = (tasks["in_order", f"Node.on_request_r{number}"] for number in range(9))
    found = [prover.prove(task, "normal", (), Deadline(None)).status for task in own]
    assert found == ["unsat"] * 8 + ["sat"]


def test_the_proof_checker_confirms_repeated_goals_that_need_their_guards(tmp_path):
    spec = tmp_path / "guarded.accord"
    spec.write_text(guarded(14))
    certificate = tmp_path / "proof"
    assert command("verify", spec, "--certificate", certificate, "--jobs", "1").code == 0
    assert command("check-proof", certificate, "--spec", spec, "--jobs", "1").code == 0
