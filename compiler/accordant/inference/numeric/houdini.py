"""The inductive subset of the candidates about integers and lists, by the Houdini algorithm.

A candidate that is not inductive relative to the others is dropped, until a fixed point. The loop
is in `selection`; this module chooses the hypotheses and the solver attempts of each obligation.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import replace

from accordant.deadline import Deadline
from accordant.inference.houdini import Selection, lemmas_of
from accordant.inference.language import Lemma
from accordant.inference.numeric.candidate import PLAIN, Candidate
from accordant.inference.search import Claim
from accordant.model.formulas.operations import length
from accordant.model.sorts import ListSort
from accordant.model.system import Assertion, Model, Property
from accordant.model.term import Equal, Operation, children, subterms
from accordant.prove.encoding import Depth, Strength
from accordant.prove.goals import Task
from accordant.prove.obligations import has_sums
from accordant.prove.solvers import Attempt

MATCHING = Attempt((), "all", "both ways", 300_000, total=True)
FREE = MATCHING._replace(engine="z3")

_PAIRS = MATCHING._replace(sums=Depth.PAIRS)
_QUICK = (MATCHING,)
_THOROUGH = (MATCHING, _PAIRS, FREE, MATCHING._replace(sums=Depth.TRIPLES))

_FOR_LISTS = (
    MATCHING,
    MATCHING._replace(budget=6 * MATCHING.budget),
    MATCHING._replace(laws=Strength.ORDER),
    MATCHING._replace(laws=Strength.EXTENSIONAL, budget=2 * MATCHING.budget),
    _PAIRS,
)
"""The thorough attempts with lists, on whose axioms the solver's own instantiation diverges."""

_RELATIONS = 16
"""The guarded candidates about the contents of lists in one of several batches."""

_EQUALITIES, _BATCH, _BATCHES = 8, 4, 4
"""The prover relates sums in pairs, so a query has few candidates with sums: a limited number of
equalities, and one of several batches of the others."""


class Houdini(Selection[Lemma]):
    """The selection among mined candidates."""

    def __init__(self, model: Model, deadline: Deadline) -> None:
        super().__init__(model, deadline)
        self.hints: list[Lemma] = []
        """Lemmas that come before the candidates."""
        self.supports: dict[Claim, list[Claim]] = {}
        """The likely hypotheses of some claims, for which all of the prover's strategies are
        tried."""
        self.corollaries: Collection[Claim] = ()
        """The properties that are likely to follow from the lemmas without a step."""
        self._corollary_tasks: dict[str, Task] = {}
        """For a task that was discharged as a corollary, the task of deriving its property."""
        self._pool: list[Claim] = []
        self._lists = {declaration.sort for declaration in model.sorts_of(ListSort)}
        self._thorough = _FOR_LISTS if self._lists else _THOROUGH
        self._guarded: set[Claim] = set()
        """The costly candidates about the contents of lists."""
        self._candidates: Sequence[Candidate] = ()

    def run(self, candidates: Sequence[Candidate], log: Callable[[str], None]) -> None:
        """Prove as many of the wanted claims as the candidates allow. Raises `OutOfTime`."""
        self._candidates, self.dropped = candidates, dict.fromkeys(self.false)
        self._guarded = {c.lemma for c in candidates if c.level > PLAIN and self._has_contents(c)}
        self._refill()
        self.select(log)

    def offered(self) -> list[Lemma]:
        """Return the hints and candidates that are not known to be false in a sample."""
        lemmas = (*self.hints, *(candidate.lemma for candidate in self._candidates))
        return [one for one in lemmas if one not in self.dropped or self.dropped[one] is not None]

    # --- what is open -------------------------------------------------------------------------

    def _refill(self) -> None:
        """Collect the claims that may be assumed: all but those implied by others that are left."""
        usable = {*self._candidates}
        dropped = self.dropped

        def is_alive(reason: Candidate) -> bool:
            return reason in usable and reason.lemma not in dropped

        irredundant = (
            c for c in self._candidates if not (c.reasons and all(map(is_alive, c.reasons)))
        )
        lemmas = sorted(irredundant, key=lambda c: (c.level, c.lemma.price))
        claims = (*self.wanted, *self.hints, *(candidate.lemma for candidate in lemmas))
        distinct: dict[str, Claim] = {}
        for claim in claims:
            if not isinstance(claim, Assertion):
                distinct.setdefault(self._hypothesis(claim).digest, claim)
        self._pool = [claim for claim in distinct.values() if claim not in dropped]

    def _obligations(self, claim: Claim) -> Iterator[Task]:
        """Keep a property's tasks apart from equal ones of lemmas, from which it may be derived."""
        name = claim.name if isinstance(claim, Property) else ""
        return (replace(task, digest=task.digest + name) for task in super()._obligations(claim))

    def _price(self, lemma: Lemma) -> tuple[int, ...]:
        return (lemma.price,)

    def _offer(self, lemmas: Sequence[Lemma]) -> None:
        self.hints += (lemma for lemma in lemmas if lemma not in self.hints)
        self._refill()

    def _drop(self, claim: Claim, task: Task | None) -> None:
        super()._drop(claim, task)
        self._refill()

    # --- one obligation -----------------------------------------------------------------------

    def _discharge(self, claim: Claim, task: Task, needed: Sequence[Claim]) -> bool:
        if not task.inductive:
            return self._prove(task, (), self._thorough)
        if claim in self.corollaries and self._derive(claim, task, needed):
            return True
        hinted = self._assumable((claim, *self.supports.get(claim, ())))
        if claim in self.supports and (
            self._prove(task, hinted, _QUICK) or self._insist(task, hinted)
        ):
            return True
        was_derived = self._corollary_tasks.pop(task.digest, None) is not None
        if was_derived and self._derive(claim, task, needed):
            return True
        if self._search(task, needed, self._pool):
            return True
        others = self._assumable((*needed, *self.hints))
        if claim in self.supports and self._insist(task, others):
            return True
        return self._derive(claim, task, needed)

    def _assumable(self, claims: Iterable[Claim]) -> list[Claim]:
        return [c for c in claims if c not in self.dropped and not isinstance(c, Assertion)]

    def _search(self, task: Task, needed: Sequence[Claim], pool: Sequence[Claim]) -> bool:
        for given, rows in self._attempts(task, needed, pool):
            if self._prove(task, given, rows):
                self._shrink(task, needed)
                return True
        return False

    def _derive(self, claim: Claim, task: Task, needed: Sequence[Claim]) -> bool:
        """Discharge an obligation by deriving its property from lemmas in a single state.

        That is often easier than across a step. The verifier does the same; see `corollaries`.
        """
        if not isinstance(claim, Property):
            return False
        goal = replace(self._session.consequence(claim.formula), digest=f"{task.digest} derived")
        if not self._search(goal, [*lemmas_of(needed)], [*lemmas_of(self._pool)]):
            return False
        self._corollary_tasks[task.digest] = goal
        self._adopt(task, goal)
        return True

    def _adopt(self, task: Task, goal: Task) -> None:
        self._cores[task.digest] = self._cores[goal.digest]
        self._axioms[task.digest] = self._axioms[goal.digest]

    def _prove_again(self, task: Task, given: Sequence[Claim]) -> bool:
        goal = self._corollary_tasks.get(task.digest)
        if goal is None:
            self._worked.setdefault(task.digest, MATCHING)  # if `_insist` has proved it
        proved = super()._prove_again(goal or task, given)
        if proved and goal:
            self._adopt(task, goal)
        return proved

    def _attempts(
        self, task: Task, needed: Sequence[Claim], pool: Sequence[Claim]
    ) -> Iterator[tuple[Sequence[Claim], Sequence[Attempt]]]:
        """Yield sets of hypotheses, and the attempts to make with each."""
        known = [claim for claim in needed if not isinstance(claim, Assertion)]
        guarded = [claim for claim in pool if claim in self._guarded and claim not in known]
        pool = [claim for claim in pool if claim not in self._guarded]
        plain = [claim for claim in pool if not self._has_sums(claim)]
        if not any(map(has_sums, task.formulas)):
            yield [claim for claim in known if not self._has_sums(claim)], _QUICK
            yield plain, _QUICK
        else:
            yield known, _QUICK
            yield [*known, *plain], _QUICK
        summing = [claim for claim in pool if self._has_sums(claim) and claim not in known]
        equalities = [*filter(_is_equality, summing)][:_EQUALITIES]
        others = [claim for claim in summing if claim not in equalities]
        yield [*known, *plain, *equalities], self._thorough
        for start in range(0, min(len(others), _BATCH * _BATCHES), _BATCH):
            yield [*known, *plain, *equalities, *others[start : start + _BATCH]], _THOROUGH[:2]
        near = [claim for claim in guarded if self._is_near(claim, task)]
        if near:
            yield [*known, *plain, *near], _FOR_LISTS[:3]
        for start in range(0, min(len(near), _RELATIONS * _BATCHES), _RELATIONS):
            yield [*known, *plain, *near[start : start + _RELATIONS]], _FOR_LISTS[:2]

    def _has_contents(self, candidate: Candidate) -> bool:
        """Whether a candidate says more of a list than its length."""
        return any(
            isinstance(term, Equal | Operation)
            and children(term)
            and children(term)[0].sort in self._lists
            and term != length(children(term)[0])
            for formula in (*candidate.given, candidate.conclusion)
            for term in subterms(formula)
        )

    def _is_near(self, claim: Claim, task: Task) -> bool:
        """Whether a task mentions every history that a claim does."""
        return not any(s.is_history for s in self._hypothesis(claim).symbols - task.symbols)

    def _has_sums(self, claim: Claim) -> bool:
        return has_sums(self._hypothesis(claim).formula)

    def _insist(self, task: Task, given: Sequence[Claim]) -> bool:
        hypotheses = self._hypotheses(dict.fromkeys(given))
        core = self._session.insist(task, hypotheses, "normal", self.deadline)
        proved = self._keep(task, given, core)
        self.deadline.check()
        return proved


def _is_equality(claim: Claim) -> bool:
    return isinstance(claim, Lemma) and isinstance(claim.parts[-1].atom.term, Equal)
