"""Houdini with candidates on demand: each one excludes a counterexample to induction (CTI).

Clauses about sets of tags, and about the messages that carry them, are too many to list. So an
obligation that fails is asked again in small instances with unbounded integers, and the cheapest
clause that excludes the answer becomes a candidate. If there is none, no invariant made of such
clauses excludes the state after the step either, and it joins the samples.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property, partial
from itertools import starmap

from accordant.deadline import Deadline
from accordant.finite.structure import Structure
from accordant.finite.successors import machine
from accordant.inference.clauses.cause import Cause
from accordant.inference.clauses.separation import COSTS, Separation
from accordant.inference.lemma import Lemma
from accordant.inference.numeric.houdini import FREE, MATCHING, Houdini
from accordant.inference.search.argument import price
from accordant.inference.search.cti import Claim
from accordant.model.sorts import IntegerSort, OpaqueSort, OrderedSort, SetSort
from accordant.model.system import Action, Assertion, Model, Property
from accordant.model.term import BOOL, INT, Implies, Quantified, Term, conjuncts, subterms
from accordant.modelcheck.bmc.sat import Literal
from accordant.modelcheck.bmc.symbolic_unrolling import (
    Layer,
    SymbolicUnrolling,
    with_free_parameters,
)
from accordant.modelcheck.replay import take
from accordant.modelcheck.scope import Scope, is_single, sized_sorts, with_parameters
from accordant.prove.attempts import Attempt
from accordant.prove.obligations import Task, uses_sums

_SIZES = (1, 2, 3)
"""The nodes of each role in the instances that CTIs come from."""

_MINED = 7
"""The cost of a clause that is as welcome as a mined candidate."""

_SMALL = 12
"""The integers of a CTI are within this of 0, if they can be."""

_STRATEGIES = (MATCHING, FREE)


def has_tagged_sets(model: Model) -> bool:
    """Whether sets hold numbers, such as tags or timestamps, and nothing is counted or timed."""
    members = {declaration.member for declaration in model.sorts_of(SetSort)}
    sets = (s for s in model.symbols if s in members or (s.kind == "variable" and s.result == BOOL))
    numbers = {INT} if model.sorts_of(IntegerSort) else {INT, *model.counters}
    tagged = any(not (numbers.isdisjoint(symbol.arguments) or symbol.unique) for symbol in sets)
    return tagged and model.clocks is None and not uses_sums(model)


def sends_tagged_sets(model: Model) -> bool:
    """Whether a model without integers sends sets of numbered things, and has no quorums.

    Small instances of it have too many such sets for the IC3-style search to sample well.
    """
    columns = (declaration.member.arguments for declaration in model.sorts_of(SetSort))
    tagged = any(
        len(sorts) > 2 and not model.counters.keys().isdisjoint(sorts) for sorts in columns
    )
    return tagged and not model.quorums


class Refinement(Houdini):
    """Proves the `wanted` claims from clauses, and from `mined` lemmas where these are simpler."""

    def __init__(
        self, model: Model, deadline: Deadline, separation: Separation, log: Callable[[str], None]
    ) -> None:
        super().__init__(model, deadline)
        self.mined: Sequence[Lemma] = ()
        self._model, self._separation, self._log = self._session.model, separation, log
        self._instances = [_Instance(self._model, scope, deadline) for scope in _scopes(model)]
        self._corollaries = {p for p in model.properties if has_universal_premise(p.formula)}
        self._compiled: dict[Lemma, Callable[[Structure], object]] = {}

    def _discharge(self, claim: Claim, task: Task, needed: Sequence[Claim]) -> bool:
        action = task.obligation.action
        if action is None:
            return super()._discharge(claim, task, needed)
        if isinstance(claim, Property) and claim in self._corollaries:
            if self._refine(claim, None, partial(self._follows, claim, task, needed)):
                return True
            self._corollaries.remove(claim)
        if self._prove(task, self._assumable(needed), _STRATEGIES[:1]):
            return True
        proved = self._refine(claim, action, partial(self._holds, task, needed))
        if proved is None:
            return super()._discharge(claim, task, needed) or self._insist(task, self._pool)
        return proved

    def _refine(
        self, claim: Claim, action: Action | None, prove: Callable[[Sequence[Attempt]], bool]
    ) -> bool | None:
        """Exclude CTIs until a proof succeeds or a CTI remains; None if neither happens.

        Without an action, a CTI is a state in which the lemmas hold and the claim does not.
        """
        for number, instance in enumerate(self._instances):
            # Beyond the first instance, a proof takes less time than finding that there is no CTI.
            while not prove(_STRATEGIES[:number]):
                self.deadline.check()
                # The pool lacks a lemma that says the same as a property.
                given = self._pool if action else self._assumable(self.hints)
                if (cause := instance.cti(claim, action, given)) is None:
                    break
                if not self._exclude(cause):
                    return False
            else:
                return True
        return None

    def _holds(self, task: Task, needed: Sequence[Claim], strategies: Sequence[Attempt]) -> bool:
        proved = self._prove(task, self._pool, strategies)
        if proved:
            self._shrink(task, needed)
        return proved

    def _follows(
        self, claim: Claim, task: Task, needed: Sequence[Claim], strategies: Sequence[Attempt]
    ) -> bool:
        return bool(strategies) and self._derive(claim, task, needed)

    def _attempts(
        self, task: Task, needed: Sequence[Claim], pool: Sequence[Claim]
    ) -> Iterator[tuple[Sequence[Claim], Sequence[Attempt]]]:
        if task.digest.endswith(" derived"):
            return iter(((self._assumable(needed), _STRATEGIES[:1]), (pool, _STRATEGIES)))
        return super()._attempts(task, needed, pool)

    def _exclude(self, cause: Cause) -> bool:
        """Add a lemma that excludes the state before a step; return whether there is one."""
        clauses = self._separation.against(cause, self.dropped)
        for cost, lemma in zip(COSTS, clauses, strict=True):
            if lemma is None and cost == _MINED:
                lemma = min(self._violated(self.mined, cause.before), key=price, default=None)
            if lemma is not None:
                self.hints.append(lemma)
                self._refill()
                self._log(f"{len(self.hints)} counterexamples to induction excluded")
                return True
        if cause.after is not None and not self._separation.gave_up:
            self._separation.states.insert(0, cause.after)
            self.dropped.update(dict.fromkeys([*self._violated(self.hints, cause.after)]))
        return False

    def _violated(self, lemmas: Iterable[Lemma], state: Structure) -> Iterator[Lemma]:
        for lemma in (lemma for lemma in lemmas if lemma not in self.dropped):
            if lemma not in self._compiled:
                self._compiled[lemma] = machine(self._model).compile(lemma.formula)
            if not self._compiled[lemma](state):
                yield lemma


def has_universal_premise(formula: Term) -> bool:
    """Whether a property speaks only of some states, such as those where two replicas agree.

    It says nothing of the state before the step that makes them agree, so the lemmas must imply it.
    """
    premises = (part.left for part in subterms(formula) if isinstance(part, Implies))
    parts = (part for premise in premises for part in conjuncts(premise))
    return any(isinstance(part, Quantified) and part.kind == "forall" for part in parts)


def _scopes(model: Model) -> Iterator[Scope]:
    def size(name: str, nodes: int) -> int:
        match model.sort(name):
            case OrderedSort():
                return nodes + 2
            case OpaqueSort() | SetSort():
                return min(nodes, 2)
            case _:
                return 1 if is_single(model, name) else nodes

    for nodes in _SIZES:
        sizes = tuple((name, size(name, nodes)) for name in sized_sorts(model))
        for scope in [*with_parameters(model, sizes)][:1]:
            yield with_free_parameters(model, scope)


class _Instance:
    """An arbitrary state of a small instance, and the steps from it."""

    def __init__(self, model: Model, scope: Scope, deadline: Deadline) -> None:
        self._model, self._scope, self._deadline = model, scope, deadline
        self._layers: dict[str, Layer] = {}
        self._before: dict[Term, Literal] = {}

    @cached_property
    def _unrolling(self) -> SymbolicUnrolling:
        return SymbolicUnrolling(self._model, self._scope, False, self._deadline)

    @cached_property
    def _small(self) -> Literal:
        circuit, unknowns = self._unrolling.circuit, self._unrolling.first.unknowns
        low, high = circuit.number(-_SMALL), circuit.number(_SMALL)
        pairs = (pair for one in unknowns for pair in ((low, one), (one, high)))
        return circuit.conjunction(starmap(circuit.at_most, pairs))

    def _holds(self, formula: Term) -> Literal:
        if formula not in self._before:
            self._before[formula] = self._unrolling.first.closed(formula)
        return self._before[formula]

    def cti(self, claim: Claim, action: Action | None, given: Iterable[Claim]) -> Cause | None:
        """Return why a step breaks a claim, or without an action why a state does."""
        first, circuit = self._unrolling.first, self._unrolling.circuit
        assumed = [self._holds(other.formula) for other in given]
        if action is None:
            assumed.append(-self._holds(claim.formula))
        else:
            if action.name not in self._layers:
                self._layers[action.name] = Layer(first, [action])
            layer = self._layers[action.name]
            assumed.append(layer.fires[action.name])
            if isinstance(claim, Assertion):
                assumed.append(layer.fails(claim.name))
            else:
                assumed += (-layer.fails(None), -layer.after.closed(claim.formula))
        if not circuit.solve(assumed, self._deadline):
            return None
        if any(abs(circuit.assignment[one]) > _SMALL for one in first.unknowns):
            circuit.solve([*assumed, self._small], self._deadline)  # else the solution stays
        before = first.solution()
        if action is None:
            return Cause(claim, before, None)
        step = layer.step()
        taken = step and take(self._model, before, step)
        return Cause(claim, before, taken) if taken else None
