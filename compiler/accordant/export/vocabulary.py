"""What a model's sorts, symbols and values are called in TLA+, and how they are represented.

Nodes, opaque values and enum members are strings, and ordered values are natural numbers. A symbol
is a function of its *keys*: the node, and the keys of maps. If a relation has further columns, the
value at the keys is the set of their rows. So an option is a set of at most one element.
"""

import re
from collections.abc import Collection, Hashable, Iterator, Sequence
from itertools import count
from typing import Any, Final, assert_never

from accordant.export import notation as tla
from accordant.export.notation import Expression
from accordant.finite.domains import Row, Structure, computed_sorts, rank
from accordant.model import layout
from accordant.model.sorts import (
    EnumSort,
    IntegerSort,
    ListSort,
    MapSort,
    OpaqueSort,
    OrderedSort,
    QuorumSort,
    RoleSort,
    SetSort,
)
from accordant.model.system import Model
from accordant.model.term import BOOL, Sort, Symbol


class Inexpressible(Exception):
    """A part of the model has no translation; the message names it."""


HELPERS: Final = {
    "The": "The(s_, else_) == IF s_ = {} THEN else_ ELSE CHOOSE x_ \\in s_ : TRUE",
    "Range": "Range(f_) == {f_[x_] : x_ \\in DOMAIN f_}",
    "At": "At(s_, i_, else_) == IF i_ + 1 \\in DOMAIN s_ THEN s_[i_ + 1] ELSE else_  \\* from 0",
    "Get": "Get(f_, x_, else_) == IF x_ \\in DOMAIN f_ THEN f_[x_] ELSE else_",
    "Slice": "Slice(s_, i_, j_) ==  \\* from i_ up to but excluding j_, counted from 0\n"
    "  SubSeq(s_, IF i_ < 0 THEN 1 ELSE i_ + 1, IF j_ > Len(s_) THEN Len(s_) ELSE j_)",
    "IsPrefix": "IsPrefix(s_, t_) == Len(s_) <= Len(t_) /\\ s_ = SubSeq(t_, 1, Len(s_))",
    "Prefixes": "Prefixes(s_) == {SubSeq(s_, 1, i_) : i_ \\in 0 .. Len(s_)}",
    "Lists": "Lists(s_, most_) == UNION {[1 .. i_ -> s_] : i_ \\in 0 .. most_}",
    "Maps": "Maps(s_, t_) == UNION {[x_ -> t_] : x_ \\in SUBSET s_}",
    "Merge": "Merge(s_) ==  \\* of maps that agree on their common keys\n"
    "  [x_ \\in UNION {DOMAIN f_ : f_ \\in s_} |-> (CHOOSE f_ \\in s_ : x_ \\in DOMAIN f_)[x_]]",
    "Sum": "RECURSIVE Sum(_)\nSum(f_) ==\n  IF DOMAIN f_ = {} THEN 0\n"
    "  ELSE LET x_ == CHOOSE x_ \\in DOMAIN f_ : TRUE\n"
    "       IN f_[x_] + Sum([i_ \\in DOMAIN f_ \\ {x_} |-> f_[i_]])",
    "Concat": "RECURSIVE Concat(_)\nConcat(f_) ==  \\* in the order of the keys\n"
    "  IF DOMAIN f_ = {} THEN <<>>\n"
    "  ELSE LET x_ == CHOOSE x_ \\in DOMAIN f_ : \\A i_ \\in DOMAIN f_ : x_ <= i_\n"
    "       IN f_[x_] \\o Concat([i_ \\in DOMAIN f_ \\ {x_} |-> f_[i_]])",
}
"""Operators that a module defines if it uses them. No other name ends in `_`."""

_RESERVED: Final = """
    ACTION ACTION_CONSTRAINT ACTION_CONSTRAINTS ALIAS ASSUME ASSUMPTION AXIOM BOOLEAN BY CASE
    CHECK_DEADLOCK CHOOSE CONSTANT CONSTANTS CONSTRAINT CONSTRAINTS COROLLARY DEF DEFINE DEFS DOMAIN
    ELSE ENABLED EXCEPT EXTENDS FALSE HAVE HIDE IF IN INIT INSTANCE INVARIANT INVARIANTS LAMBDA
    LEMMA LET LOCAL MODULE NEW NEXT OBVIOUS OMITTED ONLY OTHER PICK POSTCONDITION PROOF PROPERTIES
    PROPERTY PROPOSITION PROVE QED RECURSIVE SPECIFICATION STATE STRING SUBSET SUFFICES SYMMETRY
    TAKE TEMPORAL THEN THEOREM TRUE TYPE TYPE_CONSTRAINT UNCHANGED UNION USE VARIABLE VARIABLES VIEW
    WITH WITNESS
    Naturals Integers Sequences FiniteSets TLC Nat Int Seq Len Append Head Tail SubSeq SelectSeq
    IsFiniteSet Cardinality Print PrintT Assert JavaTime TLCGet TLCSet Permutations SortSeq
    RandomElement Any ToString TLCEval
    Init Next Spec vars InRange InstanceInit InstanceNext
"""
"""The keywords of modules and configurations, the standard modules' names, and our own."""


def identifier(wanted: str, taken: Collection[str] = ()) -> str:
    """Return a name like `wanted` that is free. TLA+ allows no shadowing."""
    stem = re.sub(r"\W+", "_", wanted, flags=re.ASCII).strip("_")
    if not re.match(r"(?![WS]F(_|$))[A-Za-z]", stem):
        stem = f"x{stem}"
    names = (stem if number == 1 else f"{stem}{number}" for number in count(1))
    return next(name for name in names if name not in taken and name not in _TAKEN)


_TAKEN: Final = frozenset((*_RESERVED.split(), *HELPERS))


class Vocabulary:
    """The names of one module. `helpers` are those of `HELPERS` that were used so far."""

    def __init__(self, model: Model) -> None:
        self.model = model
        self.names: dict[Hashable, str] = {}
        self.helpers: set[str] = set()
        self.sorts = {d.sort: d for d in model.sorts}
        self.owner = {symbol: d for d in model.sorts for symbol in d.symbols}
        self.unbounded = set(computed_sorts(model))
        self.unbounded |= {
            d.sort
            for d in model.sorts_of(SetSort)
            if not self.unbounded.isdisjoint(layout.leaves(d.element))
        }
        stored = (v.stored for role in (*model.roles, model.ghosts) for v in role.variables)
        self._keys = dict(pair for one in stored for pair in _keys(one))

    def name(self, thing: Hashable, wanted: str) -> str:
        """Return the name of something at the top level of the module."""
        if thing not in self.names:
            self.names[thing] = identifier(wanted, self.names.values())
        return self.names[thing]

    def helper(self, name: str, *arguments: Expression) -> Expression:
        """Return a call of one of the `HELPERS`."""
        self.helpers.add(name)
        return tla.call(name, *arguments)

    def symbol(self, symbol: Symbol) -> Expression:
        """Return the name of a symbol."""
        wanted = symbol.declared if symbol.kind == "parameter" else symbol.name
        return Expression(self.name(wanted if symbol.kind == "parameter" else symbol, wanted))

    def sort(self, sort: Sort) -> Expression:
        """Return the set of a sort's values; of an unbounded sort, the instance's range."""
        if sort == BOOL:
            return Expression("BOOLEAN")
        wanted = "Ints" if isinstance(self.sorts[sort], IntegerSort) else sort.name
        return Expression(self.name(sort, wanted))

    def product(self, sorts: Sequence[Sort]) -> Expression:
        """Return the set of all rows of some sorts."""
        return tla.infix("\\X", *map(self.sort, sorts)) if sorts else Expression("{<<>>}")

    def keys(self, symbol: Symbol) -> int:
        """Return how many of a symbol's first arguments are keys."""
        finite = [sort not in self.unbounded for sort in symbol.arguments]
        if symbol.result == BOOL:
            return min(self._keys.get(symbol, 0), [*finite, False].index(False))
        if not all(finite):
            keys = "lists" if symbol.lists else "integers"
            raise Inexpressible(f"the map `{symbol.declared or symbol}`, whose keys are {keys}")
        return len(finite)

    def type(self, symbol: Symbol) -> Expression:
        """Return the set of a symbol's values."""
        keys = self.keys(symbol)
        rest = symbol.arguments[keys:]
        found = tla.prefixed("SUBSET", self.product(rest)) if rest else self.sort(symbol.result)
        for key in reversed(symbol.arguments[:keys]):
            found = Expression(tla.beside(f"[{self.sort(key).text} -> ", found.text, "]"))
        return found

    def blank(self, sort: Sort) -> Expression:
        """Return a fixed value of a sort, for where none matters."""
        if sort == BOOL:
            return Expression("FALSE")
        match declared := self.sorts[sort]:
            case OrderedSort() | IntegerSort():
                return Expression("0")
            case EnumSort():
                return Expression(f'"{declared.elements[0]}"')
            case SetSort() | MapSort(value=None):
                return tla.EMPTY
            case ListSort() | MapSort():
                return Expression("<<>>")
            case RoleSort() | OpaqueSort() | QuorumSort():
                return Expression(self.name(("blank", sort), f"Some{self.sort(sort).text}"))
        assert_never(declared)

    def literal(self, sort: Sort, value: Any, state: Structure) -> Expression:
        """Return a value of a finite structure."""

        def row(shape: layout.Flat, columns: Row) -> Expression:
            return self._row(layout.leaves(shape), columns, state)

        if sort == BOOL:
            return Expression(str(value).upper())
        match declared := self.sorts[sort]:
            case RoleSort() | OpaqueSort() | EnumSort():
                return Expression(f'"{value}"')
            case OrderedSort():
                return Expression(str(state.carriers[sort].index(value)))
            case IntegerSort():
                return number(value)
            case SetSort():
                rows = sorted(value, key=rank)
                return tla.enclosed("{", [row(declared.element, one) for one in rows], "}")
            case ListSort():
                return tla.enclosed("<<", [row(declared.element, one) for one in value], ">>")
            case MapSort():
                entries = [(row(declared.key, k), v) for k, v in sorted(value, key=rank)]
                if declared.value is None:
                    return tla.enclosed("{", [key for key, _ in entries], "}")
                return _table([(key, row(declared.value, v)) for key, v in entries])
            case QuorumSort():
                raise AssertionError("no symbol stores a quorum")
        assert_never(declared)

    def meaning(self, symbol: Symbol, state: Structure, prefix: Row = ()) -> Expression:
        """Return the value of a symbol in a finite structure, at some of its keys."""
        rest = symbol.arguments[len(prefix) :]
        if len(prefix) < self.keys(symbol):
            keys = (False, True) if rest[0] == BOOL else state.carriers[rest[0]]
            values = (self.meaning(symbol, state, (*prefix, key)) for key in keys)
            literals = (self.literal(rest[0], key, state) for key in keys)
            return _table(list(zip(literals, values, strict=True)))
        if symbol.result != BOOL:
            return self.literal(symbol.result, state.functions[symbol][prefix], state)
        rows = [r[len(prefix) :] for r in state.relations[symbol] if r[: len(prefix)] == prefix]
        if not rest:
            return self.literal(BOOL, bool(rows), state)
        return tla.enclosed("{", [self._row(rest, r, state) for r in sorted(rows, key=rank)], "}")

    def _row(self, sorts: Sequence[Sort], row: Row, state: Structure) -> Expression:
        return tla.row([self.literal(s, v, state) for s, v in zip(sorts, row, strict=True)])


def number(value: int) -> Expression:
    """Return an integer."""
    if abs(value) >= 2**31:
        raise Inexpressible(f"the number {value}, since TLC's integers have 32 bits")
    return Expression(str(value), tla.ATOM if value >= 0 else tla.OPERATOR)


def _table(entries: Sequence[tuple[Expression, Expression]]) -> Expression:
    pairs = [tla.infix(":>", key, value) for key, value in entries]
    return tla.infix("@@", *pairs) if pairs else Expression("<<>>")


def _keys(stored: layout.Stored) -> Iterator[tuple[Symbol, int]]:
    match stored:
        case layout.StoredOption(symbol, shape) | layout.StoredSet(symbol, shape):
            yield symbol, len(symbol.arguments) - len(layout.leaves(shape))
        case layout.StoredLeaf() | layout.StoredVariant():
            yield from ((symbol, len(symbol.arguments)) for symbol in layout.symbols_in(stored))
        case layout.StoredProduct():
            yield from (pair for part in stored.parts for pair in _keys(part))
        case layout.StoredMap():
            yield from _keys(stored.value)
        case _:
            assert_never(stored)
