"""Counterexamples to induction: a small state from which one step breaks a property.

An obligation is asked in the instances of `modelcheck.small_instance`: all hypotheses hold before,
the action is taken, and the goal fails after. Integers are unbounded there, and sums and lists
exact, unlike in the prover's abstraction. Quorums are real sets of nodes; in the last instances
they are abstract, and only the proved facts hold. The evaluators check a result before it is
returned. All limits count work, so the result does not depend on the machine.
"""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from copy import copy
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import groupby
from typing import Final

from msgspec import structs

from accordant.deadline import Deadline, OutOfTime, allowance
from accordant.finite.domains import (
    Structure,
    Value,
    has_computed_values,
    is_keyed,
    values_inside,
    without_elements,
)
from accordant.finite.reference import evaluate
from accordant.finite.steps import initial_structure, machine
from accordant.model.formulas.tags import padding_invariants
from accordant.model.sorts import SetSort
from accordant.model.system import Axiom, Model, Property
from accordant.model.term import BOOL, TRUE, Sort, Term, conjunction
from accordant.prove.obligations.generation import uses_sums
from accordant.searches import (
    Query,
    ReplayError,
    Scope,
    StepQueries,
    claim_needs,
    confirm,
    confirm_initial,
    confirm_step,
    induction_instances,
    is_initial,
    small_instance,
    spare_sorts,
    take,
    uneven_scopes,
)
from accordant.stopwatch import timed
from accordant.verdict import Counterexample, Obligation, Step

GLANCE: Final = 0.12
QUERY_WORK: Final = 1.0
"""The work for one query of the small instance, before E-matching and after it has failed. A step
is found soon, and only showing that there is none takes long."""

GROUNDING: Final = 20.0
"""The work for stating a query's formulas in an instance, which later queries share."""

_TIDYING: Final = 2.0
"""The work for bringing the state before a step near the initial one."""

type Size = tuple[Scope, int]
"""The sizes of an instance, and the number of rows in its large tables."""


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

    def __init__(self, context: Context) -> None:
        self.context = context
        self._instances: dict[Size, StepQueries] = {}

    def assuming(self, hypothesis: Property) -> CounterexampleFinder:
        """Return a finder with one more hypothesis, which shares the instances of this one."""
        other = copy(self)
        model = self.context.model
        model = structs.replace(model, properties=(*model.properties, hypothesis))
        other.context = Context(model, (*self.context.hypotheses, hypothesis), self.context.facts)
        return other

    def with_hypotheses(self, hypotheses: tuple[Property, ...]) -> CounterexampleFinder:
        """Return a finder with other hypotheses, which shares the instances of this one."""
        other = copy(self)
        other.context = replace(self.context, hypotheses=hypotheses)
        return other

    @cached_property
    def small(self) -> Size | None:
        """The instance that is asked first, unless the spec's assumptions allow only large ones."""
        return small_instance(self.context.model)

    def sizes(self) -> Iterator[Size]:
        """Yield all usual instances, the smallest first."""
        model = self.context.model
        yield from dict.fromkeys(induction_instances(model, uses_sums(model)))

    def instance(self, size: Size, deadline: Deadline) -> StepQueries:
        """Return an instance. Raises `OutOfTime`."""
        if size not in self._instances:
            facts = (fact.formula for fact in self.context.facts)
            self._instances[size] = StepQueries(self.context.model, facts, *size, deadline)
        return self._instances[size]

    def failing(
        self, obligations: Iterable[Obligation], work: float = QUERY_WORK
    ) -> Iterator[Obligation]:
        """Yield those that fail in the small instance. Their steps are not checked: only hints."""
        if self.small is None:
            return
        stated = {claim.name for claim in self.context.model.properties}  # and no encoding's own
        own = (one for one in obligations if one.kind == "assertion" or one.name in stated)
        for _, group in groupby(own, lambda one: one.action and one.action.name):
            open_ = {one.name: one for one in group}
            while open_:
                query = self._query([*open_.values()])
                try:
                    with timed("failing steps"):
                        queries = self.instance(self.small, allowance(GROUNDING))
                        queries.read(query, allowance(GROUNDING))
                        broken, _ = queries.ask(query, allowance(work))
                except OutOfTime:
                    return
                yield from map(open_.pop, broken)
                if not broken:
                    break

    def find(
        self, obligation: Obligation, work: float = 10.0, sizes: Iterable[Size] | None = None
    ) -> Counterexample | None:
        """Return a small counterexample to `obligation`; None if none is found with so much work.

        Raises `ReplayError` if the evaluator does not agree with the solver.
        """
        deadline, query = allowance(work), self._query([obligation])
        with suppress(OutOfTime):
            for size in self.sizes() if sizes is None else sizes:
                if found := self.step(obligation, query, size, deadline):
                    return found
        return None

    def find_uneven(self, obligation: Obligation, work: float = 10.0) -> Counterexample | None:
        """Like `find`, in the `uneven_scopes` of a model without integers, lists or maps.

        An instance that takes more than a third of the work is skipped. Abstract quorums come last.
        """
        model, end = self.context.model, allowance(work)
        if has_computed_values(model):
            return None
        needs = claim_needs(model).get(obligation.name, {})
        kinds = {False: end.after_work(work * 2 / 3), True: end} if model.quorums else {False: end}
        for free_quorums, deadline in kinds.items():
            for scope in uneven_scopes(model, needs, free_quorums):
                if deadline.remaining <= 0:
                    break
                if found := self.find(obligation, min(work / 3, deadline.work_left), [(scope, 4)]):
                    return found
                self._instances.pop((scope, 4), None)  # too many to keep
        return None

    def step(
        self, obligation: Obligation, query: Query, size: Size, deadline: Deadline
    ) -> Counterexample | None:
        """Return the counterexample in one instance, made small and checked. Raises `OutOfTime`.

        The query may assume more than the context, and the evaluators do not check that.
        """
        model, scope = self.context.model, size[0]
        with timed("failing steps"):
            if (
                solved := self.instance(size, deadline).smallest(query, deadline, _TIDYING)
            ) is None:
                return None
            found = replayed(model, obligation, *solved)
            if found is None or not refutes(self.context, obligation, found):
                # The evaluator counts values, and may know of larger quorums than such a state has.
                if scope.free_quorums and any(quorum.met is not None for quorum in model.quorums):
                    return None
                raise ReplayError(f"a counterexample to {obligation.name} does not replay")
            found = self._with_fewer_values(obligation, found)
            found = structs.replace(found, real=not scope.free_quorums)
            return confirmed_counterexample(self.context, obligation, found)

    def confirms(self, obligation: Obligation, found: Counterexample) -> bool:
        """Whether a counterexample under other hypotheses is one here, by both evaluators."""
        if is_one := refutes(self.context, obligation, found):
            confirmed_counterexample(self.context, obligation, found)
        return is_one

    def independent(self, names: Iterable[str], work: float = 5.0) -> frozenset[str]:
        """Return those of the properties that a small state breaks in which all others hold."""
        deadline, missing = allowance(work), dict.fromkeys(names)
        asked = frozenset(missing)
        formulas = {claim.name: claim.formula for claim in self.context.model.properties}
        with suppress(OutOfTime):
            for size in self.sizes():
                for name in [*missing]:
                    others = (formula for other, formula in formulas.items() if other != name)
                    if self.instance(size, deadline).can_fail(formulas[name], others, deadline):
                        del missing[name]
        return asked.difference(missing)

    def _query(self, obligations: Sequence[Obligation]) -> Query:
        goals = {one.name: goal_of(self.context.model, one) for one in obligations}
        hypotheses: dict[str, Term] = {}
        for one in self.context.hypotheses:  # likely lemmas have no names of their own
            hypotheses[one.name] = conjunction((hypotheses.get(one.name, TRUE), one.formula))
        return Query(obligations[0].action, goals, hypotheses, uses_assertions=False)

    def _with_fewer_values(self, obligation: Obligation, found: Counterexample) -> Counterexample:
        """Remove the nodes and values that occur nowhere, as long as it stays a counterexample."""
        model, used = self.context.model, {*_stored(self.context.model, found)}
        sets = (declared.sort for declared in model.sorts_of(SetSort))
        for sort in sorted(spare_sorts(model).union(model.orders, sets), key=str):
            values = found.before.carriers[sort]
            for value in reversed(values[1:] if sort in model.orders else values):
                smaller = None
                if (sort, value) not in used and len(found.before.carriers[sort]) > 1:
                    before = without_elements(found.before, sort, [value])
                    smaller = replayed(model, obligation, before, found.step)
                if smaller is not None and refutes(self.context, obligation, smaller):
                    found = smaller
                elif sort in model.counters:  # a counter has no gaps
                    break
        return found


def _stored(model: Model, found: Counterexample) -> Iterator[tuple[Sort, Value]]:
    """Yield the values in a step, and in the variables before it, except in their initial rows."""
    before = found.before
    initial = initial_structure(model, before).relations
    arguments = found.step.arguments if found.step else {}
    values = [(parameter.sort, value) for parameter, value in arguments.items()]
    for symbol, rows in before.relations.items():
        own = (row for row in rows if symbol.mutable and row not in initial[symbol])
        values += (pair for row in own for pair in zip(symbol.arguments, row, strict=True))
    for symbol, table in before.functions.items():
        values += ((symbol.result, value) for value in table.values() if symbol.mutable)
    for pair in values:
        yield from values_inside(before.carriers, *pair)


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
