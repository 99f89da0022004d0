"""Greedy join ordering: how to find the values of variables that satisfy a conjunction.

Carriers grow during a run, so a quantifier must not try every element. A conjunct can nearly always
supply the values, by an index lookup in a relation or function. The planner picks the cheapest next
binding, and `compiled` writes the code. Estimates affect only speed.
"""

from collections.abc import Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass
from math import prod
from typing import assert_never

from accordant.finite.domains import Normalizer, interval, is_counted, is_keyed, prefixed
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
)

INFINITE = -1
"""As the size of a sort: it has infinitely many values, and its variables are guarded."""

_SIZE = 6.0
"""The estimated size of a carrier of nodes, values or ballots."""

_ROWS = 200.0
"""The greatest estimate for the rows of a history or set, however many columns it has."""

_SPLIT_FACTOR = 1000.0
"""A split into cases is chosen if enumerating all values costs this many times more."""

_INTEGERS = 10_000.0
"""The cost of trying all relevant integers, which exceeds that of any lookup."""

_LIST = 4.0
"""The cost of going through the elements, positions or prefixes of a list: less than a carrier,
which would then have to be compared with each of them."""

_PRESENT = 2.0
"""The cost of scanning a variable's current rows: more than two lookups, but less than scanning a
carrier, which grows during a run while the variable may be emptied."""


@dataclass(frozen=True, slots=True)
class Conjunct:
    """A conjunct in normal form and its free variables."""

    term: Term
    free: frozenset[Var]


@dataclass(frozen=True, slots=True)
class Assign:
    """Bind `variable` to the value of `value`, whose variables are bound."""

    conjunct: Conjunct
    variable: Var
    value: Term


@dataclass(frozen=True, slots=True)
class Rows:
    """Bind variables from the rows of a relation, or of a function's graph.

    `columns` are the arguments (and the value of a function, last). Those in `keys` are bound
    and select the rows; those in `targets` are variables to bind. `complete`: afterwards the
    conjunct holds and need not be tested.
    """

    conjunct: Conjunct
    symbol: Symbol
    columns: tuple[Term, ...]
    keys: tuple[int, ...]
    targets: tuple[int, ...]
    complete: bool


@dataclass(frozen=True, slots=True)
class Others:
    """Bind variables from the graph of a function, where its value is not `value`, which is bound.

    `columns` are the arguments; `keys` and `targets` are as for `Rows`.
    """

    conjunct: Conjunct
    symbol: Symbol
    columns: tuple[Term, ...]
    keys: tuple[int, ...]
    targets: tuple[int, ...]
    value: Term


@dataclass(frozen=True, slots=True)
class Members:
    """Bind those of `columns` that are variables from the elements or keys of a bound `whole`.

    `complete`: the other columns are bound, so the conjunct need not be tested afterwards.
    """

    conjunct: Conjunct
    whole: Term
    columns: tuple[Term, ...]
    complete: bool


@dataclass(frozen=True, slots=True)
class Elements:
    """Bind `variable` to each element of its carrier in turn, or to each of its `Candidates`."""

    variable: Var


@dataclass(frozen=True, slots=True)
class Split:
    """Search each disjunct of `conjunct` separately."""

    conjunct: Conjunct
    disjuncts: tuple[Term, ...]


@dataclass(frozen=True, slots=True)
class Gather(Split):
    """Go over the solutions of all disjuncts in one loop, so that what follows is written once."""


type Binder = Assign | Rows | Others | Members | Elements | Split


def open_conjuncts(
    terms: Iterable[Term], unbound: Iterable[Var], normalizer: Normalizer
) -> tuple[list[Conjunct], list[Var]]:
    """Return the conjuncts of `terms`, and `unbound` with the variables of inner quantifiers.

    An application inside an atom that has unbound variables gets a variable of its own, so
    that it can be looked up from either side.
    """
    conjuncts: list[Conjunct] = []
    variables = list(unbound)
    stack = list(terms)[::-1]
    while stack:
        term = stack.pop()
        match term:
            case And(operands=operands):
                stack.extend(reversed(operands))
            case Quantified(kind="exists", variables=inner, body=body):
                variables.extend(inner)
                stack.append(body)
            case Truth(value=True):
                pass
            case _:
                flat, equations = _flatten(term, variables, normalizer)
                for equation in equations:
                    assert isinstance(equation.right, Var)
                    variables.append(equation.right)
                    stack.append(equation)
                conjuncts.append(Conjunct(flat, free_variables(flat)))
    return conjuncts, variables


def _flatten(
    term: Term, unbound: Sequence[Var], normalizer: Normalizer
) -> tuple[Term, list[Equal]]:
    equations: list[Equal] = []
    open_variables = set(unbound)

    def lift(argument: Term) -> Term:
        if (
            isinstance(argument, Apply)
            and argument.sort != BOOL
            and free_variables(argument) & open_variables
        ):
            variable = normalizer.fresh(Var("value", argument.sort))
            equations.append(Equal(argument, variable))
            return variable
        return argument

    match term:
        case Apply(symbol=symbol, arguments=arguments):
            return Apply(symbol, tuple(lift(argument) for argument in arguments)), equations
        case Equal(left=Apply(symbol=symbol, arguments=arguments), right=right):
            left = Apply(symbol, tuple(lift(argument) for argument in arguments))
            if not isinstance(right, Var):
                right = lift(right)
            return Equal(left, right), equations
        case Equal(left=left, right=Apply(symbol=symbol, arguments=arguments)):
            right = Apply(symbol, tuple(lift(argument) for argument in arguments))
            return Equal(left, right), equations
        case _:
            return term, equations


def components(
    conjuncts: Sequence[Conjunct], unbound: AbstractSet[Var]
) -> list[tuple[list[Conjunct], list[Var]]]:
    """Group the conjuncts so that no two groups share an unbound variable."""
    groups: list[tuple[list[Conjunct], dict[Var, None]]] = []
    for conjunct in conjuncts:
        merged: list[Conjunct] = []
        variables: dict[Var, None] = {}
        apart = []
        for group in groups:
            if conjunct.free & unbound & group[1].keys():
                merged.extend(group[0])
                variables.update(group[1])
            else:
                apart.append(group)
        merged.append(conjunct)
        variables.update((v, None) for v in sorted(conjunct.free & unbound, key=lambda v: v.name))
        groups = [*apart, (merged, variables)]
    return [(group, list(variables)) for group, variables in groups]


class Planner:
    """Chooses the cheapest binder. `sizes` are the known carrier sizes: those of enums.

    The size of a list or map sort is `INFINITE`. These and the integers are `computed`.
    """

    def __init__(self, sizes: Mapping[Sort, int]) -> None:
        self._sizes = {sort: size for sort, size in sizes.items() if size != INFINITE}
        self.computed = frozenset((INT, *(sizes.keys() - self._sizes.keys())))

    def choose(
        self,
        conjuncts: Sequence[Conjunct],
        unbound: Sequence[Var],
        bound: AbstractSet[Var],
        may_split: bool,
        present: Term | None = None,
    ) -> Binder:
        """Return the cheapest way to bind one or more of `unbound`, which is not empty.

        `present` is a conjunct that holds of few rows, however large the carriers are: one that a
        relation has the row, or that a function does not have its first value there.
        """
        best: tuple[float, Binder] | None = None
        for conjunct in conjuncts:
            if conjunct.term == present:
                found = self._present(conjunct, unbound, bound)
            else:
                found = self._binder(conjunct, unbound, bound, may_split)
            if found is not None and (best is None or found[0] < best[0]):
                best = found
        if best is not None and isinstance(best[1], Assign):
            return best[1]
        if best is not None and isinstance(best[1], Split):
            # One variable after the other looks cheap, and there are many of them.
            combinations = self._combinations(best[1].conjunct, unbound)
            if combinations > _SPLIT_FACTOR * best[0]:
                return best[1]
        for variable in unbound:
            # Elements bind one variable and test nothing, so rows win if it is close.
            cost = 1.5 * self._size(variable.sort)
            if variable.sort in self.computed:
                cost = _LIST if self._is_limited(variable, conjuncts, bound) else _INTEGERS
            if best is None or cost < best[0]:
                best = (cost, Elements(variable))
        assert best is not None
        return best[1]

    def wide_split(
        self, conjuncts: Sequence[Conjunct], unbound: Sequence[Var], bound: AbstractSet[Var]
    ) -> Split | None:
        """Return a split that spares trying all values of many variables, or of several integers.

        Each conditional write to a record nests the cases of its row one level deeper. Each read
        of a row that may be missing adds two cases beside the others, which are gathered.
        """
        found: list[tuple[int, Split]] = []
        for conjunct in conjuncts:
            integers = [v for v in unbound if v in conjunct.free and v.sort in self.computed]
            is_wide = len(integers) > 1 or self._combinations(conjunct, unbound) > _SPLIT_FACTOR
            if is_wide and isinstance(conjunct.term, Or):
                left = conjunct.free - self._bound_after(conjunct.term, unbound, bound)
                # One key may be tried. An integer gets its candidates from all conjuncts together.
                tried = [v for v in left if v in unbound and v.sort not in self.computed]
                if len(left) == len(tried) <= 1:
                    found.append((len(tried), Gather(conjunct, conjunct.term.operands)))
                else:
                    found.append((2, Split(conjunct, conjunct.term.operands)))
        return min(found, key=lambda ranked: ranked[0])[1] if found else None

    def _bound_after(self, term: Term, unbound: Sequence[Var], bound: AbstractSet[Var]) -> set[Var]:
        """Return `bound` and the variables that a formula binds in each case, by itself."""
        if isinstance(term, Or):
            return set.intersection(*(self._bound_after(o, unbound, bound) for o in term.operands))
        parts, inner = parts_of(term)
        known, before = set(bound), -1
        while len(known) > before:
            before = len(known)
            for part in parts:
                left = [v for v in (*unbound, *inner) if v in part.free and v not in known]
                match self._binder(part, left, known, may_split=False):
                    case _, Assign(variable=variable):
                        known.add(variable)
                    case _, Rows(columns=columns):
                        known.update(v for v in left if v in columns)
                    case _ if left and isinstance(part.term, Or):
                        known = self._bound_after(part.term, left, known)
        return known

    def _is_limited(
        self, variable: Var, conjuncts: Sequence[Conjunct], bound: AbstractSet[Var]
    ) -> bool:
        """Whether a variable lies between known bounds, or is a prefix of a known list."""
        terms = [conjunct.term for conjunct in conjuncts]
        span = interval(variable, terms, bound, self.computed)
        return span is not None or prefixed(variable, terms, bound) is not None

    def _present(
        self, conjunct: Conjunct, unbound: Sequence[Var], bound: AbstractSet[Var]
    ) -> tuple[float, Binder] | None:
        match conjunct.term:
            case Not(operand=Equal(left=Apply(symbol=symbol, arguments=columns), right=value)):
                keys = tuple(i for i, column in enumerate(columns) if column in bound)
                targets = tuple(i for i, column in enumerate(columns) if column in unbound)
                return _PRESENT, Others(conjunct, symbol, columns, keys, targets, value)
            case _:
                found = self._binder(conjunct, unbound, bound, False)
                return None if found is None else (min(found[0], _PRESENT), found[1])

    def _size(self, sort: Sort) -> float:
        return 2.0 if sort == BOOL else float(self._sizes.get(sort, _SIZE))

    def _combinations(self, conjunct: Conjunct, unbound: Sequence[Var]) -> float:
        """Return the cost of trying all values of the unbound variables of a conjunct."""
        return prod(self._size(v.sort) for v in unbound if v in conjunct.free)

    def _binder(
        self,
        conjunct: Conjunct,
        unbound: Sequence[Var],
        bound: AbstractSet[Var],
        may_split: bool,
    ) -> tuple[float, Binder] | None:
        term = conjunct.term
        match term:
            case Var():
                return (0.0, Assign(conjunct, term, Truth(True))) if term in unbound else None
            case Not(operand=Var() as variable):
                if variable in unbound:
                    return 0.0, Assign(conjunct, variable, Truth(False))
                return None
            case Equal(left=left, right=right) | Iff(left=left, right=right):
                for side, other in ((left, right), (right, left)):
                    if isinstance(side, Var) and side in unbound and free_variables(other) <= bound:
                        return 0.0, Assign(conjunct, side, other)
                for side, other in ((left, right), (right, left)):
                    if isinstance(side, Apply) and side.sort != BOOL:
                        columns = (*side.arguments, other)
                        rows = self._rows(conjunct, side.symbol, columns, unbound, bound)
                        if rows is not None:
                            return rows
                return None
            case Apply(symbol=symbol, arguments=arguments) if not is_counted(symbol):
                return self._rows(conjunct, symbol, arguments, unbound, bound)
            case Operation(operator="contains", arguments=(whole, *row)):
                if not free_variables(whole) <= bound or not any(c in unbound for c in row):
                    return None
                complete = all(c in unbound or free_variables(c) <= bound for c in row)
                return _LIST, Members(conjunct, whole, tuple(row), complete)
            case Or(operands=operands) if may_split:
                return self._split(conjunct, operands, unbound, bound)
            case _:
                return None

    def _rows(
        self,
        conjunct: Conjunct,
        symbol: Symbol,
        columns: tuple[Term, ...],
        unbound: Sequence[Var],
        bound: AbstractSet[Var],
    ) -> tuple[float, Binder] | None:
        keys = tuple(i for i, column in enumerate(columns) if free_variables(column) <= bound)
        targets = tuple(i for i, column in enumerate(columns) if column in unbound)
        if not targets or is_keyed(symbol):  # the table of a keyed function lacks most rows
            return None
        complete = len(keys) + len(targets) == len(columns)
        rows = Rows(conjunct, symbol, columns, keys, targets, complete)
        return self._estimate(symbol, columns, keys), rows

    def _estimate(self, symbol: Symbol, columns: tuple[Term, ...], keys: tuple[int, ...]) -> float:
        unique = symbol.unique if symbol.result == BOOL else 1
        determining = len(columns) - unique
        if unique and all(i in keys for i in range(determining)):
            return 0.5
        total = 1.0
        for column in columns[:determining]:
            total *= self._size(column.sort)
        if symbol.result == BOOL and not unique:
            # Histories and sets hold few of the rows they could; orders and quorums half.
            total = min(total**0.6, _ROWS) if symbol.mutable else 0.5 * total
        for i in keys:
            total /= self._size(columns[i].sort)
        return max(total, 0.6)

    def _split(
        self,
        conjunct: Conjunct,
        operands: tuple[Term, ...],
        unbound: Sequence[Var],
        bound: AbstractSet[Var],
    ) -> tuple[float, Binder] | None:
        # Reading a record after conditional assignments gives cases within cases. They make the
        # code longer, so they are split only where there are many columns to enumerate.
        total, nested = 0.5, self._combinations(conjunct, unbound) > _SPLIT_FACTOR
        for operand in operands:
            parts, inner = parts_of(operand)
            costs = [
                found[0]
                for part in parts
                if (found := self._binder(part, (*unbound, *inner), bound, nested)) is not None
            ]
            costs += [_LIST for v in (*unbound, *inner) if self._is_limited(v, parts, bound)]
            if not costs:
                return None
            total += 0.5 + min(costs)
        return total, Split(conjunct, operands)


def parts_of(term: Term) -> tuple[list[Conjunct], list[Var]]:
    """Return the conjuncts of a formula, also under `exists`, and the variables bound there."""
    match term:
        case And(operands=operands):
            found = [parts_of(operand) for operand in operands]
            return [c for parts, _ in found for c in parts], [v for _, vs in found for v in vs]
        case Quantified(kind="exists", variables=variables, body=body):
            parts, inner = parts_of(body)
            return parts, [*variables, *inner]
        case _:
            return [Conjunct(term, free_variables(term))], []


def cost_of_test(term: Term) -> int:
    """Return a rank for the order of tests: those without a search first."""
    match term:
        case Quantified() | Sum() | Join():
            return 100
        case Not(operand=operand):
            return cost_of_test(operand)
        case And(operands=operands) | Or(operands=operands):
            return sum(cost_of_test(operand) for operand in operands)
        case Iff(left=left, right=right):
            return cost_of_test(left) + cost_of_test(right)
        case Ite(condition=condition):
            return 1 + cost_of_test(condition)
        case AtMost(left=left, right=right) | Arithmetic(left=left, right=right):
            return max(cost_of_test(left), cost_of_test(right))
        case Operation(arguments=arguments):
            return max((2, *map(cost_of_test, arguments)))
        case Var() | Truth() | Element() | Number() | Apply() | Equal() | Implies():
            return 1
        case _:
            assert_never(term)
