"""Real times for a lasso that was found with zones, with which it repeats for ever.

Z3 looks for an execution of the exact model with the lasso's actions, events and states, apart from
readings and the inputs that meet them. Time may pass before each step: at first in whole
milliseconds of clocks that all run slow, and then with rounding and drift (see `coarse_clocks`).
The last turn of the cycle must end as it began, but later, and repeat (see `repetition`).

Histories only grow. The last turn therefore starts without some earlier messages, and must send
the later counterparts of the others.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace as changed
from functools import cache, partial, reduce
from itertools import chain, product
from operator import or_
from typing import Final, TypeAlias, cast

from msgspec.structs import replace

from accordant.deadline import Deadline, OutOfTime, allowance
from accordant.finite.domains.collections import computed_sorts
from accordant.finite.domains.integer_classes import IntegerClasses
from accordant.finite.domains.naming import element_names
from accordant.finite.evaluate import carrier
from accordant.finite.steps.priority import HandlerPriority, refused
from accordant.finite.steps.successors import initial_structure
from accordant.finite.structure import Row, Structure, Value
from accordant.model.sorts import IntegerSort, OpaqueSort, OrderedSort, SetSort
from accordant.model.system import Action, Model, Requested, Ticked, Update
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    ZERO,
    Apply,
    Number,
    Sort,
    Symbol,
    Term,
    arithmetic,
    at_most,
    conjunction,
    disjunction,
    equal,
    exists,
    forall,
    implication,
    ite,
    negation,
)
from accordant.modelcheck.bmc.sat import TRUE_LITERAL, Literal
from accordant.modelcheck.bmc.symbolic import SymbolicGrounder, plain
from accordant.modelcheck.bmc.symbolic_unrolling import Layer, SymbolicUnrolling
from accordant.modelcheck.instances.scope import Scope
from accordant.modelcheck.liveness import fair_cycles
from accordant.modelcheck.liveness.calls import call_step
from accordant.modelcheck.liveness.clocks.coarse_clocks import CoarseClocks
from accordant.modelcheck.liveness.clocks.new_readings import excused, owed_if_repeated, repeating
from accordant.modelcheck.liveness.clocks.repetition import (
    KEPT,
    REAL_GAIN,
    REAL_LOW,
    UNKNOWNS,
    Bands,
    Irregular,
    Repetition,
)
from accordant.modelcheck.liveness.clocks.timed import FLAG, SPURIOUS, projected
from accordant.modelcheck.liveness.clocks.timed_inputs import free_parameters, without_marks
from accordant.modelcheck.liveness.fairness import Event, Labelled
from accordant.modelcheck.liveness.instances import Survey
from accordant.modelcheck.liveness.labelled import Instance, Names, Path
from accordant.modelcheck.liveness.lasso import refutation
from accordant.modelcheck.liveness.stable.phases import SUFFIX
from accordant.modelcheck.untimed import formals
from accordant.verdict import Endless, Reachable, Step, Unknown

_TURNS: Final = ((0, 1), (2, 2), (12, 1))
"""How often the cycle is taken before it has to repeat, and in one period, in each attempt."""

_WORK, _SHORTENING = 30.0, 2.0
"""The most work for one attempt, and for making its pauses few and short."""

_PARTS: Final = 4
"""The parts of a millisecond that clocks count in the attempts with rounding and drift."""

_Solution: TypeAlias = tuple[Structure, list[list[Step]]]


def with_times(
    survey: Survey,
    asked: Labelled,
    instance: Instance,
    scope: Scope,
    row: Row,
    path: Callable[[int], Path],
    endless: Endless,
) -> Reachable | Unknown:
    """Return a lasso of the `exact` model, which `asked` labels. Raises `OutOfTime`.

    `path` returns it with a number of turns.
    """
    claim = survey.claim
    assert survey.exact is not None
    assert claim is not None
    if claim.stable and not survey.precision.instants:
        return SPURIOUS  # few cycles are real without any times, and a finer graph follows
    model = without_marks(survey.exact)
    cycle = [edge for edge, _ in path(1)[1][endless.again :]]
    has_deadlines = survey.model.clocks == model.clocks
    turns = _TURNS if has_deadlines else _TURNS[:-1]
    attempts = [(1, *one) for one in turns]
    assert model.clocks is not None
    clocks = sum(len(instance.start.carriers[clock.arguments[0]]) for clock in model.clocks.clocks)
    if clocks > 1 and not survey.precision.aligned:
        attempts[2:2] = [(_PARTS, *one) for one in turns[:2]]
    for parts, before, period in attempts:
        times = _Times(asked, instance, parts, free_parameters(survey.exact))
        if not times.can_repeat(cycle, endless, has_deadlines):
            return SPURIOUS
        found = None
        last = endless.again + before * len(cycle)
        with suppress(OutOfTime, RecursionError):  # a long lasso can be too deep to ground
            deadline = survey.deadline.after_work(_WORK)
            found = times.solve(scope, path(before + period), last, deadline)
        survey.deadline.check()
        if found:
            first, groups = found
            since, again = (sum(map(len, groups[:n])) for n in (endless.since, last))
            names = times.set_names(path(1)[0])
            row = tuple(
                names.get((v.sort, x), x) for v, x in zip(claim.variables, row, strict=True)
            )
            endless = replace(endless, since=since, again=again)
            scope = _with_parameters(model, scope, first)
            return refutation(model, claim, instance, scope, row, [*chain(*groups)], endless, first)
    return SPURIOUS


def _with_parameters(model: Model, scope: Scope, first: Structure) -> Scope:
    """Return the scope with the values that the solver has given to parameters."""
    values = dict(scope.parameters)
    for symbol in (s for d in model.sorts_of(IntegerSort) for s in d.parameters):
        values[symbol.declared] = cast(int, first.functions[symbol][()])
    return Scope(scope.sizes, tuple((a.parameter, values[a.parameter]) for a in model.assumptions))


def _repeated_readings(asked: Labelled) -> dict[Event, dict[int, tuple[Symbol, list[int]]]]:
    """Return the columns with readings of the events that are owed if they are repeated.

    Each has an unknown function for the reading that is repeated, and the columns that it takes.
    """
    model = asked.model
    classes = IntegerClasses(model)
    unlisted = {*computed_sorts(model), *(d.sort for d in model.sorts_of(SetSort))}
    found = dict[Event, dict[int, tuple[Symbol, list[int]]]]()
    for event in owed_if_repeated(asked):
        keys = [n for n, sort in enumerate(event.columns) if sort not in unlisted]
        sorts = tuple(event.columns[n] for n in keys)
        for n in range(len(event.columns)):
            if classes.find((repeating(event), n)) in classes.timed:
                value = Symbol(f"lasso's column {n} of {event.name}", sorts, INT, mutable=False)
                found.setdefault(event, {})[n] = (value, keys)
    return found


class _Times:
    """One attempt, with clocks of so many `parts`. The solver chooses the `free` parameters."""

    def __init__(
        self, asked: Labelled, instance: Instance, parts: int, free: Collection[str]
    ) -> None:
        assert asked.model.clocks is not None
        assert instance.layout.zones is not None
        self._instance = instance
        self._clocks = asked.model.clocks
        self._free = free
        self._whole = asked
        self._asked, self._readings = projected(asked)
        marked = self._asked.model
        self._actions = {action.name: action for action in marked.actions}
        self._earlier = HandlerPriority(marked).earlier
        self._coarse = CoarseClocks(marked, parts)
        model = without_marks(marked)
        self._repeated = _repeated_readings(asked)
        values = (value for own in self._repeated.values() for value, _ in own.values())
        self._unknowns = (*(unknown.symbol for unknown in UNKNOWNS), *values)
        self._model = replace(
            model,
            symbols=(*model.symbols, *self._unknowns),
            initial=tuple(map(self._coarse.update, model.initial)),
        )
        zones = instance.layout.zones
        late = (timer.delay[1] + (self._clocks.late or 0) for timer in model.timers)
        self._bands = Bands(max(zones.reach, *late, 0), self._coarse.drift)
        self._own = {old: new for new, old in zones.originals.items()}
        stored = {sort for s in instance.layout.cells for sort in (*s.arguments, s.result)}
        self._sets = [d for d in model.sorts_of(SetSort) if d.sort in stored]
        self._repeating = dict[str, list[Term]]()  # what `can_repeat` requires of the last turn

    def _taking(self, name: str) -> Action:
        """Return an action from which no earlier handler takes the event."""
        action = self._actions[name]
        if isinstance(action.trigger, Ticked):
            return action
        return refused(self._earlier[name], action, asking=False)

    def _action(self, name: str, repeats: bool) -> Action:
        """Return an action for the solver; one that `repeats` is in the last turn."""
        action = self._taking(name)
        conditions = self._repeating.get(name, ()) if repeats else ()
        action = replace(action, guard=conjunction((action.guard, *conditions)))
        (action,) = without_marks(replace(self._asked.model, actions=(action,))).actions
        return self._coarse.action(action)

    def _exactly(self, first: Structure, steps: list[list[Step]]) -> _Solution:
        """Return an execution with coarse clocks as one of the model."""

        def own(step: Step) -> Step:
            action = self._actions[step.action.name]
            arguments = {v: x for v, x in step.arguments.items() if v in action.parameters}
            return Step(replace(action, name=action.name.removesuffix(SUFFIX)), arguments)

        functions = {s: own for s, own in first.functions.items() if s not in self._unknowns}
        for start in self._clocks.starts:
            values = first.functions[start].items()
            functions[start] = {row: self._coarse.start(cast(int, n)) for row, n in values}
        first = initial_structure(self._asked.model, changed(first, functions=functions))
        return first, [list(map(own, group)) for group in self._coarse.exactly(steps)]

    def can_repeat(self, cycle: Sequence[fair_cycles.Edge], endless: Endless, exact: bool) -> bool:
        """Whether a cycle is fair, and repeats, if `solve` finds times for it."""
        instance = self._instance
        kinds = [instance.space.graph.kinds[number] for _, _, number in cycle]
        names = {instance.asked.model.actions[kind.action].name for kind in kinds}
        took = reduce(or_, (kind.took for kind in kinds), 0)
        sent = reduce(or_, (kind.sent for kind in kinds), 0)
        if exact and self._clocks.stamps and sent & ~took & instance.labels.finite:
            return False  # the message may only have expired, each time
        if any(self._is_owed_for_each_value(name) for name in names):
            return False
        names.update(name for name, a in self._actions.items() if isinstance(a.trigger, Ticked))
        try:
            self._repeating = self._conditions(names)
        except Irregular:
            return False
        members = [d.member for d in self._sets]
        computed = computed_sorts(self._model)
        return all(computed.isdisjoint(member.arguments) for member in members) and not any(
            sort.name in endless.raised for s in (*self._readings, *members) for sort in s.arguments
        )

    def _is_owed_for_each_value(self, name: str) -> bool:
        """Whether an action is a fair request with a time; a cycle has only few of its values."""
        action = self._actions[name]
        if not isinstance(action.trigger, Requested) or call_step(self._model, action):
            return False
        pairs = zip(self._whole.events, self._asked.events, strict=True)
        merged = (new for old, new in pairs if old != new and new.awaited and new.history is None)
        return any(event.symbol("took") in action.changed for event in merged)

    def _conditions(self, names: Collection[str]) -> dict[str, list[Term]]:
        """Return what the steps of some actions must satisfy to repeat. Raises `Irregular`."""
        model = self._asked.model
        steps = {name: replace(self._taking(name), name=f"last {name}") for name in sorted(names)}
        classes = IntegerClasses(replace(model, actions=(*model.actions, *steps.values())))
        found = {
            name: list(Repetition(self._clocks, classes, self._bands, action).conditions())
            for name, action in steps.items()
        }
        for name, condition in self._fairness(names):
            found[name].append(condition)
        return found

    def _fairness(self, names: Collection[str]) -> Iterator[tuple[str, Term]]:
        """Yield what actions must satisfy for a cycle of them to be fair; see `new_readings`."""
        excuses = excused(self._whole, IntegerClasses(self._whole.model))
        actions = [action for action in self._whole.model.actions if action.name in names]
        for event, readings in self._repeated.items():
            is_excused = not excuses.get(event, set()).isdisjoint(names)
            labels = [repeating(event)] if is_excused else [*map(event.symbol, ("took", "sent"))]
            for action in actions:
                for update in (u for u in action.updates if u.symbol in labels):
                    row = update.formals
                    if is_excused:
                        needed = disjunction(self._bands.moves(row[n]) for n in readings)
                    else:
                        needed = conjunction(
                            equal(row[n], Apply(value, tuple(row[k] for k in keys)))
                            for n, (value, keys) in readings.items()
                        )
                    yield action.name, forall(row, implication(update.value, needed))

    def set_names(self, start: Structure) -> dict[tuple[Sort, Value], Value]:
        """Return the solver's names for the sets that states can hold."""
        return {
            (d.sort, one): name
            for d in self._sets
            for sets in (start.carriers[d.sort],)
            for one, name in zip(sets, element_names(self._model, d.sort, len(sets)), strict=True)
        }

    def solve(self, scope: Scope, path: Path, again: int, deadline: Deadline) -> _Solution | None:
        """Return an initial state, and the steps for each edge. Those from `again` on repeat."""
        (start, edges), model, instance = path, self._model, self._instance
        sizes = dict(scope.sizes) | {d.sort.name: 4 for d in model.sorts_of(SetSort)}
        for d in (
            *(d for d in model.sorts if isinstance(d, OpaqueSort | OrderedSort)),
            *self._sets,
        ):
            sizes[d.sort.name] = len(start.carriers[d.sort])
        given = tuple(pair for pair in scope.parameters if pair[0] not in self._free)
        scope = Scope(tuple(sizes.items()), given)
        unrolling = SymbolicUnrolling(model, scope, True, deadline)
        state = begin = unrolling.first
        own_action, circuit = cache(self._action), unrolling.circuit
        fixed = [s for s in model.symbols if not s.mutable and s.kind != "member"]
        flags = [symbol for symbol in model.symbols if symbol.name.startswith(FLAG)]
        sets = self.set_names(start)
        kept = [*self._agreeing(state, [*fixed, *(d.member for d in self._sets)], start, sets)]
        kept += self._agreeing(state, flags, instance.start, sets)
        ticking = [a.name for a in model.actions if isinstance(a.trigger, Ticked)]
        layers, waits = list[list[Layer]](), False
        enabled = {event.symbol("can") for event in self._asked.events}
        for number, ((source, target, kind), ordered) in enumerate(edges):
            names = {**ordered, **sets}
            if number == again:
                state = begin = state.updated((TRUE_LITERAL, one) for one in self._forgetting())
            did = instance.space.graph.kinds[kind]
            ticks = [own_action(name, number >= again) for name in ticking]
            action = own_action(instance.asked.model.actions[did.action].name, number >= again)
            first, width = instance.labels.first, instance.labels.events
            labels = (did.took << width | did.sent << 2 * width) << first
            before, after = (
                instance.layout.unpack(instance.space.states[n] | labels) for n in (source, target)
            )
            layers.append([Layer(state, ticks)])
            state = layers[-1][0].after
            kept += self._agreeing(state, flags, after if action in ticks else before, names)
            waits |= number >= again and action in ticks  # or else messages never cease
            if action not in ticks:
                layers[-1].append(Layer(state, (action,)))
                state = layers[-1][1].after
                pinned = sorted(action.changed - enabled, key=str)
                kept += (layers[-1][1].active, *self._agreeing(state, pinned, after, names))
        kept += self._later(begin, state, int(waits))
        if not circuit.solve(kept, deadline):
            return None
        with suppress(OutOfTime):
            deadline, pauses = allowance(_SHORTENING), [own[0] for own in layers]
            circuit.prefer(kept, [-pause.active for pause in reversed(pauses)], deadline)
            amounts = (amount for pause in pauses if (amount := pause.tick()) is not None)
            circuit.shrink(kept, [*unrolling.first.unknowns, *amounts], deadline)
        steps = [[step for layer in own if (step := layer.step())] for own in layers]
        return self._exactly(unrolling.first.solution(), steps)

    def _agreeing(
        self, ground: SymbolicGrounder, symbols: Sequence[Symbol], state: Structure, names: Names
    ) -> Iterator[Literal]:
        """Yield that symbols mean what they do in a state of the instance, but for readings."""
        for symbol in symbols:
            own, timed = self._own.get(symbol), self._readings.get(symbol, ())
            if own is None or (symbol.mutable and own not in self._instance.layout.cells):
                continue
            if timed and (symbol.result != BOOL or symbol.kind == "sent"):
                continue
            row = formals((*symbol.arguments, symbol.result))
            given = [n for n in range(len(symbol.arguments)) if n not in timed]
            atom = Apply(symbol, row[:-1])
            if symbol.result == BOOL:
                formula = exists([row[n] for n in timed], atom)
                rows = {tuple(one[n] for n in given) for one in state.relations[own]}
                every = product(*(carrier(state, row[n].sort) for n in given))
                cases = [(one, one in rows) for one in every]
            else:
                formula, given = equal(atom, row[-1]), [*given, -1]
                cases = [((*r, value), True) for r, value in state.functions[own].items()]
            for values, holds in cases:
                for variable, value in zip((row[n] for n in given), values, strict=True):
                    if variable.sort == BOOL:
                        ground.bind(variable, int(value is True))
                    else:
                        true = names.get((variable.sort, value), value)
                        ground.bind(variable, plain(ground.constant(variable.sort, true)))
                yield ground.closed(formula) if holds else -ground.closed(formula)

    def _forgetting(self) -> Iterator[Update]:
        for symbol in (symbol for symbol in self._readings if symbol.kind == "sent"):
            row = formals(symbol.arguments)
            recent = (at_most(KEPT, row[n]) for n in self._readings[symbol])
            yield Update(symbol, row, conjunction((Apply(symbol, row), *recent)))

    def _later(self, begin: SymbolicGrounder, end: SymbolicGrounder, least: int) -> list[Literal]:
        """Return that one state is another, at `least` so many milliseconds later."""
        both = end.alike()
        parts = [self._bands.ordered(least)]
        for symbol in (s for s in self._model.symbols if s in self._readings or s.kind == "clock"):
            if symbol.kind != "clock" and symbol not in self._asked.kept:
                continue
            copy = replace(symbol, name=f"earlier {symbol.name}")
            both.set_table(copy, partial(begin.cell, symbol))
            both.keys[copy] = begin.keys[symbol]
            row = formals(symbol.arguments)
            old = Apply(copy, row)
            new = Apply(symbol, row)
            if symbol.kind == "clock":
                parts.append(forall(row, self._later_clock(old, new)))
            elif symbol.result != BOOL:
                later = equal(new, arithmetic("+", old, self._bands.gain(old)))
                parts.append(forall(row, conjunction((self._bands.is_banded(old), later))))
            else:
                parts += (forall(row, part) for part in self._later_rows(old, new))
        return [both.closed(part) for part in parts]

    def _later_clock(self, old: Term, new: Apply) -> Term:
        clocks = self._clocks
        if new.symbol == clocks.real:
            low = arithmetic("+", REAL_LOW, Number((clocks.within or 0) * clocks.units + 1))
            return conjunction((at_most(low, old), equal(new, arithmetic("+", old, REAL_GAIN))))
        reading = self._coarse.reading(old)
        gain = arithmetic("*", self._bands.gain(reading), Number(self._coarse.parts))
        return conjunction((self._bands.moves(reading), equal(new, arithmetic("+", old, gain))))

    def _later_rows(self, old: Apply, new: Apply) -> Iterator[Term]:
        """Yield that each old row has a later one, and unless it is a history, the reverse."""
        symbol = new.symbol
        forth = list(new.arguments)
        back = list(new.arguments)
        apart = list[Term]()
        returns = list[Term]()
        for n in self._readings[symbol]:
            value = new.arguments[n]
            gain = self._bands.gain
            moves = self._bands.moves(value)
            banded = self._bands.is_banded(value)
            if symbol in self._clocks.stamps and n == len(forth) - 1:
                gain = _real_gain
                moves = negation(at_most(value, REAL_LOW))
                banded = TRUE
            forth[n] = arithmetic("+", value, gain(value))
            back[n] = arithmetic("-", value, gain(value))
            apart.append(banded if symbol.unique else moves)  # a message must not wait for ever
            returns.append(equal(gain(back[n]), gain(value)))
        yield implication(old, conjunction((*apart, Apply(symbol, tuple(forth)))))
        if symbol.kind != "sent":
            yield implication(new, conjunction((*returns, Apply(old.symbol, tuple(back)))))


def _real_gain(value: Term) -> Term:
    return ite(at_most(value, REAL_LOW), ZERO, REAL_GAIN)
