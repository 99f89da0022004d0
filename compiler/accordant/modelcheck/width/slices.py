"""The part of a model on which some claims depend: their cone of influence, and its actions.

A slice only restricts which steps a search takes, and which symbols it looks at. The steps are
those of the whole model, so an execution of a slice is one of the model.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Set
from dataclasses import dataclass

from accordant.model.system import Action, Model
from accordant.model.term import Symbol, Term, symbols_of

_SIMILAR = 0.75
"""A claim shares the slice of others if its own has this share of the symbols of both."""


@dataclass(frozen=True, slots=True, eq=False)
class Slice:
    """Some `claims`, the `symbols` that they depend on, and the `actions` that matter to them."""

    claims: frozenset[str]
    symbols: frozenset[Symbol]
    actions: tuple[Action, ...]


class Dependencies:
    """What each action reads. `inputs`: by action, the symbols that any part of it reads."""

    def __init__(self, model: Model) -> None:
        self._model = model
        self._sources: dict[Symbol, set[Symbol]] = {}
        self._roots = {p.name: set(symbols_of(p.formula)) for p in model.properties}
        self.inputs: dict[str, frozenset[Symbol]] = {}
        for action in model.actions:
            enabling = _read((action.guard, *(content.formula for content in action.contents)))
            inputs = enabling | action.changed
            for update in action.updates:
                read = symbols_of(update.value)
                self._sources.setdefault(update.symbol, set()).update(enabling, read)
                inputs |= read
            for assertion in action.assertions:
                read = symbols_of(assertion.formula)
                self._roots.setdefault(assertion.name, set()).update(enabling, read)
                inputs |= read
            self.inputs[action.name] = inputs

    def slices(self, names: Collection[str]) -> list[Slice]:
        """Return slices for some claims, the smallest first. Similar ones are merged.

        Written invariants can be many, so they get no slices of their own.
        """
        invariants = {p.name for p in self._model.properties if p.kind == "invariant"}
        cones = {name: _cone(self._roots[name], self._sources) for name in names}
        groups: list[tuple[set[str], set[Symbol]]] = []
        for name in sorted(cones, key=lambda name: (name in invariants, -len(cones[name]))):
            cone = cones[name]
            for claims, symbols in groups:
                if name in invariants or len(cone) >= _SIMILAR * len(cone | symbols):
                    claims.add(name)
                    symbols |= cone
                    break
            else:
                groups.append(({name}, set(cone)))
        return [self._slice(claims, symbols) for claims, symbols in reversed(groups)]

    def _slice(self, claims: Set[str], symbols: Set[Symbol]) -> Slice:
        actions = (
            action
            for action in self._model.actions
            if action.changed & symbols or any(one.name in claims for one in action.assertions)
        )
        return Slice(frozenset(claims), frozenset(symbols), tuple(actions))


def _read(terms: Iterable[Term]) -> frozenset[Symbol]:
    return frozenset[Symbol]().union(*map(symbols_of, terms))


def _cone(roots: Set[Symbol], sources: Mapping[Symbol, Set[Symbol]]) -> set[Symbol]:
    """Return the mutable symbols that some symbols depend on."""
    cone = set[Symbol]()
    frontier = set(roots)
    while frontier:
        cone |= frontier
        frontier = {source for symbol in frontier for source in sources.get(symbol, ())} - cone
    return {symbol for symbol in cone if symbol.mutable}
