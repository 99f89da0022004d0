"""Whether one step from any state of an instance breaks a claim, and such a step made small."""

from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import islice
from typing import Final, NamedTuple

from accordant.deadline import Deadline, OutOfTime
from accordant.finite.domains import Structure
from accordant.model.system import Action, Model
from accordant.model.term import Symbol, Term
from accordant.modelcheck.circuits import FALSE_LITERAL, TRUE_LITERAL, Literal
from accordant.modelcheck.sizes import Scope
from accordant.modelcheck.small_instance.instance import Instance
from accordant.modelcheck.small_instance.round_times import round_clocks
from accordant.modelcheck.small_instance.states import State, Updated
from accordant.modelcheck.small_instance.unrolling import Move, with_free_parameters
from accordant.verdict import Step

_AT_ONCE: Final = 4
"""How many hypotheses of the reserve are added after one solution."""


class Query(NamedTuple):
    """Whether the `action` breaks one of the `goals`; without one, whether the start does.

    The `hypotheses` hold before the step. A goal is a property, or has the name of one of the
    action's assertions. With `uses_assertions`, the assertions before a goal are assumed. The
    hypotheses in `reserve` get into the core only where the others do not suffice.
    """

    action: Action | None
    goals: Mapping[str, Term]
    hypotheses: Mapping[str, Term]
    uses_assertions: bool = True
    reserve: Container[str] = ()


class Outcome(NamedTuple):
    """The goals that are `broken`. The others follow from the hypotheses in the `core`.

    It is None if the query has ended before that was known.
    """

    broken: list[str]
    core: frozenset[str] | None


class StepQueries:
    """The queries about one instance, which share all that they have computed."""

    def __init__(
        self, model: Model, facts: Iterable[Term], scope: Scope, rows: int, deadline: Deadline
    ) -> None:
        """The `facts` about quorums matter where these are free. Raises `OutOfTime`."""
        self.instance = Instance(model, with_free_parameters(model, scope), rows, deadline)
        self._circuit = self.instance.circuit
        self._state = self.instance.any_state
        self._circuit.require([self._state.holds(fact)] for fact in facts if scope.free_quorums)
        self._moves: dict[str, tuple[Move, State]] = {}
        self._holds: dict[Term, Literal] = {}

    def ask(self, query: Query, deadline: Deadline, optional: Container[str] = ()) -> Outcome:
        """Find broken goals, until one is not `optional`. A broken one is no longer assumed."""
        broken: list[str] = []
        self.instance.deadline = deadline
        with suppress(OutOfTime):
            goals = {name: self._broken(query, name) for name in query.goals}
            goals = {name: literal for name, literal in goals.items() if literal != FALSE_LITERAL}
            assumed, reserve = self._split(query) if goals else ({}, {})
            self._circuit.prepare(assumed.values())
            with self._circuit.temporarily():
                while goals:
                    given = self._enabled(query), self._circuit.disjunction(goals.values())
                    if not self._solve(given, assumed, reserve, deadline):
                        core = self._circuit.core() - {TRUE_LITERAL}
                        first = {literal: name for name, literal in reversed(assumed.items())}
                        return Outcome(broken, frozenset(first[x] for x in core if x in first))
                    found = [name for name, one in goals.items() if self._circuit.is_true(one)]
                    if not all(name in optional for name in found):
                        return Outcome([*broken, *found], None)
                    found += self._broken_too(query, reserve)
                    for name in found:
                        for literals in (goals, assumed, reserve):
                            literals.pop(name, None)
                    broken += found
            return Outcome(broken, frozenset())
        return Outcome(broken, None)

    def _solve(
        self,
        given: Sequence[Literal],
        assumed: dict[str, Literal],
        reserve: Mapping[str, Literal],
        deadline: Deadline,
    ) -> bool:
        """Whether there is a solution with all hypotheses.

        One of the `reserve` is `assumed` only once a solution has violated it. A solution is cheap,
        and this keeps the core small, so that few candidates have to be asked about in turn.
        """
        circuit = self._circuit
        while circuit.solve([*given, *assumed.values()], deadline):
            false = (
                n for n, one in reserve.items() if n not in assumed and not circuit.is_true(one)
            )
            if not (more := [*islice(false, _AT_ONCE)]):
                return True
            assumed.update((name, reserve[name]) for name in more)
        return False

    def _broken_too(self, query: Query, names: Iterable[str]) -> list[str]:
        """Return those of some hypotheses that are false after the step of the last solution."""
        if query.action is None:
            return []
        after, is_true = self._move(query.action)[1], self._circuit.is_true
        return [name for name in names if is_true(after.fails(query.hypotheses[name]))]

    def _split(self, query: Query) -> tuple[dict[str, Literal], dict[str, Literal]]:
        """Return the usual hypotheses, and the reserve: first what reads few other variables."""
        every, parts = self._assumed(query), self.instance.parts_of
        terms = (*query.goals.values(), *([query.action.guard] if query.action else ()))
        read = frozenset[Symbol]().union(*(parts(term)[1] for term in terms))
        later = (name for name in every if name in query.reserve)
        order = sorted(later, key=lambda name: len(parts(query.hypotheses[name])[1] - read))
        reserve = {name: every.pop(name) for name in order}
        return every, reserve

    def read(self, query: Query, deadline: Deadline) -> None:
        """State a query's formulas, so that `ask` has only to solve. Raises `OutOfTime`."""
        self.instance.deadline = deadline
        self._circuit.prepare(self._split(query)[0].values())
        for name in query.goals:
            self._broken(query, name)

    def false_ones(self, formulas: Mapping[str, Term]) -> set[str]:
        """Return those of some formulas that are false before the step that was found last."""
        self.instance.deadline = Deadline(None)
        return {name for name, f in formulas.items() if not self._circuit.is_true(self._literal(f))}

    def can_fail(self, claim: Term, others: Iterable[Term], deadline: Deadline) -> bool:
        """Whether some state satisfies the `others` and not a claim. Raises `OutOfTime`."""
        self.instance.deadline = deadline
        return self._circuit.solve(
            [self._state.fails(claim), *map(self._literal, others)], deadline
        )

    def smallest(
        self, query: Query, deadline: Deadline, tidying: float
    ) -> tuple[Structure, Step | None] | None:
        """Return a state and a step that break the only goal. Raises `OutOfTime`.

        So much work is then spent on `tidying`, which brings the state near the initial one.
        """
        self.instance.deadline = deadline
        (name,) = query.goals
        kept = [self._enabled(query), self._broken(query, name)]
        if FALSE_LITERAL in kept:
            return None
        assumed = self._assumed(query).values()
        self._circuit.prepare(assumed)
        kept += assumed
        state = self._state if query.action else self.instance.initial
        moves = [self._move(query.action)[0]] if query.action else []
        with self._circuit.temporarily():
            if not self._circuit.solve(kept, deadline):
                return None
            self.instance.deadline = Deadline(None)
            with suppress(OutOfTime):
                self._tidy(state, moves, kept, Deadline(deadline.seconds_left).after_work(tidying))
        return self.instance.solution(state), moves[0].step() if moves else None

    def _tidy(
        self, state: State, moves: Sequence[Move], kept: list[Literal], end: Deadline
    ) -> None:
        circuit = self._circuit
        drawn = [*(move.drawn for move in moves), self.instance.constants.drawn]
        if moves:
            drawn.append(self._state.drawn)
            # A negative amount is mostly impossible, and distracts from the missing lemma.
            signs = (circuit.at_most(circuit.number(0), n) for n in self._state.drawn.unknowns)
            initial = (
                one for symbol in self._state.symbols for one in self._state.is_initial(symbol)
            )
            circuit.prefer(kept, [circuit.conjunction(signs), *initial], end)
        circuit.prefer(kept, [-flag for one in drawn for flag in one.flags], end)
        round_clocks(state, moves, kept, end)
        circuit.shrink(kept, [node for one in drawn for node in one.unknowns], end)

    def _literal(self, formula: Term) -> Literal:
        if formula not in self._holds:
            self._holds[formula] = self._state.holds(formula)
        return self._holds[formula]

    def _assumed(self, query: Query) -> dict[str, Literal]:
        hypotheses = query.hypotheses if query.action else {}
        return {name: self._literal(formula) for name, formula in hypotheses.items()}

    def _move(self, action: Action) -> tuple[Move, State]:
        if action.name not in self._moves:
            move = Move(self._state, action, {})
            self._moves[action.name] = move, Updated(self._state, move.changes())
        return self._moves[action.name]

    def _enabled(self, query: Query) -> Literal:
        return self._move(query.action)[0].enabled if query.action else TRUE_LITERAL

    def _broken(self, query: Query, name: str) -> Literal:
        """Return the literal that a step breaks a goal."""
        formula = query.goals[name]
        if query.action is None:
            return self.instance.initial.fails(formula)
        move, after = self._move(query.action)
        parts: list[Literal] = []
        for assertion in query.action.assertions:
            if assertion.name == name:
                return self._circuit.conjunction(
                    (*parts, self._state.fails(formula, move.arguments))
                )
            if query.uses_assertions:
                parts.append(self._state.holds(assertion.formula, move.arguments))
        fails = after.fails(formula)
        is_unchanged = name in query.hypotheses and fails == -self._literal(formula)
        return FALSE_LITERAL if is_unchanged else self._circuit.conjunction((*parts, fails))
