"""Stored variables as relations that have a row for each stored entry, and no others.

A map with two keys has a value for every pair of keys, but stores few of them. So a function of the
model is kept as the relation of its entries, and has its initial value everywhere else. `sparse.py`
rewrites formulas to match. The column of a `single` role's node is left out.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, assert_never

from accordant_runtime.contract import Message, Module, Role

from accordant.conformance.abstraction import field_values
from accordant.conformance.audit.spellings import Spellings
from accordant.conformance.audit.values import Values, parts_of
from accordant.finite.domains import Row
from accordant.model.layout import (
    Flat,
    History,
    SignatureLayout,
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
from accordant.model.term import BOOL, FALSE, Sort, Symbol

type _Store = Callable[[Row, Any], None]
"""Adds the rows of a value, after the given columns of its node and keys."""


@dataclass(frozen=True, slots=True)
class Table:
    """How a symbol of the model is stored.

    `entries` has the symbol's arguments from position `first` on, and then the value of a function.
    The first `width` arguments select an entry of a map; it is 0 if the variable is no map. If a
    missing entry of a relation is not empty, `assigned` has the keys of the others.

    `label` and the shapes of the `keys` name a row in reports. The keys end before `end`.
    """

    entries: Symbol
    first: int
    width: int
    assigned: Symbol | None
    label: str
    keys: tuple[Flat, ...]
    end: int


class Tables:
    """The rows of the `wanted` symbols. `of` has a `Table` for each symbol that has been read.

    `nodes` has all nodes of the roles whose nodes are known.
    """

    def __init__(
        self,
        model: Model,
        module: Module,
        wanted: Collection[Symbol],
        nodes: dict[Sort, tuple[str, ...]],
        spellings: Spellings | None = None,
    ) -> None:
        self.model = model
        self.module = module
        services: dict[Sort, tuple[str, ...]] = {Sort(name): (name,) for name in model.services}
        self.values = Values(model, module, services | nodes, spellings)
        self.of: dict[Symbol, Table] = {}
        self.rows: dict[Symbol, set[Row]] = {}
        self._wanted = wanted
        self._initial = {update.symbol: update.value for update in model.initial}

    def content(self, symbol: Symbol) -> list[set[Row] | None]:
        """Return all that is stored of a symbol, for comparing it with another reading."""
        table = self.of.get(symbol)
        relations = (table.entries, table.assigned) if table else ()
        return [None if relation is None else self.rows[relation] for relation in relations]

    def add_node(self, code: Role, names: Collection[str]) -> None:
        """Add some variables or constants of a node, a service or a group of a service."""
        layout = next(role for role in self.model.roles if role.name == code.ROLE)
        node: Row = () if layout.single else (code.id,)
        for variable in layout.variables:
            is_code = variable.kind != "ghost" and not variable.is_phase
            if is_code and variable.name in names and variable.name in code.VARIABLES:
                value = getattr(code, code.VARIABLES[variable.name])
                self.add_variable(code.ROLE, variable, node, value)

    def add_variable(self, role: str, variable: VariableLayout, node: Row, value: Any) -> None:
        """Add a variable of a role, or with an empty `role`, a shared constant."""
        if any(symbol in self._wanted for symbol in symbols_in(variable.stored)):
            label = f"{role}.{variable.name}" if role else variable.name
            self._store(variable.stored, label, bool(role), ())(node, value)

    def add_outputs(self, service: str, outputs: Iterable[Message]) -> None:
        """Add all outputs that a service has ever made."""
        recorded = list(outputs)
        for layout, history in self.histories_of(service):
            entries = Symbol(history.symbol.name, history.symbol.arguments[1:], BOOL, mutable=True)
            keys = tuple(field.shape for field in layout.fields)
            is_named = not any(field.optional for field in layout.fields)
            end = len(history.symbol.arguments) if is_named else 1
            label = f"output {layout.name}"
            table = Table(entries, 1, 0, None, label, keys if is_named else (), end)
            self.of[history.symbol] = table
            own = (one for one in recorded if type(one) is self.module.OUTPUTS[layout.name])
            self.rows.setdefault(entries, set()).update(self._output_rows(layout, history, own))

    def histories_of(self, service: str) -> list[tuple[SignatureLayout, History]]:
        """Return the wanted histories of a service's outputs, unless they have sets."""
        return [
            (layout, history)
            for layout in self.model.outputs
            for history in layout.histories
            if history.sender.name == service and history.symbol in self._wanted
            if all(field.member is None for field in layout.fields)
        ]

    def _output_rows(
        self, layout: SignatureLayout, history: History, outputs: Iterable[Message]
    ) -> Iterator[Row]:
        converters = [self.values.columns(field.shape) for field in layout.fields]
        for output in outputs:
            row: Row = ()
            present = iter(history.present)
            for field, columns, value in zip(
                layout.fields, converters, field_values(output), strict=True
            ):
                is_some = value is not None or not field.optional
                wanted = next(present) if field.optional else True
                if wanted is None:
                    blanks = map(self.values.blank, leaves(field.shape))
                    row += (is_some, *(columns(value) if is_some else blanks))
                elif wanted != is_some:
                    break  # it belongs to another history
                elif is_some:
                    row += columns(value)
            else:
                yield row

    def _store(self, stored: Stored, label: str, has_node: bool, keys: tuple[Flat, ...]) -> _Store:
        """Return what stores a value below the `keys` of the enclosing maps."""

        def adding(symbol: Symbol, *element: Flat) -> Callable[[Row], None]:
            return self.rows[self._declare(symbol, label, has_node, keys, element).entries].add

        store: _Store
        match stored:
            case StoredMap(key=key, value=inner):
                below = self._store(inner, label, has_node, (*keys, key))
                return _each_entry(self.values.columns(key), below)
            case StoredProduct(parts=parts):
                return _each_part([self._store(part, label, has_node, keys) for part in parts])
            case StoredLeaf(symbol=symbol):
                store = _cell(symbol, adding(symbol), self.values.element(symbol.result))
            case StoredVariant(symbols=symbols, shape=shape):
                cells = _each_part([_cell(one, adding(one), lambda x: x) for one in symbols])
                store = _converted(self.values.columns(shape), cells)
            case StoredOption(symbol=symbol, content=content):
                contents = _each_element(self.values.columns(content), adding(symbol))
                store = _converted(lambda value: () if value is None else (value,), contents)
            case StoredSet(symbol=symbol, element=element):
                store = _each_element(self.values.columns(element), adding(symbol, element))
            case _:
                assert_never(stored)
        for symbol in symbols_in(stored):
            if (assigned := self.of[symbol].assigned) is not None:
                store = _noting_keys(self.rows[assigned], store)
        return store

    def _declare(
        self,
        symbol: Symbol,
        label: str,
        has_node: bool,
        keys: tuple[Flat, ...],
        element: tuple[Flat, ...],
    ) -> Table:
        start = 1 if has_node else 0
        first = 1 if has_node and symbol.arguments[0] in self.model.singles else 0
        width = start + sum(len(leaves(key)) for key in keys)
        end = width + sum(len(leaves(shape)) for shape in element)
        columns = symbol.arguments[first:]
        assigned = None
        if symbol.result != BOOL:
            entries = Symbol(symbol.name, (*columns, symbol.result), BOOL, mutable=True, unique=1)
        else:
            entries = Symbol(symbol.name, columns, BOOL, mutable=True, unique=symbol.unique)
            if keys and self._initial.get(symbol, FALSE) != FALSE:
                sorts = symbol.arguments[first:width]
                assigned = Symbol(f"keys of {symbol.name}", sorts, BOOL, mutable=True)
                self.rows.setdefault(assigned, set())
        self.rows.setdefault(entries, set())
        table = Table(entries, first, width if keys else 0, assigned, label, keys + element, end)
        self.of[symbol] = table
        return table


def count_rows(stored: Stored, value: Any) -> int:
    """Return how many entries and elements a variable has. Any other variable is one row."""
    if isinstance(stored, StoredMap):
        return sum(count_rows(stored.value, entry) for entry in value.values())
    return len(value) if isinstance(stored, StoredSet) else 1


def _cell(symbol: Symbol, add: Callable[[Row], None], element: Callable[[Any], Any]) -> _Store:
    if symbol.result == BOOL:
        return lambda keys, value: add(keys) if value else None
    return lambda keys, value: add((*keys, element(value)))


def _converted(convert: Callable[[Any], Any], store: _Store) -> _Store:
    return lambda keys, value: store(keys, convert(value))


def _each_entry(columns: Callable[[Any], Row], below: _Store) -> _Store:
    def store(keys: Row, value: Any) -> None:
        for key, entry in value.items():
            below(keys + columns(key), entry)

    return store


def _each_part(parts: Sequence[_Store]) -> _Store:
    def store(keys: Row, value: Any) -> None:
        for part, part_value in zip(parts, parts_of(value), strict=True):
            part(keys, part_value)

    return store


def _each_element(columns: Callable[[Any], Row], add: Callable[[Row], None]) -> _Store:
    def store(keys: Row, value: Any) -> None:
        for element in value:
            add(keys + columns(element))

    return store


def _noting_keys(assigned: set[Row], inner: _Store) -> _Store:
    def store(keys: Row, value: Any) -> None:
        assigned.add(keys)
        inner(keys, value)

    return store
