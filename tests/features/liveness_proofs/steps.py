"""Checks one step of a liveness proof."""

import dataclasses

from accordant.model.liveness_rule import reduced, step_name
from accordant.model.system import Axiom
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.obligations.request import Stopping, Strategy
from accordant.prove.solving.scheduling import solve
from accordant.verdict import Proved


def failures(model, claim, number):
    """Return the obligations of a step that are not proved; 0 is the conclusion."""
    facts = [Axiom(fact.name, fact.formula, "fact") for fact in model.facts]
    work = work_of(reduced(model, claim), facts)
    goals = tuple(goal for goal in work.goals if goal.obligation.name == step_name(claim, number))
    answers = solve(
        dataclasses.replace(work, goals=goals),
        strategy=Strategy(effort="normal"),
        stopping=Stopping(first_failure=True),
    )
    return [answer for answer in answers if not isinstance(answer.outcome, Proved)]
