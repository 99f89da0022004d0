"""Terms in one known state, as Z3 terms about values that its instance lacks.

A variable is either `known`, or stands for any value of its unbounded type. Every value but a
Boolean is an integer here: an ordered value is its place, and any other has a number of its own. At
further values the variables of the spec have their initial values, as in `successors.extend`.

**Soundness.** Whatever is not translated exactly becomes an uninterpreted function: operations on
unknown lists, maps and sets, sums over unknown values, and constants at further values. Their real
meanings are one interpretation of those functions. So `unsat` holds of the unbounded types, and
`sat` is only a suspicion.
"""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

import z3

from accordant.deadline import spend
from accordant.finite.domains import OTHER, Row, Structure, Value, computed_sorts
from accordant.finite.reference import assignments, carrier, evaluate
from accordant.finite.runs import swept_above
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    INT,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Iff,
    Implies,
    Ite,
    Not,
    Operation,
    Or,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    children,
    free_variables,
    subterms,
    symbols_of,
)
from accordant.modelcheck.liveness.new_values.families import unbounded_sorts
from accordant.modelcheck.sizes import drawn_sorts

type Expression = Any
"""A term of Z3."""

_TERM_WORK = 5e-5


class Bindings(NamedTuple):
    """The values of the `known` variables, and Z3's terms for the `unknown` ones."""

    known: Mapping[Var, Value]
    unknown: Mapping[Var, Expression]


class Values:
    """The numbers of values, and the uninterpreted functions, that several states share."""

    def __init__(self, model: Model, state: Structure) -> None:
        self.model = model
        self.context = z3.Context()
        self.unbounded = unbounded_sorts(model)
        self._state = state
        self._numbers: dict[tuple[Sort, Value], int] = {}
        self._functions: dict[Hashable, Any] = {}

    def constant(self, sort: Sort, value: Value) -> Expression:
        """Return the term for a value."""
        if sort == BOOL:
            return z3.BoolVal(value, self.context)
        if sort in self.model.orders:
            value = self._state.carriers[sort].index(value)
        elif sort != INT:
            value = self._numbers.setdefault((sort, value), len(self._numbers))
        return z3.IntVal(value, self.context)

    def fresh(self, variables: Iterable[Var]) -> tuple[dict[Var, Expression], Expression]:
        """Return new constants for some variables, and that they are values of their types."""
        found = {one: z3.FreshConst(self._sort(one.sort)) for one in variables}
        typed = [x >= 0 for one, x in found.items() if one.sort in self.model.orders]
        typed += (self.is_in(v.sort, x) for v, x in found.items() if v.sort not in self.unbounded)
        return found, self.all(typed)

    def is_in(self, sort: Sort, value: Expression) -> Expression:
        """Return that a value is one of the instance."""
        return self.any(value == self.constant(sort, one) for one in carrier(self._state, sort))

    def opaque(self, key: Hashable, arguments: Sequence[Expression], result: Sort) -> Expression:
        """Return an application of the uninterpreted function that has a key."""
        if key not in self._functions:
            sorts = (*(argument.sort() for argument in arguments), self._sort(result))
            self._functions[key] = z3.Function(f"f{len(self._functions)}", *sorts)
        return self._functions[key](*arguments)

    def all(self, formulas: Iterable[Expression]) -> Expression:
        """Return a conjunction."""
        return z3.And(*formulas, self.context)

    def any(self, formulas: Iterable[Expression]) -> Expression:
        """Return a disjunction."""
        return z3.Or(*formulas, self.context)

    def _sort(self, sort: Sort) -> Any:
        return z3.BoolSort(self.context) if sort == BOOL else z3.IntSort(self.context)


class KnownState:
    """Translates terms in one state. A symbol that the state lacks may have any meaning."""

    def __init__(self, values: Values, state: Structure) -> None:
        self._values = values
        self._state = state
        model = values.model
        self._model = model
        self._initial = {update.symbol: update for update in model.initial}
        self._swept = swept_above(model)
        self._symbols = {*state.relations, *state.functions}
        self._computed = computed_sorts(model)
        self._extensible = values.unbounded - self._computed
        self._numbered = {INT, *model.orders, *drawn_sorts(model)}

    def term(self, term: Term, bound: Bindings) -> Expression:
        """Return the value of a term."""
        spend(_TERM_WORK)
        values = self._values
        if self._is_exact(term, bound):
            return values.constant(term.sort, evaluate(term, self._state, bound.known))
        if isinstance(term, Var):
            return bound.unknown[term]
        if isinstance(term, Quantified):
            return self._quantified(term, bound)
        if not isinstance(
            term,
            Apply | Equal | Iff | Not | And | Or | Implies | Ite | Arithmetic | AtMost | Operation,
        ):
            return self._opaque(term, bound)
        parts = [self.term(child, bound) for child in children(term)]
        match term:
            case Apply():
                return self._read(term.symbol, parts)
            case Equal() | Iff():
                return parts[0] == parts[1]
            case Not():
                return z3.Not(*parts)
            case And():
                return values.all(parts)
            case Or():
                return values.any(parts)
            case Implies():
                return z3.Implies(*parts)
            case Ite():
                return z3.If(*parts)
            case Arithmetic():
                return _calculated(term, *parts)
            case AtMost():
                return parts[0] <= parts[1]
            case Operation():
                sorts = tuple(argument.sort for argument in term.arguments)
                key = term.operator, term.position, sorts, term.sort
                return values.opaque(key, parts, term.sort)

    def _is_exact(self, term: Term, bound: Bindings) -> bool:
        """Whether the evaluator's value is right, whatever further values there are."""
        symbols = symbols_of(term)
        binders = (part for part in subterms(term) if isinstance(part, Quantified))
        return (
            free_variables(term).isdisjoint(bound.unknown)
            and symbols <= self._symbols
            and not any(v.sort in self._extensible for one in binders for v in one.variables)
        )

    def _quantified(self, term: Quantified, bound: Bindings) -> Expression:
        values = self._values
        finite = tuple(one for one in term.variables if one.sort not in values.unbounded)
        others = [one for one in term.variables if one not in finite]
        if any(one.sort not in self._numbered for one in others):
            return self._opaque(term, bound)
        fresh, typed = values.fresh(others)
        known = {one: x for one, x in bound.known.items() if one not in fresh}
        unknown = {one: x for one, x in bound.unknown.items() if one not in finite} | fresh
        cases = [
            self.term(term.body, Bindings(known | row, unknown))
            for row in assignments(self._state, finite)
        ]
        if term.kind == "forall":
            body = z3.Implies(typed, values.all(cases))
            return z3.ForAll([*fresh.values()], body) if fresh else body
        body = z3.And(typed, values.any(cases))
        return z3.Exists([*fresh.values()], body) if fresh else body

    def _opaque(self, term: Term, bound: Bindings) -> Expression:
        free = sorted(free_variables(term), key=str)
        state = self if any(symbol.mutable for symbol in symbols_of(term)) else None
        return self._values.opaque((term, state), [self.term(v, bound) for v in free], term.sort)

    def _read(self, symbol: Symbol, row: Sequence[Expression]) -> Expression:
        values = self._values
        if symbol in self._model.orders.values():
            return row[0] < row[1]
        if symbol in self._model.counters.values():
            return row[0] + 1 == row[1]
        anything = values.opaque((symbol, self if symbol.mutable else None), row, symbol.result)
        if symbol not in self._symbols:
            return anything
        columns = list(zip(symbol.arguments, row, strict=True))

        def is_at(key: Row) -> Expression:
            pairs = zip(columns, key, strict=True)
            return values.all(x == values.constant(s, k) for (s, x), k in pairs if k != OTHER)

        if symbol.result == BOOL:
            listed = values.any(map(is_at, sorted(self._state.relations[symbol], key=repr)))
        else:
            listed = anything
            table = self._state.functions[symbol]
            # The rows with defaults are tested last.
            for key in sorted(table, key=lambda key: -key.count(OTHER)):
                listed = z3.If(is_at(key), values.constant(symbol.result, table[key]), listed)
        inside = [values.is_in(sort, x) for sort, x in columns if sort in self._extensible]
        if not inside:
            return listed
        further = anything
        if symbol in self._initial and symbol not in self._swept:
            first = self._initial[symbol]
            unknown = dict(zip(first.formals, row, strict=True))
            further = self.term(first.value, Bindings({}, unknown))
        return z3.If(values.all(inside), listed, further)


def _calculated(term: Arithmetic, left: Expression, right: Expression) -> Expression:
    """Return what `term.calculate` does."""
    match term.operator:
        case "+":
            return left + right
        case "-":
            return left - right
        case "*":
            return left * right
        case "//":
            return left / z3.If(right < 1, 1, right)
        case "%":
            return left % z3.If(right < 1, 1, right)
