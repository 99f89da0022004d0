"""Counterexamples to a clause, as the keys of the rows that it reads."""

from collections.abc import Mapping
from itertools import islice
from typing import Final, NamedTuple

from accordant_runtime.integers import show
from accordant_runtime.payloads import unpack

from accordant.conformance.abstraction import Unnamed
from accordant.conformance.audit.carriers import Further
from accordant.conformance.audit.clauses import Clause
from accordant.conformance.audit.tables import Tables
from accordant.finite.domains import Row, Value
from accordant.model.formulas.forms import Names
from accordant.model.layout import flat_text, leaves
from accordant.model.term import (
    Apply,
    Element,
    Join,
    Number,
    Quantified,
    Sum,
    Term,
    Var,
    free_variables,
    subterms,
)

MOST: Final = 1000
"""How many counterexamples a search collects."""


class NamedRow(NamedTuple):
    """A row of a variable, such as `Store.holds`. Without `keys` it is the whole variable."""

    variable: str
    keys: tuple[str, ...]


class Offence(NamedTuple):
    """`rows` that together break a clause, and the `values` of variables that select them."""

    rows: tuple[NamedRow, ...]
    values: tuple[tuple[str, str], ...]


class RowNames:
    """Names the rows that a clause reads, given values for its `variables`.

    Those are the keys of the rows, and the variables that select rows in a sum or a quantifier.
    """

    def __init__(self, tables: Tables, clause: Clause) -> None:
        self._tables = tables
        reads = [
            term
            for term in subterms(clause.body)
            if isinstance(term, Apply) and term.symbol in tables.of and term.symbol.mutable
        ]
        self._whole = tuple(dict.fromkeys(NamedRow(tables.of[r.symbol].label, ()) for r in reads))
        self._reads = [
            read
            for read in reads
            if all(k in clause.variables or type(k) in (Element, Number) for k in self._keys(read))
        ]
        keys = (key for read in self._reads for key in self._keys(read))
        in_keys = tuple(dict.fromkeys(key for key in keys if isinstance(key, Var)))
        binders = (t for t in subterms(clause.body) if isinstance(t, Quantified | Sum | Join))
        inside = {variable for binder in binders for variable in free_variables(binder)}
        # The other columns of an option or a record are needed to show its value.
        stems = {_stem(variable) for variable in inside.intersection(clause.variables) - {*in_keys}}
        self._selectors = [v for v in clause.variables if _stem(v) in stems]
        self.variables = tuple(dict.fromkeys((*in_keys, *self._selectors)))

    def offence(self, values: Row) -> Offence:
        """Return the rows, or the variables if the clause is about no particular row."""
        known = dict(zip(self.variables, values, strict=True))
        rows = tuple(dict.fromkeys(self._row(read, known) for read in self._reads))
        selected = tuple((one.name, _column(one, known)) for one in self._selectors)
        return Offence(rows or self._whole, selected)

    def _keys(self, read: Apply) -> tuple[Term, ...]:
        table = self._tables.of[read.symbol]
        return read.arguments[table.first : table.end]

    def _row(self, read: Apply, known: Mapping[Var, Value]) -> NamedRow:
        table = self._tables.of[read.symbol]
        columns = iter([_column(key, known) for key in self._keys(read)])
        node = () if table.first else (next(columns),)
        keys = [flat_text(key, list(islice(columns, len(leaves(key))))) for key in table.keys]
        return NamedRow(table.label, (*node, *keys))


def _stem(variable: Var) -> str:
    return Names().again(variable).name


def _column(key: Term, known: Mapping[Var, Value]) -> str:
    if isinstance(key, Element | Number):
        return key.name if isinstance(key, Element) else show(key.value)
    assert isinstance(key, Var)
    value = known[key]
    if isinstance(value, Further | Unnamed):
        return f"<any other {value.sort}>"
    if isinstance(value, int):
        return str(value).lower() if isinstance(value, bool) else show(value)
    return str(unpack(value))
