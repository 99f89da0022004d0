"""An incremental interface to the prover for inference: obligations and attempts for any formula.

Inference makes thousands of attempts with hypotheses of its own choice, and many of them fail. Each
returns an unsat core, as the digests of hypotheses, or None. All may raise `OutOfTime`.
"""

import time
from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import cached_property

from msgspec import structs

from accordant.deadline import Deadline
from accordant.model.sorts import ListSort
from accordant.model.system import Action, Model, Property
from accordant.model.term import Term, Var
from accordant.prove.encoding import Depth, Signature, relationalise
from accordant.prove.goals import Hypothesis, Question, Task
from accordant.prove.hypotheses import Selector
from accordant.prove.obligations import (
    Effort,
    Theory,
    Transition,
    has_sums,
    hypothesis,
    obligations,
)
from accordant.prove.solvers.attempts import Attempt
from accordant.prove.solvers.engines import LONGEST, Engines
from accordant.prove.solvers.instantiation import WORK, Instantiation, Result
from accordant.prove.solvers.prover import Prover
from accordant.verdict import Obligation

type Core = frozenset[str] | None

TURN = WORK // 6
"""The work of one kind of model-based instantiation after which it is the next one's turn."""

_FALLBACK_WORK = 10.0
"""The most work for one obligation that goes through the prover's own table."""


class Session:
    """The obligations about one `model`, whose axioms include the facts about quorums."""

    def __init__(self, model: Model) -> None:
        self.model = structs.replace(model, properties=())
        work = self.work = obligations(self.model, relationalise(self.model))
        self._theory = Theory.of(work)
        self._initial = Transition(None, work.model.initial, work.members)
        self._steps = [Transition(a, a.updates, work.members) for a in work.model.actions]
        for action, step in zip(work.model.actions, self._steps, strict=True):
            for assertion in action.assertions:
                step.give(assertion.name, assertion.formula)
        self._has_lists = bool(model.sorts_of(ListSort))
        self._encoded: dict[Term, tuple[Term, Hypothesis]] = {}
        self._failed: set[object] = set()

    # --- obligations --------------------------------------------------------------------------

    def hypothesis(self, formula: Term) -> Hypothesis:
        """Return a closed formula of the model as a hypothesis."""
        return self._encode(formula)[1]

    def tasks(self, formula: Term) -> Iterator[Task]:
        """Yield that a formula holds initially, and after each action that may change it."""
        encoded, said = self._encode(formula)
        task = self._initial.task(Obligation("initial", "", None), self._initial.after(encoded))
        # A step can have the same formulas, and a proof of that may use hypotheses.
        task = replace(task, digest=f"{task.digest} initially")
        yield self._asking(task, Question(None, self.model.initial, formula))
        for action, step in zip(self.model.actions, self._steps, strict=True):
            if not said.symbols.isdisjoint(step.updates):
                task = step.task(Obligation("preserved", "", action), step.after(encoded))
                yield self._asking(task, Question(action, action.updates, formula))

    def consequence(self, formula: Term) -> Task:
        """Return that a formula follows from the hypotheses, without a step."""
        step = Transition(None, (), self.work.members)
        task = step.task(Obligation("assertion", "", None), step.before(self._encode(formula)[0]))
        return self._asking(replace(task, inductive=True), Question(None, (), formula))

    def assertion(self, name: str) -> Iterator[Task]:
        """Yield that an assertion holds in each action that has it."""
        return (task for task in self.work.tasks if task.obligation.name == name)

    def constants(self, action: Action) -> dict[Var, Var]:
        """Return what stands for the parameters of an action in its tasks."""
        return self._steps[self.model.actions.index(action)].constants

    def _asking(self, task: Task, question: Question) -> Task:
        return replace(task, question=question) if self._has_lists else task

    def _encode(self, formula: Term) -> tuple[Term, Hypothesis]:
        if formula not in self._encoded:
            alone = (Property("invariant", "", formula),)
            model = structs.replace(self.model, initial=(), actions=(), properties=alone)
            encoded = relationalise(model).properties[0].formula
            said = hypothesis("", encoded, self.work.members)
            source = formula if self._has_lists else None
            self._encoded[formula] = encoded, replace(said, source=source)
        return self._encoded[formula]

    # --- attempts -----------------------------------------------------------------------------

    @cached_property
    def signature(self) -> Signature:
        """The symbols, as model-based instantiation reads them."""
        return Signature(self.work.model.symbols, self.work.total, self.work.members)

    @cached_property
    def _selector(self) -> Selector:
        return Selector(self._theory)

    @cached_property
    def _engines(self) -> Engines:
        engines = Engines(self._theory, 0)
        engines.integers = True
        return engines

    @property
    def steps(self) -> int:
        """The solver's steps in the last attempt in the direct encoding."""
        return self._engines.direct.steps

    def attempt(
        self, task: Task, given: Iterable[Hypothesis], attempt: Attempt, deadline: Deadline
    ) -> Core:
        """Make one attempt. Where there are sums, its budget grows with its lemmas about them."""
        usable = self._selector.usable(task)
        usable = self._selector.direct(usable) if attempt.engine == "direct" else usable
        hypotheses = tuple(
            {h.digest: h for h in (*usable, *(given if task.inductive else ()))}.values()
        )
        sums = any(map(has_sums, (*task.formulas, *(h.formula for h in hypotheses))))
        depth = attempt.sums if sums else Depth.STEP
        attempt = attempt._replace(sums=depth, budget=attempt.budget * depth**2)
        if (question := (task.digest, hypotheses, attempt)) in self._failed:
            return None
        deadline.check()
        outcome = self._engines.run(task, hypotheses, attempt, min(deadline.remaining, LONGEST))
        if outcome.status == "unsat":
            return outcome.core
        deadline.check()
        if attempt.engine != "direct":  # the caller may ask for its `steps`
            self._failed.add(question)
        return None

    def instantiate(
        self,
        task: Task,
        ranked: Iterable[tuple[Hypothesis, int]],
        kinds: list[type[Instantiation]],
        horizon: int,
        effort: int,
        deadline: Deadline,
    ) -> Result:
        """Let kinds of model-based instantiation take turns. One that succeeds is put first.

        Without a proof, the result may have a counterexample. Hypotheses of a low rank come first.
        """
        usable = [(axiom, 1) for axiom in self.work.axioms]
        if task.inductive:
            usable += (*((unique, 1) for unique in self.work.properties), *ranked)
        until = time.monotonic() + deadline.remaining
        begun: dict[type[Instantiation], Instantiation] = {}
        found, going = Result("unknown"), [*kinds]
        for share in range(TURN, effort + 1, TURN):
            for kind in [*going]:
                begun[kind] = begun.get(kind) or kind(self.signature, task.formulas, usable)
                result = begun[kind].run(until, horizon, share)
                deadline.check()
                if result.status == "unsat":
                    kinds.insert(0, kinds.pop(kinds.index(kind)))
                if result.status in ("unsat", "sat"):
                    return result
                if result.status == "horizon":
                    found = result
                    going.remove(kind)
        return found

    def insist(
        self, task: Task, given: Iterable[Hypothesis], effort: Effort, deadline: Deadline
    ) -> Core:
        """Go through the prover's own table, which has attempts for alternating quantifiers."""
        theory = replace(self._theory, properties=(*given, *self.work.properties))
        finding = Prover(theory, 0).prove(task, effort, (), deadline.after_work(_FALLBACK_WORK))
        return finding.core if finding.status == "unsat" else None
