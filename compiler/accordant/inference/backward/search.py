"""Backward reachability with approximations (BRAB), as in Cubicle.

Each claim must be preserved by each action, given all others. Where a step breaks one, the
pre-image of the violation is approximated by a cube that no sample satisfies, and that cube becomes
a claim too. If a sample lies in the pre-image, the step is taken from there: the new state refutes
the claim, and the search backtracks to the claims that used it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from typing import TypeAlias

from accordant.deadline import Deadline, meter
from accordant.finite.structure import Structure
from accordant.inference.backward.certificates import certificates
from accordant.inference.backward.cubes import Approximations, Cube
from accordant.inference.backward.formulas import Preimages, denied
from accordant.inference.backward.guesses import Guesses
from accordant.inference.backward.samples import Samples
from accordant.inference.backward.solver import Cti, Solver
from accordant.inference.backward.walks import DeepWalks
from accordant.inference.ledger import reached
from accordant.inference.numeric.templates import Templates
from accordant.inference.search import cti
from accordant.model.system import Action, Assertion, Property
from accordant.model.term import (
    Arithmetic,
    Implies,
    Quantified,
    Term,
    conjuncts,
    subterms,
    symbols_of,
)

Claim: TypeAlias = Property | Assertion | Cube
_Step: TypeAlias = tuple[Claim, int]
"""An obligation: a claim, and the number of an action or one of these."""

_INITIALLY, _COROLLARY = -1, -2

_WITNESSES = 12
"""The samples in a pre-image from which the step is tried."""

_DETOUR = 0.05
"""The work for walks from a state that has refuted a cube."""

_BATCH, _SEARCHING = 0.75, 1.0
"""The work for new walks from initial states, and that of the search until the next ones. The
latter doubles while they refute nothing."""

_MOST_WORK, _DEPTH = 60.0, 25
"""The work after which the search is taken to diverge, and the length of such a chain of cubes."""

_MOST_STATES = 30_000
"""The number of samples beyond which there are no new walks from initial states."""

_LONG = 4
"""With so many literals, a cube that implies a property without a step may just repeat it."""

_FAILURES = 3
"""A claim is given up after so many of its cubes were, although no state refutes them."""


class Search:
    """Looks for cubes that make the claims of a model inductive."""

    def __init__(
        self,
        templates: Templates,
        walks: DeepWalks,
        states: Iterable[Structure],
        deadline: Deadline,
    ) -> None:
        model = self._model = templates.model
        self._walks, self._preimages = walks, Preimages(model)
        self._solver = Solver[Claim](model, self._preimages, deadline)
        self._samples = Samples(model, deadline)
        self._approximations = Approximations(templates, self._samples)
        self._guesses = Guesses(model, self._preimages)
        self._roots: list[Claim] = []
        self._goals: dict[Claim, dict[int, Term | None]] = {}
        self._cores: dict[_Step, list[Claim]] = {}
        self._dropped: set[Claim] = set()
        self._parents: dict[Claim, Claim] = {}
        self._failures = Counter[Claim]()
        self._learn(states)

    def run(self, claims: Iterable[Property | Assertion], log: Callable[[str], None]) -> None:
        """Continue until each of some claims is inductive or given up. Raises `OutOfTime`."""
        self._roots += claims
        for claim in self._roots:
            self._add(claim)
        for candidates in certificates(self._model, self._preimages):
            cubes = (Cube.of(one) for one in candidates if self._samples.witness(one) is None)
            for cube in islice(filter(self._approximations.lemmas, cubes), 1):
                self._add(cube)
        sampled = start = meter().done
        interval = _SEARCHING
        while meter().done < start + _MOST_WORK:
            if meter().done > sampled + interval and len(self._samples.states) < _MOST_STATES:
                before = len(self._dropped)
                self._learn(self._walks.batch(_BATCH))
                interval = _SEARCHING if len(self._dropped) > before else 2 * interval
                sampled = meter().done
            needed = self._needed()
            steps = ((claim, n) for claim in reversed(needed) for n in self._goals[claim])
            if (step := next((one for one in steps if not self._is_done(one)), None)) is None:
                return
            log(f"{len(needed)} invariants needed, {len(self._dropped)} dropped")
            found = self._check(step, [c for c in self._goals if c not in self._dropped])
            if isinstance(found, list):
                self._cores[step] = found
            elif found is None or step[1] == _INITIALLY or not self._block(*step, found):
                self._give_up(step[0])
        self._roots.clear()

    def _add(self, claim: Claim) -> None:
        actions = [*enumerate(self._model.actions)]
        if isinstance(claim, Assertion):
            self._goals[claim] = {
                number: self._preimages.of(one.formula, action, asserted=True)
                for number, action in actions
                for one in action.assertions
                if one.name == claim.name
            }
            return
        if claim in self._goals:
            return
        self._solver.assume(claim, claim.formula)
        symbols = symbols_of(claim.formula)
        steps = (_INITIALLY, *(n for n, action in actions if action.changed & symbols))
        self._goals[claim] = dict.fromkeys(steps)
        if isinstance(claim, Property) and has_universal_premise(claim.formula):
            self._goals[claim] = {_COROLLARY: self._preimages.normal(claim.formula, False)}

    def _check(self, step: _Step, given: Iterable[Claim]) -> list[Claim] | Cti | None:
        claim, number = step
        if number == _INITIALLY:
            return self._solver.check(self._preimages.initially(claim.formula), ())
        if (goal := self._goals[claim][number]) is None:
            goal = self._preimages.of(claim.formula, self._model.actions[number])
            self._goals[claim][number] = goal
        usable = (c for c in given if not isinstance(c, Assertion))
        usable = (c for c in usable if isinstance(c, Cube) or number != _COROLLARY)
        return self._solver.check(goal, [c for c in usable if _COROLLARY not in self._goals[c]])

    def _block(self, claim: Claim, number: int, found: Cti) -> bool:
        """Exclude a CTI by a new cube, or refute its claim; return whether either is possible."""
        action = None if number == _COROLLARY else self._model.actions[number]
        amount, approximations = self._preimages.amount(action), self._approximations
        cube = approximations.of(costs := approximations.literals(found, amount), self._goals)
        if (
            not cube
            and action
            and isinstance(claim, Cube)
            and self._refute(claim, action, [*costs])
        ):
            return True
        if amount is None and (cube is None or self._is_doubtful(cube, action)):
            costs = approximations.literals(self._guesses.refined(found), None)
            cube = approximations.of(costs, self._goals) or cube
        if cube is None:
            return False
        self._parents[cube] = claim
        self._add(cube)
        chain = reached([claim], lambda one: [self._parents[one]] if one in self._parents else [])
        if len(chain) > _DEPTH:  # as when it counts down from a large number
            self._dropped.update((cube, *chain))
        return True

    def _is_doubtful(self, cube: Cube, action: Action | None) -> bool:
        """Whether the pre-images of a cube are likely to grow for ever."""
        is_shifted = any(type(x) is Arithmetic for one in cube.literals for x in subterms(one))
        is_long = action is None and len(cube.literals) >= _LONG
        return is_long or (is_shifted and not self._model.clocks) or any(map(denied, cube.literals))

    def _refute(self, cube: Cube, action: Action, preimage: Sequence[Term]) -> bool:
        """Take a step from the samples in a pre-image; return whether it refutes the cube."""
        samples = self._samples
        numbers = (number for number, _ in samples.matches(preimage, samples.states))
        for number in dict.fromkeys(islice(numbers, _WITNESSES)):
            after = [*self._walks.successors(samples.states[number][0], action)]
            for index, _ in samples.matches(cube.literals, [*map(samples.state, after)]):
                self._learn([after[index], *self._walks.batch(_DETOUR, after[index])])
                return True
        return False

    def _learn(self, structures: Iterable[Structure]) -> None:
        """Add samples, and drop the cubes that they refute."""
        new = [*map(self._samples.state, structures)]
        self._samples.states += new
        for cube in [c for c in self._goals if isinstance(c, Cube) and c not in self._dropped]:
            if any(self._samples.matches(cube.literals, new)):
                self._dropped.add(cube)

    def _give_up(self, claim: Claim) -> None:
        self._dropped.add(claim)
        if (parent := self._parents.get(claim)) is not None:
            self._failures[parent] += 1
            if self._failures[parent] == _FAILURES:
                self._give_up(parent)

    def _is_done(self, step: _Step) -> bool:
        return step in self._cores and self._dropped.isdisjoint(self._cores[step])

    def _used(self, claim: Claim) -> list[Claim]:
        steps = filter(self._is_done, ((claim, number) for number in self._goals[claim]))
        return [*dict.fromkeys(other for step in steps for other in self._cores[step])]

    def _needed(self) -> list[Claim]:
        return reached((claim for claim in self._roots if claim not in self._dropped), self._used)

    def _minimize(self) -> None:
        """Remove each cube that the others can do without, the longest first."""
        cubes = [claim for claim in self._needed() if isinstance(claim, Cube)]
        for cube in sorted(cubes, key=lambda cube: -len(cube.literals)):
            others = [claim for claim in self._needed() if claim != cube]
            steps = [(claim, number) for claim in others for number in self._goals[claim]]
            for step in (step for step in steps if cube in self._cores.get(step, ())):
                if not isinstance(core := self._check(step, others), list):
                    break
                self._cores[step] = core

    def argument(self) -> dict[cti.Claim, list[cti.Claim]]:
        """Return few claims that seem inductive together, each with those that it depends on."""
        self._minimize()

        def stated(claim: Claim) -> Sequence[cti.Claim]:
            return self._approximations.lemmas(claim) if isinstance(claim, Cube) else [claim]

        texts = {claim: stated(claim) for claim in self._needed()}
        return {
            one: [other for used in self._used(claim) for other in texts[used]]
            for claim, some in texts.items()
            for one in some
        }


def has_universal_premise(formula: Term) -> bool:
    """Whether a property speaks only of some states, such as those where two replicas agree.

    It says nothing of the state before the step that makes them agree, so the lemmas must imply it.
    """
    premises = (part.left for part in subterms(formula) if isinstance(part, Implies))
    parts = (part for premise in premises for part in conjuncts(premise))
    return any(isinstance(part, Quantified) and part.kind == "forall" for part in parts)
