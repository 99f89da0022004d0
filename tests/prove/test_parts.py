"""The work for one obligation does not grow with the number of independent operations."""

from __future__ import annotations

from accordant.deadline import Deadline
from accordant.prove.assumed import work_of
from accordant.prove.engines import Engines
from accordant.prove.parts import Parts
from accordant.prove.prover import Prover
from accordant.prove.theory import Theory

from benchmarks.operations import variables
from tests.compiling import model_of


def prepared(text):
    work = work_of(model_of(text), ())
    tasks = {(t.obligation.name, t.obligation.action.name): t for t in work.tasks if t.inductive}
    return Theory.of(work), tasks


def status(theory, task):
    return Prover(theory, 0).prove(task, "quick", (), Deadline(None)).status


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


def test_a_false_obligation_is_not_proved_from_its_part():
    theory, tasks = prepared(variables(70).replace("        seen5 += key\n", ""))
    assert status(theory, tasks["stored5", "Node.on_request_r5"]) == "sat"


def test_a_proof_that_needs_another_part_is_found_in_the_whole_theory():
    text = variables(70).replace("        seen5 += key\n", "")
    text += "invariant absurd: exists k: Key, n: Node: k in n.seen6 and k not in n.seen6\n"
    theory, tasks = prepared(text)
    task = tasks["stored5", "Node.on_request_r5"]
    assert "absurd" not in {h.name for h in Parts(theory).theory_for(task, False).properties}
    assert status(theory, task) == "unsat"
