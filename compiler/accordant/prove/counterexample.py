"""Counterexamples to induction: a small state from which one step breaks a property.

An obligation that is not proved is asked again in the finite instances of `induction_scopes`: all
hypotheses hold before, the action is taken, and the goal fails after. The first instance with a
solution is made smaller sort by sort, and then its state is brought near the initial one. Quorums
are real sets of nodes; in the last instances they are abstract, and only the proved facts hold.

An instance is grounded once, and obligations are told apart by the solver's assumptions. The solver
is CaDiCaL, or Z3 for a model with integers, lists or maps. There integers are unbounded and sums
exact, unlike in the prover's abstraction. The evaluators check a result before it is returned.
"""

from __future__ import annotations

import typing
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import TypeAlias

from msgspec import structs
from pysat.card import CardEnc, EncType

from accordant.deadline import Deadline, OutOfTime
from accordant.finite.evaluate import evaluate
from accordant.finite.integers import has_computed_values, is_keyed
from accordant.finite.structure import Structure
from accordant.finite.successors import machine
from accordant.model.system import Axiom, Model, Property
from accordant.model.tags import padding_invariants
from accordant.model.term import BOOL, Term
from accordant.modelcheck.bmc.expansion import Expansion
from accordant.modelcheck.bmc.sat import Literal
from accordant.modelcheck.bmc.unrolling import Unrolling
from accordant.modelcheck.confirm import confirm, confirm_initial, confirm_step
from accordant.modelcheck.enumeration import induction_scopes, resized_scopes
from accordant.modelcheck.replay import ReplayError, is_initial, take
from accordant.modelcheck.scope import Scope, is_single
from accordant.prove.obligations import uses_sums
from accordant.verdict import Counterexample, Obligation, Step

_Start: TypeAlias = typing.Literal["initial", "step", "state"]
"""What an instance has: the initial state, any state and a step from it, or any state alone."""

_SMALLER_SECONDS = 5.0
"""The least time for minimizing. Without it, a counterexample that was found late would have all
that the solver happened to put there."""


@dataclass(frozen=True, slots=True)
class Context:
    """What an obligation may assume: `hypotheses` hold before a step, `facts` always."""

    model: Model
    hypotheses: tuple[Property, ...]
    facts: tuple[Axiom, ...] = ()


def goal_of(model: Model, obligation: Obligation) -> Term:
    """Return the formula that the obligation claims."""
    if obligation.kind == "assertion":
        assert obligation.action is not None
        return next(a.formula for a in obligation.action.assertions if a.name == obligation.name)
    return next(p.formula for p in model.properties if p.name == obligation.name)


def refutes(context: Context, obligation: Obligation, found: Counterexample) -> bool:
    """Whether the compiled evaluator agrees that `found` refutes the obligation."""
    model, before = context.model, found.before
    compiled = machine(model)
    goal = goal_of(model, obligation)
    known = [axiom.formula for axiom in (*model.axioms, *context.facts)]
    if obligation.kind == "initial":
        return (
            _all_hold(model, known, before)
            and is_initial(model, before)
            and not compiled.compile(goal)(before)
        )
    known += [p.formula for p in (*context.hypotheses, *padding_invariants(model))]
    assert obligation.action is not None
    if found.step is None or found.step.action.name != obligation.action.name:
        return False
    if not is_total(model, before) or not _all_hold(model, known, before):
        return False
    taken = take(model, before, found.step)
    if taken is None:
        return False
    step, after = taken
    if obligation.kind == "assertion":
        return not evaluate(goal, before, step.arguments)
    return (
        found.after is not None
        and after.fingerprint() == found.after.fingerprint()
        and not compiled.compile(goal)(after)
    )


def confirmed_counterexample(
    context: Context, obligation: Obligation, found: Counterexample
) -> Counterexample:
    """Return a finished counterexample, after the reference evaluator has checked it too."""
    arguments = None
    if found.step is None:
        confirm_initial(context.model, found.before)
    else:
        for hypothesis in context.hypotheses:
            confirm(f"{hypothesis.name} before the step", True, hypothesis.formula, found.before)
        confirm_step(context.model, found.before, found.step, found.after)
        arguments = found.step.arguments if found.after is None else None
    goal, state = goal_of(context.model, obligation), found.after or found.before
    confirm(f"the violation of {obligation.name}", False, goal, state, arguments)
    return found


def is_total(model: Model, structure: Structure) -> bool:
    """Whether functions have a value everywhere and partial functions one at most."""
    for symbol in model.symbols:
        if is_keyed(symbol):
            continue  # its table has a default
        if symbol.result != BOOL:
            rows = 1
            for sort in symbol.arguments:
                rows *= 2 if sort == BOOL else len(structure.carriers[sort])
            if len(structure.functions[symbol]) != rows:
                return False
        elif symbol.unique:
            keys = [row[: -symbol.unique] for row in structure.relations[symbol]]
            if len(set(keys)) != len(keys):
                return False
    return True


def _all_hold(model: Model, formulas: Iterable[Term], structure: Structure) -> bool:
    return all(machine(model).compile(formula)(structure) for formula in formulas)


class CounterexampleFinder:
    """Finds small counterexamples for the obligations of one model.

    The instances are shared between calls, so the first call on a model costs the most.
    """

    def __init__(self, context: Context) -> None:
        self.context = context
        self._integers = has_computed_values(context.model)
        self._sums = self._integers and uses_sums(context.model)
        self._expansions: dict[tuple[Scope, bool], Expansion] = {}
        self._instances: dict[tuple[Scope, _Start], _Grounded | _Symbolic] = {}

    def find(self, obligation: Obligation, seconds: float = 10.0) -> Counterexample | None:
        """Return a small counterexample to `obligation`, or None if none was found in time.

        Raises `ReplayError` if the evaluator does not agree with the solver.
        """
        deadline, model = Deadline(seconds), self.context.model
        try:
            scope = self._first(induction_scopes(model, self._sums), obligation, deadline)
            if scope is None:
                return None
            scope = self._smallest(scope, obligation, deadline.within(deadline.remaining / 2))
            # Z3 can't be interrupted, so it always gets a limit.
            again = Deadline(max(_SMALLER_SECONDS, seconds) if self._integers else None)
            instance, assumptions = self._question(scope, obligation, again)
            if not instance.solve(assumptions, again):
                raise ReplayError("a satisfiable question became unsatisfiable")
        except OutOfTime:
            return None
        left = Deadline(max(_SMALLER_SECONDS, deadline.remaining))
        found = replayed(model, obligation, *instance.minimised(obligation, assumptions, left))
        if found is None:
            raise ReplayError(f"the step that breaks {obligation.name} is not enabled")
        if not refutes(self.context, obligation, found):
            if scope.free_quorums and any(q.met is not None for q in model.quorums):
                # The evaluator counts things: it knows of larger quorums that this state lacks.
                return None
            raise ReplayError(f"a counterexample to {obligation.name} does not replay")
        found = structs.replace(found, real=not scope.free_quorums)
        return confirmed_counterexample(self.context, obligation, found)

    def independent(self, names: Iterable[str], seconds: float = 5.0) -> frozenset[str]:
        """Return those of the properties that a small state breaks in which all others hold."""
        deadline, model = Deadline(seconds), self.context.model
        missing, found = list(names), set[str]()
        with suppress(OutOfTime):
            for scope in induction_scopes(model, self._sums):
                if not missing:
                    break
                instance = self._instance(scope, "state", deadline)
                holds = {p.name: instance.holds(p.formula) for p in model.properties}
                for name in missing:
                    others = (literal for other, literal in holds.items() if other != name)
                    if instance.solve([-holds[name], *others], deadline):
                        found.add(name)
                missing = [name for name in missing if name not in found]
        return frozenset(found)

    def _first(
        self, scopes: Iterable[Scope], obligation: Obligation, deadline: Deadline
    ) -> Scope | None:
        """Return the first of the scopes that has a counterexample."""
        for scope in scopes:
            instance, assumptions = self._question(scope, obligation, deadline)
            if instance.solve(assumptions, deadline):
                return scope
        return None

    def _smallest(self, scope: Scope, obligation: Obligation, deadline: Deadline) -> Scope:
        """Lower the sizes sort by sort as long as there is a counterexample, and time."""
        model, before = self.context.model, None
        with suppress(OutOfTime):
            while scope != before:
                before = scope
                for name, size in scope.sizes:
                    if size > 1 and not is_single(model, name):
                        smaller = resized_scopes(model, scope, name, size - 1)
                        scope = self._first(smaller, obligation, deadline) or scope
        return scope

    def _question(
        self, scope: Scope, obligation: Obligation, deadline: Deadline
    ) -> tuple[_Grounded | _Symbolic, list[Literal]]:
        """Return an instance, and the assumptions under which a solution is a counterexample."""
        initial = obligation.action is None
        instance = self._instance(scope, "initial" if initial else "step", deadline)
        given = [instance.holds(p.formula) for p in self.context.hypotheses if not initial]
        goal = goal_of(self.context.model, obligation)
        return instance, [*given, *instance.violation(obligation, goal)]

    def _instance(self, scope: Scope, start: _Start, deadline: Deadline) -> _Grounded | _Symbolic:
        model = self.context.model
        facts = [fact.formula for fact in self.context.facts if scope.free_quorums]
        if self._integers:
            from accordant.modelcheck.bmc.symbolic_unrolling import with_free_parameters  # loads Z3

            scope = with_free_parameters(model, scope)
        if (scope, start) not in self._instances:
            self._instances[scope, start] = (
                _Symbolic(model, scope, start, facts, deadline)
                if self._integers
                else _Grounded(self._expansion(scope, start != "state", facts, deadline), start)
            )
        instance = self._instances[scope, start]
        if isinstance(instance, _Symbolic):
            instance.unrolling.deadline = deadline  # it grounds each formula when that is read
        return instance

    def _expansion(
        self, scope: Scope, actions: bool, facts: Sequence[Term], deadline: Deadline
    ) -> Expansion:
        """Return the grounded model. Its `actions` take most of the time."""
        if (scope, actions) not in self._expansions:
            model = self.context.model
            made = Expansion(
                model if actions else structs.replace(model, actions=()), scope, deadline
            )
            made.rigid.extend([[made.holds(fact)] for fact in facts])
            self._expansions[scope, actions] = made
        return self._expansions[scope, actions]


def replayed(
    model: Model, obligation: Obligation, before: Structure, step: Step | None
) -> Counterexample | None:
    """Return a state with the obligation's step from it; None if that is not enabled."""
    if obligation.action is None:
        return Counterexample(before, None, None)
    taken = None if step is None else take(model, before, step)
    if taken is None:
        return None
    return Counterexample(before, taken[0], taken[1] if obligation.kind == "preserved" else None)


class _Grounded:
    """An instance in the SAT solver. One node at most takes a step."""

    def __init__(self, expansion: Expansion, start: _Start) -> None:
        self._expansion = expansion
        unrolling = self._unrolling = Unrolling(expansion, from_initial=start == "initial")
        self.solve = unrolling.solve
        if start == "step":
            unrolling.grow()
            active = [unrolling.literal(0, literal) for literal in expansion.active.values()]
            if len(active) > 1:
                alone = CardEnc.atmost(
                    active, 1, top_id=unrolling.fresh(), encoding=EncType.seqcounter
                )
                unrolling.reserve(alone.nv)
                unrolling.solver.add(alone.clauses)

    def holds(self, formula: Term) -> Literal:
        """Return the literal of a formula in the first state."""
        return self._unrolling.literal(0, self._expansion.holds(formula))

    def violation(self, obligation: Obligation, goal: Term) -> list[Literal]:
        """Return the literals that say that the action is taken and the goal fails."""
        if obligation.action is None:
            return [-self.holds(goal)]
        expansion, literal = self._expansion, self._unrolling.literal
        circuit = expansion.circuit
        steps = [i for i in expansion.instances if i.action.name == obligation.action.name]
        if obligation.kind == "preserved":
            taken = circuit.disjunction(step.fire for step in steps)
            return [literal(1, -expansion.holds(goal)), literal(0, taken)]
        failing = (circuit.conjunction((i.fire, -i.assertions[obligation.name])) for i in steps)
        return [literal(0, circuit.disjunction(failing))]

    def minimised(
        self, obligation: Obligation, assumptions: Sequence[Literal], deadline: Deadline
    ) -> tuple[Structure, Step | None]:
        """Return the state and step of the last solution, with as little in it as is needed.

        Greedy: each true row is made false, and each value initial, if there still is a
        counterexample then. At the deadline what is reached so far is returned.
        """
        if obligation.action is None:
            return self._unrolling.structure(0), None
        best, model = self._read(), self._unrolling.solver.model
        kept, waiting = list(assumptions), [self._wishes()]
        with suppress(OutOfTime):
            while waiting:
                # If all can be had together, so can each after those before it.
                wishes = waiting.pop()
                if not model.issuperset(wishes):
                    if not self.solve([*kept, *wishes], deadline):
                        half = len(wishes) // 2
                        waiting += [part for part in (wishes[half:], wishes[:half]) if half]
                        continue
                    best, model = self._read(), self._unrolling.solver.model
                kept += wishes
        return best

    def _wishes(self) -> list[Literal]:
        """Return what would make the state before smaller, most of all first."""
        expansion, ground = self._expansion, self._expansion.ground
        initial = {abs(c[0]): c[0] for c in expansion.initial if len(c) == 1}
        wishes = []
        for symbol in expansion.mutable:
            if symbol.result == BOOL:
                wishes += [-literal for literal in ground.relations[symbol].values()]
            else:
                for choice in ground.functions[symbol].values():
                    assert not isinstance(choice, int)
                    wishes += [v for _, v in choice if initial.get(v, -v) == v]
        return [self._unrolling.literal(0, wish) for wish in wishes]

    def _read(self) -> tuple[Structure, Step]:
        (fired,) = self._unrolling.fired(0)
        return self._unrolling.structure(0), Step(fired.action, self._expansion.arguments(fired))


class _Symbolic:
    """An instance in Z3, with the methods of `_Grounded`."""

    def __init__(
        self, model: Model, scope: Scope, start: _Start, facts: Sequence[Term], deadline: Deadline
    ) -> None:
        from accordant.modelcheck.bmc.symbolic_unrolling import SymbolicUnrolling

        unrolling = self.unrolling = SymbolicUnrolling(model, scope, start == "initial", deadline)
        unrolling.circuit.require([unrolling.rigid.closed(fact)] for fact in facts)
        self.solve, self.holds = unrolling.circuit.solve, unrolling.first.closed
        if start == "step":
            unrolling.layer(0)

    def violation(self, obligation: Obligation, goal: Term) -> list[Literal]:
        """Return the literals that say that the action is taken and the goal fails."""
        if obligation.action is None:
            return [-self.holds(goal)]
        layer, preserved = self.unrolling.layer(0), obligation.kind == "preserved"
        fails = -layer.after.closed(goal) if preserved else layer.fails(obligation.name)
        return [layer.fires[obligation.action.name], fails]

    def minimised(
        self, obligation: Obligation, assumptions: Sequence[Literal], deadline: Deadline
    ) -> tuple[Structure, Step | None]:
        """Return a state that is near the initial one and has small integers, and its step."""
        from accordant.modelcheck.bmc.symbolic_clocks import round_clocks

        unrolling, kept = self.unrolling, list(assumptions)
        first, layers = unrolling.first, [unrolling.layer(0)] if obligation.action else []
        unrolling.deadline = deadline
        with suppress(OutOfTime):
            if layers:
                initial = unrolling.rigid.initial()
                wishes = [
                    first.same(symbol.result, cell, initial.cell(symbol, row))
                    for symbol in first.model.symbols
                    if symbol.mutable
                    for row, cell in first.free_cells(symbol).items()
                ]
                unrolling.circuit.prefer(kept, wishes, deadline)
            round_clocks(unrolling, layers, kept, deadline)
            arguments = [unknown for layer in layers for unknown in layer.unknowns()]
            unrolling.circuit.shrink(kept, (*arguments, *first.unknowns), deadline)
        return first.solution(), layers[0].step() if layers else None
