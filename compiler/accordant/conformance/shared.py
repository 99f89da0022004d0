"""The shared constants of a cluster, as rigid symbols of the model.

A shared function is total, so its rows are added as its arguments come up: when a carrier grows,
and for integers, which have no carrier, when a formula first asks for them.
"""

from collections.abc import Callable, Collection, Hashable, Iterator, Mapping, Sequence
from functools import partial
from itertools import islice, product
from typing import Any

from accordant_runtime.contract import Module
from accordant_runtime.shared import SharedConstant, shared_value
from accordant_runtime.types import (
    ClassShape,
    EnumShape,
    MapShape,
    OptionShape,
    Shape,
    TupleShape,
    UnionShape,
)

from accordant.finite.domains import OTHER, Row
from accordant.finite.fast import LiveFunction, LiveRelation, Table
from accordant.model.layout import (
    Flat,
    Product,
    Stored,
    StoredMap,
    VariableLayout,
    Variant,
    leaves,
    symbols_in,
)
from accordant.model.system import Model
from accordant.model.term import BOOL, INT, Number, Sort, Symbol, subterms
lazy from accordant.finite.runs import LiveState

type _Rows = dict[Symbol, dict[Row, Hashable]]
type _Store = Callable[[Stored, Any, Row], _Rows]
type _Carriers = Mapping[Sort, Sequence[Hashable]]


class SharedRows:
    """The rows of one shared constant. `store` maps a value to the rows below a key."""

    def __init__(
        self,
        module: Module,
        cluster: Any,
        variable: VariableLayout,
        constant: SharedConstant,
        store: _Store,
    ) -> None:
        self._value = partial(shared_value, module, cluster, variable.name)
        self._data = getattr(cluster, constant.field)
        self._store = store
        self._keys: list[tuple[Flat, Shape]] = []
        self._spread = len(constant.arguments) > 1
        stored = variable.stored
        shape = MapShape(constant.key, constant.result) if constant.arguments else constant.result
        while isinstance(stored, StoredMap) and isinstance(shape, MapShape):
            self._keys.append((stored.key, shape.key))
            stored, shape = stored.value, shape.value
        self._stored = stored
        self._sorts = [sort for key, _ in self._keys for sort in leaves(key)]
        self._integers = [index for index, sort in enumerate(self._sorts) if sort == INT]
        self._asked: dict[Row, None] = {}  # the integer arguments that have rows

    def results(self) -> None:
        """Map every value that the constant can have, so that the carriers hold them."""
        values = [self._data]
        for _ in self._keys:
            tables = (one.values() if isinstance(one, Mapping) else one or () for one in values)
            values = [value for table in tables for value in table]
        for value in values:
            self._store(self._stored, value, ())

    def first(self, carriers: _Carriers, integers: Collection[int]) -> _Rows:
        """Return the rows for the carriers at the start, and for the given integer arguments."""
        self._asked = dict.fromkeys(product([*integers, OTHER], repeat=len(self._integers)))
        rows: _Rows = {symbol: {} for symbol in symbols_in(self._stored)}
        for asked in self._asked:
            for symbol, more in self._rows(carriers, dict(zip(self._integers, asked, strict=True))):
                rows[symbol] |= more
        return rows

    def attach(self, state: LiveState) -> None:
        """Keep the rows in `state` from now on."""
        self._state = state
        for symbol in symbols_in(self._stored) if self._integers else ():
            structure = state.structure
            rows: _Relation | _Function
            if symbol.result == BOOL:
                rows = _Relation(structure.relations[symbol])
            else:
                rows = _Function(structure.functions[symbol])
            rows.ask = self._ask
            state.replace(symbol, rows)

    def grown(self, sort: Sort, element: Hashable) -> None:
        """Add the rows that have a new element among their arguments."""
        for index in (index for index, own in enumerate(self._sorts) if own == sort):
            for asked in self._asked:
                self._add({index: element} | dict(zip(self._integers, asked, strict=True)))

    def _ask(self, columns: Mapping[int, Hashable]) -> None:
        asked = tuple(columns.get(index, OTHER) for index in self._integers)
        if OTHER not in asked and asked not in self._asked:
            self._asked[asked] = None
            self._add(dict(zip(self._integers, asked, strict=True)))

    def _add(self, known: Mapping[int, Hashable]) -> None:
        structure: Any = self._state.structure
        for symbol, rows in self._rows(structure.carriers, known):
            if symbol.result == BOOL:
                relation = structure.relations[symbol]
                relation.change([row for row in rows if row not in relation], ())
            else:
                structure.functions[symbol].change(rows)

    def _rows(
        self, carriers: _Carriers, known: Mapping[int, Hashable]
    ) -> Iterator[tuple[Symbol, dict[Row, Hashable]]]:
        choices = [
            (known[index],) if index in known else (False, True) if s == BOOL else carriers[s]
            for index, s in enumerate(self._sorts)
        ]
        for key in product(*choices):
            columns = (0 if column == OTHER else column for column in key)
            arguments = [decoded(flat, shape, columns) for flat, shape in self._keys]
            if self._spread:
                arguments[:1] = arguments[0]
            yield from self._store(self._stored, self._value(*arguments), key).items()


def initial_integers(model: Model) -> set[int]:
    """Return the integers at which initial values may apply a shared function."""
    terms = (part for update in model.initial for part in subterms(update.value))
    return {0, *(term.value for term in terms if isinstance(term, Number))}


def decoded(flat: Flat, shape: Shape, columns: Iterator[Any]) -> Any:
    """Return the module's value that has these columns."""
    match flat, shape:
        case Product(), TupleShape() | ClassShape():
            parts = [decoded(f, s, columns) for f, s in zip(flat.parts, shape.parts, strict=True)]
            return shape.make(*parts) if isinstance(shape, ClassShape) else tuple(parts)
        case Variant(), OptionShape() | UnionShape():
            tag, value = next(columns), None
            shapes = shape.cases if isinstance(shape, UnionShape) else (shape.content,)
            for label, case, own in zip(flat.labels, flat.cases, shapes, strict=True):
                payload = list(islice(columns, len(leaves(case))))
                if label == tag:
                    value = decoded(case, own, iter(payload))
            return value
        case _, EnumShape(enum=enum):
            return enum(next(columns))
        case _:
            return next(columns)


type _Ask = Callable[[Mapping[int, Hashable]], None]


class _Function(LiveFunction):
    """A function that is asked to define a row before it is looked for."""

    ask: _Ask

    def __contains__(self, row: Any) -> bool:
        self.ask(dict(enumerate(row)))
        return super().__contains__(row)


class _Relation(LiveRelation):
    """The same for a relation, which is also searched by some of its columns."""

    ask: _Ask

    def __contains__(self, row: Any) -> bool:
        self.ask(dict(enumerate(row)))
        return super().__contains__(row)

    def table(self, columns: tuple[int, ...]) -> Table:
        table = super().table(columns)
        if not isinstance(table, _Index):
            table = self._tables[columns] = _Index(table, columns, self.ask)
        return table


class _Index(dict[Any, Any]):
    def __init__(self, table: Table, columns: tuple[int, ...], ask: _Ask) -> None:
        super().__init__(table)
        self._columns, self._ask = columns, ask

    def get(self, key: Any, default: Any = None) -> Any:
        values = (key,) if len(self._columns) == 1 else key
        self._ask(dict(zip(self._columns, values, strict=True)))
        return super().get(key, default)
