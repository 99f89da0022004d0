"""A node's variables as rows: those that a line states, and candidates for unknown ones."""

from collections.abc import Iterator, Mapping
from itertools import chain, combinations, islice, product
from typing import Any, Final, assert_never

from accordant_runtime.contract import NodeId

from accordant.conformance.abstraction import Rows, is_phase
from accordant.conformance.logs.values import Context, Values
from accordant.finite.domains import Row, Structure, lookup
from accordant.finite.steps import Change
from accordant.model.layout import (
    Flat,
    Leaf,
    Stored,
    StoredLeaf,
    StoredMap,
    StoredOption,
    StoredProduct,
    StoredSet,
    StoredVariant,
    VariableLayout,
    leaves,
    symbols_in,
)
from accordant.model.system import Model
from accordant.model.term import BOOL, Symbol

_ELEMENTS: Final = 5
"""An unknown set is tried with the subsets of so many elements."""


def declared(model: Model) -> dict[str, dict[str, VariableLayout]]:
    """Return the variables that each role's code has, by name."""
    return {
        role.name: {
            variable.name: variable
            for variable in role.variables
            if variable.kind not in ("ghost", "const") and not is_phase(variable)
        }
        for role in model.roles
    }


def assignment(now: Structure, node: NodeId, rows: Rows) -> dict[Symbol, Change]:
    """Return the change that gives a node these rows; it is empty if the node has them."""
    found = {}
    for symbol, wanted in rows.items():
        table: Any = now.relations[symbol] if symbol.result == BOOL else now.functions[symbol]
        own = {row for row in table if row[0] == node}
        if symbol.result != BOOL:
            values = {row: lookup(symbol, wanted, row) for row in own | wanted.keys()}
            if put := {r: v for r, v in values.items() if lookup(symbol, table, r) != v}:
                found[symbol] = Change(put=put)
        elif own != wanted.keys():
            found[symbol] = Change(frozenset(wanted.keys() - own), frozenset(own - wanted.keys()))
    return found


def candidates(values: Values, stored: Stored, context: Context) -> tuple[list[Rows], bool]:
    """Return values for a variable of `context.node`, and whether all that matter are there."""
    at = (context.node,)

    def cells(columns: Mapping[Symbol, Any]) -> Rows:
        return {s: {at: v} if s.result != BOOL or v else {} for s, v in columns.items()}

    def rows(shape: Flat) -> Iterator[Row]:
        return values.rows(shape, context._replace(inputs=len(leaves(shape))))

    match stored:
        case StoredLeaf(symbol=symbol):
            shape: Flat = Leaf(symbol.result)
            return [cells({symbol: row[0]}) for row in rows(shape)], not values.sampled(shape)
        case StoredVariant(symbols=symbols, shape=shape):
            found = [cells(dict(zip(symbols, row, strict=True))) for row in rows(shape)]
            return found, not values.sampled(shape)
        case StoredOption(symbol=symbol, content=shape):
            some: list[Rows] = [{symbol: {at + row: True}} for row in rows(shape)]
            return [{symbol: {}}, *some], not values.sampled(shape)
        case StoredSet(symbol=symbol, element=shape):
            elements = [at + row for row in islice(rows(shape), _ELEMENTS + 1)]
            subsets = chain(*(combinations(elements[:_ELEMENTS], n) for n in range(_ELEMENTS + 1)))
            complete = len(elements) <= _ELEMENTS and values.finite(shape)
            return [{symbol: dict.fromkeys(subset, True)} for subset in subsets], complete
        case StoredProduct(parts=parts):
            own = [candidates(values, part, context) for part in parts]
            choices = list(islice(product(*(one for one, _ in own)), 2**_ELEMENTS + 1))
            sorts = (s for one in symbols_in(stored) for s in (*one.arguments, one.result))
            complete = len(choices) <= 2**_ELEMENTS and all(values.finite(Leaf(s)) for s in sorts)
            joined = [{s: r for part in choice for s, r in part.items()} for choice in choices]
            return joined, complete and all(whole for _, whole in own)
        case StoredMap():
            return [{}], False  # its initial value
    assert_never(stored)
