"""The liveness proofs of the production Raft fail if an `arm` or a resend is dropped."""

import dataclasses
from pathlib import Path

import pytest
from accordant.diagnostics import Source
from accordant.frontend import compile_source, demanding
from accordant.model.liveness_rule import reduced, step_name
from accordant.model.system import Axiom
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.obligations.request import Strategy
from accordant.prove.solving.scheduling import solve
from accordant.verdict import Proved
from msgspec.structs import replace

pytestmark = pytest.mark.slow

RAFT = Path(__file__).parents[3] / "specs" / "raft.accord"

MUTANTS = {
    "one election": (
        ("to Server\n        arm election\n\n", "to Server\n\n"),
        ("has_a_leader", "inductive forall s", "Server.on_timeout_election"),
    ),
    "a lost batch is not resent": (
        ("            probe := {}  # a lost batch is asked for again\n", ""),
        ("commits_everywhere", "never armed(s.heartbeat)", "Server.on_timeout_heartbeat"),
    ),
}
"""An edit; and the claim, the words of the step, and the action for which the proof then fails."""


@pytest.mark.parametrize("mutant", MUTANTS)
def test_a_mutant_is_not_proved(mutant):
    (old, new), (name, words, action) = MUTANTS[mutant]
    assert RAFT.read_text().count(old) == 1
    text = RAFT.read_text().replace(old, new)
    model = demanding(compile_source(Source(str(RAFT), text)), [name]).model
    (claim,) = model.eventualities
    line = text.count("\n", 0, text.index(words, text.index(f"eventually {name}"))) + 1
    step = step_name(claim, sum(one.span.line <= line for one in claim.proof))

    problem = reduced(model, claim)
    actions = tuple(a for a in problem.actions if a.name in (action, f"{action} ({step}, event)"))
    facts = [Axiom(fact.name, fact.formula, "fact") for fact in model.facts]
    work = work_of(replace(problem, actions=actions), facts)
    goals = tuple(t for t in work.goals if t.obligation.name == step and t.obligation.action)
    (answer,) = solve(dataclasses.replace(work, goals=goals), strategy=Strategy(effort="normal"))
    assert not isinstance(answer.outcome, Proved)
