"""Conjunctive queries on sampled states, and the cheapest literals that no sample satisfies.

A query is compiled to nested loops. The cheapest literals are found by implicit hitting sets: a
MaxSAT solver proposes some, and each sample that satisfies them shows a larger set to avoid.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import cache, partial
from itertools import count
from typing import Any, assert_never

from pysat.examples.rc2 import RC2
from pysat.formula import WCNF

from accordant.deadline import Deadline, spend
from accordant.finite.domains import OTHER, Row, Structure, Value, computed_sorts, get, is_keyed
from accordant.finite.reference import carrier
from accordant.finite.steps import machine
from accordant.inference.backward.formulas import definitions, elements, is_inequality, is_row
from accordant.inference.language import FORMALS, Lemma, Part, occurrences
from accordant.inference.numeric import row_rank
from accordant.inference.sampling import LITERALS, VARIABLES, Evidence, Query
from accordant.model.sorts import QuorumSort, SetSort
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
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
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
    children,
    exists,
    free_among,
    free_variables,
    python_operation,
    subterms,
)
from accordant.prove.solvers import present

type State = tuple[Any, ...]
"""A structure, then a table for each symbol, then the keys of each option that have a content."""

_INFIX: Mapping[type, str] = {And: "and", Or: "or", Equal: "==", Iff: "==", AtMost: "<="}

_ROWS = 1_000
"""The most rows that a query reads in one state."""

_ROW, _CALL, _PROPAGATION = 3e-7, 3e-6, 2e-7
"""The work of reading one, of a quantifier, a sum or an operation, and of a step of MaxSAT."""

_PROPOSALS = 400
"""The most sets of literals that are tried for one CTI."""


def variables_of(literals: Iterable[Term]) -> list[Var]:
    """Return the free variables of some literals, in order."""
    every = ((x, free_variables(x)) for x in literals)
    return [*dict.fromkeys(v for one, free in every for v in occurrences(one) if v in free)]


def as_query(literals: Sequence[Term]) -> Lemma:
    """Return a cube for a truth table, where each free variable multiplies the time of a query."""
    uses = [variable for literal in literals for variable in free_variables(literal)]
    parts = [exists([v for v in variables_of([x]) if uses.count(v) == 1], x) for x in literals]
    free, is_wide = variables_of(parts), any(len(free_variables(x)) > FORMALS for x in parts)
    if len(parts) > LITERALS or len(free) > VARIABLES or is_wide:
        free, parts = [], [Truth(value=False)]  # a table would refuse it, so it finds no state
    return Lemma(tuple(v.sort for v in free), tuple(Part.of(free, one) for one in parts))


def _entry(literal: Term) -> Apply | None:
    """Return the entry of a map with integer keys of which a literal says that it is not zero."""
    match literal:
        case Not(operand=Equal(left=Apply() as entry, right=Number(value=0))):
            return entry if is_keyed(entry.symbol) else None
        case _:
            return None


def _ties(literal: Term, variable: Var) -> bool:
    """Whether a literal defines a variable, or reads the state at it."""
    cells = (x for x in subterms(literal) if type(x) is Apply and x.symbol.mutable)
    return variable in dict(definitions(literal)) or any(variable in x.arguments for x in cells)


def _keys(table: Mapping[Row, Value]) -> list[Row]:
    return sorted((row for row in table if OTHER not in row), key=row_rank)


class _Table(dict[Row, None]):
    """The rows of a relation in an order that is the same in every process, and their indexes."""

    def __init__(self, rows: Iterable[Row]) -> None:
        super().__init__(dict.fromkeys(sorted(rows, key=row_rank)))
        self.indexes: dict[tuple[int, ...], dict[Row, list[Row]]] = {}


class _Scan:
    """Counts the `rows` that a query reads, and lets it skip the rest of a state with many."""

    def __init__(self) -> None:
        self.rows, self._end = 0, 0

    def states(self, states: Sequence[State]) -> Iterator[tuple[int, State]]:
        for pair in enumerate(states):
            self.rows += 1
            self._end = self.rows + _ROWS
            yield pair

    def find(self, table: _Table, columns: tuple[int, ...], key: Row) -> Sequence[Row]:
        if (index := table.indexes.get(columns)) is None:
            index = table.indexes[columns] = {}
            self.rows += len(table)
            self._end += len(table)
            for row in table:
                index.setdefault(tuple([row[column] for column in columns]), []).append(row)
        return self.read(index.get(key, ()))

    def read(self, found: Sequence[Any]) -> Sequence[Any]:
        if self.rows > self._end:
            return ()
        self.rows += len(found)
        return found


class Samples:
    """Reachable `states`. One that answers a query moves to the front, or comes from `evidence`."""

    def __init__(self, model: Model, deadline: Deadline, evidence: Evidence | None) -> None:
        self.states: list[State] = []
        self.evidence = evidence
        self._model, self._deadline = model, deadline
        self._options = [symbol for symbol in model.symbols if symbol.unique]
        self._columns = {symbol: n for n, symbol in enumerate(model.symbols, 1)}
        self._keys = {symbol: n for n, symbol in enumerate(self._options, 1 + len(model.symbols))}
        sets = (d.sort for d in model.sorts if isinstance(d, SetSort | QuorumSort))
        self.guarded = {*computed_sorts(model), *sets}
        """The sorts whose variables must get their values from a row or an equation."""
        self._sorted: dict[object, _Table] = {}
        self._ranks: dict[Value, int] = {}
        self._globals: dict[str, Any] = {
            "carrier": carrier,
            "get": get,
            "keys": _keys,
            "rank": self._ranks,
            "spend": spend,
            "row_rank": row_rank,
        }
        self._query = cache(partial(Query, model))
        self._names: dict[Term, str] = {}
        self._texts: dict[Term, str] = {}

    def state(self, structure: Structure) -> State:
        """Return a structure in the form that queries read. Its rows are in a fixed order."""

        def table(symbol: Symbol) -> object:
            if symbol.result != BOOL:
                return structure.functions[symbol]
            rows = structure.relations[symbol]
            if not (symbol.mutable or symbol.kind == "member"):
                return rows
            if (rows := frozenset(rows)) not in self._sorted:
                self._sorted[rows] = _Table(rows)
                spend(1e-5 * len(rows))
            return self._sorted[rows]

        spend(3e-5)
        for sort in self._model.orders:
            self._ranks.update(zip(structure.carriers[sort], count()))
        keys = ({row[: -s.unique] for row in structure.relations[s]} for s in self._options)
        return structure, *map(table, self._model.symbols), *keys

    # --- queries ------------------------------------------------------------------------------

    def _name(self, term: Term) -> str:
        return self._names.setdefault(term, f"x{len(self._names)}")

    def _constant(self, value: object) -> str:
        self._globals[name := f"c{len(self._globals)}"] = value
        return name

    def _text(self, term: Term) -> str:
        if term not in self._texts:
            self._texts[term] = self._expression(term)
        return self._texts[term]

    def _row(self, terms: Iterable[Term]) -> str:
        return f"({''.join(f'{self._text(term)},' for term in terms)})"

    def _expression(self, term: Term) -> str:
        match term:
            case Var():
                return self._name(term)
            case Truth(value=value) | Number(value=value) | Element(name=value):
                return repr(value)
            case Not(operand=operand):
                return f"(not {self._text(operand)})"
            case Arithmetic(left=left, right=right):
                return python_operation(term, self._text(left), self._text(right))
            case And() | Or() | Equal() | Iff() | AtMost():
                sign = _INFIX[type(term)]
                return f"({f' {sign} '.join(map(self._text, children(term)))})"
            case Apply(symbol=Symbol(kind="less"), arguments=(low, high)):
                return f"(rank[{self._text(low)}] < rank[{self._text(high)}])"
            case Apply(symbol=symbol, arguments=arguments) if not is_keyed(symbol):
                table, row = f"s[{self._columns[symbol]}]", self._row(arguments)
                return f"({row} in {table})" if symbol.result == BOOL else f"{table}[{row}]"
            case Operation(operator="length", arguments=(container,)):
                return f"len({self._text(container)})"
            case Operation(operator="get", arguments=(container, *key, default)):
                parts = self._text(container), self._row(key), term.position, self._text(default)
                return "get({}, {}, {}, {})".format(*parts)
            case _ if (atom := present(term)) is not None:
                keys = atom.arguments[: -atom.symbol.unique]
                return f"({self._row(keys)} in s[{self._keys[atom.symbol]}])"
            case Apply() | Implies() | Ite() | Quantified() | Sum() | Join() | Operation():
                variables = variables_of([term])
                compiled = self._constant(machine(self._model).compile(term, variables))
                return f"(spend({_CALL}) or {compiled}(s[0], *{self._row(variables)}))"
            case _:
                assert_never(term)

    def _loops(self, literals: Sequence[Term], bound: list[Var]) -> Iterator[str]:
        """Yield the clauses of a comprehension, and note the variables that they bind."""
        waiting = {literal: free_variables(literal) for literal in literals}

        def is_known(term: Term) -> bool:
            return free_variables(term).issubset(bound)

        def binds(row: Apply) -> bool:
            new = [x for x in row.arguments if not is_known(x)]
            return all(type(x) is Var for x in new)

        def is_member(literal: Term) -> bool:
            container = children(literal)[0] if elements(literal) and not is_row(literal) else None
            return container is not None and is_known(container)

        while waiting:
            named = ((v, x) for one in waiting for v, x in definitions(one) if v not in bound)
            rows = (row for row in waiting if is_row(row) and binds(row))
            if tests := [one for one, free in waiting.items() if free.issubset(bound)]:
                yield from (f"if {self._text(test)}" for test in tests)
                waiting = {one: free for one, free in waiting.items() if one not in tests}
            elif pair := next((pair for pair in named if is_known(pair[1])), None):
                bound.append(pair[0])
                yield f"for {self._name(pair[0])} in [{self._text(pair[1])}]"
            elif row := max(
                rows, key=lambda x: (len(waiting[x] & {*bound}), x.symbol.mutable), default=None
            ):
                known = {i: x for i, x in enumerate(row.arguments) if is_known(x)}
                new = [x for x in row.arguments if type(x) is Var and x not in bound]
                names = "".join(f"{self._name(x) if x in new else '_'}," for x in row.arguments)
                table, key = f"s[{self._columns[row.symbol]}]", self._row(known.values())
                yield f"for {names} in scan.find({table}, {(*known,)}, {key})"
                bound += dict.fromkeys(new)
                if len(new) == len({*new}):  # else a test of the row follows
                    del waiting[row]
            elif inside := next((x for x in waiting if is_member(x)), None):
                given = [v for v in variables_of([inside]) if v in bound]
                new = [v for v in variables_of([inside]) if v not in bound]
                query = self._constant(self._query((*new,), inside, (*given,)))
                found = f"sorted({query}(s[0], *{self._row(given)}), key=row_rank)"
                yield f"for {self._row(new)} in scan.read({found})"
                bound += new
                del waiting[inside]
            elif entry := next(
                (x for x in map(_entry, waiting) if x and binds(x) and not is_known(x)), None
            ):
                new = [x for x in entry.arguments if type(x) is Var and x not in bound]
                names = "".join(f"{self._name(x) if x in new else '_'}," for x in entry.arguments)
                yield f"for {names} in scan.read(keys(s[{self._columns[entry.symbol]}]))"
                bound += dict.fromkeys(new)
            else:
                free = (v for v in variables_of(waiting) if v not in bound)
                # A variable that shares a literal with a bound one leads to a test soon.
                near = {v for some in waiting.values() if not some.isdisjoint(bound) for v in some}
                variable = min(free, key=lambda v: (v.sort in self.guarded, v not in near))
                bound.append(variable)
                values = f"scan.read(carrier(s[0], {self._constant(variable.sort)}))"
                yield f"for {self._name(variable)} in {values}"

    def matches(
        self, literals: Sequence[Term], states: Sequence[State]
    ) -> Iterator[tuple[int, dict[Var, Value]]]:
        """Yield the numbers of the states that satisfy some literals, with the values there."""
        self._deadline.check()
        bound, scan, done = list[Var](), _Scan(), 0
        loops = " ".join(self._loops(literals, bound))
        text = f"lambda states, scan: ((n, {self._row(bound)}) for n, s in states {loops})"
        spend(5e-4)
        for number, found in eval(text, self._globals)(scan.states(states), scan):
            spend(_ROW * (scan.rows - done))
            done = scan.rows
            yield number, dict(zip(bound, found, strict=True))
        spend(_ROW * (scan.rows - done))

    def witness(self, literals: Sequence[Term]) -> dict[Var, Value] | None:
        """Return values that satisfy some literals in a state, which is then the first."""
        for number, values in self.matches(literals, self.states):
            self.states.insert(0, self.states.pop(number))
            return values
        if not self.evidence or not (found := self.evidence.counterexample(as_query(literals))):
            return None
        self.states.insert(0, self.state(found))
        return next((values for _, values in self.matches(literals, self.states[:1])), None)

    # --- generalization -----------------------------------------------------------------------

    def _binders(self, literals: Collection[Term]) -> dict[Var, list[Term]]:
        """Return for each guarded variable the literals that can give it its values."""
        found = {v: list[Term]() for v in variables_of(literals) if v.sort in self.guarded}
        for one in literals:
            bound: list[Term] = [v for v, x in definitions(one) if not free_among(found, x)]
            bound += entry.arguments if (entry := _entry(one)) else elements(one)
            for variable in (v for v in found if v in bound):
                found[variable].append(one)
        return found

    def unguarded(self, literals: Collection[Term]) -> list[Var]:
        """Return the variables of some literals that would range over too many values."""
        return [variable for variable, some in self._binders(literals).items() if not some]

    def cheapest(self, costs: Mapping[Term, int]) -> Iterator[list[Term]]:
        """Yield sets of literals that no sample satisfies, the cheapest first."""
        literals, problem = [*costs], WCNF()
        numbers = {literal: n for n, literal in enumerate(literals, 1)}
        for literal, cost in costs.items():
            problem.append([-numbers[literal]], weight=cost)
        binders = self._binders(literals)
        for v in variables_of(filter(is_inequality, literals)) if self.evidence else ():
            # A variable that is only compared would say that an instance has no further values.
            binders[v] = [x for x in literals if _ties(x, v)]
        for variable, some in binders.items():
            users = (literal for literal in literals if free_among((variable,), literal))
            problem.extend([-numbers[one], *(numbers[x] for x in some)] for one in users)
        grown = self._growing(literals)
        with RC2(problem) as solver:
            for _ in range(_PROPOSALS):
                before, solution = solver.oracle.accum_stats()["propagations"], solver.compute()
                spend(1e-3 + _PROPAGATION * (solver.oracle.accum_stats()["propagations"] - before))
                if solution is None:
                    return
                chosen = [literals[n - 1] for n in solution if n > 0]
                if (values := self.witness(chosen)) is None:
                    yield chosen
                    solver.add_clause([-numbers[literal] for literal in chosen])
                elif missed := [n for n, x in enumerate(grown(values), 1) if not x]:
                    solver.add_clause(missed)
                else:
                    return

    def _growing(self, literals: Sequence[Term]) -> Callable[[dict[Var, Value]], Sequence[bool]]:
        """Return a function that greedily completes values in the first state."""
        variables = variables_of(literals)
        names = ", ".join(map(self._name, variables))
        truths = eval(f"lambda s, {names}: {self._row(literals)}", self._globals)
        rows = [row for row in literals if is_row(row)]

        def grown(known: dict[Var, Value]) -> Sequence[bool]:
            state = self.states[0]
            values = {
                v: known[v] if v in known else carrier(state[0], v.sort)[0] for v in variables
            }

            def choose(options: Iterable[dict[Var, Value]]) -> None:
                best = max(
                    options, key=lambda x: sum(truths(state, *(values | x).values())), default={}
                )
                values.update(best)
                known.update(best)

            for row in rows:
                places = [(i, x) for i, x in enumerate(row.arguments) if type(x) is Var]
                fixed = [(i, known[x]) for i, x in places if x in known]
                if len(fixed) < len(places):
                    table = state[self._columns[row.symbol]]
                    fitting = (one for one in table if all(one[i] == x for i, x in fixed))
                    choose({x: one[i] for i, x in places} for one in fitting)
            for v in variables:
                if v not in known and v.sort not in self.guarded:
                    choose({v: value} for value in carrier(state[0], v.sort))
            found: Sequence[bool] = truths(state, *values.values())
            return found

        return grown
