"""The actions of a model as a search sees them: their kinds, and where their arguments come from.

The search supplies some parameters of an action, and the compiled guard finds the others. It
supplies the fields of a message or a timer, inputs with too many values to enumerate, and the
positions of sent messages.
"""

from collections.abc import Iterator, Mapping
from enum import Enum, auto
from functools import cached_property

from accordant.deadline import spend
from accordant.finite.domains import (
    computed_sorts,
    inputs,
    is_determined,
    new_positions,
    pending_symbols,
    setting_inputs,
)
from accordant.finite.fast import Compiled
from accordant.finite.steps import (
    Guard,
    Updates,
    event_inputs,
    machine,
    stored_inputs,
    variant_fields,
)
from accordant.model.layout import Flat, Leaf
from accordant.model.system import (
    Action,
    Crashed,
    Forged,
    Model,
    Received,
    Recovered,
    Requested,
    Started,
    Task,
    Ticked,
    TimedOut,
)
from accordant.model.term import (
    Apply,
    Element,
    Equal,
    Symbol,
    Var,
    conjuncts,
    exists,
    free_variables,
    size_of,
    subterms,
    symbols_of,
)

_GUARD, _UPDATES, _SUBTERM = 6e-6, 2.5e-5, 5e-8
"""The work of running a guard and of taking a step, and more for each of their subterms."""

_LARGE = 500
"""Of a larger term, a step evaluates only a part."""

_COMPILING = 3e-5
"""The work of compiling a subterm."""


class Kind(Enum):
    """The classes of steps. A search draws one rate for each."""

    START = auto()
    RECOVERY = auto()
    DELIVERY = auto()
    DUPLICATE = auto()
    CALL = auto()  # it runs, or its answer arrives
    REQUEST = auto()
    TIMER = auto()
    UNARMED = auto()  # a timer that fires although it is not armed
    TICK = auto()
    CRASH = auto()
    UNKNOWN = auto()  # the outcome of a call
    DELAY = auto()
    LANDING = auto()
    FORGERY = auto()


_EVENTS = frozenset(Kind) - {Kind.START, Kind.RECOVERY, Kind.DELIVERY, Kind.CALL, Kind.LANDING}
"""The steps that begin something, and do not only continue it."""


class Move:
    """The `action` of the search that stands for the model's action `origin`.

    `bound`: the parameters that a message or a timer gives. `drawn`: groups of random ones, each
    with its shape or the name of its setting. `is_random`: whether the guard depends on these.
    `least`: the places of the parameters that generated code takes as small as possible.
    `reads`: the symbols of its guard. `decides`: also those from which it computes others.
    `moves_task`: whether it may change where a task waits.
    `task`: the one that it continues. `is_outside`: whether it is a request, timeout or forgery.
    """

    def __init__(self, model: Model, origin: Action, action: Action, unarmed: bool) -> None:
        self.origin, self.action, self._machine = origin, action, machine(model)
        self.kind = Kind.UNARMED if unarmed else _kind(model, action)
        self.is_event = self.kind in _EVENTS
        self.is_fault = self.kind in (Kind.CRASH, Kind.UNKNOWN, Kind.UNARMED)
        self.task = model.resumes(origin) or _caller(model, origin)
        self.is_outside = self.kind in (Kind.REQUEST, Kind.TIMER, Kind.FORGERY) and not self.task
        awaits = {(task.role, task.variables[0]) for task in model.tasks}
        self.moves_task = any((s.holder, s.declared) in awaits for s in action.changed)
        self.outputs = frozenset(one.name for one in origin.effects if one.kind == "output")
        self.positions = new_positions(model, action)
        self.channels = dict(_channels(model, action))
        self.deadlines = _deadlines(model, action)
        self.bound = (action.node, *event_inputs(action)) if self.deadlines else ()
        options = (content.formula for content in action.contents if content.value is None)
        tests = action.unfolded(action.guard, *options)
        self.reads = frozenset[Symbol]().union(*map(symbols_of, tests))
        self.decides = self.reads.union(
            *(
                symbols_of(term) - {u.symbol}
                for u in action.updates
                for term in action.unfolded(u.value)
            )
        )
        tested = frozenset[Var]().union(*map(free_variables, tests))
        self.drawn = [*self._drawn(model, tested)]
        self.is_random = any(not tested.isdisjoint(variables) for variables, _ in self.drawn)
        self.places = {parameter: n for n, parameter in enumerate(action.parameters)}
        self.least = sorted({self.places[v] for v in _least(model, action) if v in self.places})
        self._guard_size = sum(
            size_of(test) for test in (action.guard, *action.definitions.values())
        )
        self._step_size = sum(size_of(update.value) for update in action.updates)
        self.guard_work = _GUARD + _SUBTERM * min(self._guard_size, _LARGE)
        self.step_work = _UPDATES + _SUBTERM * min(self._step_size, _LARGE)
        self._guards: dict[tuple[Var, ...], tuple[Guard, tuple[int, ...]]] = {}

    @property
    def label(self) -> tuple[Symbol, str] | None:
        """A variable that must have some enum member somewhere, such as the call a task awaits."""
        labels = [
            (part.left.symbol, part.right.name)
            for part in conjuncts(self.action.guard)
            if isinstance(part, Equal) and isinstance(part.right, Element)
            if isinstance(part.left, Apply) and part.left.symbol.mutable
        ]
        return min(labels, key=lambda one: (one[1] == "Up", one[1] == "none"), default=None)

    def given(self, bound: tuple[Var, ...]) -> tuple[Var, ...]:
        """Return the parameters that the search supplies: these, the drawn ones, the positions."""
        return (*bound, *(v for variables, _ in self.drawn for v in variables), *self.positions)

    def guard(self, bound: tuple[Var, ...]) -> tuple[Guard, tuple[int, ...]]:
        """Return the guard, and its arguments as places among the bound, drawn and positions."""
        if (known := self._guards.get(bound)) is None:
            spend(_COMPILING * self._guard_size)
            given = self.given(bound)
            ordered = tuple(v for v in self.action.parameters if v in given)
            guard = self._machine.programs.guard(self.action, ordered, ranged=False)
            known = self._guards[bound] = guard, tuple(map(given.index, ordered))
        return known

    @cached_property
    def updates(self) -> Updates:
        """The compiled updates."""
        spend(_COMPILING * self._step_size)
        return self._machine.programs.updates(self.action.updates, self.action.parameters)

    @cached_property
    def assertions(self) -> Mapping[str, Compiled]:
        """The compiled assertions, by name."""
        return self._machine.assertions(self.origin)

    @cached_property
    def output_tests(self) -> list[tuple[str, Compiled]]:
        """Each statement that makes an output: its name, and whether a step runs it."""
        effects = (effect for effect in self.origin.effects if effect.kind == "output")
        tests = ((one.name, exists(one.rounds, one.condition)) for one in effects)
        return [(name, self._machine.compile(test, self.origin.parameters)) for name, test in tests]

    def _drawn(
        self, model: Model, tested: frozenset[Var]
    ) -> Iterator[tuple[tuple[Var, ...], Flat | str]]:
        action, stored = self.action, stored_inputs(self.action)
        if self.kind is Kind.TICK:
            return
        taken = {*self.positions, *self.bound}
        taken.update(
            v for content in (*action.contents, *stored.options) for v in content.variables
        )
        if self.channels or self.kind in (Kind.CALL, Kind.UNKNOWN, Kind.DELAY, Kind.LANDING):
            taken.update(v for v in event_inputs(action) if v in tested)
            taken.add(action.node)
        for variables, shape in variant_fields(model, action):
            is_given = any(is_determined(variable, stored.guard) for variable in variables)
            if taken.isdisjoint(variables) and not is_given:
                taken.update(variables)
                yield variables, shape
        settings, computed = setting_inputs(model, action), inputs(action, computed_sorts(model))
        for variable in (v for v in action.parameters if v not in taken):
            if variable in settings:
                yield (variable,), settings[variable]
            elif variable not in tested or (
                variable in computed and not is_determined(variable, stored.guard)
            ):
                yield (variable,), Leaf(variable.sort)


def _kind(model: Model, action: Action) -> Kind:
    match action.trigger:
        case Requested(request=name):
            kinds = (Kind.CALL, Kind.CALL, Kind.UNKNOWN, Kind.DELAY, Kind.LANDING)
            steps = (site.requests for site in model.calls if name in site.requests)
            return next((kinds[own.index(name)] for own in steps), Kind.REQUEST)
        case trigger:
            return {
                Received: Kind.DELIVERY,
                TimedOut: Kind.TIMER,
                Started: Kind.START,
                Recovered: Kind.RECOVERY,
                Crashed: Kind.CRASH,
                Forged: Kind.FORGERY,
                Ticked: Kind.TICK,
            }[type(trigger)]


def _caller(model: Model, action: Action) -> Task | None:
    """Return the task whose call a step of a service runs, if any."""
    name = action.trigger.request if isinstance(action.trigger, Requested) else ""
    callers = {(site.role, site.task) for site in model.calls if name == site.runs}
    return next((task for task in model.tasks if (task.role, task.name) in callers), None)


def _deadlines(model: Model, action: Action) -> Symbol | None:
    """Return the relation with the deadlines of the timer that an action handles, if any."""
    layout, trigger = model.clocks, action.trigger
    if layout is None or not isinstance(trigger, TimedOut):
        return None
    own = (action.node.sort.name, trigger.timer)
    return next((s for s in layout.deadlines if (s.holder, s.declared) == own), None)


def _channels(
    model: Model, action: Action
) -> Iterator[tuple[Symbol, tuple[tuple[Var, ...], tuple[int, ...]]]]:
    """Yield the relations from which an action receives, with the parameters in their columns.

    The column -1 is the receiver.
    """
    trigger = action.trigger
    if not isinstance(trigger, Received):
        return
    pending = {s for s in pending_symbols(model) if s.declared == trigger.message}
    layouts = (message for message in model.messages if message.name == trigger.message)
    sources = pending or {history.symbol for layout in layouts for history in layout.histories}
    fields = {*event_inputs(action), *trigger.copy}.intersection(action.parameters)
    seen = set[Symbol]()
    for atom in subterms(action.guard):
        if isinstance(atom, Apply) and atom.symbol in sources and atom.symbol not in seen:
            seen.add(atom.symbol)
            columns = {v: n for n, v in enumerate(atom.arguments) if type(v) is Var and v in fields}
            yield atom.symbol, ((action.node, *columns), (-1, *columns.values()))


def _least(model: Model, action: Action) -> Iterator[Var]:
    for choice in action.choices:
        is_draw = choice.name in model.draws
        if is_draw or choice.kind == "pick":
            yield from (v for v in choice.variables if is_draw or v.sort in model.orders)
    yield from (v for v in action.fresh if v.sort != model.positions)
