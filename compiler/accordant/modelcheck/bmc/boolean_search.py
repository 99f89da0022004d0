"""Bounded model checking with a SAT solver, for models without integers or collections as values.

A layer holds at most one step per node. Loss and duplication need no steps: what was sent stays
sent. The first execution found has the fewest layers in its instance. Its steps are then minimised
for that number of layers, and more layers are tried as long as they could allow fewer steps.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from msgspec.structs import replace
from pysat.card import ITotalizer

from accordant.deadline import Deadline, OutOfTime
from accordant.model.system import Model
from accordant.modelcheck.bmc.driver import BoundedSearch, Turn
from accordant.modelcheck.bmc.expansion import Expansion, Instance
from accordant.modelcheck.bmc.sat import Literal
from accordant.modelcheck.bmc.unrolling import Unrolling
from accordant.modelcheck.replay import ReplayError, is_initial, replay, violations
from accordant.modelcheck.scope import Scope
from accordant.verdict import Reachable, Step, Trace

_HEAD_START = 2
"""How many layers smaller instances are ahead of the next greater one, which costs more."""


class _Bounded:
    """One scope with its unrolling."""

    def __init__(self, expansion: Expansion) -> None:
        self.expansion = expansion
        self.unrolling = Unrolling(expansion, from_initial=True)
        self._counters: dict[int, tuple[int, list[Literal]]] = {}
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


class BooleanSearch(BoundedSearch):
    """Unrolls Boolean circuits, in layers of concurrent steps."""

    _SHARES, _RETRIES = 3, True

    def __init__(self, model: Model, ranks: Mapping[Scope, int], depth: int) -> None:
        super().__init__(model, ranks, depth)
        self._bounded: dict[Scope, _Bounded] = {}

    def has_initial_state(self, scope: Scope, deadline: Deadline) -> bool:
        """Return whether the instance has an initial state that satisfies the axioms."""
        return self._open(scope, deadline).unrolling.solve([], deadline)

    def describe(self, name: str | None) -> str:
        """Return in words how far the search for a violation has gone; empty if nowhere."""
        looked: dict[int, list[str]] = {}
        for scope in self._bounded:
            if depth := self._clear.get(name, {}).get(scope):
                looked.setdefault(depth, []).append(scope.describe(self._model))
        text = "; ".join(
            f"up to {depth} layers with {', or '.join(scopes)}"
            for depth, scopes in sorted(looked.items(), reverse=True)
        )
        return text and f"executions of {text} (in a layer each node takes at most one step)"

    def _describe_depths(self, depths: Mapping[Scope, int]) -> str:
        return "; ".join(f"{n} layers with {s.describe(self._model)}" for s, n in depths.items())

    def _turns(self) -> Iterator[Turn]:
        for depth in range(self._depth + 1):
            yield from (
                (s, depth) for s, rank in self._ranks.items() if depth >= _HEAD_START * rank
            )

    def _enabling_turns(self) -> Iterator[Turn]:
        for scope, depth in self._turns():
            if depth % 2 == 0 and depth >= max(2, 2 * _HEAD_START * self._ranks[scope]):
                yield scope, depth

    def _violates(self, scope: Scope, name: str | None, depth: int, deadline: Deadline) -> bool:
        bounded, clear = self._open(scope, deadline), self._clear[name]
        for state in range(clear.get(scope, -1) + 1, depth + 1):
            bounded.reach(state)
            bad = bounded.unrolling.literal(state, bounded.bad(name))
            if bounded.unrolling.solve([bad], deadline):
                return True
            bounded.unrolling.solver.add([[-bad]])
            clear[scope] = state
        return False

    def _taken(
        self, scope: Scope, depth: int, names: Collection[str], deadline: Deadline
    ) -> Iterator[str]:
        bounded = self._open(scope, deadline)
        bounded.reach(depth)
        unrolling, seen = bounded.unrolling, set[str]()
        for name in sorted(names):
            if name not in seen and unrolling.solve(
                [unrolling.literal(depth, bounded.can(name))], deadline
            ):
                seen |= {i.action.name for layer in range(depth) for i in unrolling.fired(layer)}
                yield from (name, *seen)

    def _open(self, scope: Scope, deadline: Deadline) -> _Bounded:
        deadline.check()
        bounded = self._bounded.get(scope)
        if bounded is None:
            bounded = _Bounded(Expansion(self._model, scope, deadline))
            self._bounded[scope] = bounded
        return bounded

    def _shortest(
        self, scope: Scope, name: str | None, depth: int, deadline: Deadline
    ) -> Reachable:
        bounded = self._bounded[scope]
        unrolling = bounded.unrolling
        depth = self._clear[name].get(scope, -1) + 1  # the first state with a violation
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
                if depth >= count - 1 or depth >= self._depth:
                    break
                depth += 1
                bounded.reach(depth)
            within = f"no execution of up to {proved} layers has fewer steps"
            if proved >= len(best.trace.steps) - self._extra(best) - 1:
                within = "no execution has fewer steps"
        except OutOfTime:
            within = "shorter ones may exist (out of time)"
        words = f"with {scope.describe(self._model)}, {within}"
        return replace(best, bound=words)

    def _extra(self, found: Reachable) -> int:
        return 0 if any(p.name == found.name for p in self._model.properties) else 1

    def _extract(self, bounded: _Bounded, depth: int, name: str | None) -> Reachable:
        """Read an execution from the solver's last model, put it in order, and replay it."""
        unrolling, expansion = bounded.unrolling, bounded.expansion
        start = unrolling.structure(0)
        instances = [i for layer in range(depth) for i in unrolling.fired(layer)]
        last: list[Instance] = []
        if not any(p.name == name for p in self._model.properties):
            last = self._failing(bounded, depth, name)
        layered = [Step(i.action, expansion.arguments(i)) for i in instances + last]
        trace = replay(self._model, start, layered)
        if trace is None or not is_initial(self._model, start) or not self._breaks(trace, name):
            raise ReplayError("an execution that the solver found does not replay")
        for index in range(len(layered) - len(last) - 1, -1, -1):
            shorter = layered[:index] + layered[index + 1 :]
            candidate = replay(self._model, start, shorter)
            if candidate is not None and self._breaks(candidate, name):
                layered, trace = shorter, candidate
                del instances[index]
        ordered = [Step(i.action, expansion.arguments(i)) for i in story(expansion, instances)]
        candidate = replay(self._model, start, ordered + layered[len(instances) :])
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
            for p in self._model.properties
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
        broken = violations(self._model, trace)
        return broken if name is None else broken & {name}

    def _breaks(self, trace: Trace, name: str | None) -> bool:
        return bool(self._broken(trace, name))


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
