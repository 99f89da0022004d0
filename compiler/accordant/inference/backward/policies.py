"""The choices of the backward search that depend on how good its samples are.

With few samples, many false cubes survive. `FewSamples` takes the first cube that they allow, and
relies on backtracking. With compiled samples few false cubes survive, and the danger is a cube that
is true only for a deep reason. `CompiledSamples` keeps cubes close to their pre-images, and proves
the simplest ones first.
"""

from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import islice

from accordant.deadline import Deadline
from accordant.finite.domains import Structure
from accordant.inference.backward.argument import Argument, Claim, longest_first
from accordant.inference.backward.cubes import LONG, Approximations, Cube
from accordant.inference.backward.formulas import Preimages, denied, is_inequality, unsent
from accordant.inference.backward.samples import Samples, as_query
from accordant.inference.backward.solver import Cti, Solver
from accordant.inference.backward.walks import DeepWalks
from accordant.inference.numeric import Templates
from accordant.inference.sampling import Evidence
from accordant.model.term import Not, Var, children, equal, subterms
from accordant.prove.lemmas import reached, self_supporting

_BATCH = 0.75
"""The work for new walks from initial states."""

_DEPTH = 25
"""The length of a chain of cubes that is taken to diverge."""

_CHOICES = 4
"""The number of cubes that are compared for a CTI."""

_EFFORTS = {2: 1, 5: 2, 12: 3, 30: 4}
"""The effort to falsify a cube, when its subtree reaches each of these sizes."""


class Policy(ABC):
    """The samples of a search, its argument, and how it chooses cubes and obligations."""

    interval: float
    """The work of the search until it first takes more samples."""

    assumes_at_once: bool
    """Whether the given lemmas are hypotheses from the start, or only once a proof needs them."""

    def __init__(
        self, templates: Templates, walks: DeepWalks, deadline: Deadline, evidence: Evidence | None
    ) -> None:
        self.model = templates.model
        self.walks = walks
        self.preimages = Preimages(self.model)
        solver = Solver[Claim](self.model, self.preimages, deadline, lean=evidence is not None)
        self.argument = Argument(self.model, self.preimages, solver)
        self.samples = Samples(self.model, deadline, evidence)
        self.approximations = Approximations(templates, self.samples)

    def learn(self, structures: Iterable[Structure]) -> None:
        """Add samples, and drop the cubes that they refute."""
        new = [*map(self.samples.state, structures)]
        self.samples.states += new
        for cube in self.argument.cubes():
            if any(self.samples.matches(cube.literals, new)):
                self.argument.dropped.add(cube)

    def _cubes(self, found: Cti, amount: Var | None) -> Iterator[Cube]:
        literals = self.approximations.literals(found, amount)
        return self.approximations.of(literals, self.argument.proposed)

    @abstractmethod
    def sample_more(self) -> None:
        """Take more samples, and drop the cubes that they refute."""

    @abstractmethod
    def agenda(self) -> list[Claim]:
        """Return the claims that are needed, in the order in which to prove them."""

    @abstractmethod
    def relevant(self, found: Cti, claim: Claim) -> Cti:
        """Return the part of a claim's CTI from which cubes are made."""

    @abstractmethod
    def choose(self, found: Cti, amount: Var | None) -> Cube | None:
        """Return a new cube that excludes a CTI. `amount` is the time that passes in its step."""

    @abstractmethod
    def may_guess(self, found: Cti) -> bool:
        """Whether a cube may have literals that are not in the pre-image."""

    @abstractmethod
    def added(self, cube: Cube) -> Claim | None:
        """Take note of a new cube. Return a claim that it shows to be hopeless, if there is one."""

    @abstractmethod
    def is_worth_sparing(self, claim: Claim) -> bool:
        """Whether to try to do without a claim that has a CTI, before adding a cube for it."""

    @abstractmethod
    def may_give_up(self, claim: Claim) -> bool:
        """Whether a claim is given up when several of its cubes were."""


class FewSamples(Policy):
    """The policy for samples from the evaluator in Python, which suits any model."""

    interval = 1.0
    assumes_at_once = True

    def __init__(
        self,
        templates: Templates,
        walks: DeepWalks,
        states: Iterable[Structure],
        deadline: Deadline,
    ) -> None:
        super().__init__(templates, walks, deadline, None)
        self.learn(states)

    def sample_more(self) -> None:
        """See `Policy`."""
        self.learn(self.walks.batch(_BATCH))

    def agenda(self) -> list[Claim]:
        """Return the needed claims, with those that are farthest from the roots first."""
        return self.argument.needed()[::-1]

    def relevant(self, found: Cti, claim: Claim) -> Cti:
        """Return all of it."""
        return found

    def choose(self, found: Cti, amount: Var | None) -> Cube | None:
        """Return the cheapest cube."""
        return next(self._cubes(found, amount), None)

    def may_guess(self, found: Cti) -> bool:
        """Always."""
        return True

    def added(self, cube: Cube) -> Claim | None:
        """Drop a chain that diverges, as when it counts down from a large number."""
        ancestry = self.argument.ancestry(cube)
        if len(ancestry) <= _DEPTH + 1:
            return None
        self.argument.dropped.update(ancestry[:-1])
        return ancestry[-2]

    def is_worth_sparing(self, claim: Claim) -> bool:
        """Never."""
        return False

    def may_give_up(self, claim: Claim) -> bool:
        """Always."""
        return True


class CompiledSamples(Policy):
    """The policy for a finite model whose instances are compiled and sampled in C."""

    interval = 6.0
    assumes_at_once = False  # their rows would lead the cubes away from the pre-images

    def __init__(
        self,
        templates: Templates,
        walks: DeepWalks,
        states: Iterable[Structure],
        deadline: Deadline,
        evidence: Evidence,
    ) -> None:
        super().__init__(templates, walks, deadline, evidence)
        self._evidence = evidence
        self._subtrees = Counter[Claim]()
        """The number of cubes that were added for each claim, at any depth, including itself."""
        self.learn(islice(states, 0, None, 4))

    def sample_more(self) -> None:
        """See `Policy`."""
        self._evidence.walk_on()
        self._retest()

    def _retest(self) -> None:
        for cube in self.argument.cubes():
            if self.samples.witness(cube.literals) is not None:
                self.argument.dropped.add(cube)

    def agenda(self) -> list[Claim]:
        """Withdraw unproved cubes that have lost their purpose; return the rest, shortest first."""
        argument = self.argument
        while orphans := self._orphans():
            closed = {one: argument.used(one) for one in argument.live() if not argument.open(one)}
            proved = self_supporting(closed, argument.roots)
            for cube in orphans:
                del argument.parents[cube]
                if cube not in proved and cube not in argument.dropped:
                    argument.withdraw(cube)
        roots = (root for root in argument.roots if root not in argument.dropped)
        groups = (reached([root], argument.used) for root in roots)
        return [claim for group in groups for claim in longest_first(group)[::-1]]

    def _orphans(self) -> list[Claim]:
        """Return the cubes whose parent is dropped, or proved without them."""
        argument = self.argument
        return [
            cube
            for cube, parent in argument.parents.items()
            if parent in argument.dropped
            or not (argument.open(parent) or cube in argument.used(parent))
        ]

    def relevant(self, found: Cti, claim: Claim) -> Cti:
        """Leave out that a message is new. That says little, unless the claim denies it."""
        violation = self.preimages.normal(claim.formula, False)
        wanted = {None, *map(unsent, subterms(violation))}
        return Cti([one for one in found.literals if unsent(one) in wanted], (), found.holds)

    def choose(self, found: Cti, amount: Var | None) -> Cube | None:
        """Return the cube that the fewest actions break, and among those the shortest."""
        argument = self.argument
        best = None
        fewest = len(self.model.actions) + 2
        for cube in self._choices(found):
            argument.add(cube)
            answers = (argument.check(one, argument.live()) for one in argument.open(cube))
            failures = (answer for answer in answers if not isinstance(answer, list))
            count = len([*islice(failures, fewest + 1)])
            is_shorter = best is not None and len(cube.literals) < len(best.literals)
            if count < fewest or (count == fewest and is_shorter):
                best = cube
                fewest = count
            argument.withdraw(cube)
            if fewest <= 1:
                break
        return best

    def _choices(self, found: Cti) -> Iterator[Cube]:
        """Yield the cheapest cubes, then shorter ones for the CTI's case of some `a <= b`."""
        lengths = []
        for cube in islice(self._cubes(found, None), _CHOICES):
            lengths.append(len(cube.literals))
            yield cube
        shortest = min(lengths, default=0)
        if shortest <= LONG + 1:
            return
        for literal in found.literals:
            if type(literal) is Not and is_inequality(literal):
                same = equal(*children(literal.operand))
                case = same if found.holds(same) else Not(same)
                split = self._cubes(Cti([*found.literals, case], (), found.holds), None)
                yield from (cube for cube in islice(split, 1) if len(cube.literals) < shortest)

    def may_guess(self, found: Cti) -> bool:
        """Only if the pre-image denies that something exists, which no cube states exactly."""
        return any(map(denied, found.literals))

    def added(self, cube: Cube) -> Claim | None:
        """Try harder to falsify the long cubes whose proofs keep growing."""
        ancestry = self.argument.ancestry(cube)
        self._subtrees.update(ancestry)
        for claim in reversed(ancestry):
            effort = _EFFORTS.get(self._subtrees[claim])
            if not (effort and isinstance(claim, Cube) and len(claim.literals) > LONG):
                continue
            if self._evidence.falsify(as_query(claim.literals), effort):
                self._retest()
                break
        return None

    def is_worth_sparing(self, claim: Claim) -> bool:
        """Whether it is a long cube for which nothing was added yet."""
        is_long = isinstance(claim, Cube) and len(claim.literals) > LONG
        return is_long and self._subtrees[claim] == 1

    def may_give_up(self, claim: Claim) -> bool:
        """Only a cube."""
        return isinstance(claim, Cube)
