"""Counterexamples to induction: a small state from which one step breaks a property.

The obligation that a prover could not discharge is asked again over small carriers, where a
state is total and a SAT solver answers at once: all hypotheses hold before, one instance of
the action is taken, and the goal fails after. Sizes grow until there is an answer, then are
lowered sort by sort; then facts that are not needed are dropped one by one, values of
variables going back to their initial ones. Quorums are real node sets; if there is no answer
with those, they are abstract ones of which only the proved facts are known.

Everything is grounded once a scope; obligations are told apart by assumptions. What is found
is checked by the evaluator before it is returned. With integers the solver is Z3: see
`integer_counterexample`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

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

if TYPE_CHECKING:
    from accordant.modelcheck.bmc.symbolic_unrolling import SymbolicUnrolling
    from accordant.prove.integer_counterexample import IntegerQuestion

_SMALLER_SECONDS = 5.0
"""So much time at least there is to leave out what a counterexample does not need. One that was
found late would else have all that the solver happened to put there."""


@dataclass(frozen=True, slots=True)
class Context:
    """What an obligation may lean on: `hypotheses` hold before a step, `facts` always."""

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

    The expansions are shared between calls, so the first call on a model costs the most.
    """

    def __init__(self, context: Context) -> None:
        self.context = context
        self._expansions: dict[Scope, Expansion] = {}
        self._steps: dict[Scope, Unrolling] = {}
        self._starts: dict[Scope, Unrolling] = {}
        self._states: dict[Scope, Unrolling] = {}
        self._integers = has_computed_values(context.model)
        self._counts = self._integers and uses_sums(context.model)
        self._symbolic: dict[tuple[Scope, bool], SymbolicUnrolling] = {}

    def find(self, obligation: Obligation, seconds: float = 10.0) -> Counterexample | None:
        """Return a small counterexample to `obligation`, or None if none was found in time.

        Raises `ReplayError` if the evaluator does not agree with the solver.
        """
        deadline = Deadline(seconds)
        try:
            scope = self._first_scope(obligation, deadline)
        except OutOfTime:
            return None
        if scope is None:
            return None
        scope = self._smallest_scope(scope, obligation, deadline.within(deadline.remaining / 2))
        again = Deadline(max(_SMALLER_SECONDS, seconds) if self._integers else None)
        try:  # Z3 can't be interrupted, so it always gets a limit
            question = self._question(scope, obligation, again)
            if not question.solve([], again):
                raise ReplayError("a satisfiable question became unsatisfiable")
        except OutOfTime:
            return None
        found = question.minimised(Deadline(max(_SMALLER_SECONDS, deadline.remaining)))
        if not refutes(self.context, obligation, found):
            if scope.free_quorums and any(q.met is not None for q in self.context.model.quorums):
                # The evaluator counts things: it knows of larger quorums that this state lacks.
                return None
            raise ReplayError(f"a counterexample to {obligation.name} does not replay")
        return confirmed_counterexample(
            self.context, obligation, structs.replace(found, real=not scope.free_quorums)
        )

    def independent(self, names: Iterable[str], seconds: float = 5.0) -> frozenset[str]:
        """Return those of the properties that a small state breaks in which all others hold."""
        deadline = Deadline(seconds)
        missing, found = list(names), set[str]()
        with suppress(OutOfTime):
            for scope in induction_scopes(self.context.model, self._counts):
                if not missing:
                    break
                holds, solve = self._properties(scope, deadline)
                for name in missing:
                    others = (literal for other, literal in holds.items() if other != name)
                    if solve([-holds[name], *others], deadline):
                        found.add(name)
                missing = [name for name in missing if name not in found]
        return frozenset(found)

    def _properties(
        self, scope: Scope, deadline: Deadline
    ) -> tuple[dict[str, Literal], Callable[[Sequence[Literal], Deadline], bool]]:
        """Return the literal of each property in an arbitrary state, and the solver for them."""
        properties = self.context.model.properties
        if self._integers:
            state = self._with_integers(scope, False, deadline).first
            return {p.name: state.closed(p.formula) for p in properties}, state.circuit.solve
        states = self._still(scope, deadline)
        holds = {p.name: states.literal(0, states.expansion.holds(p.formula)) for p in properties}
        return holds, states.solve

    def _question(
        self, scope: Scope, obligation: Obligation, deadline: Deadline
    ) -> _Question | IntegerQuestion:
        if not self._integers:
            return _Question(self, scope, obligation, deadline)
        from accordant.prove.integer_counterexample import IntegerQuestion

        unrolling = self._with_integers(scope, obligation.kind == "initial", deadline)
        goal = goal_of(self.context.model, obligation)
        return IntegerQuestion(unrolling, obligation, goal, self.context.hypotheses)

    def _with_integers(self, scope: Scope, initial: bool, deadline: Deadline) -> SymbolicUnrolling:
        """Return the unrolling of a model with integers, from the initial or any state (kept)."""
        from accordant.modelcheck.bmc import symbolic_unrolling  # loads Z3

        model = self.context.model
        scope = symbolic_unrolling.with_free_parameters(model, scope)
        unrolling = self._symbolic.get((scope, initial))
        if unrolling is None:
            unrolling = symbolic_unrolling.SymbolicUnrolling(model, scope, initial, deadline)
            facts = self.context.facts if scope.free_quorums else ()
            unrolling.circuit.require([unrolling.rigid.closed(fact.formula)] for fact in facts)
            self._symbolic[scope, initial] = unrolling
        unrolling.deadline = deadline
        return unrolling

    def _first_scope(self, obligation: Obligation, deadline: Deadline) -> Scope | None:
        for scope in induction_scopes(self.context.model, self._counts):
            if self._question(scope, obligation, deadline).solve([], deadline):
                return scope
        return None

    def _smallest_scope(self, scope: Scope, obligation: Obligation, deadline: Deadline) -> Scope:
        """Lower the sizes sort by sort as long as there is a counterexample, and time."""
        lowered = True
        with suppress(OutOfTime):
            while lowered:
                lowered = False
                for name, size in scope.sizes:
                    if size == 1 or is_single(self.context.model, name):
                        continue
                    for smaller in resized_scopes(self.context.model, scope, name, size - 1):
                        if self._question(smaller, obligation, deadline).solve([], deadline):
                            scope, lowered = smaller, True
                            break
        return scope

    def expansion(self, scope: Scope, deadline: Deadline | None = None) -> Expansion:
        """Return the expansion of a scope (kept)."""
        expansion = self._expansions.get(scope)
        if expansion is None:
            expansion = self._expand(self.context.model, scope, deadline)
            self._expansions[scope] = expansion
        return expansion

    def _expand(self, model: Model, scope: Scope, deadline: Deadline | None) -> Expansion:
        expansion = Expansion(model, scope, deadline)
        if scope.free_quorums:
            expansion.rigid.extend([[expansion.holds(f.formula)] for f in self.context.facts])
        return expansion

    def step(self, scope: Scope, deadline: Deadline | None = None) -> Unrolling:
        """Return one layer from any state, in which one node takes one step (kept)."""
        unrolling = self._steps.get(scope)
        if unrolling is None:
            expansion = self.expansion(scope, deadline)
            unrolling = Unrolling(expansion, from_initial=False)
            unrolling.grow()
            active = [unrolling.literal(0, literal) for literal in expansion.active.values()]
            if len(active) > 1:
                alone = CardEnc.atmost(
                    active, 1, top_id=unrolling.fresh(), encoding=EncType.seqcounter
                )
                unrolling.reserve(alone.nv)
                unrolling.solver.add(alone.clauses)
            self._steps[scope] = unrolling
        return unrolling

    def _still(self, scope: Scope, deadline: Deadline) -> Unrolling:
        """Return any state, without the steps from it, which are what takes long (kept)."""
        unrolling = self._states.get(scope)
        if unrolling is None:
            expansion = self._expand(
                structs.replace(self.context.model, actions=()), scope, deadline
            )
            unrolling = self._states[scope] = Unrolling(expansion, from_initial=False)
        return unrolling

    def start(self, scope: Scope, deadline: Deadline | None = None) -> Unrolling:
        """Return the initial state alone (kept)."""
        unrolling = self._starts.get(scope)
        if unrolling is None:
            unrolling = Unrolling(self.expansion(scope, deadline), from_initial=True)
            self._starts[scope] = unrolling
        return unrolling


class _Question:
    """One obligation in one scope."""

    def __init__(
        self,
        finder: CounterexampleFinder,
        scope: Scope,
        obligation: Obligation,
        deadline: Deadline | None = None,
    ) -> None:
        self._context = finder.context
        self._obligation = obligation
        self._expansion = finder.expansion(scope, deadline)
        circuit, expansion = self._expansion.circuit, self._expansion
        goal = goal_of(finder.context.model, obligation)
        if obligation.kind == "initial":
            self._unrolling = finder.start(scope, deadline)
            self._assumptions = [self._unrolling.literal(0, -expansion.holds(goal))]
            return
        assert obligation.action is not None
        self._unrolling = finder.step(scope, deadline)
        instances = [i for i in expansion.instances if i.action.name == obligation.action.name]
        self._assumptions = [
            self._unrolling.literal(0, expansion.holds(hypothesis.formula))
            for hypothesis in finder.context.hypotheses
        ]
        if obligation.kind == "preserved":
            taken = circuit.disjunction(instance.fire for instance in instances)
            self._assumptions.append(self._unrolling.literal(1, -expansion.holds(goal)))
        else:
            taken = circuit.disjunction(
                circuit.conjunction((i.fire, -i.assertions[obligation.name])) for i in instances
            )
        self._assumptions.append(self._unrolling.literal(0, taken))

    def solve(self, further: Sequence[Literal], deadline: Deadline) -> bool:
        """Return whether there is a counterexample in which `further` literals hold too."""
        return self._unrolling.solve([*self._assumptions, *further], deadline)

    def minimised(self, deadline: Deadline) -> Counterexample:
        """Return the counterexample of the last answer with as little in it as is needed.

        Greedy: each true row is made false, and each value initial, if there still is a
        counterexample then. At the deadline what is reached so far is returned.
        """
        best = self._read()
        if self._obligation.kind == "initial":
            return best
        model = self._unrolling.solver.model
        kept: list[Literal] = []
        waiting = [self._wishes()]
        with suppress(OutOfTime):
            while waiting:
                # If all can be had together, so can each after those before it.
                wishes = waiting.pop()
                if not model.issuperset(wishes):
                    if not self.solve([*kept, *wishes], deadline):
                        half = len(wishes) // 2
                        waiting += [part for part in (wishes[half:], wishes[:half]) if half]
                        continue
                    model = self._unrolling.solver.model
                    best = self._read()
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

    def _read(self) -> Counterexample:
        unrolling, model = self._unrolling, self._context.model
        before = unrolling.structure(0)
        if self._obligation.kind == "initial":
            return Counterexample(before, None, None)
        (instance,) = unrolling.fired(0)
        proposed = Step(instance.action, self._expansion.arguments(instance))
        taken = take(model, before, proposed)
        if taken is None:
            raise ReplayError(f"{instance.action.name} is not enabled in the evaluator")
        step, after = taken
        return Counterexample(before, step, None if self._obligation.kind == "assertion" else after)
