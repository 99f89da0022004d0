"""Interactive simulation of a model: the user chooses each step.

An execution begins once all nodes have started, as scenarios do. The steps on offer are those of
the generated code: of several handlers that accept an event, only the first takes it.
"""

from collections.abc import Iterator, Mapping
from copy import copy
from dataclasses import dataclass
from itertools import islice

from msgspec.structs import replace

from accordant.deadline import Deadline, OutOfTime
from accordant.finite.domains import LENGTH, RADIUS, Structure, Value, constants
from accordant.finite.steps import HandlerPriority, event_fields, extend, machine
from accordant.model.system import Action, Model, Started
from accordant.model.term import BOOL, Var
from accordant.modelcheck.executions import is_broken, violations
from accordant.modelcheck.explore.exhaustive import begin
from accordant.modelcheck.sizes import Scope, Sizes, is_single, with_parameters
from accordant.verdict import Step, Trace

_MOST_NODES = 7
"""The most nodes of a role with quorums or faults that `small_scope` tries."""

_LINK = 16
"""How many messages a link can hold."""

_SECONDS = 60.0
"""How long the solver may look for constants."""

_OFFERS = 10_000
"""The most steps of one action that are offered, if its inputs have lists, maps or unions."""


@dataclass(frozen=True, slots=True)
class Offer:
    """A step that can be taken, and the state after it."""

    step: Step
    after: Structure


class NoInstance(Exception):
    """The spec allows no cluster of such sizes."""


def small_scope(model: Model, sizes: Mapping[str, int]) -> Scope:
    """Return a small instance: two nodes of a role, or three where there are quorums of it.

    `sizes` are given, of sorts and of parameters. Raises `NoInstance` if the spec allows none.
    """
    counted = {q.of.name for q in model.quorums} | {b.role.name for b in model.byzantine}
    kinds = Sizes(2, 2, ordered=4, integer=RADIUS, length=LENGTH, link=_LINK, fresh=3, call=1)
    usual = kinds.by_name(model)
    for more in range(_MOST_NODES - 2):
        growing = {name: more + 1 for name in counted & set(usual) if not is_single(model, name)}
        chosen = tuple(
            (name, sizes.get(name, usual[name] + growing.get(name, 0))) for name in usual
        )
        for scope in with_parameters(model, chosen, given=sizes):
            if all(sizes.get(name, value) == value for name, value in scope.parameters):
                return scope
    raise NoInstance("the spec allows no cluster of these sizes")


class Path:
    """The steps taken so far, and what can come next."""

    def __init__(self, model: Model, start: Scope | Trace) -> None:
        """Continue an execution, or begin in an instance with as many faulty nodes as may be.

        Sets that are constants have as many elements as they may: with nothing in them, a protocol
        that hands them out has nothing to do.
        """
        self.model = model
        self._machine = machine(model)
        self._priority = HandlerPriority(model)
        if isinstance(start, Trace):
            self.open(_with_spare_capacity(model, start))
            return
        try:
            states, _ = begin(model, start, in_turn=True, deadline=Deadline(_SECONDS))
        except OutOfTime:
            raise NoInstance("found no constants that satisfy the assumptions in time") from None
        if not states:
            raise NoInstance("no constants satisfy the spec's assumptions")
        self.open(Trace((max(states, key=self._given),), (), start.parameters))
        self._start_nodes()

    def open(self, trace: Trace, count: int | None = None) -> None:
        """Replace the path with an execution, or with its first `count` steps."""
        self._steps = list(trace.steps[:count])
        self._states = list(trace.states[: len(self._steps) + 1])
        self._opened, self._starts = trace, 0
        self._offers: list[Offer] | None = None

    @property
    def with_starts(self) -> Trace:
        """The execution from the initial state."""
        return replace(self._opened, states=tuple(self._states), steps=tuple(self._steps))

    @property
    def trace(self) -> Trace:
        """The execution so far, without the starts that were taken automatically."""
        whole, first = self.with_starts, self._starts
        return replace(whole, states=whole.states[first:], steps=whole.steps[first:])

    @property
    def offers(self) -> list[Offer]:
        """The steps that can be taken; those that change nothing are last."""
        if self._offers is None:
            self._offers = list(self._next())
        return self._offers

    def changes(self, offer: Offer) -> bool:
        """Whether a step leads to another state, or outputs something."""
        step, state = offer.step, self._states[-1]
        outputs = self._machine.outputs(step.action, state, step.arguments)
        return offer.after.fingerprint() != state.fingerprint() or any(outputs)

    def take(self, offer: Offer) -> None:
        """Take a step that was offered."""
        self._states.append(offer.after)
        self._steps.append(offer.step)
        self._offers = None

    def back(self, count: int = 1) -> int:
        """Take steps back; return how many."""
        count = min(count, len(self._steps) - self._starts)
        if count:
            del self._states[-count:], self._steps[-count:]
            self._offers = None
        return count

    def instead_of(self, index: int) -> list[Offer]:
        """Return the steps that were on offer when the one with this index was taken."""
        earlier = copy(self)
        earlier.open(self.trace, index)
        return earlier.offers

    def broken(self, count: int | None = None) -> frozenset[str]:
        """Return the properties and assertions that fail after `count` steps, or after all."""
        trace = self.trace
        if count is not None:
            trace = replace(trace, states=trace.states[: count + 1], steps=trace.steps[:count])
        found = violations(self.model, trace)
        return frozenset(name for name in found if is_broken(self.model, name, trace))

    def _given(self, state: Structure) -> tuple[int, int]:
        """Return the number of faulty nodes, and the total size of the constant sets."""
        faulty = {byzantine.faulty for byzantine in self.model.byzantine}
        sets = {s for s in constants(self.model) if s.result == BOOL and len(s.arguments) > 1}
        return (
            sum(len(state.relations[symbol]) for symbol in faulty),
            sum(len(state.relations[symbol]) for symbol in sets - faulty),
        )

    def _start_nodes(self) -> None:
        for action in self.model.actions:
            if not isinstance(action.trigger, Started):
                continue
            for node in self._states[0].carriers[action.node.sort]:
                state = self._states[-1]
                for given in islice(self._machine.enabled(action, state, {action.node: node}), 1):
                    after = self._machine.apply(action, state, given)
                    self.take(Offer(Step(action, dict(given)), after))
        self._starts = len(self._steps)

    def _next(self) -> Iterator[Offer]:
        state = self._states[-1]
        idle = []
        for action in self.model.actions:
            seen, interchangeable = set(), _interchangeable(self.model, action)
            most = _OFFERS if self._machine.large_inputs(action, state, ()) else None
            for arguments in islice(self._machine.enabled(action, state, {}), most):
                significant = _significant(action, arguments, interchangeable)
                if significant in seen:
                    continue
                seen.add(significant)
                if self._priority.take(state, action, arguments):
                    continue
                after = self._machine.apply(action, state, arguments)
                offer = Offer(Step(action, dict(arguments)), after)
                if self.changes(offer):
                    yield offer
                else:
                    idle.append(offer)
        yield from idle


def _with_spare_capacity(model: Model, trace: Trace) -> Trace:
    """Return an execution whose links have capacity for more messages than it sends."""
    states = trace.states
    if (sort := model.positions) is not None:
        for number in range(_LINK):
            states = tuple(extend(model, state, sort, f"spare {number}") for state in states)
    return replace(trace, states=states)


def _interchangeable(model: Model, action: Action) -> set[Var]:
    """Return the parameters of which one value is as good as another: those of `fresh`."""
    return {v for choice in action.choices if choice.name in model.draws for v in choice.variables}


def _significant(
    action: Action, arguments: Mapping[Var, Value], interchangeable: set[Var]
) -> tuple[Value, ...]:
    """Return the arguments that distinguish steps. An option that is `none` has no content."""
    absent = {
        variable
        for field in event_fields(action)
        if field.present is not None and not arguments[field.present]
        for variable in field.variables
    }
    return tuple(arguments[v] for v in action.parameters if v not in absent | interchangeable)
