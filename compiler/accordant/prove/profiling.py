"""Profiles proofs: reruns the slowest obligations, and counts quantifier instances by hypothesis.

Most of a solver's time goes into instances of quantified hypotheses. Each quantifier is labelled
with its hypothesis, and the solver reports each instance, so the counts are measured.
"""

import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from accordant.deadline import Deadline
from accordant.model.system import Model
from accordant.model.term import And, Implies, Quantified
from accordant.prove.goals import Task
from accordant.prove.hypotheses import work_of
from accordant.prove.quorums import prove_facts, usable
from accordant.prove.solvers import Counts, Prover, Theory
from accordant.verdict import ObligationResult, Profile, Profiled, Proved

_PROFILED = 5
"""How many obligations are proved again."""

_REPORTED = 6
"""How many hypotheses are reported for each."""


def profile(
    model: Model,
    results: Sequence[ObligationResult],
    seconds: float,
    seed: int = 0,
    *,
    only_proved: bool = False,
) -> Profile:
    """Return where the time of the obligations of `model` went. Nothing is taken from a cache.

    `seconds`: how long all that is proved again may take. With `only_proved` that is only what
    it has proved, since the others would get the long attempts that it has left out.
    """
    deadline = time.monotonic() + seconds
    timed = [result for result in results if result.seconds > 0]
    timed.sort(key=lambda result: -result.seconds)
    work = work_of(model, usable(model, prove_facts(model, None)), counted=True)
    theory = Theory.of(work)
    goals = {goal.obligation.key: goal for goal in work.goals}
    wanted = (result for result in timed if not only_proved or isinstance(result.verdict, Proved))
    slowest = [result for result in wanted if result.obligation.key in goals][:_PROFILED]
    again = [  # the slowest last, which has all the time that the others leave
        _again(model, theory, goals[result.obligation.key].task, result, seed, deadline)
        for result in reversed(slowest)
    ]
    return Profile(sum(result.seconds for result in timed), tuple(reversed(again)))


def _again(
    model: Model,
    theory: Theory,
    task: Task,
    result: ObligationResult,
    seed: int,
    deadline: float,
) -> Profiled:
    counts = Counts(0, Counter())
    end = Deadline(deadline - time.monotonic())
    finding = Prover(replace(theory, hints=()), seed, counts).prove(task, "highest", (), end)
    names = {h.digest: h.name for h in (*theory.axioms, *theory.properties)}
    counted: Counter[str] = Counter()
    for label, times in counts.instances.items():
        counted[names.get(label, "")] += times  # "": the obligation itself
    uses = tuple(dict.fromkeys(names[d] for d in names if d in finding.core))
    if finding.status == "unsat" and not uses:
        uses = ("",)
    return Profiled(
        result.obligation,
        result.seconds,
        counts.attempts,
        uses,
        len(names),
        tuple(counted.most_common(_REPORTED)),
        claims_in(model, task.obligation.name),
    )


def claims_in(model: Model, name: str) -> int:
    """Return how many claims a property makes, joined by `and`: each could be one of its own."""
    formula = next((p.formula for p in model.properties if p.name == name), None)
    while isinstance(formula, Quantified | Implies):
        formula = formula.body if isinstance(formula, Quantified) else formula.right
    return len(formula.operands) if isinstance(formula, And) else 1
