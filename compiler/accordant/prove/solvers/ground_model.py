"""Reads the solver's model of ground formulas as a finite structure, for `instantiation`.

Its elements are the values of ground terms. A relation has only the rows that the solver needed.
Where the solver leaves a function open, it has its least value, as in an initial state.
"""

from collections.abc import Collection, Iterator, Mapping, Set
from fractions import Fraction
from functools import cached_property
from itertools import product
from math import prod
from typing import Any, NamedTuple

import z3

from accordant.finite.domains import Row, Structure, Value
from accordant.model.term import BOOL, Sort, Symbol
from accordant.prove.encoding import Signature


class Name(NamedTuple):
    """A ground term. `depth`: the number of instantiations that led to it."""

    depth: int
    text: str
    sort: Sort
    symbol: Symbol | None = None
    arguments: tuple[Name, ...] = ()


class _Rows(frozenset[Row]):
    """Rows in a fixed order, so that the instances which are seen first do not depend on hashes."""

    def __init__(self, rows: Collection[Row]) -> None:
        self._order = rows

    def __iter__(self) -> Iterator[Row]:
        return iter(self._order)

    def __sub__(self, other: Set[object]) -> frozenset[Row]:
        return _Rows([row for row in self._order if row not in other])


class Candidate:
    """A `state`, the `names` of its elements, and the atoms that are `true`, by their texts."""

    def __init__(self, signature: Signature, model: Any, constants: Mapping[str, Name]) -> None:
        """`constants`: all that are declared, by their texts."""
        self._signature = signature
        self._context, self._model = model.ctx.ref(), model.model
        self._read: dict[int, Value] = {}
        self.names: dict[Sort, dict[Value, Name]] = {sort: {} for sort in signature.sorts}
        self.names[BOOL] = {False: Name(0, "false", BOOL), True: Name(0, "true", BOOL)}
        for sort, members in signature.members.items():
            self.names[sort] = {m.name: Name(0, signature.element(m), sort) for m in members}
        self._values = {n.text: value for some in self.names.values() for value, n in some.items()}
        self.true: set[str] = set()
        self.terms = len(constants)
        """Roughly the number of terms in the model."""
        self._constants(constants)
        tables = self.tables = dict(self._tables())
        """The rows that the solver has decided on: those of functions, and the true ones."""
        while sum(self._name_values(symbol, table) for symbol, table in tables.items()):
            pass
        for sort, known in self.names.items():
            known.update({} if known else {0: constants[any_of(signature, sort)]})
        del self._context, self._model, self._read  # raw pointers, valid only while `model` lives

    def value(self, name: Name) -> Value:
        """Return the element that a term stands for."""
        if name.symbol is not None:
            return self.state.functions[name.symbol][tuple(map(self.value, name.arguments))]
        return self._values.get(name.text, self.state.carriers[name.sort][0])

    @cached_property
    def aside(self) -> frozenset[Name]:
        """The ordered values that are only compared with others, and are in no row of the state."""
        rows = ((s, row) for s, table in self.tables.items() if s.mutable for row in table)
        used = {pair for symbol, row in rows for pair in zip(symbol.arguments, row, strict=True)}
        ordered = (pair for sort in self._signature.orders for pair in self.names[sort].items())
        return frozenset(name for value, name in ordered if (name.sort, value) not in used)

    @property
    def function_rows(self) -> int:
        """How many rows the functions of `state` have, which is known before it is built."""
        functions = (symbol for symbol in self._signature.names if symbol.result != BOOL)
        return sum(prod(len(self.names[sort]) for sort in f.arguments) for f in functions)

    @cached_property
    def state(self) -> Structure:
        """The solver's model, with every function made total."""
        signature, tables = self._signature, self.tables
        carriers = {sort: tuple(names) for sort, names in self.names.items()}
        relations: dict[Symbol, frozenset[Row]] = {}
        functions: dict[Symbol, dict[Row, Value]] = {}
        for sort, less in signature.orders.items():
            row = carriers[sort] = tuple(sorted(carriers[sort], key=lambda x: Fraction(str(x))))
            relations[less] = _Rows([(x, y) for i, y in enumerate(row) for x in row[:i]])
        for symbol in signature.names:
            known = tables.get(symbol, {})
            if symbol.result == BOOL:
                relations[symbol] = _Rows(known)
            else:
                rows = product(*(carriers[sort] for sort in symbol.arguments))
                functions[symbol] = {**dict.fromkeys(rows, carriers[symbol.result][0]), **known}
        return Structure(carriers, relations, functions)

    # --- names ------------------------------------------------------------------------------

    def _call(self, value: Value, name: Name) -> bool:
        """Name an element, unless it has a shallower name; return whether it had none."""
        known = self.names[name.sort].get(value)
        better = known is None or name.depth < known.depth
        if better:
            self.names[name.sort][value] = name
        return better

    def _name_values(self, symbol: Symbol, table: Mapping[Row, Value]) -> bool:
        """Name elements after the applications that give them; return whether any is new."""
        changed, head = False, self._signature.names[symbol]
        columns = [self.names[sort] for sort in symbol.arguments]
        for row, value in table.items() if symbol.result != BOOL else ():
            names = tuple(known[x] for known, x in zip(columns, row, strict=True) if x in known)
            if len(names) == len(row):
                text = f"({head} {' '.join(name.text for name in names)})" if row else head
                depth = max((name.depth + 1 for name in names), default=0)
                changed |= self._call(value, Name(depth, text, symbol.result, symbol, names))
        return changed

    # --- the solver's model, read without an object for each term ---------------------------

    def _constants(self, constants: Mapping[str, Name]) -> None:
        context, model = self._context, self._model
        for number in range(z3.Z3_model_get_num_consts(context, model)):
            declared = z3.Z3_model_get_const_decl(context, model, number)
            text = self._text(declared)
            value = self._value(z3.Z3_model_get_const_interp(context, model, declared))
            self._values[text] = value
            if value is True:
                self.true.add(text)
        for text, name in constants.items():
            if text in self._values:
                self._call(self._values[text], name)

    def _tables(self) -> Iterator[tuple[Symbol, dict[Row, Value]]]:
        context, model = self._context, self._model
        numbers = range(z3.Z3_model_get_num_funcs(context, model))
        found = {
            self._text(d): d
            for d in (z3.Z3_model_get_func_decl(context, model, n) for n in numbers)
        }
        for symbol, text in self._signature.names.items():
            if text in found:
                yield symbol, self._table(found[text], len(symbol.arguments))
            elif self._values.get(text, False) is not False:
                yield symbol, {(): self._values[text]}

    def _table(self, declared: Any, arity: int) -> dict[Row, Value]:
        context, table = self._context, {}
        meaning = z3.Z3_model_get_func_interp(context, self._model, declared)
        z3.Z3_func_interp_inc_ref(context, meaning)
        entries = z3.Z3_func_interp_get_num_entries(context, meaning)
        self.terms += entries
        for number in range(entries):
            entry = z3.Z3_func_interp_get_entry(context, meaning, number)
            z3.Z3_func_entry_inc_ref(context, entry)
            value = self._value(z3.Z3_func_entry_get_value(context, entry))
            if value is not False:
                row = [
                    self._value(z3.Z3_func_entry_get_arg(context, entry, i)) for i in range(arity)
                ]
                table[tuple(row)] = value
            z3.Z3_func_entry_dec_ref(context, entry)
        z3.Z3_func_interp_dec_ref(context, meaning)
        return table

    def _text(self, declared: Any) -> str:
        return str(
            z3.Z3_get_symbol_string(self._context, z3.Z3_get_decl_name(self._context, declared))
        )

    def _value(self, term: Any) -> Value:
        found = self._read.get(term.value)
        if found is None:
            if z3.Z3_is_numeral_ast(self._context, term):
                found = z3.Z3_get_numeral_string(self._context, term)
            else:
                text = self._text(z3.Z3_get_app_decl(self._context, term))
                found = self._values.get(text, text)
            self._read[term.value] = found
        return found


def any_of(signature: Signature, sort: Sort) -> str:
    """Return the text of an unconstrained constant: no sort is empty."""
    return f"any{signature.sorts.index(sort)}"


def model_of(solver: Any) -> Any:
    """Return a solver's model without compaction, so that it lists every row that was used."""
    before = z3.get_param("model.compact")
    z3.Z3_global_param_set("model.compact", "false")
    try:
        return solver.model()
    finally:
        z3.Z3_global_param_set("model.compact", before)
