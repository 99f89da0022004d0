"""The values of some variables for which a formula may hold, as rows with their conditions.

A formula is a conjunction of literals. A variable gets its values from an equation, or from the
rows of a table or list that a literal says it is in. Failing that it takes all values of a finite
sort, or those of `domains`. So `forall id, n: orders(id, n) implies n > 0` has a case for each row
of `orders`, whatever the sorts are. The order of these steps is planned once for each formula.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import cache, lru_cache
from itertools import count
from math import prod
from typing import Final, NamedTuple

from accordant.model.formulas.substitute import substitute
from accordant.model.term import (
    FALSE,
    TRUE,
    And,
    Apply,
    Equal,
    Iff,
    Implies,
    Ite,
    Not,
    Operation,
    Or,
    Quantified,
    Symbol,
    Term,
    Var,
    negation,
)
from accordant.modelcheck.circuits import FALSE_LITERAL, TRUE_LITERAL, Literal
from accordant.modelcheck.small_instance.domains import Bindings, State, domain
from accordant.modelcheck.small_instance.values import Cell, Cells, Guarded, Values

_FEW: Final = 8
"""Finite variables with so many combinations of values are not worth a split into cases."""

type _Bound = dict[Var, Cell]
type _Found = dict[Cells, list[Literal]]
type _Plan = Callable[[State, _Bound, Literal, _Found], None]
"""Extends some bindings, which hold under a condition, and adds each solution to those found."""


class _Problem(NamedTuple):
    """Which `free` variables the `literals` still lack. The values of the `wanted` ones are kept.

    The keys that the term `within` reads are values that matter too.
    """

    literals: tuple[Term, ...]
    free: tuple[Var, ...]
    wanted: tuple[Var, ...]
    within: Term

    def without(self, literal: Term | None, *bound: Term) -> _Problem:
        """Return what is left after a literal has been used, and some variables are bound."""
        literals = tuple(one for one in self.literals if one is not literal)
        return self._replace(literals=literals, free=tuple(v for v in self.free if v not in bound))


class Joins:
    """The plans for the formulas of one instance."""

    def __init__(
        self,
        values: Values,
        parts_of: Callable[[Term], tuple[tuple[Var, ...], object]],
        is_dense: Callable[[Symbol], bool],
    ) -> None:
        """The two functions are those of the `Grounding`."""
        self._values, self._parts_of, self._is_dense = values, parts_of, is_dense
        self._names = count()
        self._first_plan = cache(self._whole)

    def solutions(
        self,
        state: State,
        variables: Sequence[Var],
        formula: Term,
        given: Bindings,
        within: Term = TRUE,
    ) -> list[Guarded]:
        """Return all solutions, each after the literal that it is one. Two may be equal."""
        found: _Found = {}
        plan = self._first_plan(formula, tuple(variables), True, within)
        plan(state, {**given}, TRUE_LITERAL, found)
        return [(self._values.circuit.disjunction(either), row) for row, either in found.items()]

    def has_solution(
        self, state: State, variables: tuple[Var, ...], formula: Term, given: Bindings
    ) -> Literal:
        """Return the literal that a formula has a solution."""
        found: _Found = {}
        self._first_plan(formula, variables, False, TRUE)(state, {**given}, TRUE_LITERAL, found)
        return self._values.circuit.disjunction(found.get((), ()))

    def _whole(
        self, formula: Term, variables: tuple[Var, ...], are_wanted: bool, within: Term
    ) -> _Plan:
        free = tuple(dict.fromkeys(variables))
        return self._plan(_Problem(_literals(formula), free, variables * are_wanted, within))

    def _mentions(self, term: Term, variables: Sequence[Var]) -> bool:
        return any(variable in variables for variable in self._parts_of(term)[0])

    def _plan(self, problem: _Problem) -> _Plan:
        """Return the plan that tests the literals without free variables, and then binds some."""
        tests = [one for one in problem.literals if not self._mentions(one, problem.free)]
        rest = tuple(one for one in problem.literals if self._mentions(one, problem.free))
        used = {v for one in rest for v in self._parts_of(one)[0]}.union(problem.wanted)
        problem = problem._replace(literals=rest, free=tuple(v for v in problem.free if v in used))
        following, wanted = cache(lambda: self._binding(problem)), problem.wanted
        both = self._values.circuit.conjunction

        def run(state: State, bound: _Bound, guard: Literal, found: _Found) -> None:
            if tests:
                parts = [guard]
                for test in tests:
                    if (part := state.value(test, bound)) == FALSE_LITERAL:
                        return
                    parts.append(part)
                guard = both(parts)
            if guard == FALSE_LITERAL:
                return
            if problem.free:
                following()(state, bound, guard, found)
            else:
                found.setdefault(tuple([bound[v] for v in wanted]), []).append(guard)

        return run

    def _binding(self, problem: _Problem) -> _Plan:
        free, values = problem.free, self._values
        for equal in (one for one in problem.literals if isinstance(one, Equal)):
            for side, other in ((equal.left, equal.right), (equal.right, equal.left)):
                if isinstance(side, Var) and side in free and not self._mentions(other, free):
                    rest = problem.without(equal, side)
                    return self._each(side, lambda state, bound: [state.value(other, bound)], rest)  # noqa: B023 - the loop ends here
        for literal in problem.literals:
            if any(column in free for column in self._columns(literal, free)):
                return self._scan(literal, problem)
        wide = [variable for variable in free if variable.sort in values.computed]
        finite = [variable for variable in free if variable not in wide]
        is_large = prod(values.sizes[variable.sort] for variable in finite) > _FEW
        for variable in wide or finite * is_large:
            for literal in (one for one in problem.literals if self._confines(one, variable)):
                if (plan := self._opened(literal, problem)) is not None:
                    return plan
        if finite:
            every = values.every(finite[0].sort)
            return self._each(finite[0], lambda *_: every, problem.without(None, finite[0]))

        def candidates(state: State, bound: Bindings) -> Sequence[Cell]:
            return domain(state, wide[0], problem.literals, problem.within, free, bound)

        return self._each(wide[0], candidates, problem.without(None, wide[0]))

    def _each(
        self, variable: Var, cells: Callable[[State, Bindings], Sequence[Cell]], rest: _Problem
    ) -> _Plan:
        following = self._plan(rest)

        def run(state: State, bound: _Bound, guard: Literal, found: _Found) -> None:
            for bound[variable] in cells(state, bound):  # noqa: B020 - the loop binds the variable
                following(state, bound, guard, found)

        return run

    def _columns(self, literal: Term, free: Sequence[Var] = ()) -> Sequence[Term]:
        """Return what a literal says is a row of a table or collection that has few rows."""
        if isinstance(literal, Apply) and not self._is_dense(literal.symbol):
            return literal.arguments
        if isinstance(literal, Operation) and literal.operator == "contains":
            return () if self._mentions(literal.arguments[0], free) else literal.arguments[1:]
        return ()

    def _scan(self, literal: Term, problem: _Problem) -> _Plan:
        """Return the plan that tries each row. A column that depends on others is tested later."""
        values, columns = self._values, self._columns(literal)
        binds = {c: n for n, c in enumerate(columns) if isinstance(c, Var) and c in problem.free}
        unbound = problem.without(None, *binds).free
        others = [(n, c) for n, c in enumerate(columns) if n not in binds.values()]
        tested = [(n, column) for n, column in others if not self._mentions(column, unbound)]
        following = self._plan(problem.without(literal if tested == others else None, *binds))

        def rows(state: State, bound: Bindings) -> Sequence[Guarded]:
            if isinstance(literal, Apply):
                return state.rows(literal.symbol)
            assert isinstance(literal, Operation)
            whole = literal.arguments[0]
            return values.members(whole.sort, state.value(whole, bound))

        def run(state: State, bound: _Bound, guard: Literal, found: _Found) -> None:
            for there, row in rows(state, bound):
                for variable, n in binds.items():
                    bound[variable] = row[n]
                tests = [values.equal(c.sort, state.value(c, bound), row[n]) for n, c in tested]
                following(state, bound, values.circuit.conjunction((guard, there, *tests)), found)

        return run

    def _opened(self, literal: Term, problem: _Problem) -> _Plan | None:
        """Return the plan that takes a disjunction by cases, or opens an `exists`."""
        rest = problem.without(literal)
        if (inner := _existential(literal)) is not None:
            variables, body = inner
            names = {v: Var(f"{v.name} {next(self._names)}", v.sort) for v in variables}
            literals = (*_literals(substitute(body, {**names})), *rest.literals)
            return self._plan(rest._replace(literals=literals, free=(*rest.free, *names.values())))
        plans = [
            self._plan(rest._replace(literals=(*case, *rest.literals))) for case in _cases(literal)
        ]

        def run(state: State, bound: _Bound, guard: Literal, found: _Found) -> None:
            for plan in plans:
                plan(state, bound, guard, found)

        return run if plans else None

    def _confines(self, literal: Term, variable: Var) -> bool:
        """Whether rows and equations give a variable all values for which a literal holds."""
        if not self._mentions(literal, (variable,)):
            return literal == FALSE
        if (inner := _existential(literal)) is not None:
            return any(self._confines(one, variable) for one in _literals(inner[1]))
        if cases := [*_cases(literal)]:
            return all(any(self._confines(one, variable) for one in case) for case in cases)
        sides = (literal.left, literal.right) if isinstance(literal, Equal) else ()
        return variable in (*sides, *self._columns(literal))


@lru_cache(4096)
def _literals(formula: Term) -> tuple[Term, ...]:
    """Return the conjuncts of a formula."""
    match formula:
        case And(operands=parts):
            pass
        case Not(operand=Or(operands=operands)):
            parts = tuple(map(negation, operands))
        case Not(operand=Implies(left=left, right=right)):
            parts = (left, negation(right))
        case Not(operand=Not(operand=operand)):
            parts = (operand,)
        case _:
            return (formula,)
    return tuple(literal for part in parts for literal in _literals(part))


def _existential(literal: Term) -> tuple[tuple[Var, ...], Term] | None:
    """Return the variables and the body of a literal that says that something exists."""
    match literal:
        case Quantified(kind="exists"):
            return literal.variables, literal.body
        case Not(operand=Quantified(kind="forall") as every):
            return every.variables, negation(every.body)
    return None


def _cases(literal: Term) -> Iterator[tuple[Term, ...]]:
    """Yield the alternatives of a literal that is a disjunction, each as its conjuncts."""
    is_negated = isinstance(literal, Not)

    def signed(part: Term) -> Term:
        return negation(part) if is_negated else part

    cases: Sequence[Sequence[Term]] = ()
    match signed(literal):
        case And(operands=operands) | Or(operands=operands):
            cases = [[signed(operand)] for operand in operands]
        case Implies(left=left, right=right):
            cases = [[negation(left)], [right]]
        case Ite(condition=test, then=then, otherwise=otherwise):
            cases = [[test, signed(then)], [negation(test), signed(otherwise)]]
        case Iff(left=left, right=right):
            cases = [[left, signed(right)], [negation(left), negation(signed(right))]]
    for case in cases:
        yield tuple(one for part in case for one in _literals(part))
