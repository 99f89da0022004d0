"""The logic in which both the code and the model are read: integers, functions and binders.

Terms are interned, so equal terms are one object. Bound variables are named after the height of
their binder, so terms that differ only in those names are one object too. The constructors keep
formulas in negation normal form and eliminate variables that an equation determines; each returns
a term that equals what was asked for in every interpretation.
"""

import itertools
import threading
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, Final, NamedTuple


class Sort(NamedTuple):
    """`smt` is the solver's sort, or empty for an uninterpreted one."""

    name: str
    smt: str


BOOL: Final = Sort("bool", "Bool")
INT: Final = Sort("int", "Int")
NODE: Final = Sort("node", "Int")
"""A node id is its rank among all strings, so 0 is the empty string."""
OPAQUE: Final = Sort("opaque", "Int")
TAG: Final = Sort("tag", "Int")


@dataclass(frozen=True, eq=False, slots=True)
class Symbol:
    """An uninterpreted function; `axiom` returns what holds of it for given arguments."""

    name: str
    arguments: tuple[Sort, ...]
    result: Sort
    axiom: Callable[[Row], Term] | None = None


class Term:
    """`op` applied to `args`. The `data` of a binder is its variables and a label.

    - `var`, `literal`, `apply`: `data` is the name, the value or the `Symbol`.
    - `not`, `and`, `or`, `ite`, `=`, `<=`.
    - `linear`: `data` is a factor for each argument, and a constant.
    - `div`, `mod`: these mean something only where the second argument is positive.
    - `*`: the product of two terms that are no literals.
    - `exists`(body) and `sum`(condition, summand).
    - `choice`(condition, extra): one column of a row that satisfies both, if any row satisfies
      the condition.
    - `nth`(condition, n): the integer that satisfies the condition after n smaller ones.
    - `handle`(…): a collection as one column; see `columns`.
    """

    __slots__ = ("args", "data", "free", "height", "number", "op", "opposite", "sort")

    def __init__(self, op: str, sort: Sort, args: tuple[Term, ...], data: Any) -> None:
        self.op, self.sort, self.args, self.data = op, sort, args, data
        self.number = len(_terms)
        self.opposite: Term | None = None
        self.height: int = max((arg.height for arg in args), default=0)
        self.free: frozenset[Term] = _NONE
        for arg in args:
            if not arg.free <= self.free:
                self.free = self.free | arg.free if self.free else arg.free
        if op == "var":
            self.free = frozenset((self,))
        elif op in BINDERS:
            self.height = data[0][0].data[0]
            self.free = self.free.difference(data[0])

    def __repr__(self) -> str:
        label = getattr(self.data, "name", self.data)
        head = self.op if label is None else label if self.op == "apply" else f"{self.op} {label}"
        return f"({' '.join((head, *map(repr, self.args)))})"


Row = tuple[Term, ...]
Substitution = Mapping[Term, Term]

BINDERS: Final = frozenset(("exists", "sum", "choice", "nth", "handle"))
_NONE: Final[frozenset[Term]] = frozenset()
_SPLIT: Final = 24
"""A variable with at most this many possible values is eliminated by cases."""

_terms: dict[Hashable, Term] = {}
_lock = threading.Lock()


def _term(op: str, sort: Sort, args: Row = (), data: Any = None) -> Term:
    key = (op, sort, args, data)
    found = _terms.get(key)
    if found is None:
        found = _terms[key] = Term(op, sort, args, data)
    return found


def literal(value: int, sort: Sort = INT) -> Term:
    """Return a number, or with the sort `BOOL` a truth value."""
    return _term("literal", sort, (), bool(value) if sort == BOOL else int(value))


TRUE: Final = literal(True, BOOL)
FALSE: Final = literal(False, BOOL)
ZERO: Final = literal(0)
ONE: Final = literal(1)
NO_NODE: Final = literal(0, NODE)
_PERMANENT: Final = dict(_terms)


@contextmanager
def session() -> Iterator[None]:
    """Build terms, and forget them at the end.

    Operands are ordered by age, so starting afresh makes queries and verdicts reproducible.
    """
    with _lock:
        try:
            yield
        finally:
            _terms.clear()
            _terms.update(_PERMANENT)


def fresh(sort: Sort) -> Term:
    """Return a new variable."""
    return _term("var", sort, (), len(_terms))


def fresh_like(variables: Iterable[Term]) -> dict[Term, Term]:
    """Return a new variable for each of some."""
    return {variable: fresh(variable.sort) for variable in variables}


def placeholder(group: int, position: int, sort: Sort) -> Term:
    """Return a variable that only a binder may have; those with `group` above 0 are in use."""
    return _term("var", sort, (), (group, position))


def apply(symbol: Symbol, *arguments: Term) -> Term:
    """Return a function's value."""
    return _term("apply", symbol.result, arguments, symbol)


def constant(name: str, sort: Sort) -> Term:
    """Return a new uninterpreted constant."""
    return apply(Symbol(name, (), sort))


# --- formulas ----------------------------------------------------------------------------------


def negate(formula: Term) -> Term:
    """Return the negation."""
    if formula.op == "literal":
        return literal(not formula.data, BOOL)
    if formula.opposite is None:
        if formula.op in ("and", "or"):
            operands = tuple(sorted(map(negate, formula.args), key=_age))
            found = _term("or" if formula.op == "and" else "and", BOOL, operands)
        elif formula.op == "ite":
            condition, then, otherwise = formula.args
            found = _term("ite", BOOL, (condition, negate(then), negate(otherwise)))
        else:
            found = _term("not", BOOL, (formula,))
        formula.opposite, found.opposite = found, formula
    return formula.opposite


def _age(term: Term) -> int:
    return term.number


def _connect(op: str, dual: str, unit: Term, zero: Term, operands: Iterable[Term]) -> Term:
    flat: dict[Term, None] = {}
    for operand in operands:
        if operand is zero:
            return zero
        if operand.op == op:
            flat.update(dict.fromkeys(operand.args))
        elif operand is not unit:
            flat[operand] = None
    if len(flat) < 2:
        return next(iter(flat), unit)
    for operand in flat:
        if operand.opposite in flat:
            return zero
        if operand.op != dual:
            continue
        absorbed = any(part in flat for part in operand.args)
        left = [part for part in operand.args if part.opposite not in flat]
        if absorbed or len(left) < len(operand.args):
            shorter = unit if absorbed else _connect(dual, op, zero, unit, left)
            return _connect(op, dual, unit, zero, (shorter if o is operand else o for o in flat))
    return _term(op, BOOL, tuple(sorted(flat, key=_age)))


def all_of(operands: Iterable[Term]) -> Term:
    """Return the conjunction."""
    return _connect("and", "or", TRUE, FALSE, operands)


def any_of(operands: Iterable[Term]) -> Term:
    """Return the disjunction."""
    return _connect("or", "and", FALSE, TRUE, operands)


def both(*operands: Term) -> Term:
    """Return the conjunction."""
    return all_of(operands)


def either(*operands: Term) -> Term:
    """Return the disjunction."""
    return any_of(operands)


def implies(premise: Term, conclusion: Term) -> Term:
    """Return the implication."""
    return either(negate(premise), conclusion)


def conjuncts(formula: Term) -> Row:
    """Return the operands of a conjunction; none for `TRUE`."""
    return formula.args if formula.op == "and" else () if formula is TRUE else (formula,)


def ite(condition: Term, then: Term, otherwise: Term) -> Term:
    """Return `then` if the condition holds, and else `otherwise`."""
    if condition.op == "literal":
        return then if condition.data else otherwise
    if condition.op in ("not", "or"):
        condition, then, otherwise = negate(condition), otherwise, then
    if then.op == "ite" and then.args[0] is condition:
        then = then.args[1]
    if otherwise.op == "ite" and otherwise.args[0] is condition:
        otherwise = otherwise.args[2]
    if then is otherwise:
        return then
    if then.sort == BOOL and then.op == "literal":
        return either(condition, otherwise) if then.data else both(negate(condition), otherwise)
    if then.sort == BOOL and otherwise.op == "literal":
        return implies(condition, then) if otherwise.data else both(condition, then)
    return _term("ite", then.sort, (condition, then, otherwise))


def equal(left: Term, right: Term) -> Term:
    """Return the equation."""
    if left is right:
        return TRUE
    if left.op == "literal":
        left, right = right, left
    if right.op == "literal":
        if left.op == "literal":
            return literal(left.data == right.data, BOOL)
        if left.sort == BOOL:
            return left if right.data else negate(left)
        if left.op == "ite" and left.sort == TAG:
            return ite(left.args[0], equal(left.args[1], right), equal(left.args[2], right))
    return _term("=", BOOL, (left, right) if left.number < right.number else (right, left))


def equal_rows(left: Sequence[Term], right: Sequence[Term]) -> Term:
    """Return that two rows are equal."""
    return all_of(equal(a, b) for a, b in zip(left, right, strict=True))


def at_most(left: Term, right: Term) -> Term:
    """Return `left <= right`."""
    if left.op == "literal" and right.op == "literal":
        return literal(left.data <= right.data, BOOL)
    return TRUE if left is right else _term("<=", BOOL, (left, right))


def less(left: Term, right: Term) -> Term:
    """Return `left < right`."""
    return negate(at_most(right, left))


def between(low: Term, index: Term, high: Term) -> Term:
    """Return `low <= index < high`."""
    return both(at_most(low, index), less(index, high))


# --- integers ----------------------------------------------------------------------------------


def linear(parts: Iterable[tuple[int, Term]], offset: int = 0) -> Term:
    """Return the sum of terms with their factors, plus `offset`."""
    factors: dict[Term, int] = {}
    for factor, term in parts:
        inner, extra = summands(term)
        offset += factor * extra
        for own, atom in inner:
            factors[atom] = factors.get(atom, 0) + factor * own
    atoms = tuple(sorted((atom for atom, factor in factors.items() if factor), key=_age))
    if not atoms:
        return literal(offset)
    if len(atoms) == 1 and factors[atoms[0]] == 1 and not offset:
        return atoms[0]
    return _term("linear", INT, atoms, (tuple(factors[atom] for atom in atoms), offset))


def summands(term: Term) -> tuple[list[tuple[int, Term]], int]:
    """Return the factors and terms of a sum, and its constant."""
    if term.op == "literal":
        return [], term.data
    if term.op == "linear":
        return list(zip(term.data[0], term.args, strict=True)), term.data[1]
    return [(1, term)], 0


def plus(*terms: Term) -> Term:
    """Return the sum."""
    return linear((1, term) for term in terms)


def minus(left: Term, right: Term) -> Term:
    """Return the difference."""
    return linear(((1, left), (-1, right)))


def times(left: Term, right: Term) -> Term:
    """Return the product."""
    if left.op == "literal":
        return linear(((left.data, right),))
    if right.op == "literal":
        return linear(((right.data, left),))
    return _term("*", INT, tuple(sorted((left, right), key=_age)))


def divide(op: str, term: Term, divisor: Term) -> Term:
    """Return `div` or `mod`, for use where the divisor is positive: Python and SMT-LIB agree."""
    if term.op == "literal" and divisor.op == "literal":
        positive = max(divisor.data, 1)
        return literal(term.data // positive if op == "div" else term.data % positive)
    return _term(op, INT, (term, divisor))


def greater_of(left: Term, right: Term) -> Term:
    """Return the maximum."""
    return ite(at_most(left, right), right, left)


def lesser_of(left: Term, right: Term) -> Term:
    """Return the minimum."""
    return ite(at_most(left, right), left, right)


# --- binders -----------------------------------------------------------------------------------


def bind(op: str, sort: Sort, variables: Sequence[Term], args: Row, label: Any = None) -> Term:
    """Return a binder over one variable or more, without simplifying it."""
    height = 1 + max(arg.height for arg in args)
    names = {v: placeholder(height, i, v.sort) for i, v in enumerate(variables)}
    rename = substituting(names, renaming=True)
    return _term(op, sort, tuple(map(rename, args)), (tuple(names.values()), label))


def opened(binder: Term, row: Sequence[Term] | None = None) -> tuple[Row, Row]:
    """Return new variables, or `row`, and the arguments of a binder with these."""
    variables = binder.data[0]
    names = fresh_like(variables) if row is None else dict(zip(variables, row, strict=True))
    return tuple(names.values()), tuple(map(substituting(names), binder.args))


def exists(variables: Iterable[Term], body: Term) -> Term:
    """Return the existential closure."""
    bound = [variable for variable in variables if variable in body.free]
    if not bound:
        return body
    if body.op == "or":
        return any_of(exists(bound, operand) for operand in body.args)
    outside, inside = _partition(bound, body)
    if cases := _cases(bound, inside):
        instances = (_at(bound, case, inside) for case in cases)
        return both(outside, any_of(exists(rest, *instance) for rest, instance in instances))
    for part in conjuncts(inside):
        if _determines(part, bound):  # as in `x in {f(y) for y in s}`: quantify over `y` instead
            rest = all_of(other for other in conjuncts(inside) if other is not part)
            if part.op == "or":
                return both(outside, any_of(exists(bound, both(one, rest)) for one in part.args))
            row, (inner,) = opened(part)
            return both(outside, exists((*bound, *row), both(inner, rest)))
    return both(outside, bind("exists", BOOL, bound, (inside,)))


def _determines(formula: Term, variables: Sequence[Term]) -> bool:
    """Whether an `exists`, or one in a disjunction, has an equation for one of the variables."""
    if formula.op == "or":
        return any(_determines(operand, variables) for operand in formula.args)
    return formula.op == "exists" and any(solve(one, formula.args[0]) for one in variables)


def forall(variables: Iterable[Term], body: Term) -> Term:
    """Return the universal closure."""
    return negate(exists(variables, negate(body)))


def total(variables: Sequence[Term], condition: Term, summand: Term = ONE) -> Term:
    """Return the sum over the rows that satisfy a condition; by default, their number."""
    if not variables or condition is FALSE or summand is ZERO:
        return ite(condition, summand, ZERO)
    if summand.op == "ite" and summand.args[2] is ZERO:
        return total(variables, both(condition, summand.args[0]), summand.args[1])
    if summand.op == "ite" and summand.args[1] is ZERO:
        return total(variables, both(condition, negate(summand.args[0])), summand.args[2])
    outside, inside = _partition(variables, condition)
    cases, parts = _cases(variables, inside) or _short_range(variables, inside), []
    for number, case in enumerate(cases):
        new = all_of(negate(equal(case[0], value)) for _, value in cases[:number])
        rest, instance = _at(variables, case, both(inside, new), summand)
        parts.append(total(rest, *instance))
    whole = plus(*parts) if cases else bind("sum", INT, variables, (inside, summand))
    return ite(outside, whole, ZERO)


def choose(variables: Sequence[Term], condition: Term, extra: Term = TRUE) -> dict[Term, Term]:
    """Return a row that satisfies a condition, if any does.

    The caller guarantees that one of those rows satisfies `extra`, and gets such a one.
    """
    return {
        variable: bind("choice", variable.sort, variables, (condition, extra), column)
        for column, variable in enumerate(variables)
    }


def witness(variables: Sequence[Term], condition: Term) -> dict[Term, Term]:
    """Return values that satisfy a condition if any do, from its equations where possible."""
    _, condition = _partition(variables, condition)
    # Any value will do for a flag that the condition lacks. Its cases would double the work.
    if flags := {v: TRUE for v in variables if v.sort == BOOL and v not in condition.free}:
        return flags | witness([v for v in variables if v not in flags], condition)
    row: dict[Term, Term] = {}
    for case in _cases(variables, condition):
        rest, (instance,) = _at(variables, case, condition)
        own = witness(rest, instance)
        own[case[0]] = substitute(case[1], own)
        if row:
            holds = exists(rest, instance)
            own = {variable: ite(holds, own[variable], row[variable]) for variable in variables}
        row = own
    return row or choose(variables, condition)


def _partition(variables: Sequence[Term], formula: Term) -> tuple[Term, Term]:
    """Return the conjuncts without the variables, and those with them."""
    parts = conjuncts(formula)
    outside = [part for part in parts if part.free.isdisjoint(variables)]
    if not outside:
        return TRUE, formula
    return all_of(outside), all_of(part for part in parts if not part.free.isdisjoint(variables))


def solve(variable: Term, formula: Term) -> Term | None:
    """Return a term without the variable that it equals wherever the formula holds."""
    if variable not in formula.free:
        return None
    if formula is variable or formula.opposite is variable:
        return literal(formula is variable, BOOL)
    if formula.op == "and":
        return next(filter(None, (solve(variable, part) for part in formula.args)), None)
    if formula.op == "or":
        first = solve(variable, formula.args[0])
        same = first and all(solve(variable, part) is first for part in formula.args[1:])
        return first if same else None
    if formula.op == "ite" and variable not in formula.args[0].free:
        then = solve(variable, formula.args[1])
        otherwise = then and solve(variable, formula.args[2])
        return ite(formula.args[0], then, otherwise) if then and otherwise else None
    if formula.op != "=":
        return None
    for side, other in itertools.permutations(formula.args):
        if side is variable and variable not in other.free:
            return other
    if formula.args[0].sort == INT:
        difference = minus(*formula.args)
        for factor, atom in summands(difference)[0]:
            if atom is variable and abs(factor) == 1:
                value = linear(((1, variable), (-factor, difference)))
                return None if variable in value.free else value
    return None


def alternatives(variable: Term, formula: Term) -> Row | None:
    """Return terms without the variable, one of which it equals wherever the formula holds."""
    if variable.sort == BOOL:
        return FALSE, TRUE
    if variable not in formula.free:
        return None
    if formula.op == "and":
        found = filter(None, (alternatives(variable, part) for part in formula.args))
        return min(found, key=len, default=None)
    if formula.op not in ("or", "ite"):
        value = solve(variable, formula)
        return None if value is None else (value,)
    union: dict[Term, None] = {}
    for part in formula.args[formula.op == "ite" :]:
        if (own := alternatives(variable, part)) is None:
            return None
        union.update(dict.fromkeys(own))
    return tuple(union)


def _cases(variables: Sequence[Term], formula: Term) -> list[tuple[Term, Term]]:
    """Return a few values for one of the variables, among which are all that satisfy a formula."""
    for variable in variables:
        if (value := solve(variable, formula)) is not None:
            return [(variable, value)]
    for variable in variables:
        values = alternatives(variable, formula)
        if values is not None and len(values) <= _SPLIT:
            return [(variable, value) for value in values]
    return []


def _short_range(variables: Sequence[Term], formula: Term) -> list[tuple[Term, Term]]:
    """Return the values of a variable for which a formula demands, say, `0 <= i < 2`.

    The model sums over the positions of a list literal in this way. Code adds up its elements.
    """
    parts = conjuncts(formula)
    true = [part.args for part in parts if part.op == "<="]
    false = [part.args[0].args for part in parts if part.op == "not" and part.args[0].op == "<="]
    for variable in variables:
        starts, stops = (
            [
                bound.data
                for bound, other in comparisons
                if other is variable and bound.op == "literal"
            ]
            for comparisons in (true, false)
        )
        if starts and stops and min(stops) - max(starts) <= _SPLIT:
            return [(variable, literal(value)) for value in range(max(starts), min(stops))]
    return []


def _at(variables: Sequence[Term], case: tuple[Term, Term], *terms: Term) -> tuple[Row, Row]:
    """Return the other variables, and the terms with one variable's value."""
    rest = tuple(variable for variable in variables if variable is not case[0])
    return rest, tuple(map(substituting(dict((case,))), terms))


# --- substitution ------------------------------------------------------------------------------


def substitute(term: Term, values: Substitution) -> Term:
    """Replace free variables."""
    return substituting(values)(term)


def substituting(values: Substitution, renaming: bool = False) -> Callable[[Term], Term]:
    """Return a function that replaces free variables; `renaming` leaves binders as they are."""
    done = dict(values)
    variables = frozenset(values)

    def visit(term: Term) -> Term:
        if term.free.isdisjoint(variables):
            return term
        found = done.get(term)
        if found is None:
            if term.op not in BINDERS:
                found = rebuild(term, tuple(map(visit, term.args)))
            elif renaming:
                found = _term(term.op, term.sort, tuple(map(visit, term.args)), term.data)
            else:
                names = fresh_like(term.data[0])
                inner = substituting({**values, **names})
                found = rebind(term, tuple(names.values()), tuple(map(inner, term.args)))
            done[term] = found
        return found

    return visit


def rebind(binder: Term, variables: Row, args: Row) -> Term:
    """Return a binder like another, with other variables and arguments."""
    if binder.op == "exists":
        return exists(variables, args[0])
    if binder.op == "sum":
        return total(variables, *args)
    return bind(binder.op, binder.sort, variables, args, binder.data[1])


def rebuild(term: Term, args: Row) -> Term:
    """Return a term that is no binder with other arguments."""
    match term.op:
        case "not":
            return negate(args[0])
        case "and":
            return all_of(args)
        case "or":
            return any_of(args)
        case "ite":
            return ite(*args)
        case "=":
            return equal(*args)
        case "<=":
            return at_most(*args)
        case "linear":
            return linear(zip(term.data[0], args, strict=True), term.data[1])
        case "*":
            return times(*args)
        case "div" | "mod":
            return divide(term.op, *args)
    return _term(term.op, term.sort, args, term.data)
