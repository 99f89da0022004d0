"""The search for violations on real values: short random walks from an archive of novel states.

Each turn draws its numbers of nodes and values; see `instances/drawn.py`. Integers, lists and links
can be large. The method is in `native/concrete`. This module shares the work among instances, and
decides when to compile. Until then, and without a compiler, it takes plain `walks` in Python.

It is a heuristic. An execution counts only after it has been replayed in the model, and no verdict
depends on what it does not find. Limits count work, so the seed determines the result.

Needed by benchmarks/broken/wraft_term_falls.accord.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from itertools import count, islice
from math import inf
from random import Random
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from accordant.deadline import Deadline, OutOfTime, allowance, meter, spend
from accordant.finite.domains import Structure
from accordant.finite.steps import HandlerPriority
from accordant.model.claims import assertions_of, supporting_claims
from accordant.model.system import Model, Ticked
from accordant.model.term import Symbol
from accordant.modelcheck.bugs.executions import (
    Found,
    execution,
    is_certain,
    step_to,
    with_fewer_steps,
)
from accordant.modelcheck.bugs.instances import Instance, initial_states, with_drawn_constants
from accordant.modelcheck.bugs.stepper import Stepper
from accordant.modelcheck.bugs.walks import FAULTS, walk
from accordant.modelcheck.executions import Retiming, claims, handlers, retimed, shortened, untimed
from accordant.modelcheck.instances import Draws, Needs, claim_needs
from accordant.modelcheck.sizes import Scope
from accordant.native import NoCompiler, TooLarge
from accordant.verdict import DeepBound, Reachable, Trace
lazy from accordant.modelcheck.bugs.compiled import CompiledSearch
lazy from accordant.modelcheck.bugs.description import Description
lazy from accordant.modelcheck.bugs.library import Library, libraries

_WALKS, _LENGTHS = 4, (15, 40, 100)
"""The walks of a turn in Python, and the most steps of one."""

_ALONE, _BESIDE, _WITHOUT = 0.03, 0.07, 8.0
"""The work of walks before the compiler starts, while it runs, and in all if there is none."""

_COMPILING, _PER_ACTION = 0.1, 0.01
"""The work of printing and compiling."""

_LEAST_OTHERS, _OTHERS = 0.1, 0.4
"""The work for finding a violation again: half that of the search, within these limits."""

_SMALLER: Final = 0.035
"""Of that, the work for each instance with fewer nodes."""

_SHORT, _TRIES = 4, 3
"""An execution of a greater `_length` is found again, until so many others have been no shorter."""

_PER_DRAW: Final = 0.02
"""A turn with more work than this is followed by more draws than one."""

_DRAWS: Final = 100
"""After so many draws, a further instance is unlikely to show anything new."""

_ENOUGH: Final = 300_000
"""Once the small instances are exhausted, the large ones get so many steps together."""

_CONSTANTS: Final = 0.2
"""The most work for the initial states of a large instance."""

_EXHAUSTED: Final = 300
"""An instance is exhausted once so many more searches have run out of novel states."""

_NEW_ACTIONS: Final = 4, 300_000
"""If step n was the last to take a new action, none is expected after so many times n, and more."""


_FEW_TURNS: Final = 3
"""So many turns look for actions even if no time is left, since the prover would take longer."""

_START: Final = 5e-4
"""The work of beginning a turn."""


class Script(NamedTuple):
    """What a model that prescribes its steps has: the variable with its next `line`, and the
    `priority` of its actions, several of which stand for one handler."""

    line: Symbol
    priority: HandlerPriority


class NoveltySearch:
    """The search of one model. Each question continues where the last one has stopped.

    `work`, `steps`: so far. `instances`: for each violated claim, the instance of its execution.
    `invariants`: the claims that only support others. `compiled`: once it runs in C. `obstacle`:
    why it cannot.
    """

    def __init__(
        self,
        model: Model,
        hints: Iterable[Needs] = (),
        seed: int = 0,
        sizes: Mapping[str, int] = {},
        instances: Sequence[Instance] | None = None,
        script: Script | None = None,
        *,
        draws_large: bool = True,
    ) -> None:
        """`hints`: sizes that a bug needs. `sizes`: fixed ones. `instances`: in place of draws."""
        self.model = model
        self.work, self._depth, self._turns = 0.0, 0, 0
        self.instances: dict[str, Scope] = {}
        self.invariants = supporting_claims(model)
        self.compiled: CompiledSearch | None = None
        self.obstacle: NoCompiler | None = None
        self.on_turn: Callable[[], object] = lambda: None
        self._hints, self._sizes, self._is_given = tuple(hints), sizes, instances is not None
        self._instances = [*(instances or ())]
        self._drawn: dict[Scope, Instance] = {}
        self._draw_count, self._draws_large = 0, draws_large
        self._rng = Random(seed)
        self._begun: set[Instance] = set()
        self._script = script

    @cached_property
    def stepper(self) -> Stepper:
        """Where only timers depend on time, it takes no ticks; `retimed` puts them back."""
        if self._script is not None:
            return Stepper(self.model, self._rng, self._script.priority)
        return Stepper(untimed(self.model, claims(self.model)) or self.model, self._rng)

    @cached_property
    def _draws(self) -> Draws:
        """No instance is too small for a claim to fail in it."""
        names = {claim.name for claim in (*self.model.properties, *assertions_of(self.model))}
        needs = claim_needs(self.model, names - self.invariants or names)
        return Draws(self.model, [*self._hints, *needs.values()], self._sizes)

    @property
    def has_begun(self) -> bool:
        """Whether it has had a turn."""
        return bool(self._begun)

    @property
    def steps(self) -> int:
        """How many it has taken."""
        return sum(instance.steps for instance in self._begun)

    @property
    def taken(self) -> set[str]:
        """The names of the actions that have been seen enabled."""
        if not self._begun:
            return set()
        searched = {action.name for action in self.stepper.model.actions}
        ticks = (a.name for a in self.model.actions if isinstance(a.trigger, Ticked))
        return self.stepper.taken.union(name for name in ticks if name not in searched)

    @property
    def idle(self) -> bool:
        """Whether it seems to have seen all kinds of states that it can reach."""
        if self.obstacle is not None and self.work >= _WITHOUT:
            return True
        has_drawn = self._is_given or self._draw_count >= _DRAWS
        return bool(self._turns) and has_drawn and self._is_exhausted

    @property
    def _is_exhausted(self) -> bool:
        """Whether the instances so far have nothing new. A large one may never run out of it."""
        left = [one for one in self._instances if not _has_ended(one)]
        large_steps = sum(one.steps for one in self._instances if one.is_large)
        return all(one.is_large and large_steps >= _ENOUGH for one in left)

    @property
    def bound(self) -> DeepBound | None:
        """How far it has looked, if it has begun."""
        if not self._begun:
            return None
        begun = [one for one in self._instances if one in self._begun]
        stepped = [one for one in begun if one.steps] or begun  # no guard may have held
        searched = sorted((one.scope for one in stepped), key=lambda scope: -scope.total)
        positions = self.model.positions
        scopes = (s if positions is None else s.without(positions.name) for s in searched)
        sizes = dict.fromkeys(scope.describe(self.model) for scope in scopes)
        own, taken = handlers(self.model), self.taken
        unreached = tuple(name for name, action in own.items() if action.name not in taken)
        depth = max(self._depth, self.compiled.depth if self.compiled else 0)
        why = None if self.obstacle is None else self.obstacle.explanation
        return DeepBound((*sizes,), self.steps, depth, unreached, (*self.stepper.outputs,), why)

    # --- questions ----------------------------------------------------------------------------

    def violations(self, names: Collection[str] | None, work: float) -> Iterator[Reachable]:
        """Yield an execution for each of some claims, or of all, that is found to be violated.

        No single step can be removed from it. Raises `ReplayError`.
        """
        deadline = allowance(work)
        left = list(claim_needs(self.model) if names is None else names)
        while left and (found := self.execution(left, deadline.work_left)) is not None:
            left.remove(found[1].name)
            yield self.shortened(*found)

    def violation(self, name: str | None, work: float) -> Reachable | None:
        """Return such an execution for one claim, or for any if None."""
        return next(self.violations(None if name is None else (name,), work), None)

    def execution(self, names: Collection[str], work: float) -> tuple[Scope, Reachable] | None:
        """Return a violation of one of some claims with its instance, not fully shortened."""
        found = self.find(names, work)
        return found and self.in_model(self._among_others(found))

    def find(self, names: Collection[str], work: float, steps: float = inf) -> Found | None:
        """Search for a violation of one of some claims, until there are so many `steps` in all."""
        deadline = allowance(work)
        while deadline.remaining > 0 and self.steps < steps:
            if (found := self._turn([*names], deadline)) is not True:
                return found or None
            self.on_turn()
        return None

    def shown(self, found: Found) -> Reachable:
        """Return a short execution with the violation that was found. Raises `ReplayError`."""
        return self.shortened(*self.in_model(self._among_others(found)))

    def false_in_walks(self, names: Collection[str], work: float) -> set[str]:
        """Return which of some claims plain walks violate. Nothing is compiled or replayed."""
        deadline, left = allowance(work), {*names}
        with suppress(OutOfTime):
            while left and deadline.remaining > 0 and (one := self._next(sorted(left), deadline)):
                if found := self._walks(one, sorted(left)):
                    left.discard(found.point.broken or "")
        return {*names} - left

    def actions(self, wanted: frozenset[str], work: float) -> frozenset[str]:
        """Return which of the `wanted` actions are taken before new ones become unlikely."""
        deadline, begun = allowance(work), self.steps
        missing, last = wanted - self.taken, 0
        for turns in count():
            is_late = turns >= _FEW_TURNS and deadline.remaining <= 0
            is_futile = self.steps - begun > _NEW_ACTIONS[0] * last + _NEW_ACTIONS[1]
            if not missing or is_late or is_futile or not self._turn((), deadline):
                break
            if not missing.isdisjoint(self.stepper.taken) or not last:
                missing, last = missing - self.taken, max(1, self.steps - begun)
        return wanted - missing

    # --- executions ---------------------------------------------------------------------------

    def _among_others(self, found: Found) -> Found:
        """Return the shortest of some violations of one claim. Each may have its own detour.

        Fewer nodes are easier to follow, and need fewer steps for a quorum, so they come first.
        """
        deadline = allowance(min(_OTHERS, max(_LEAST_OTHERS, self.work / 2)))
        names = [found.point.broken or ""]
        for scope in () if self._is_given else self._draws.with_fewer_nodes(found.instance.scope):
            if scope.is_within(found.instance.scope) and _length(found) > _SHORT:
                other = self._first_found(
                    names, deadline.after_work(_SMALLER), self._instance(scope)
                )
                found = min(other or found, found, key=_length)
        tries = 0
        while tries < _TRIES and _length(found) > _SHORT:
            if (other := self._first_found(names, deadline)) is None:
                break
            found, tries = (other, 0) if _length(other) < _length(found) else (found, tries + 1)
        return found

    def _first_found(
        self, names: Sequence[str], deadline: Deadline, only: Instance | None = None
    ) -> Found | None:
        while deadline.remaining > 0:
            if (found := self._turn(names, deadline, only)) is not True:
                return found or None
        return None

    def in_model(self, found: Found) -> tuple[Scope, Reachable]:
        """Return the model's execution to a violation, with its instance. Raises `ReplayError`."""
        assert found.point.broken is not None
        scope, trace = found.instance.scope, execution(self.stepper, found.start, found.point)
        timed = Reachable(found.point.broken, replace(trace, parameters=scope.parameters))
        timed = timed if self.stepper.model is self.model else retimed(self.model, timed)
        return _scope_of(self.model, scope, timed.trace), timed

    def shortened(self, scope: Scope, found: Reachable) -> Reachable:
        """Return such an execution without the steps, nodes and values that it does not need."""
        self.instances[found.name], shorter = shortened(self.model, scope, found.trace, found.name)
        return shorter

    def certain(self, versions: Iterable[Found]) -> Found | None:
        """Return the first version of a violation that the end of the instance does not cause."""
        for found in versions:
            if is_certain(self.stepper, found.point):
                return found
        found.instance.doubts[found.point.broken or ""] += 1
        return None

    def in_search(self, start: Structure, drifts: bool = True) -> Structure:
        """Return an initial state of the model as one of the stepper's, and choose its clocks."""
        stepper = self.stepper
        start = start if stepper.model is self.model else Retiming(stepper.model, start).states[0]
        if stepper.clocks is not None:
            stepper.clocks.renew(start, drifts)
        return start

    # --- turns --------------------------------------------------------------------------------

    def _turn(
        self, names: Sequence[str], deadline: Deadline, only: Instance | None = None
    ) -> Found | bool:
        """Return what one turn finds, or else whether the search can continue."""
        before = meter().done
        try:
            if only is None:
                instance = None if self.idle else self._next(names, deadline)
            else:
                instance = only if self._starts(only, deadline) else None
            if instance is None:
                return False
            self._turns += 1
            if self.compiled is not None:
                return self._turn_in_c(self.compiled, instance, names, only is not None) or True
            if self.obstacle is None and self._is_worth_compiling(deadline):
                return self._compile(names, deadline) or True
            return self._walks(instance, names) or True
        except OutOfTime:
            return False
        finally:
            self.work += meter().done - before

    def _next(self, names: Sequence[str], deadline: Deadline) -> Instance | None:
        """Return the instance whose turn it is, if any has an initial state and an open claim.

        Each draw adds to the weight of an instance. So a slow or exhausted one gets fewer turns.
        """
        while not self._is_given and self._draw_count < self.work / _PER_DRAW - 1:
            self._draw()
        while True:
            self._draw()
            can_draw = not self._is_given and self._draw_count < _DRAWS
            if can_draw and self._is_exhausted:
                continue
            for instance in sorted(self._instances, key=lambda one: one.due):
                if self._starts(instance, deadline) and (not names or instance.open(names)):
                    return instance
                instance.exhausted, instance.turns = _EXHAUSTED, len(instance.starts or ())
            if not can_draw:
                return None

    def _draw(self) -> None:
        if self._is_given:
            return
        if not self._draw_count and (likeliest := next(self._draws.small(), None)) is not None:
            first = self._instance(likeliest)
            first.is_first, first.weight = True, 1.0
        elif (drawn := self._draws.draw(self._rng, self._draws_large)) is not None:
            self._instance(*drawn).weight += 1
        self._draw_count += 1

    def _instance(self, scope: Scope, is_large: bool = False) -> Instance:
        if scope not in self._drawn:
            self._drawn[scope] = Instance(scope, 0.1, is_large=is_large, is_first=False)
            self._instances.append(self._drawn[scope])
        return self._drawn[scope]

    def _starts(self, instance: Instance, deadline: Deadline) -> Sequence[Structure]:
        """Return the initial states of an instance. A large one is left out if they are hard."""
        if instance.starts is None:
            before = meter().done
            limit = deadline.after_work(_CONSTANTS) if instance.is_large else deadline
            try:
                instance.starts = initial_states(self.model, instance.scope, limit)
            except OutOfTime:
                deadline.check()
                instance.starts = []
            instance.work += meter().done - before
        return instance.starts

    def _start(self, instance: Instance) -> Structure:
        """Choose the initial state of a turn, its inputs and its clocks."""
        rng, starts, inputs = self._rng, instance.starts, self.stepper.inputs
        assert starts
        spend(_START)
        self._begun.add(instance)
        inputs.renew(instance.scope.parameters)
        # The first has most Byzantine nodes, but all its nodes have the same constants.
        is_repeated = self.model.byzantine and instance.turns >= len(starts) and rng.random() < 0.5
        start = starts[0 if is_repeated else instance.turns % len(starts)]
        if instance.turns and not self._is_given and rng.random() < 0.7:
            start = with_drawn_constants(self.model, start, inputs, rng)
        instance.turns += 1
        return self.in_search(start)

    def _walks(self, instance: Instance, names: Sequence[str]) -> Found | None:
        """Take a turn in Python."""
        stepper, rng, before = self.stepper, self._rng, meter().done
        stepper.watch(instance.open(names))
        first = stepper.first(start := self._start(instance))
        known = [first, *stepper.follow(first, instance.path)]
        walks = (
            islice(walk(stepper, one, rng, one.faults + rng.choice(FAULTS)), rng.choice(_LENGTHS))
            for one in rng.choices(known, k=_WALKS + len(known))
        )
        for points in (known, *walks):
            for depth, point in enumerate(points, 1):
                if points is not known:
                    instance.steps, self._depth = instance.steps + 1, max(self._depth, depth)
                if point.broken:
                    versions = with_fewer_steps(stepper, point), point
                    return self.certain(Found(instance, start, one) for one in versions)
        stepper.spend()
        instance.work += meter().done - before
        return None

    @property
    def _compiling(self) -> float:
        return _COMPILING + _PER_ACTION * len(self.model.actions)

    def _is_worth_compiling(self, deadline: Deadline) -> bool:
        """Whether the question has the work for it, or many short ones have had as much."""
        if any(instance.path for instance in self._instances):
            return False  # only the walks begin there
        has_work = deadline.work_left >= self._compiling + _BESIDE
        return self.work >= _ALONE + (0 if has_work else self._compiling)

    def _description(self) -> Description:
        return Description(self.stepper, self._script and self._script.line)

    def _compile(
        self, names: Sequence[str], deadline: Deadline, beside: float = _BESIDE
    ) -> Found | None:
        """Continue in C, unless the walks that are taken meanwhile find a violation."""
        try:
            with libraries(self._description()) as library:
                meanwhile = deadline.after_work(beside)
                while meanwhile.remaining > 0 and (instance := self._next(names, deadline)):
                    if found := self._walks(instance, names):
                        return found
                spend(self._compiling - beside)
                self.compiled = CompiledSearch(library(self._rng.getrandbits(64)), self._rng)
        except NoCompiler as error:
            self.obstacle = error.with_traceback(None)
        return None

    def _turn_in_c(
        self, compiled: CompiledSearch, instance: Instance, names: Sequence[str], is_alone: bool
    ) -> Found | None:
        try:
            points = compiled.turn(instance, self._start(instance), names, is_alone)
        except TooLarge:
            return self._walks(instance, names)
        return next(filter(None, (self._result(*one) for one in points)), None)

    def _result(self, library: Library, point: Any) -> Found | None:
        return self.certain(library.violation(point))


def _length(found: Found) -> int:
    """Return the number of steps, and two more for each node that a reader has to follow."""
    steps = [step_to(point) for point in found.point.path()]
    nodes = {(step.action.role, step.arguments.get(step.action.node)) for step in steps}
    return len(steps) + 2 * len(nodes)


def _has_ended(instance: Instance) -> bool:
    """Whether searches from each of its initial states have run out of novel states."""
    if instance.starts is None or instance.turns < len(instance.starts):
        return False
    return not instance.starts or instance.exhausted >= _EXHAUSTED


def _scope_of(model: Model, scope: Scope, trace: Trace) -> Scope:
    if (positions := model.positions) is None:
        return scope
    return scope.resized(positions.name, len(trace.states[0].carriers[positions]))
