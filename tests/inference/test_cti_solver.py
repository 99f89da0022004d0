"""Counterexamples to induction in a small instance."""

import pytest
from accordant.deadline import Deadline
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.steps.successors import machine
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.sampling.sizes import with_free_quorums
from accordant.inference.search.cti_solver import StepSolver
from accordant.modelcheck.small_instance.instance import Instance
from accordant.modelcheck.small_instance.unrolling import Layer
from accordant.prove.quorums.facts import prove_facts, usable
from msgspec.structs import replace

from tests.compiling import compile_spec, model_of
from tests.inference.specimens import ELECTION, random_lemmas, registration, smallest


@pytest.mark.slow
@pytest.mark.parametrize("name", ["paxos", "shard_transfer"])
def test_a_step_is_found_where_the_search_for_executions_has_one(name: str) -> None:
    """That grounds each row of a claim, whatever its elements."""
    model, never = compile_spec(f"specs/{name}.accord").model.without_instances, Deadline(None)
    steps = StepSolver(model, smallest(model), never)
    every = Instance(model, smallest(model), 4, never)
    states = every.any_state, Layer(every.any_state, model.actions).after
    answers = set()
    for lemma in random_lemmas(vocabulary(model), 60):
        before, after = (state.holds(lemma.formula) for state in states)
        broken = every.circuit.solve([before, -after], never)
        assert (steps.needed(lemma, []) is None) == broken
        answers.add(broken)
        if broken:
            found = steps.breaking(lemma)
            action, arguments = found.step.action, found.step.arguments
            for state in (found.state, *found.others[:1]):
                assert evaluate(action.guard, state, arguments)
                assert evaluate(lemma.formula, state, {})
                assert not evaluate(
                    lemma.formula, machine(model).apply(action, state, arguments), {}
                )
    assert answers == {True, False}


@pytest.mark.ci
def test_a_state_has_nothing_in_it_without_a_need() -> None:
    model = registration()
    steps = StepSolver(model, smallest(model), Deadline(None))
    assert steps.needed(model.properties[0], []) is None
    state = steps.breaking(model.properties[0]).state
    rows = {symbol.name: len(rows) for symbol, rows in state.relations.items() if rows}
    assert rows == {"sent.Granted": 1, "Applicant.handles": 1}


@pytest.mark.parametrize("with_facts", [True, False])
def test_of_quorums_a_proof_knows_the_facts(with_facts: bool) -> None:
    model = model_of(ELECTION)
    facts = usable(model, prove_facts(model, None)) if with_facts else ()
    model, scope = replace(model, axioms=(*model.axioms, *facts)), smallest(model)
    real, free = (
        StepSolver(model, s, Deadline(None)) for s in (scope, with_free_quorums(model, scope))
    )
    (one_winner,) = (one for one in model.properties if one.kind == "safety")
    assert real.needed(one_winner, model.properties) is not None, "two majorities do meet"
    assert (free.needed(one_winner, model.properties) is not None) == with_facts
