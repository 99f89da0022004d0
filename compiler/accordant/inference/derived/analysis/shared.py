"""The state that tasks share, with a term for each column of an option's content.

In a model, `rows[id] = some Row(a, b)` is one row of a relation. Here it is three literals: that
the option is set, that its first column is `a`, and that its second is `b`. So one column can be
known while another has changed.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from msgspec import structs

from accordant.inference.derived.analysis.flow import Flow
from accordant.inference.derived.analysis.literals import canonical, is_set
from accordant.inference.derived.analysis.paths import Path
from accordant.model.formulas.forms import transform
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Symbol,
    Term,
    Var,
    equal,
    negation,
)


class Entry(NamedTuple):
    """A variable, at some keys."""

    symbol: Symbol
    keys: tuple[Term, ...]


class Assignment(NamedTuple):
    """A `row` gets a `value`. If that is false for the row of an option, this becomes none."""

    row: Apply
    value: Term

    @property
    def literal(self) -> Term:
        """What holds afterwards."""
        if self.row.symbol.unique and self.value == FALSE:
            return negation(is_set(self.row))
        return canonical(equal(self.row, self.value))


class Shared:
    """The variables of a model that belong to no task."""

    def __init__(self, flow: Flow) -> None:
        self.model = flow.model
        variables = (s for s in flow.model.symbols if s.kind == "variable" and s.holder)
        self.symbols = {*variables}.difference(*(task.symbols for task in flow.tasks))
        self._options = {column: s for s in self.symbols for column in _columns(s)}

    def entry(self, applied: Apply) -> Entry:
        """Return the entry that a row or a column is about."""
        symbol = self._options.get(applied.symbol, applied.symbol)
        return Entry(symbol, applied.arguments[: len(symbol.arguments) - symbol.unique])

    def assignments(self, path: Path) -> Iterator[Assignment]:
        """Yield those that a path surely makes to single entries."""
        for symbol in (symbol for symbol in path.updates if symbol in self.symbols):
            for write in (one for one in path.gains[symbol] if not (one.literals or one.open)):
                row = Apply(symbol, write.row[: len(symbol.arguments)])
                yield Assignment(row, TRUE if symbol.result == BOOL else write.row[-1])
            for write in (one for one in path.losses.get(symbol, ()) if not one.literals):
                if write.open == write.row[len(write.row) - symbol.unique :]:
                    yield Assignment(Apply(symbol, write.row), FALSE)

    def after(self, literals: Iterable[Term], made: Sequence[Assignment]) -> list[Term]:
        """Return by columns what some literals say after assignments; old values are variables.

        Entries at keys that are written differently count as different.
        """
        changed = {self.entry(one.row) for one in made}

        def old(applied: Apply) -> Term:
            return (
                Var(f"old {applied!r}", applied.sort) if self.entry(applied) in changed else applied
            )

        found = [transform(part, old) for literal in literals for part in self._split(literal)]
        for row, value in made:
            aged = Apply(row.symbol, tuple(transform(one, old) for one in row.arguments))
            found += self._split(Assignment(aged, transform(value, old)).literal)
        return [*map(canonical, found)]

    def _split(self, literal: Term) -> list[Term]:
        if not (
            type(literal) is Apply and literal.symbol in self.symbols and literal.symbol.unique
        ):
            return [literal]
        symbol, keys = self.entry(literal)
        columns = (Apply(column, keys) for column in _columns(symbol))
        return [is_set(literal), *map(equal, columns, literal.arguments[len(keys) :])]

    def with_rows(self, formula: Term) -> tuple[list[Term], Term]:
        """Return rows that name the columns which a formula reads, and the formula over these."""
        rows: dict[Entry, Apply] = {}

        def named(applied: Apply) -> Term:
            if applied.symbol not in self._options:
                return applied
            entry = self.entry(applied)
            columns = _columns(entry.symbol)
            names = (Var(f"current {len(rows)}.{n}", c.result) for n, c in enumerate(columns))
            row = rows.setdefault(entry, Apply(entry.symbol, (*entry.keys, *names)))
            return row.arguments[len(entry.keys) + columns.index(applied.symbol)]

        said = transform(formula, named)
        return [*rows.values()], said


def _columns(symbol: Symbol) -> list[Symbol]:
    """Return a function for each column of an option's content."""
    first = len(symbol.arguments) - symbol.unique
    keyed = structs.replace(symbol, arguments=symbol.arguments[:first], unique=0)
    return [
        structs.replace(keyed, name=f"column {number} of {symbol.name}", result=sort)
        for number, sort in enumerate(symbol.arguments[first:])
    ]
