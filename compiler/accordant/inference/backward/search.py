"""Backward reachability with approximations (BRAB), as in Cubicle.

Each claim must be preserved by each action, given all others. Where a step breaks one, the
pre-image of the violation is approximated by a cube that no sample satisfies, and that cube becomes
a claim too. If a sample lies in the pre-image, the step is taken from there: the new state refutes
the claim, and the search backtracks to the claims that used it.

With compiled samples few false cubes survive, and the danger is a cube that is true only for a deep
reason. So cubes then stay close to their pre-images, and the simplest ones are proved first.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice
from typing import TypeAlias

from accordant.deadline import Deadline, meter
from accordant.finite.structure import Structure
from accordant.inference.backward.certificates import certificates
from accordant.inference.backward.cubes import LONG, Approximations, Cube
from accordant.inference.backward.formulas import Preimages, denied, is_inequality, unsent
from accordant.inference.backward.guesses import Guesses
from accordant.inference.backward.samples import Samples, as_query
from accordant.inference.backward.solver import Cti, Solver
from accordant.inference.backward.walks import DeepWalks
from accordant.inference.ledger import reached, self_supporting
from accordant.inference.numeric.templates import Templates
from accordant.inference.sampling.evidence import Evidence
from accordant.inference.search import cti
from accordant.model.system import Action, Assertion, Property
from accordant.model.term import (
    Arithmetic,
    Implies,
    Not,
    Quantified,
    Term,
    Var,
    children,
    conjuncts,
    equal,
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

_FAILURES = 3
"""A claim is given up after so many of its cubes were, although no state refutes them."""

_CHOICES, _EFFORTS = 4, {2: 1, 5: 2, 12: 3, 30: 4}
"""The cubes compared for a CTI, and the effort to falsify a cube by the size of its subtree."""


class Search:
    """Looks for cubes that make the claims of a model inductive."""

    def __init__(
        self,
        templates: Templates,
        walks: DeepWalks,
        states: Iterable[Structure],
        deadline: Deadline,
        evidence: Evidence | None,
    ) -> None:
        model = self._model = templates.model
        self._walks, self._evidence, self._preimages = walks, evidence, Preimages(model)
        self._solver = Solver[Claim](model, self._preimages, deadline, lean=bool(evidence))
        self._samples = Samples(model, deadline, evidence)
        self._approximations = Approximations(templates, self._samples)
        self._guesses = Guesses(model, self._preimages)
        self._roots: list[Claim] = []
        self._goals: dict[Claim, dict[int, Term | None]] = {}
        self._cores: dict[_Step, list[Claim]] = {}
        self._dropped: set[Claim] = set()
        self._parents: dict[Claim, Claim] = {}
        self._failures, self._subtrees = Counter[Claim](), Counter[Claim]()
        self._learn(islice(states, 0, None, 4 if evidence else 1))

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
        interval = first = _SEARCHING * (6 if self._evidence else 1)
        while meter().done < start + _MOST_WORK:
            if meter().done > sampled + interval and len(self._samples.states) < _MOST_STATES:
                before = len(self._dropped)
                if self._evidence:
                    self._evidence.walk_on()
                    self._retest()
                else:
                    self._learn(self._walks.batch(_BATCH))
                interval = first if len(self._dropped) > before else 2 * interval
                sampled = meter().done
            needed = self._agenda() if self._evidence else self._needed()[::-1]
            if (step := next((one for claim in needed for one in self._open(claim)), None)) is None:
                return
            log(f"{len(needed)} invariants needed, {len(self._dropped)} dropped")
            found = self._check(step, self._live())
            is_new = self._subtrees[step[0]] == 1 and _brevity(step[0]) < -LONG
            if isinstance(found, list) or (is_new and self._spare(step[0], needed)):
                continue
            if found is None or step[1] == _INITIALLY or not self._block(*step, found):
                self._give_up(step[0])
        self._roots.clear()

    def _agenda(self) -> list[Claim]:
        """Withdraw unproved cubes that have lost their purpose; return the rest, shortest first."""
        while orphans := [
            cube
            for cube, parent in self._parents.items()
            if parent in self._dropped or not (self._open(parent) or cube in self._used(parent))
        ]:
            closed = {claim: self._used(claim) for claim in self._live() if not self._open(claim)}
            proved = self_supporting(closed, self._roots)
            for cube in orphans:
                del self._parents[cube]
                if cube not in proved and cube not in self._dropped:
                    self._withdraw(cube)
        groups = (reached([root], self._used) for root in self._roots if root not in self._dropped)
        return [claim for group in groups for claim in sorted(group, key=_brevity)[::-1]]

    def _withdraw(self, cube: Claim) -> None:
        self._dropped.add(cube)
        del self._goals[cube]  # so it may be proposed again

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
        self._dropped.discard(claim)
        self._solver.assume(claim, claim.formula)
        symbols = symbols_of(claim.formula)
        steps = (_INITIALLY, *(n for n, action in actions if action.changed & symbols))
        self._goals[claim] = dict.fromkeys(steps)
        if isinstance(claim, Property) and has_universal_premise(claim.formula):
            self._goals[claim] = {_COROLLARY: self._preimages.normal(claim.formula, False)}

    def _check(self, step: _Step, given: Iterable[Claim]) -> list[Claim] | Cti | None:
        claim, number = step
        if number == _INITIALLY:
            self._goals[claim][number], given = self._preimages.initially(claim.formula), ()
        if (goal := self._goals[claim][number]) is None:
            goal = self._preimages.of(claim.formula, self._model.actions[number])
            self._goals[claim][number] = goal
        usable = (c for c in given if not isinstance(c, Assertion))
        usable = (c for c in usable if isinstance(c, Cube) or number != _COROLLARY)
        found = self._solver.check(goal, [c for c in usable if _COROLLARY not in self._goals[c]])
        if isinstance(found, list):
            self._cores[step] = found
        return found

    def _block(self, claim: Claim, number: int, found: Cti) -> bool:
        """Exclude a CTI by a new cube, or refute its claim; return whether either is possible."""
        action = None if number == _COROLLARY else self._model.actions[number]
        if self._evidence:  # that a message is new says little, unless the claim denies it
            wanted = {None, *map(unsent, subterms(self._preimages.normal(claim.formula, False)))}
            found = Cti([x for x in found.literals if unsent(x) in wanted], (), found.holds)
        cube = self._choose(found, amount := self._preimages.amount(action))
        if not cube and action and isinstance(claim, Cube):
            preimage = self._approximations.literals(found, amount)
            if self._refute(claim, action, [*preimage]):
                return True
        is_exact = self._evidence and not any(map(denied, found.literals))
        if amount is None and not is_exact and (cube is None or self._is_doubtful(cube, action)):
            cube = self._choose(self._guesses.refined(found), None) or cube
        if cube is None:
            return False
        self._parents[cube] = claim
        self._add(cube)
        parents = self._parents
        chain: list[Claim] = reached([cube], lambda x: [parents[x]] if x in parents else [])
        if self._evidence:
            self._subtrees.update(chain)
            long = (x for x in chain[::-1] if isinstance(x, Cube) and len(x.literals) > LONG)
            due = ((x, effort) for x in long if (effort := _EFFORTS.get(self._subtrees[x])))
            if any(self._evidence.falsify(as_query(x.literals), effort) for x, effort in due):
                self._retest()
        elif len(chain) > _DEPTH + 1:  # as when it counts down from a large number
            self._dropped.update(chain[:-1])
            self._give_up(chain[-2])
        return True

    def _choose(self, found: Cti, amount: Var | None) -> Cube | None:
        """Return the cheapest cube; with evidence, the one that the fewest actions break."""
        if not self._evidence:
            return next(self._cubes(found, amount), None)
        best, least = None, (len(self._model.actions) + 2, 0)
        for cube in self._choices(found):
            self._add(cube)
            answers = (self._check(step, self._live()) for step in self._open(cube))
            failures = islice((x for x in answers if not isinstance(x, list)), least[0] + 1)
            if (merit := (len([*failures]), len(cube.literals))) < least:
                best, least = cube, merit
            self._withdraw(cube)
            if least[0] <= 1:
                break
        return best

    def _choices(self, found: Cti) -> Iterator[Cube]:
        """Yield the cheapest cubes, then shorter ones for the CTI's case of some `a <= b`."""
        lengths = []
        for cube in islice(self._cubes(found, None), _CHOICES):
            lengths.append(len(cube.literals))
            yield cube
        for x in found.literals if min(lengths, default=0) > LONG + 1 else ():
            if type(x) is Not and is_inequality(x):
                case = same if found.holds(same := equal(*children(x.operand))) else Not(same)
                split = self._cubes(Cti([*found.literals, case], (), found.holds), None)
                yield from (cube for cube in islice(split, 1) if len(cube.literals) < min(lengths))

    def _cubes(self, found: Cti, amount: Var | None) -> Iterator[Cube]:
        return self._approximations.of(self._approximations.literals(found, amount), self._goals)

    def _retest(self) -> None:
        cubes = (claim for claim in self._live() if isinstance(claim, Cube))
        self._dropped.update(c for c in cubes if self._samples.witness(c.literals) is not None)

    def _is_doubtful(self, cube: Cube, action: Action | None) -> bool:
        """Whether the pre-images of a cube are likely to grow for ever."""
        is_shifted = any(type(x) is Arithmetic for one in cube.literals for x in subterms(one))
        is_long = action is None and len(cube.literals) >= LONG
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
        for cube in (claim for claim in self._live() if isinstance(claim, Cube)):
            if any(self._samples.matches(cube.literals, new)):
                self._dropped.add(cube)

    def _give_up(self, claim: Claim) -> None:
        self._dropped.add(claim)
        if (parent := self._parents.get(claim)) is not None:
            self._failures[parent] += 1
            if self._failures[parent] == _FAILURES and (not self._evidence or type(parent) is Cube):
                self._give_up(parent)

    def _live(self) -> list[Claim]:
        return [claim for claim in self._goals if claim not in self._dropped]

    def _open(self, claim: Claim) -> list[_Step]:
        return [(claim, n) for n in self._goals[claim] if not self._is_done((claim, n))]

    def _is_done(self, step: _Step) -> bool:
        return step in self._cores and self._dropped.isdisjoint(self._cores[step])

    def _used(self, claim: Claim) -> list[Claim]:
        steps = filter(self._is_done, ((claim, number) for number in self._goals[claim]))
        return [*dict.fromkeys(other for step in steps for other in self._cores[step])]

    def _needed(self) -> list[Claim]:
        return reached((claim for claim in self._roots if claim not in self._dropped), self._used)

    def _spare(self, cube: Claim, claims: Iterable[Claim]) -> bool:
        """Prove the steps that use a cube from some other claims; return whether all are."""
        others = [claim for claim in claims if claim != cube]
        steps = ((claim, number) for claim in others for number in self._goals[claim])
        users = [step for step in steps if cube in self._cores.get(step, ())]
        return all(isinstance(self._check(step, others), list) for step in users)

    def argument(self) -> dict[cti.Claim, list[cti.Claim]]:
        """Return few claims that seem inductive together, each with those that it depends on."""
        for cube in sorted((c for c in self._needed() if isinstance(c, Cube)), key=_brevity):
            self._spare(cube, self._needed())

        def stated(claim: Claim) -> Sequence[cti.Claim]:
            return self._approximations.lemmas(claim) if isinstance(claim, Cube) else [claim]

        texts = {claim: stated(claim) for claim in self._needed()}
        return {
            one: [other for used in self._used(claim) for other in texts[used]]
            for claim, some in texts.items()
            for one in some
        }


def _brevity(claim: Claim) -> int:
    return -len(claim.literals) if isinstance(claim, Cube) else 0


def has_universal_premise(formula: Term) -> bool:
    """Whether a property speaks only of some states, such as those where two replicas agree.

    It says nothing of the state before the step that makes them agree, so the lemmas must imply it.
    """
    premises = (part.left for part in subterms(formula) if isinstance(part, Implies))
    parts = (part for premise in premises for part in conjuncts(premise))
    return any(isinstance(part, Quantified) and part.kind == "forall" for part in parts)
