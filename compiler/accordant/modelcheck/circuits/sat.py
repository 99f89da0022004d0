"""Propositional circuits and a SAT solver with a deadline.

A `Circuit` is a Boolean DAG in which equal gates are shared (hash-consing). Every function is
built from conjunctions and negated literals, so a formula is a literal: a signed number. The
clauses that define gates (Tseitin: On the Complexity of Derivation in Propositional
Calculus, 1968) are made only for the gates that a question needs.

This module knows nothing of models and terms.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import chain, pairwise

from pysat.solvers import Solver as PysatSolver

from accordant.deadline import Deadline, spend

type Literal = int
type Clause = list[int]

TRUE_LITERAL: Literal = 1
FALSE_LITERAL: Literal = -1
"""Variable 1 is the constant true in every circuit."""

_CONFLICTS_FIRST, _CONFLICTS_PER_CHUNK = 250, 2000
"""A chunk is twice the one before, up to a limit: 2,000 may take seconds."""


class Circuit:
    """A growing Boolean DAG. Variables count from 1; a literal is a variable or its negation."""

    def __init__(self) -> None:
        self.count = 1
        self._operands: dict[int, tuple[int, ...]] = {}  # gate -> sorted operands, two or more
        self._gates: dict[tuple[int, ...], int] = {}

    def variable(self) -> Literal:
        """Return a new free variable."""
        self.count += 1
        return self.count

    def conjunction(self, literals: Iterable[Literal]) -> Literal:
        """Return a literal that is true exactly if all of `literals` are."""
        operands = set(literals)
        operands.discard(TRUE_LITERAL)
        if not operands:
            return TRUE_LITERAL
        if len(operands) == 1:
            return operands.pop()
        for literal in operands:
            if literal == FALSE_LITERAL or -literal in operands:
                return FALSE_LITERAL
        key = tuple(sorted(operands))
        gate = self._gates.get(key)
        if gate is None:
            self.count += 1
            gate = self.count
            self._gates[key] = gate
            self._operands[gate] = key
        return gate

    def disjunction(self, literals: Iterable[Literal]) -> Literal:
        """Return a literal that is true exactly if one of `literals` is."""
        return -self.conjunction([-literal for literal in literals])

    def equivalence(self, left: Literal, right: Literal) -> Literal:
        """Return a literal that is true exactly if both sides have one value."""
        if left == right:
            return TRUE_LITERAL
        if left == -right:
            return FALSE_LITERAL
        return self.choice(left, right, -right)

    def choice(self, condition: Literal, then: Literal, otherwise: Literal) -> Literal:
        """Return `then` where `condition` is true, else `otherwise`."""
        if condition == TRUE_LITERAL or then == otherwise:
            return then
        if condition == FALSE_LITERAL:
            return otherwise
        return self.conjunction(
            (
                -self.conjunction((condition, -then)),
                -self.conjunction((-condition, -otherwise)),
            )
        )

    def more_than(self, count: int, literals: Iterable[Literal]) -> Literal:
        """Return a literal that is true exactly if more than `count` of `literals` are."""
        reached = [TRUE_LITERAL, *[FALSE_LITERAL] * (count + 1)]  # at least 0, 1, … so far
        for literal in literals:
            reached[1:] = [
                self.disjunction((already, self.conjunction((almost, literal))))
                for almost, already in pairwise(reached)
            ]
        return reached[-1]

    def definitions(self, roots: Iterable[Literal], defined: set[int]) -> list[Clause]:
        """Return the clauses that define all gates below `roots` that are not in `defined`.

        The gates are added to `defined`.
        """
        clauses: list[Clause] = []
        stack = [abs(root) for root in roots]
        while stack:
            gate = stack.pop()
            operands = self._operands.get(gate)
            if operands is None or gate in defined:
                continue
            defined.add(gate)
            clauses.extend([-gate, operand] for operand in operands)
            clauses.append([gate, *(-operand for operand in operands)])
            stack.extend(abs(operand) for operand in operands)
        return clauses

    def reasons(
        self, roots: Iterable[Literal], true: Collection[Literal], among: Collection[int]
    ) -> frozenset[Literal]:
        """Return few literals of some variables that make `roots` true, as they are in a model.

        The other variables are taken to stay as they are.
        """
        known: dict[Literal, frozenset[Literal]] = {}

        def why(literal: Literal) -> frozenset[Literal]:
            if literal not in known:
                operands = self._operands.get(abs(literal))
                if operands is None:
                    known[literal] = frozenset([literal] if abs(literal) in among else [])
                elif literal > 0:
                    known[literal] = frozenset().union(*map(why, operands))
                else:
                    known[literal] = min((why(-x) for x in operands if x not in true), key=len)
            return known[literal]

        return frozenset().union(*map(why, roots))


class Solver:
    """An incremental solver (CaDiCaL) that gives up at a deadline.

    It works in chunks of conflicts and looks at the clock between them, since the solver
    itself cannot be interrupted.
    """

    def __init__(self) -> None:
        self._solver = PysatSolver("cadical195")
        self._true: frozenset[int] | None = None
        self._propagations = 0

    def add(self, clauses: Iterable[Clause]) -> None:
        """Add clauses."""
        given = [*clauses]
        self._solver.append_formula(given)
        spend(4e-6 * len(given))

    def solve(
        self, assumptions: Sequence[Literal], deadline: Deadline, most: int | None = None
    ) -> bool:
        """Return whether the clauses are satisfiable under `assumptions`.

        After `most` conflicts they are taken to be, without a model. Raises `OutOfTime`.
        """
        self._true = None
        answer: bool | None = None
        conflicts = most or _CONFLICTS_FIRST
        while answer is None:
            deadline.check()
            self._solver.conf_budget(conflicts)
            answer = self._solver.solve_limited(assumptions=list(assumptions))
            before = self._propagations
            self._propagations = self._solver.accum_stats()["propagations"]
            spend(1e-4 + 2e-7 * (self._propagations - before))
            if most is not None:
                return answer is not False
            conflicts = min(2 * conflicts, _CONFLICTS_PER_CHUNK)
        return answer

    def prefer(self, literals: Sequence[Literal]) -> None:
        """Let these be true in a model, wherever the solver has to guess."""
        self._solver.set_phases(list(literals))

    def core(self) -> list[Literal]:
        """Return assumptions that suffice for the last answer, which was unsatisfiable."""
        return list(self._solver.get_core() or [])

    @property
    def model(self) -> frozenset[Literal]:
        """The true literals of the last answer, which was satisfiable."""
        if self._true is None:
            self._true = frozenset(self._solver.get_model() or ())
            spend(1e-7 * len(self._true))
        return self._true


@dataclass(frozen=True, slots=True)
class Assignment:
    """A solution: the variables that are `true`, and the values of integer nodes (see `smt`).

    `computed` has the values of the gates and nodes that have been asked for.
    """

    true: frozenset[Literal]
    integers: dict[int, int] = field(default_factory=dict)
    computed: dict[int, int] = field(default_factory=dict)

    def __getitem__(self, node: int) -> int:
        return self.integers.get(node, 0)


class SolvedCircuit(Circuit):
    """A growing circuit with its own solver. `assignment` is the last solution found."""

    gate_work = 1.5e-5
    """The work of grounding, per gate that it makes."""

    def __init__(self) -> None:
        super().__init__()
        self.assignment = Assignment(frozenset([TRUE_LITERAL]))
        self._defined: set[int] = set()
        self._counted = 0

    @cached_property
    def sat(self) -> Solver:
        """The SAT solver."""
        solver = Solver()
        solver.add([[TRUE_LITERAL]])
        return solver

    def count_work(self) -> None:
        """Spend the work of making the gates that are new since the last call."""
        new, self._counted = self.count - self._counted, self.count
        spend(self.gate_work * new)

    def require(self, clauses: Iterable[Sequence[Literal]]) -> None:
        """Add clauses."""
        given = [[*clause] for clause in clauses]
        self.sat.add([*self.definitions(chain.from_iterable(given), self._defined), *given])

    def solve(self, assumptions: Sequence[Literal], deadline: Deadline) -> bool:
        """Return whether there is a solution in which `assumptions` hold. Raises `OutOfTime`."""
        self.count_work()
        self.sat.add(self.definitions(assumptions, self._defined))
        if found := self.sat.solve(assumptions, deadline):
            self.assignment = Assignment(self.sat.model)
        return found

    def core(self) -> set[Literal]:
        """Return assumptions that suffice for the last answer, which was that there is none."""
        return {*self.sat.core()}

    def is_true(self, literal: Literal) -> bool:
        """Whether a literal is true in the last solution, even if no question has needed it."""
        return bool(self.value_of(abs(literal))) == (literal > 0)

    def value_of(self, root: int) -> int:
        """Return the value of a variable or gate there. Its operands may be nested to any depth."""
        computed = self.assignment.computed
        waiting = [] if root in computed else [self._evaluation(root)]
        while waiting:
            if needed := next(waiting[-1], 0):
                waiting.append(self._evaluation(needed))
            else:
                waiting.pop()
        return computed[root]

    def _evaluation(self, part: int) -> Iterator[int]:
        """Compute a value, and yield each operand that has to be computed first."""
        computed = self.assignment.computed
        if (operands := self._operands.get(part)) is None:
            computed[part] = part in self.assignment.true
            return
        for one in operands:
            if abs(one) not in computed:
                yield abs(one)
            if computed[abs(one)] != (one > 0):
                computed[part] = False
                return
        computed[part] = True

    def prefer(self, kept: list[Literal], soft: Sequence[Literal], deadline: Deadline) -> None:
        """Extend `kept` by a maximal satisfiable subset of `soft` literals, the earlier ones first.

        `assignment` must be a solution of `kept`, and stays one even if this raises `OutOfTime`.
        """
        waiting = [[literal for literal in soft if abs(literal) != TRUE_LITERAL]]
        while waiting:
            some = waiting.pop()
            if all(map(self.is_true, some)) or self.solve([*kept, *some], deadline):
                kept += some
            elif half := len(some) // 2:
                waiting += [some[half:], some[:half]]
