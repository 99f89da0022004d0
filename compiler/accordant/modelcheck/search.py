"""Bounded search for real executions that break a property.

Random executions come first (`walks`), since they cost little. Then the native engine visits the
states of small instances (`sweep`). What is left, and everything where there is no compiler, is
unrolled layer by layer (`expansion`, `unrolling`), in turn, the small instances a little ahead, so
that executions with few rounds of steps and few nodes come first. Loss and duplication need no
steps of their own: what was sent stays sent. A model with integers is unrolled for Z3 instead
(`symbolic_search`), and briefly before the sweep as well, which knows only small integers.

**What is guaranteed.** In a visit of all states the first execution found is a shortest one of its
instance. Of a random execution no step can go while the others stay, and it is only
shown if the solver does not soon find one that is as short. In the unrolling a layer holds at most
one step a node. The first execution found there has the fewest layers in its instance. Then the
number of steps is minimised for that number of layers, and after that more layers are tried as long
as they could make fewer steps possible; `Reachable.bound` says how far this went. Every execution
is replayed in the evaluator, which must agree on each step and on the violation.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

from msgspec.structs import replace
from pysat.card import ITotalizer

from accordant.deadline import Deadline, OutOfTime
from accordant.finite.integers import has_computed_values
from accordant.model.system import Model
from accordant.modelcheck.bmc.expansion import Expansion, Instance
from accordant.modelcheck.bmc.sat import Literal
from accordant.modelcheck.bmc.unrolling import Unrolling
from accordant.modelcheck.enumeration import search_scopes, sweep_scopes, with_fewer_voters
from accordant.modelcheck.explicit.reachability import Sweep
from accordant.modelcheck.needs import Needs, claim_needs
from accordant.modelcheck.random_walks import Walks
from accordant.modelcheck.replay import ReplayError, is_broken, is_initial, replay, violations
from accordant.modelcheck.scope import (
    Scope,
)
from accordant.modelcheck.untimed import claims, retimed, simplified
from accordant.verdict import NotReached, Reachable, Step, Trace

if TYPE_CHECKING:
    from accordant.modelcheck.bmc.symbolic_search import SymbolicSearch

_FIRST_SECONDS = 1.0
"""How long random executions are tried first. Most that can be found by them is found by then."""

_SHORTER_SECONDS = 4.0
"""How long there may be a search for a shorter execution than the first one."""

_EARLY_SECONDS = 2.0
"""How long Z3 looks for an execution with integers before the sweep."""

_ENDS = "the only one found violates it only because a finite instance lacks further values or sets"

_HEAD_START = 2
"""How many layers smaller instances are ahead of the next greater one, which costs more."""


@dataclass(frozen=True, slots=True)
class SearchOptions:
    """How far a search goes: `seconds` for a question, `layers` at most.

    `shorter`: seconds for each search for a shorter execution, if not the usual ones.
    """

    seconds: float = 20.0
    layers: int = 16
    shorter: float | None = None


class _Bounded:
    """One scope with its unrolling. `clear[name]`: the last state known to have no violation."""

    def __init__(self, expansion: Expansion) -> None:
        self.expansion = expansion
        self.unrolling = Unrolling(expansion, from_initial=True)
        self._counters: dict[int, tuple[int, list[Literal]]] = {}
        self.clear: dict[str | None, int] = {}
        self._bad: dict[str | None, Literal] = {}

    def bad(self, name: str | None) -> Literal:
        """Return the literal of a state in which `name` (None: anything) is or can be broken."""
        literal = self._bad.get(name)
        if literal is None:
            circuit = self.expansion.circuit
            cases = [
                -self.expansion.holds(p.formula)
                for p in self.expansion.model.properties
                if name is None or p.name == name
            ]
            cases += [
                circuit.conjunction((*instance.guard, -holds))
                for instance in self.expansion.instances
                for assertion, holds in instance.assertions.items()
                if name is None or assertion == name
            ]
            literal = circuit.disjunction(cases)
            self._bad[name] = literal
        return literal

    def can(self, action: str) -> Literal:
        """Return the literal of a state in which the action is enabled."""
        circuit = self.expansion.circuit
        return circuit.disjunction(
            circuit.conjunction(i.guard)
            for i in self.expansion.instances
            if i.action.name == action
        )

    def at_most(self, depth: int, count: int) -> list[Literal]:
        """Return assumptions under which at most `count` steps are taken in `depth` layers."""
        unrolling = self.unrolling
        known = self._counters.get(depth)
        if known is None or known[0] < count:
            steps = [
                unrolling.literal(layer, active)
                for layer in range(depth)
                for active in self.expansion.active.values()
            ]
            if count >= len(steps):
                return []
            totalizer = ITotalizer(lits=steps, ubound=max(count, 1), top_id=unrolling.fresh())
            unrolling.solver.add(totalizer.cnf.clauses)
            unrolling.reserve(totalizer.top_id)
            known = (max(count, 1), list(totalizer.rhs))
            self._counters[depth] = known
            totalizer.delete()
        return [-known[1][max(count, 0)]]

    def reach(self, depth: int) -> None:
        """Unroll to `depth` layers."""
        while self.unrolling.depth < depth:
            self.unrolling.grow()


class Search:
    """A search over the executions of one model; all questions share its unrollings."""

    def __init__(
        self, model: Model, options: SearchOptions | None = None, hints: Iterable[Needs] = ()
    ) -> None:
        """`hints`: the sizes of counterexamples to induction."""
        self.model = model
        self.options = options or SearchOptions()
        self._shorter = self.options.shorter or _SHORTER_SECONDS
        ranks: dict[Scope, int] = {}
        needs = [*claim_needs(model).values(), *hints]
        for rank, scope in search_scopes(model, needs):
            ranks.setdefault(scope, rank)
        self._ranks = ranks
        self.scopes = tuple(ranks)
        self.walks = Walks(model, self.scopes)
        self.sweep = Sweep(
            simplified(model, claims(model)), tuple(sweep_scopes(model, self.scopes)), needs
        )
        self._bounded: dict[Scope, _Bounded] = {}
        self._met: dict[str, Reachable | None] = {}
        self.exhausted: set[str | None] = set()
        """The claims for which only the sweep may have something left to search."""

    @cached_property
    def _symbolic(self) -> SymbolicSearch | None:
        """The unrollings of a model with integers; no other model has to load Z3."""
        if not has_computed_values(self.model):
            return None
        from accordant.modelcheck.bmc.symbolic_search import SymbolicSearch

        return SymbolicSearch(self.model, self._ranks, self.options.layers)

    # --- violations -----------------------------------------------------------------------

    def look(self, names: Collection[str], seconds: float) -> None:
        """Have random executions break what they can of claims that will all be asked about."""
        self._met = dict.fromkeys(names)
        for found in self.walks.violations(names, min(_FIRST_SECONDS, seconds)):
            self._met[found.name] = found

    def find_violation(
        self, name: str | None = None, seconds: float | None = None, explicit: float = 0.5
    ) -> Reachable | NotReached:
        """Look for an execution that breaks the property or assertion `name`, or any if None.

        Random executions come first, and again where the solver has not come to its end in time, or
        where the protocol uses up the ordered values of the instances that it has looked at.
        `seconds` is the time for this question, if not what the options say, and `explicit` the
        sweep's share of it. Raises `ReplayError` if the evaluator does not agree with the solver.
        """
        deadline = Deadline(self.options.seconds if seconds is None else seconds)
        if name in self._met:
            met = self._met.pop(name)
        else:
            met = self.walks.violation(name, min(_FIRST_SECONDS, deadline.remaining / 4))
        met = self._rounded(met)
        if met is not None:
            self.sweep.begin_with(with_fewer_voters(self.model, self.walks.instances[met.name]))
        if self._symbolic is not None:
            early, _ = self._unroll(
                name, deadline.within(min(_EARLY_SECONDS, deadline.remaining / 4))
            )
            if isinstance(early, Reachable):
                return early if met is None else min(early, met, key=lambda r: len(r.trace.steps))
        share = self._shorter if met is not None else deadline.remaining * explicit
        nearest = self.sweep.violation(name, min(share, deadline.remaining))
        if nearest is not None:
            nearest = self._nearer(nearest, min(self._shorter, deadline.remaining / 4))
            if met is not None and len(met.trace.steps) < len(nearest.trace.steps):
                return met
            return nearest
        if met is None and self.walks.grown:  # what the solver looks at may lack values
            met = self._rounded(self.walks.violation(name, deadline.remaining / 8))
        if met is None:
            found, complete = self._unroll(name, deadline.within(deadline.remaining * 3 / 4))
            if isinstance(found, Reachable) or (complete and not self.walks.grown):
                self.exhausted.add(name)
                return found
            return self._rounded(self.walks.violation(name, deadline.remaining)) or found
        shorter, _ = self._unroll(name, deadline.within(self._shorter))
        if isinstance(shorter, Reachable) and len(shorter.trace.steps) <= len(met.trace.steps):
            return shorter
        return met

    def _rounded(self, met: Reachable | None) -> Reachable | None:
        """Return a random execution with fewer ticks and round clock values, if it has clocks."""
        if met is None or self.model.clocks is None or self._symbolic is None:
            return met
        found = self._symbolic.simplified(met.name, self.walks.instances[met.name], met.trace)
        better = found.trace.steps != met.trace.steps and is_broken(
            self.model, met.name, found.trace
        )
        return found if better else met

    def _nearer(self, found: Reachable, seconds: float) -> Reachable:
        """Return a shorter execution than one from a sweep that may have passed by some."""
        scope, shortest = self.sweep.shortest(found, seconds)
        shortest = retimed(self.model, shortest)
        if shortest.bound:
            return shortest
        trace = shortest.trace
        return self.walks.shortened(scope, trace.states[0], trace.steps, found.name)

    def _unroll(self, name: str | None, deadline: Deadline) -> tuple[Reachable | NotReached, bool]:
        """Return what the solver finds, and whether it looked at all that it was to look at."""
        if self._symbolic is not None:
            execution = self._symbolic.violation(name, deadline)
            if execution is None:
                return self.not_reached(name), self._symbolic.is_complete(name)
            if is_broken(self.model, execution.name, execution.trace):
                return execution, True
            return NotReached(_ENDS), False
        skipped: set[Scope] = set()
        for depth in range(self.options.layers + 1):
            for scope, rank in self._ranks.items():
                if scope in skipped or depth < _HEAD_START * rank:
                    continue
                try:
                    share = deadline.within(max(1.0, deadline.remaining / 3))
                    found = self._violation_at(scope, name, depth, share)
                except OutOfTime:
                    skipped.add(scope)  # the smaller ones may still go further
                    continue
                if found is not None:
                    shortest = self._shortest(found, name, deadline)
                    if is_broken(self.model, shortest.name, shortest.trace):
                        return shortest, True
                    return NotReached(_ENDS), False
            if deadline.remaining <= 0 or len(skipped) == len(self.scopes):
                break
        return self.not_reached(name), not skipped and deadline.remaining > 0

    def _violation_at(
        self, scope: Scope, name: str | None, depth: int, deadline: Deadline
    ) -> _Bounded | None:
        bounded = self._open(scope, deadline)
        for state in range(bounded.clear.get(name, -1) + 1, depth + 1):
            bounded.reach(state)
            bad = bounded.unrolling.literal(state, bounded.bad(name))
            if bounded.unrolling.solve([bad], deadline):
                return bounded
            bounded.unrolling.solver.add([[-bad]])
            bounded.clear[name] = state
        return None

    def _open(self, scope: Scope, deadline: Deadline) -> _Bounded:
        deadline.check()
        bounded = self._bounded.get(scope)
        if bounded is None:
            bounded = _Bounded(Expansion(self.model, scope, deadline))
            self._bounded[scope] = bounded
        return bounded

    def _shortest(self, bounded: _Bounded, name: str | None, deadline: Deadline) -> Reachable:
        """Minimise the execution in the solver's last model, and check it."""
        unrolling = bounded.unrolling
        depth = bounded.clear.get(name, -1) + 1
        best = self._extract(bounded, depth, name)
        proved = depth  # more layers than this were not looked at
        limit = deadline.within(max(5.0, deadline.remaining / 2))
        try:
            while True:
                # A failing assertion's own step is not one of the unrolled ones.
                count = len(best.trace.steps) - self._extra(best)
                if count == 0:
                    break
                bound = bounded.at_most(depth, count - 1)
                bad = unrolling.literal(depth, bounded.bad(name))
                if unrolling.solve([bad, *bound], limit):
                    best = self._extract(bounded, depth, name)
                    continue
                proved = depth
                if depth >= count - 1 or depth >= self.options.layers:
                    break
                depth += 1
                bounded.reach(depth)
            within = f"no execution of up to {proved} layers has fewer steps"
            if proved >= len(best.trace.steps) - self._extra(best) - 1:
                within = "no execution has fewer steps"
        except OutOfTime:
            within = "shorter ones may exist (out of time)"
        words = f"with {bounded.expansion.scope.describe(self.model)}, {within}"
        return replace(best, bound=words)

    def _extra(self, found: Reachable) -> int:
        return 0 if any(p.name == found.name for p in self.model.properties) else 1

    def _extract(self, bounded: _Bounded, depth: int, name: str | None) -> Reachable:
        """Read an execution from the solver's last model, put it in order, and replay it."""
        unrolling, expansion = bounded.unrolling, bounded.expansion
        start = unrolling.structure(0)
        instances = [i for layer in range(depth) for i in unrolling.fired(layer)]
        last: list[Instance] = []
        if not any(p.name == name for p in self.model.properties):
            last = self._failing(bounded, depth, name)
        layered = [Step(i.action, expansion.arguments(i)) for i in instances + last]
        trace = replay(self.model, start, layered)
        if trace is None or not is_initial(self.model, start) or not self._breaks(trace, name):
            raise ReplayError("an execution that the solver found does not replay")
        for index in range(len(layered) - len(last) - 1, -1, -1):
            shorter = layered[:index] + layered[index + 1 :]
            candidate = replay(self.model, start, shorter)
            if candidate is not None and self._breaks(candidate, name):
                layered, trace = shorter, candidate
                del instances[index]
        ordered = [Step(i.action, expansion.arguments(i)) for i in story(expansion, instances)]
        candidate = replay(self.model, start, ordered + layered[len(instances) :])
        if candidate is not None and self._breaks(candidate, name):
            trace = candidate
        broken = sorted(self._broken(trace, name))
        trace = replace(trace, parameters=expansion.scope.parameters)
        return Reachable(broken[0], trace)

    def _failing(self, bounded: _Bounded, depth: int, name: str | None) -> list[Instance]:
        """Return an instance with a broken assertion that is enabled in the last state, if any."""
        unrolling = bounded.unrolling
        model = unrolling.solver.model
        if any(
            unrolling.literal(depth, -bounded.expansion.holds(p.formula)) in model
            for p in self.model.properties
            if name is None or p.name == name
        ):
            return []
        for instance in bounded.expansion.instances:
            for assertion, holds in instance.assertions.items():
                if (name is None or assertion == name) and all(
                    unrolling.literal(depth, literal) in model
                    for literal in (*instance.guard, -holds)
                ):
                    return [instance]
        return []

    def _broken(self, trace: Trace, name: str | None) -> frozenset[str]:
        broken = violations(self.model, trace)
        return broken if name is None else broken & {name}

    def _breaks(self, trace: Trace, name: str | None) -> bool:
        return bool(self._broken(trace, name))

    def not_reached(self, name: str | None) -> NotReached:
        """Return how far the search for a violation has come."""
        complete, partial = self.sweep.coverage(name)
        whole = [f"all {i.states:,} states with {i.sizes}" for i in complete[-3:]]
        return NotReached("; ".join((*whole, self._layers_seen(name))), complete, partial)

    def _layers_seen(self, name: str | None) -> str:
        if self._symbolic is not None and (words := self._symbolic.describe(name)):
            return f"{words}, and {self.walks.bound}"
        looked: dict[int, list[str]] = {}
        for scope, bounded in self._bounded.items():
            depth = bounded.clear.get(name, 0)
            if depth > 0:
                looked.setdefault(depth, []).append(scope.describe(self.model))
        if not looked:
            return (
                self.walks.bound
                if self.walks.number
                else ("nothing was searched within the time limit")
            )
        parts = [
            f"up to {depth} layers with {', or '.join(scopes)}"
            for depth, scopes in sorted(looked.items(), reverse=True)
        ]
        layers = f"executions of {'; '.join(parts)} (in a layer each node takes at most one step)"
        return f"{layers}, and {self.walks.bound}"

    # --- what can happen ------------------------------------------------------------------

    def has_initial_state(self, scope: Scope, deadline: Deadline) -> bool:
        """Return whether the scope has an initial state that satisfies the axioms."""
        if self._symbolic is not None:
            return self._symbolic.has_initial_state(scope, deadline)
        return self._open(scope, deadline).unrolling.solve([], deadline)

    def find_enabled(
        self, seconds: float | None = None, known: frozenset[str] = frozenset()
    ) -> tuple[frozenset[str], str]:
        """Return the names of the actions seen enabled, and in words how far it looked.

        Those that are `known` to be are among them without a search.
        """
        deadline = Deadline(self.options.seconds if seconds is None else seconds)
        missing = {action.name for action in self.model.actions if not action.skips} - known
        seen = set(known)
        walking = _FIRST_SECONDS if has_computed_values(self.model) else deadline.remaining
        seen |= self.walks.actions(frozenset(missing), min(deadline.remaining / 4, walking))
        missing -= seen
        if missing and self._symbolic is not None:
            taken, words = self._symbolic.enabled(missing, deadline)
            return frozenset(seen | taken), "; ".join(filter(None, (self.walks.bound, words)))
        looked: dict[Scope, int] = {}
        for depth in range(2, self.options.layers + 1, 2):
            for scope, rank in self._ranks.items():
                if not missing or deadline.remaining <= 0:
                    break
                if depth < 2 * _HEAD_START * rank:
                    continue
                try:
                    share = deadline.within(max(1.0, deadline.remaining / 3))
                    seen |= self._enabled_at(scope, depth, missing, share)
                    looked[scope] = depth
                except OutOfTime:
                    pass
                missing -= seen
        layers = [f"{n} layers with {scope.describe(self.model)}" for scope, n in looked.items()]
        return frozenset(seen), "; ".join((self.walks.bound, *layers))

    def _enabled_at(
        self, scope: Scope, depth: int, names: set[str], deadline: Deadline
    ) -> set[str]:
        bounded = self._open(scope, deadline)
        bounded.reach(depth)
        seen: set[str] = set()
        for name in sorted(names):
            if name in seen:
                continue
            can = bounded.unrolling.literal(depth, bounded.can(name))
            if bounded.unrolling.solve([can], deadline):
                seen.add(name)
                for layer in range(depth):
                    seen |= {i.action.name for i in bounded.unrolling.fired(layer)}
        return seen


def story(expansion: Expansion, instances: Sequence[Instance]) -> list[Instance]:
    """Reorder steps so that an effect follows its cause as soon as it can.

    `instances` are in an order in which they can be taken. A step stays behind every earlier
    one of the same node, and every earlier one that writes what it reads or the reverse.
    """
    reads = [expansion.reads(i) for i in instances]
    writes = [frozenset(now for now, _ in i.writes) for i in instances]
    needs: list[set[int]] = []
    for later, instance in enumerate(instances):
        needs.append(
            {
                earlier
                for earlier in range(later)
                if instances[earlier].node == instance.node
                or writes[earlier] & (reads[later] | writes[later])
                or writes[later] & reads[earlier]
            }
        )
    order: list[int] = []
    waiting = list(range(len(instances)))
    while waiting:
        ready = [i for i in waiting if needs[i] <= set(order)]
        following = [i for i in ready if order and order[-1] in needs[i]]
        chosen = (following or ready)[0]
        order.append(chosen)
        waiting.remove(chosen)
    return [instances[i] for i in order]
