"""The prover's obligations for claims, and the unsat cores of those that are discharged."""

from __future__ import annotations

import dataclasses
from collections.abc import Collection, Iterable, Iterator

from msgspec.structs import replace

from accordant.deadline import Deadline
from accordant.inference.lemma import Lemma
from accordant.inference.printing.implications import plainly
from accordant.inference.search.cti import Claim
from accordant.model.system import Assertion, Model, Property
from accordant.model.term import Term
from accordant.prove.obligations import Hypothesis, Task, Transition, hypothesis, obligations
from accordant.prove.relational import relationalise
from accordant.verdict import Obligation


class Ledger:
    """The obligations of the claims about a model, whose axioms include the facts of quorums."""

    def __init__(self, model: Model, deadline: Deadline) -> None:
        self.deadline = deadline
        self._model = replace(model, properties=())
        work = self._work = obligations(self._model, relationalise(self._model))
        self._initial = Transition(None, work.model.initial, work.members)
        self._steps = [Transition(a, a.updates, work.members) for a in work.model.actions]
        for action, step in zip(work.model.actions, self._steps, strict=True):
            for assertion in action.assertions:
                step.give(assertion.name, assertion.formula)
        self._encoded: dict[Claim, tuple[Term, Hypothesis]] = {}
        self._tasks: dict[Claim, list[Task]] = {}
        self._cores: dict[str, list[Claim]] = {}
        """What the proof of a task leans on, by its digest."""
        self._axioms: dict[str, set[str]] = {}

    def uses(self, claim: Claim) -> Iterator[tuple[Claim, str]]:
        """Yield what the proof of a claim depends on, each with an action for which it does.

        The name of the action is empty where the claim follows from the other in one state.
        """
        for task in self._tasks[claim]:
            name = "" if task.obligation.action is None else task.obligation.action.name
            yield from (
                (c, name) for c in self._cores[task.digest] if c != claim and task.inductive
            )

    def axioms(self, claims: Iterable[Claim]) -> set[str]:
        """Return the names of the axioms that the proofs of some claims lean on."""
        return {
            name for c in claims for task in self._tasks[c] for name in self._axioms[task.digest]
        }

    def _keep(self, task: Task, given: Iterable[Claim], core: Collection[str]) -> None:
        claims = {self._encode(c)[1].digest: c for c in given if not isinstance(c, Assertion)}
        self._cores[task.digest] = [claim for digest, claim in claims.items() if digest in core]
        self._axioms.setdefault(task.digest, set()).update(
            a.name for a in self._work.axioms if a.digest in core
        )

    def _tasks_of(self, claim: Claim) -> list[Task]:
        if claim not in self._tasks:
            self._tasks[claim] = [*self._obligations(claim)]
        return self._tasks[claim]

    def _encode(self, claim: Property | Lemma) -> tuple[Term, Hypothesis]:
        if claim not in self._encoded:
            said = plainly(claim) if isinstance(claim, Lemma) else claim
            alone = (Property("invariant", "", said.formula),)
            model = relationalise(replace(self._model, initial=(), actions=(), properties=alone))
            formula = model.properties[0].formula
            self._encoded[claim] = formula, hypothesis("", formula, self._work.members)
        return self._encoded[claim]

    def _consequence(self, claim: Property) -> Task:
        step = Transition(None, (), self._work.members)
        task = step.task(Obligation("assertion", "", None), step.before(self._encode(claim)[0]))
        return dataclasses.replace(task, inductive=True)

    def _obligations(self, claim: Claim) -> Iterator[Task]:
        if isinstance(claim, Assertion):
            yield from (task for task in self._work.tasks if task.obligation.name == claim.name)
            return
        formula, said = self._encode(claim)
        yield self._initial.task(Obligation("initial", "", None), self._initial.after(formula))
        for action, step in zip(self._model.actions, self._steps, strict=True):
            if not said.symbols.isdisjoint(step.updates):
                yield step.task(Obligation("preserved", "", action), step.after(formula))
