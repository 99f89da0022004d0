"""Deep random walks, which may begin in any state.

An approximation that only a long execution refutes leads the search far astray. So ordered sorts
are long here, and every step of a walk changes the state.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from itertools import islice, product

from accordant.deadline import meter, spend
from accordant.finite.domains import Structure, constants
from accordant.finite.reference import evaluate
from accordant.finite.steps import initial_structure
from accordant.inference.sampling import Walks
from accordant.model.system import Action, Crashed, Ticked
from accordant.model.term import BOOL, INT, Symbol, Term, symbols_of
from accordant.modelcheck.sizes import Scope

_LENGTHS, _DETOURS = (15, 40, 80, 140), (4, 12, 24, 40)
"""The lengths of walks from an initial state, and from another one."""

_COUNTED, _ORDERED = 12, 20
"""The values of a counter, and of another ordered sort."""

_ROWS = 24
"""A walk ends when a relation has more rows, since queries would be slow."""

_KEPT = 0.4
"""The share of the visited states that become samples."""

_RETRY_PROBABILITY = 0.3
"""The probability that an action which has done nothing is tried again, with other arguments."""

_TRIES = 20
"""The random steps of one action that are tried from a state."""


class DeepWalks(Walks):
    """The sampler of the backward search."""

    def batch(self, work: float, start: Structure | None = None) -> list[Structure]:
        """Return the states of walks that take some work, from initial states or from a `start`."""
        found, end, rng = list[Structure](), meter().done + work, self._rng
        while self._starts and meter().done < end:
            spend(5e-4)
            state = start or self._with_constants(rng.choice(rng.choice(self._starts)))
            state = start or self._with_clocks(state)
            visited = [state, *self._run(state, _DETOURS if start else _LENGTHS)]
            found += (one for one in visited if rng.random() < _KEPT)
            properties = self._machine.properties.items()
            self.broken.update(name for name, holds in properties if not holds(visited[-1]))
        return found

    def successors(self, state: Structure, action: Action) -> Iterator[Structure]:
        """Yield the states after some random steps of an action."""
        own = [one for one in self.model.actions if one.name == action.name]
        for _ in range(_TRIES):
            yield from (after for _, after in self._changes(state, own))

    def _run(self, start: Structure, lengths: Sequence[int]) -> Iterator[Structure]:
        rng, model = self._rng, self.model
        self._least = model.orders.keys() - model.counters if rng.random() < 0.9 else ()
        rarity: dict[type, int] = {Crashed: rng.choice((5, 30, 300)), Ticked: 3}
        weights = [
            (0.1 + rng.random()) ** 2 / rarity.get(type(a.trigger), 1) for a in model.actions
        ]
        active_weights, state = [*weights], start

        def attempts() -> Iterator[Action]:
            """Draw actions. One without effect is mostly suspended until what it reads changes."""
            while any(active_weights):
                spend(3e-5)
                (number,) = rng.choices(range(len(active_weights)), active_weights)
                active_weights[number] *= rng.random() < _RETRY_PROBABILITY
                yield model.actions[number]

        for step, after in islice(self._changes(start, attempts()), rng.choice(lengths)):
            spend(7.5e-5)
            changed = {s for s in step.action.changed if _table(after, s) is not _table(state, s)}
            for number, read in enumerate(self._reads):
                if not changed.isdisjoint(read):
                    active_weights[number] = weights[number]
            yield (state := after)
            if any(len(after.relations[s]) > _ROWS for s in changed if s.result == BOOL):
                return

    @cached_property
    def _reads(self) -> list[frozenset[Symbol]]:
        def read(action: Action) -> Iterator[Term]:
            yield from (action.guard, *(update.value for update in action.updates))
            yield from (content.formula for content in action.contents)

        return [a.changed.union(*map(symbols_of, read(a))) for a in self.model.actions]

    def _initial(self, scope: Scope) -> list[Structure]:
        for sort in (sort for sort in self.model.orders if sort != self.model.positions):
            scope = scope.resized(sort.name, _COUNTED if sort in self.model.counters else _ORDERED)
        return super()._initial(scope)

    def _with_constants(self, start: Structure) -> Structure:
        """Also let the constants of a model with clocks be multiples of its durations."""
        model, rng, start = self.model, self._rng, super()._with_constants(start)
        assumed = [axiom.formula for axiom in model.axioms if axiom.origin == "assumption"]
        integers = [s for s in constants(model) if s.result == INT and model.clocks]
        for _, symbol in product(range(3), integers):
            for row in start.functions[symbol]:
                value = rng.choice(self._literals) * rng.randint(1, 3)
                functions = {**start.functions, symbol: {**start.functions[symbol], row: value}}
                other = Structure(start.carriers, start.relations, functions)
                start = other if all(evaluate(one, other, {}) for one in assumed) else start
        return initial_structure(model, start) if integers else start


def _table(state: Structure, symbol: Symbol) -> object:
    return (state.relations if symbol.result == BOOL else state.functions)[symbol]
