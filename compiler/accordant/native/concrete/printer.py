"""Prints the plans of `finite/fast` as C, over the tables of `tables.h`.

The code is the same for all instances of a model: it reads the sizes of carriers and the rigid
symbols at run time.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Final, NamedTuple, assert_never

from accordant.finite.domains import Span, collection_sorts, is_counted
from accordant.finite.fast import (
    Blank,
    Body,
    Carrier,
    Column,
    Distinct,
    JoinSearch,
    Keys,
    Loops,
    One,
    Other,
    Others,
    Pattern,
    Plan,
    Prefixes,
    Rows,
    Several,
    Source,
    known_sizes,
)
from accordant.model.layout import leaves
from accordant.model.sorts import MapSort
from accordant.model.system import Model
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
)
from accordant.native import TooLarge

LARGEST: Final = 1 << 60
"""The largest integer of a step; a step with a larger one is not taken."""

_MOST_KEYS: Final = 64
_OPERATORS: Final = {"+": "add", "-": "subtract", "*": "multiply", "//": "divide", "%": "modulo"}
_LOCAL: Final = re.compile(r"\b[vwrb]\d+\b")
"""The names of a function's own variables, temporary values, rows and buffers."""


class Indexed(NamedTuple):
    """The rows of a rigid symbol, with their columns in some `order`."""

    symbol: Symbol
    order: tuple[int, ...]


class Outcomes(NamedTuple):
    """The answers of a `Count` for all sets. Each element is a bit of the row's number.

    With `has_base`, the higher half of the bits is the set that the quorum is a quorum of.
    """

    met: Symbol | None
    member: Symbol
    has_base: bool


type Rigid = Indexed | Outcomes | Sort
"""A table that no step changes. A sort stands for its carrier."""


def columns_of(symbol: Symbol) -> tuple[Sort, ...]:
    """Return the sorts in a symbol's table. That of a function ends with its values."""
    return symbol.arguments if symbol.result == BOOL else (*symbol.arguments, symbol.result)


def sparse_columns(symbol: Symbol) -> int:
    """Return a bit for each column of a function that may have `OTHER`."""
    sorts = enumerate(symbol.arguments if symbol.result != BOOL else ())
    return sum(1 << column for column, sort in sorts if symbol.is_sparse_in(sort))


class Numbering[Key](dict[Key, int]):
    """Numbers its keys in the order in which they are first looked up."""

    def __missing__(self, key: Key) -> int:
        return self.setdefault(key, len(self))


class Unit:
    """The functions of one C file, and the numbers of what they use."""

    def __init__(self, model: Model) -> None:
        self.model, self.sizes = model, known_sizes(model)
        self.collections = collection_sorts(model)
        self.sorts, self.symbols = Numbering[Sort](), Numbering[Symbol]()
        self.rigid, self._functions = Numbering[Rigid](), Numbering[str]()
        self.lists = 1
        self.members: dict[Symbol, Symbol] = {}  # see `sets`: each function, with its relation

    def function(self, parameters: Sequence[str], lines: Sequence[str]) -> str:
        """Add a function with an indented body, unless there is an equal one; return its name."""
        names = Numbering[str]()

        def renamed(text: str) -> str:
            return _LOCAL.sub(lambda name: f"{name[0][0]}{names[name[0]]}", text)

        head = renamed(", ".join(parameters)) or "void"
        given, body = len(names), renamed(_braced(lines))
        own = [f"{name[0]}{number}" for name, number in names.items()][given:]
        kinds = {"vw": "V {};", "r": "const V *{};", "b": "static Buffer {};"}
        declared = "".join(t.format(n) for kind, t in kinds.items() for n in own if n[0] in kind)
        return f"f{self._functions[f'({head}) {{{declared}{body}}}']}"

    def code(self, places: Mapping[Var, int], write: Callable[[Printer], object]) -> str:
        """Return the name of a `Code` whose arguments have some variables at these places.

        `write` adds its lines.
        """
        printer = Printer(self, [*places])
        printer.lines += (f"{printer.name(v)} = arguments[{n}]" for v, n in places.items())
        write(printer)
        return self.function(["const V *arguments"], [*printer.lines, "return 0"])

    def formula(self, term: Term, places: Mapping[Var, int]) -> str:
        """Return the name of the `Code` for a formula."""

        def write(printer: Printer) -> None:
            printer.lines.append(f"return {printer.expression(printer.normalizer.term(term))}")

        return self.code(places, write)

    def keys_of(self, sort: Sort) -> int:
        """Return the columns of a map's keys, and -1 for any other sort."""
        declared = self.collections.get(sort)
        return len(leaves(declared.key)) if isinstance(declared, MapSort) else -1

    @property
    def text(self) -> str:
        """All functions, each after those that it calls."""
        return "".join(f"static V f{number}{text}\n" for text, number in self._functions.items())


def _braced(lines: Sequence[str]) -> str:
    """Return indented lines as statements with blocks."""
    depths = [(len(line) - len(line.lstrip())) // 4 for line in lines]
    steps = (after - before for before, after in pairwise((*depths, depths[0])))
    ends = (" {" if step > 0 else ";" + "}" * -step for step in steps)
    return "".join(f"\n{line}{end}" for line, end in zip(lines, ends, strict=True))


def _row(cells: Iterable[str]) -> str:
    """Return two arguments: the number of some values, and a pointer to them."""
    cells = [*cells]
    return f"{len(cells)}, ROW({', '.join(cells) or 0})"


class Printer(Plan):
    """One C function under construction. It adds the functions that it calls to a `Unit`."""

    once = "ONCE"

    def __init__(self, unit: Unit, parameters: Sequence[Var]) -> None:
        super().__init__(parameters, unit.sizes)
        self._unit = unit
        self._counts: dict[Symbol, str] = {}

    def _size(self, sort: Sort) -> str:
        known = 2 if sort == BOOL else self._unit.model.enums.get(sort) and self._unit.sizes[sort]
        return str(known) if known else f"cx.sizes[{self._unit.sorts[sort]}]"

    def _table(self, symbol: Symbol, order: Sequence[int] = ()) -> str:
        if symbol.mutable:
            return f"STATE({self._unit.symbols[symbol]})"
        order = order or range(len(columns_of(symbol)))
        return f"RIGID({self._unit.rigid[Indexed(symbol, tuple(order))]})"

    # --- terms whose variables are bound ------------------------------------------------

    def expression(self, term: Term) -> str:
        """Return C for a term in normal form; of a formula it gives 0 or 1."""
        match term:
            case Var():
                return self._names[term]
            case Truth(value=value):
                return str(int(value))
            case Number(value=number):
                return f"({number}LL)" if abs(number) <= LARGEST else "fail()"
            case Element(name=name, sort=sort):
                return str(self._unit.model.enums[sort].index(name))
            case Apply():
                return self._application(term)
            case Equal(left=left, right=right) | Iff(left=left, right=right):
                return f"({self.expression(left)} == {self.expression(right)})"
            case Not(operand=operand):
                return f"(!{self.expression(operand)})"
            case And(operands=operands):
                return "(" + " && ".join(self._tests(operands)) + ")"
            case Or(operands=operands):
                return "(" + " || ".join(self._tests(operands)) + ")"
            case Ite(condition=condition, then=then, otherwise=otherwise):
                return "({} ? {} : {})".format(*map(self.expression, (condition, then, otherwise)))
            case Quantified(kind="exists", variables=variables, body=body):
                return self._exists(variables, (body,))
            case Arithmetic(operator=operator, left=left, right=right):
                return f"{_OPERATORS[operator]}({self.expression(left)}, {self.expression(right)})"
            case AtMost(left=left, right=right):
                return f"({self.expression(left)} <= {self.expression(right)})"
            case Sum() | Join():
                return self._aggregate(term)
            case Operation():
                return self._operation(term)
            case Implies() | Quantified():
                raise AssertionError("not in normal form")
        assert_never(term)

    def _application(self, term: Apply) -> str:
        symbol, values = term.symbol, [self.expression(one) for one in term.arguments]
        if is_counted(symbol):
            return f"{self._count(symbol)}({', '.join(values)})"
        if symbol.kind == "less":
            return "({} < {})".format(*values)
        table = self._table(symbol)
        if symbol.result == BOOL:
            return f"(find({table}, {_row(values)}) != 0)"
        if not self.integers.computed.isdisjoint(symbol.arguments):
            if len(values) > _MOST_KEYS:
                raise TooLarge(f"the keys of {symbol} have too many parts")
            return f"lookup({table}, {sparse_columns(symbol)}u, {_row(values)})"
        place = "0"  # the table has all rows, in order
        for sort, value in zip(symbol.arguments, values, strict=True):
            place = value if place == "0" else f"({place} * {self._size(sort)} + {value})"
        return f"{table}->rows[{place} * {len(values) + 1} + {len(values)}]"

    def _count(self, symbol: Symbol) -> str:
        assert self.normalizer.counts is not None
        if symbol not in self._counts:
            found = self.normalizer.counts[symbol]
            parameters = [f"V {self.name(variable)}" for variable in found.arguments]
            element, size = self.name(found.element), self._size(found.element.sort)
            if found.element.sort in self.integers.computed:
                raise TooLarge(f"a set of {found.element.sort} has too many subsets")
            lines = ["V sets = 0", f"FROM({element}, 0, {size})"]
            lines.append(f"    sets |= (V)!{self.expression(found.failing)} << {element}")
            if found.inside is not None:
                inside = self.expression(found.inside)
                lines.append(f"    sets |= (V){inside} << ({size} + {element})")
            table = self._unit.rigid[Outcomes(found.met, found.member, found.inside is not None)]
            lines.append(f"return RIGID({table})->rows[sets]")
            self._counts[symbol] = self._unit.function(parameters, lines)
        return self._counts[symbol]

    def _aggregate(self, term: Sum | Join) -> str:
        buffer, width = self._fresh("b"), len(term.variables) + 1

        def leaf(summand: Term) -> str:
            return f"append(&{buffer}, {_row(map(self.expression, (*term.variables, summand)))})"

        free, lines = self._summands(term, leaf)
        result = (
            f"total(&{buffer}, {width})"
            if isinstance(term, Sum)
            else f"joined(&{buffer}, {width}, {self._unit.keys_of(term.sort)})"
        )
        return self._define(free, [f"    {buffer}.count = 0", *lines, f"    return {result}"])

    def _operation(self, term: Operation) -> str:
        values = [self.expression(argument) for argument in term.arguments]
        match term.operator:
            case "empty":
                return "0"
            case "unit" | "entry":
                return f"single({self._unit.sorts[term.sort]}, {_row(values)})"
            case "+":
                return f"plus({', '.join(values)}, {self._unit.keys_of(term.sort)})"
            case "slice":
                return f"slice({', '.join(values)})"
            case "length":
                return f"(V)VALUE({values[0]})->count"
            case "at":
                return f"element({', '.join(values)}, {term.position})"
            case "get":
                return f"entry({values[0]}, {_row(values[1:-1])}, {term.position}, {values[-1]})"
            case "contains" if self._unit.keys_of(term.arguments[0].sort) < 0:
                return f"has_element({values[0]}, {_row(values[1:])})"
            case "contains":
                return f"(find(VALUE({values[0]}), {_row(values[1:])}) != 0)"
            case "prefix":
                return f"is_prefix({', '.join(values)})"
        assert_never(term.operator)

    # --- searches -----------------------------------------------------------------------

    def new_list(self, number: int) -> str:
        """See `Plan`."""
        self._unit.lists = max(self._unit.lists, number + 1)
        return f"cx.lists[{number}].count = 0"

    def append(self, number: int, row: Sequence[Term], value: Term | None = None) -> str:
        """See `Plan`."""
        cells = map(self.expression, row if value is None else (*row, value))
        return f"append(cx.lists + {number}, {_row(cells)})"

    def _define(self, arguments: Sequence[Var], lines: Sequence[str]) -> str:
        names = [self._names[variable] for variable in arguments]
        return f"{self._unit.function([f'V {name}' for name in names], lines)}({', '.join(names)})"

    def _require(self, search: JoinSearch, tests: Sequence[str]) -> None:
        search.emit(f"if (!({' && '.join(tests)})) {search.fail}")

    def _each_value(
        self, search: JoinSearch, variable: Var, source: Source, flag: Var | None
    ) -> None:
        *before, head, binding = self._loop(self.name(variable), source, flag)
        for line in before:
            search.emit(line)
        search.loop(head)
        search.emit(binding)

    def _loop(self, name: str, source: Source, flag: Var | None = None) -> list[str]:
        """Return the lines before a loop over some values, its head, and its first line."""
        value, before = self._fresh("w"), list[str]()
        if isinstance(source, Span):
            low, end = self.expression(source.low), f"{self.expression(source.high)} + 1"
        elif isinstance(source, Carrier) and source.sort not in self.integers.computed:
            low, end = "0", self._size(source.sort)
        else:
            buffer = self._fresh("b")
            before = [f"{buffer}.count = 0", *self._gathered(buffer, source)]
            low, end = "0", f"{buffer}.count"
        if flag is not None:
            end = f"{self.name(flag)} || {end} <= {low} ? {end} : {low} + 1"
        found = f"{buffer}.cells[{value}]" if before else value
        return [*before, f"FROM({value}, {low}, {end})", f"{name} = {found}"]

    def _gathered(self, buffer: str, source: Source) -> Iterator[str]:
        """Yield the lines that add some values to a buffer."""
        match source:
            case Blank():
                yield f"append(&{buffer}, 1, ROW(0))"
            case Other():
                yield f"append(&{buffer}, 1, ROW(OTHER))"
            case One(term):
                yield f"append(&{buffer}, 1, ROW({self.expression(term)}))"
            case Keys(symbol, column):
                is_list = int(symbol.arguments[column] in symbol.lists)
                yield f"append_column(&{buffer}, {self._table(symbol)}, {column}, {is_list})"
            case Column(whole, column):
                yield f"append_column(&{buffer}, VALUE({self.expression(whole)}), {column}, 0)"
            case Prefixes(whole):
                yield f"append_prefixes(&{buffer}, {self.expression(whole)})"
            case Carrier(sort) if sort in self.integers.computed:
                yield f"append_column(&{buffer}, RIGID({self._unit.rigid[sort]}), 0, 0)"
            case Carrier() | Span():
                *head, binding = self._loop(value := self._fresh("w"), source)
                yield from (*head, f"    {binding}", f"    append(&{buffer}, 1, &{value})")
            case Loops(((variable, values), *others), conditions, inner):
                *head, binding = self._loop(self.name(variable), values)
                body = self._gathered(buffer, Loops(tuple(others), conditions, inner))
                yield from (*head, *(f"    {line}" for line in (binding, *body)))
            case Loops(_, conditions, inner):
                yield from (f"if (!{self.expression(one)}) continue" for one in conditions)
                yield from self._gathered(buffer, inner)
            case Several(parts):
                yield from (line for part in parts for line in self._gathered(buffer, part))
            case Distinct(sort, inner, has_other):
                yield from (*self._gathered(buffer, inner), f"distinct(&{buffer}, 1)")
                if sort == INT:
                    yield f"with_other(&{buffer}, {int(has_other)})"
            case _:
                assert_never(source)

    def _each_row(self, search: JoinSearch, rows: Rows, pattern: Pattern) -> None:
        keys = {column: self.expression(rows.columns[column]) for column in rows.keys}
        if rows.symbol.kind != "less":
            self._scan(search, rows.symbol, keys, pattern)
            return
        low, high = (keys.get(n) or pattern[n] or self._fresh("w") for n in (0, 1))
        size = self._size(rows.symbol.arguments[0])
        if 0 not in keys:
            search.loop(f"FROM({low}, 0, {keys.get(1, size)})")
        if 1 not in keys:
            search.loop(f"FROM({high}, {low} + 1, {size})")

    def _each_other(self, search: JoinSearch, others: Others, pattern: Pattern) -> None:
        keys = {column: self.expression(others.columns[column]) for column in others.keys}
        found = self._fresh("w")
        self._scan(search, others.symbol, keys, (*pattern, found))
        self._require(search, [f"{found} != {self.expression(others.value)}"])

    def _scan(
        self, search: JoinSearch, symbol: Symbol, keys: Mapping[int, str], pattern: Pattern
    ) -> None:
        """Rows are sorted, so keys in the first columns select a range. The others are tested."""
        order = [*range(len(pattern))]
        if not symbol.mutable:
            order.sort(key=lambda column: column not in keys)
        leading = next((n for n, column in enumerate(order) if column not in keys), len(order))
        row, table, tests = self._fresh("r"), self._table(symbol, order), []
        for place, column in enumerate(order):
            if place >= leading and column in keys:
                search.emit(f"{(wanted := self._fresh('w'))} = {keys[column]}")
                tests.append(f"{row}[{place}] == {wanted}")
        first = _row(keys[column] for column in order[:leading])
        rows = f"rows_with({table}, {first})" if leading else f"all_rows({table})"
        search.loop(f"EACH({row}, {len(order)}, {rows})")
        if tests:
            self._require(search, tests)
        for place, column in enumerate(order):
            if pattern[column] is not None:
                search.emit(f"{pattern[column]} = {row}[{place}]")

    def _each_member(self, search: JoinSearch, whole: Term) -> str:
        row, value = self._fresh("r"), self._fresh("w")
        search.emit(f"{value} = {self.expression(whole)}")
        search.loop(f"EACH({row}, VALUE({value})->width, all_rows(VALUE({value})))")
        return row

    def _each_solution(
        self, search: JoinSearch, inputs: Sequence[Var], row: Sequence[str], body: Body
    ) -> None:
        buffer, number = self._fresh("b"), self._fresh("w")
        for line in (f"{buffer}.count = 0", self.once, *body(f"append(&{buffer}, {_row(row)})")):
            search.emit(line)
        search.loop(f"FROM({number}, 0, {buffer}.count)")
        for place, name in enumerate(row):
            search.emit(f"{name} = {buffer}.cells[{number} * {len(row)} + {place}]")

    def _return_row(self, row: Sequence[Var]) -> list[str]:
        return [*(f"returned[{n}] = {self.name(v)}" for n, v in enumerate(row)), "return 1"]

    def _take_row(self, search: JoinSearch, call: str, variables: Sequence[Var]) -> None:
        search.emit(f"{(found := self._fresh('w'))} = {call}")
        for place, variable in enumerate(variables):
            name, value = self.name(variable), f"returned[{place}]"
            if variable in search.bound:
                self._require(search, [f"(!{found} || {name} == {value})"])
            else:
                first = f"RIGID({self._unit.rigid[INT]})->rows[0]" if variable.sort == INT else 0
                search.emit(f"{name} = {found} ? {value} : {first}")
