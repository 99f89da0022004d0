"""Zone abstraction, as for timed automata: a model with clocks becomes a finite one.

Each class of integers that holds readings becomes an enum of plain values and of triples: a clock,
an instant and an offset (see `zone_values`). Each comparison of readings becomes a call into the
zone. A tick adds an instant, and forgets those that no stored reading refers to.

`safety_zones` says which executions they leave out. They also have executions that are not real, so
a violation counts only once it has real times.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from accordant.finite.domains import Structure
from accordant.model.system import (
    Action,
    Model,
)
from accordant.model.term import (
    BOOL,
    Sort,
    Symbol,
    Term,
    conjuncts,
    free_variables,
    symbols_of,
)
from accordant.native.build import TooLarge

TIME = Symbol("time passes", (), BOOL, mutable=True)
"""What a tick changes and each comparison reads, so that their dependence shows in the terms."""


class Unsupported(TooLarge):
    """The model does something with a reading that zones cannot express; the message says what."""


@dataclass(frozen=True, slots=True)
class Zones:
    """An instance without clocks, and what its C needs.

    `originals`: of its symbols. `calls`: C for the symbols that no structure interprets, with
    numbered fields for the arguments. `readings`: of each new sort, C for the value at a place and
    for the place of a value. The C has `sizes`, then zones.h and safety_zones.h, then `text`.
    `by_form`: whether some readings that may be equal are compared only by their clocks, instants
    and offsets.
    """

    model: Model
    start: Structure
    originals: Mapping[Symbol, Symbol]
    calls: Mapping[Symbol, str]
    readings: Mapping[Sort, tuple[str, str]]
    words: int
    sizes: Mapping[str, int]
    text: str
    by_form: bool


def compares(action: Action) -> set[Term]:
    """Return the conjuncts of a guard that depend on time, and the contents' variables that do."""
    found: set[Term] = set()
    for content in action.contents:
        if TIME in symbols_of(content.formula) or found & free_variables(content.formula):
            found.update(content.variables)
    parts = conjuncts(action.guard)
    return found | {p for p in parts if TIME in symbols_of(p) or found & free_variables(p)}
