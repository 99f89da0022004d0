"""Enum variables that only move forward, such as the status of an order.

A test of such a variable is soon outdated. But it has shown which members the variable has left
behind for good, and that stays true.

Needed by tests/inference/derived/checkout.accord.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence

from accordant.inference.derived.analysis.literals import (
    applications,
    is_bound,
    simplified,
    table_of,
)
from accordant.inference.derived.analysis.paths import Path
from accordant.model.system import Model
from accordant.model.term import (
    FALSE,
    Apply,
    Element,
    Equal,
    Symbol,
    Term,
    conjunction,
    free_variables,
    negation,
    symbols_of,
)


class Stages:
    """The order in which the paths of a model can give values to the enum variables."""

    def __init__(self, model: Model, paths: Sequence[Path], ignored: Collection[Symbol]) -> None:
        self._members = {
            symbol: [Element(name, symbol.result) for name in model.enums[symbol.result]]
            for symbol in model.symbols
            if symbol.mutable and symbol.result in model.enums and symbol not in ignored
        }
        self._allowed: dict[tuple[Apply, Term], list[Element]] = {}
        self._earlier = {symbol: self._predecessors(symbol, paths) for symbol in self._members}

    def _predecessors(self, symbol: Symbol, paths: Sequence[Path]) -> list[tuple[Element, ...]]:
        """Return for each member those from which it can be reached, unless these are all."""
        members = self._members[symbol]
        sources = {member: {member} for member in members}
        for path in paths:
            for write in path.gains.get(symbol, ()):
                *key, value = write.row
                old = self._possible(Apply(symbol, tuple(key)), (*path.literals, *write.literals))
                for new in [value] if isinstance(value, Element) else members:
                    sources[new].update(old)
        for middle in members:
            for own in sources.values():
                if middle in own:
                    own.update(sources[middle])
        found = (tuple(m for m in members if m in own) for own in sources.values())
        return [own for own in dict.fromkeys(found) if len(own) < len(members)]

    def _possible(self, entry: Apply, literals: Iterable[Term]) -> list[Element]:
        """Return the members that an entry can have where some literals hold."""
        near = (literal for literal in literals if entry.symbol in symbols_of(literal))
        known = conjunction(literal for literal in near if entry in applications([literal]))
        if (entry, known) not in self._allowed:
            self._allowed[entry, known] = [
                member
                for member in self._members[entry.symbol]
                if simplified(known, table_of([Equal(entry, member)])) != FALSE
            ]
        return self._allowed[entry, known]

    def passed(self, literals: Sequence[Term]) -> Iterator[Term]:
        """Yield which members some literals exclude for good."""
        if not any(self._earlier.values()):
            return
        for entry in applications(literals):
            earlier = self._earlier.get(entry.symbol)
            if earlier and not any(map(is_bound, free_variables(entry))):
                possible = {*self._possible(entry, literals)}
                yield from (_outside(entry, own) for own in earlier if possible.isdisjoint(own))

    def is_passed(self, fact: Term) -> bool:
        """Whether a fact says only what `passed` can."""
        entries = applications([fact])
        return len(entries) == 1 and any(
            fact == _outside(entries[0], own) for own in self._earlier.get(entries[0].symbol, ())
        )


def _outside(entry: Apply, members: Iterable[Element]) -> Term:
    return conjunction(negation(Equal(entry, member)) for member in members)
