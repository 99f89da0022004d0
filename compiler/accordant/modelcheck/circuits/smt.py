"""Circuits with integers, and Z3 to solve them.

An integer is a *node* of the circuit, known by its number as a gate is. A comparison of nodes is a
literal. A gate or node gets its Z3 term when a question first needs it, through Z3's C interface,
since the Python objects around terms cost several times as much.

This module knows nothing of models and terms, apart from the operators.
"""

import re
import threading
import typing
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import cached_property
from math import inf
from typing import Any, Final

import z3

from accordant.deadline import Deadline, OutOfTime, spend, time_left
from accordant.model.term import Operator, calculate
from accordant.modelcheck.circuits.sat import (
    FALSE_LITERAL,
    TRUE_LITERAL,
    Assignment,
    Literal,
    SolvedCircuit,
)

type Node = int

_VARIADIC: Final = {
    "and": z3.Z3_mk_and,
    "+": z3.Z3_mk_add,
    "-": z3.Z3_mk_sub,
    "*": z3.Z3_mk_mul,
}
_OTHERS: Final = {
    "//": z3.Z3_mk_div,
    "%": z3.Z3_mk_mod,
    "<=": z3.Z3_mk_le,
    "=": z3.Z3_mk_eq,
    "if": z3.Z3_mk_ite,
}

type _Kind = Operator | typing.Literal["<=", "=", "if", "number", "unknown"]

_DEFINITION: Final = re.compile(r"\(define-fun v(\d+) \(\) \w+\s+(\(- )?(true|\d+)")

_SMALL: Final = 1 << 64
"""Ranges are kept only for integers that are near enough to be listed."""

_STEP_WORK: Final = 3e-7
"""The work of one of the steps that Z3 counts (`rlimit`)."""

_TERM_WORK: Final = 3e-5
"""The work of giving Z3 one term."""

_MOST: Final = (1 << 32) - 1
"""The greatest value of Z3's limits."""

_LARGE: Final = 5_000
"""With fewer gates Z3 reads any clause quickly, which saves starting a timer."""

_LATE: Final = 0.5
"""Seconds after the time limit at which Z3 is interrupted while it reads clauses."""


class IntegerCircuit(SolvedCircuit):
    """A growing circuit that Z3 solves."""

    gate_work = 1e-5

    def __init__(self) -> None:
        super().__init__()
        self._kinds: dict[int, _Kind] = {}  # of all that is no variable and no conjunction
        self._made: dict[tuple[object, ...], int] = {}  # nodes and comparisons, by their parts
        self._numbers: dict[Node, int] = {}
        self._ranges: dict[Node, tuple[float, float]] = {}
        self._far: Node | None = None
        self._terms: dict[int, Any] = {}  # by node or literal
        self._switches: dict[Literal, Literal] = {}
        self._names: dict[int, int] = {}  # the variables, by the addresses of their terms
        self._core: set[Literal] | None = None
        self._steps = 0
        self._interrupted = False

    # --- building -----------------------------------------------------------------------------

    def unknown(self) -> Node:
        """Return a new free integer."""
        self._kinds[node := self.variable()] = "unknown"
        return node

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
        if (node := self._made.get((value,))) is None:
            node = self._made[value,] = self.variable()
            self._kinds[node] = "number"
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
        node = self._node(operator, left, right)
        (a, b), (c, d) = self.range_of(left), self.range_of(right)
        if operator not in ("+", "-") or not all(abs(end) < _SMALL for end in (a, b, c, d)):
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
        node = self._node("if", condition, then, otherwise)
        (a, b), (c, d) = self.range_of(then), self.range_of(otherwise)
        return self.narrow(node, min(a, c), max(b, d))

    def at_most(self, left: Node, right: Node) -> Literal:
        """Return the literal of `left <= right`."""
        (a, b), (c, d) = self.range_of(left), self.range_of(right)
        if right in (left, self._far) or b <= c:
            return TRUE_LITERAL
        if left == self._far or d < a:
            return FALSE_LITERAL
        return self._node("<=", left, right)

    def equal(self, left: Node, right: Node) -> Literal:
        """Return the literal of `left = right`."""
        if left == right:
            return TRUE_LITERAL
        (a, b), (c, d) = self.range_of(left), self.range_of(right)
        if b < c or d < a or self._far in (left, right):
            return FALSE_LITERAL
        return self._node("=", min(left, right), max(left, right))

    def _node(self, kind: _Kind, *parts: int) -> int:
        if (node := self._made.get(key := (kind, *parts))) is None:
            node = self._made[key] = self.variable()
            self._kinds[node] = kind
            self._operands[node] = parts
        return node

    def _evaluation(self, part: int) -> Iterator[int]:
        kind = self._kinds.get(part)
        return super()._evaluation(part) if kind is None else self._of_integers(part, kind)

    def _of_integers(self, part: int, kind: _Kind) -> Iterator[int]:
        computed, operands = self.assignment.computed, self._operands.get(part, ())
        yield from (abs(one) for one in operands if abs(one) not in computed)
        match kind:
            case "number":
                computed[part] = self._numbers[part]
            case "unknown":
                computed[part] = self.assignment[part]
            case "if":
                test, then, otherwise = operands
                computed[part] = computed[then if computed[abs(test)] == (test > 0) else otherwise]
            case "<=" | "=":
                left, right = map(computed.__getitem__, operands)
                computed[part] = left <= right if kind == "<=" else left == right
            case _:
                computed[part] = calculate(kind, computed[operands[0]], computed[operands[1]])

    # --- Z3's terms ---------------------------------------------------------------------------

    @cached_property
    def _solver(self) -> Any:
        solver = z3.SimpleSolver(ctx=z3.Context())
        solver.set("relevancy", 0)
        return solver

    @cached_property
    def _kept(self) -> Any:
        """Keeps terms alive. A reference that is never released makes deleting a context slow."""
        return z3.AstVector(ctx=self._solver.ctx)

    @cached_property
    def _sorts(self) -> tuple[Any, Any]:
        return z3.BoolSort(self._solver.ctx), z3.IntSort(self._solver.ctx)

    def _term(self, root: int) -> Any:
        terms, context, kept = self._terms, self._solver.ctx.ref(), self._kept.vector

        def operand(one: int) -> Any:
            if one not in terms:
                terms[one] = z3.Z3_mk_not(context, terms[-one])
                z3.Z3_ast_vector_push(context, kept, terms[one])
            return terms[one]

        new, waiting = set[int](), [abs(root)]
        for part in waiting:
            if part not in new and part not in terms:
                new.add(part)
                waiting += map(abs, self._operands.get(part, ()))
        for part in sorted(new):  # each comes after its own parts
            kind: str = self._kinds.get(part, "and")
            if not (operands := [*map(operand, self._operands.get(part, ()))]):
                terms[part] = self._leaf(part, kind)
            elif kind in _VARIADIC:
                terms[part] = _VARIADIC[kind](context, *_array(operands))
            else:
                terms[part] = _OTHERS[kind](context, *operands)
            z3.Z3_ast_vector_push(context, kept, terms[part])
        spend(_TERM_WORK * len(new))
        return operand(root)

    def _leaf(self, part: int, kind: str) -> Any:
        context, sort = self._solver.ctx.ref(), self._sorts[kind != "and"].ast
        if part == TRUE_LITERAL:
            return z3.Z3_mk_true(context)
        if kind == "number":
            return z3.Z3_mk_numeral(context, str(self._numbers[part]), sort)
        term = z3.Z3_mk_const(context, z3.Z3_mk_string_symbol(context, f"v{part}"), sort)
        self._names[term.value] = part
        return term

    # --- solving ------------------------------------------------------------------------------

    def require(self, clauses: Iterable[Sequence[Literal]]) -> None:
        """Add clauses. Raises `OutOfTime` if Z3 has not read them by the enclosing time limit."""
        formulas = [self._term(self.disjunction(clause)) for clause in clauses]
        context = self._solver.ctx.ref()
        with self._until_the_time_limit():
            for formula in formulas:
                z3.Z3_solver_assert(context, self._solver.solver, formula)

    def prepare(self, literals: Iterable[Literal]) -> None:
        """Let Z3 read some literals that it will assume. It assumes only variables."""
        new = dict.fromkeys(literal for literal in literals if literal not in self._switches)
        if switches := {literal: self.variable() for literal in new}:
            self.require((-switch, literal) for literal, switch in switches.items())
            self._switches |= switches
            for switch in switches.values():  # that of a true literal is in no clause
                self._term(switch)

    @contextmanager
    def temporarily(self) -> Iterator[None]:
        """Let Z3 forget afterwards what it reads in the body, which would slow later questions."""
        switches = {**self._switches}
        with self._until_the_time_limit():
            self._solver.push()
        try:
            yield
        finally:
            self._solver.pop()
            self._switches = switches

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

    def solve(self, assumptions: Sequence[Literal], deadline: Deadline) -> bool:
        """Return whether there is a solution in which `assumptions` hold. Raises `OutOfTime`."""
        self.count_work()
        deadline.check()
        if self._interrupted:
            raise OutOfTime
        self._core = {FALSE_LITERAL} if FALSE_LITERAL in assumptions else None
        if self._core:
            return False
        self.prepare(assumptions)
        solver = self._solver
        steps = deadline.work_left / _STEP_WORK
        milliseconds = 1000 * deadline.remaining
        solver.set(rlimit=int(min(steps + 1, _MOST)), timeout=int(min(milliseconds + 1, _MOST)))
        atoms = _array([self._terms[self._switches[literal]] for literal in assumptions])
        answer = z3.Z3_solver_check_assumptions(solver.ctx.ref(), solver.solver, *atoms)
        before, self._steps = self._steps, solver.statistics().get_key_value("rlimit count")
        spend(1e-3 + _STEP_WORK * (self._steps - before))
        if answer == z3.Z3_L_UNDEF:
            raise OutOfTime
        if answer == z3.Z3_L_TRUE:
            self.assignment = self._read(solver.model())
        return bool(answer == z3.Z3_L_TRUE)

    def core(self) -> set[Literal]:
        """See `SolvedCircuit`."""
        if self._core is not None:
            return self._core
        used = {self._names[atom.ast.value] for atom in self._solver.unsat_core()}
        return {literal for literal, switch in self._switches.items() if switch in used}

    def _read(self, solution: Any) -> Assignment:
        """Read a model from its text, since a call for each variable takes far longer."""
        true, integers = {TRUE_LITERAL}, dict(self._numbers)
        for name, sign, value in _DEFINITION.findall(solution.sexpr()):
            if value == "true":
                true.add(int(name))
            else:
                integers[int(name)] = int(sign.strip("( ") + value)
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

    require = SolvedCircuit.require
    solve = SolvedCircuit.solve
    core = SolvedCircuit.core

    def prepare(self, literals: Iterable[Literal]) -> None:
        """Do nothing, since CaDiCaL assumes any literal."""

    @contextmanager
    def temporarily(self) -> Iterator[None]:
        """Keep all clauses. They only define gates."""
        yield


def _array(terms: Sequence[Any]) -> tuple[int, Any]:
    return len(terms), (z3.Ast * len(terms))(*terms)
