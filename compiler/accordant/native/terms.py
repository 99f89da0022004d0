"""Compiles the terms of a finite instance to C expressions.

An element is its *place*, the index in its carrier. So an order is `<`, and the successor is `+ 1`.
A quantifier over one sort whose body reads adjacent rows is evaluated bit-parallel, with one bit of
a word per element. A test for a quorum is then one table lookup. Integers are their values, not
places (see `integers`). Lists and maps outside their range are numbered after it (see values.h).
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from math import inf, prod
from typing import assert_never

from accordant.finite.domains import Normalizer, lookup
from accordant.finite.fast import cost_of_test
from accordant.finite.reference import carrier
from accordant.model.term import (
    BOOL,
    INT,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Element,
    Equal,
    Iff,
    Implies,
    Ite,
    Join,
    Not,
    Number,
    Operation,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
    conjuncts,
    free_variables,
    symbols_of,
)
from accordant.native.build import TooLarge
from accordant.native.collections import Collections
from accordant.native.integers import Integers
from accordant.native.layout import SPREAD, WORD, Cells, Layout
from accordant.native.zones import TIME

Names = Mapping[Var, str]
"""The C names of the variables that have a value."""

_TABLE = 16
"""The most nodes of a role for which quorum tests use a table of all subsets."""


class Terms(ABC):
    """Writes C for one instance, and collects the tables that this needs.

    `definitions` are formulas that got a name, since they occur more than once. `uses_pool`:
    whether the text written so far needs values.h.
    """

    def __init__(self, layout: Layout) -> None:
        self.layout = layout
        self.integers = Integers(layout)
        self.collections = Collections(layout)
        self.uses_pool = bool(self.collections.numbers)
        self.normalizer = Normalizer()
        self.definitions: dict[Var, Term] = {}
        self.arrays: dict[str, Sequence[int]] = {}  # the contents of the tables, by name
        self._tables: dict[str, str] = {}
        self._rigid: dict[Symbol, Callable[[Sequence[str]], str]] = {}
        self._calls = layout.zones.calls if layout.zones else {}
        self._count = 0

    @property
    def tables(self) -> str:
        """The C definitions of the tables that the code written so far reads."""
        ranges = self.collections.text if self.collections.numbers else ""
        return (
            self.integers.text
            + ranges
            + "".join(f"static const {text} = {{{data}}};\n" for data, text in self._tables.items())
        )

    def fresh(self, letter: str = "v") -> str:
        """Return a name that is not used yet."""
        self._count += 1
        return f"{letter}{self._count}"

    # --- terms ------------------------------------------------------------------------------

    def expression(self, term: Term, names: Names) -> str:
        """Return C for a term in normal form; a formula is 0 or 1."""
        match term:
            case Var():
                return names[term]
            case Truth(value=value):
                return str(int(value))
            case Element(name=name, sort=sort):
                return str(self.layout.places[sort][name])
            case Apply(symbol=symbol, arguments=arguments):
                values = [self.expression(a, names) for a in arguments]
                call = self._calls.get(symbol)
                return self.read(symbol, values) if call is None else call.format(*values)
            case Equal(left=left, right=right) | Iff(left=left, right=right):
                return f"({self.expression(left, names)}=={self.expression(right, names)})"
            case Not(operand=operand):
                return f"(!{self.expression(operand, names)})"
            case And(operands=operands):
                return "(" + "&&".join(self._tests(operands, names)) + ")"
            case Or(operands=operands):
                return "(" + "||".join(self._tests(operands, names)) + ")"
            case Ite(condition=condition, then=then, otherwise=otherwise):
                parts = [self.expression(part, names) for part in (condition, then, otherwise)]
                return f"({parts[0]}?{parts[1]}:{parts[2]})"
            case Quantified(kind="exists", variables=variables, body=body):
                return self.exists(variables, [body], names)
            case Number(value=number):
                self.integers.magnitude(term)
                return f"({number}ll)"
            case Arithmetic(operator=operator, left=left, right=right):
                a, b = self.expression(left, names), self.expression(right, names)
                self.integers.magnitude(term)
                function = {"//": "quotient", "%": "modulo"}.get(operator)
                return f"{function}({a},{b})" if function else f"({a}{operator}{b})"
            case AtMost(left=left, right=right):
                return f"({self.expression(left, names)}<={self.expression(right, names)})"
            case Sum():
                total = self.total(term, names)
                self.integers.magnitude(term)
                return total
            case Join():
                return self.total(term, names)
            case Operation(arguments=arguments):
                values = [self.expression(argument, names) for argument in arguments]
                self.integers.note_operation(term)
                return self.collections.operation(term, values)
            case Implies() | Quantified():
                raise AssertionError("not in normal form")
        assert_never(term)

    def formula(self, term: Term, names: Names) -> str:
        """Return C for any formula."""
        return self.expression(self.normalizer.formula(term), names)

    def _tests(self, operands: Sequence[Term], names: Names) -> list[str]:
        def rank(test: Term) -> float:
            """A comparison of readings may split the zone, so those come last, as written."""
            return inf if self._calls and TIME in symbols_of(test) else cost_of_test(test)

        ordered = sorted(operands, key=rank)
        return [self.expression(operand, names) for operand in ordered]

    def bit(self, symbol: Symbol, arguments: Sequence[str]) -> str:
        """Return C for the first bit of the value of `symbol` at a row."""
        cells = self.layout.cells[symbol]
        strides = [stride * cells.width for stride in cells.strides]
        return _sum(cells.start, arguments, strides)

    def places(
        self, symbol: Symbol, values: Sequence[str]
    ) -> tuple[str, list[str], dict[str, int]]:
        """Return declarations, the places of a row, and those that may lie outside their range.

        Each of the latter comes with the size of the range.
        """
        text, row, own = "", list(values), {}
        for column, sort in enumerate(symbol.arguments):
            if sort in self.layout.computed:
                row[column] = self.fresh("p")
                own[row[column]] = self.layout.size(sort)
                place, size = self.place(sort, values[column]), self.layout.size(sort)
                text += f"{'int' if sort in symbol.lists else 'const int'} {row[column]}={place};"
                if sort in symbol.lists:  # all lists outside the range have the place of `OTHER`
                    text += f"if({row[column]}>{size}){row[column]}={size};"
        return text, row, own

    def place(self, sort: Sort, value: str) -> str:
        """Return C for the place of a value; outside a range it is not less than the size."""
        return f"place_of({value})" if sort == INT else value

    def field(self, cells: Cells, bit: str) -> str:
        """Return C for the place of the value of a function that begins at a bit."""
        if cells.width >= WORD:
            return f"one_of(s,{bit},{cells.width})"
        value = f"FIELD({bit},{cells.width})"
        return f"FIRST({value})" if cells.spread else value

    def read(self, symbol: Symbol, values: Sequence[str]) -> str:
        """Return C for the value of a symbol at a row."""
        declarations, row, own = self.places(symbol, values)
        found = self._apply(symbol, row)
        if symbol.result == BOOL:
            found = "".join(f"{place}<{size}&&" for place, size in own.items()) + found
        elif symbol.result == INT:
            found = f"value_at({found})"
        return f"({{{declarations}{found};}})" if own else found

    def _apply(self, symbol: Symbol, arguments: Sequence[str]) -> str:
        cells = self.layout.cells.get(symbol)
        if cells is None:
            return self._constant(symbol)(arguments)
        if symbol.result == BOOL:
            return f"BIT({self.bit(symbol, arguments)})"
        return self.field(cells, self.bit(symbol, arguments))

    def table(self, kind: str, data: Sequence[int]) -> str:
        """Return the name of a table of constants."""
        text = ",".join(f"{n}ull" if n >> 31 else str(n) for n in data)
        known = self._tables.get(text)
        if known is None:
            name = self.fresh("T")
            known, self.arrays[name] = f"{kind} {name}[{len(data)}]", data
            self._tables[text] = known
        return known.split()[1].split("[")[0]

    def _constant(self, symbol: Symbol) -> Callable[[Sequence[str]], str]:
        found = self._rigid.get(symbol)
        if found is None:
            found = self._rigid[symbol] = self._rigid_reader(symbol)
        return found

    def _rigid_reader(self, symbol: Symbol) -> Callable[[Sequence[str]], str]:
        """Return a function from C arguments to C for the value of a symbol that never changes."""
        layout, start = self.layout, self.layout.start
        sizes = layout.sizes(symbol)
        if not layout.ranged.isdisjoint(symbol.arguments) and prod(sizes) > SPREAD:
            raise TooLarge(f"the constant {symbol} has too many rows")
        rows = layout.rows(symbol)
        strides = [1] * len(sizes)
        for i in range(len(sizes) - 1, 0, -1):
            strides[i - 1] = strides[i] * sizes[i]
        if symbol.result != BOOL:
            places = layout.places[symbol.result]
            values = [places[lookup(symbol, start.functions[symbol], row)] for row in rows]
            if len(set(values)) == 1:
                return lambda arguments: str(values[0])
            name = self.table("u8" if max(values) < 256 else "u32", values)
            return lambda arguments: f"{name}[{_sum(0, arguments, strides)}]"
        held = start.relations[symbol]
        truths = [row in held for row in rows]
        if all(truths) or not any(truths):
            return lambda arguments: str(int(truths[0]))
        if len(sizes) == 2 and symbol.arguments[0] == symbol.arguments[1]:
            pairs = [layout.row_places(symbol, row) for row in rows]
            if truths == [low < high for low, high in pairs]:
                return lambda arguments: f"({arguments[0]}<{arguments[1]})"
            if truths == [low + 1 == high for low, high in pairs]:
                return lambda arguments: f"({arguments[0]}+1=={arguments[1]})"
        name = self.table("u8", [int(truth) for truth in truths])
        return lambda arguments: f"{name}[{_sum(0, arguments, strides)}]"

    # --- many elements at once ----------------------------------------------------------------

    def mask(self, variable: Var, term: Term, names: Names) -> str | None:
        """Return C for the bit mask of the elements that satisfy a formula.

        None if it cannot be evaluated bit-parallel.
        """
        size = self.layout.size(variable.sort)
        if size > WORD or variable.sort in self.layout.computed:
            return None
        full = f"{hex((1 << size) - 1)}ull"
        if variable not in free_variables(term):
            return f"(({self.expression(term, names)})?{full}:0)"
        match term:
            case Apply(symbol=symbol, arguments=arguments) if symbol in self.layout.cells:
                column = next((i for i, a in enumerate(arguments) if a == variable), None)
                others = [a for i, a in enumerate(arguments) if i != column]
                if column is None or any(variable in free_variables(a) for a in others):
                    return None
                cells = self.layout.planned_cells(symbol)
                if cells.strides[column] != 1 or not self.layout.computed.isdisjoint(
                    symbol.arguments
                ):
                    return None
                row = [
                    "0" if i == column else self.expression(a, names)
                    for i, a in enumerate(arguments)
                ]
                return f"BITS({self.bit(symbol, row)},{size})"
            case Equal(left=left, right=right):
                for one, other in ((left, right), (right, left)):
                    if one == variable and variable not in free_variables(other):
                        return f"(1ull<<{self.expression(other, names)})"
                return None
            case Not(operand=operand):
                inner = self.mask(variable, operand, names)
                return None if inner is None else f"({inner}^{full})"
            case And(operands=operands) | Or(operands=operands):
                parts = [self.mask(variable, operand, names) for operand in operands]
                found = [part for part in parts if part is not None]
                sign = "&" if isinstance(term, And) else "|"
                return "(" + sign.join(found) + ")" if len(found) == len(parts) else None
            case _:
                return None

    def _all_in_mask(self, variable: Var, term: Term, names: Names) -> str:
        """Return the same word as `mask`, if necessary with a loop over the elements."""
        whole = self.mask(variable, term, names)
        if whole is not None:
            return whole
        element, found = self.fresh(), self.fresh("m")
        test = self.expression(term, {**names, variable: element})
        size = self.layout.size(variable.sort)
        loop = f"for(int {element}=0;{element}<{size};{element}++)"
        return f"({{u64 {found}=0;{loop}{found}|=(u64)({test})<<{element};{found};}})"

    def _quorum(self, variables: Sequence[Var], body: Term, names: Names) -> str | None:
        """Return C for "this set includes a quorum", if the formula has that form."""
        if len(variables) != 1:
            return None
        (quorum,) = variables
        declaration = next((q for q in self.layout.model.quorums if q.sort == quorum.sort), None)
        if declaration is None:
            return None
        member, met = declaration.member, declaration.met
        is_met = Apply(met, (quorum,)) if met is not None else None
        match [part for part in conjuncts(body) if part != is_met]:
            case [Not(operand=Quantified(variables=(node,), body=And(operands=parts)))]:
                pass
            case _:
                return None
        if member in self.layout.cells:
            return None
        inside = Apply(member, (node, quorum))
        rest = [part for part in parts if part != inside]
        if len(rest) != len(parts) - 1 or any(quorum in free_variables(part) for part in rest):
            return None
        size = self.layout.size(node.sort)
        if size > _TABLE or node.sort in self.layout.computed:
            return None
        start = self.layout.start
        sets: dict[object, int] = dict.fromkeys(carrier(start, quorum.sort), 0)
        if met is not None:
            sets = {set_: 0 for (set_,) in start.relations[met]}
        for element, set_ in start.relations[member]:
            if set_ in sets:
                sets[set_] |= 1 << self.layout.places[node.sort][element]
        # `outside`: the nodes that must not be in the quorum.
        outside = self._all_in_mask(node, rest[0] if len(rest) == 1 else And(tuple(rest)), names)
        free = [int(any(not s & missing for s in sets.values())) for missing in range(1 << size)]
        return f"{self.table('u8', free)}[{outside}]"

    @abstractmethod
    def total(self, term: Sum | Join, names: Names) -> str:
        """Return C for a sum or a join."""

    @abstractmethod
    def search(self, variables: Sequence[Var], terms: Sequence[Term], names: Names) -> str:
        """Return C for whether there are values for `variables` of which all `terms` hold."""

    def exists(self, variables: Sequence[Var], terms: Sequence[Term], names: Names) -> str:
        """Return C for `exists variables. terms`, of which the other variables have names."""
        body = terms[0] if len(terms) == 1 else And(tuple(terms))
        quorum = self._quorum(variables, body, names)
        if quorum is not None:
            return quorum
        if len(variables) == 1:
            whole = self.mask(variables[0], body, names)
            if whole is not None:
                return f"({whole}!=0)"
        return self.search(variables, terms, names)


def _sum(start: int, places: Sequence[str], strides: Sequence[int]) -> str:
    """Return C for `start` + the sum of `places` times `strides`, with constants folded."""
    parts = []
    for place, stride in zip(places, strides, strict=True):
        if place.isdecimal():
            start += int(place) * stride
        else:
            parts.append(f"{place}*{stride}")  # also by 1, so that instances share templates
    return f"({'+'.join(parts)}+{start})" if parts else str(start)
