"""The portfolio of searches for executions that violate a claim.

Four engines take turns by their work (see `turns`): novelty search on real values and all runs
within a budget (`novelty/`), breadth-first search of small instances (`explicit/reachability.py`),
and bounded model checking (`bmc/`). The solver starts last, unless the model has integers, of which
a bug may need one exact value.

The first execution that an exhaustive search finds is a shortest one of its instance. Any other one
is shown only if breadth-first search and the solver do not soon find one as short.
`Reachable.bound` says what is known of an execution's length. Every execution is replayed in the
evaluator, which must agree on each step and on the violation.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from functools import cached_property
from weakref import finalize

from msgspec.structs import replace

from accordant.deadline import Deadline, allowance, spend
from accordant.finite.domains.clock_taint import has_ticks
from accordant.finite.domains.integers import has_computed_values, with_own_integers
from accordant.heuristics import heuristic
from accordant.model.system import Model, Ticked
from accordant.model.term import INT
from accordant.modelcheck.armed import preferring_armed, with_armed_timers
from accordant.modelcheck.explicit.reachability import Sweep
from accordant.modelcheck.handlers import marked
from accordant.modelcheck.instances.enumeration import (
    search_scopes,
    sweep_scopes,
    with_fewer_voters,
)
from accordant.modelcheck.instances.needs import Needs, claim_needs
from accordant.modelcheck.instances.scope import (
    Scope,
    has_several_nodes,
)
from accordant.modelcheck.novelty.budgets import deep_work, has_wide_states, outgrows_instances
from accordant.modelcheck.novelty.search import NoveltySearch
from accordant.modelcheck.replay import is_broken
from accordant.modelcheck.untimed import claims, retimed, simplified
from accordant.turns import Share, Turns, interleave
from accordant.verdict import DeepBound, NotReached, Reachable, Step
lazy from accordant.modelcheck.bmc.symbolic_search import SymbolicSearch
lazy from accordant.modelcheck.novelty.all_runs import AllRuns

_BRIEF_SOLVING = 0.5
"""The solver's work for the steps of tasks that no other search has taken."""

_FIRST = 1.0
"""The work of a turn of novelty search. Most of what it can find is found in the first."""

_TURN, _LONGEST_TURN = 2.0, 8.0
"""The work of the first turn in small instances, and of the later ones at most."""

_SOLVER_TURN = 3.0
"""The work of the solver's first turn. Most of what it can find is found by then."""

_OTHERS = 0.25
"""The work of a first look for the other claims, once one is violated."""

_LEAST = 0.01
"""The work that a turn counts at least."""

_NOVELTY, _SWEEP, _SOLVER, _RUNS, _WIDE_RUNS = 0.65, 0.2, 0.13, 0.04, 0.2
"""The engines' shares of the work. The last is that of all runs where bit vectors hold little."""

_BOUNDED = 0.4
"""The factor on the shares of small instances and of the solver, if these hide most bugs."""

_SOLVER_START = 5.0
"""When the solver begins; see `Share`."""

_INVARIANT = 0.05
"""The share of an invariant, relative to that of another claim, for whose sake it is there."""

_SHORTER = 4.0
"""The work of each search for a shorter execution than the first one."""

_COMPILATION = 0.03
"""The work of compiling an instance, for each action. With less, no shorter execution is sought."""

_ROUNDED = 24
"""The most steps that the solver is given to round. On more, it can take minutes that count as no
work. Novelty search rounds its ticks too, but never changes a clock's start or rate."""

_FEW_STEPS = 12
"""A longer execution with integers that no small instance has is hardly shortened in one."""

_RANDOM = "random executions"

_UNSEARCHED = "nothing was searched within the time limit"

_ENDS = "the only one found violates it only because a finite instance lacks further values or sets"


@dataclass(frozen=True, slots=True)
class SearchOptions:
    """How far a search goes: the work of so many `seconds` for a question, `layers` at most.

    `shorter`: the work of each search for a shorter execution, if not the usual ones. `seed`: of
    novelty search. `compiles`: whether the exhaustive engines in C get turns.
    `endless`: whether novelty search continues when all small instances are finished.
    `unsearched`: what a report says if no engine has had a turn. `sizes`: those that are fixed in
    the deep search.
    """

    seconds: float = 20.0
    layers: int = 16
    shorter: float | None = None
    seed: int = 0
    compiles: bool = True
    endless: bool = False
    unsearched: str = ""
    sizes: Mapping[str, int] = field(default_factory=dict)


class Search:
    """A search over the executions of one model; all questions share its unrollings."""

    def __init__(
        self,
        model: Model,
        options: SearchOptions | None = None,
        hints: Iterable[Needs] = (),
        begun: NoveltySearch | Search | None = None,
    ) -> None:
        """`hints`: the sizes of counterexamples to induction.

        `begun`: a search to continue, if it is one of this very model.
        """
        self.model = model
        self.options = options or SearchOptions()
        self._shorter = self.options.shorter or _SHORTER
        ranks: dict[Scope, int] = {}
        hints = tuple(hints)
        needs = [*claim_needs(model).values(), *hints]
        for rank, scope in search_scopes(model, needs):
            ranks.setdefault(scope, rank)
        self._ranks, self._needs = ranks, needs
        self.scopes = tuple(ranks)
        if begun is None or begun.model is not model:
            begun = NoveltySearch(model, hints, self.options.seed, self.options.sizes)
        self._begun = begun  # a search closes its sweep when it is collected
        planned = tuple(sweep_scopes(model, self.scopes))
        if isinstance(begun, Search):
            self.novelty: NoveltySearch = begun.novelty
            self.sweep: Sweep = begun.sweep
            self.sweep.agenda.extend(planned)
        else:
            self.novelty = begun
            self.sweep = Sweep(simplified(model, claims(model)), planned)
            finalize(self, self.sweep.close)  # its suspended searches form a cycle with it
        self.novelty.take_hints(hints)
        self._looked = self.novelty.work
        self._runs: AllRuns | None = None
        self.on_violation: Callable[[], object] = lambda: None
        """Called when there is a random execution, before the search for a shorter one."""
        self._solved: dict[str | None, bool] = {}
        """The claims that the solver has finished, and whether it found no execution at all."""

    @cached_property
    def _bounded(self) -> SymbolicSearch:
        return SymbolicSearch(self.model, self._ranks, self.options.layers)

    @cached_property
    def _armed(self) -> Search:
        return Search(with_armed_timers(self.model), self.options, self._needs)

    # --- violations -----------------------------------------------------------------------

    def shallow_violations(self, names: Collection[str], work: float) -> Iterator[Reachable]:
        """Yield a short execution for each claim that a short novelty search violates.

        Invariants are there for the sake of other claims. So they come last, and their violation
        does not end the search.
        """
        invariants = self.novelty.invariants
        met: dict[str, Reachable] = {}
        for found in self.novelty.violations(names, work):
            met[found.name] = found
            if found.name not in invariants:
                others = [name for name in names if name not in met]
                more = self.novelty.violations(others, min(work, _OTHERS))
                met |= {other.name: other for other in more}
                break
        deadline = allowance(self._shorter)
        for name in sorted(met, key=lambda name: name in invariants):
            shortest = self._shortened(met[name], name, deadline)
            yield self._with_armed_timers(shortest, self._shorter)

    def deep_violations(self, names: Collection[str], work: float) -> Iterator[Reachable]:
        """Yield an execution for each claim that novelty search violates."""
        wanted = [name for name in names if name not in self.novelty.invariants] or [*names]
        met: list[Reachable] = []
        while wanted and (found := self._novel(wanted, _OTHERS if met else work)):
            met.append(found)
            wanted.remove(found.name)
        deadline = allowance(self._shorter)
        for found in met:
            shortest = self._shortened(found, found.name, deadline)
            yield self._with_armed_timers(shortest, self._shorter)

    def find_violation(
        self, name: str | None = None, work: float | None = None
    ) -> Reachable | NotReached:
        """Look for an execution that violates the property or assertion `name`, or any if None.

        `work` is for this question, if not what the options say. Raises `ReplayError` if the
        evaluator does not agree with an engine.
        """
        work = self.options.seconds if work is None else work
        with closing(self.turns(None if name is None else (name,), work)) as turns:
            return next(filter(None, turns), None) or self.not_reached(name)

    def turns(self, names: Sequence[str] | None, work: float) -> Turns[Reachable]:
        """Search until one of some claims is violated, the work is done, or no engine has any left.

        No turn has more than a quarter of the work. Apart from that, more work only extends it.
        """
        deadline, scale = allowance(work), min(1.0, work / (4 * _FIRST))
        asked: Sequence[str | None] = names or (None,)

        def turns(first: float, longest: float) -> Iterator[float]:
            while True:
                spend(_LEAST)
                yield min(first, work / 4, deadline.work_left)
                first = min(1.5 * first, longest)

        def shortened(found: Reachable | None) -> Reachable | None:
            left = max(deadline.work_left, min(work, self._shorter))
            return found and self._shortened(found, found.name if names else None, allowance(left))

        def novelty() -> Turns[Reachable]:
            for turn in turns(_FIRST, _FIRST):
                is_decided = all(map(self._solved.get, asked)) and not self.options.endless
                if self.novelty.idle or (is_decided and self._has_seen_enough):
                    return
                yield shortened(self._novel(names, turn))

        def runs() -> Turns[Reachable]:
            for turn in turns(_FIRST, _FIRST) if self.options.compiles else ():
                if (own := self._all_runs(names)) is None or own.has_ended:
                    return
                yield shortened(own.violation(turn))

        def sweep() -> Turns[Reachable]:
            for turn in turns(_TURN, _LONGEST_TURN) if self.options.compiles else ():
                yield self._swept(names, turn)
                if self.sweep.idle:
                    return

        def solver() -> Turns[Reachable]:
            for turn in turns(_SOLVER_TURN, float("inf")):
                if not (open_ := [name for name in asked if name not in self._solved]):
                    return
                for name, share in self.shares(open_):
                    yield self._unroll(name, deadline.after_work(turn * share))

        done = scale * _FIRST if self._looked >= _FIRST else 0.0
        early = has_computed_values(self.model)
        factor = _BOUNDED if self.model.calls or outgrows_instances(self.model) else 1.0
        # They take seconds to begin, which a short question cannot wait for.
        later = _LONGEST_TURN if factor < 1 and work > 2 * _LONGEST_TURN else 0.0
        shares = (
            Share(_guarded("novelty search", novelty()), _NOVELTY, done / _NOVELTY),
            Share(
                _guarded("bounded model checking", solver()),
                factor * _SOLVER,
                later if early else scale * _SOLVER_START,
            ),
            Share(_guarded("the search of small instances", sweep()), factor * _SWEEP, later),
            Share(
                _guarded("the search of all runs", runs()),
                _WIDE_RUNS if has_wide_states(self.model) else _RUNS,
                (done + _FIRST) / _NOVELTY,
            ),
        )
        with closing(interleave(shares)) as results:
            for result in results:
                found, late = result, deadline.remaining <= 0
                if late and found is None:  # an earlier question may have met a violation
                    found = self._swept(names, 0.0)
                yield found and self._with_armed_timers(found, max(work, _FIRST))
                if late or found:
                    return

    @property
    def has_begun(self) -> bool:
        """Whether novelty search has had a turn."""
        return self.novelty.has_begun

    @property
    def bound(self) -> DeepBound | None:
        """How far novelty search has looked, if it has begun."""
        return self.novelty.bound

    @property
    def _has_seen_enough(self) -> bool:
        """Whether novelty search may end with an exhaustive one, whose values have limits."""
        novelty = self.novelty
        is_unlimited = novelty.is_unbounded or has_computed_values(self.model)
        return not is_unlimited or novelty.idle or novelty.work >= 2 * deep_work(self.model)

    def shares[Name: str | None](self, names: Sequence[Name]) -> Iterator[tuple[Name, float]]:
        """Yield claims, each with its share of the work."""
        invariants = {p.name for p in self.model.properties if p.kind == "invariant"}
        weights = {name: _INVARIANT if name in invariants else 1.0 for name in names}
        return ((name, weight / sum(weights.values())) for name, weight in weights.items())

    def _with_armed_timers(self, found: Reachable, work: float) -> Reachable:
        more = min(self._shorter, work)
        return preferring_armed(
            self.model, found, lambda: self._armed.find_violation(found.name, more)
        )

    def _novel(self, names: Collection[str] | None, work: float) -> Reachable | None:
        return next(self.novelty.violations(names, work), None)

    def _all_runs(self, names: Collection[str] | None) -> AllRuns | None:
        """Return the enumeration for some claims, if novelty search has been compiled."""
        wanted = {*(claim_needs(self.model) if names is None else names)}
        if self.novelty.compiled is not None and not (self._runs and wanted == self._runs.names):
            self._runs = AllRuns(self.novelty, wanted, self.options.sizes)
        return self._runs

    def _shortened(self, met: Reachable, name: str | None, deadline: Deadline) -> Reachable:
        """Return a random execution, unless an exhaustive search finds one as short."""
        self.on_violation()
        with heuristic("the shortening of a counterexample"):
            met = self._rounded(met)
            return self._searched_shorter(met, name, deadline)
        return met

    def _searched_shorter(self, met: Reachable, name: str | None, deadline: Deadline) -> Reachable:
        found: Reachable | None = None
        names = None if name is None else (name,)
        if deadline.work_left < _COMPILATION * len(self.model.actions):
            return _no_longer(self._swept(names, 0.0), met)  # only if it is known already
        self.sweep.begin_with(with_fewer_voters(self.model, self.novelty.instances[met.name]))
        if has_computed_values(self.model):
            found = self._unroll(name, deadline.after_work(min(_TURN, deadline.work_left / 4)))
        if len(met.trace.steps) > _FEW_STEPS and _leaves_range(met):
            return _no_longer(found, met)
        found = found or self._swept(names, min(self._shorter, deadline.work_left))
        found = found or self._unroll(name, deadline.after_work(self._shorter))
        return _no_longer(found, met)

    def _rounded(self, met: Reachable) -> Reachable:
        """Return a random execution with fewer ticks and round clock values, if it has clocks."""
        if self.model.clocks is None or not has_computed_values(self.model):
            return met
        if len(met.trace.steps) > _ROUNDED:
            return met
        first = met.trace.states[0]
        readings = (n for s in self.model.clocks.starts for n in first.functions[s].values())
        if not any(readings) and not any(_is_tick(step) for step in met.trace.steps):
            return met
        found = self._bounded.simplified(met.name, self.novelty.instances[met.name], met.trace)
        better = found.trace.steps != met.trace.steps and is_broken(
            self.model, met.name, found.trace
        )
        return found if better else met

    def _swept(self, names: Collection[str] | None, work: float) -> Reachable | None:
        """Give the search of small instances a turn."""
        found = self.sweep.first_violation(names, work)
        return found and retimed(self.model, found)

    def _unroll(self, name: str | None, deadline: Deadline) -> Reachable | None:
        """Give the solver a turn."""
        execution = self._bounded.violation(name, deadline)
        if execution is not None and is_broken(self.model, execution.name, execution.trace):
            return execution
        if execution is not None or self._bounded.is_complete(name):
            self._solved[name] = execution is None
        return None

    def not_reached(self, name: str | None) -> NotReached:
        """Return how far the search for a violation has come."""
        if self._solved.get(name) is False:
            return NotReached(_ENDS)
        complete, partial = self.sweep.coverage(name)
        whole = [f"all {i.states:,} states with {i.sizes}" for i in complete[-3:]]
        bound = "; ".join((*whole, self._layers_seen(name)))
        useful = any(has_several_nodes(self.model, scope) for scope in self.sweep.finished(name))
        deep, runs = self.bound, self._runs
        if deep is not None and runs is not None and name in runs.names:
            deep = replace(deep, runs=runs.bound)
        return NotReached(bound, complete, partial, shallow=not useful, deep=deep)

    def _layers_seen(self, name: str | None) -> str:
        if words := self._bounded.describe(name):
            return f"{words}, and {_RANDOM}"
        return _RANDOM if self.has_begun else self.options.unsearched or _UNSEARCHED

    # --- what can happen ------------------------------------------------------------------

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
        seen = set(known)
        walking = 2 * _FIRST if has_computed_values(self.model) else deadline.work_left
        seen |= self.novelty.actions(frozenset(missing), min(deadline.work_left / 2, walking))
        can_compile = deadline.work_left >= _COMPILATION * len(self.model.actions)
        if missing - seen and can_compile and has_ticks(self.sweep.model):
            seen |= self._taken_in_time(
                missing - seen, deadline.after_work(deadline.work_left * 3 / 4)
            )
        missing -= seen
        if all(self.model.resumes(a) for a in self.model.actions if a.name in missing):
            # The later steps of tasks lie deeper than the solver gets in a spec of any size.
            deadline = deadline.after_work(_BRIEF_SOLVING)
        taken, words = self._bounded.enabled(missing, deadline) if missing else (set[str](), "")
        return frozenset(seen | taken), "; ".join(filter(None, (_RANDOM, words)))

    def _taken_in_time(self, names: Collection[str], deadline: Deadline) -> set[str]:
        """Return the actions that executions with zones take; they may need many exact ticks."""
        scopes = tuple(sweep_scopes(self.model, self.scopes))
        sweep = Sweep(marked(self.sweep.model, names), scopes)
        try:
            return {name for name in sorted(names) if sweep.violation(name, deadline.work_left)}
        finally:
            sweep.close()


def _guarded(name: str, turns: Turns[Reachable]) -> Turns[Reachable]:
    """Take the turns of an engine. If it fails, the others continue."""
    with heuristic(name):
        yield from turns


def _is_tick(step: Step) -> bool:
    return isinstance(step.action.trigger, Ticked)


def _leaves_range(found: Reachable) -> bool:
    """Whether an execution ends with an integer that its instance would not store."""
    last = found.trace.states[-1]
    return with_own_integers(last).carriers.get(INT) != last.carriers.get(INT)


def _no_longer(found: Reachable | None, met: Reachable) -> Reachable:
    """Return the execution `found` if there is one and it has no more steps, and else `met`."""
    return found if found and len(found.trace.steps) <= len(met.trace.steps) else met
