"""Circuits with integers, and Z3 to solve them.

An integer is a *node* of the circuit, known by its number as a gate is. A comparison of nodes is a
literal. Every gate and node gets its Z3 term when it is made, through Z3's C interface, since the
Python objects around terms cost several times as much. The terms live as long as the circuit.

This module knows nothing of models and terms, apart from the operators.
"""

import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import cached_property
from math import inf
from typing import Any, Final

import z3

from accordant.deadline import Deadline, OutOfTime, spend, time_left
from accordant.model.term import Operator, calculate
from accordant.modelcheck.bmc.sat import (
    FALSE_LITERAL,
    TRUE_LITERAL,
    Assignment,
    Literal,
    SolvedCircuit,
)

type Node = int

_OPERATIONS: Final = {"+": z3.Z3_mk_add, "-": z3.Z3_mk_sub, "*": z3.Z3_mk_mul}
_DIVISIONS: Final = {"//": z3.Z3_mk_div, "%": z3.Z3_mk_mod}

_SMALL: Final = 1 << 64
"""Ranges are kept only for integers that are near enough to be listed."""

_STEP_WORK: Final = 3e-7
"""The work of one of the steps that Z3 counts (`rlimit`)."""

_MOST: Final = (1 << 32) - 1
"""The greatest value of Z3's limits."""

_LARGE: Final = 5_000
"""With fewer gates Z3 reads any clause quickly, which saves starting a timer."""

_LATE: Final = 0.5
"""Seconds after the time limit at which Z3 is interrupted while it reads clauses."""


class IntegerCircuit(SolvedCircuit):
    """A growing circuit that Z3 solves.

    `limits`: the greatest sizes that solutions are restricted to, by what has such a size.
    """

    gate_work = 3e-5

    def __init__(self) -> None:
        super().__init__()
        self._solver = z3.SimpleSolver(ctx=z3.Context())
        self._context = self._solver.ctx.ref()
        self._kept = z3.AstVector(ctx=self._solver.ctx)
        self._bool, self._int = z3.BoolSort(self._solver.ctx), z3.IntSort(self._solver.ctx)
        self._formulas: dict[Literal, Any] = {}
        self._terms: list[Any] = []  # by node
        self._made: dict[tuple[object, ...], int] = {}  # nodes and comparisons, by their parts
        self._numbers: dict[Node, int] = {}
        self._ranges: dict[Node, tuple[float, float]] = {}
        self._far: Node | None = None
        self._steps = 0
        self._interrupted = False
        self.limits: dict[str, int] = {}
        self._assumed: dict[Literal, Any] = {}
        self._formulas[TRUE_LITERAL] = self._keep(z3.Z3_mk_true(self._context))

    # --- building -----------------------------------------------------------------------------

    def variable(self) -> Literal:
        """Return a new free variable."""
        variable = super().variable()
        self._formulas[variable] = self._constant(f"b{variable}", self._bool)
        return variable

    def conjunction(self, literals: Iterable[Literal]) -> Literal:
        """Return a literal that is true exactly if all of `literals` are."""
        gate = super().conjunction(literals)
        if abs(gate) not in self._formulas:
            operands = _array([self._formula(operand) for operand in self._operands[gate]])
            self._formulas[gate] = self._keep(z3.Z3_mk_and(self._context, *operands))
        return gate

    def unknown(self) -> Node:
        """Return a new free integer."""
        self._terms.append(self._constant(f"i{len(self._terms)}", self._int))
        return len(self._terms) - 1

    @cached_property
    def far(self) -> Node:
        """An integer that is greater than all others: the key of a map that has no entry."""
        self._far = self.unknown()
        return self._far

    def range_of(self, node: Node) -> tuple[float, float]:
        """Return a lower and an upper bound, possibly infinite, that hold in every solution."""
        if node in self._numbers:
            return self._numbers[node], self._numbers[node]
        return self._ranges.get(node, (-inf, inf))

    def narrow(self, node: Node, low: float, high: float) -> Node:
        """Note that a node is within bounds in every solution, and return it."""
        if low > -inf or high < inf:
            least, greatest = self.range_of(node)
            self._ranges[node] = max(low, least), min(high, greatest)
        return node

    def total(self, nodes: Iterable[Node]) -> Node:
        """Return the sum of some nodes."""
        found = self.number(0)
        for node in nodes:
            found = self.operation("+", found, node)
        return found

    def number(self, value: int) -> Node:
        """Return the node of a constant."""
        node = self._node((value,), z3.Z3_mk_numeral, str(value), self._int.ast)
        self._numbers[node] = value
        return node

    def operation(self, operator: Operator, left: Node, right: Node) -> Node:
        """Return `left operator right`; `//` and `%` mean something only if `right` is positive."""
        if left in self._numbers and right in self._numbers:
            return self.number(calculate(operator, self._numbers[left], self._numbers[right]))
        if operator in ("+", "-") and self._numbers.get(right) == 0:
            return left
        if operator == "+" and self._numbers.get(left) == 0:
            return right
        if self._far in (left, right):
            return self.far
        key, sides = (operator, left, right), [self._terms[left], self._terms[right]]
        if operator in _DIVISIONS:
            return self._node(key, _DIVISIONS[operator], *sides)
        node = self._node(key, _OPERATIONS[operator], *_array(sides))
        (a, b), (c, d) = self.range_of(left), self.range_of(right)
        if operator == "*" or not all(abs(end) < _SMALL for end in (a, b, c, d)):
            return node
        return (
            self.narrow(node, a + c, b + d) if operator == "+" else self.narrow(node, a - d, b - c)
        )

    def select(self, condition: Literal, then: Node, otherwise: Node) -> Node:
        """Return `then` where `condition` is true, else `otherwise`."""
        if condition == TRUE_LITERAL or then == otherwise:
            return then
        if condition == FALSE_LITERAL:
            return otherwise
        parts = (self._formula(condition), self._terms[then], self._terms[otherwise])
        node = self._node((condition, then, otherwise), z3.Z3_mk_ite, *parts)
        (a, b), (c, d) = self.range_of(then), self.range_of(otherwise)
        return self.narrow(node, min(a, c), max(b, d))

    def at_most(self, left: Node, right: Node) -> Literal:
        """Return the literal of `left <= right`."""
        (a, b), (c, d) = self.range_of(left), self.range_of(right)
        if right in (left, self._far) or b <= c:
            return TRUE_LITERAL
        if left == self._far or d < a:
            return FALSE_LITERAL
        return self._comparison(z3.Z3_mk_le, left, right)

    def equal(self, left: Node, right: Node) -> Literal:
        """Return the literal of `left = right`."""
        if left == right:
            return TRUE_LITERAL
        (a, b), (c, d) = self.range_of(left), self.range_of(right)
        if b < c or d < a or self._far in (left, right):
            return FALSE_LITERAL
        return self._comparison(z3.Z3_mk_eq, min(left, right), max(left, right))

    def _node(self, key: tuple[object, ...], make: Callable[..., Any], *parts: Any) -> Node:
        if key not in self._made:
            self._made[key] = len(self._terms)
            self._terms.append(self._keep(make(self._context, *parts)))
        return self._made[key]

    def _comparison(self, make: Callable[..., Any], left: Node, right: Node) -> Literal:
        key = (make, left, right)
        if key not in self._made:
            literal = self._made[key] = super().variable()
            made = make(self._context, self._terms[left], self._terms[right])
            self._formulas[literal] = self._keep(made)
        return self._made[key]

    def _formula(self, literal: Literal) -> Any:
        if literal not in self._formulas:
            negated = z3.Z3_mk_not(self._context, self._formulas[-literal])
            self._formulas[literal] = self._keep(negated)
        return self._formulas[literal]

    def _constant(self, name: str, sort: Any) -> Any:
        symbol = z3.Z3_mk_string_symbol(self._context, name)
        return self._keep(z3.Z3_mk_const(self._context, symbol, sort.ast))

    def _keep(self, term: Any) -> Any:
        """Keep a term alive until the vector is freed.

        A reference that is never released makes the deletion of the context take quadratic time.
        """
        z3.Z3_ast_vector_push(self._context, self._kept.vector, term)
        return term

    # --- solving ------------------------------------------------------------------------------

    def require(self, clauses: Iterable[Sequence[Literal]]) -> None:
        """Add clauses. Raises `OutOfTime` if Z3 has not read them by the enclosing time limit."""
        formulas = [self._formula(self.disjunction(clause)) for clause in clauses]
        with self._until_the_time_limit():
            for formula in formulas:
                z3.Z3_solver_assert(self._context, self._solver.solver, formula)

    @contextmanager
    def _until_the_time_limit(self) -> Iterator[None]:
        """Interrupt Z3 if need be. It simplifies what is asserted, and obeys no limit meanwhile.

        It may have lost a clause then, so the circuit is never solved again.
        """
        seconds = time_left() + _LATE
        if self.count < _LARGE or seconds > threading.TIMEOUT_MAX:
            yield
            return
        timer = threading.Timer(seconds, self._interrupt)
        timer.daemon = True
        timer.start()
        try:
            yield
        except z3.Z3Exception:
            if not self._interrupted:
                raise
        finally:
            timer.cancel()
            timer.join()
        if self._interrupted:
            raise OutOfTime

    def _interrupt(self) -> None:
        self._interrupted = True
        self._solver.ctx.interrupt()

    def limit(self, what: str, size: int, literal: Literal) -> None:
        """Require what keeps the grounding finite, though the model does not require it."""
        if literal != TRUE_LITERAL:
            self.limits[what] = size
            self.require([[literal]])

    def solve(self, assumptions: Sequence[Literal], deadline: Deadline) -> bool:
        """Return whether there is a solution in which `assumptions` hold. Raises `OutOfTime`."""
        self.count_work()
        deadline.check()
        if self._interrupted:
            raise OutOfTime
        if FALSE_LITERAL in assumptions:
            return False
        solver = self._solver
        new = dict.fromkeys(literal for literal in assumptions if literal not in self._assumed)
        if switches := {literal: self.variable() for literal in new}:  # Z3 assumes variables only
            self.require((-switch, literal) for literal, switch in switches.items())
            self._assumed |= {literal: self._formulas[s] for literal, s in switches.items()}
        steps = deadline.work_left / _STEP_WORK
        milliseconds = 1000 * deadline.remaining
        solver.set(rlimit=int(min(steps + 1, _MOST)), timeout=int(min(milliseconds + 1, _MOST)))
        atoms = _array([self._assumed[literal] for literal in assumptions])
        answer = z3.Z3_solver_check_assumptions(self._context, solver.solver, *atoms)
        before, self._steps = self._steps, solver.statistics().get_key_value("rlimit count")
        spend(1e-3 + _STEP_WORK * (self._steps - before))
        if answer == z3.Z3_L_UNDEF:
            raise OutOfTime
        if answer == z3.Z3_L_TRUE:
            self.assignment = self._read(solver.model())
        return bool(answer == z3.Z3_L_TRUE)

    def _read(self, solution: Any) -> Assignment:
        context, model = solution.ctx.ref(), solution.model
        true, integers = {TRUE_LITERAL}, dict(self._numbers)
        for index in range(z3.Z3_model_get_num_consts(context, model)):
            declared = z3.Z3_model_get_const_decl(context, model, index)
            name = z3.Z3_get_symbol_string(context, z3.Z3_get_decl_name(context, declared))
            value = z3.Z3_model_get_const_interp(context, model, declared)
            if name[0] == "i":
                integers[int(name[1:])] = int(z3.Z3_get_numeral_string(context, value))
            elif name[0] == "b" and z3.Z3_get_bool_value(context, value) == z3.Z3_L_TRUE:
                true.add(int(name[1:]))
        return Assignment(frozenset(true), integers)

    def shrink(self, kept: list[Literal], unknowns: Iterable[Node], deadline: Deadline) -> None:
        """Bring each unknown in turn as near to zero as `kept` allows; see `prefer`.

        Most play no part in a counterexample, so whole groups are first set to zero at once.
        """
        waiting = [[*unknowns]]
        while waiting:
            some = waiting.pop()
            zeros = [self.equal(node, self.number(0)) for node in some]
            if all(self.assignment[node] == 0 for node in some) or self.solve(
                [*kept, *zeros], deadline
            ):
                kept += zeros
            elif half := len(some) // 2:
                waiting += [some[half:], some[:half]]
            else:
                self._bisect(kept, some[0], deadline)

    def _bisect(self, kept: list[Literal], node: Node, deadline: Deadline) -> None:
        """Fix an unknown that cannot be zero at its least size, and positive if it can be."""
        low = 1
        while low < (high := abs(self.assignment[node])):
            middle = min((low + high) // 2, 2 * (low - 1) ** 2 + 1)  # most can be very small
            within = (
                self.at_most(node, self.number(middle)),
                self.at_most(self.number(-middle), node),
            )
            if not self.solve([*kept, *within], deadline):
                low = middle + 1
        if self.assignment[node] < 0:
            self.solve([*kept, self.equal(node, self.number(high))], deadline)
        kept.append(self.equal(node, self.number(self.assignment[node])))


class BooleanCircuit(IntegerCircuit):
    """The circuit of a model that needs no integers. CaDiCaL solves it, and much faster than Z3."""

    gate_work = SolvedCircuit.gate_work
    variable = SolvedCircuit.variable
    conjunction = SolvedCircuit.conjunction
    require = SolvedCircuit.require
    solve = SolvedCircuit.solve


def _array(terms: Sequence[Any]) -> tuple[int, Any]:
    return len(terms), (z3.Ast * len(terms))(*terms)
