"""A step that breaks a claim, and which facts of the state before it matter for that.

The step depends on some cells of the state. Of states that agree in these, and differ in all else,
64 are looked at at once, with one bit each.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import product
from typing import TypeAlias

from accordant.finite.structure import Row, Structure, Value
from accordant.inference.lemma import Lemma
from accordant.inference.sampling.samples import Column, Places, Sample
from accordant.model.sorts import OrderedSort
from accordant.model.system import Assertion, Model, Property
from accordant.model.term import BOOL, Sort, Symbol
from accordant.verdict import Step

Claim: TypeAlias = Property | Assertion | Lemma
"""What is to hold in every reachable state, or of an assertion wherever a step comes to it."""

Core: TypeAlias = dict[tuple[Symbol, Row], Sequence[Value]]
"""Cells of a state, each with the values that it may have."""

_WORLDS = 64
_ALL = (1 << _WORLDS) - 1

_FULL = 1 << 1
"""The world in which relations have all that they may have. In the next one they have least."""


@dataclass(frozen=True)
class Break:
    """A `step` from a `state`, of which it takes the `core` to break a claim.

    Lemmas may speak of the first elements of each carrier, as many as are `near`. `whole`: whether
    all that is claimed holds in the state, of far elements too.
    """

    state: Structure = field(repr=False)
    core: Core = field(repr=False)
    step: Step
    near: Mapping[Sort, int]
    whole: bool = True
    plain: bool = False
    """Whether it is to be excluded without saying that there is another row."""
    others: tuple[Structure, ...] = field(default=(), repr=False)
    """States with the same core in which all holds that is claimed; if none, that is not known."""
    blocks: Callable[[Lemma], bool] | None = field(default=None, repr=False)
    """Whether a lemma excludes all states with the same core, together with what is claimed."""

    def worlds(self, model: Model, chance: random.Random) -> Sample:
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
                        cells[symbol, key] = chance.getrandbits(61) << 3 | _FULL | (row in true)
                continue
            for key, row in rows:
                here, found = self.state.functions[symbol][row], dict.fromkeys(values, 0)
                others = chance.choices([here] if always else kept.get(row, values), k=_WORLDS - 1)
                for world, value in enumerate((here, *others)):
                    found[value] |= 1 << world
                cells[symbol, key] = [*found.values()]
        return Sample({sort: len(elements) for sort, elements in carriers.items()}, _WORLDS, cells)
