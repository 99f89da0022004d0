"""Houdini over the schema's candidates for a replicated log that is a list.

An obligation is proved from the claims so far, or else from all candidates. Where a candidate is
dropped, its weaker variants take its place.
"""

import random
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence

from accordant.deadline import Deadline
from accordant.finite.domains import Structure
from accordant.finite.steps import machine
from accordant.inference.houdini import Claimed, Selection, lemmas_of
from accordant.inference.language import Inexpressible, Lemma
from accordant.inference.logs import COMMITMENT, ELECTION, MATCHING, ListLog, variables_of
from accordant.inference.printing import as_implication
from accordant.inference.replication.detection import Candidate
from accordant.inference.replication.printing import Printer
from accordant.inference.replication.records import Records
from accordant.model.system import Model
from accordant.model.term import INT, Symbol, symbols_of
from accordant.prove.goals import Hypothesis, Question, Task
from accordant.prove.hypotheses import is_close
from accordant.prove.lemmas import Declaration
from accordant.prove.solvers import Attempt, Reach

_LONGEST = 4
"""The most entries of a log in a sample."""

_PARTS = 4
"""How often an obligation is tried with a random part of the candidates that have witnesses."""

_QUICK, _THOROUGH = 400_000, 1_500_000
"""The solver's steps in one attempt."""


type _Claim = Claimed[Candidate]


def situation(model: Model, shape: ListLog) -> Callable[[Structure], Hashable]:
    """Return the abstraction of states for exploration: leaders, logs, and how nodes lag.

    It is None for a state with a long log, which shows nothing new.
    """
    leads, role = machine(model).compile(shape.leads, (shape.node,)), shape.node.sort
    counts = [s for s in variables_of(model, role) if s.result == INT and s not in shape.clocks]
    stamp, clocks = shape.stamp, shape.clocks

    def of(state: Structure) -> Hashable:
        logs = {node: shape.value(state, node) for node in state.carriers[role]}
        if max(map(len, logs.values())) > _LONGEST:
            return None
        return frozenset(
            (
                leads(state, node),
                tuple(entry[stamp] for entry in log) if isinstance(stamp, int) else len(log),
                *(state.functions[symbol][node,] for symbol in clocks),
                any(state.functions[symbol][node,] for symbol in counts),
            )
            for node, log in logs.items()
        )

    return of


class LogSelection(Selection[Candidate]):
    """The selection among the candidates of the schema."""

    def __init__(self, f: Records, pool: Sequence[Candidate], deadline: Deadline) -> None:
        super().__init__(f.model, deadline)
        self._f, self._pool, self._printer = f, [*pool], Printer(f)
        self._relations = {*f.votes, *f.histories.bodies}
        """The relations whose rows a lemma may say to exist."""
        self._recorded = [self._session.hypothesis(p.formula) for p in f.histories.invariants]
        """That each formula implies its history. The verifier proves these by itself."""
        self._standard = [one for one in pool if one.is_core and one.is_active]
        """These are proved in any case. They bring in the election, which all else needs."""
        self._rng = random.Random(0)
        for claim in f.model.properties:
            self._as_corollary(claim)

    def select(self, log: Callable[[str], None]) -> None:
        """See `Selection`."""
        try:
            super().select(log)
        finally:
            self._standard.clear()

    def declarations(self, proved: Collection[_Claim]) -> list[Declaration]:
        """Return the lemmas among some proved claims, with their histories and with hints."""
        uses = [
            (lemma, claim if isinstance(claim, Candidate) else claim.name, action)
            for claim in proved
            for lemma, action in self.uses(claim)
            if isinstance(lemma, Candidate) and action
        ]
        return [*self._printer.declarations(lemmas_of(proved), uses)]

    def is_expressible(self, lemma: Candidate) -> bool:
        """Whether a lemma can be printed."""
        try:
            return bool(self._printer.body(lemma.written, {}))
        except Inexpressible:
            return False

    def _offer(self, lemmas: Sequence[Lemma]) -> None:
        formulas = (as_implication(lemma).formula for lemma in lemmas)
        self._pool += (Candidate("lemma", ELECTION, 1, formula, self._f) for formula in formulas)

    def _drop(self, claim: _Claim, task: Task | None) -> None:
        super()._drop(claim, task)
        if isinstance(claim, Candidate):
            claim.dropped = True  # which activates its weaker variants

    def _roots(self) -> Iterable[_Claim]:
        return (*self.wanted, *self._standard)

    def _price(self, lemma: Candidate) -> tuple[int, ...]:
        return lemma.price

    def _proof_order(self, needed: Sequence[_Claim]) -> Iterable[_Claim]:
        """Begin with the first layer, so that later ones find what they need among the claims."""
        return sorted(super()._proof_order(needed), key=_layer)

    def _hypotheses(self, claims: Iterable[_Claim]) -> list[Hypothesis]:
        return [*self._recorded, *super()._hypotheses(claims)]

    # --- one obligation -----------------------------------------------------------------------

    def _discharge(self, claim: _Claim, task: Task, needed: Sequence[_Claim]) -> bool:
        if not task.inductive:
            return self._prove(task, (), (_direct(_QUICK, reach) for reach in Reach))
        if claim in self.derived:
            needed = [*lemmas_of(needed)]
        for given, row in self._attempts(claim, task, needed):
            if self._prove(task, given, [row]):
                budget = max(_QUICK, 2 * self._session.steps, row.split * row.budget)
                self._worked[task.digest] = row._replace(budget=budget)
                self._shrink(task, needed)
                return True
        return False

    def _attempts(
        self, claim: _Claim, task: Task, needed: Sequence[_Claim]
    ) -> Iterator[tuple[Sequence[_Claim], Attempt]]:
        """Yield hypotheses and attempts: the claim's own layer first, and cheap lemmas first."""
        assert task.question is not None
        layer, goal = _layer(claim), task.question.goal
        reach = Reach.NORMAL if layer == COMMITMENT else Reach.NARROW
        known = [c for c in needed if c == claim or (isinstance(c, Candidate) and c.layer <= layer)]
        yield known, _direct(_QUICK, reach)
        was_cut_short = self._session.steps >= _QUICK
        others = [c for c in self._relevant(task.question) if c not in needed]
        own = [c for c in others if c.layer <= layer]
        light = [*known, *(c for c in own if c.is_light)]
        heavy = [c for c in own if not c.is_light]
        likely = [c for c in heavy if c.rank < 2]
        choices = ((*(c for c in likely if c.layer == layer),), (*likely,), (*heavy,))
        for some in dict.fromkeys(choices):
            yield [*light, *some], _direct(_THOROUGH, reach)
            if self._session.steps >= _THOROUGH:
                close = (c for c in (*light, *some) if is_close(c.formula, goal))
                yield [*close], _direct(_THOROUGH, reach)
                yield [*light, *some], _direct(_THOROUGH, reach, split=True)
        if self._session.steps >= _THOROUGH:  # there may be too many Skolem terms
            if layer == COMMITMENT:  # the election and the votes have done their part by now
                few = [c for c in light if c == claim or _is_about_logs(c)]
                for one in [c for c in likely if c.layer == layer and c.about][:_PARTS]:
                    yield [*few, one], _direct(3 * _THOROUGH, reach)
            for seed in range(1, _PARTS + 1):
                drawn = [c for c in (*light, *heavy) if c == claim or self._is_drawn(c)]
                yield drawn, _direct(_THOROUGH, reach, seed, split=True)
        if layer == MATCHING and isinstance(claim, Candidate) and not claim.about:
            # A bound on a node's variable may hold because entries are committed.
            yield [*needed, *light], _direct(_THOROUGH)
            yield [*needed, *light, *(c for c in others if c.rank < 2)], _direct(_THOROUGH)
        elif layer == COMMITMENT and len(known) < len(needed):
            yield [*needed, *own], _direct(_THOROUGH)
        yield light, _direct(_QUICK, Reach.WIDE)
        if was_cut_short:  # further hypotheses only distract from a proof that is merely long
            yield known, _direct(_THOROUGH, reach)

    def _is_drawn(self, claim: _Claim) -> bool:
        if not isinstance(claim, Candidate):
            return False
        return claim.is_light or self._rng.random() < (0.8 if claim.rank < 2 else 0.4)

    def _relevant(self, question: Question) -> Iterator[Candidate]:
        """Yield the candidates about the relations of which an obligation can have rows."""
        symbols: set[Symbol] = {*self._relations, *symbols_of(question.goal)}
        if question.action is not None:
            symbols.update(*map(symbols_of, question.action.unfolded(question.action.guard)))
        active = (one for one in self._pool if one.is_active)
        return (one for one in active if all(s in symbols or s.holder for s in one.about))


def _is_about_logs(claim: _Claim) -> bool:
    """Whether a claim is a lemma without witnesses, or says which entries something has."""
    if not isinstance(claim, Candidate):
        return False
    return claim.is_light or (claim.layer == MATCHING and claim.rank < 2)


def _layer(claim: _Claim) -> int:
    return claim.layer if isinstance(claim, Candidate) else COMMITMENT


def _direct(
    budget: int, reach: Reach = Reach.NORMAL, seed: int = 0, split: bool = False
) -> Attempt:
    return Attempt((), "all", "direct", budget, seed=seed, reach=reach, split=split)
