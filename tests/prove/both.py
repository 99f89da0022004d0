"""Solving with the light encoding and with the prover, each without the other's help.

In `solve` a state in the light encoding spares the prover its attempts. A guard against false
proofs must not spare it them.
"""

from dataclasses import replace

from accordant.deadline import Deadline
from accordant.prove.request import Resources, Stopping, Strategy
from accordant.prove.solve import solve
from accordant.verdict import Proved


def solve_both(work, effort="high", cache=None, **stopping):
    """Return the prover's answers, and the light encoding's proofs where the prover has none."""
    usable = {one.name for one in work.properties}
    answers = solve(
        work,
        resources=Resources(cache=cache),
        strategy=Strategy(effort=effort, light=False),
        stopping=Stopping(**stopping),
    )
    for position, answer in enumerate(answers):
        status, core = work.light.prove(answer.goal, usable, Deadline(None))
        if isinstance(answer.outcome, Proved):
            assert status != "sat", f"only the prover proves {answer.obligation.key}"
        elif status == "unsat":
            answers[position] = replace(answer, outcome=Proved("solver"), core=tuple(sorted(core)))
    return answers
