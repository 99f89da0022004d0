"""Selecting lemmas from the schema for replicated logs.

An obligation is proved from the claims so far, or else from all candidates. Where a candidate is
dropped, its weaker variants take its place.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TypeAlias

from accordant.deadline import Deadline, OutOfTime
from accordant.finite.structure import Structure
from accordant.finite.successors import machine
from accordant.inference.declaration import Declaration
from accordant.inference.printing.values import Unsayable
from accordant.inference.replication.candidates import Candidate, candidates
from accordant.inference.replication.notions import Notions
from accordant.inference.replication.printing import Printer
from accordant.inference.replication.records import Records
from accordant.inference.replication.schema import COMMITMENT, MATCHING
from accordant.inference.replication.shape import epochs, logs, shape_of, situation
from accordant.inference.replication.walks import Executions
from accordant.inference.selection import Selection
from accordant.model.forms import members, uniqueness
from accordant.model.history import invariant_name
from accordant.model.system import Model
from accordant.model.tags import padding_invariants
from accordant.model.term import Symbol, Term, symbols_of
from accordant.modelcheck.scope import Scope
from accordant.prove.direct import Direct, Reach, Tactic
from accordant.prove.obligations import Question
from accordant.prove.selection import is_close

_PROBES = 25
"""The executions that are used to recognise the shape."""

_KEPT, _MINED = 3000, 800
"""The most samples, and those of them on which every candidate is tested."""

_PARTS = 4
"""How often an obligation is tried with a random part of the candidates that have witnesses."""

_QUICK, _THOROUGH = 400_000, 1_500_000
"""The solver's steps in one attempt."""


@dataclass(eq=False)
class _Wanted:
    """A property of the spec, or with its `questions` an assertion."""

    name: str
    formula: Term | None
    questions: list[Question] = field(default_factory=list)
    layer: int = COMMITMENT


_Claim: TypeAlias = Candidate | _Wanted


@dataclass(frozen=True)
class Proof:
    """The `declarations` that suffice for the properties that are `proved`, from some `axioms`.

    `open` are the names of the properties and assertions that are not proved.
    """

    declarations: tuple[Declaration, ...]
    proved: tuple[str, ...]
    open: tuple[str, ...]
    axioms: frozenset[str]


def prove_log(
    model: Model, scope: Scope, seed: int, deadline: Deadline, log: Callable[[str], None]
) -> Proof | None:
    """Search for a proof; None if there is no replicated log, or a sample violates a claim."""
    roles = dict.fromkeys(quorum.of for quorum, *_ in logs(model))
    clocks = [symbol for role in roles for symbol in epochs(model, role)]
    if not clocks:
        return None
    log("looking for an election and a log")
    probes = Executions(model, scope, clocks, seed)
    shape = shape_of(model, [probes.execution() for _ in range(_PROBES)])
    if shape is None:
        return None
    notions, chance = Notions(model, shape), random.Random(seed)
    walks = Executions(notions.model, scope, (shape.epoch,), seed)
    with suppress(OutOfTime):
        states = walks.explore(situation(model, shape), deadline)
        chance.shuffle(states)
        del states[_KEPT:]
        properties = machine(model).properties.values()
        if walks.broken or not all(holds(state) for state in states for holds in properties):
            return None
        log("testing lemmas about the log on samples")
        pool = candidates(notions, Records(notions), states[:_MINED], seed, deadline)
        return _Search(notions, pool, states, deadline, log).run()
    return None


class _Search(Selection[_Claim, Question]):
    def __init__(
        self,
        notions: Notions,
        pool: Sequence[Candidate],
        states: Sequence[Structure],
        deadline: Deadline,
        log: Callable[[str], None],
    ) -> None:
        model = self._model = notions.model
        self._pool, self._states, self._deadline, self._log = pool, states, deadline, log
        self._printer, self._prover = Printer(notions), Direct(model.sorts, members(model))
        self._derived = {*notions.votes, *notions.named}
        """The relations whose rows a lemma may say to exist."""
        # The verifier proves these by itself.
        own = {invariant_name(symbol.name) for symbol in notions.named}
        self._axioms = {f"axiom {axiom.name}": axiom.formula for axiom in model.axioms}
        self._axioms |= {p.name: p.formula for p in padding_invariants(model)}
        self._axioms |= {p.name: p.formula for p in model.properties if p.name in own}
        self._axioms |= {
            f"unique {s}": uniqueness(s) for s in model.symbols if s.unique and s.mutable
        }
        self._wanted = [_Wanted(p.name, p.formula) for p in model.properties if p.name not in own]
        for action in model.actions:
            for place, assertion in enumerate(action.assertions):
                assumed = tuple(earlier.formula for earlier in action.assertions[:place])
                question = Question(action, (), assertion.formula, assumed)
                self._wanted.append(_Wanted(assertion.name, None, [question]))
        self.dropped: set[_Claim] = {one for one in pool if one.dropped}
        self._tested: set[Candidate] = set()
        self._hoped = [one for one in pool if one.is_core and self._is_plausible(one)]
        """These are proved in any case. They bring in the election, which all else needs."""
        self._questions: dict[_Claim, list[Question]] = {}
        self._cores: dict[Question, list[_Claim]] = {}
        self._tactics: dict[Question, Tactic] = {}
        self._labels: dict[Question, set[str]] = {}
        self._chance = random.Random(0)

    def run(self) -> Proof:
        """Prove what can be proved until the deadline."""
        with suppress(OutOfTime):
            self.select(self._log)
            self._hoped.clear()
            self.minimize()
        self._hoped.clear()
        return self._proof()

    # --- what is open -------------------------------------------------------------------------

    def _tasks_of(self, claim: _Claim) -> list[Question]:
        """Return the obligations of a claim. A property is first derived from lemmas."""
        if claim not in self._questions:
            if isinstance(claim, Candidate):
                self._questions[claim] = [*self._steps(claim.formula)]
            elif claim.formula is not None:
                self._questions[claim] = [Question(None, (), claim.formula)]
            else:
                self._questions[claim] = claim.questions
        return self._questions[claim]

    def _steps(self, formula: Term) -> Iterator[Question]:
        yield Question(None, self._model.initial, formula)
        symbols = symbols_of(formula)
        for action in self._model.actions:
            if not action.changed.isdisjoint(symbols):
                yield Question(action, action.updates, formula)

    def _give_up(self, claim: _Claim, question: Question) -> None:
        if isinstance(claim, _Wanted) and claim.formula is not None and _is_derivation(question):
            self._questions[claim] = [*self._steps(claim.formula)]
        else:
            self._drop(claim)

    def _drop(self, claim: _Claim) -> None:
        self.dropped.add(claim)
        if isinstance(claim, Candidate):
            claim.dropped = True  # which wakes its weaker variants

    def _roots(self) -> Iterable[_Claim]:
        return (*self._wanted, *self._hoped)

    def _core(self, task: Question) -> Sequence[_Claim] | None:
        return self._cores.get(task)

    def _price(self, claim: _Claim) -> tuple[int, ...] | None:
        return claim.price if isinstance(claim, Candidate) else None

    def _in_turn(self, needed: Sequence[_Claim]) -> Iterable[_Claim]:
        """Begin with the first layer, so that later ones find what they need among the claims."""
        return sorted(super()._in_turn(needed), key=lambda claim: claim.layer)

    # --- one obligation -----------------------------------------------------------------------

    def _discharge(self, claim: _Claim, question: Question, needed: Sequence[_Claim]) -> bool:
        if question.action is None and question.updates:
            return any(self._prove(question, (), Tactic(_QUICK, reach)) for reach in Reach)
        if _is_derivation(question):
            needed = [other for other in needed if isinstance(other, Candidate)]
        while True:
            if not any(
                self._prove(question, *one) for one in self._attempts(claim, question, needed)
            ):
                return False
            self._shrink(question, needed)
            new = [c for c in self._cores[question] if isinstance(c, Candidate)]
            if all([*map(self._is_plausible, new)]):
                return True

    def _attempts(
        self, claim: _Claim, question: Question, needed: Sequence[_Claim]
    ) -> Iterator[tuple[Sequence[_Claim], Tactic]]:
        """Yield hypotheses and tactics: the claim's own layer first, and cheap lemmas first."""
        layer = claim.layer
        reach = Reach.NORMAL if layer == COMMITMENT else Reach.NARROW
        known = [c for c in needed if c == claim or (isinstance(c, Candidate) and c.layer <= layer)]
        yield known, Tactic(_QUICK, reach)
        others = [c for c in self._relevant(question) if c not in needed]
        own = [c for c in others if c.layer <= layer]
        light = [*known, *(c for c in own if c.is_light)]
        heavy = [c for c in own if not c.is_light]
        likely = [c for c in heavy if c.rank < 2]
        choices = ((*(c for c in likely if c.layer == layer),), (*likely,), (*heavy,))
        for some in dict.fromkeys(choices):
            yield [*light, *some], Tactic(_THOROUGH, reach)
            if self._prover.steps >= _THOROUGH:
                close = (
                    c for c in (*light, *some) if c.formula and is_close(c.formula, question.goal)
                )
                yield [*close], Tactic(_THOROUGH, reach)
                yield [*light, *some], Tactic(_THOROUGH, reach, split=True)
        if self._prover.steps >= _THOROUGH:  # it may have drowned in witnesses
            if layer == COMMITMENT:  # the election and the votes have done their part by now
                few = [c for c in light if c == claim or _is_about_logs(c)]
                for one in [c for c in likely if c.layer == layer and c.about][:_PARTS]:
                    yield [*few, one], Tactic(3 * _THOROUGH, reach)
            for seed in range(1, _PARTS + 1):
                drawn = [c for c in (*light, *heavy) if c == claim or self._is_drawn(c)]
                yield drawn, Tactic(_THOROUGH, reach, seed, split=True)
        if layer == MATCHING and isinstance(claim, Candidate) and not claim.about:
            # A bound on a node's variable may hold because entries are committed.
            yield [*needed, *light], Tactic(_THOROUGH)
            yield [*needed, *light, *(c for c in others if c.rank < 2)], Tactic(_THOROUGH)
        elif layer == COMMITMENT and len(known) < len(needed):
            yield [*needed, *own], Tactic(_THOROUGH)
        yield light, Tactic(_QUICK, Reach.WIDE)

    def _is_drawn(self, claim: _Claim) -> bool:
        if not isinstance(claim, Candidate):
            return False
        return claim.is_light or self._chance.random() < (0.8 if claim.rank < 2 else 0.4)

    def _relevant(self, question: Question) -> Iterator[Candidate]:
        """Yield the candidates about the relations of which an obligation can have rows."""
        symbols: set[Symbol] = {*self._derived, *symbols_of(question.goal)}
        if question.action is not None:
            symbols.update(*map(symbols_of, question.action.unfolded(question.action.guard)))
        awake = (one for one in self._pool if one.is_awake)
        return (one for one in awake if all(s in symbols or s.holder for s in one.about))

    def _is_plausible(self, lemma: Candidate) -> bool:
        """Whether all samples satisfy a lemma, and it can be printed. If not, drop it."""
        if lemma not in self._tested:
            self._tested.add(lemma)
            try:
                self._printer.body(lemma.written, {})
                holds = all(map(machine(self._model).compile(lemma.formula), self._states))
            except Unsayable:
                holds = False
            if not holds:
                self._drop(lemma)
        return not lemma.dropped

    def _prove_again(self, question: Question, given: Sequence[_Claim]) -> bool:
        if _is_derivation(question):
            given = [claim for claim in given if isinstance(claim, Candidate)]
        tactic = self._tactics[question]
        proved = self._prove(question, given, tactic)
        self._tactics[question] = tactic
        return proved

    def _prove(self, question: Question, given: Sequence[_Claim], tactic: Tactic) -> bool:
        claims = {f"claim {i}": claim for i, claim in enumerate(dict.fromkeys(given))}
        formulas = {label: c.formula for label, c in claims.items() if c.formula is not None}
        inductive = question.action is not None or not question.updates
        axioms = {k: f for k, f in self._axioms.items() if inductive or k.startswith("axiom ")}
        seconds = min(self._deadline.remaining, 3600.0)
        core = self._prover.prove(question, axioms | formulas, tactic, seconds)
        if core is None:
            self._deadline.check()
            return False
        self._cores[question] = [claim for label, claim in claims.items() if label in core]
        self._labels[question] = {label.removeprefix("axiom ") for label in core}
        self._tactics[question] = tactic._replace(
            budget=max(_QUICK, 2 * self._prover.steps, tactic.split * tactic.budget)
        )
        return True

    # --- the result ---------------------------------------------------------------------------

    def _proof(self) -> Proof:
        found = self.proved()
        lemmas = [claim for claim in found if isinstance(claim, Candidate)]
        uses = (
            (lemma, claim if isinstance(claim, Candidate) else claim.name, question.action.name)
            for claim in found
            for question in self._questions[claim]
            for lemma in self._cores[question]
            if isinstance(lemma, Candidate) and question.action is not None
        )
        return Proof(
            tuple(self._printer.declarations(lemmas, [*uses])),
            tuple(claim.name for claim in self._wanted if claim in found),
            tuple(claim.name for claim in self._wanted if claim not in found),
            frozenset(name for c in found for q in self._questions[c] for name in self._labels[q]),
        )


def _is_about_logs(claim: _Claim) -> bool:
    """Whether a claim is a lemma without witnesses, or says which entries something has."""
    if not isinstance(claim, Candidate):
        return False
    return claim.is_light or (claim.layer == MATCHING and claim.rank < 2)


def _is_derivation(question: Question) -> bool:
    """Whether an obligation derives a property from lemmas, in one state."""
    return question.action is None and not question.updates
