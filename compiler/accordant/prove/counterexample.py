"""Counterexamples to induction: a small state from which one step breaks a property.

An obligation that is not proved is asked again in the finite instances of `induction_scopes`: all
hypotheses hold before, the action is taken, and the goal fails after. The first instance with a
solution is made smaller sort by sort, and then its state is brought near the initial one. Quorums
are real sets of nodes; in the last instances they are abstract, and only the proved facts hold.

An instance is grounded once, and obligations are told apart by the solver's assumptions. The solver
is CaDiCaL, or Z3 for a model with integers, lists or maps. There integers are unbounded and sums
exact, unlike in the prover's abstraction. The evaluators check a result before it is returned.
All limits count work, so the result does not depend on the machine.
"""

import typing
from collections.abc import Iterable, Iterator, Sequence, Set
from contextlib import suppress
from copy import copy
from dataclasses import dataclass, replace
from typing import NamedTuple

from msgspec import structs

from accordant.deadline import Deadline, OutOfTime, allowance
from accordant.finite.domains.integers import has_computed_values, is_keyed
from accordant.finite.evaluate import evaluate
from accordant.finite.steps.successors import machine
from accordant.finite.structure import Structure
from accordant.model.formulas.forms import transform
from accordant.model.formulas.tags import padding_invariants
from accordant.model.system import Action, Axiom, Model, Property
from accordant.model.term import BOOL, FALSE, INT, TRUE, Symbol, Term, conjunction, symbols_of
from accordant.prove.encoding.columns import Columns
from accordant.prove.hypotheses.relevance import Relevance, Relevant
from accordant.prove.obligations import uses_sums
from accordant.searches import (
    FALSE_LITERAL,
    Literal,
    ReplayError,
    Scope,
    State,
    Transition,
    claim_needs,
    confirm,
    confirm_initial,
    confirm_step,
    induction_scopes,
    is_initial,
    is_single,
    resized_scopes,
    take,
    uneven_scopes,
    uniform_scopes,
    with_parameters,
)
from accordant.verdict import Counterexample, Obligation, Step
lazy from accordant.searches import SymbolicUnrolling, round_clocks, with_free_parameters

type _Start = typing.Literal["initial", "step", "state"]
"""What an instance has: the initial state, any state and a step from it, or any state alone."""

_SMALLER_WORK = 5.0
"""The least work for minimizing. Without it, a counterexample that was found late would have all
that the solver happened to put there."""

_HURRIED_WORK = 0.15

_SHALLOW = 2
"""The most elements of a sort in a shallow search."""

_WIDE = 3
"""If a table has so many columns, Z3 gets all tables as `columns` writes them. A quantifier over
the rows of a relation would take every combination of the columns' values."""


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
    return all(machine(model).holds(formula, structure) for formula in formulas)


class CounterexampleFinder:
    """Finds small counterexamples for the obligations of one model.

    The instances are shared between calls, so the first call on a model costs the most.
    """

    def __init__(self, context: Context, *, is_hurried: bool = False) -> None:
        """One that `is_hurried` spends little on smaller instances once it has a step."""
        self.context = context
        self._integers = has_computed_values(context.model)
        self._sums = self._integers and uses_sums(context.model)
        is_wide = any(symbol.unique >= _WIDE for symbol in context.model.symbols)
        self._columns = Columns(context.model, every=True) if is_wide and self._integers else None
        self._instances: dict[tuple[Scope, _Start, str], _Grounded | _Symbolic] = {}
        self.is_shallow = False
        self._is_hurried = is_hurried

    def shallow(self) -> CounterexampleFinder:
        """Return a finder that shares the instances of this one, and skips the costly questions.

        With integers, an instance of three elements takes seconds to ground. That is too much for
        each of many obligations that are probably true.
        """
        other = copy(self)
        other.is_shallow = self._integers
        return other

    def assuming(self, hypothesis: Property) -> CounterexampleFinder:
        """Return a finder with one more hypothesis, which shares the instances of this one."""
        return self.with_hypotheses((*self.context.hypotheses, hypothesis))

    def with_hypotheses(self, hypotheses: tuple[Property, ...]) -> CounterexampleFinder:
        """Return a finder with other hypotheses, which shares the instances of this one."""
        other = copy(self)
        other.context = replace(self.context, hypotheses=hypotheses)
        return other

    def find(self, obligation: Obligation, seconds: float = 10.0) -> Counterexample | None:
        """Return a small counterexample to `obligation`; None if none is found with so much work.

        Raises `ReplayError` if the evaluator does not agree with the solver.
        """
        deadline = allowance(seconds)
        try:
            first = self._first(self._scopes(obligation), obligation, deadline)
        except OutOfTime:
            return None
        return None if first is None else self._finished(first, obligation, deadline)

    def confirms(self, obligation: Obligation, found: Counterexample) -> bool:
        """Whether a counterexample under other hypotheses is one here, by both evaluators."""
        if is_one := refutes(self.context, obligation, found):
            confirmed_counterexample(self.context, obligation, found)
        return is_one

    def has_counterexample(self, obligation: Obligation, work: float) -> bool:
        """Whether `find` would succeed. The state is neither minimised nor checked: only a hint."""
        model, deadline = self.context.model, allowance(work)
        try:
            first = self._first(self._scopes(obligation), obligation, deadline)
        except OutOfTime:
            return False
        if first is not None and _may_lack_quorums(model, first.scope):
            return self._finished(first, obligation, deadline) is not None
        return first is not None

    def find_uneven(self, obligation: Obligation, work: float = 10.0) -> Counterexample | None:
        """Like `find`, in the `uneven_scopes` of a model without integers, lists or maps.

        An instance that takes more than a third of the work is skipped. Abstract quorums come last.
        """
        if self._integers:
            return None
        model, end = self.context.model, allowance(work)
        needs = claim_needs(model).get(obligation.name, {})
        kinds = {False: end.after_work(work * 2 / 3), True: end} if model.quorums else {False: end}
        for free_quorums, deadline in kinds.items():
            for scope in uneven_scopes(model, needs, free_quorums):
                if deadline.remaining <= 0:
                    break
                with suppress(OutOfTime):
                    if first := self._first([scope], obligation, deadline.after_work(work / 3)):
                        return self._finished(first, obligation, allowance(work))
                self._instances.pop((scope, _start(obligation), ""), None)  # too many to keep
        return None

    def _scopes(self, obligation: Obligation) -> Iterator[Scope]:
        """Yield the instances to look in.

        Those in columns serve one action each, so it is costly to lower their sizes one by one.
        They begin with the least sizes in which the claim can be false.
        """
        model = self.context.model
        if self._columns is not None:
            needs = claim_needs(model, [obligation.name]).get(obligation.name, {})
            for scope in uniform_scopes(model, 1):
                sizes = tuple((name, max(size, needs.get(name, 1))) for name, size in scope.sizes)
                yield from with_parameters(model, sizes, free_quorums=False)
        for scope in induction_scopes(model, self._sums):
            if self.is_shallow and any(size > _SHALLOW for _, size in scope.sizes):
                return
            yield scope

    def _finished(
        self, first: _Solved, obligation: Obligation, deadline: Deadline
    ) -> Counterexample | None:
        """Return the counterexample in an instance, or in a smaller one, minimised and checked."""
        model = self.context.model
        half = deadline.after_work(deadline.work_left / 2)
        if self._is_hurried:
            half = half.after_work(_HURRIED_WORK)
        scope, instance, assumptions = self._smallest(first, obligation, half)
        left = allowance(max(_SMALLER_WORK, deadline.work_left))
        found = replayed(model, obligation, *instance.minimised(obligation, assumptions, left))
        if found is None:
            raise ReplayError(f"the step that breaks {obligation.name} is not enabled")
        if not refutes(self.context, obligation, found):
            if _may_lack_quorums(model, scope):
                return None
            raise ReplayError(f"a counterexample to {obligation.name} does not replay")
        found = structs.replace(found, real=not scope.free_quorums)
        return confirmed_counterexample(self.context, obligation, found)

    def independent(self, names: Iterable[str], work: float = 5.0) -> frozenset[str]:
        """Return those of the properties that a small state breaks in which all others hold."""
        deadline, model = allowance(work), self.context.model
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
    ) -> _Solved | None:
        """Return the first of the scopes that has a counterexample."""
        hypotheses = self.context.hypotheses if obligation.action else ()
        goal = goal_of(self.context.model, obligation)
        unsent = _unrelated_messages(self.context.model, obligation) if self.is_shallow else []
        unused: frozenset[Symbol] = frozenset()
        if self._integers and obligation.action is not None:
            # Z3 is slow on hundreds of grounded lemmas, and on minimising all of their variables.
            relevant = _relevant(self.context, obligation.action, goal)
            hypotheses = tuple(p for p in hypotheses if p.name in relevant.names)
            unused = relevant.unused
        formulas = [_without_rows(p.formula, unsent) for p in hypotheses]
        for scope in scopes:
            instance = self._instance(scope, _start(obligation), deadline, obligation.action)
            given = [*map(instance.holds, formulas)]
            if isinstance(instance, _Symbolic):
                given.append(instance.are_initial(unused.union(unsent)))
            given += instance.violation(obligation, goal)
            if instance.solve(given, deadline):
                return _Solved(scope, instance, given)
        return None

    def _smallest(self, best: _Solved, obligation: Obligation, deadline: Deadline) -> _Solved:
        """Lower the sizes sort by sort as long as there is a counterexample, and work left."""
        model, before = self.context.model, None
        needs = claim_needs(model, [obligation.name]).get(obligation.name, {})
        with suppress(OutOfTime):
            while best.scope != before:
                before = best.scope
                for name, size in before.sizes:
                    if size > needs.get(name, 1) and not is_single(model, name):
                        smaller = resized_scopes(model, best.scope, name, size - 1)
                        best = self._first(smaller, obligation, deadline) or best
        return best

    def _instance(
        self, scope: Scope, start: _Start, deadline: Deadline, action: Action | None = None
    ) -> _Grounded | _Symbolic:
        model = self.context.model
        facts = [fact.formula for fact in self.context.facts if scope.free_quorums]
        if self._integers:
            scope = with_free_parameters(model, scope)
        only = None if self._columns is None else action
        key = scope, start, "" if only is None else only.name
        if key not in self._instances:
            # Each has a Z3 context of many megabytes, so only those of one action are kept.
            for other in [other for other in self._instances if other[2] not in ("", key[2])]:
                del self._instances[other]
            if (columns := self._columns) is not None:
                self._instances[key] = _InColumns(columns, scope, start, facts, deadline, only)
            elif self._integers:
                self._instances[key] = _Symbolic(model, scope, start, facts, deadline, only)
            else:
                self._instances[key] = _Grounded(model, scope, start, facts, deadline)
        instance = self._instances[key]
        if isinstance(instance, _Symbolic):
            instance.unrolling.deadline = deadline  # it grounds each formula when that is read
        return instance


class _Solved(NamedTuple):
    """An instance whose last solution, under the `assumptions`, is a counterexample."""

    scope: Scope
    instance: _Grounded | _Symbolic
    assumptions: list[Literal]


def _relevant(context: Context, action: Action, goal: Term) -> Relevant:
    """Return the hypotheses that can matter to whether a step breaks a claim."""
    formulas: dict[str, Term] = {}
    for one in (*context.hypotheses, *padding_invariants(context.model)):
        formulas[one.name] = conjunction((formulas.get(one.name, TRUE), one.formula))
    claimed = symbols_of(goal)
    parts = [action.guard, *(content.formula for content in action.contents)]
    parts += (update.value for update in action.updates if update.symbol in claimed)
    read = claimed.union(*map(symbols_of, parts))
    facts = (fact.formula for fact in context.facts)
    return Relevance(context.model, formulas, facts).among(formulas, read)


def _unrelated_messages(model: Model, obligation: Obligation) -> list[Symbol]:
    """Return the messages with several integers that neither a step nor its claim reads.

    An invariant about Raft's `AppendEntries` is grounded for all combinations of these integers,
    which takes longer than all other invariants together. It is trivial if none has been sent.
    """
    if obligation.action is None:
        return []
    read = symbols_of(obligation.action.guard) | symbols_of(goal_of(model, obligation))
    sent = (symbol for symbol in model.symbols if symbol.kind == "sent" and symbol not in read)
    return [symbol for symbol in sent if symbol.arguments.count(INT) > 1]


def _without_rows(formula: Term, empty: Sequence[Symbol]) -> Term:
    """Return what a formula says if some relations are empty."""
    if not empty:
        return formula
    return transform(formula, lambda atom: FALSE if atom.symbol in empty else atom)


def _may_lack_quorums(model: Model, scope: Scope) -> bool:
    """Whether the evaluator, which counts values, may know of larger quorums than a state has."""
    return scope.free_quorums and any(quorum.met is not None for quorum in model.quorums)


def _start(obligation: Obligation) -> _Start:
    return "initial" if obligation.action is None else "step"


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
    """An instance in the SAT solver."""

    def __init__(
        self, model: Model, scope: Scope, start: _Start, facts: Sequence[Term], deadline: Deadline
    ) -> None:
        state = Transition(model, scope, deadline) if start == "step" else State(model, scope)
        self._state, self.solve, self.holds = state, state.circuit.solve, state.before.closed
        # A state that is shown has no gaps in its counters.
        successors = (state.before.relations[symbol] for symbol in model.counters.values())
        given = [x for table in successors for x in table.values() if x != FALSE_LITERAL]
        given += map(self.holds, facts)
        if start == "initial":
            given.append(state.is_initial())
        state.circuit.require([*state.clauses, *([literal] for literal in given)])

    def violation(self, obligation: Obligation, goal: Term) -> list[Literal]:
        """Return the literals that say that the action is taken and the goal fails."""
        step, action = self._state, obligation.action
        if action is None:
            return [-self.holds(goal)]
        assert isinstance(step, Transition)
        if obligation.kind == "preserved":
            return [step.takes(action), -step.after.closed(goal)]
        return [step.takes(action), step.fails(action, [obligation.name])]

    def minimised(
        self, obligation: Obligation, assumptions: Sequence[Literal], deadline: Deadline
    ) -> tuple[Structure, Step | None]:
        """Return the state and step of the last solution, with as little in it as is needed.

        Greedy: each true row is made false, and each value initial, if there still is a
        counterexample then. At the deadline what is reached so far is returned.
        """
        state, circuit = self._state, self._state.circuit
        if not isinstance(state, Transition):
            return state.structure(circuit.assignment.true), None
        with suppress(OutOfTime):
            circuit.prefer(list(assumptions), list(self._wishes()), deadline)
        return state.structure(circuit.assignment.true), state.step(circuit.assignment.true)

    def _wishes(self) -> Iterator[Literal]:
        """Yield what would make the state before the step smaller, in the order of the symbols."""
        ground, model = self._state.before, self._state.model
        initial = {update.symbol: update for update in model.initial}
        for symbol in (symbol for symbol in model.symbols if symbol.mutable):
            if symbol.result == BOOL:
                yield from (-literal for literal in ground.relations[symbol].values())
                continue
            value = ground.expression(initial[symbol].value)
            for row, choice in ground.functions[symbol].items():
                assert not isinstance(choice, int)
                for formal, place in zip(initial[symbol].formals, row, strict=True):
                    ground.bind(formal, place)
                first = value()
                yield from (literal for place, literal in choice if place == first)


class _Symbolic:
    """An instance in Z3, with the methods of `_Grounded`. Its step may have `only` one action."""

    def __init__(
        self,
        model: Model,
        scope: Scope,
        start: _Start,
        facts: Sequence[Term],
        deadline: Deadline,
        only: Action | None,
    ) -> None:
        unrolling = self.unrolling = SymbolicUnrolling(model, scope, start == "initial", deadline)
        unrolling.circuit.require([unrolling.rigid.closed(fact)] for fact in facts)
        self.solve = unrolling.circuit.solve
        if only is not None:
            unrolling.follow([only])
        elif start == "step":
            unrolling.layer(0)

    def holds(self, formula: Term) -> Literal:
        """Return the literal that a formula holds in the first state."""
        return self.unrolling.first.closed(formula)

    def are_initial(self, symbols: Set[Symbol]) -> Literal:
        """Return the literal that some variables have their initial values."""
        return self.unrolling.circuit.conjunction(self._initial_cells(symbols))

    def _initial_cells(self, symbols: Set[Symbol]) -> Iterator[Literal]:
        first = self.unrolling.first
        initial = self.unrolling.rigid.initial()
        for symbol in first.model.symbols:
            if symbol.mutable and symbol in symbols:
                for row, cell in first.free_cells(symbol).items():
                    yield first.same(symbol.result, cell, initial.cell(symbol, row))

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
        unrolling, kept = self.unrolling, list(assumptions)
        first, layers = unrolling.first, [unrolling.layer(0)] if obligation.action else []
        unrolling.deadline = deadline
        with suppress(OutOfTime):
            circuit = unrolling.circuit
            arguments = [unknown for layer in layers for unknown in layer.unknowns()]
            if layers:
                # A negative amount is mostly impossible, and distracts from the missing lemma.
                signs = [circuit.at_most(circuit.number(0), one) for one in first.unknowns]
                wishes = [*self._initial_cells({*first.model.symbols})]
                circuit.prefer(kept, [circuit.conjunction(signs), *wishes], deadline)
            round_clocks(unrolling, layers, kept, deadline)
            circuit.shrink(kept, (*arguments, *first.unknowns), deadline)
        return first.solution(), layers[0].step() if layers else None


class _InColumns(_Symbolic):
    """An instance of the model that `columns` makes. Formulas and states are of the given one."""

    def __init__(
        self,
        columns: Columns,
        scope: Scope,
        start: _Start,
        facts: Sequence[Term],
        deadline: Deadline,
        only: Action | None,
    ) -> None:
        model = columns.model
        rewritten = next((a for a in model.actions if only and a.name == only.name), None)
        super().__init__(model, scope, start, facts, deadline, rewritten)
        self._columns = columns
        shapes = [invariant.formula for invariant in padding_invariants(model)]
        shapes += (formula for _, formula in (model.clocks.invariants() if model.clocks else ()))
        of_tables = (one for one in shapes if not columns.tables.keys().isdisjoint(symbols_of(one)))
        self.unrolling.circuit.require([self.holds(formula)] for formula in of_tables)

    def holds(self, formula: Term) -> Literal:
        return super().holds(self._columns.term(formula))

    def are_initial(self, symbols: Set[Symbol]) -> Literal:
        tables = self._columns.tables
        return super().are_initial({tables[s].has if s in tables else s for s in symbols})

    def violation(self, obligation: Obligation, goal: Term) -> list[Literal]:
        return super().violation(obligation, self._columns.term(goal))

    def minimised(
        self, obligation: Obligation, assumptions: Sequence[Literal], deadline: Deadline
    ) -> tuple[Structure, Step | None]:
        state, step = super().minimised(obligation, assumptions, deadline)
        if step is not None and obligation.action is not None:
            step = Step(obligation.action, step.arguments)
        return self._columns.restored(state), step
