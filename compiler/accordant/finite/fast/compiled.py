"""The fast evaluator: terms compiled to Python functions, with quantifiers as nested-loop joins.

A quantifier becomes a function that searches the rows of its relations for a witness or
counterexample, in the order that `joins` plans. Symbols, sorts and constants are passed beside the
generated text, never in it. Tests compare the results with `evaluate` on random formulas.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, assert_never

from accordant.finite.domains.collections import collection_sorts
from accordant.finite.domains.integers import is_keyed, lookup
from accordant.finite.fast.bounds import contributes
from accordant.finite.fast.candidates import Candidates, operation_text
from accordant.finite.fast.counted_quorums import count_text, is_counted
from accordant.finite.fast.indexes import Indexes
from accordant.finite.fast.joins import (
    INFINITE,
    Assign,
    Conjunct,
    Elements,
    Members,
    Others,
    Planner,
    Rows,
    Split,
    components,
    cost_of_test,
    open_conjuncts,
)
from accordant.finite.fast.normal_form import Normalizer, support, supported
from accordant.finite.operations import join, members
from accordant.finite.structure import Structure, Value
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

_MAX_SPLITS = 4
"""How often one search may be divided by disjuncts; the code grows with each."""

_MAX_WIDE_SPLITS = 24
"""The same where the alternative is to try all values of a row, which can be millions."""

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


@dataclass(frozen=True, slots=True)
class Determined:
    """Variables that are the one row of which `formula` holds, or anything if there is none.

    In a search they take the first elements of their carriers if there is no row.
    """

    variables: tuple[Var, ...]
    formula: Term
    inputs: frozenset[Var]


@dataclass(slots=True)
class _Search:
    """The state of the code generator at one point of a search.

    `outputs` are the variables that `leaf`, the code at a solution, needs. `fail` leaves the
    present point without a solution. `locked` may be bound through `determined` alone. `present`:
    see `Planner.choose`. `loops` are open in the function that is written; `end` is how it ends
    without a solution, None if it continues to all of them.
    """

    pending: list[Conjunct]
    unbound: list[Var]
    bound: set[Var]
    outputs: frozenset[Var]
    leaf: Callable[[], list[str]]
    fail: str
    lines: list[str]
    indent: int
    splits: int = 0
    determined: list[Determined] = field(default_factory=list)
    locked: frozenset[Var] = frozenset()
    present: Term | None = None
    loops: int = 0
    end: str | None = None

    def emit(self, line: str) -> None:
        self.lines.append("    " * self.indent + line)

    def loop(self, line: str) -> None:
        self.emit(line)
        self.indent += 1
        self.loops += 1
        self.fail = "continue"


class Program:
    """A Python function under construction. `lines` follow its prologue and helper functions."""

    def __init__(
        self,
        parameters: Sequence[Var],
        indexes: Indexes,
        sizes: Mapping[Sort, int],
        planner: Planner | None = None,
    ) -> None:
        self._planner = planner or Planner(sizes)
        self.normalizer = Normalizer(counting=True, computed=self._planner.computed)
        self.lines: list[str] = []
        self.namespace: dict[str, object] = {"NOTHING": (), "ONCE": (None,)}
        self.idle: dict[Var, Var] = {}  # variables that matter only where another one is true
        self.scanned: set[Var] = set()  # variables that take every value of their carrier
        self.integers = Candidates(self, self._planner.computed)
        self.yields = False  # whether the leaves of `collect` make the function a generator
        self._indexes = indexes
        self._parameters = tuple(parameters)
        self._prologue: list[str] = []
        self._functions: list[str] = []
        self._fetched: dict[object, str] = {}
        self._names: dict[Var, str] = {}
        self._searches: dict[object, str] = {}  # the cases of a split share the searches in them
        self._numbers = 0
        for parameter in self._parameters:
            self.name(parameter)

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

    def name(self, variable: Var) -> str:
        """Return the Python name of a variable."""
        return self._names.setdefault(variable, f"v{len(self._names)}")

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

    def _fresh(self, letter: str) -> str:
        self._numbers += 1
        return f"{letter}{self._numbers}"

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
        name, free = self._fresh("q"), sorted(free_variables(term), key=lambda v: v.name)
        call = f"{name}({', '.join(self._names[variable] for variable in free)})"
        summand = supported(term.body)
        self.integers.also_in(term.variables, term.body)
        self.integers.relevant |= dict.fromkeys(term.variables, contributes(summand))

        def leaf() -> list[str]:
            return [f"yield {self._row(term.variables)}, {self.expression(summand)}"]

        pending, unbound = open_conjuncts([support(term.body)], term.variables, self.normalizer)
        lines, outputs = [f"def {call}:", "    for _ in ONCE:"], frozenset(term.variables)
        yields, self.yields = self.yields, True
        self.search(
            _Search(pending, unbound, set(free), outputs, leaf, "continue", lines, 2, loops=1)
        )
        self.yields = yields
        self._functions.extend(lines)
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

    def _tests(self, operands: Iterable[Term]) -> list[str]:
        return [self.expression(operand) for operand in sorted(operands, key=cost_of_test)]

    def _exists(self, variables: Sequence[Var], terms: Sequence[Term]) -> str:
        """Return Python for `exists variables. terms`, of which the other variables are bound."""
        if (key := (tuple(variables), tuple(terms))) in self._searches:
            return self._searches[key]
        pending, unbound = open_conjuncts(terms, variables, self.normalizer)
        free = sorted(
            frozenset().union(*(c.free for c in pending)) - set(unbound), key=lambda v: v.name
        )
        self._searches[key] = self._some_row(pending, unbound) or self._search_function(
            free, pending, unbound, frozenset(), lambda: ["return True"], "return False"
        )
        return self._searches[key]

    def _search_function(
        self,
        arguments: Sequence[Var],
        pending: list[Conjunct],
        unbound: list[Var],
        outputs: frozenset[Var],
        leaf: Callable[[], list[str]],
        fail: str,
    ) -> str:
        """Write a search as a function of `arguments` and return a call of it."""
        name = self._fresh("q")
        names = ", ".join(self._names[variable] for variable in arguments)
        lines = [f"def {name}({names}):"]
        self.search(
            _Search(pending, unbound, set(arguments), outputs, leaf, fail, lines, 1, end=fail)
        )
        self._functions.extend([*lines, f"    {fail}"])
        return f"{name}({names})"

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

    def collect(
        self,
        variables: Sequence[Var],
        terms: Sequence[Term],
        bound: Iterable[Var],
        leaf: Callable[[], list[str]],
        determined: Sequence[Determined] = (),
        present: Term | None = None,
    ) -> None:
        """Add code that runs `leaf` at least once for every solution for `variables`.

        `terms`, in normal form, may mention `variables` and `bound`; so may the code of `leaf`.
        `present` is one of them that holds of few rows; see `Planner.choose`.
        """
        self.integers.in_range.update(variables)
        pending, unbound = open_conjuncts(terms, variables, self.normalizer)
        search = _Search(
            pending,
            unbound,
            set(bound),
            frozenset(variables),
            leaf,
            "continue",
            self.lines,
            1,
            determined=list(determined),
            locked=frozenset(v for d in determined for v in d.variables),
            present=present,
            loops=1,
        )
        self.lines.append("for _ in ONCE:")
        self.search(search)

    def search(self, search: _Search) -> None:
        """Write the code of a search from the present point on."""
        while True:
            if search.loops >= _MAX_LOOPS:
                self._continue_in_function(search)
                return
            self._test_ready(search)
            if self._bind_determined(search):
                continue
            search.unbound = [
                v
                for v in search.unbound
                if v in search.outputs or any(v in c.free for c in search.pending)
            ]
            if self._separate(search):
                continue
            if not search.unbound:
                for line in search.leaf():
                    search.emit(line)
                return
            free = [v for v in search.unbound if v not in search.locked]
            binder = self._planner.choose(
                search.pending,
                free,
                search.bound,
                search.splits < _MAX_SPLITS,
                search.present,
            )
            if isinstance(binder, Elements) and _MAX_SPLITS <= search.splits < _MAX_WIDE_SPLITS:
                binder = self._planner.wide_split(search.pending, free, search.bound) or binder
            match binder:
                case Assign(conjunct=conjunct, variable=variable, value=value):
                    search.pending.remove(conjunct)
                    search.emit(f"{self.name(variable)} = {self.expression(value)}")
                    self._bind(search, variable)
                case Rows():
                    self._rows(search, binder)
                case Others():
                    self._others(search, binder)
                case Members():
                    self._members(search, binder)
                case Elements(variable=variable):
                    if variable.sort in self.integers.computed:
                        terms = [c.term for c in search.pending]
                        read = [d.formula for d in search.determined]
                        elements = self.integers.of(variable, terms, search.bound, read)
                    else:
                        elements = self.carrier(variable.sort)
                        self.scanned.add(variable)
                    if self.idle.get(variable) in search.bound:
                        flag = self.name(self.idle[variable])
                        elements = f"({elements} if {flag} else {elements}[:1])"
                    search.loop(f"for {self.name(variable)} in {elements}:")
                    self._bind(search, variable)
                case Split(conjunct=conjunct, disjuncts=disjuncts):
                    self._split(search, conjunct, disjuncts)
                    return
                case _:
                    assert_never(binder)

    def _continue_in_function(self, search: _Search) -> None:
        """Write the rest of a search as a function of the variables bound so far."""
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
            search.emit("if found is not None and found is not False:")
            search.emit("    return found")
        self.search(rest)
        self._functions.extend([*lines, f"    {end or 'return None'}"])

    def _bind(self, search: _Search, variable: Var) -> None:
        search.unbound.remove(variable)
        search.bound.add(variable)

    def _test_ready(self, search: _Search) -> None:
        ready = [c.term for c in search.pending if c.free <= search.bound]
        if ready:
            search.pending = [c for c in search.pending if not c.free <= search.bound]
            search.emit(f"if not ({' and '.join(self._tests(ready))}):")
            search.emit(f"    {search.fail}")

    def _bind_determined(self, search: _Search) -> bool:
        for determined in search.determined:
            if determined.inputs <= search.bound:
                break
        else:
            return False
        search.determined.remove(determined)
        variables = determined.variables
        row = self._first(determined)
        names = "".join(f"{self.name(v)}, " for v in variables)
        search.emit(f"row = {row}")
        if all(v in search.bound for v in variables):
            search.emit(f"if row is not None and row != ({names}):")
            search.emit(f"    {search.fail}")
            return True
        firsts = "".join(
            f"{self.name(v) if v in search.bound else self.carrier(v.sort) + '[0]'}, "
            for v in variables
        )
        known = [i for i, v in enumerate(variables) if v in search.bound]
        if known:
            test = " or ".join(f"row[{i}] != {self.name(variables[i])}" for i in known)
            search.emit(f"if row is not None and ({test}):")
            search.emit(f"    {search.fail}")
        search.emit(f"({names}) = ({firsts}) if row is None else row")
        for variable in variables:
            if variable not in search.bound:
                self._bind(search, variable)
        return True

    def _first(self, determined: Determined) -> str:
        """Return Python for the first row of which the formula holds, or None."""
        row = determined.variables
        pending, unbound = open_conjuncts((determined.formula,), row, self.normalizer)
        return self._search_function(
            sorted(determined.inputs, key=lambda v: v.name),
            pending,
            unbound,
            frozenset(row),
            lambda: [f"return {self._row(row)}"],
            "return None",
        )

    def _separate(self, search: _Search) -> bool:
        """Turn each connected component without outputs into a separate existence test."""
        groups = components(search.pending, set(search.unbound))
        apart = [
            (conjuncts, variables)
            for conjuncts, variables in groups
            if not search.outputs & set(variables)
        ]
        # A search for one solution continues with a single group where it stands.
        if not apart or (not search.outputs and len(groups) == 1):
            return False
        for conjuncts, variables in apart:
            for conjunct in conjuncts:
                search.pending.remove(conjunct)
            search.unbound = [v for v in search.unbound if v not in variables]
            test = self._exists(variables, [c.term for c in conjuncts])
            search.emit(f"if not {test}:")
            search.emit(f"    {search.fail}")
        return True

    def _others(self, search: _Search, others: Others) -> None:
        """Loop over a function's rows grouped by value, skipping the excluded value at once."""
        search.pending.remove(others.conjunct)
        table = self.index(others.symbol, (*others.keys, len(others.columns)))
        key, rows = self._fresh("k"), self._fresh("b")
        search.loop(f"for {key}, {rows} in {table}.items():")
        wanted = [self.expression(others.columns[i]) for i in others.keys]
        tests = [f"{key}[{i}] != {value}" for i, value in enumerate(wanted)]
        found = f"{key}[-1]" if wanted else key
        search.emit(f"if {' or '.join([f'{found} == {self.expression(others.value)}', *tests])}:")
        search.emit("    continue")
        names = []
        for i, column in enumerate(others.columns):
            assert isinstance(column, Var)
            names.append(self.name(column) if i in others.targets else "_")
            if i in others.targets:
                self._bind(search, column)
        search.loop(f"for ({', '.join(names)}, _) in {rows}:")

    def _members(self, search: _Search, found: Members) -> None:
        row, tests = self._fresh("w"), []
        search.loop(f"for {row} in {self.constant(members)}({self.expression(found.whole)}):")
        for i, column in enumerate(found.columns):
            if isinstance(column, Var) and column in search.unbound and column not in search.locked:
                search.emit(f"{self.name(column)} = {row}[{i}]")
                self._bind(search, column)
            elif free_variables(column) <= search.bound:
                tests.append(f"{row}[{i}] != {self.expression(column)}")
        if tests:
            search.emit(f"if {' or '.join(tests)}: continue")
        if found.complete:
            search.pending.remove(found.conjunct)

    def _rows(self, search: _Search, rows: Rows) -> None:
        if rows.complete:
            search.pending.remove(rows.conjunct)
        pattern: list[str] = []
        again: list[str] = []
        for i, column in enumerate(rows.columns):
            if i not in rows.targets:
                pattern.append("_")
                continue
            assert isinstance(column, Var)
            if column in search.bound:
                copy = self._fresh("w")
                again.append(f"{copy} != {self.name(column)}")
                pattern.append(copy)
            else:
                pattern.append(self.name(column))
                self._bind(search, column)
        symbol = rows.symbol
        target = "(" + "".join(f"{part}, " for part in pattern) + ")"
        if rows.keys:
            key = self._index_key(rows.columns, rows.keys)
            source = f"{self.index(symbol, rows.keys)}.get({key}, NOTHING)"
        elif symbol.result == BOOL:
            source = self.relation(symbol)
        else:
            target = "((" + "".join(f"{part}, " for part in pattern[:-1]) + f"), {pattern[-1]})"
            source = f"{self.function(symbol)}.items()"
        search.loop(f"for {target} in {source}:")
        if again:
            search.emit(f"if {' or '.join(again)}:")
            search.emit("    continue")

    def _split(self, search: _Search, conjunct: Conjunct, disjuncts: Sequence[Term]) -> None:
        rest = [c for c in search.pending if c is not conjunct]
        for disjunct in disjuncts:
            pending, unbound = open_conjuncts((disjunct,), search.unbound, self.normalizer)
            search.emit("for _ in ONCE:")
            self.search(
                _Search(
                    [*pending, *rest],
                    unbound,
                    set(search.bound),
                    search.outputs,
                    search.leaf,
                    "continue",
                    search.lines,
                    search.indent + 1,
                    search.splits + bool(rest),  # only repeated conjuncts multiply the code
                    list(search.determined),
                    search.locked,
                    search.present,
                    search.loops + 1,
                    search.end,
                )
            )
