"""The search for the rows that break one clause."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from accordant.conformance.audit.carriers import (
    Limits,
    carrier_of,
    limits_of,
    structure_for,
    variables_in,
)
from accordant.conformance.audit.clauses import Clause
from accordant.conformance.audit.constants import Constants, SharedConstants
from accordant.conformance.audit.counters import with_successors
from accordant.conformance.audit.offences import MOST, Offence, RowNames
from accordant.conformance.audit.sparse import Sparse
from accordant.conformance.audit.tables import Tables
from accordant.finite.domains import Normalizer, Row, Structure
from accordant.finite.fast import Indexes, Program, RowsFirst, known_sizes
from accordant.model.term import Term, Var, exists, negation, subterms, symbols_of


class Found(NamedTuple):
    """Up to `MOST` `offences`; none if the clause holds, as far as the `limits` allow."""

    offences: list[Offence]
    limits: Limits


class Searches:
    """Searches some tables. The indexes of a search are dropped after it."""

    def __init__(self, tables: Tables, constants: Constants) -> None:
        self._tables = tables
        self._parameters = constants.parameters
        self._shared = SharedConstants(tables, constants)

    def offences(self, clause: Clause) -> Found:
        """Return the counterexamples to a clause. Raises `Unevaluable`."""
        tables = self._tables
        normalizer = Normalizer()
        broken = normalizer.formula(negation(with_successors(clause.body, tables.model)))
        body = Sparse(tables, normalizer).formula(broken)
        search = exists(clause.variables, body)
        symbols = symbols_of(broken)
        arguments = self._shared.arguments(symbols)
        limits = limits_of(search, tables, arguments)

        # Initial values may bring variables too. Those of `Sparse` itself take only stored values.
        counts = variables_in(broken)
        for update in tables.model.initial:
            if update.symbol in symbols:
                counts += variables_in(update.value)
        used = {*(term.sort for term in subterms(search)), *(v.sort for v in clause.variables)}
        atomic = [one.sort for one in tables.model.sorts if one.atomic and one.sort in used]
        carriers = {
            sort: carrier_of(tables, sort, counts[sort])
            if sort not in arguments or sort in tables.model.counters
            else carrier_of(tables, sort, 0)
            for sort in atomic
        }
        self._shared.tabulate(symbols, carriers)
        structure = structure_for(search, tables, carriers, self._parameters)

        # A search that need not list its solutions has more freedom, and usually finds none.
        indexes = Indexes()
        if next(self._solutions((), search, structure, indexes), None) is None:
            return Found([], limits)
        names = RowNames(tables, clause)
        others = [variable for variable in clause.variables if variable not in names.variables]
        keys: set[Row] = set()
        for row in self._solutions(names.variables, exists(others, body), structure, indexes):
            keys.add(row)
            if len(keys) == MOST or not row:
                break
        return Found(sorted(map(names.offence, keys)), limits)

    def _solutions(
        self, variables: Sequence[Var], formula: Term, structure: Structure, indexes: Indexes
    ) -> Iterator[Row]:
        sizes = known_sizes(self._tables.model)
        program = Program((), indexes, sizes, RowsFirst(sizes, structure))
        program.yields = True
        names = {variable: program.normalizer.fresh(variable) for variable in variables}
        row = "".join(f"{program.name(variable)}, " for variable in names.values())
        normal = program.normalizer.term(formula, names)
        program.collect(list(names.values()), [normal], (), lambda: [f"yield ({row})"])
        solutions: Iterator[Row] = program.build()[1](structure)
        return solutions
