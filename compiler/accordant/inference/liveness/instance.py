"""A small instance of a claim's steps as one circuit, for a SAT solver and for random executions.

Each action is grounded once for each value of its parameters. The solver takes one of these moves,
or none. An execution evaluates them on integers, whose bits belong to different runs.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from random import Random
from typing import TypeAlias

from msgspec.structs import replace

from accordant.deadline import Deadline, time_left
from accordant.model.fairness import Fairness, Step, pending_symbol, recorded_row, row_of
from accordant.model.system import Model, Received, Recovered, Started, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    Apply,
    Symbol,
    Term,
    Var,
    conjunction,
    exists,
    forall,
    implication,
)
from accordant.modelcheck.bmc.ground import Grounder, PlaceRow
from accordant.modelcheck.bmc.sat import FALSE_LITERAL, TRUE_LITERAL, Circuit, Literal, Solver
from accordant.modelcheck.instances.scope import Scope

Values: TypeAlias = dict[Literal, int]
"""For each literal, the states in which it is true, as bits. Variable 1 has them all."""

RUNS, SNAPSHOTS = 1024, 48
_SWEEPS = 48
"""How often an execution tries each move."""


class Gates(Circuit):
    """A circuit that can be evaluated in many states at once."""

    def cone(self, roots: Iterable[Literal]) -> list[int]:
        """Return the gates below some literals, each after its operands."""
        found = set[int]()
        self.definitions(roots, found)
        return sorted(found)

    def evaluate(self, cone: Iterable[int], values: Values) -> Values:
        """Set the values of some gates, and return all values."""
        every, operands = values[TRUE_LITERAL], self._operands
        for gate in cone:
            value = every
            for operand in operands[gate]:
                value &= values[operand]
            values[gate], values[-gate] = value, every ^ value
        return values


@dataclass(frozen=True)
class _Move:
    guard: Literal
    changes: tuple[tuple[int, Literal], ...]
    action: str
    unprompted: bool


class Instance:
    """The states `before` and `after` a step, which is one of a tail if `in_tail` is true.

    `served` has a relation for each kind of event: after a step, it was taken or postponed.
    """

    def __init__(
        self, model: Model, fairness: Fairness, known: Sequence[Term], scope: Scope, seed: int
    ) -> None:
        """`model` has the proof's constants among its symbols. `known` holds in every state."""
        self._rng, self._deadline = Random(seed), Deadline(time_left())
        self.gates, self._solver, self._defined = Gates(), Solver(), set[int]()
        before = self.before = Grounder(model, scope, self.gates)
        self.served = {s: replace(s, name=f"served {s}") for s in fairness.symbols}
        mutable = [s for s in (*model.symbols, *fairness.symbols) if s.mutable]
        self._rigid = range(2, self.gates.count + 1)
        for symbol in (*mutable, *self.served.values()):
            before.add(symbol)
        self.inputs = range(2, self.gates.count + 1)
        # Atoms that are only evaluated have a circuit of their own, which would slow the solver.
        self.apart, self.other_gates = before.alike(), Gates()
        self.apart.circuit, self.other_gates.count = self.other_gates, self.gates.count
        self.add([[TRUE_LITERAL], *before.rigid_constraints, *before.one_value_each(mutable)])
        self.add([[before.closed(formula)] for formula in (*known, *_were_sent(model, fairness))])
        unset = [Update(s, row_of(s), FALSE) for s in (*fairness.symbols, *self.served.values())]
        first = dict(self._changes((*model.initial, *unset)))
        self.initial = self.gates.conjunction(self.gates.equivalence(*x) for x in first.items())
        self._usual = [cell * value for cell, value in first.items() if abs(value) == 1]
        self.add([[-x] for s in self.served.values() for x in before.relations[s].values()])
        self._moves = {False: self._ground(fairness.steps, ()), True: self._ground(fairness.tail)}
        self.in_tail, self._guards = self.gates.variable(), dict[Literal, Literal]()
        tables: dict[Symbol, Iterable[PlaceRow]] = {**before.relations, **before.functions}
        self._places = [self.cells(symbol, row) for symbol in mutable for row in tables[symbol]]
        self.stored = {*self.inputs}.difference(
            *(before.relations[symbol].values() for symbol in mutable if symbol.is_history)
        )
        self._next = self._transition()
        after = self.after = before.alike()
        for symbol in (*mutable, *self.served.values()):
            if symbol.result == BOOL:
                cells = before.relations[symbol].items()
                after.relations[symbol] = {row: self._next[cell] for row, cell in cells}
            else:
                after.functions[symbol] = {
                    row: tuple((n, self._next[x]) for n, x in enumerate(self.cells(symbol, row)))
                    for row in before.functions[symbol]
                }
        self.add([[TRUE_LITERAL, x] for x in self._next.values()])
        self._solver.prefer(self._usual)
        self._true = frozenset[Literal]()

    def cells(self, symbol: Symbol, row: PlaceRow = ()) -> list[int]:
        """Return the variables that hold the value of a symbol in a row."""
        if symbol.result == BOOL:
            return [self.before.relations[symbol][row]]
        choice = self.before.functions[symbol][row]
        assert not isinstance(choice, int)
        return [cell for _, cell in choice]

    def bindings(self, variables: Sequence[Var], *grounders: Grounder) -> Iterator[PlaceRow]:
        """Give variables each of their values in turn, by default for the state before."""
        for row in self.before.rows([variable.sort for variable in variables]):
            for grounder in grounders or (self.before,):
                for variable, place in zip(variables, row, strict=True):
                    grounder.bind(variable, place)
            yield row

    def _changes(self, updates: Iterable[Update]) -> Iterator[tuple[int, Literal]]:
        before = self.before
        for update in updates:
            if update.symbol.result == BOOL:
                table, holds = before.relations[update.symbol], before.formula(update.value)
                yield from ((table[row], holds()) for row in self.bindings(update.formals))
                continue
            value = before.expression(update.value)
            for row in self.bindings(update.formals):
                found = value()
                choice = {found: TRUE_LITERAL} if isinstance(found, int) else dict(found)
                for place, cell in enumerate(self.cells(update.symbol, row)):
                    yield cell, choice.get(place, FALSE_LITERAL)

    def _ground(
        self, steps: Sequence[Step], events: Collection[Symbol] | None = None
    ) -> list[_Move]:
        moves = dict[_Move, None]()
        for step in steps:
            action, updates = step.action, [*step.action.updates]
            for symbol in self.served if events is None else events:
                value = step.takes_or_postpones(Apply(symbol, row_of(symbol)))
                updates += [Update(self.served[symbol], row_of(symbol), value)] * (value != FALSE)
            read = (implication(exists(c.variables, c.formula), c.formula) for c in action.contents)
            enabled = self.before.formula(conjunction((action.guard, *read)))
            for _ in self.bindings(action.parameters):
                self._deadline.check()
                if (guard := enabled()) != FALSE_LITERAL:
                    changes = tuple(x for x in self._changes(updates) if x[0] != x[1])
                    unprompted = not isinstance(action.trigger, Received | Started | Recovered)
                    moves[_Move(guard, changes, action.name, unprompted)] = None
        return [move for move in moves if move.changes]

    def _transition(self) -> dict[int, Literal]:
        """Return the next value of each variable. Further variables are the number of a move."""
        gates, cases = self.gates, defaultdict[int, list[tuple[Literal, Literal]]](list)
        bits = [gates.variable() for _ in range(max(map(len, self._moves.values())).bit_length())]
        for tail, moves in self._moves.items():
            for number, move in enumerate(moves, 1):
                code = (bit if number >> n & 1 else -bit for n, bit in enumerate(bits))
                taken = gates.conjunction((self.in_tail if tail else -self.in_tail, *code))
                self.add([[-taken, move.guard]])
                self._guards[taken] = move.guard
                for cell, value in move.changes:
                    cases[cell].append((taken, value))
        return {
            cell: gates.choice(
                gates.disjunction(taken for taken, _ in cases[cell]),
                gates.disjunction(map(gates.conjunction, cases[cell])),
                cell,
            )
            for cell in self.inputs
        }

    # --- questions ---

    def add(self, clauses: Sequence[list[Literal]]) -> None:
        """Let clauses hold from now on."""
        roots = (literal for clause in clauses for literal in clause)
        self._solver.add((*self.gates.definitions(roots, self._defined), *clauses))

    def core(self, literals: Sequence[Literal]) -> set[Literal] | None:
        """Return some of the literals that contradict each other; None if they can all be true."""
        self._solver.add(self.gates.definitions(literals, self._defined))
        return None if self._solver.solve(literals, self._deadline) else {*self._solver.core()}

    def fewest(self, given: Sequence[Literal], literals: Sequence[Literal]) -> list[Literal]:
        """Return a minimal part of literals that contradict the given ones; the last go first."""
        size = 4
        while size < len(literals) and self.core([*given, *literals[:size]]) is None:
            size *= 2
        left, kept = [*literals[:size]], list[Literal]()
        last: list[Literal] = []
        while True:
            if (core := self.core([*given, *kept, *left])) is None:
                kept += last
            else:
                left = [literal for literal in left if literal in core]
            if not left:
                return kept[::-1]
            last = [left.pop()]

    def example(self, literals: Sequence[Literal]) -> tuple[Values, Values]:
        """Return the states of a step with the last literals, near to the initial state."""
        true = self._true = self._solver.model
        while unusual := [literal for literal in self._usual if literal not in true]:
            switch = self.gates.variable()
            self._solver.add([[-switch, *unusual]])
            nearer = self.core([*literals, switch, *(x for x in self._usual if x in true)]) is None
            true = self._true = self._solver.model if nearer else true
            self._solver.add([[-switch]])
            if not nearer:
                break
        return (
            values_of({cell: cell in true for cell in self.inputs}, 1),
            values_of({cell: self._next[cell] in true for cell in self.inputs}, 1),
        )

    def causes(self, literals: Sequence[Literal]) -> set[int]:
        """Return the variables that the last example needs for its step and for some literals."""
        true = self._true
        guards = [guard for taken, guard in self._guards.items() if taken in true]
        return {*map(abs, self.gates.reasons([*literals, *guards], true, self.inputs))}

    def blurred(self, state: Values, sharp: Collection[int]) -> Values:
        """Return a state, and two in which all but some of its variables are false and true."""
        cells = {cell: 0b111 * state[cell] for cell in self.inputs}
        for place in self._places:
            if not any(cell in sharp for cell in place):
                cells.update((cell, 0b100 | state[cell]) for cell in place)
        return values_of(cells, 0b111)

    def holds(self, literal: Literal, values: Values) -> int:
        """Return the states in which a literal about one state is true."""
        return self.gates.evaluate(self.gates.cone([literal]), values)[literal]

    # --- random executions ---

    def initial_states(self) -> Values:
        """Return initial states, with random values of the constants."""
        found, share = dict.fromkeys(self.inputs, 0), 8
        for number in range(RUNS // share):
            wanted = [self._rng.choice((cell, -cell)) for cell in self._rigid]
            self._rng.shuffle(wanted)
            while (core := self.core([self.initial, *wanted])) is not None and core & {*wanted}:
                wanted.remove(self._rng.choice(sorted(core & {*wanted})))
            for cell in self._solver.model.intersection(self.inputs):
                found[cell] |= (1 << share) - 1 << number * share
        return values_of(found, (1 << RUNS) - 1)

    def run(self, first: Values, tail: bool, lasts: Literal) -> list[Values]:
        """Return snapshots of executions, each of which ends before `lasts` becomes false."""
        bits, gates, values = self._rng.getrandbits, self.gates, dict(first)
        every, ghosts = values[TRUE_LITERAL], self.before.relations
        served = {cell for symbol in self.served.values() for cell in ghosts[symbol].values()}
        moves = [
            (m, gates.cone([m.guard]), gates.cone(x for _, x in changes), changes)
            for m in self._moves[tail]
            if (changes := [change for change in m.changes if change[0] not in served])
        ]
        rarely = {move.action: 0 for move, *_ in moves}
        snapshots, check, order = [first], gates.cone([lasts]), moves * _SWEEPS
        self._rng.shuffle(order)
        for part in range(SNAPSHOTS - 1):
            self._deadline.check()
            if part % 12 == 0:  # for a while each run omits some actions, so that others get far
                rarely = {action: bits(RUNS) & bits(RUNS) for action in rarely}
                calm = bits(RUNS) | bits(RUNS)
            for move, guard, cone, changes in order[part :: SNAPSHOTS - 1]:
                runs = gates.evaluate(guard, values)[move.guard] & bits(RUNS) & ~rarely[move.action]
                if move.unprompted:
                    runs &= bits(RUNS) & (~calm | bits(RUNS) & bits(RUNS) & bits(RUNS))
                if runs:
                    gates.evaluate(cone, values)
                    flips = [(cell, (values[cell] ^ values[x]) & runs) for cell, x in changes]
                    _flip(values, flips)
                    if ended := gates.evaluate(check, values)[-lasts] & every:
                        _flip(values, [(cell, flip & ended) for cell, flip in flips])
            snapshots.append(values_of({cell: values[cell] for cell in self.inputs}, every))
        return snapshots

    def among(self, snapshots: Sequence[Values], condition: Literal) -> Values:
        """Return for each run a state in which a condition holds, if it has one."""
        found, every = dict.fromkeys(self.inputs, 0), 0
        for values in self._rng.sample(snapshots, len(snapshots)):
            runs = self.holds(condition, values) & values[TRUE_LITERAL] & ~every
            found = {cell: value | values[cell] & runs for cell, value in found.items()}
            every |= runs
        return values_of(found, every)

    def joined(self, snapshots: Sequence[Values]) -> Values:
        """Return the states of all snapshots."""
        found = {
            cell: sum(values[cell] << n * RUNS for n, values in enumerate(snapshots))
            for cell in (TRUE_LITERAL, *self.inputs)
        }
        return values_of(found, found[TRUE_LITERAL])


def values_of(cells: dict[int, int], every: int) -> Values:
    """Return the values of variables, of their negations, and of the constants."""
    cells = {**cells, TRUE_LITERAL: every}
    return cells | {-cell: every ^ value for cell, value in cells.items()}


def _flip(values: Values, flips: Iterable[tuple[int, int]]) -> None:
    for cell, flip in flips:
        values[cell] ^= flip
        values[-cell] ^= flip


def _were_sent(model: Model, fairness: Fairness) -> Iterator[Term]:
    """Yield that pending messages were sent, which `pending` in a written step includes."""
    for history in (h for message in model.messages for h in message.histories):
        if (symbol := pending_symbol(history)) in fairness.symbols:
            row = row_of(symbol)
            sent = Apply(history.symbol, recorded_row(history, row))
            yield forall(row, implication(Apply(symbol, row), sent))
