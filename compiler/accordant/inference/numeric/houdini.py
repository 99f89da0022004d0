"""Selecting candidates about integers, lists and clocks: which hypotheses to try, and how."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import replace

from msgspec import structs

from accordant.deadline import Deadline
from accordant.inference.lemma import Lemma
from accordant.inference.numeric.candidate import PLAIN, Candidate
from accordant.inference.search.cti import Claim
from accordant.inference.search.ledger import Ledger
from accordant.inference.selection import Selection
from accordant.model.operations import length
from accordant.model.sorts import ListSort
from accordant.model.system import Assertion, Model, Property
from accordant.model.term import Equal, Operation, children, subterms
from accordant.prove.collection_laws import Strength
from accordant.prove.obligations import Hypothesis, Task, Transition, has_sums
from accordant.prove.prover import Prover, Theory
from accordant.prove.queries import Queries, Strategy
from accordant.prove.sum_lemmas import Depth
from accordant.verdict import Obligation

_QUICK = (Strategy(),)
_THOROUGH = (Strategy(), Strategy(Depth.PAIRS), Strategy(matching=False), Strategy(Depth.TRIPLES))

_FOR_LISTS = (
    Strategy(),
    Strategy(effort=6),
    Strategy(laws=Strength.ORDER),
    Strategy(laws=Strength.EXTENSIONAL, effort=2),
    Strategy(Depth.PAIRS),
)
"""What is thorough with lists. The solver's own instantiation runs away with their laws."""

_RELATIONS = 16
"""The guarded candidates about the contents of lists in one of several batches."""

_EQUALITIES, _BATCH, _BATCHES = 8, 4, 4
"""Lemmas relate sums in pairs, so one query has few candidates with sums: at most so many
equalities, and one of several batches of the others."""

_PROVER_WORK = 10.0
"""The most work for one obligation that goes to the prover's own strategies."""


class Houdini(Ledger, Selection[Claim, Task]):
    """Proves the `wanted` claims of a model. `dropped` has the task at which each one failed."""

    def __init__(self, model: Model, deadline: Deadline) -> None:
        super().__init__(model, deadline)
        assertions = {a.name: a for action in model.actions for a in action.assertions}
        self.wanted: list[Claim] = [*model.properties, *assertions.values()]
        self.dropped: dict[Claim, Task | None] = {}
        self.false: set[Claim] = set()
        """Claims that an execution is known to violate."""
        self.hints: list[Lemma] = []
        """Lemmas that come before the candidates."""
        self.supports: dict[Claim, list[Claim]] = {}
        """What some claims are likely to need. Their proofs may take all of the prover's ways."""
        self._queries = Queries(self._work)
        self._strategies: defaultdict[str, Strategy] = defaultdict(Strategy)
        """How each task was proved, by its digest."""
        self._derived: dict[str, Task] = {}
        """For a task that was discharged as a corollary, the task of deriving its property."""
        self._pool: list[Claim] = []
        self._lists = {declaration.sort for declaration in model.sorts_of(ListSort)}
        self._thorough = _FOR_LISTS if self._lists else _THOROUGH
        self._guarded: set[Claim] = set()
        """The costly candidates about the contents of lists."""
        self._candidates: Sequence[Candidate] = ()

    @property
    def open(self) -> list[Claim]:
        """The wanted claims that were dropped."""
        return [claim for claim in self.wanted if claim in self.dropped]

    def failure(self) -> Obligation | None:
        """Return an obligation of a wanted claim that a step may break."""
        for claim in self.open:
            task = self.dropped[claim]
            if task is not None and task.inductive and not isinstance(claim, Lemma):
                return structs.replace(task.obligation, name=claim.name)
        return None

    def nearly(self) -> list[Claim]:
        """Return the dropped lemmas that open claims have used, those with most proofs first."""
        tasks = (task for claim in self.open for task in self._tasks.get(claim, ()))
        used = dict.fromkeys(c for task in tasks for c in self._cores.get(task.digest, ()))

        def unproved(lemma: Claim) -> int:
            return sum(task.digest not in self._cores for task in self._tasks_of(lemma))

        return sorted(_lemmas(c for c in used if c in self.dropped), key=unproved)

    def run(self, candidates: Sequence[Candidate], log: Callable[[str], None]) -> None:
        """Prove as many of the wanted claims as the candidates allow. Raises `OutOfTime`."""
        self._candidates, self.dropped = candidates, dict.fromkeys(self.false)
        self._guarded = {c.lemma for c in candidates if c.level > PLAIN and self._has_contents(c)}
        self._refill()
        self.select(log)

    # --- what is open -------------------------------------------------------------------------

    def _refill(self) -> None:
        """Collect the claims that may be assumed: all but those implied by others that are left."""
        usable = {*self._candidates}
        dropped = self.dropped

        def stands(reason: Candidate) -> bool:
            return reason in usable and reason.lemma not in dropped

        awake = (c for c in self._candidates if not (c.reasons and all(map(stands, c.reasons))))
        lemmas = sorted(awake, key=lambda c: (c.level, c.lemma.price))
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

    def _roots(self) -> Iterable[Claim]:
        return self.wanted

    def _core(self, task: Task) -> Sequence[Claim] | None:
        return self._cores.get(task.digest)

    def _price(self, claim: Claim) -> tuple[int, ...] | None:
        return (claim.price,) if isinstance(claim, Lemma) else None

    def _give_up(self, claim: Claim, task: Task) -> None:
        self.dropped[claim] = task
        self._refill()

    # --- one obligation -----------------------------------------------------------------------

    def _discharge(self, claim: Claim, task: Task, needed: Sequence[Claim]) -> bool:
        if not task.inductive:
            return self._prove(task, (), self._thorough)
        hinted = self._assumable((claim, *self.supports.get(claim, ())))
        if claim in self.supports and (
            self._prove(task, hinted, _QUICK) or self._insist(task, hinted)
        ):
            return True
        was_derived = self._derived.pop(task.digest, None) is not None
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
        for given, strategies in self._attempts(task, needed, pool):
            if self._prove(task, given, strategies):
                self._shrink(task, needed)
                return True
        return False

    def _derive(self, claim: Claim, task: Task, needed: Sequence[Claim]) -> bool:
        """Discharge an obligation by deriving its property from lemmas in a single state.

        That is often easier than across a step. The verifier does the same; see `corollaries`.
        """
        if not isinstance(claim, Property):
            return False
        still = Transition(None, (), self._work.members)
        goal = still.task(task.obligation, still.before(self._encode(claim)[0]))
        goal = replace(goal, inductive=True, digest=f"{task.digest} derived")
        if not self._search(goal, _lemmas(needed), _lemmas(self._pool)):
            return False
        self._derived[task.digest] = goal
        self._adopt(task, goal)
        return True

    def _adopt(self, task: Task, goal: Task) -> None:
        self._cores[task.digest] = self._cores[goal.digest]
        self._axioms[task.digest] = self._axioms[goal.digest]

    def _prove_again(self, task: Task, given: Sequence[Claim]) -> bool:
        goal = self._derived.get(task.digest)
        if goal is None:
            return self._prove(task, given, [self._strategies[task.digest]])
        proved = self._prove_again(goal, _lemmas(given))
        if proved:
            self._adopt(task, goal)
        return proved

    def _attempts(
        self, task: Task, needed: Sequence[Claim], pool: Sequence[Claim]
    ) -> Iterator[tuple[Sequence[Claim], Sequence[Strategy]]]:
        """Yield sets of hypotheses, and the strategies to try with each."""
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

    def _hypothesis(self, claim: Claim) -> Hypothesis:
        assert not isinstance(claim, Assertion)
        return self._encode(claim)[1]

    def _has_sums(self, claim: Claim) -> bool:
        return has_sums(self._hypothesis(claim).formula)

    def _prove(self, task: Task, given: Collection[Claim], strategies: Iterable[Strategy]) -> bool:
        """Ask the solver once with each strategy; keep the core if it finds a proof."""
        hypotheses = [self._hypothesis(c) for c in given if not isinstance(c, Assertion)]
        for strategy in strategies:
            core = self._queries.core(task, hypotheses, strategy, self.deadline)
            if core is not None:
                self._keep(task, given, core)
                self._strategies[task.digest] = strategy
                return True
        return False

    def _insist(self, task: Task, given: Sequence[Claim]) -> bool:
        """Give an obligation to the prover, which has strategies for alternating quantifiers."""
        work = self._work
        own = [self._hypothesis(c) for c in dict.fromkeys(given) if not isinstance(c, Assertion)]
        hypotheses = (*own, *work.properties)
        theory = replace(Theory.of(work), properties=hypotheses)
        until = self.deadline.after_work(_PROVER_WORK)
        finding = Prover(theory, 0).prove(task, "quick", (), until)
        if finding.status == "unsat":
            self._keep(task, given, finding.core)
        self.deadline.check()
        return finding.status == "unsat"


def _is_equality(claim: Claim) -> bool:
    return isinstance(claim, Lemma) and isinstance(claim.parts[-1].word.term, Equal)


def _lemmas(claims: Iterable[Claim]) -> list[Claim]:
    return [claim for claim in claims if isinstance(claim, Lemma)]
