"""The search for executions that violate a claim: novelty search, and last the solver.

Novelty search (`novelty/`) takes random steps on real values. The solver (`small_instance/`) only
adds the bugs that need one exact integer, and stands in where there is no C compiler. Neither is
exhaustive; that is left to `explore`. Every execution is replayed in the evaluator, which must
agree on each step and on the violation.
"""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from itertools import accumulate
from math import inf
from typing import Final, NamedTuple

from msgspec.structs import replace

from accordant.deadline import Deadline, allowance
from accordant.finite.domains import has_computed_values
from accordant.heuristics import heuristic
from accordant.model.claims import assertions_of
from accordant.model.system import Model
from accordant.model.term import size_of
from accordant.modelcheck.bugs.executions import Found
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.executions import is_broken, preferring_armed, with_armed_timers
from accordant.modelcheck.instances import Needs, claim_needs, search_scopes
from accordant.modelcheck.sizes import Scope
from accordant.verdict import DeepBound, NotReached, Reachable
lazy from accordant.modelcheck.small_instance import SymbolicSearch

EARLY_STEPS: Final = 400_000
"""Most bugs are found within so many steps, which take about a second."""

_SMALL: Final = 300
"""A spec whose code has fewer terms, about 40 lines, has no deep bug and is soon proved."""

_SLOWEST: Final = 5e-6
"""The most work that is allowed for a step, on average."""

_LEAST: Final = 0.1
"""The work that is allowed for any number of steps."""

_SOLVER: Final = 6.0
"""The most work of the solver."""

_ARMED: Final = 0.6
"""The least work for finding a violation again with armed timers, which has to compile too."""

_BRIEF_SOLVING: Final = 0.5
"""The solver's work for the steps of tasks that no other search has taken."""

_WALKING: Final = 2.0
"""With integers, the work of looking for enabled actions before the solver does."""

_RANDOM: Final = "random executions"


class Steps(NamedTuple):
    """How many steps come `first`, how many `before_inference`, and how many in `all`."""

    first: int
    before_inference: int
    all: float


def steps_for(model: Model) -> Steps:
    """Return the steps of a search. For the first ones of a small spec, nothing is compiled."""
    terms = (t for one in model.actions for t in (one.guard, *(u.value for u in one.updates)))
    if all(size < _SMALL for size in accumulate(map(size_of, terms))):
        return Steps(1_000, EARLY_STEPS, 1_500_000)
    return Steps(EARLY_STEPS, 3_000_000, inf)


def work_of_steps(steps: float) -> float:
    """Return the work after which some steps are given up, as when they are not compiled."""
    return max(_LEAST, _SLOWEST * steps)


def claim_names(model: Model) -> list[str]:
    """Return the names of all that an execution can violate."""
    return [*dict.fromkeys(claim.name for claim in (*model.properties, *assertions_of(model)))]


@dataclass(frozen=True, slots=True)
class SearchOptions:
    """How far a search goes: the work of so many `seconds` for a question, `layers` at most.

    `seed`: of novelty search. `sizes`: those that are fixed there.
    """

    seconds: float = 20.0
    layers: int = 16
    seed: int = 0
    sizes: Mapping[str, int] = field(default_factory=dict)


class ViolationSearch:
    """A search over the executions of one model. Each question continues the one before.

    All questions raise `ReplayError` if the evaluator does not agree with an engine.
    """

    def __init__(
        self,
        model: Model,
        options: SearchOptions | None = None,
        hints: Iterable[Needs] = (),
        begun: NoveltySearch | None = None,
    ) -> None:
        """`hints`: sizes that a bug needs. `begun`: continued if it is of this very model."""
        self.model = model
        self.options = options or SearchOptions()
        self._hints = tuple(hints)
        if begun is None or begun.model is not model:
            begun = NoveltySearch(model, self._hints, self.options.seed, self.options.sizes)
        self.novelty = begun
        self._has_solved = self._has_failed = False

    @cached_property
    def _ranks(self) -> dict[Scope, int]:
        ranks: dict[Scope, int] = {}
        needs = [*claim_needs(self.model).values(), *self._hints]
        for rank, scope in search_scopes(self.model, needs):
            ranks.setdefault(scope, rank)
        return ranks

    @property
    def scopes(self) -> tuple[Scope, ...]:
        """The instances of the solver."""
        return tuple(self._ranks)

    @cached_property
    def _bounded(self) -> SymbolicSearch:
        return SymbolicSearch(self.model, self._ranks, self.options.layers)

    # --- violations ---------------------------------------------------------------------------

    def find_violation(
        self, name: str | None = None, work: float | None = None
    ) -> Reachable | NotReached:
        """Look for an execution that violates the property or assertion `name`, or any if None.

        `work` is for this question, if not what the options say.
        """
        names = claim_names(self.model) if name is None else [name]
        found = self.violation(names, self.options.seconds if work is None else work)
        return found or self.not_reached(name)

    def violation(self, names: Collection[str], work: float) -> Reachable | None:
        """Return an execution that violates one of some claims, if so much work finds one."""
        deadline, steps = allowance(work), self.novelty.steps + steps_for(self.model).all
        found = self.find(names, work - self.solver_work(work), steps)
        return self.shown(found) if found else self.solved(names, deadline.work_left)

    def find(self, names: Collection[str], work: float, steps: float = inf) -> Found | None:
        """Take random steps, until there are so many in all, or the work is done."""
        with heuristic("novelty search"):
            return self.novelty.find(names, work, steps)
        self._has_failed = True
        return None

    def shown(self, found: Found) -> Reachable:
        """Return a short execution with a violation. That takes no longer than finding it has."""
        with heuristic("the shortening of a counterexample"):
            work = self.novelty.work
            return replace(self._with_armed_timers(self.novelty.shown(found)), work=work)
        return self.unshortened(found)

    def unshortened(self, found: Found) -> Reachable:
        """Return the execution at once, in case the run ends before it is `shown`."""
        return replace(self.novelty.in_model(found)[1], bound="shorter ones may exist")

    def solver_work(self, work: float) -> float:
        """Return how much of some work is kept for the solver."""
        stands_in = self._has_failed or self.novelty.obstacle is not None
        return min(_SOLVER, work / 4) if stands_in or has_computed_values(self.model) else 0.0

    def solved(self, names: Collection[str], work: float) -> Reachable | None:
        """Ask the solver for a violation, if it can find what random steps miss."""
        if not self.solver_work(work):
            return None
        deadline, self._has_solved = allowance(min(_SOLVER, work)), True
        asked = [name for name in names if name not in self.novelty.invariants] or [*names]
        with heuristic("bounded model checking"):
            for done, name in enumerate(asked):
                share = deadline.after_work(deadline.work_left / (len(asked) - done))
                found = self._bounded.violation(name, share)
                if found is not None and is_broken(self.model, name, found.trace):
                    return self._with_armed_timers(found)
        return None

    def _with_armed_timers(self, found: Reachable) -> Reachable:
        def search() -> Reachable | NotReached:
            armed = ViolationSearch(with_armed_timers(self.model), self.options, self._hints)
            return armed.find_violation(found.name, max(_ARMED, self.novelty.work))

        return preferring_armed(self.model, found, search)

    def not_reached(self, name: str | None, deep: DeepBound | None = None) -> NotReached:
        """Return how far the search for a violation has come. `deep`: with that of other seeds."""
        deep = deep or self.novelty.bound
        if self._has_solved and (words := self._bounded.describe(name)):
            return NotReached(f"{words}, and {_RANDOM}", deep)
        return NotReached(_RANDOM if deep else "nothing was searched within the time limit", deep)

    # --- what can happen ----------------------------------------------------------------------

    def has_initial_state(self, scope: Scope, deadline: Deadline) -> bool:
        """Return whether the scope has an initial state that satisfies the axioms."""
        return self._bounded.has_initial_state(scope, deadline)

    def find_enabled(
        self, work: float | None = None, known: frozenset[str] = frozenset()
    ) -> tuple[frozenset[str], str]:
        """Return the names of the actions seen enabled, and in words how far it looked.

        Those that are `known` to be are among them without a search.
        """
        deadline = allowance(self.options.seconds if work is None else work)
        missing = {action.name for action in self.model.actions if not action.skips} - known
        walking = _WALKING if has_computed_values(self.model) else deadline.work_left
        seen = self.novelty.actions(frozenset(missing), min(deadline.work_left / 2, walking))
        missing -= seen
        if all(self.model.resumes(a) for a in self.model.actions if a.name in missing):
            # The later steps of tasks lie deeper than the solver gets in a spec of any size.
            deadline = deadline.after_work(_BRIEF_SOLVING)
        taken, words = self._bounded.enabled(missing, deadline) if missing else (set[str](), "")
        return known | seen | taken, "; ".join(filter(None, (_RANDOM, words)))
