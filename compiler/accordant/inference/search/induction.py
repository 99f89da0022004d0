"""Inductiveness for all sizes: the prover's obligations, by model-based quantifier instantiation.

If there is no proof, the last model becomes a counterexample to induction. It can show what a small
instance hides: among three nodes one has the greatest epoch, but a proof cannot use that.
"""

import dataclasses
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import islice, product
from math import prod

from accordant.deadline import Deadline, OutOfTime
from accordant.finite.domains import Structure, Value
from accordant.finite.reference import carrier, evaluate
from accordant.inference.houdini import Selection
from accordant.inference.language import Lemma
from accordant.inference.search.cti import CTI, Claim
from accordant.model.system import Action, Assertion, Model, Property
from accordant.model.term import BOOL, Apply, Or, Quantified, Term, Var, children, symbols_of
from accordant.modelcheck.circuits import Core
from accordant.prove.goals import Task
from accordant.prove.solvers import (
    HORIZON,
    TURN,
    WORK,
    BlockingInstantiation,
    Instantiation,
    Result,
    TightInstantiation,
)
from accordant.verdict import Step

_NEAR, _ELEMENTS = 7, 64
"""The most elements that an explanation may use: per sort, and in all (as in table.c)."""

_CELLS = 500_000
"""The most rows of a state that is explained."""

_SPARE = 3
"""The rank of a lemma that nothing depends on yet, which delays its instantiation."""


class Proofs(Selection[Lemma]):
    """Proves claims about a model without integers."""

    def __init__(self, model: Model, deadline: Deadline) -> None:
        super().__init__(model, deadline)
        self._model = self._session.model
        self._likely: Mapping[Claim, Collection[Claim]] = {}
        self._kinds: list[type[Instantiation]] = [Instantiation, BlockingInstantiation]
        """The one that last found a proof comes first."""
        self._failed: tuple[Task, Mapping[Claim, int], Result] | None = None

    def needed(
        self,
        claim: Claim,
        given: Sequence[Claim],
        spare: Sequence[Claim] = (),
        *,
        soon: bool = False,
    ) -> list[Claim] | None:
        """Return the hypotheses of a proof of a claim; None if none is found. Raises `OutOfTime`.

        `given` ones are preferred to `spare` ones. `soon`: give up after one turn of each engine.
        """
        ranks, work = _ranked(claim, given, spare), TURN if soon else WORK // 3
        if claim in self.derived:  # not from itself, nor from what may follow from it
            ranks = {other: rank for other, rank in ranks.items() if isinstance(other, Lemma)}
        for task in self._tasks_of(claim):
            if self._is_known(task, ranks):
                continue
            if not self._attempt(task, ranks, work):
                return None
        return [*dict.fromkeys(other for other, _ in self.uses(claim))]

    def open_action(self, claim: Claim, allowed: Sequence[Claim]) -> Action | None:
        """Return the first action for which a claim has no proof from the `allowed` claims."""
        ranks = _ranked(claim, allowed, ())
        for task in self._tasks_of(claim):
            action = task.obligation.action
            if action and not self._is_known(task, ranks):
                return action
        return None

    def prove_step(self, claim: Claim, action: Action, given: Sequence[Claim], work: int) -> bool:
        """Try the obligations of one action from some claims; return whether that does it."""
        ranks = _ranked(claim, given, ())
        return all(
            self._is_known(task, ranks) or self._attempt(task, ranks, work)
            for task in self._tasks_of(claim)
            if task.obligation.action == action
        )

    def follows(self, claim: Property, given: Sequence[Claim]) -> list[Claim] | None:
        """Return from which of some lemmas a property follows in one state; None if not soon.

        It then has no other obligations, until `forget` is called.
        """
        task = self._as_corollary(claim)
        ranks: dict[Claim, int] = {other: 1 for other in given if isinstance(other, Lemma)}
        proved = self._is_known(task, ranks) or self._attempt(task, ranks, WORK)
        return self._cores[task.digest] if proved or self.insist(long=False) else None

    def at_once(self, claim: Claim, given: Sequence[Claim]) -> list[Claim] | None:
        """Like `needed`, but only from the proofs that are known already."""
        ranks = _ranked(claim, given, ())
        if all(self._is_known(t, ranks) for t in self._tasks_of(claim)):
            return [*dict.fromkeys(other for other, _ in self.uses(claim))]
        return None

    def _is_known(self, task: Task, ranks: Mapping[Claim, int]) -> bool:
        known = self._cores.get(task.digest)
        return known is not None and all(other in ranks for other in known)

    def among(
        self, claims: Sequence[Claim], hints: Mapping[Claim, Collection[Claim]]
    ) -> dict[Claim, list[Claim]]:
        """Return the claims that are proved from each other in time, each with its hypotheses."""
        self.wanted, self.dropped, self._likely = [*claims], {}, hints
        self._cores = {task: core for task, core in self._cores.items() if {*core} <= {*claims}}
        with suppress(OutOfTime):
            self.select(lambda text: None)
        return self.proved()

    def _price(self, lemma: Lemma) -> tuple[int, ...]:
        return (lemma.price,)

    def _offer(self, lemmas: Sequence[Lemma]) -> None:
        self.wanted += lemmas

    def _proof_order(self, needed: Sequence[Claim]) -> Iterable[Claim]:
        return needed

    def _discharge(self, claim: Claim, task: Task, needed: Sequence[Claim]) -> bool:
        likely = [other for other in self._likely.get(claim, needed) if other in needed]
        return self.needed(claim, likely, needed) is not None

    def _attempt(self, task: Task, ranks: Mapping[Claim, int], work: int) -> bool:
        result = self._instantiate(task, ranks, HORIZON, work, self._kinds)
        if result.status == "unsat":
            self._keep(task, ranks, result.core)
        else:
            self._failed = task, ranks, result
        return result.status == "unsat"

    def _instantiate(
        self,
        task: Task,
        ranks: Mapping[Claim, int],
        horizon: int,
        effort: int,
        kinds: list[type[Instantiation]],
    ) -> Result:
        ranked = (
            (self._hypothesis(c), n) for c, n in ranks.items() if not isinstance(c, Assertion)
        )
        return self._session.instantiate(task, ranked, kinds, horizon, effort, self.deadline)

    # --- where there is no proof --------------------------------------------------------------

    @property
    def action(self) -> Action | None:
        """The action for which no proof has just been found; None for the initial state."""
        assert self._failed is not None
        return self._failed[0].obligation.action

    @property
    def undecided(self) -> Action | None:
        """The action whose last attempt found neither a proof nor a complete model."""
        assert self._failed is not None
        task, _, result = self._failed
        return None if result.status == "sat" else task.obligation.action

    @property
    def last_core(self) -> list[Claim]:
        """The unsat core of the obligation that had failed and was then proved in another way."""
        assert self._failed is not None
        return self._cores[self._failed[0].digest]

    def again(self, claim: Claim, given: Sequence[Claim], spare: Sequence[Claim]) -> bool:
        """Retry the failed obligation for longer, with other claims; True if it is proved."""
        assert self._failed is not None
        return self._attempt(
            self._failed[0], _ranked(claim, given, spare), WORK * (2 - isinstance(claim, Lemma))
        )

    def insist(self, *, long: bool, spare: bool = False) -> bool:
        """Try the prover's other strategies on the failed obligation; True if one proves it.

        `spare`: whether it gets the spare claims too.
        """
        assert self._failed is not None
        task, ranks, result = self._failed
        if result.status == "sat":
            return False
        given = [
            c for c, n in ranks.items() if (spare or n < _SPARE) and not isinstance(c, Assertion)
        ]
        own = (dataclasses.replace(self._hypothesis(c), name="other" * ranks[c]) for c in given)
        core = self._session.insist(task, own, "high" if long else "normal", self.deadline)
        return self._keep(task, given, core)

    def breaking(self, *, nearer: bool = True) -> CTI | None:
        """Return a counterexample to induction for the obligation that has just failed, if any.

        `nearer`: without a complete model, accept one for a lower instantiation depth.
        """
        assert self._failed is not None
        task, ranks, result = self._failed
        action, horizon = task.obligation.action, HORIZON
        if result.status == "sat" and self._cells(result) > _CELLS // 10:
            tight = self._instantiate(
                task, ranks, horizon, WORK // 2, [TightInstantiation, BlockingInstantiation]
            )
            result = min(tight, result, key=self._cells) if tight.status == "sat" else result
        while result.status == "unknown" or self._cells(result) > _CELLS:
            horizon -= 1
            if not (horizon and nearer):
                return None
            result = self._instantiate(
                task, ranks, horizon, WORK // 2, [TightInstantiation, Instantiation]
            )
        model = result.last
        if action is None or model is None:
            return None
        values = {variable: model.value(name) for variable, name in result.constants.items()}
        core: Core = {}
        for formula in task.formulas:
            _note(self._session.signature.rule(formula).body, model.state, values, core)
        depths = {
            sort: {x: n.depth + (n in model.aside) for x, n in names.items()}
            for sort, names in model.names.items()
        }
        for symbol, row in core:
            for sort, element in zip(symbol.arguments, row, strict=True):
                depths[sort][element] = min(
                    depths[sort][element],
                    -1 * (sort != BOOL and sort not in self._session.work.members),
                )
        carriers = {s: tuple(sorted(known, key=known.__getitem__)) for s, known in depths.items()}
        most = min(_NEAR, _ELEMENTS // len(carriers))
        near = {
            sort: max(1, min(most, sum(depth <= horizon for depth in known.values())))
            for sort, known in depths.items()
        }
        constants = self._session.constants(action)
        arguments = {p: values.get(constants[p], carriers[p.sort][0]) for p in action.parameters}
        state = Structure(carriers, model.state.relations, model.state.functions)
        return CTI(state, core, Step(action, arguments), near, whole=False)

    def _cells(self, result: Result) -> int:
        if result.last is None:
            return 0
        names = result.last.names
        return sum(prod(len(names[s]) for s in f.arguments) for f in self._model.symbols)


def _ranked(claim: Claim, given: Iterable[Claim], spare: Iterable[Claim]) -> dict[Claim, int]:
    return {**dict.fromkeys(spare, _SPARE), **dict.fromkeys(given, 1), claim: 0}


def _note(term: Term, state: Structure, values: Mapping[Var, Value], core: Core) -> None:
    """Put into `core` the cells that make a formula in negation normal form true."""
    cases = [(child, values) for child in children(term)]
    if isinstance(term, Quantified):
        rows = product(*(carrier(state, variable.sort) for variable in term.variables))
        cases = [
            (term.body, {**values, **dict(zip(term.variables, row, strict=True))}) for row in rows
        ]
    if isinstance(term, Or) or (isinstance(term, Quantified) and term.kind == "exists"):
        cases.sort(key=lambda case: sum(symbol.mutable for symbol in symbols_of(case[0])))
        cases = [*islice((case for case in cases if evaluate(case[0], state, case[1])), 1)]
    if isinstance(term, Apply):
        row = tuple(evaluate(argument, state, values) for argument in term.arguments)
        core[term.symbol, row] = [evaluate(term, state, values)]
    for part, given in cases:
        _note(part, state, given, core)
