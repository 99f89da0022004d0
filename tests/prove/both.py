"""Solving with the light encoding and with the prover, each without the other's help.

In `solve` a proof in the light encoding spares the prover its attempts. A test against false
proofs must not spare it them.
"""

from dataclasses import replace

from accordant.deadline import Deadline
from accordant.prove.obligations.request import Resources, Stopping, Strategy
from accordant.prove.solving.scheduling import solve
from accordant.verdict import Proved


def solve_both(work, effort="high", cache=None, **stopping):
    """Return the prover's answers, and the light encoding's proofs where the prover has none."""
    return solve_apart(work, Resources(cache=cache), Strategy(effort=effort), Stopping(**stopping))


def solve_apart(work, resources, strategy, stopping, on_result=None):
    """`solve_both` with the parameters of `solve`, to take its place."""
    usable = {one.name for one in work.properties}
    answers = solve(
        work,
        resources=resources,
        strategy=replace(strategy, light=False),
        stopping=stopping,
        on_result=on_result,
    )
    for position, answer in enumerate(answers):
        core = work.light.prove(answer.goal, usable, Deadline(None))
        if core is not None and not isinstance(answer.outcome, Proved):
            answers[position] = replace(answer, outcome=Proved("solver"), core=tuple(sorted(core)))
    return answers
