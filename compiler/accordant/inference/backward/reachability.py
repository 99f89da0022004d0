"""Backward reachability with approximations (BRAB), as in Cubicle.

Each claim must be preserved by each action, given all others. Where a step breaks one, the
pre-image of the violation is approximated by a cube that no sample satisfies, and that cube becomes
a claim too. If a sample lies in the pre-image, the step is taken from there: the new state refutes
the claim, and the search backtracks to the claims that used it.

A `Policy` makes the choices that depend on the kind of samples.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from itertools import islice

from accordant.deadline import meter
from accordant.inference.backward.argument import Claim, InOneState, Obligation, longest_first
from accordant.inference.backward.certificates import certificates
from accordant.inference.backward.cubes import LONG, Cube
from accordant.inference.backward.formulas import denied, skolemized
from accordant.inference.backward.guesses import Guesses
from accordant.inference.backward.policies import Policy
from accordant.inference.backward.solver import Cti
from accordant.inference.language import Lemma
from accordant.inference.search import cti
from accordant.model.formulas.forms import numbered
from accordant.model.system import Action, Assertion, Property
from accordant.model.term import Arithmetic, Term, conjuncts, subterms

_WITNESSES = 12
"""The samples in a pre-image from which the step is tried."""

_DETOUR = 0.05
"""The work for walks from a state that has refuted a cube."""

_MOST_WORK = 60.0
"""The work after which the search is taken to diverge."""

_MOST_STATES = 30_000
"""The number of samples beyond which there are no new walks from initial states."""

_FAILURES = 3
"""A claim is given up after so many of its cubes were, although no state refutes them."""


class BackwardSearch:
    """Looks for cubes that make the claims of a model inductive."""

    def __init__(self, policy: Policy) -> None:
        self._policy = policy
        self._argument = policy.argument
        self._guesses = Guesses(policy.model, policy.preimages)
        self._failures = Counter[Claim]()
        self._given: dict[Claim, Lemma] = {}

    def start_from(self, lemmas: Iterable[Lemma]) -> None:
        """Offer some likely lemmas. Like any cube, each is proved only if a proof uses it."""
        policy = self._policy
        for lemma in lemmas:
            violation = policy.preimages.normal(lemma.formula, False)
            literals = conjuncts(skolemized(violation, numbered("given ")))
            if policy.samples.unguarded(literals) or policy.samples.witness(literals) is not None:
                continue
            cube = Cube.of(literals)
            self._given[cube] = lemma
            self._argument.add(cube)
            if not policy.assumes_at_once:
                self._argument.reserve.add(cube)

    def run(self, claims: Iterable[Property | Assertion], log: Callable[[str], None]) -> None:
        """Continue until each of some claims is inductive or given up. Raises `OutOfTime`."""
        policy = self._policy
        argument = self._argument
        self._begin(claims)
        sampled = start = meter().done
        interval = policy.interval
        while meter().done < start + _MOST_WORK:
            if meter().done > sampled + interval and len(policy.samples.states) < _MOST_STATES:
                before = len(argument.dropped)
                policy.sample_more()
                interval = policy.interval if len(argument.dropped) > before else 2 * interval
                sampled = meter().done
            needed = policy.agenda()
            obligation = next((one for claim in needed for one in argument.open(claim)), None)
            if obligation is None:
                return
            log(f"{len(needed)} invariants needed, {len(argument.dropped)} dropped")
            self._discharge(obligation, needed)
        argument.roots.clear()

    def _begin(self, claims: Iterable[Property | Assertion]) -> None:
        policy = self._policy
        self._argument.roots += claims
        for claim in self._argument.roots:
            self._argument.add(claim)
        for candidates in certificates(policy.model, policy.preimages):
            cubes = (Cube.of(one) for one in candidates if policy.samples.witness(one) is None)
            for cube in islice(filter(policy.approximations.lemmas, cubes), 1):
                self._argument.add(cube)

    def _discharge(self, obligation: Obligation, needed: Sequence[Claim]) -> None:
        """Prove an obligation, or add a cube for it, or drop its claim."""
        claim = obligation.claim
        found = self._argument.check(obligation, self._argument.live())
        if isinstance(found, list):
            return
        if found is not None and self._argument.prove_with_reserve(obligation, found):
            return
        if self._policy.is_worth_sparing(claim) and self._argument.spare(claim, needed):
            return
        is_initial = obligation.step is InOneState.INITIALLY
        if found is None or is_initial or not self._block(obligation, found):
            self._give_up(claim)

    def _block(self, obligation: Obligation, found: Cti) -> bool:
        """Exclude a CTI by a new cube, or refute its claim; return whether either is possible."""
        policy = self._policy
        claim = obligation.claim
        action = self._argument.action(obligation)
        amount = policy.preimages.amount(action)
        found = policy.relevant(found, claim)
        cube = policy.choose(found, amount)
        if cube is None and action is not None and isinstance(claim, Cube):
            preimage = policy.approximations.literals(found, amount)
            if self._refute(claim, action, [*preimage]):
                return True
        may_guess = amount is None and policy.may_guess(found)
        if may_guess and (cube is None or self._is_doubtful(cube, action)):
            cube = policy.choose(self._guesses.refined(found), None) or cube
        if cube is None:
            return False
        self._argument.parents[cube] = claim
        self._argument.add(cube)
        if (hopeless := policy.added(cube)) is not None:
            self._give_up(hopeless)
        return True

    def _is_doubtful(self, cube: Cube, action: Action | None) -> bool:
        """Whether the pre-images of a cube are likely to grow for ever."""
        is_shifted = any(type(x) is Arithmetic for one in cube.literals for x in subterms(one))
        if is_shifted and not self._policy.model.clocks:
            return True
        return (action is None and len(cube.literals) >= LONG) or any(map(denied, cube.literals))

    def _refute(self, cube: Cube, action: Action, preimage: Sequence[Term]) -> bool:
        """Take a step from the samples in a pre-image; return whether it refutes the cube."""
        samples = self._policy.samples
        walks = self._policy.walks
        numbers = (number for number, _ in samples.matches(preimage, samples.states))
        for number in dict.fromkeys(islice(numbers, _WITNESSES)):
            after = [*walks.successors(samples.states[number][0], action)]
            for index, _ in samples.matches(cube.literals, [*map(samples.state, after)]):
                self._policy.learn([after[index], *walks.batch(_DETOUR, after[index])])
                return True
        return False

    def _give_up(self, claim: Claim) -> None:
        self._argument.dropped.add(claim)
        if (parent := self._argument.parents.get(claim)) is not None:
            self._failures[parent] += 1
            if self._failures[parent] == _FAILURES and self._policy.may_give_up(parent):
                self._give_up(parent)

    def argument(self) -> dict[cti.Claim, list[cti.Claim]]:
        """Return few claims that seem inductive together, each with those that it depends on."""
        argument = self._argument
        for cube in longest_first(one for one in argument.needed() if isinstance(one, Cube)):
            argument.spare(cube, argument.needed())

        def stated(claim: Claim) -> Sequence[cti.Claim]:
            if claim in self._given:
                return [self._given[claim]]
            return self._policy.approximations.lemmas(claim) if isinstance(claim, Cube) else [claim]

        texts = {claim: stated(claim) for claim in argument.needed()}
        return {
            one: [other for used in argument.used(claim) for other in texts[used]]
            for claim, some in texts.items()
            for one in some
        }
