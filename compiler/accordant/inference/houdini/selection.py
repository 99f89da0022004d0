"""Houdini on demand: the candidates that the spec's claims depend on, proved for all sizes.

See `prove.lemmas.fixpoint` for the loop. Only the candidates in an unsat core become claims, so the
result is that of plain Houdini, but unused candidates cost no proof.
"""

from abc import abstractmethod
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import cache

from msgspec import structs

from accordant.deadline import Deadline
from accordant.inference.houdini.ledger import Claimed, Ledger, Stated
from accordant.inference.language import Lemma
from accordant.model.system import Assertion, Model, Property
from accordant.prove.goals import Task
from accordant.prove.lemmas import Fixpoint
from accordant.prove.solvers import Attempt
from accordant.verdict import Obligation


class Selection[L: Stated](Ledger[L], Fixpoint[Claimed[L], Task]):
    """Proves the `wanted` claims of a model. A subclass chooses hypotheses and attempts.

    `dropped` has the task at which each claim failed. `false`: those that an execution violates.
    """

    def __init__(self, model: Model, deadline: Deadline) -> None:
        super().__init__(model, deadline)
        assertions = {a.name: a for action in model.actions for a in action.assertions}
        self.wanted: list[Claimed[L]] = [*model.properties, *assertions.values()]
        self.dropped: dict[Claimed[L], Task | None] = {}
        self.false: set[Claimed[L]] = set()
        self.known: Callable[[], Sequence[Lemma]] = tuple
        """The inductive lemmas of the other sources."""
        self.is_plausible: Callable[[L], bool] = lambda lemma: True
        """Whether no sample refutes a lemma."""
        self._taken: set[Lemma] = set()
        self._worked: dict[str, Attempt] = {}
        """How each task was proved, by its digest."""

    @abstractmethod
    def _price(self, lemma: L) -> tuple[int, ...]:
        """Return the cost of a lemma; the costliest are removed first."""

    @abstractmethod
    def _discharge(self, claim: Claimed[L], task: Task, needed: Sequence[Claimed[L]]) -> bool:
        """Prove an obligation, with few claims besides the `needed` ones."""

    @abstractmethod
    def _offer(self, lemmas: Sequence[Lemma]) -> None:
        """Make candidates of the lemmas of other sources."""

    def _roots(self) -> Iterable[Claimed[L]]:
        """Return the claims that are to be proved in any case."""
        return self.wanted

    def _proof_order(self, needed: Sequence[Claimed[L]]) -> Iterable[Claimed[L]]:
        """Return the needed claims, the latest first: if that fails, least work is lost."""
        return reversed(needed)

    def _drop(self, claim: Claimed[L], task: Task | None) -> None:
        self.dropped[claim] = task

    # --- the loop -----------------------------------------------------------------------------

    def select(self, log: Callable[[str], None]) -> None:
        """Continue until every needed claim is proved. Raises `OutOfTime`."""
        is_plausible = cache(self.is_plausible)

        def plausible() -> list[Claimed[L]]:
            needed = self._needed()
            while false := [lemma for lemma in lemmas_of(needed) if not is_plausible(lemma)]:
                for lemma in false:
                    self._drop(lemma, None)
                needed = self._needed()
            return needed

        def attempt(needed: Sequence[Claimed[L]]) -> Iterator[tuple[Claimed[L], Task]]:
            claim, task = next(self._open_goals(self._proof_order(needed)))
            log(f"{len(needed)} invariants needed, {len(self.dropped)} dropped")
            if not (self._discharge(claim, task, needed) or self._import_lemmas()):
                yield claim, task

        self._import_lemmas()
        self._settle(plausible, attempt)

    def _goals_of(self, claim: Claimed[L]) -> list[Task]:
        return self._tasks_of(claim)

    def _core_of(self, goal: Task) -> list[Claimed[L]] | None:
        return self._cores.get(goal.digest)

    def _is_dropped(self, claim: Claimed[L]) -> bool:
        return claim in self.dropped

    def _give_up(self, claim: Claimed[L], goal: Task) -> None:
        if claim in self.derived:
            self.forget(claim)
        else:
            self._drop(claim, goal)

    def _needed(self) -> list[Claimed[L]]:
        return self._needed_for(self._roots())

    def _import_lemmas(self) -> bool:
        """Take what the other sources have found meanwhile; return whether there is anything."""
        if new := [lemma for lemma in self.known() if lemma not in self._taken]:
            self._taken.update(new)
            self._offer(new)
        return bool(new)

    def minimize(self) -> None:
        """Remove each redundant lemma, the costliest first. Raises `OutOfTime`."""
        for lemma in self._by_price(self.proved()):
            others = [claim for claim in self.proved() if claim != lemma]
            users = [t for c in others for t in self._tasks_of(c) if lemma in self._cores[t.digest]]
            all(self._prove_again(task, others) for task in users)

    # --- the result ---------------------------------------------------------------------------

    def proved(self) -> dict[Claimed[L], list[Claimed[L]]]:
        """Return the needed claims that are proved from each other, with those that each uses."""
        return self._inductive(self._needed())

    @property
    def open(self) -> list[Claimed[L]]:
        """The wanted claims that were dropped."""
        return [claim for claim in self.wanted if claim in self.dropped]

    def failure(self) -> Obligation | None:
        """Return an obligation of a wanted claim that a step may break."""
        for claim in self.open:
            task = self.dropped[claim]
            if task is not None and task.inductive and isinstance(claim, Property | Assertion):
                return structs.replace(task.obligation, name=claim.name)
        return None

    def nearly(self) -> list[L]:
        """Return the dropped lemmas that open claims have used, those with most proofs first."""
        tasks = (task for claim in self.open for task in self._tasks.get(claim, ()))
        used = dict.fromkeys(c for task in tasks for c in self._cores.get(task.digest, ()))

        def unproved(lemma: L) -> int:
            return sum(task.digest not in self._cores for task in self._tasks_of(lemma))

        return sorted(lemmas_of(c for c in used if self.dropped.get(c)), key=unproved)

    # --- one obligation -----------------------------------------------------------------------

    def _prove(self, task: Task, given: Collection[Claimed[L]], rows: Iterable[Attempt]) -> bool:
        """Make some attempts; keep the core of the first that finds a proof."""
        hypotheses = self._hypotheses(given)
        for row in rows:
            if self._keep(task, given, self._session.attempt(task, hypotheses, row, self.deadline)):
                self._worked[task.digest] = row
                return True
        return False

    def _prove_again(self, task: Task, given: Sequence[Claimed[L]]) -> bool:
        """Prove an obligation from other claims, in the way that has worked before."""
        if task.obligation.action is None:  # a corollary must not follow from properties
            given = [*lemmas_of(given)]
        return self._prove(task, given, [self._worked[task.digest]])

    def _shrink(self, task: Task, needed: Sequence[Claimed[L]]) -> None:
        """Remove the redundant new lemmas from a core, the costliest first."""
        new = self._by_price(claim for claim in self._cores[task.digest] if claim not in needed)
        for lemma in new if len(new) > 1 else ():
            if lemma in (core := self._cores[task.digest]):
                self._prove_again(task, [c for c in (*needed, *core) if c != lemma])

    def _by_price(self, claims: Iterable[Claimed[L]]) -> list[L]:
        return sorted(lemmas_of(claims), key=self._price, reverse=True)


def lemmas_of[L: Stated](claims: Iterable[Claimed[L]]) -> list[L]:
    """Return the claims that are not the spec's own."""
    return [claim for claim in claims if not isinstance(claim, Property | Assertion)]
