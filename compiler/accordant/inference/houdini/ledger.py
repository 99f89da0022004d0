"""Bookkeeping for proofs: the obligations of each claim, and the unsat cores of those discharged.

The cores are a dependency graph. A set of claims is inductive if all their obligations are
discharged and it is closed under that graph, which `self_supporting` finds as a greatest fixpoint.
"""

from collections.abc import Hashable, Iterable, Iterator
from typing import Protocol

from accordant.deadline import Deadline
from accordant.inference.language import Lemma
from accordant.inference.printing import as_implication
from accordant.model.system import Assertion, Model, Property
from accordant.model.term import Term
from accordant.prove.goals import Hypothesis, Task
from accordant.prove.solvers import Core, Session


class Stated(Hashable, Protocol):
    """A lemma in the form of any source."""

    @property
    def formula(self) -> Term:
        """The lemma as a closed formula."""


type Claimed[L: Stated] = Property | Assertion | L


class Ledger[L: Stated]:
    """The proofs about one model. Those that are `derived` follow from lemmas without a step."""

    def __init__(self, model: Model, deadline: Deadline) -> None:
        self.deadline, self._session = deadline, Session(model)
        self.derived: set[Claimed[L]] = set()
        self._formulas: dict[Claimed[L], Term] = {}
        self._tasks: dict[Claimed[L], list[Task]] = {}
        self._cores: dict[str, list[Claimed[L]]] = {}
        """The claims that the proof of a task uses, by its digest."""
        self._axioms: dict[str, set[str]] = {}

    def uses(self, claim: Claimed[L]) -> Iterator[tuple[Claimed[L], str]]:
        """Yield what the proof of a claim depends on, each with an action for which it does.

        The name of the action is empty where the claim follows from the other in one state.
        """
        for task in self._tasks[claim]:
            name = "" if task.obligation.action is None else task.obligation.action.name
            yield from (
                (c, name) for c in self._cores[task.digest] if c != claim and task.inductive
            )

    def axioms(self, claims: Iterable[Claimed[L]]) -> set[str]:
        """Return the names of the axioms that the proofs of some claims use."""
        return {
            name for c in claims for task in self._tasks[c] for name in self._axioms[task.digest]
        }

    def forget(self, claim: Claimed[L]) -> None:
        """Give a derived claim its usual obligations again."""
        if claim in self.derived:
            self.derived.remove(claim)
            del self._tasks[claim]

    def _as_corollary(self, claim: Property) -> Task:
        """Return the one obligation that a property has from now on: to follow from lemmas."""
        self._tasks[claim] = [task := self._session.consequence(claim.formula)]
        self.derived.add(claim)
        return task

    def _keep(self, task: Task, given: Iterable[Claimed[L]], core: Core) -> bool:
        """Note the result of an attempt; return whether it is a proof."""
        if core is None:
            return False
        claims = {self._hypothesis(c).digest: c for c in given if not isinstance(c, Assertion)}
        self._cores[task.digest] = [claim for digest, claim in claims.items() if digest in core]
        self._axioms.setdefault(task.digest, set()).update(
            a.name for a in self._session.work.axioms if a.digest in core
        )
        return True

    def _tasks_of(self, claim: Claimed[L]) -> list[Task]:
        if claim not in self._tasks:
            self._tasks[claim] = [*self._obligations(claim)]
        return self._tasks[claim]

    def _obligations(self, claim: Claimed[L]) -> Iterator[Task]:
        if isinstance(claim, Assertion):
            return self._session.assertion(claim.name)
        return self._session.tasks(self._formula(claim))

    def _hypotheses(self, claims: Iterable[Claimed[L]]) -> list[Hypothesis]:
        return [self._hypothesis(claim) for claim in claims if not isinstance(claim, Assertion)]

    def _hypothesis(self, claim: Claimed[L]) -> Hypothesis:
        return self._session.hypothesis(self._formula(claim))

    def _formula(self, claim: Claimed[L]) -> Term:
        if claim not in self._formulas:
            self._formulas[claim] = (
                as_implication(claim) if isinstance(claim, Lemma) else claim
            ).formula
        return self._formulas[claim]
