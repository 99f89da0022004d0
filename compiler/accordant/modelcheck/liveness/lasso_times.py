"""Real times for a lasso that was found with zones, with which it repeats for ever.

Z3 looks for an execution of the exact model with the lasso's actions, events and states, apart from
readings. Time may pass before each step, in whole milliseconds, and all clocks run slow. The last
turn of the cycle must end as it began, but later: each stored reading has gained as much as the
clocks, or is *fixed*. Fixed ones are below a threshold, and the others above it by more than any
comparison reaches. So each comparison has the same result in the next turn, and in all later ones.
A comparison such as `now >= 2 * until` may only read fixed values, which the clocks far outweigh.

Histories only grow. The last turn therefore starts without some earlier messages, and must send
the later counterparts of the others.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace as changed
from functools import cache, partial
from itertools import chain, product
from typing import Final, TypeAlias, cast

from msgspec.structs import replace

from accordant.deadline import Deadline, OutOfTime, allowance
from accordant.finite.evaluate import carrier
from accordant.finite.naming import element_names
from accordant.finite.priority import HandlerPriority, refused
from accordant.finite.ranges import computed_sorts
from accordant.finite.structure import Row, Structure, Value
from accordant.finite.successors import initial_structure
from accordant.model.clocks import REAL_TIME
from accordant.model.forms import rebuild
from accordant.model.sorts import OpaqueSort, OrderedSort, SetSort
from accordant.model.system import Action, Model, Ticked, Update
from accordant.model.term import (
    BOOL,
    INT,
    ONE,
    ZERO,
    Apply,
    Arithmetic,
    Ite,
    Number,
    Sort,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    conjunction,
    disjunction,
    equal,
    exists,
    forall,
    free_variables,
    implication,
    ite,
    negation,
    subterms,
)
from accordant.modelcheck.bmc.sat import TRUE_LITERAL, Literal
from accordant.modelcheck.bmc.symbolic import SymbolicGrounder, plain
from accordant.modelcheck.bmc.symbolic_unrolling import Layer, SymbolicUnrolling
from accordant.modelcheck.liveness import fair_cycles
from accordant.modelcheck.liveness.fairness import Labelled
from accordant.modelcheck.liveness.instances import Survey
from accordant.modelcheck.liveness.labelled import Instance, Names, Path
from accordant.modelcheck.liveness.lasso import refutation
from accordant.modelcheck.liveness.stable.phases import SUFFIX
from accordant.modelcheck.liveness.timed import FLAG, SPURIOUS, projected, rewritten
from accordant.modelcheck.scope import Scope
from accordant.modelcheck.untimed import formals
from accordant.verdict import Endless, Reachable, Step, Unknown

_TURNS: Final = ((0, 1), (2, 2), (12, 1))
"""How often the cycle is taken before it has to repeat, and in one period, in each attempt."""

_WORK, _SHORTENING = 30.0, 2.0
"""The most work for one attempt, and for making its pauses few and short."""

_Solution: TypeAlias = tuple[Structure, list[list[Step]]]

_LOW, _KEPT, _GAIN, _REAL_LOW, _REAL_GAIN = _UNKNOWNS = tuple(
    Apply(Symbol(f"lasso's {name}", (), INT, mutable=False), ())
    for name in ("threshold", "first message", "gain", "real threshold", "real gain")
)
"""Unknowns of the solver.

`_LOW` is the threshold of fixed readings, and `_GAIN` what the clocks gain in one period.
`_REAL_LOW` and `_REAL_GAIN` are the same for stamps of real time. Messages with readings below
`_KEPT` are dropped before the last turn.
"""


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
    model, claim, again = survey.exact, survey.claim, endless.again
    assert model is not None
    assert claim is not None
    times, cycle = _Times(asked, instance, model), [edge for edge, _ in path(1)[1][again:]]
    has_deadlines = survey.model.clocks == model.clocks
    if not times.can_repeat(cycle, endless, has_deadlines):
        return SPURIOUS
    for before, period in _TURNS if has_deadlines else _TURNS[:-1]:
        found, last = None, again + before * len(cycle)
        with suppress(OutOfTime):
            deadline = survey.deadline.after_work(_WORK)
            found = times.solve(scope, path(before + period), last, deadline)
        survey.deadline.check()
        if found:
            since, again = (sum(map(len, found[1][:n])) for n in (endless.since, last))
            endless, steps = replace(endless, since=since, again=again), [*chain(*found[1])]
            names = times.set_names(path(1)[0])
            row = tuple(
                names.get((v.sort, x), x) for v, x in zip(claim.variables, row, strict=True)
            )
            return refutation(model, claim, instance, scope, row, steps, endless, found[0])
    return SPURIOUS


class _Times:
    def __init__(self, asked: Labelled, instance: Instance, exact: Model) -> None:
        assert exact.clocks is not None
        assert instance.layout.zones is not None
        self._instance, self._zones = instance, instance.layout.zones
        self._asked, self._readings = projected(asked)
        model, self._clocks = self._asked.model, exact.clocks
        self._amounts = {a.trigger.amount for a in model.actions if isinstance(a.trigger, Ticked)}
        self._model = replace(
            model,
            symbols=(*model.symbols, *(unknown.symbol for unknown in _UNKNOWNS)),
            initial=tuple(replace(u, value=self._whole(u.value, u.symbol)) for u in model.initial),
        )
        self._actions = {action.name: action for action in model.actions}
        self._earlier = HandlerPriority(model).earlier
        self._own = {old: new for new, old in self._zones.originals.items()}
        stored = {sort for s in instance.layout.cells for sort in (*s.arguments, s.result)}
        self._scaled = set[Symbol]()  # those that the cycle compares, once `can_repeat` has seen it
        self._sets = [d for d in model.sorts_of(SetSort) if d.sort in stored]

    def _whole(self, term: Term, into: Symbol | None = None) -> Term:
        """Return a term in which the clocks of nodes, and ticks, count milliseconds."""
        clocks = self._clocks
        rounds = isinstance(term, Arithmetic) and term.operator == "//"
        exact = term.left if isinstance(term, Arithmetic) and rounds else term
        clock, amounts = exact, list[Var]()
        if isinstance(exact, Arithmetic) and exact.operator == "+":
            clock, amounts = exact.left, [*self._amounts & free_variables(exact.right)]
        is_clock = isinstance(clock, Apply) and clock.symbol in (*clocks.clocks, *clocks.starts)
        if amounts and isinstance(clock, Apply) and clock.symbol == clocks.real:
            most = -(-clocks.units // clocks.rates[0]) * clocks.drift[1]
            return arithmetic("+", clock, arithmetic("*", amounts[0], Number(most)))
        if not is_clock or not (amounts or clock is exact):
            return rebuild(term, self._whole)
        reading = arithmetic("+", clock, amounts[0]) if amounts else clock
        units = 1 if rounds or into in clocks.clocks else clocks.units
        return arithmetic("*", reading, Number(units))

    def _action(self, name: str) -> Action:
        """Return an action in milliseconds, which no earlier handler takes the event from."""
        action = refused(self._earlier[name], self._actions[name], asking=False)
        slow = (
            forall(u.formals, negation(part.condition))
            for u in action.updates
            for part in subterms(u.value)
            if u.symbol.kind == "clock" and isinstance(part, Ite)
        )
        whole = rewritten(action, self._whole)
        updates = tuple(replace(u, value=self._whole(u.value, u.symbol)) for u in action.updates)
        return replace(whole, guard=conjunction((whole.guard, *slow)), updates=updates)

    def _exactly(self, first: Structure, steps: list[list[Step]]) -> _Solution:
        """Return an execution in milliseconds as one of the model."""
        clocks, behind = self._clocks, 0
        for own in steps:
            for number, step in enumerate(own):
                action, arguments = self._actions[step.action.name], dict(step.arguments)
                for amount in self._amounts.intersection(arguments):
                    behind += cast(int, arguments[amount]) * clocks.units
                    arguments[amount] = nanoseconds = -(-behind // clocks.rates[0])
                    behind -= nanoseconds * clocks.rates[0]
                name = action.name.removesuffix(SUFFIX)
                own[number] = Step(replace(action, name=name), arguments)
        starts: dict[Symbol, Mapping[Row, Value]] = {
            start: {row: cast(int, n) * clocks.units for row, n in first.functions[start].items()}
            for start in clocks.starts
        }
        functions = {s: own for s, own in first.functions.items() if Apply(s, ()) not in _UNKNOWNS}
        first = changed(first, functions=functions | starts)
        return initial_structure(self._asked.model, first), steps

    def can_repeat(self, cycle: Sequence[fair_cycles.Step], endless: Endless, exact: bool) -> bool:
        """Whether a cycle is fair, and repeats, if `solve` finds times for it."""
        instance, took, sent, written = self._instance, 0, 0, set[Symbol]()
        for kind in (instance.space.graph.kinds[number] for _, _, number in cycle):
            name = instance.asked.model.actions[kind.action].name
            for one in (name, *(one.name for one in self._earlier[name])):
                if one in self._zones.uneven:
                    return False
                self._scaled.update(self._zones.scaled.get(one, ()))
            written |= self._actions[name].changed
            took, sent = took | kind.took, sent | kind.sent
        if written & self._scaled:
            return False
        if exact and self._clocks.stamps and sent & ~took & instance.labels.finite:
            return False  # the message may only have expired, each time
        members, computed = [d.member for d in self._sets], computed_sorts(self._model)
        return all(computed.isdisjoint(member.arguments) for member in members) and not any(
            sort.name in endless.raised for s in (*self._readings, *members) for sort in s.arguments
        )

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
        scope = Scope(tuple(sizes.items()), scope.parameters)
        unrolling = SymbolicUnrolling(model, scope, True, deadline)
        state = begin = unrolling.first
        own_action, circuit = cache(self._action), unrolling.circuit
        fixed = [s for s in model.symbols if not s.mutable and s.kind != "member"]
        flags = [symbol for symbol in model.symbols if symbol.name.startswith(FLAG)]
        sets = self.set_names(start)
        kept = [*self._agreeing(state, [*fixed, *(d.member for d in self._sets)], start, sets)]
        kept += self._agreeing(state, flags, instance.start, sets)
        ticks = [own_action(a.name) for a in model.actions if isinstance(a.trigger, Ticked)]
        layers, waits = list[list[Layer]](), False
        enabled = {event.symbol("can") for event in self._asked.events}
        for number, ((source, target, kind), ordered) in enumerate(edges):
            names = {**ordered, **sets}
            if number == again:
                state = begin = state.updated((TRUE_LITERAL, one) for one in self._forgetting())
            did = instance.space.graph.kinds[kind]
            action = own_action(instance.asked.model.actions[did.action].name)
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
            recent = (at_most(_KEPT, row[n]) for n in self._readings[symbol])
            yield Update(symbol, row, conjunction((Apply(symbol, row), *recent)))

    def _later(self, begin: SymbolicGrounder, end: SymbolicGrounder, least: int) -> list[Literal]:
        """Return that one state is another, at `least` so many milliseconds later."""
        clocks, both = self._clocks, end.alike()
        late = (timer.delay[1] + (clocks.late or 0) for timer in self._model.timers)
        high = arithmetic("+", _LOW, Number(max(self._zones.reach, *late, 0)))
        high = arithmetic("*", high, Number(self._zones.weight if self._scaled else 1))
        parts = [at_most(ZERO, _LOW), at_most(Number(least), _GAIN)]
        for symbol in (s for s in self._model.symbols if s in self._readings or s.kind == "clock"):
            if symbol.kind != "clock" and symbol not in self._asked.kept:
                continue
            copy, row = replace(symbol, name=f"earlier {symbol.name}"), formals(symbol.arguments)
            both.set_table(copy, partial(begin.cell, symbol))
            both.keys[copy] = begin.keys[symbol]
            old, new = Apply(copy, row), Apply(symbol, row)
            if symbol.kind == "clock":
                low, gain = arithmetic("+", high, ONE), _GAIN
                if symbol.arguments == (REAL_TIME,):
                    expiry = Number((clocks.within or 0) * clocks.units + 1)
                    low, gain = arithmetic("+", _REAL_LOW, expiry), _REAL_GAIN
                later = conjunction((at_most(low, old), equal(new, arithmetic("+", old, gain))))
                parts.append(forall(row, later))
                continue
            if symbol in self._scaled:
                small = at_most(old, _LOW), at_most(ZERO, arithmetic("+", old, _LOW))
                parts.append(forall(row, conjunction(small)))
            values: list[Term] = [*row, old]
            forth, back, apart, both_ways = list(values), list(values), list[Term](), list[Term]()
            for n in self._readings[symbol]:
                stamp = symbol in clocks.stamps and n == len(row) - 1
                low, gain = (_REAL_LOW, _REAL_GAIN) if stamp else (_LOW, _GAIN)
                is_fixed = at_most(values[n], low)
                forth[n] = ite(is_fixed, values[n], arithmetic("+", values[n], gain))
                back[n] = ite(is_fixed, values[n], arithmetic("-", values[n], gain))
                is_recent = negation(at_most(values[n], low if stamp else high))
                stays = symbol.result != BOOL or symbol.unique  # a message must not wait for ever
                apart.append(disjunction((is_fixed, is_recent)) if stays else is_recent)
                both_ways.append(disjunction((is_fixed, negation(at_most(back[n], low)))))
            if symbol.result != BOOL:
                parts.append(forall(row, conjunction((*apart, equal(new, forth[-1])))))
                continue
            there = conjunction((*apart, Apply(symbol, tuple(forth[:-1]))))
            parts.append(forall(row, implication(old, there)))
            if symbol.kind != "sent":
                was = conjunction((*both_ways, Apply(copy, tuple(back[:-1]))))
                parts.append(forall(row, implication(new, was)))
        return [both.closed(part) for part in parts]
