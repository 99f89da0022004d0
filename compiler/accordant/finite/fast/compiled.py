"""The fast evaluator: the plans of terms (see `plans`) as Python functions.

Symbols, sorts and constants are passed beside the generated text, never in it. Tests compare the
results with `evaluate` on random formulas.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, assert_never

from accordant.finite.domains import (
    Structure,
    Value,
    collection_sorts,
    count_text,
    is_counted,
    is_keyed,
    join,
    lookup,
    members,
)
from accordant.finite.fast.candidates import Source
from accordant.finite.fast.collections_text import operation_text, values_text
from accordant.finite.fast.indexes import Indexes
from accordant.finite.fast.joins import (
    INFINITE,
    Conjunct,
    Others,
    Planner,
    Rows,
)
from accordant.finite.fast.plans import Body, JoinSearch, Pattern, Plan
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
    free_variables,
    python_operation,
    symbols_of,
)

_MAX_LOOPS = 16
"""The most nested loops in one function; Python allows 20."""


@dataclass(frozen=True, slots=True)
class Compiled:
    """A term as a function; call it with a structure and the values of the parameters.

    `footprint` are the symbols its value depends on; carriers of the sorts it quantifies over
    are not in it. `source` is the Python text, for reading.
    """

    footprint: frozenset[Symbol]
    source: str
    function: Callable[..., Any] = field(repr=False)

    def __call__(self, structure: Structure, *values: Value) -> Value:
        """Return the value of the term."""
        result: Value = self.function(structure, *values)
        return result


def compile_formula(
    term: Term,
    parameters: Sequence[Var] = (),
    indexes: Indexes | None = None,
    sizes: Mapping[Sort, int] | None = None,
) -> Compiled:
    """Return `term`, of any sort, as a function of a structure and `parameters`.

    Functions that are compiled with the same `indexes` share them. `sizes` are the carriers
    known in advance, as `known_sizes` gives them. They are needed to quantify over lists or maps.
    """
    program = Program(parameters, indexes or Indexes(), sizes or {})
    result = program.expression(program.normalizer.term(term))
    program.lines.append(f"return {result}")
    source, function = program.build()
    return Compiled(symbols_of(term), source, function)


def enum_sizes(model: Model) -> dict[Sort, int]:
    """Return the sizes of the enums of a model."""
    return {sort: len(elements) for sort, elements in model.enums.items()}


def known_sizes(model: Model) -> dict[Sort, int]:
    """Return the sizes that no instance changes: of enums, and `INFINITE` for lists and maps."""
    return enum_sizes(model) | dict.fromkeys(collection_sorts(model), INFINITE)


class Program(Plan):
    """A Python function under construction. `lines` follow its prologue and helper functions."""

    once = "for _ in ONCE:"

    def __init__(
        self,
        parameters: Sequence[Var],
        indexes: Indexes,
        sizes: Mapping[Sort, int],
        planner: Planner | None = None,
    ) -> None:
        super().__init__(parameters, sizes, planner)
        self.namespace: dict[str, object] = {"NOTHING": (), "ONCE": (None,)}
        self.yields = False  # whether the leaves of `collect` make the function a generator
        self._indexes = indexes
        self._prologue: list[str] = []
        self._functions: list[str] = []
        self._fetched: dict[object, str] = {}

    def build(self) -> tuple[str, Callable[..., Any]]:
        """Return the text and the function; the latter takes a structure and the parameters."""
        arguments = ["structure", *(self._names[p] for p in self._parameters)]
        body = [
            "relations = structure.relations",
            "functions = structure.functions",
            "carriers = structure.carriers",
            *self._prologue,
            *self._functions,
            *self.lines,
        ]
        text = f"def run({', '.join(arguments)}):\n" + "".join(f"    {x}\n" for x in body)
        exec(compile(text, "<compiled formula>", "exec"), self.namespace)
        # The namespace holds values of all kinds; under this name it has what was just compiled.
        function: Callable[..., Any] = self.namespace["run"]  # type: ignore[assignment]  # defined by exec
        return text, function

    # --- what is fetched from the structure ---------------------------------------------

    def constant(self, value: object) -> str:
        """Return a name for any object."""
        name = self._fresh("K")
        self.namespace[name] = value
        return name

    def relation(self, symbol: Symbol) -> str:
        """Return the name of the rows of a relation."""
        return self._fetch(("relation", symbol), "r", lambda key: f"relations[{key}]", symbol)

    def function(self, symbol: Symbol) -> str:
        """Return the name of the rows of a function."""
        return self._fetch(("function", symbol), "f", lambda key: f"functions[{key}]", symbol)

    def carrier(self, sort: Sort) -> str:
        """Return the name of a carrier."""
        if sort == BOOL:
            return "(False, True)"
        return self._fetch(("carrier", sort), "c", lambda key: f"carriers[{key}]", sort)

    def first(self, sort: Sort) -> str:
        """Return Python for `domains.collections.first_value`."""
        if sort in (BOOL, INT):
            return "False" if sort == BOOL else "0"
        return self._fetch(("first", sort), "e", lambda key: f"carriers[{key}][0]", sort)

    def _value(self, symbol: Symbol) -> str:
        rows = self.function(symbol)
        key = ("value", symbol)
        if key not in self._fetched:
            self._fetched[key] = self._fresh("n")
            self._prologue.append(f"{self._fetched[key]} = {rows}[()]")
        return self._fetched[key]

    def index(self, symbol: Symbol, columns: tuple[int, ...]) -> str:
        """Return the name of the table of an index."""
        index: object
        if symbol.result == BOOL:
            rows, index = self.relation(symbol), self._indexes.relation(symbol, columns)
        else:
            rows, index = self.function(symbol), self._indexes.function(symbol, columns)
        return self._fetch(
            ("index", symbol, columns),
            "i",
            lambda key: f"{key}.table if {key}.source is {rows} else {key}.refresh({rows})",
            index,
        )

    def _fetch(self, key: object, letter: str, code: Callable[[str], str], value: object) -> str:
        if key not in self._fetched:
            name = self._fresh(letter)
            self._prologue.append(f"{name} = {code(self.constant(value))}")
            self._fetched[key] = name
        return self._fetched[key]

    # --- terms whose variables are bound ------------------------------------------------

    def expression(self, term: Term) -> str:
        """Return Python for a term in normal form; of a formula it gives a `bool`."""
        match term:
            case Var():
                return self._names[term]
            case Truth(value=value):
                return str(value)
            case Element(name=name):
                return repr(name)
            case Apply(symbol=symbol, arguments=arguments):
                if is_counted(symbol):
                    return self._count(term)
                if symbol.result == BOOL:
                    return f"({self._row(arguments)} in {self.relation(symbol)})"
                if not arguments:
                    return self._value(symbol)
                table, row = self.function(symbol), self._row(arguments)
                if is_keyed(symbol):
                    return f"{self.constant(lookup)}({self.constant(symbol)}, {table}, {row})"
                return f"{table}[{row}]"
            case Equal(left=left, right=right) | Iff(left=left, right=right):
                return f"({self.expression(left)} == {self.expression(right)})"
            case Not(operand=Equal(left=left, right=right) | Iff(left=left, right=right)):
                return f"({self.expression(left)} != {self.expression(right)})"
            case Not(operand=Apply(symbol=symbol, arguments=arguments)) if not is_counted(symbol):
                return f"({self._row(arguments)} not in {self.relation(symbol)})"
            case Not(operand=operand):
                return f"(not {self.expression(operand)})"
            case And(operands=operands):
                return "(" + " and ".join(self._tests(operands)) + ")"
            case Or(operands=operands):
                return "(" + " or ".join(self._tests(operands)) + ")"
            case Ite(condition=condition, then=then, otherwise=otherwise):
                return (
                    f"({self.expression(then)} if {self.expression(condition)}"
                    f" else {self.expression(otherwise)})"
                )
            case Quantified(kind="exists", variables=variables, body=body):
                return self._exists(variables, (body,))
            case Number(value=number):
                return f"({number:#x})"
            case Arithmetic(left=left, right=right):
                return python_operation(term, self.expression(left), self.expression(right))
            case AtMost(left=left, right=right):
                return f"({self.expression(left)} <= {self.expression(right)})"
            case Sum():
                return f"sum({self._bodies(term)}.values())"
            case Join():
                return f"{self.constant(join)}({self.first(term.sort)}, {self._bodies(term)})"
            case Operation():
                return operation_text(self, term)
            case Implies() | Quantified():
                raise AssertionError("not in normal form")
        assert_never(term)

    def _bodies(self, term: Sum | Join) -> str:
        """Return Python for the bodies by their variables: a dict, as a search may repeat one."""

        def leaf(summand: Term) -> str:
            return f"yield {self._row(term.variables)}, {self.expression(summand)}"

        yields, self.yields = self.yields, True
        call = self._define(*self._summands(term, leaf))
        self.yields = yields
        return f"dict({call})"

    def _count(self, term: Apply) -> str:
        """Return Python for whether enough elements satisfy a condition to form a quorum."""
        assert self.normalizer.counts is not None
        found = self.normalizer.counts[term.symbol]
        if term.symbol not in self._fetched:
            name = self._fetched[term.symbol] = self._fresh("q")
            names = ", ".join(self.name(variable) for variable in found.arguments)
            call = count_text(self, found)
            self._functions.extend([f"def {name}({names}):", f"    return {call}"])
        arguments = ", ".join(self.expression(argument) for argument in term.arguments)
        return f"{self._fetched[term.symbol]}({arguments})"

    def _row(self, arguments: Iterable[Term]) -> str:
        return "(" + "".join(f"{self.expression(argument)}, " for argument in arguments) + ")"

    def _some_row(self, pending: Sequence[Conjunct], unbound: Sequence[Var]) -> str | None:
        """Return a plain look-up if the search asks only whether a relation has a row."""
        if len(pending) != 1 or not isinstance(pending[0].term, Apply):
            return None
        symbol, arguments = pending[0].term.symbol, pending[0].term.arguments
        if is_counted(symbol):
            return None
        targets = [argument for argument in arguments if argument in unbound]
        keys = tuple(i for i, a in enumerate(arguments) if not free_variables(a) & set(unbound))
        if len(set(targets)) < len(targets) or len(targets) + len(keys) < len(arguments):
            return None
        if not keys:
            return f"bool({self.relation(symbol)})"
        return f"({self._index_key(arguments, keys)} in {self.index(symbol, keys)})"

    def _index_key(self, columns: Sequence[Term], keys: tuple[int, ...]) -> str:
        if len(keys) == 1:
            return self.expression(columns[keys[0]])
        return self._row(columns[i] for i in keys)

    # --- searches -----------------------------------------------------------------------

    def _continues_elsewhere(self, search: JoinSearch) -> bool:
        if search.loops < _MAX_LOOPS:
            return False
        name = self._fresh("q")
        arguments = ", ".join(sorted(self.name(variable) for variable in search.bound))
        call, end = f"{name}({arguments})", search.end
        lines = [f"def {name}({arguments}):"]
        if end is None:
            lines.append("    for _ in ONCE:")
            rest = replace(search, lines=lines, indent=2, loops=1)
            search.emit(f"yield from {call}" if self.yields else call)
        else:
            rest = replace(search, lines=lines, indent=1, loops=0, fail=end)
            search.emit(f"found = {call}")
            search.emit("if found is not False:")
            search.emit("    return found")
        self.search(rest)
        self._functions.extend([*lines, f"    {end or 'return None'}"])
        return True

    def new_list(self, number: int) -> str:
        """See `Plan`."""
        return f"l{number} = []"

    def append(self, number: int, row: Sequence[Term], value: Term | None = None) -> str:
        """See `Plan`."""
        if value is None:
            return f"l{number}.append({self._row(row)})"
        return f"l{number}.append(({self._row(row)}, {self.expression(value)}))"

    def _define(self, arguments: Sequence[Var], lines: Sequence[str]) -> str:
        call = f"{self._fresh('q')}({', '.join(self._names[v] for v in arguments)})"
        self._functions.extend([f"def {call}:", *lines])
        return call

    def _require(self, search: JoinSearch, tests: Sequence[str]) -> None:
        search.emit(f"if not ({' and '.join(tests)}):")
        search.emit(f"    {search.fail}")

    def _each_value(
        self, search: JoinSearch, variable: Var, source: Source, flag: Var | None
    ) -> None:
        elements = values_text(self, source)
        if flag is not None:
            elements = f"({elements} if {self.name(flag)} else {elements}[:1])"
        search.loop(f"for {self.name(variable)} in {elements}:")

    def _each_row(self, search: JoinSearch, rows: Rows, pattern: Pattern) -> None:
        symbol, target = rows.symbol, _target(pattern)
        if rows.keys:
            key = self._index_key(rows.columns, rows.keys)
            source = f"{self.index(symbol, rows.keys)}.get({key}, NOTHING)"
        elif symbol.result == BOOL:
            source = self.relation(symbol)
        else:
            target = _target((_target(pattern[:-1]), pattern[-1]))
            source = f"{self.function(symbol)}.items()"
        search.loop(f"for {target} in {source}:")

    def _each_other(self, search: JoinSearch, others: Others, pattern: Pattern) -> None:
        """The rows are grouped by value, so the excluded value is skipped at once."""
        table = self.index(others.symbol, (*others.keys, len(others.columns)))
        key, rows = self._fresh("k"), self._fresh("b")
        search.loop(f"for {key}, {rows} in {table}.items():")
        wanted = [self.expression(others.columns[i]) for i in others.keys]
        tests = [f"{key}[{i}] == {value}" for i, value in enumerate(wanted)]
        found = f"{key}[-1]" if wanted else key
        self._require(search, [f"{found} != {self.expression(others.value)}", *tests])
        search.loop(f"for {_target((*pattern, None))} in {rows}:")

    def _each_member(self, search: JoinSearch, whole: Term) -> str:
        row = self._fresh("w")
        search.loop(f"for {row} in {self.constant(members)}({self.expression(whole)}):")
        return row

    def _each_solution(
        self, search: JoinSearch, inputs: Sequence[Var], row: Sequence[str], body: Body
    ) -> None:
        yields, self.yields = self.yields, True
        call = self._define(inputs, body(f"yield {_target(row)}"))
        self.yields = yields
        search.loop(f"for {_target(row)} in {call}:")

    def _return_row(self, row: Sequence[Var]) -> list[str]:
        return [f"return {self._row(row)}"]

    def _take_row(self, search: JoinSearch, call: str, variables: Sequence[Var]) -> None:
        names = [self.name(variable) for variable in variables]
        search.emit(f"row = {call}")
        known = [f"row[{i}] == {names[i]}" for i, v in enumerate(variables) if v in search.bound]
        if known:
            self._require(search, [f"row is False or {' and '.join(known)}"])
        if len(known) < len(variables):
            firsts = [
                self.name(v) if v in search.bound else f"{self.carrier(v.sort)}[0]"
                for v in variables
            ]
            search.emit(f"{_target(names)} = {_target(firsts)} if row is False else row")


def _target(pattern: Pattern) -> str:
    return "(" + "".join(f"{name or '_'}, " for name in pattern) + ")"
