"""Where the time of a proof goes: the slowest obligations, proved again while someone counts.

A solver's time goes into instances of quantified hypotheses. Each quantifier is called what its
hypothesis is, and the solver tells of each instance it makes. So what is counted is what it did,
not what the formulas look like.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Sequence
from typing import Any

import z3

from accordant.model.system import Model
from accordant.model.term import And, Implies, Quantified, Term
from accordant.prove.assumed import work_of
from accordant.prove.facts import prove_facts, usable
from accordant.prove.instantiation import Chase
from accordant.prove.obligations import Task
from accordant.prove.prover import Prover, Theory
from accordant.prove.triggers import Form
from accordant.verdict import ObligationResult, Profile, Profiled

_LOOKED_AT = 5
"""How many obligations are proved again."""

_TOLD = 6
"""How many hypotheses are told of each."""


def profile(
    model: Model, results: Sequence[ObligationResult], seconds: float, seed: int = 0
) -> Profile:
    """Return where the time of the obligations of `model` went. Nothing is taken from a cache.

    `seconds`: how long all that is proved again may take.
    """
    deadline = time.monotonic() + seconds
    timed = [result for result in results if result.seconds > 0]
    timed.sort(key=lambda result: -result.seconds)
    work = work_of(model, usable(model, prove_facts(model, None)))
    theory = Theory.of(work)
    tasks = {_key(task): task for task in work.tasks}
    slowest = [result for result in timed if _key(result) in tasks][:_LOOKED_AT]
    again = [  # the slowest last, which has all the time that the others leave
        _again(model, theory, tasks[_key(result)], result, seed, deadline)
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
    prover = _Counting(theory, seed)
    finding = prover.prove(task, "long", (), deadline)
    names = {h.digest: h.name for h in (*theory.axioms, *theory.properties)}
    counted: Counter[str] = Counter()
    for label, times in prover.instances.items():
        counted[names.get(label, "")] += times  # "": the obligation itself
    uses = tuple(dict.fromkeys(names[d] for d in names if d in finding.core))
    return Profiled(
        result.obligation,
        result.seconds,
        prover.attempts,
        uses,
        len(names),
        tuple(counted.most_common(_TOLD)),
        claims_in(model, task.obligation.name),
    )


class _Counting(Prover):
    """A prover that counts its attempts, and by hypothesis the instances that the solver makes."""

    def __init__(self, theory: Theory, seed: int) -> None:
        super().__init__(theory, seed)
        self._whole = self
        self.attempts = 0
        self.instances: Counter[str] = Counter()

    def _over(self, theory: Theory) -> Prover:
        other = _Counting(theory, self._seed)
        other._whole, other.instances = self, self.instances
        return other

    def _ask(self, solver: Any) -> Any:
        self._whole.attempts += 1

        def told(reason: Any, *_: object) -> None:
            if reason is not None and reason.decl().name() == "inst":
                self.instances[reason.arg(0).qid()] += 1

        listening = z3.OnClause(solver, told)
        answer = solver.check()
        del listening
        return answer

    def _chased(self, chase: Chase) -> None:
        self._whole.attempts += 1
        self.instances += chase.instances

    def _formula(self, formula: Term, form: Form | None, label: str) -> Any:
        self._matching.translator.label = label
        return super()._formula(formula, form, label)


def claims_in(model: Model, name: str) -> int:
    """Return how many claims a property makes, joined by `and`: each could be one of its own."""
    formula = next((p.formula for p in model.properties if p.name == name), None)
    while isinstance(formula, Quantified | Implies):
        formula = formula.body if isinstance(formula, Quantified) else formula.right
    return len(formula.operands) if isinstance(formula, And) else 1


def _key(one: Task | ObligationResult) -> tuple[str, str, str | None]:
    action = one.obligation.action
    return one.obligation.kind, one.obligation.name, None if action is None else action.name
