"""A counterexample to induction (CTI), and the facts of its first state that matter.

The step depends only on some cells of the state, its *core*. A fact is taken to matter if it has
the same value in 64 *worlds*, one per bit, that agree in the core and are otherwise random.
"""

import random
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from itertools import product

from accordant.finite.domains import Structure
from accordant.inference.language import Lemma
from accordant.inference.sampling import Column, Places, Sample
from accordant.model.sorts import OrderedSort
from accordant.model.system import Assertion, Model, Property
from accordant.model.term import BOOL, Sort, Symbol
from accordant.modelcheck.circuits import Core
from accordant.verdict import Step

type Claim = Property | Assertion | Lemma
"""An invariant, or an assertion that must hold whenever a step reaches it."""

_WORLDS = 64
_ALL = (1 << _WORLDS) - 1

_FULL = 1 << 1
"""The world in which relations have all possible rows. In the next they have only the core's."""


@dataclass(frozen=True)
class CTI:
    """A `step` from a `state` that violates a claim because of the cells in `core`.

    Lemmas may mention the first `near` elements of each carrier. `whole`: whether the state
    satisfies all claims, also for the other elements.
    """

    state: Structure = field(repr=False)
    core: Core = field(repr=False)
    step: Step
    near: Mapping[Sort, int]
    whole: bool = True
    plain: bool = False
    """Whether the lemma that excludes it must not say that another row exists."""
    others: tuple[Structure, ...] = field(default=(), repr=False)
    """Further states with the same core that satisfy all claims; empty if none are known."""
    blocks: Callable[[Lemma], bool] | None = field(default=None, repr=False)
    """Whether a lemma, together with the claims, excludes all states with the same core."""

    def worlds(self, model: Model, rng: random.Random) -> Sample:
        """Return the state, and others that agree with it in the core."""
        carriers = {**self.state.carriers, BOOL: (False, True)}
        cells: dict[tuple[Symbol, Places], Column] = {}
        fixed = {*model.singles.values(), *(d.blank for d in model.sorts)}
        fixed.update(symbol for d in model.sorts_of(OrderedSort) for symbol in (d.less, d.zero))
        fixed.update(symbol for quorum in model.quorums for symbol in quorum.relations)
        for symbol in model.symbols:
            columns = [carriers[sort] for sort in symbol.arguments]
            places = product(*(range(len(column)) for column in columns))
            rows = zip(places, product(*columns), strict=True)
            kept = {row: values for (one, row), values in self.core.items() if one == symbol}
            always, values = symbol in fixed, carriers[symbol.result]
            if symbol.result == BOOL:
                true = self.state.relations[symbol]
                for key, row in rows:
                    if always or row in kept:
                        cells[symbol, key] = _ALL * (row in true)
                    else:
                        cells[symbol, key] = rng.getrandbits(61) << 3 | _FULL | (row in true)
                continue
            for key, row in rows:
                here, found = self.state.functions[symbol][row], dict.fromkeys(values, 0)
                others = rng.choices([here] if always else kept.get(row, values), k=_WORLDS - 1)
                for world, value in enumerate((here, *others)):
                    found[value] |= 1 << world
                cells[symbol, key] = [*found.values()]
        return Sample({sort: len(elements) for sort, elements in carriers.items()}, _WORLDS, cells)
