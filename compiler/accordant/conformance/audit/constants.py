"""The parameters and shared constants with which rows are evaluated."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from itertools import product
from typing import Any

from accordant_runtime.contract import Module, shared_fields
from accordant_runtime.shared import shared_constants, shared_value
from msgspec import structs

from accordant.conformance.abstraction import Unnamed
from accordant.conformance.audit.carriers import Further
from accordant.conformance.audit.clauses import Unevaluable
from accordant.conformance.audit.tables import Tables
from accordant.conformance.shared import decoded
from accordant.finite.domains import Value
from accordant.model.layout import StoredMap, VariableLayout, leaves, symbols_in
from accordant.model.term import BOOL, INT, Sort, Symbol


@dataclass(frozen=True, slots=True)
class Constants:
    """The values that are known, by name. Shared functions are known only with a `cluster`."""

    parameters: Mapping[str, int] = field(default_factory=dict)
    shared: Mapping[str, Any] = field(default_factory=dict)
    cluster: Any = None

    @classmethod
    def of_cluster(cls, module: Module, cluster: Any) -> Constants:
        """Return all values of a module's `Cluster`."""
        fields = module.CLUSTER_FIELDS.items()
        parameters = {name: getattr(cluster, f) for name, f in fields if name not in module.ROLES}
        shared = {name: getattr(cluster, f) for name, f in shared_fields(module).items()}
        return cls(parameters, shared, cluster)


class SharedConstants:
    """Puts the shared constants into some tables. A function is tabulated for each search."""

    def __init__(self, tables: Tables, constants: Constants) -> None:
        self._tables = tables
        self._cluster = constants.cluster
        self._functions: list[VariableLayout] = []
        for variable in tables.model.ghosts.variables:
            if variable.kind != "const" or variable.name not in constants.shared:
                continue
            if not variable.arity:
                tables.add_variable("", variable, (), constants.shared[variable.name])
            elif constants.cluster is not None:
                self._add_function(variable)

    def _add_function(self, variable: VariableLayout) -> None:
        """Declare its entries as rigid, so that they anchor no argument and have no default."""
        tables = self._tables
        tables.add_variable("", variable, (), {})
        for symbol in filter(tables.of.__contains__, symbols_in(variable.stored)):
            table = tables.of[symbol]
            entries = structs.replace(table.entries, mutable=False)
            tables.of[symbol] = replace(table, entries=entries)
        self._functions.append(variable)

    def arguments(self, symbols: Collection[Symbol]) -> set[Sort]:
        """Return the sorts of the arguments of the shared functions among some symbols."""
        return {sort for _, stored in self._used(symbols) for sort in leaves(stored.key)}

    def tabulate(self, symbols: Collection[Symbol], carriers: Mapping[Sort, Any]) -> None:
        """Add the rows of the shared functions among some symbols. Raises `Unevaluable`."""
        tables = self._tables
        finite = {BOOL: (False, True), **tables.model.enums, **tables.values.nodes}
        known = {**carriers, **finite}
        for name, stored in self._used(symbols):
            sorts = leaves(stored.key)
            (symbol, *others) = symbols_in(stored)
            is_simple = not others and symbol.arguments == sorts
            if not (is_simple and known.keys() >= set(sorts) and symbol.result in {INT, *finite}):
                raise Unevaluable(f"calls `{name}`, whose values cannot be listed")
            shape = shared_constants(tables.module)[name].key
            element = tables.values.element(symbol.result)
            rows = tables.rows[tables.of[symbol].entries] = set()
            for key in product(*(filter(_is_real, known[sort]) for sort in sorts)):
                argument = decoded(stored.key, shape, iter(key))
                value = element(shared_value(tables.module, self._cluster, name, argument))
                if symbol.result != BOOL:
                    rows.add((*key, value))
                elif value:
                    rows.add(key)

    def _used(self, symbols: Collection[Symbol]) -> list[tuple[str, StoredMap]]:
        return [
            (one.name, one.stored)
            for one in self._functions
            if isinstance(one.stored, StoredMap)
            and any(s in symbols for s in symbols_in(one.stored))
        ]


def _is_real(value: Value) -> bool:
    return not isinstance(value, Further | Unnamed)
