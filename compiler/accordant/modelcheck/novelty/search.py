"""The novelty search of a model: many short searches, each with its own instance, rates and views.

Only the numbers of nodes and of opaque values are chosen. Integers, lists and links can be large,
and an ordered sort gets more values once a search has used its last one. Most depends on the random
choices of a search, so many short ones beat a long one. Often a search begins with some points of
the one before, so that a rare state of one view is varied in another. Others begin at a rare step.

It is a heuristic. An execution counts only after it has been replayed in the model, and no verdict
depends on what it does not find. Limits count work, so the seed determines the result.

Needed by benchmarks/broken/wraft_term_falls.accord.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property, partial
from itertools import count, islice
from random import Random
from typing import Final, NamedTuple

from msgspec.structs import replace

from accordant.deadline import Deadline, OutOfTime, allowance, meter, spend
from accordant.finite.steps.priority import HandlerPriority
from accordant.model.claims import supporting_claims
from accordant.model.system import Model, Ticked
from accordant.model.term import Symbol
from accordant.modelcheck.handlers import handlers
from accordant.modelcheck.instances.enumeration import novelty_scopes
from accordant.modelcheck.instances.needs import Needs, claim_needs, meets
from accordant.modelcheck.instances.scope import Scope
from accordant.modelcheck.novelty.archive import Archive
from accordant.modelcheck.novelty.executions import execution, is_certain, shortest
from accordant.modelcheck.novelty.instances import Instance, initial_states, with_drawn_constants
from accordant.modelcheck.novelty.rare_steps import RareSteps
from accordant.modelcheck.novelty.stepper import Point, Stepper
from accordant.modelcheck.shortening import shortened
from accordant.modelcheck.untimed import Retiming, claims, retimed, untimed
from accordant.verdict import DeepBound, Reachable, Trace

_LEAST, _LENGTHS = 150, (1000, 1000, 1000, 3000, 3000, 9000)
"""The steps of the first searches, and those of a later one at most."""

_PATIENCE: Final = 200
"""A search ends after so many steps without a novel state, and a tenth of its steps."""

_INHERITS: Final = 0.6
"""The probability that a search begins with points of the one before."""

_AT_RARE, _BEFORE_RARE = 0.7, 2000
"""The share of the searches that begin at a rare step, once so many steps have shown which are."""

_RARE_LENGTHS, _LEADING = (150, 300, 300, 900), (1, 2, 6, 16)
"""The steps of such a search, and how many of the last points of the path it begins with."""

_INVARIANTS: Final = 4
"""One of so many searches also checks the invariants, which are there for other claims."""

_DOUBTS: Final = 3
"""After so many violations that only the end of an instance causes, a claim is dropped there."""

_MOST_VALUES: Final = 40
"""The size to which an ordered sort may grow; each value makes steps slower."""

_EXHAUSTED: Final = 24
"""An instance is exhausted once so many more searches have run out of novel states."""

_NEW_ACTIONS: Final = 4, 50_000
"""If step n was the last to take a new action, none is expected after so many times n, and more."""

_LESS: Final = 0.6
"""The factor on the work of each instance after the first three."""

_LATER: Final = 0.04
"""The work by which an instance begins later than the next smaller one."""

_FREE: Final = 0.4, 0.1
_EARLY = 5000
"""The share of the searches that take long walks without limits, in the first steps and later."""

_FEW_WALKS: Final = 10
"""So many walks look for actions even if no time is left, since the prover would take longer."""

_SEARCH: Final = 5e-4
"""The work of beginning a search."""


class Script(NamedTuple):
    """What a model that prescribes its steps has: the variable with its next `line`, and the
    `priority` of its actions, several of which stand for one handler."""

    line: Symbol
    priority: HandlerPriority


class NoveltySearch:
    """The search of one model. Each question continues where the last one has stopped.

    `work`, `steps`: so far. `instances`: for each violated claim, the instance of its execution.
    `invariants`: the claims that only support others.
    """

    def __init__(
        self,
        model: Model,
        hints: Iterable[Needs] = (),
        seed: int = 0,
        sizes: Mapping[str, int] = {},
        instances: Sequence[Instance] | None = None,
        script: Script | None = None,
    ) -> None:
        """`hints`: sizes that a bug may need. `sizes`: fixed ones. `instances`: other ones."""
        self.model = model
        self.work, self.steps, self._depth, self._number = 0.0, 0, 0, 0
        self.instances: dict[str, Scope] = {}
        self.invariants = supporting_claims(model)
        self._hints, self._sizes, self._given = tuple(hints), sizes, instances
        self._rng = Random(seed)
        self._asked: Collection[str] = ()
        self._walks: Iterator[tuple[Instance, Point] | None] = iter(())
        self._grown: set[Scope] = set()
        self._script = script

    @cached_property
    def _stepper(self) -> Stepper:
        """Where only timers depend on time, it takes no ticks; `retimed` puts them back."""
        if self._script is not None:
            return Stepper(self.model, self._rng, self._script.priority)
        return Stepper(untimed(self.model, claims(self.model)) or self.model, self._rng)

    @cached_property
    def _rare(self) -> RareSteps:
        return RareSteps(self._stepper)

    @cached_property
    def _instances(self) -> list[Instance]:
        if self._given is not None:
            return [*self._given]
        needs = claim_needs(self.model)
        own = [need for name, need in needs.items() if name not in self.invariants]
        scopes = novelty_scopes(self.model, own or [*needs.values()], self._sizes)
        found = [
            Instance(scope, _LESS ** max(0, number - 2)) for number, scope in enumerate(scopes)
        ]
        for rank, instance in enumerate(sorted(found, key=lambda one: one.scope.total)):
            instance.work = _LATER * rank * instance.weight
        for hint in (*self._hints, *needs.values()):
            self._meet(found, hint)
        return found

    def take_hints(self, hints: Iterable[Needs]) -> None:
        """Also search with the sizes of failing steps that were found after this search began."""
        for hint in hints:
            self._meet(self._instances, hint)

    def _meet(self, instances: list[Instance], needs: Needs) -> None:
        """Add an instance with some sizes, unless there is one."""
        needs = {name: size for name, size in needs.items() if name not in self._sizes}
        if not any(meets(one.scope, needs) for one in instances):
            scopes = islice(novelty_scopes(self.model, [needs], self._sizes), 1)
            instances += (Instance(scope, 0.5) for scope in scopes)

    @property
    def has_begun(self) -> bool:
        """Whether it has had a turn."""
        return self._number > 0

    @property
    def taken(self) -> set[str]:
        """The names of the actions that have been seen enabled."""
        if not self._number:
            return set()
        searched = {action.name for action in self._stepper.model.actions}
        ticks = (a.name for a in self.model.actions if isinstance(a.trigger, Ticked))
        return self._stepper.taken.union(name for name in ticks if name not in searched)

    @property
    def is_unbounded(self) -> bool:
        """Whether executions have used up the ordered values of an instance."""
        return bool(self._grown)

    @property
    def idle(self) -> bool:
        """Whether it seems to have seen all kinds of states of its instances."""
        return bool(self._number) and all(one.exhausted >= _EXHAUSTED for one in self._instances)

    @property
    def bound(self) -> DeepBound | None:
        """How far it has looked, if it has begun."""
        begun = [one for one in self._instances if one.start is not None] if self._number else []
        if not begun:
            return None
        stepped = [one for one in begun if one.steps] or begun  # no guard may have held
        searched = sorted((one.scope for one in stepped), key=lambda s: -s.total)
        positions = self.model.positions
        scopes = (s if positions is None else s.without(positions.name) for s in searched)
        sizes = dict.fromkeys(scope.describe(self.model) for scope in scopes)
        own, taken = handlers(self.model), self.taken
        unreached = tuple(name for name, action in own.items() if action.name not in taken)
        return DeepBound(
            tuple(sizes), self.steps, self._depth, unreached, (*self._stepper.outputs,)
        )

    # --- questions ----------------------------------------------------------------------------

    def violations(self, names: Collection[str] | None, work: float) -> Iterator[Reachable]:
        """Yield an execution for each of some claims, or of all, that is found to be violated.

        No single step can be removed from it. Raises `ReplayError`.
        """
        deadline = allowance(work)
        left = list(claim_needs(self.model) if names is None else names)
        while left and (found := self.execution(left, deadline.work_left)) is not None:
            scope, (name, trace) = found[0], (found[1].name, found[1].trace)
            left.remove(name)
            self.instances[name], shorter = shortened(self.model, scope, trace, name)
            yield shorter

    def violation(self, name: str | None, work: float) -> Reachable | None:
        """Return such an execution for one claim, or for any if None."""
        return next(self.violations(None if name is None else (name,), work), None)

    def execution(self, names: Collection[str], work: float) -> tuple[Scope, Reachable] | None:
        """Return a violation of one of some claims with its instance, not fully shortened."""
        if (found := self._violating([*names], allowance(work))) is None:
            return None
        instance, point = found
        assert instance.start is not None
        assert point.broken is not None
        trace = execution(self._stepper, instance.start, shortest(self._stepper, point))
        trace = replace(trace, parameters=instance.scope.parameters)
        timed = Reachable(point.broken, trace)
        timed = timed if self._stepper.model is self.model else retimed(self.model, timed)
        return _scope_of(self.model, instance.scope, timed.trace), timed

    def actions(self, wanted: frozenset[str], work: float) -> frozenset[str]:
        """Return which of the `wanted` actions are taken before new ones become unlikely."""
        deadline, begun = allowance(work), self.steps
        missing, last = wanted - self.taken, 0
        for walks in count():
            is_late = walks >= _FEW_WALKS and deadline.remaining <= 0
            is_futile = self.steps - begun > _NEW_ACTIONS[0] * last + _NEW_ACTIONS[1]
            if not missing or is_late or is_futile or not self._walk((), deadline):
                break
            if not missing.isdisjoint(self._stepper.taken) or not last:
                missing, last = missing - self.taken, max(1, self.steps - begun)
        return wanted - missing

    # --- searches -----------------------------------------------------------------------------

    def _violating(self, names: Sequence[str], deadline: Deadline) -> tuple[Instance, Point] | None:
        while deadline.remaining > 0 and (result := self._walk(tuple(names), deadline)):
            if result is not True:
                return result
        return None

    def _walk(self, names: Sequence[str], deadline: Deadline) -> tuple[Instance, Point] | bool:
        """Take one walk. Return its violation, or else whether the search can continue."""
        before = meter().done
        try:
            found = next(self._walks, False) if names == self._asked else False
            if found is False:
                if (instance := self._next(names, deadline)) is None:
                    return False
                self._asked, self._walks = names, self._search(instance, names)
            return found or True
        except OutOfTime:
            return False
        finally:
            self.work += meter().done - before

    def _next(self, names: Sequence[str], deadline: Deadline) -> Instance | None:
        """Return the instance whose turn it is, if any has an initial state and an open claim."""
        for instance in sorted(self._instances, key=lambda one: one.due):
            if instance.starts is None:
                instance.starts = initial_states(self.model, instance.scope, deadline)
            if instance.starts and (not names or _open(instance, names)):
                return instance
            instance.exhausted = _EXHAUSTED
        return None

    def _search(
        self, instance: Instance, names: Sequence[str]
    ) -> Iterator[tuple[Instance, Point] | None]:
        """Run one search. It yields after each walk."""
        stepper, rng, before = self._stepper, self._rng, meter().done
        is_rare = self.steps > _BEFORE_RARE and not instance.exhausted and rng.random() < _AT_RARE
        rare = self._rare.chosen(rng) if is_rare else None
        instance = instance if rare is None else rare.instance
        names = _open(instance, names)
        if self._number % _INVARIANTS and self._number > 1:
            names = [name for name in names if name not in self.invariants] or names
        self._number += 1
        stepper.watch(names)
        first = self._first(instance)
        given = [*stepper.follow(first, instance.path)] if rare is None else []
        if rare is None:
            known = [first, *given, *instance.points]
            limit = min(rng.choice(_LENGTHS), max(_LEAST, self.steps // 4))
        else:
            instance.start, known = rare.start, rare.point.path()[-rng.choice(_LEADING) :]
            limit = rng.choice(_RARE_LENGTHS)
        assert instance.start is not None
        note = partial(self._rare.note, instance, instance.start)
        is_free = self._script is not None or rng.random() < _FREE[self.steps > _EARLY]
        line = self._script and self._script.line
        archive = Archive(stepper, known, names, rng, is_free, line, given)
        spend(_SEARCH)
        found = next((point for point in known if point.broken), None)
        while found is None and archive.steps < limit:
            counted = archive.steps
            found = archive.walk(note)
            self.steps += archive.steps - counted
            instance.steps += archive.steps - counted
            instance.work += meter().done - before
            self._depth = max(self._depth, archive.depth)
            if archive.stale > _PATIENCE + archive.steps // 10:
                break
            if found is None:
                yield None
            before = meter().done
        if rare is None:
            instance.exhausted = max(0, instance.exhausted + (1 if archive.steps < limit else -3))
        instance.points = archive.sample(archive.steps // 10)
        self._grow(instance)
        if found is not None and found.broken is not None:
            if is_certain(stepper, found):
                yield instance, found
            else:
                instance.doubts[found.broken] += 1

    def _first(self, instance: Instance) -> Point:
        """Choose the initial state of a search, its inputs and its clocks."""
        stepper, rng, starts = self._stepper, self._rng, instance.starts
        assert starts
        stepper.inputs.renew(instance.scope.parameters)
        if instance.start is None or rng.random() >= _INHERITS:
            # The first has most Byzantine nodes, but all its nodes have the same constants.
            is_first = not instance.steps or (self.model.byzantine and rng.random() < 0.5)
            start = starts[0] if is_first else rng.choice(starts)
            if instance.steps and self._given is None and rng.random() < 0.7:
                start = with_drawn_constants(self.model, start, stepper.inputs, rng)
            if stepper.model is not self.model:
                start = Retiming(stepper.model, start).states[0]
            instance.start, instance.points = start, ()
        if stepper.clocks is not None:
            stepper.clocks.renew(instance.start)
        return stepper.first(instance.start)

    def _grow(self, instance: Instance) -> None:
        """Add a larger instance if the first or a grown one has run out of ordered values."""
        scope = instance.scope
        if instance is not self._instances[0] and scope not in self._grown:
            return
        for point in instance.points:
            for sort, rank in (point.used or {}).items():
                size = instance.scope.size(sort.name)
                if rank == size - 1 and sort.name not in self._sizes and self._given is None:
                    scope = scope.resized(sort.name, max(size, min(2 * size, _MOST_VALUES)))
        if scope != instance.scope and not any(map(scope.is_within, self._grown)):
            self._grown.add(scope)
            weight = instance.weight / 3
            self._instances.append(Instance(scope, weight, work=instance.due * weight))


def _open(instance: Instance, names: Sequence[str]) -> list[str]:
    return [name for name in names if instance.doubts[name] < _DOUBTS]


def _scope_of(model: Model, scope: Scope, trace: Trace) -> Scope:
    if (positions := model.positions) is None:
        return scope
    return scope.resized(positions.name, len(trace.states[0].carriers[positions]))
