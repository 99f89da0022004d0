"""Concolic evaluation: terms are evaluated in one state, and the decisions on numbers are noted.

A *number* is an integer or a value of an ordered type, which is taken as a natural number. It has
its value in this state, and a node of a circuit that gives it in terms of unknowns. All other
values are concrete. Whatever depends on a number goes through `Path._decide`, which adds the
outcome to the *path condition*. So with any values of the unknowns that satisfy the path condition,
evaluation takes the same course, and has the same result.

Nothing here depends on the size of a type that an execution can exhaust. A variable of such a type
gets its values from rows, equations or bounds. If there are none, `Unsuited` is raised.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final, assert_never, cast

from accordant.deadline import spend
from accordant.finite.domains import (
    OTHER,
    Row,
    Structure,
    Value,
    contributes,
    first_value,
    lookup,
    operations,
)
from accordant.finite.reference import carrier, operate
from accordant.model.clocks import rounded
from accordant.model.formulas.forms import branches, numbered, rename
from accordant.model.system import Update
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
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
    Operator,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
    calculate,
    free_variables,
    negation,
)
from accordant.modelcheck.circuits import IntegerCircuit, Literal, Node
from accordant.modelcheck.liveness.concrete.events import Events, Unsuited

_WIDEST: Final = 128
"""The most integers between two bounds that are listed."""

_GOAL: Final = 1.5e-5
"""The work of one step of a search for solutions."""


@dataclass(frozen=True, slots=True, eq=False)
class Quantity:
    """A number: its `value` in this state, and its `node`."""

    value: int
    node: Node


type Tables = dict[Symbol, list[Row]]
"""The rows of each variable; those of a function end in its value. See `Path.is_sparse`."""

type _Values = Mapping[Var, Value]


class Path:
    """A state, in which each clock reads `now`, and the `conditions` that were noted so far.

    The rigid symbols and the carriers are those of `rigid`.
    """

    def __init__(
        self, events: Events, circuit: IntegerCircuit, rigid: Structure, now: Quantity
    ) -> None:
        model = events.model
        self.tables: Tables = {}
        self.conditions: list[Literal] = []
        self.now = now
        self.rigid = rigid
        self._circuit = circuit
        self._numeric = events.numeric
        self._drawn = events.used.keys()
        self._unlisted = {*self._drawn, *(one.sort for one in model.sorts if one.truncated)}
        self._initial = {update.symbol: update for update in model.initial}
        self._orders = set(model.orders.values())
        self._successors = set(model.counters.values())

    # --- numbers ----------------------------------------------------------------------------------

    def constant(self, sort: Sort, value: Value) -> Value:
        """Return a value of a structure as one of this state."""
        if sort not in self._numeric:
            return value
        return self._number(
            cast(int, value) if sort == INT else carrier(self.rigid, sort).index(value)
        )

    def concrete(self, sort: Sort, value: Value) -> Value:
        """Return a value of this state as one of a structure. Nothing is noted."""
        if not isinstance(value, Quantity):
            return value
        if sort == INT:
            return value.value
        if not 0 <= value.value < len(self.rigid.carriers[sort]):
            raise Unsuited(f"the instance lacks a value of {sort}")
        return self.rigid.carriers[sort][value.value]

    def at_most(self, left: Quantity, right: Quantity) -> bool:
        """Compare two numbers."""
        return self._decide(self._circuit.at_most(left.node, right.node), left.value <= right.value)

    def _number(self, value: int) -> Quantity:
        return Quantity(value, self._circuit.number(value))

    def _decide(self, literal: Literal, outcome: bool) -> bool:
        self.conditions.append(literal if outcome else -literal)
        return outcome

    def _same(self, left: Sequence[Value], right: Sequence[Value]) -> bool:
        """Compare two rows. Their numbers matter only if all else is equal."""
        numbers = []
        for one, other in zip(left, right, strict=True):
            if isinstance(one, Quantity) and isinstance(other, Quantity):
                numbers.append((one, other))
            elif one != other:
                return False
        if not numbers:
            return True
        equal = self._circuit.conjunction([self._circuit.equal(a.node, b.node) for a, b in numbers])
        return self._decide(equal, all(a.value == b.value for a, b in numbers))

    def _pinned(self, sort: Sort, value: Value) -> Value:
        """Return a value as one of a structure, and note that it is exactly that."""
        if isinstance(value, Quantity):
            self._same([value], [self._number(value.value)])
        return self.concrete(sort, value)

    def calculated(self, operator: Operator, left: Quantity, right: Quantity) -> Quantity:
        """Return the result of arithmetic."""
        if operator in ("//", "%") and not self.at_most(self._number(1), right):
            right = self._number(1)
        node = self._circuit.operation(operator, left.node, right.node)
        return Quantity(calculate(operator, left.value, right.value), node)

    # --- terms ------------------------------------------------------------------------------------

    def value(self, term: Term, values: _Values) -> Any:
        """Return the value of a term whose free variables have `values`."""
        return self._value(_apart(term), values)

    def _value(self, term: Term, values: _Values) -> Any:
        match term:
            case Var():
                return values[term]
            case Truth(value=truth):
                return truth
            case Element(name=name):
                return name
            case Number(value=number):
                return self._number(number)
            case Apply(symbol=symbol, arguments=arguments):
                return self._applied(symbol, [self._value(one, values) for one in arguments])
            case Equal(left=left, right=right) | Iff(left=left, right=right):
                return self._same([self._value(left, values)], [self._value(right, values)])
            case Not(operand=operand):
                return not self._value(operand, values)
            case And(operands=operands):
                return all(self._value(operand, values) for operand in operands)
            case Or(operands=operands):
                return any(self._value(operand, values) for operand in operands)
            case Implies(left=left, right=right):
                return not self._value(left, values) or self._value(right, values)
            case Ite(condition=condition, then=then, otherwise=otherwise):
                return self._value(then if self._value(condition, values) else otherwise, values)
            case Quantified(kind=kind, body=body):
                deciding = body if kind == "exists" else negation(body)
                is_found = next(self._solved([deciding], values), None) is not None
                return is_found == (kind == "exists")
            case Arithmetic(operator=operator, left=left, right=right):
                if rounded(term) is not None:
                    return self.now
                sides = self._value(left, values), self._value(right, values)
                return self.calculated(operator, *sides)
            case AtMost(left=left, right=right):
                return self.at_most(self._value(left, values), self._value(right, values))
            case Operation(arguments=arguments):
                given = [self._pinned(one.sort, self._value(one, values)) for one in arguments]
                return self.constant(term.sort, operate(term, given, self.rigid))
            case Sum() | Join():
                return self._folded(term, values)
        assert_never(term)

    def _folded(self, term: Sum | Join, values: _Values) -> Value:
        variables = tuple(dict.fromkeys(term.variables))
        bodies = [
            (row, self._value(term.body, {**values, **dict(zip(variables, row, strict=True))}))
            for row in self.rows(variables, contributes(term.body), values, is_apart=True)
        ]
        if isinstance(term, Sum):
            total = self._number(0)
            for _, body in bodies:
                total = self.calculated("+", total, body)
            return total
        sorts = [variable.sort for variable in variables]
        parts = {tuple(map(self._pinned, sorts, row)): body for row, body in bodies}
        return operations.join(first_value(self.rigid.carriers, term.sort), parts)

    def _applied(self, symbol: Symbol, row: Sequence[Any]) -> Value:
        if symbol in self._orders:
            return not self.at_most(row[1], row[0])
        if symbol in self._successors:
            return self._same([self.calculated("+", row[0], self._number(1))], row[1:])
        if not symbol.mutable:
            if symbol.kind == "start" or not self._drawn.isdisjoint(symbol.arguments):
                raise Unsuited(f"it reads {symbol}")
            key = tuple(map(self._pinned, symbol.arguments, row))
            if symbol.result == BOOL:
                return key in self.rigid.relations[symbol]
            return self.constant(symbol.result, lookup(symbol, self.rigid.functions[symbol], key))
        if symbol not in self.tables:
            raise Unsuited(f"it reads {symbol}")
        if symbol.result == BOOL:
            return any(self._same(row, one) for one in self.tables[symbol])
        entry = next((one for one in self.tables[symbol] if self._same(row, one[:-1])), None)
        return self._first_value(symbol, row) if entry is None else entry[-1]

    def _first_value(self, symbol: Symbol, key: Sequence[Value]) -> Value:
        update = self._initial[symbol]
        return cast(Value, self.value(update.value, dict(zip(update.formals, key, strict=True))))

    # --- solutions --------------------------------------------------------------------------------

    def rows(
        self, variables: Sequence[Var], formula: Term, values: _Values, is_apart: bool = False
    ) -> list[Row]:
        """Return all values of some variables that satisfy a formula, each once."""
        outer = {v: value for v, value in values.items() if v not in variables}
        found: list[Row] = []
        for solution in self._solved([formula if is_apart else _apart(formula)], outer):
            for whole in self._completed(variables, solution):
                row = tuple(whole[variable] for variable in variables)
                if not any(self._same(row, other) for other in found):
                    found.append(row)
        return found

    def _completed(self, variables: Iterable[Var], values: _Values) -> Iterator[_Values]:
        missing = next((variable for variable in variables if variable not in values), None)
        if missing is None:
            yield values
            return
        if missing.sort in self._unlisted:
            raise Unsuited(f"nothing limits a variable of {missing.sort}")
        for value in carrier(self.rigid, missing.sort):
            yield from self._completed(variables, {**values, missing: value})

    def _solved(self, goals: Sequence[Term], values: _Values) -> Iterator[_Values]:
        """Yield the extensions of `values` that satisfy some formulas.

        A variable that a solution lacks can have any value. No two binders have the same variable.
        """
        spend(_GOAL)
        waiting = []
        for goal in (part for whole in goals for part in _parts(whole)):
            if not free_variables(goal) <= values.keys():
                waiting.append(goal)
            elif not self._value(goal, values):
                return
        if not waiting:
            yield values
            return
        for goal in sorted(waiting, key=lambda goal: not isinstance(goal, Equal)):
            if (bindings := self._bindings(goal, values)) is not None:
                for one in bindings:
                    yield from self._solved(waiting, {**values, **one})
                return
        missing = [v for goal in waiting for v in _ordered_variables(goal) if v not in values]
        if any(variable.sort in self._unlisted for variable in missing):
            for goal in waiting:
                is_needed = any(
                    v.sort in self._unlisted and v not in values for v in free_variables(goal)
                )
                if is_needed and (cases := _cases(goal)) is not None:
                    others = [other for other in waiting if other is not goal]
                    for case in cases:
                        yield from self._solved([*case, *others], values)
                    return
        listed = next((v for v in missing if v.sort not in self._unlisted), None)
        if listed is not None:
            for one in self._completed([listed], values):
                yield from self._solved(waiting, one)
            return
        for goal in waiting:
            if (bindings := self._instance_bindings(goal, values)) is not None:
                for one in bindings:
                    yield from self._solved(waiting, {**values, **one})
                return
        variable, span = self._span(missing, waiting, values)
        for number in span:
            yield from self._solved(waiting, {**values, variable: self._number(number)})

    def _bindings(self, goal: Term, values: _Values) -> list[_Values] | None:
        """Return values for some variables, among which are all that satisfy an atom."""

        def is_open(term: Term) -> bool:
            return isinstance(term, Var) and term not in values

        def is_closed(term: Term) -> bool:
            return free_variables(term) <= values.keys()

        def matching(terms: Sequence[Term], rows: Iterable[Row]) -> list[_Values]:
            known = [n for n, term in enumerate(terms) if is_closed(term)]
            key = [self._value(terms[n], values) for n in known]
            return [
                {cast(Var, term): row[n] for n, term in enumerate(terms) if is_open(term)}
                for row in rows
                if self._same(key, [row[n] for n in known])
            ]

        match goal:
            case Equal(left=left, right=right):
                for side, other in ((left, right), (right, left)):
                    if isinstance(side, Var) and is_open(side) and is_closed(other):
                        return [{side: self._value(other, values)}]
            case Apply(symbol=symbol, arguments=(low, Var() as high)) if (
                symbol in self._successors and is_closed(low)
            ):
                return [{high: self.calculated("+", self._value(low, values), self._number(1))}]
            case Apply(symbol=symbol, arguments=terms) if symbol in self.tables:
                if any(map(is_open, terms)):
                    return matching(terms, self.tables[symbol])
            case Operation(operator="contains", arguments=(whole, *columns)) if is_closed(whole):
                if any(map(is_open, columns)):
                    sorts = [column.sort for column in columns]
                    members = sorted(operations.members(self._value(whole, values)), key=repr)
                    return matching(columns, (tuple(map(self.constant, sorts, m)) for m in members))
            case _:
                pass
        return None

    def _instance_bindings(self, goal: Term, values: _Values) -> list[_Values] | None:
        """Like `_bindings`, for `forall x: a implies b`. It needs `b` for any one x that has `a`.

        That is how a map is read at a key that another row holds.
        """
        match goal:
            case Quantified(kind="forall", variables=bound, body=Implies(left=guard, right=body)):
                if not free_variables(guard) <= {*values, *bound}:
                    return None
            case _:
                return None
        if not (rows := self.rows(bound, guard, values, is_apart=True)):
            return None
        wanted = free_variables(goal) - values.keys()
        solutions = self._solved([body], {**values, **dict(zip(bound, rows[0], strict=True))})
        found: list[_Values] = [{v: one[v] for v in wanted if v in one} for one in solutions]
        return found if all(found) else None

    def _span(
        self, variables: Sequence[Var], goals: Sequence[Term], values: _Values
    ) -> tuple[Var, range]:
        """Return an integer variable with two bounds, and a range with all values between them."""
        atoms = [(goal.operand, False) if isinstance(goal, Not) else (goal, True) for goal in goals]
        pairs = [
            (atom.left, atom.right) if is_positive else (atom.right, atom.left)
            for atom, is_positive in atoms
            if isinstance(atom, AtMost)
        ]
        for variable in variables:
            lows = [a for a, b in pairs if b == variable and free_variables(a) <= values.keys()]
            highs = [b for a, b in pairs if a == variable and free_variables(b) <= values.keys()]
            if lows and highs:
                low, high = (
                    cast(int, self._pinned(INT, self._value(bounds[0], values)))
                    for bounds in (lows, highs)
                )
                if high - low <= _WIDEST:
                    return variable, range(low, high + 1)
        raise Unsuited(f"nothing limits a variable of {variables[0].sort}")

    # --- states -----------------------------------------------------------------------------------

    def is_sparse(self, symbol: Symbol) -> bool:
        """Whether a function has rows only where its value is not the initial one."""
        return not self._unlisted.isdisjoint(symbol.arguments)

    def table(self, symbol: Symbol, state: Structure) -> list[Row]:
        """Return the rows of a variable in a structure, with constants for numbers."""
        if symbol.result == BOOL:
            return [tuple(map(self.constant, symbol.arguments, r)) for r in state.relations[symbol]]
        sorts = (*symbol.arguments, symbol.result)
        entries = ((*key, value) for key, value in state.functions[symbol].items())
        rows = [tuple(map(self.constant, sorts, row)) for row in entries if OTHER not in row]
        return self._without_first_values(symbol, rows)

    def updated(self, update: Update, values: _Values) -> list[Row]:
        """Return the rows of a variable after an update."""
        symbol = update.symbol
        if symbol.result == BOOL:
            return self.rows(update.formals, update.value, values)
        new: list[Row] = []
        for condition, leaf in branches(update.value, TRUE):
            if leaf != Apply(symbol, update.formals):
                for key in self.rows(update.formals, condition, values):
                    given = {**values, **dict(zip(update.formals, key, strict=True))}
                    new.append((*key, self.value(leaf, given)))
        old = self.tables[symbol]
        kept = [row for row in old if not any(self._same(row[:-1], one[:-1]) for one in new)]
        return [*kept, *self._without_first_values(symbol, new)]

    def _without_first_values(self, symbol: Symbol, rows: list[Row]) -> list[Row]:
        if not self.is_sparse(symbol):
            return rows
        return [r for r in rows if not self._same(r[-1:], [self._first_value(symbol, r[:-1])])]


@lru_cache(maxsize=4096)
def _apart(term: Term) -> Term:
    """Return a term in which no two binders have the same variable, and none hides a free one."""
    return rename(term, numbered("bound "), {})


@lru_cache(maxsize=8192)
def _ordered_variables(term: Term) -> tuple[Var, ...]:
    return tuple(sorted(free_variables(term), key=lambda variable: variable.name))


@lru_cache(maxsize=8192)
def _parts(goal: Term) -> tuple[Term, ...]:
    """Return formulas that have a common solution where a formula has one."""
    match goal:
        case And(operands=operands):
            found: Iterable[Term] = operands
        case Not(operand=Or(operands=operands)):
            found = map(negation, operands)
        case Not(operand=Implies(left=left, right=right)):
            found = (left, negation(right))
        case Not(operand=Not(operand=inner)) | Quantified(kind="exists", body=inner):
            found = (inner,)
        case Not(operand=Quantified(kind="forall", body=inner)):
            found = (negation(inner),)
        case _:
            return (goal,)
    return tuple(part for one in found for part in _parts(one))


def _cases(goal: Term) -> list[Sequence[Term]] | None:
    """Return conjunctions of which one holds exactly where a formula does; None for a literal."""
    match goal:
        case Or(operands=operands):
            return [[operand] for operand in operands]
        case Not(operand=And(operands=operands)):
            return [[negation(operand)] for operand in operands]
        case Implies(left=left, right=right):
            return [[negation(left)], [right]]
        case Iff(left=left, right=right):
            return [[left, right], [negation(left), negation(right)]]
        case Not(operand=Iff(left=left, right=right)):
            return [[left, negation(right)], [negation(left), right]]
        case Ite(condition=condition, then=then, otherwise=otherwise):
            return [[condition, then], [negation(condition), otherwise]]
        case Not(operand=Ite(condition=condition, then=then, otherwise=otherwise)):
            return [[condition, negation(then)], [negation(condition), negation(otherwise)]]
        case _:
            return None
